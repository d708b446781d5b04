package account

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strings"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// maxSearched bounds the addresses that one call of Search looks at.
const maxSearched = 20_000

// innerAddress matches the addresses that ostor makes up for the users and roles in an account.
var innerAddress = regexp.MustCompile(`@(roles\.)?[0-9a-f]{16}$`)

// Search selects users by address.
type Search struct {
	Find  string // a part of the address, in any spelling
	Inner bool   // include IAM users and roles, not only root users
	After string // "" for the first page; then the value next from the previous call of Accounts.Search
	Limit int
}

// Search returns a page of users, without secrets. They are sorted by address, ignoring the case of
// ASCII letters. The result "next" is "" after the last page. A page can be short or empty although
// more pages follow.
//
// IAM users and roles have addresses that ostor makes up (see innerAddress). Unless s.Inner is set,
// Search skips such addresses in the index, without reading the user's record. So it also skips a
// root user whose address merely looks made up, unless s.Find is that whole address.
func (a *Accounts) Search(ctx context.Context, s Search) (page []User, next string, _ error) {
	s.Find = folded(s.Find)
	after := s.After
	for searched := 0; searched < maxSearched; {
		// The limit 0 asks for a page of the default size.
		index, more, err := a.list(ctx, mailPrefix, mailPrefix+after, 0)
		if err != nil {
			return nil, "", fmt.Errorf("account: list accounts: %w", err)
		}
		for _, r := range index {
			switch u, err := a.userAt(ctx, r, s); {
			case err != nil:
				return nil, "", err
			case u != nil && len(page) == s.Limit: // the page is full, and this match will begin the next one
				return page, after, nil
			case u != nil:
				page = append(page, u.user())
			}
			after = strings.TrimPrefix(r.Name, mailPrefix)
		}
		searched += len(index)
		if !more {
			return page, "", nil
		}
	}
	return page, after, nil
}

// userAt returns the user to whom a record in the index of addresses points. It returns nil if the
// user does not match the search.
func (a *Accounts) userAt(ctx context.Context, r cluster.Record, s Search) (*userRecord, error) {
	address, err := url.PathUnescape(strings.TrimPrefix(r.Name, mailPrefix))
	if err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "account: record %s", r.Name)
	}
	address = folded(address)
	if !strings.Contains(address, s.Find) {
		return nil, nil
	}
	if address != s.Find {
		// Unless Find is the whole address, ignore the suffix "@<account id>" that ostor makes up
		// for IAM users and roles.
		name := innerAddress.ReplaceAllString(address, "")
		if !strings.Contains(name, s.Find) {
			return nil, nil
		}
		// A made-up address belongs to an IAM user or role. Only a search with the field Inner
		// includes these.
		isMadeUp := name != address
		if isMadeUp && !s.Inner {
			return nil, nil
		}
	}
	id, err := decodeID(r.Name, r.Value)
	if err != nil {
		return nil, err
	}
	switch u, err := a.read(ctx, id); {
	case errors.Is(err, fault.NotFound): // the user was deleted after the index was read
		return nil, nil
	case err != nil || u.Account == 0 || s.Inner: // a root user has the Account 0
		return u, err
	}
	return nil, nil // an IAM user or role, but the search is only for root users
}
