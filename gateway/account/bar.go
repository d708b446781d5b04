package account

import (
	"slices"
	"sync"

	"ostor/gateway/s3"
	"ostor/internal/fault"
)

// Person identifies somebody who uses an account through single sign-on. Both fields are known
// without reading a record, so [Accounts.Bar] can lock a person out even while the name server does
// not answer.
type Person struct {
	Account string // the e-mail address of the account's root user
	Link    string // who the person is at the identity provider: see entity.Details
}

// bars lists the users of single sign-on whose keys and sessions this process refuses.
type bars struct {
	mu sync.RWMutex
	// accounts maps a person's Link to the accounts from which the person is barred. An account is
	// given by its e-mail address.
	accounts map[string][]string
}

var errBarred = fault.New(fault.Unavailable, "account: the rights of this user are being changed: try again")

// Bar makes this process refuse all keys and sessions of a person with fault.Unavailable, or accept
// them again if barred is false. It bridges the time in which the person's rights must change, but
// the change cannot be stored.
func (a *Accounts) Bar(p Person, barred bool) {
	b := &a.bars
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.accounts == nil {
		b.accounts = map[string][]string{}
	}
	accounts := slices.DeleteFunc(b.accounts[p.Link], func(other string) bool { return other == p.Account })
	if barred {
		accounts = append(accounts, p.Account)
	}
	b.accounts[p.Link] = accounts
	if len(accounts) == 0 {
		delete(b.accounts, p.Link)
	}
}

// has reports whether a credential belongs to a barred person.
func (b *bars) has(c *s3.Credential) bool {
	return c.Profile != nil && c.Profile.Link != "" && b.find(c.Email, c.Profile.Link)
}

// find reports whether a person is barred from an account. link is the person's id at the identity
// provider, and email is the address of the account's root user.
func (b *bars) find(email, link string) bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return slices.ContainsFunc(b.accounts[link], func(account string) bool { return folded(account) == folded(email) })
}
