package console

import (
	"fmt"

	"ostor/gateway/admin"
)

// otherRows is how many buckets of other accounts come at once. Each owner's name is a request.
const otherRows = 50

// readOthers adds the next buckets of other accounts to the operator's list.
func (req *request) readOthers(p *bucketsPage, after string) error {
	own := fmt.Sprintf("%016x", req.who.UserID)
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
		if len(page.Buckets) < otherRows { // the gateway has searched as much as one request may
			break
		}
	}
	p.Next = withParams(bucketsURL, "find", p.Find, "others", after)
	return nil
}
