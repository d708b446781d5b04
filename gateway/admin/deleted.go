package admin

import (
	"context"
	"fmt"
	"strings"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/history"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// deleteUser deletes a user or an account. The usage history of an account outlives it. So the
// account's address is stored first, and people can still find the history by that address.
func (m *Manager) deleteUser(ctx context.Context, id cluster.UserID) error {
	// The field Owner is 0 only for the root user of an account.
	if u, err := m.Accounts.Describe(ctx, id); err == nil && u.Owner == 0 {
		record := history.DeletedAccount{ID: id, Address: u.Email, Deleted: time.Now().UTC().Truncate(time.Second)}
		if err := record.Store(ctx, m.Topology); err != nil {
			return err
		}
	}
	return m.Accounts.Delete(ctx, id)
}

// findDeleted returns the deleted account that a text names by its address, id or ARN. It returns
// fault.NotFound, or fault.Invalid with the candidates if several accounts have had the address.
func (m *Manager) findDeleted(ctx context.Context, text string) (Who, error) {
	// Reduce an ARN to the id of its account. ids is empty if the text has no id.
	ids, err := byID(ctx, strings.TrimSuffix(strings.TrimPrefix(text, "arn:aws:iam::"), ":root"))
	if err != nil {
		return Who{}, err
	}
	// wanted is "" if the text is not a valid address.
	wanted, _ := account.FoldEmail(text)
	var found []Who
	err = history.Reader{Topology: m.Topology}.EachDeletedAccount(ctx, func(d history.DeletedAccount) error {
		address, _ := account.FoldEmail(d.Address)
		matchesID := len(ids) == 1 && ids[0] == d.ID
		matchesAddress := wanted != "" && address == wanted
		if !matchesID && !matchesAddress {
			return nil
		}
		_, err := m.Accounts.Describe(ctx, d.ID)
		// Skip an account that still exists. Its deletion has failed after it was already recorded
		// as deleted.
		if !isMissing(err) {
			return err
		}
		found = append(found, Who{ID: d.ID.String(), AccountID: d.ID.String(), Account: d.Address, Deleted: d.Deleted})
		return nil
	})
	switch {
	case err != nil:
		return Who{}, err
	case len(found) == 0:
		return Who{}, fault.New(fault.NotFound, "no deleted account had the address or id %q", text)
	case len(found) == 1:
		return found[0], nil
	}
	var candidates []string
	for _, w := range found {
		candidates = append(candidates, fmt.Sprintf("%s (deleted %s)", w.ID, w.Deleted.Format(time.RFC3339)))
	}
	return Who{}, fault.New(fault.Invalid, "%d deleted accounts had the address %q; write one of their ids: %s",
		len(found), text, strings.Join(candidates, ", "))
}

// checkKnown returns fault.NotFound unless id belongs to an existing user, or to an account that
// has been deleted.
func (m *Manager) checkKnown(ctx context.Context, id cluster.UserID) error {
	_, err := m.Accounts.Describe(ctx, id)
	if !isMissing(err) {
		return err
	}
	if _, deletedErr := (history.Reader{Topology: m.Topology}).DeletedAccount(ctx, id); !isMissing(deletedErr) {
		return deletedErr // nil if there is such a deleted account
	}
	return err
}
