package console

import (
	"fmt"

	"ostor/gateway/admin"
	"ostor/internal/fault"
)

// otherRows is how many buckets of other accounts come at once. Each owner's name is a request.
const otherRows = 50

// readOthers adds the next buckets of other accounts to the operator's list.
func (v *visit) readOthers(p *bucketsPage, after string) error {
	own, limit := fmt.Sprintf("%016x", v.who.UserID), otherRows
	if p.Find != "" {
		limit = listPage
	}
	p.Names = fullNames{}
	for read := 0; read < maxRead && len(p.Others) < otherRows; read += limit {
		var page admin.BucketPage
		err := v.manage("GET", withParams("/buckets", "after", after, "limit", fmt.Sprint(limit)), nil, &page)
		if fault.KindOf(err) == fault.Denied { // the key is restricted
			return nil
		}
		if err != nil {
			return err
		}
		after = page.Next
		for _, b := range page.Buckets {
			if len(p.Others) == otherRows {
				after = p.Others[otherRows-1].Name
				break
			}
			if b.Owner != own && hasPart(b.Name, p.Find) {
				p.Others = append(p.Others, b)
				p.Names.ofID(v, b.Owner)
			}
		}
		if after == "" {
			return nil
		}
	}
	p.Next = withParams("./", "find", p.Find, "others", after)
	return nil
}
