package console

import (
	"net/http"
	"strings"
)

// widePrefix is the error that asks for a confirmation before a lifecycle rule is saved that
// deletes in more than one folder. For example, the prefix run1 also selects run10/.
type widePrefix struct {
	Bucket, Prefix string
	// Others are the first keys that match Prefix, apart from the object or folder with exactly
	// that name. Others is nil if the user may not list the bucket.
	Others []string
	More   bool
	Rule   rule
	Days   []field // the form's numbers of days, which the confirmation sends again
}

func (*widePrefix) Error() string { return "the rule needs a confirmation" }

// checkPrefix returns a *widePrefix if a lifecycle rule's prefix also selects other names than the
// folder or object that is called exactly so. It returns one too if the user may not list the
// bucket to find out.
func (req *request) checkPrefix(prefix string, r rule, days []field) error {
	if isFolder(prefix) {
		return nil
	}
	const named = 5
	q := &widePrefix{Bucket: req.bucket(), Prefix: prefix, Rule: r, Days: days}
	l := listing{prefix: prefix}
	// The page shows at most "named" other names. List two more, because the listing may include
	// the folder and the object whose name is exactly the prefix.
	found, err := l.next(req, named+2)
	if err != nil && problemOf(err).Status != http.StatusForbidden {
		return err
	}
	for _, e := range found {
		if strings.TrimSuffix(e.Key, "/") != prefix {
			q.Others = append(q.Others, e.Key)
		}
	}
	// The prefix selects no other name if the whole listing was read without finding one.
	if l.done && len(q.Others) == 0 {
		return nil
	}
	q.More = !l.done
	return q
}
