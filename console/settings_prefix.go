package console

import (
	"net/http"
	"strings"
)

// widePrefix is the question before a rule is saved that deletes in more than the folder of its
// prefix, as run1 also selects run10/.
type widePrefix struct {
	Bucket, Prefix string
	Others         []string // the first of the other folders and objects; nil = the user may not list them
	More           bool
	Rule           rule
	Days           []field // of the form, to send again
}

func (*widePrefix) Error() string { return "the rule needs a confirmation" }

// checkPrefix returns a *widePrefix if a prefix selects more than the folder or the object of its
// name, or if the user cannot find that out.
func (req *request) checkPrefix(prefix string, r rule, days []field) error {
	if isFolder(prefix) {
		return nil
	}
	const named = 5
	q := &widePrefix{Bucket: req.bucket(), Prefix: prefix, Rule: r, Days: days}
	l := listing{prefix: prefix}
	found, err := l.next(req, named+2) // the folder and the object of that name may be among them
	if err != nil && problemOf(err).Status != http.StatusForbidden {
		return err
	}
	for _, e := range found {
		if strings.TrimSuffix(e.Key, "/") != prefix {
			q.Others = append(q.Others, e.Key)
		}
	}
	if l.done && len(q.Others) == 0 {
		return nil
	}
	q.More = !l.done
	return q
}
