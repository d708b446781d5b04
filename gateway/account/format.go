package account

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"ostor/gateway/limits"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/control/format1"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

const (
	suffixBytes = 4
	secretBytes = 40
	nonceBytes  = 12
	tagBytes    = 16
	sealedBytes = nonceBytes + secretBytes + tagBytes

	maxEmailBytes = 254 // RFC 5321, 4.5.3.1.3
	maxKeys       = 2
	maxKeySets    = 200
	maxNameBytes  = 128

	// A user with more key sets or groups than this needs a record of version 3.
	maxKeySets2 = 50
	maxGroups2  = 10
)

// userKinds lists the versions of a user record. A record is written in the lowest version that has
// all its fields: see userRecord.version.
var userKinds = [...]control.Kind{{Name: "user", Version: 1}, {Name: "user", Version: 2}, {Name: "user", Version: 3},
	{Name: "user", Version: 4}, {Name: "user", Version: 5}}

// userRecord is a user as the name server stores it (internal/control/FORMAT.md, "user").
type userRecord struct {
	ID       cluster.UserID `json:"user"`
	Email    string         `json:"email"`
	System   bool           `json:"system"`
	Disabled bool           `json:"disabled"`
	Created  time.Time      `json:"created"` // UTC, in milliseconds
	Keys     []keyRecord    `json:"keys"`    // in the order of creation
	// The fields from KeySets to Trusts need version 2 of the record.
	KeySets []keySetRecord  `json:"accounts,omitempty"` // sorted by name
	Limits  limits.Limits   `json:"limits,omitzero"`
	Account cluster.UserID  `json:"owner,omitzero"`
	Policy  json.RawMessage `json:"policy,omitempty"`
	Groups  []string        `json:"groups,omitempty"` // the operator groups, sorted
	Trusts  []Trust         `json:"trusts,omitempty"`
	// Details needs version 4 of the record.
	Details *entity.Details `json:"details,omitempty"` // only IAM users and roles have details
	// Roles needs version 5 of the record.
	Roles []entity.AdminRole `json:"admin_roles,omitempty"` // ascending

	epoch cluster.Epoch // the epoch at which the record was read
	// sealed says that a secret was encrypted with sealingKey. The batch that stores the record
	// must then include sealingKey.guard(), which fails if that cluster key was retired.
	sealed bool

	sealingKey  *clusterKey // the cluster key that encrypts new secrets
	storedLocks []string    // the names of the stored lock records of the user's keys (key_lock.go)
}

// keySetRecord is a key set: see [KeySet].
type keySetRecord struct {
	Name     string          `json:"name"`
	Disabled bool            `json:"disabled,omitempty"` // needs version 3 of the user record
	Policy   json.RawMessage `json:"policy,omitempty"`   // needs version 3 of the user record
	Notes    *keyNotes       `json:"notes,omitempty"`    // needs version 4 of the user record
	Keys     []keyRecord     `json:"keys"`
}

// keyRecord is an access key pair as the name server stores it. The secret is encrypted.
type keyRecord struct {
	AccessKey    string    `json:"access_key"` // generated or chosen: see KeyPair
	Created      time.Time `json:"created"`
	Expires      time.Time `json:"expires,omitzero"`   // needs version 2 of the user record
	Inactive     bool      `json:"inactive,omitempty"` // needs version 4 of the user record
	SealedSecret []byte    `json:"sealed_secret"`      // encrypted with the cluster key: see clusterKey.seal

	locked bool // the operator has disabled the key (key_lock.go)
}

func (u *userRecord) encode() []byte { return control.Append(nil, userKinds[u.version()-1], u) }

// version returns the lowest format version that can hold the record. So gateways of the previous
// release can still read every user who uses no new feature.
func (u *userRecord) version() int {
	if len(u.Roles) > 0 {
		return 5
	}
	hasNotes := func(a keySetRecord) bool { return a.Notes != nil }
	if u.Details != nil || slices.ContainsFunc(u.KeySets, hasNotes) || u.hasInactiveKey() {
		return 4
	}
	hasSettings := func(a keySetRecord) bool { return a.Disabled || a.Policy != nil }
	// Trim leaves nothing of an access key that has only characters of nameAlphabet.
	hasOtherCharacters := func(k keyRecord) bool { return strings.Trim(k.AccessKey, nameAlphabet) != "" }
	// maxKeySets2 and maxGroups2 are the limits of version 2.
	if len(u.KeySets) > maxKeySets2 || len(u.Groups) > maxGroups2 ||
		slices.ContainsFunc(u.KeySets, hasSettings) || slices.ContainsFunc(u.allKeys(), hasOtherCharacters) {
		return 3
	}
	if len(u.KeySets) > 0 || !u.Limits.IsZero() || u.Account != 0 || u.Policy != nil || len(u.Groups) > 0 ||
		len(u.Trusts) > 0 {
		return 2
	}
	// Version 1 knows only generated access keys and secrets, which never expire.
	for i := range u.Keys {
		k := &u.Keys[i]
		if !k.Expires.IsZero() || userInKey(k.AccessKey) == 0 || len(k.SealedSecret) != sealedBytes {
			return 2
		}
	}
	return 1
}

// keyLists returns pointers to all lists of keys: the user's own list, and that of each key set.
func (u *userRecord) keyLists() []*[]keyRecord {
	all := []*[]keyRecord{&u.Keys}
	for i := range u.KeySets {
		all = append(all, &u.KeySets[i].Keys)
	}
	return all
}

func (u *userRecord) allKeys() (all []keyRecord) {
	for _, keys := range u.keyLists() {
		all = append(all, *keys...)
	}
	return all
}

func (u *userRecord) hasInactiveKey() bool {
	return slices.ContainsFunc(u.allKeys(), func(k keyRecord) bool { return k.Inactive })
}

// setInactive disables all keys of the user if off is set, and otherwise enables them.
func (u *userRecord) setInactive(off bool) {
	for _, keys := range u.keyLists() {
		for i := range *keys {
			(*keys)[i].Inactive = off
		}
	}
}

// key finds an access key among all keys of the user. keySet is nil if it is one of the user's own
// keys. k is nil if the user does not have the key.
func (u *userRecord) key(accessKey string) (keySet *keySetRecord, k *keyRecord) {
	find := func(keys []keyRecord) *keyRecord {
		at := slices.IndexFunc(keys, func(k keyRecord) bool { return k.AccessKey == accessKey })
		if at < 0 {
			return nil
		}
		return &keys[at]
	}
	k = find(u.Keys)
	if k != nil {
		return nil, k
	}
	for i := range u.KeySets {
		k = find(u.KeySets[i].Keys)
		if k != nil {
			return &u.KeySets[i], k
		}
	}
	return nil, nil
}

// keySet returns the index of the named key set in u.KeySets, and whether it exists. If it does
// not, the index says where to insert it.
func (u *userRecord) keySet(name string) (at int, found bool) {
	return slices.BinarySearchFunc(u.KeySets, name, func(a keySetRecord, n string) int {
		return strings.Compare(a.Name, n)
	})
}

// keysOf returns the keys of a key set, or the user's own keys for "".
func (u *userRecord) keysOf(keySet string) (*[]keyRecord, error) {
	if keySet == "" {
		return &u.Keys, nil
	}
	at, found := u.keySet(keySet)
	if !found {
		return nil, errNoKeySet(u.ID, keySet)
	}
	return &u.KeySets[at].Keys, nil
}

// indexNames returns the names of the records by which the user is found: by access keys that do
// not begin with the user's id, by their groups, and by their account.
func (u *userRecord) indexNames() (names []string) {
	for _, k := range u.allKeys() {
		if userInKey(k.AccessKey) == 0 {
			names = append(names, keyRecordName(keyPrefix, k.AccessKey))
		}
	}
	for _, g := range u.Groups {
		names = append(names, inGroup(g)+u.ID.String())
	}
	if u.Account != 0 {
		names = append(names, inAccount(u.Account)+u.ID.String())
	}
	if u.Account != 0 && len(u.Roles) > 0 {
		names = append(names, administratorsIn(u.Account)+u.ID.String())
	}
	if u.Details != nil {
		names = append(names, entityIndexes(u.Account, u.ID, u.Details)...)
	}
	return names
}

// userInKey returns the user id with which a generated access key begins. It returns 0 for other
// access keys.
func userInKey(accessKey string) cluster.UserID {
	const idDigits = 16
	if len(accessKey) != idDigits+suffixBytes || strings.Trim(accessKey[idDigits:], suffixAlphabet) != "" {
		return 0
	}
	id, err := cluster.ParseID(accessKey[:idDigits])
	// Comparing with the formatted id refuses other spellings of it, such as upper-case digits.
	if err != nil || cluster.UserID(id).String() != accessKey[:idDigits] {
		return 0
	}
	return cluster.UserID(id)
}

// decodeUser reads the user record that was found under name. It returns the errors of
// [control.Decode], and fault.Corrupt for impossible values.
func decodeUser(name string, b []byte) (*userRecord, error) {
	bad := func(what string) (*userRecord, error) {
		return nil, fault.New(fault.Corrupt, "account: user record %s: %s", name, what)
	}

	// Convert a record of release 0.1.0 to the current format. Other records pass unchanged.
	b, err := format1.Translate(b)
	if err != nil {
		return nil, fmt.Errorf("account: user record %s: %w", name, err)
	}

	// Try each version of the record in turn: userKinds[0] is version 1. After the loop, the
	// variable "version" is the one that has matched.
	u := &userRecord{}
	version := 0
	err = control.ErrVersion
	for version < len(userKinds) && errors.Is(err, control.ErrVersion) {
		err = control.Decode(b, userKinds[version], u)
		version++
	}
	if err != nil {
		return nil, fmt.Errorf("account: user record %s: %w", name, err)
	}

	// Check the fields of the user, then the access keys, and then the key sets.
	u.Policy, err = compact(u.Policy)
	if err != nil {
		return bad("its policy is no JSON")
	}
	isPrincipalInAccount := u.Account != 0 && u.Details != nil && u.Details.Kind.IsPrincipal()
	switch {
	case name != userName(u.ID) || u.ID == 0:
		return bad("it belongs to user " + u.ID.String())
	case checkEmail(u.Email) != nil:
		return bad("invalid e-mail address")
	case len(u.KeySets) > maxKeySets || u.Limits.Check() != nil:
		return bad("too many key sets, or impossible limits")
	case u.version() > version:
		return bad("fields of a later version")
	case u.Details != nil && !isPrincipalInAccount:
		return bad("details of something that is no IAM user or role")
	case checkRights(u) != nil:
		return bad("impossible groups, policies, trusts or roles")
	}
	for _, keys := range u.keyLists() {
		if len(*keys) > maxKeys {
			return bad("too many access keys")
		}
		for i := range *keys {
			k := &(*keys)[i]
			owner := userInKey(k.AccessKey)
			isOfOtherUser := owner != 0 && owner != u.ID
			if isOfOtherUser || len(k.AccessKey) < minAccessKey {
				return bad("invalid access key")
			}
			if len(k.SealedSecret) < nonceBytes+minSecret+tagBytes {
				return bad("the encrypted secret of an access key is too short")
			}
		}
	}
	for i := range u.KeySets {
		isAscending := i == 0 || u.KeySets[i-1].Name < u.KeySets[i].Name
		if checkName(u.KeySets[i].Name) != nil || !isAscending {
			return bad("invalid names of key sets")
		}
		u.KeySets[i].Policy, err = compact(u.KeySets[i].Policy)
		if err != nil {
			return bad("the policy of a key set is no JSON")
		}
		if len(u.KeySets[i].Policy) > maxPolicyBytes {
			return bad("the policy of a key set is too long")
		}
	}
	return u, nil
}

// checkName returns fault.Invalid for a name that would break a printed table or a URL.
func checkName(s string) error {
	// Trim leaves something over only if the name has a character outside of the alphabet.
	if s == "" || len(s) > maxNameBytes || strings.Trim(s, nameAlphabet) != "" {
		return fault.New(fault.Invalid, "the name of a key set has 1 to %d letters, digits or characters of -._@+",
			maxNameBytes)
	}
	return nil
}

// The names of records, and their prefixes (FORMAT.md).
const (
	directory  = "/u/"
	userPrefix = directory + "id-"
	mailPrefix = directory + "mail-"
	// usedPrefix begins the record that says when an access key was last used.
	usedPrefix = directory + "used-"
	// keyPrefix begins the record that names the owner of an access key, if the key does not begin
	// with a user id.
	keyPrefix = directory + "key-"

	// spelledPrefix begins the record that all spellings of an address share: see reserveEmail.
	spelledPrefix = directory + "spelled-"

	groupPrefix  = directory + "group-"
	targetPrefix = directory + "target-"  // begins the record of an event target
	sessionsName = directory + "sessions" // the keys that encrypt session tokens

	retiredPrefix = directory + "retired-" // marks a cluster key that must not encrypt new secrets
)

// inGroup returns the prefix of the names that index the users in an operator group. The colon ends
// the prefix unambiguously, because the name of a group cannot contain one.
func inGroup(group string) string { return directory + "in-" + group + ":" }

// inAccount returns the prefix of the names that index the IAM users and roles of an account.
func inAccount(account cluster.UserID) string { return directory + "of-" + account.String() + ":" }

// administratorsIn returns the prefix of the names that index the administrators among the IAM
// users of an account.
func administratorsIn(account cluster.UserID) string {
	return directory + "admin-" + account.String() + ":"
}

// userName returns the name of a user's record.
func userName(id cluster.UserID) string { return userPrefix + id.String() }

// mailName returns the name of the record that reserves an address.
func mailName(email string) string {
	b := []byte(email)
	for i, c := range b {
		if c >= 'A' && c <= 'Z' {
			b[i] = c + 'a' - 'A'
		}
	}
	return keyRecordName(mailPrefix, string(b))
}

// keyRecordName joins a prefix and an access key, or any other text, into the name of a record. It
// escapes special characters as in a URL, because a slash would make a directory.
func keyRecordName(prefix, accessKey string) string {
	const upperHex = "0123456789ABCDEF"
	b := append(make([]byte, 0, len(prefix)+len(accessKey)), prefix...)
	for i := 0; i < len(accessKey); i++ {
		c := accessKey[i]
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9', strings.IndexByte("-._~@+", c) >= 0:
			b = append(b, c)
		default:
			b = append(b, '%', upperHex[c>>4], upperHex[c&15])
		}
	}
	return string(b)
}

// checkEmail returns fault.Invalid for an address that would break a printed table or a record. It
// does not check the syntax, because the address only names the user and gets no mail.
func checkEmail(s string) error {
	if s == "" || len(s) > maxEmailBytes || !utf8.ValidString(s) {
		return fault.New(fault.Invalid, "an e-mail address has 1 to %d bytes of UTF-8", maxEmailBytes)
	}
	for _, r := range s {
		const noBreakSpace = '\u00a0'
		if r == ' ' || r == noBreakSpace || unicode.IsControl(r) {
			return fault.New(fault.Invalid, "e-mail address %q has a space or control character", s)
		}
	}
	return nil
}
