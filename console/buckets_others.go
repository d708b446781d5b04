package console

import (
	"fmt"

	"ostor/gateway/admin"
)

// otherRows is how many buckets of other accounts a page loads at once. It is small, because
// looking up each owner's name takes a request.
const otherRows = 50

// readOthers adds the next buckets of other accounts to the operator's list.
func (req *request) readOthers(p *bucketsPage, after string) error {
	own := fmt.Sprintf("%016x", req.who.UserID) // the id of the operator's own account
	p.Names = fullNames{}
	for read := 0; read < maxRead && len(p.Others) < otherRows; read += otherRows {
		var page admin.BucketPage
		err := req.manage("GET", withParams("/buckets", "after", after, "limit", fmt.Sprint(otherRows),
			"find", folded(p.Find)), nil, &page)
		if err != nil {
			return err
		}
		after = page.Next
		for _, b := range page.Buckets {
			// If the page has enough rows, the browser's next request continues behind the last
			// row.
			if len(p.Others) == otherRows {
				after = p.Others[otherRows-1].Name
				break
			}
			if b.Owner != own {
				p.Others = append(p.Others, b)
				p.Names.ofID(req, b.Owner)
			}
		}
		if after == "" {
			return nil
		}
		// The gateway returns a short page with a marker when it has searched as many buckets as
		// one request may. Leave the rest to the browser's next request.
		if len(page.Buckets) < otherRows {
			break
		}
	}
	p.Next = withParams(bucketsURL, "find", p.Find, "others", after)
	return nil
}
