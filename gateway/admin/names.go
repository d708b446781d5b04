package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/account"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Who is an account, or a user or role in one, with the names by which people know it.
type Who struct {
	ID        string `json:"id"`
	AccountID string `json:"accountId" doc:"For an account, the same as id."`
	Account   string `json:"account" doc:"E-mail address of the account."`
	User      string `json:"user,omitempty" doc:"Name of the user or role. Missing for an account."`
	Role      bool   `json:"role,omitempty"`

	Deleted time.Time `json:"deleted,omitzero" doc:"When the account was deleted. Its history of usage stays."`
}

// String returns the address of an account, or ACCOUNT/NAME for a user or role. [Manager.FindWho]
// accepts both forms. Customers choose the names, so escape the result before printing it to a
// terminal.
func (w Who) String() string {
	if w.User == "" {
		return w.Account
	}
	return w.Account + "/" + w.User
}

// IsQualified reports whether a text names a user together with their account.
func (w Who) IsQualified(text string) bool {
	return w.User != "" && slices.ContainsFunc([]string{w.Account, w.AccountID}, func(account string) bool {
		return strings.EqualFold(text, account+"/"+w.User) || strings.EqualFold(text, w.User+"@"+account) ||
			strings.EqualFold(text, w.User+" in "+account)
	})
}

// Who returns the names of the user. address is the e-mail address of the user's account.
func (u *User) Who(address string) Who {
	w := Who{ID: u.ID, AccountID: cmp.Or(u.Owner, u.ID), Account: address}
	if u.Owner != "" {
		w.User, w.Role = UserName(u.Email, u.Owner)
	}
	return w
}

// UserName extracts the name from the address that ostor makes up for a user or role of an account.
// It returns any other address unchanged.
func UserName(address, accountID string) (name string, role bool) {
	if name, ok := strings.CutSuffix(address, "@roles."+accountID); ok {
		return name, true
	}
	return strings.TrimSuffix(address, "@"+accountID), false
}

// Who returns the names of the account, user or role that has the given id, or fault.NotFound. It
// reads at most two records.
func (m *Manager) Who(ctx context.Context, id cluster.UserID) (Who, error) {
	u, err := m.Accounts.Describe(ctx, id)
	if err != nil {
		return Who{}, err
	}
	address := u.Email
	if u.Owner != 0 {
		address, err = m.Accounts.Email(ctx, u.Owner)
		if err != nil {
			return Who{}, err
		}
	}
	const withSecrets = false
	return new(userOf(&u, withSecrets)).Who(address), nil
}

// FindWho returns the account, user or role that a text names: by id, e-mail address, access key or
// name, by ARN, or as ACCOUNT/NAME, NAME@ACCOUNT or "NAME in ACCOUNT". If within is not 0, only
// that account and its users count. It returns fault.NotFound, or fault.Invalid with the candidates
// if there are several.
//
// An id wins over an address, and an address over the other forms. Customers choose names and keys,
// and must not be able to impersonate somebody else with them. A customer could also choose a name
// that looks like a mistyped address. So a name or key with an @ matches only together with its
// account.
func (m *Manager) FindWho(ctx context.Context, text string, within cluster.UserID) (Who, error) {
	// Try the forms in the order of their priority. The first one with a match decides.
	for _, by := range []struct {
		find   func(context.Context, string) ([]cluster.UserID, error)
		chosen bool // set if this function searches texts that customers can choose
	}{{byID, false}, {m.byAddress, false}, {m.byARN, false}, {m.byKeyOrName, true}} {
		ids, err := by.find(ctx, text)
		if err != nil {
			return Who{}, err
		}
		found, err := m.existing(ctx, ids)
		if err != nil {
			return Who{}, err
		}
		found = slices.DeleteFunc(found, func(w Who) bool { return within != 0 && w.AccountID != within.String() })

		// A text with an @ may be a mistyped address. It matches a name or key only if it includes
		// the account too.
		if by.chosen && len(found) > 0 && strings.Contains(text, "@") {
			other := found[0]
			found = slices.DeleteFunc(found, func(w Who) bool { return !w.IsQualified(text) })
			if len(found) == 0 {
				err := fault.New(fault.NotFound, "no account has the address %q; for the user with that name "+
					"or key, write %q", text, other)
				return Who{}, fault.Tag(err, ErrOnlyAsName)
			}
		}
		switch {
		case len(found) == 1:
			return found[0], nil
		case len(found) > 1:
			return Who{}, errAmbiguous(text, found)
		}
	}
	return Who{}, fault.New(fault.NotFound, "no account or user has the address, name, access key or id %q", text)
}

// withID matches the suffix " (id ...)" of a candidate that [errAmbiguous] lists. So people can
// paste such a candidate.
var withID = regexp.MustCompile(` \(id ([0-9a-f]{16})\)$`)

// byID returns the user id in a text. The text is either the id itself, or ends with " (id ...)".
// The id must have all 16 digits. byID does not check that the user exists.
func byID(_ context.Context, text string) ([]cluster.UserID, error) {
	if m := withID.FindStringSubmatch(text); m != nil {
		text = m[1]
	}
	if id, err := userID(text); err == nil && len(text) == len(id.String()) {
		return []cluster.UserID{id}, nil
	}
	return nil, nil
}

// byAddress returns the user who has an e-mail address, or nothing.
func (m *Manager) byAddress(ctx context.Context, text string) ([]cluster.UserID, error) {
	id, err := m.Accounts.FindEmailID(ctx, text)
	isNoAddress := errors.Is(err, fault.Invalid) && !errors.Is(err, account.ErrAmbiguousEmail)
	if isMissing(err) || isNoAddress {
		return nil, nil
	}
	return []cluster.UserID{id}, err
}

// byKeyOrName returns the users and roles whose name is text, and the user whose access key it is.
func (m *Manager) byKeyOrName(ctx context.Context, text string) ([]cluster.UserID, error) {
	// An ARN never counts as a key or name. A customer could choose the ARN of a deleted user as a
	// key.
	if principalARN.MatchString(text) {
		return nil, nil
	}
	ids, err := m.byName(ctx, text)
	if err != nil {
		return nil, err
	}
	id, err := m.Accounts.FindKey(ctx, text)
	if isMissing(err) {
		return ids, nil
	}
	return append(ids, id), err
}

// byName returns the users and roles that a text names. It walks the index of addresses.
func (m *Manager) byName(ctx context.Context, text string) (ids []cluster.UserID, _ error) {
	if name, owner, ok := strings.Cut(text, " in "); ok { // the console prints NAME in ACCOUNT
		text = owner + "/" + name
	}
	// Search for the bare name, which is part of both ACCOUNT/NAME and NAME@ACCOUNT.
	part, _, _ := strings.Cut(text[strings.LastIndex(text, "/")+1:], "@")
	// Inner makes the search include IAM users and roles.
	s := account.Search{Find: part, Inner: true, Limit: 1000}
	// An empty name finds nobody. Otherwise search page by page, until no next page is named.
	for more := part != ""; more; more = s.After != "" {
		users, next, err := m.Accounts.Search(ctx, s)
		if err != nil {
			return nil, err
		}
		for i := range users {
			matches, err := m.isNamed(ctx, &users[i], text)
			if err != nil {
				return nil, err
			}
			if matches {
				ids = append(ids, users[i].ID)
			}
		}
		s.After = next
	}
	return ids, nil
}

// isNamed reports whether a text is the name of a user or role, alone or with its account.
func (m *Manager) isNamed(ctx context.Context, u *account.User, text string) (bool, error) {
	name, _ := UserName(u.Email, u.Owner.String())
	name = strings.ToLower(name)
	text = strings.ToLower(text)
	if u.Owner == 0 { // a root user has only an address
		return false, nil
	}
	if text == name {
		return true, nil
	}

	// The text may be ACCOUNT/NAME or NAME@ACCOUNT, with the account's id or address.
	owner, qualified := strings.CutSuffix(text, "/"+name)
	if !qualified {
		owner, qualified = strings.CutPrefix(text, name+"@")
	}
	if !qualified {
		return false, nil
	}
	if owner == u.Owner.String() {
		return true, nil
	}
	ids, err := m.byAddress(ctx, owner)
	return slices.Contains(ids, u.Owner), err
}

// existing returns the names of the users with these ids. It skips duplicates, and users who do not
// exist.
func (m *Manager) existing(ctx context.Context, ids []cluster.UserID) ([]Who, error) {
	found := []Who{}
	for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
		switch w, err := m.Who(ctx, id); {
		case err == nil:
			found = append(found, w)
		case !isMissing(err):
			return nil, err
		}
	}
	return found, nil
}

// errAmbiguous returns the error for a text that names several users. It lists some of them.
func errAmbiguous(text string, found []Who) error {
	const shown = 10
	var names []string
	for _, w := range found {
		names = append(names, fmt.Sprintf("%s (id %s)", w, w.ID))
	}
	slices.Sort(names)
	if len(names) > shown {
		names = append(names[:shown], fmt.Sprintf("and %d more", len(found)-shown))
	}
	return fault.New(fault.Invalid, "%q fits %d users; write one of these, or its id: %s", text, len(found),
		strings.Join(names, ", "))
}

// WhoList has the names of several accounts, users or roles.
type WhoList struct {
	Names []Who `json:"names" doc:"Without the ids that do not exist."`
}

func (m *Manager) registerNames(api huma.API) {
	operation(api, "find-user", http.MethodGet, "/who", "Find an account or user by what people know", http.StatusOK,
		func(ctx context.Context, in *struct {
			Is string `query:"is" required:"true" maxLength:"512" doc:"Id, address, access key, name or ACCOUNT/NAME."`

			Deleted bool `query:"deleted" doc:"Search the deleted accounts instead, by address or id."`
		}) (*struct{ Body Who }, error) {
			if in.Deleted {
				w, err := m.findDeleted(ctx, in.Is)
				return &struct{ Body Who }{w}, err
			}
			const anyAccount = 0
			w, err := m.FindWho(ctx, in.Is, anyAccount)
			return &struct{ Body Who }{w}, err
		})
	operation(api, "list-names", http.MethodGet, "/names", "Get the names of accounts and users", http.StatusOK,
		func(ctx context.Context, in *struct {
			IDs []string `query:"ids" required:"true" maxItems:"100" doc:"Their ids."`
		}) (*struct{ Body WhoList }, error) {
			var ids []cluster.UserID
			for _, text := range in.IDs {
				id, err := userID(text)
				if err != nil {
					return nil, err
				}
				ids = append(ids, id)
			}
			found, err := m.existing(ctx, ids)
			return &struct{ Body WhoList }{WhoList{found}}, err
		})
}
