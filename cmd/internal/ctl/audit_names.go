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

// auditNames knows the names of the running store, and those in the audit log. So it also knows
// deleted accounts, users and keys.
type auditNames struct {
	store    *nameBook
	logged   former.Register
	subjects map[string]bool // of all entries
}

// read reads the names in the log. Damage is no error here, because the caller reads the log again.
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

// namesOf returns the names of some ids. It leaves out the names that it cannot get.
func (n *auditNames) namesOf(ctx context.Context, ids ...string) admin.Names {
	names := n.store.namesOf(ctx, ids...)
	for _, id := range ids {
		if e := n.logged.Entity(id); names[id].ID == "" && e != nil && e.Kind.IsPrincipal() {
			if w := n.who(ctx, e); w.Account != w.AccountID {
				names[id] = w
			}
		}
	}
	return names
}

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

// find returns whom a text names. That is several if a name was given again after a deletion. It
// returns fault.Invalid if the text fits different names.
func (n *auditNames) find(ctx context.Context, text string) ([]admin.Who, error) {
	living, storeErr := n.store.find(ctx, text)
	if errors.Is(storeErr, fault.Invalid) {
		return nil, storeErr
	}
	if storeErr == nil && (isID(text) || n.logged.Key(text) != nil) {
		return []admin.Who{living}, nil
	}
	if storeErr == nil {
		namesakes := n.named(ctx, living.String())
		namesakes = slices.DeleteFunc(namesakes, func(w admin.Who) bool { return w.ID == living.ID })
		return append(namesakes, living), nil
	}
	found := n.named(ctx, text)
	if k := n.logged.Key(text); found == nil && k != nil && k.Owner != "" {
		keyOwner := n.namesOf(ctx, k.Owner)[k.Owner]
		keyOwner.ID = k.Owner
		found = []admin.Who{keyOwner}
	}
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

// named returns those in the log who have an id, an address or a name. As in admin.FindWho, no name
// that a customer chooses can stand for an address.
func (n *auditNames) named(ctx context.Context, text string) []admin.Who {
	var exact, users []admin.Who
	for _, e := range n.logged.People() {
		switch {
		case e.ID == text, e.IsAccount() && strings.EqualFold(e.Name, text):
			exact = append(exact, n.who(ctx, e))
		case !e.IsAccount() && strings.Contains(strings.ToLower(text), strings.ToLower(e.Name)):
			if w := n.who(ctx, e); w.IsQualified(text) || strings.EqualFold(e.Name, text) && isOwnName(e) {
				users = append(users, w)
			}
		}
	}
	if exact != nil {
		return exact
	}
	return users
}

// isOwnName reports whether a name may stand without its account.
func isOwnName(e *former.Entity) bool { return e.Provided || !strings.Contains(e.Name, "@") }

func isID(text string) bool {
	id, err := cluster.ParseID(text)
	return err == nil && cluster.UserID(id).String() == text
}
