package ctl

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"ostor/fsbackend"
	"ostor/gateway/admin"
	"ostor/gateway/audit"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
	"ostor/internal/iam/former"
)

// auditNames translates between ids and names. It asks the running store, and also uses the names
// in the audit log, so it knows deleted accounts, users and keys too.
type auditNames struct {
	store    *nameBook       // looks names up in the running store
	logged   former.Register // the accounts, users and keys that the audit log mentions
	subjects map[string]bool // the subjects of all entries in the log
}

// read collects the names in the audit log. It ignores damage to the log, because the caller reads
// the log again, and reports the damage then.
func (n *auditNames) read(fs fsbackend.FS) error {
	n.subjects = map[string]bool{}
	_, err := audit.Read(fs, func(_ string, e *audit.Entry) error {
		n.logged.Add(e)
		n.subjects[e.Subject] = true
		return nil
	})
	if errors.Is(err, fault.Corrupt) {
		return nil
	}
	return err
}

// namesOf returns the names of the accounts, users and roles with the given ids. It asks the store
// first, and then the audit log. It leaves out the ids that neither knows.
func (n *auditNames) namesOf(ctx context.Context, ids ...string) admin.Names {
	names := n.store.namesOf(ctx, ids...)
	for _, id := range ids {
		if e := n.logged.Entity(id); names[id].ID == "" && e != nil && e.Kind.IsPrincipal() {
			// If the name of the principal's account is unknown, w.Account is only the account's
			// id. Leave such a principal out.
			if w := n.who(ctx, e); w.Account != w.AccountID {
				names[id] = w
			}
		}
	}
	return names
}

// who describes an entity from the log. It takes the name of the entity's account from the log, or
// else from the store. If neither knows the account, its id stands for the name.
func (n *auditNames) who(ctx context.Context, e *former.Entity) admin.Who {
	w := admin.Who{ID: e.ID, AccountID: e.AccountID, Account: e.Name}
	if e.IsAccount() {
		return w
	}
	w.User = e.Name
	w.Role = e.Kind == entity.Role
	if account := n.logged.Entity(e.AccountID); account != nil {
		w.Account = account.Name
	} else {
		w.Account = cmp.Or(n.store.namesOf(ctx, e.AccountID)[e.AccountID].Account, e.AccountID)
	}
	return w
}

// find returns the accounts or users that text names. There are several if a name was reused after
// a deletion. It returns fault.Invalid if text is ambiguous: if it matches users whose full names,
// with the account, differ.
func (n *auditNames) find(ctx context.Context, text string) ([]admin.Who, error) {
	// Ask the running store first. It knows only the accounts and users that still exist.
	living, storeErr := n.store.find(ctx, text)
	if errors.Is(storeErr, fault.Invalid) {
		return nil, storeErr
	}
	if storeErr == nil {
		// An id or an access key is never reused. A name may also have belonged to deleted users,
		// whom only the log knows.
		isUnique := isID(text) || n.logged.Key(text) != nil
		if isUnique {
			return []admin.Who{living}, nil
		}
		namesakes := n.named(ctx, living.String())
		namesakes = slices.DeleteFunc(namesakes, func(w admin.Who) bool { return w.ID == living.ID })
		return append(namesakes, living), nil
	}

	// The store does not know the text, or does not run. Search the log for a name or id, and then
	// for an access key.
	found := n.named(ctx, text)
	if k := n.logged.Key(text); found == nil && k != nil && k.Owner != "" {
		keyOwner := n.namesOf(ctx, k.Owner)[k.Owner]
		keyOwner.ID = k.Owner
		found = []admin.Who{keyOwner}
	}

	// Several matches are fine only if they all have the same full name.
	names := map[string]bool{}
	for _, w := range found {
		names[strings.ToLower(w.String())] = true
	}
	switch len(names) {
	case 0:
		return nil, storeErr
	case 1:
		return found, nil
	}
	return nil, fault.New(fault.Invalid, "%q fits several users in the log; write one of these: %q", text,
		slices.Sorted(maps.Keys(names)))
}

// named returns the accounts and users in the log whose id, e-mail address or name is text. As in
// admin.FindWho, an id or an account's e-mail address wins over a name, so a customer cannot choose
// a name that stands for somebody else's e-mail address.
func (n *auditNames) named(ctx context.Context, text string) []admin.Who {
	var exact, users []admin.Who
	for _, e := range n.logged.People() {
		switch {
		case e.ID == text, e.IsAccount() && strings.EqualFold(e.Name, text):
			exact = append(exact, n.who(ctx, e))
		case !e.IsAccount() && strings.Contains(strings.ToLower(text), strings.ToLower(e.Name)):
			// The text contains the name of this user or role. That is a match if the text also
			// names the right account, or if it consists of the name alone.
			w := n.who(ctx, e)
			// isOwnName rules out a name that could imitate somebody else's e-mail address.
			matchesAlone := strings.EqualFold(e.Name, text) && isOwnName(e)
			if w.IsQualified(text) || matchesAlone {
				users = append(users, w)
			}
		}
	}
	if exact != nil {
		return exact
	}
	return users
}

// isOwnName reports whether a user's name identifies the user without the account. A name with an @
// does not, because it could imitate an e-mail address. The exception is a user whom the operator
// has created (e.Provided), whose name is their real e-mail address.
func isOwnName(e *former.Entity) bool { return e.Provided || !strings.Contains(e.Name, "@") }

// isID reports whether text is the id of an account or user, spelt exactly as ostor prints it.
func isID(text string) bool {
	id, err := cluster.ParseID(text)
	return err == nil && cluster.UserID(id).String() == text
}
