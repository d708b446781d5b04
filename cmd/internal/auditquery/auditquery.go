// Package auditquery selects entries of the audit log, which package audit writes and verifies. It
// has no goroutines and no locks.
package auditquery

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/gateway/admin"
	"ostor/gateway/audit"
)

// Query selects entries. Its zero value selects each change and each refusal once.
type Query struct {
	Since   time.Time
	Subject string // id or address of a user, or a bucket, that the entry is about
	// About has users whose entries count as about Subject too.
	About     []admin.Who
	Users     []string // the ids of users, of whom one has sent the request
	AccessKey string   // that has signed the request, itself or through a temporary key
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
	switch {
	case e.Time.Before(q.Since):
		return false
	case q.Users != nil && !slices.Contains(q.Users, e.User):
		return false
	case q.AccessKey != "" && !e.SignedWith(q.AccessKey):
		return false
	case q.Subject == "" || isAbout(e, q.Subject):
		return true
	}
	return slices.ContainsFunc(q.About, func(w admin.Who) bool {
		return isAbout(e, w.ID) || hasARN(e, w) || affects(e, w.ID)
	})
}

// affects also finds a user in a large change, whose subject is shortened.
func affects(e *audit.Entry, id string) bool {
	for i := range e.Effects {
		if e.Effects[i].ID == id {
			return true
		}
	}
	return false
}

// hasARN reports whether an entry has the ARN of a user. Changes through IAM have ARNs in place of
// the ids of users.
func hasARN(e *audit.Entry, w admin.Who) bool {
	return slices.ContainsFunc(strings.Fields(e.Subject), func(arn string) bool {
		resource, inAccount := strings.CutPrefix(arn, "arn:aws:iam::"+w.AccountID+":")
		if !inAccount || w.User == "" {
			return inAccount && resource == "root"
		}
		kind, _, _ := strings.Cut(resource, "/")
		isNamed := strings.HasSuffix(resource, "/"+w.User) || strings.HasSuffix(resource, "/"+w.ID)
		return isNamed && (kind == "user" || kind == "role")
	})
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
