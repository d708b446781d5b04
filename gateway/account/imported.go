package account

import (
	"bytes"
	"context"
	"encoding/json"
	"strings"

	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/iam/miniopolicy"
)

// Policies that release 0.3.0 imported from MinIO allow too much, and must be corrected. Nothing
// marks them as imported, so their users are recognised by address and access key (FORMAT.md,
// "Policies that were translated from MinIO"). A change of such a user may remove the key. So every
// change stores the corrected policies, which do not depend on recognising the user.

// isImported reports whether the user looks like one from an import: an IAM user whose first access
// key is a chosen one. Their address is that key, or the name of a service account.
func (u *userRecord) isImported() bool {
	if u.Account == 0 || len(u.Keys) == 0 {
		return false
	}
	firstKey := u.Keys[0].AccessKey
	if IsGenerated(firstKey) {
		return false
	}
	return u.Email == firstKey || !strings.Contains(u.Email, "@")
}

// storeCorrections corrects the policies in the record of a user who looked imported before a
// change. If the user does not look imported after the change, it also returns the changes that
// correct the policies of the given operator groups.
func (a *Accounts) storeCorrections(ctx context.Context, u *userRecord, groups []string) (
	changes []cluster.RecordChange, _ error) {
	u.Policy = u.corrected(u.Policy)
	for i := range u.KeySets {
		u.KeySets[i].Policy = u.corrected(u.KeySets[i].Policy)
	}
	if u.isImported() {
		return nil, nil
	}
	for _, name := range groups {
		g, err := a.Group(ctx, name)
		if err != nil {
			return nil, err
		}
		if doc := u.corrected(g.Policy); !bytes.Equal(doc, g.Policy) {
			g.Policy = doc
			value := control.Append(nil, groupKind, g)
			changes = append(changes, cluster.RecordChange{Name: groupPrefix + name, Value: value, Expect: g.Epoch})
		}
	}
	return changes, nil
}

// corrected returns the form in which to store a policy of an imported user. If the corrected text
// is too long for a record, it keeps the original while the user still looks imported, because the
// policy is then corrected whenever it is parsed. Otherwise it returns a policy that allows
// nothing.
func (u *userRecord) corrected(doc json.RawMessage) json.RawMessage {
	switch text := miniopolicy.CorrectImport(doc); {
	case len(text) <= max(maxPolicyBytes, len(doc)):
		return text
	case u.isImported():
		return doc
	}
	return miniopolicy.NoAccess
}
