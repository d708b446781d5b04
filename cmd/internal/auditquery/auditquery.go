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
	Subject string // selects the entries about a user (id or e-mail address) or a bucket
	// About widens Subject: entries about one of these users are selected too.
	About []admin.Who
	// Users has the ids of users, and selects the requests that one of them has sent.
	Users     []string
	AccessKey string // selects the requests signed with this key, or with a temporary key from it
	// BothLines selects both lines that the log has for a change, its beginning and its end.
	// Without BothLines, a beginning is selected only if the change has no end. Such beginnings are
	// delivered after all other entries.
	BothLines bool
}

// Each verifies the whole log, and calls fn for the selected entries. It returns the end of each
// host's hash chain.
func (q Query) Each(fsys fsbackend.FS, fn func(*audit.Entry) error) ([]*audit.Chain, error) {
	begun := map[string]*audit.Entry{} // by id, the changes whose end has not been read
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
	// Deliver the beginnings of the changes that have no end in the log.
	for _, e := range begun {
		err = errors.Join(err, fn(e))
	}
	return chains, err
}

// matches reports whether the query selects an entry.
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
	// The field About has the users whom the query's subject names. An entry can mention such a
	// user by id, by ARN, or in its list of effects.
	return slices.ContainsFunc(q.About, func(w admin.Who) bool {
		return isAbout(e, w.ID) || hasARN(e, w) || affects(e, w.ID)
	})
}

// affects reports whether the user with this id is listed in the Effects of an entry. It is needed
// for large changes, whose subject is shortened and may omit the user.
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
		// An empty w.User stands for the account itself, whose ARN ends in ":root".
		if !inAccount || w.User == "" {
			return inAccount && resource == "root"
		}
		kind, _, _ := strings.Cut(resource, "/")
		isNamed := strings.HasSuffix(resource, "/"+w.User) || strings.HasSuffix(resource, "/"+w.ID)
		isUserOrRole := kind == "user" || kind == "role"
		return isNamed && isUserOrRole
	})
}

// isAbout reports whether an entry is about a user or a bucket. Besides the entry's subject, it
// checks the states before and after the change, because a user who is being created has no id yet.
func isAbout(e *audit.Entry, subject string) bool {
	if strings.EqualFold(e.Subject, subject) {
		return true
	}
	for _, v := range []json.RawMessage{e.Before, e.After} {
		var state struct{ ID, Email string }
		if json.Unmarshal(v, &state) != nil {
			continue
		}
		if state.ID == subject || strings.EqualFold(state.Email, subject) {
			return true
		}
	}
	return false
}
