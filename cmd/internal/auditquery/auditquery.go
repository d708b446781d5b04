// Package auditquery selects entries of the audit log, which package audit writes and verifies. It
// has no goroutines and no locks.
package auditquery

import (
	"encoding/json"
	"errors"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/gateway/audit"
)

// Query selects entries. Its zero value selects each change and each refusal once.
type Query struct {
	Since   time.Time
	Subject string // id or address of a user, or a bucket, that the entry is about
	User    string // id of the user who has sent the request
	// Account is the id of the account, and Name the name, of the user in Subject. Changes through
	// IAM have an ARN in place of the id of the user.
	Account, Name string
	// BothLines also selects the line that begins a change. Without it, that line is only selected
	// if the change has not ended, after all other entries.
	BothLines bool
}

// Each verifies the whole log, and calls fn for the selected entries. It returns the end of each
// host's hash chain.
func (q Query) Each(fsys fsbackend.FS, fn func(*audit.Entry) error) ([]*audit.Chain, error) {
	begun := map[string]*audit.Entry{} // changes without a second line
	chains, err := audit.Read(fsys, func(_ string, e *audit.Entry) error {
		if !q.matches(e) {
			return nil
		}
		if e.State == audit.Begun && !q.BothLines {
			begun[e.ID] = e
			return nil
		}
		delete(begun, e.ID)
		return fn(e)
	})
	for _, e := range begun {
		err = errors.Join(err, fn(e))
	}
	return chains, err
}

func (q Query) matches(e *audit.Entry) bool {
	return !e.Time.Before(q.Since) && (q.User == "" || e.User == q.User) &&
		(q.Subject == "" || isAbout(e, q.Subject) || q.isARN(e.Subject))
}

func (q Query) isARN(subject string) bool {
	resource, inAccount := strings.CutPrefix(subject, "arn:aws:iam::"+q.Account+":")
	kind, _, _ := strings.Cut(resource, "/")
	return inAccount && (kind == "user" || kind == "role") && strings.HasSuffix(resource, "/"+q.Name)
}

// isAbout reports whether an entry is about a user or a bucket. A user who is being created has no
// id yet.
func isAbout(e *audit.Entry, subject string) bool {
	if strings.EqualFold(e.Subject, subject) {
		return true
	}
	for _, v := range []json.RawMessage{e.Before, e.After} {
		var is struct{ ID, Email string }
		if json.Unmarshal(v, &is) == nil && (is.ID == subject || strings.EqualFold(is.Email, subject)) {
			return true
		}
	}
	return false
}
