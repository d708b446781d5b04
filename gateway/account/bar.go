package account

import (
	"slices"
	"sync"

	"ostor/gateway/s3"
	"ostor/internal/fault"
)

// Person is somebody who signs on to an account. Nothing has to be read to name them, so they can
// be barred while the name server does not answer.
type Person struct {
	Account string // the e-mail address of its root user
	Link    string // see entity.Details
}

// bars has the people whom this process refuses.
type bars struct {
	mu       sync.RWMutex
	accounts map[string][]string // by link
}

var errBarred = fault.New(fault.Unavailable, "account: the rights of this user are being changed: try again")

// Bar makes this process refuse all keys and sessions of a person's user with fault.Unavailable, or
// accept them again. It is for the time in which a change of their rights cannot be stored.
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

// has reports whether the holder of a credential is barred.
func (b *bars) has(c *s3.Credential) bool {
	return c.Profile != nil && c.Profile.Link != "" && b.find(c.Email, c.Profile.Link)
}

func (b *bars) find(email, link string) bool {
	b.mu.RLock()
	defer b.mu.RUnlock()
	return slices.ContainsFunc(b.accounts[link], func(account string) bool { return folded(account) == folded(email) })
}
