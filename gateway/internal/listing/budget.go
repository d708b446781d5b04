package listing

import "time"

const (
	// searchTime is how long a listing passes delete markers to find its first item. S3 allows an
	// empty page that is not the last, but many clients take it for the end. Clients wait for a
	// reply for 30 s or more.
	searchTime = 20 * time.Second
	// fillTime is how long a listing passes delete markers to make its page longer. Many programs
	// look only at the first page.
	fillTime = time.Second
)

// Budget decides how long a listing passes what it does not show, such as delete markers.
type Budget struct {
	// Spent returns how long the listing has taken.
	Spent func() time.Duration
	// Yield lets other requests run before the listing goes on. After an error, it must not go on.
	Yield func() error
}

// Endless is the budget of a background job, which passes any number of delete markers.
var Endless = Budget{
	Spent: func() time.Duration { return 0 },
	Yield: func() error { return nil },
}

// GoesOn reports whether a listing whose page is not full asks a name server again. A listing that
// gets no turn fails rather than end with an empty page, because clients repeat a failed request.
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
