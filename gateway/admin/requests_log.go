package admin

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/observe/requests"
)

// The access log has the ids of accounts, but people search by e-mail address. This file translates
// between the two.

// namesWait is the timeout for translating between ids and addresses. It is short, because people
// also search the logs while the name servers are down.
const namesWait = 2 * time.Second

// prepareQuestion adds to a search for requests what the hosts need to recognize its access key and
// its user in their logs.
func (m *Manager) prepareQuestion(ctx context.Context, q *requests.Question) error {
	f := &q.Query.Filter
	if q.Scope.Operator && f.Key() != "" { // only operators see requests with unknown keys
		q.Fingerprints = m.Accounts.Fingerprints(f.Key())
	}
	if q.Query.Log && strings.Contains(f.User, "@") {
		account, err := m.namedAccount(ctx, q)
		if err != nil {
			return err
		}
		q.Named = account
	}
	// A gateway of release 0.5.0 looks for an access key only in the filter User.
	f.User = cmp.Or(f.User, f.AccessKey)
	return nil
}

// namedAccount looks up the account of the user by whom a search is filtered. The search names the
// account by its e-mail address, but the access logs have only the account's id. For a customer,
// namedAccount returns their own account.
func (m *Manager) namedAccount(ctx context.Context, q *requests.Question) (requests.Sender, error) {
	ctx, cancel := context.WithTimeout(hold.Without(ctx), namesWait)
	defer cancel()
	if !q.Scope.Operator {
		address, err := m.Accounts.Email(ctx, cluster.UserID(q.Scope.Account))
		return requests.Sender{Account: address, AccountID: q.Scope.Account}, err
	}
	// The user may be deleted, so only the account is looked up. The text has the form ACCOUNT,
	// ACCOUNT/NAME or NAME@ACCOUNT.
	text := q.Query.User
	_, afterName, _ := strings.Cut(text, "@")
	// beforeSlash is empty if the text has no slash.
	beforeSlash := text[:max(strings.LastIndex(text, "/"), 0)]
	for _, address := range []string{text, beforeSlash, afterName} {
		if !strings.Contains(address, "@") {
			continue
		}
		ids, err := m.byAddress(ctx, address)
		if err != nil {
			return requests.Sender{}, fmt.Errorf("look up %q, or give an id or an access key: %w", address, err)
		}
		if len(ids) == 0 {
			continue
		}
		address, err = m.Accounts.Email(ctx, ids[0])
		return requests.Sender{Account: address, AccountID: requests.ID(ids[0])}, err
	}
	return requests.Sender{}, nil
}

// nameAccounts adds the addresses of accounts to requests from a log. An account that is deleted,
// or that cannot be read in time, keeps only its id.
func (m *Manager) nameAccounts(ctx context.Context, list []requests.Request) {
	// The addresses are optional, so the request is not held for them while a name server moves.
	ctx, cancel := context.WithTimeout(hold.Without(ctx), namesWait)
	defer cancel()
	addresses := map[requests.ID]string{}
	for i := range list {
		r := &list[i]
		if r.Account != "" || r.AccountID == 0 {
			continue
		}
		address, known := addresses[r.AccountID]
		if !known && ctx.Err() == nil {
			address, _ = m.Accounts.Email(ctx, cluster.UserID(r.AccountID))
			addresses[r.AccountID] = address
		}
		r.Account = address
	}
}
