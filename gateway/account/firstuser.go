package account

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"

	"ostor/internal/cluster"
	"ostor/internal/control/format1"
	"ostor/internal/fault"
)

// firstUser treats the first user of a volume that release 0.1.0 created as a system account, like
// the first user of a new volume. This is decided whenever the user is read, without any write, so
// it works on full storage and after a restore. The next change of the user stores the flag System,
// and from then on the record decides.
type firstUser struct {
	// known caches the result of the last call of isOldest.
	known atomic.Pointer[age]
}

// age says whether a user was created before all others.
type age struct {
	user   cluster.UserID
	oldest bool
}

// IsFirstAddress reports whether an address is a spelling of the first account's address.
func IsFirstAddress(email string) bool {
	return folded(strings.TrimSpace(email)) == format1.FirstEmail
}

// userOf decodes the record of a user, and adds what the record does not say: which keys are
// locked, and whether a user of 0.1.0 is a system account (see firstUser).
func (a *Accounts) userOf(ctx context.Context, r cluster.Record) (*userRecord, error) {
	u, err := decodeUser(r.Name, r.Value)
	if err != nil {
		return nil, err
	}
	u.epoch = r.Epoch
	if err := a.readKeyLocks(ctx, u); err != nil {
		return nil, err
	}

	// The first user of release 0.1.0 is a system account if no other user is older.
	if !format1.MayBeFirstUser(r.Value) {
		return u, nil
	}
	known := a.first.known.Load()
	if known == nil || known.user != u.ID {
		oldest, err := a.isOldest(ctx, u)
		if err != nil {
			return nil, fmt.Errorf("account: find the first user: %w", err)
		}
		known = &age{u.ID, oldest}
		a.first.known.Store(known)
	}
	u.System = known.oldest
	return u, nil
}

// isOldest reports whether no user was created before u. It skips damaged records, because they
// must not lock the operator out.
func (a *Accounts) isOldest(ctx context.Context, u *userRecord) (bool, error) {
	for after := ""; ; {
		// The limit 0 asks for pages of the default size.
		page, more, err := a.list(ctx, userPrefix, after, 0)
		if err != nil {
			return false, err
		}
		for _, r := range page {
			if other, err := decodeUser(r.Name, r.Value); err == nil && other.Created.Before(u.Created) {
				return false, nil
			}
			after = r.Name
		}
		if !more {
			return true, nil
		}
	}
}

// settleFirstUser stores in the record of the user with the address format1.FirstEmail whether that
// user is a system account. Call it before any user is deleted. Otherwise a customer with this
// address could become the oldest user, and thereby a system account.
func (a *Accounts) settleFirstUser(ctx context.Context) error {
	var id cluster.UserID
	r, err := a.record(ctx, mailName(format1.FirstEmail))
	if err == nil {
		id, err = decodeID(r.Name, r.Value)
	}
	if err == nil {
		r, err = a.record(ctx, userName(id))
	}
	if err == nil && format1.MayBeFirstUser(r.Value) {
		// Reading the user sets the flag System in memory. So even an empty change stores that flag
		// in the record.
		_, err = a.change(ctx, id, cluster.AnyEpoch, func(*userRecord) error { return nil })
	}
	// A missing or damaged record must not prevent the deletion of other users.
	if errors.Is(err, fault.NotFound) || errors.Is(err, fault.Corrupt) {
		return nil
	}
	return err
}
