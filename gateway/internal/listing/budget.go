package listing

import "time"

const (
	// searchTime is how long a listing may skip delete markers to find its first item. S3 allows an
	// empty page that is not the last, but many clients take it for the end. Clients wait for a
	// reply for 30 s or more.
	searchTime = 20 * time.Second
	// fillTime is how long a listing may skip delete markers to add items to a page that already
	// has some. A full page is worth that time, because many programs read only the first page.
	fillTime = time.Second
)

// Budget decides how long a listing may go on skipping entries that it does not show, such as
// delete markers.
type Budget struct {
	// Spent returns how long the listing has taken.
	Spent func() time.Duration
	// Yield lets other requests run before the listing goes on. If it returns an error, the listing
	// must stop.
	Yield func() error
}

// Endless is the budget of a background job, which skips any number of delete markers.
var Endless = Budget{
	Spent: func() time.Duration { return 0 },
	Yield: func() error { return nil },
}

// GoesOn reports whether a listing whose page is not full should ask a name server for more. If
// Yield fails while the page is empty, GoesOn returns that error. An error is better than an empty
// page, because clients retry a failed request, but may take an empty page for the end.
func (b Budget) GoesOn(pageIsEmpty bool) (bool, error) {
	limit := fillTime
	if pageIsEmpty {
		limit = searchTime
	}
	if b.Spent() >= limit {
		return false, nil
	}
	err := b.Yield()
	if err != nil && pageIsEmpty {
		return false, err
	}
	return err == nil, nil
}
