package account

import (
	"encoding/json"
	"strings"
	"time"

	"ostor/internal/control"
	"ostor/internal/fault"
)

// What a name server accepts for one record, and for all records of a change.
const (
	maxRecordBytes = 60 << 10
	maxChangeBytes = 1 << 20
)

// CheckPolicy returns the error that a user, a group or a key set with this policy would get.
func CheckPolicy(doc json.RawMessage) error {
	_, err := checkPolicy(doc)
	return err
}

// CheckFit returns fault.TooLarge unless a user with one key has room for a valid policy, groups
// and key sets. It asks no server, so it may refuse a user who is just below a limit.
func CheckFit(doc json.RawMessage, groups []Group, sets []NewKeySet) error {
	longestTime := time.UnixMilli(1).UTC()
	record := func(n NewKey) keyRecord {
		return keyRecord{AccessKey: n.AccessKey, Created: longestTime, Expires: n.Expires,
			SealedSecret: make([]byte, nonceBytes+len(n.Secret)+tagBytes)}
	}
	longest := strings.Repeat(`"`, maxAccessKey)
	u := userRecord{ID: 1, Account: 1, Email: longest, Created: longestTime, Policy: doc,
		Keys: []keyRecord{record(NewKey{AccessKey: longest, Secret: longest, Expires: longestTime})}}
	changeBytes := 2 * maxRecordBytes // the user, the account's root user, and the indexes
	for _, g := range groups {
		u.Groups = append(u.Groups, g.Name)
		changeBytes += len(control.Append(nil, groupKind, g))
	}
	if len(groups) > maxGroups || changeBytes > maxChangeBytes {
		return fault.New(fault.TooLarge, "a user has at most %d groups, or fewer with long policies", maxGroups)
	}
	for _, n := range sets {
		set := keySetRecord{Name: n.Name, Disabled: n.Disabled, Policy: n.Policy}
		for _, k := range n.Keys {
			set.Keys = append(set.Keys, record(k))
		}
		u.KeySets = append(u.KeySets, set)
	}
	if len(sets) > maxKeySets || len(u.encode()) > maxRecordBytes {
		return fault.New(fault.TooLarge, "the user has too many key sets, or too long policies")
	}
	return nil
}
