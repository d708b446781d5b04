package account

import (
	"encoding/json"
	"strings"
	"time"

	"ostor/internal/control"
	"ostor/internal/fault"
)

// The size limits of a name server: for one record, and for all records of a batch.
const (
	maxRecordBytes = 60 << 10
	maxChangeBytes = 1 << 20
)

// CheckPolicy returns an error if doc cannot be the policy of a user, an operator group or a key
// set.
func CheckPolicy(doc json.RawMessage) error {
	_, err := checkPolicy(doc)
	return err
}

// CheckFit returns fault.TooLarge if a user with one key, the valid policy doc, and these groups
// and key sets would be too large to store. It asks no server and assumes the longest address and
// key, so it may refuse a user who is just below a limit.
func CheckFit(doc json.RawMessage, groups []Group, sets []NewKeySet) error {
	// A time with milliseconds has the longest text that a record can store for a time.
	longestTime := time.UnixMilli(1).UTC()
	record := func(n NewKey) keyRecord {
		return keyRecord{AccessKey: n.AccessKey, Created: longestTime, Expires: n.Expires,
			SealedSecret: make([]byte, nonceBytes+len(n.Secret)+tagBytes)}
	}
	// Build the largest possible user. JSON escapes quotes, so a text of quotes is the longest.
	longest := strings.Repeat(`"`, maxAccessKey)
	u := userRecord{ID: 1, Account: 1, Email: longest, Created: longestTime, Policy: doc,
		Keys: []keyRecord{record(NewKey{AccessKey: longest, Secret: longest, Expires: longestTime})}}
	// Reserve room for the records of the user, of the account's root user, and of the indexes.
	changeBytes := 2 * maxRecordBytes
	for _, g := range groups {
		u.Groups = append(u.Groups, g.Name)
		changeBytes += len(control.Append(nil, groupKind, g))
	}
	if len(groups) > maxGroups || changeBytes > maxChangeBytes {
		return fault.New(fault.TooLarge, "a user has at most %d groups, or fewer with long policies", maxGroups)
	}

	// Add the key sets, which are part of the user's own record.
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
