// Package footprint says what exactly a change has altered, in a form that can later be compared
// with the store.
//
// A [Thing] is a key, a user, a bucket or the like. It has parts, such as its policy. A [Print] has
// a digest for each part of some things. The audit log stores the difference between the prints
// before and after each change, as a list of [Effect]. Package leftover compares these effects with
// the prints of the store's current state.
//
// The names of kinds and parts, and the input of each digest, are stored in the audit log. So they
// never change. The package does no I/O, and has no goroutines and no locks.
package footprint

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"
)

// Kind is the kind of a thing.
type Kind string

// The kinds of things.
const (
	Key              Kind = "key"
	Account          Kind = "account"
	User             Kind = "user"
	Role             Kind = "role"
	Group            Kind = "group"
	Policy           Kind = "policy"
	IdentityProvider Kind = "oidc-provider"
	Bucket           Kind = "bucket"
	OperatorGroup    Kind = "operator-group"
	Target           Kind = "target"
	Setting          Kind = "setting"
	Defaults         Kind = "defaults"
	// Unknown stands in for the effects of a change if they could not be read from the store.
	Unknown Kind = "unknown"
)

// The names of the parts that other packages treat specially. The part "" stands for the existence
// of the thing.
const (
	Secret         = "secret"          // the secret of an access key
	State          = "state"           // whether a key, user or group is disabled
	Trust          = "trust"           // the trust policy of a role
	Trusts         = "trusts"          // whom the operator allows to get temporary keys of a user
	InlinePolicy   = "inline-policy"   // an inline policy; Spot.Item is its name
	AttachedPolicy = "attached-policy" // an attached policy; Spot.Item is its id
	Membership     = "membership"      // the membership in a group; Spot.Item is the group's id
)

// Thing identifies something in the store. If it has an ID, that alone identifies it within its
// kind.
type Thing struct {
	Kind Kind `json:"kind"`
	// Account is the account that the thing belongs to. It is set for keys and for IAM entities.
	Account string `json:"account,omitempty"`
	// ID is the id of an entity or a bucket. For a key, it is the id of the key's owner.
	ID string `json:"id,omitempty"`
	// Name is empty for an IAM entity, because an entity can be renamed.
	Name string `json:"name,omitempty"`
}

// Spot names one part of a thing, such as the policy of a bucket. With an empty Part, it stands for
// the existence of the thing.
type Spot struct {
	Thing
	Part string `json:"part,omitempty"`
	Item string `json:"item,omitempty"` // identifies one element, if the part is a list
}

// Whole returns the Spot without a part, whose digest says whether t exists at all.
func (t Thing) Whole() Spot { return Spot{Thing: t} }

// Compare orders values of Spot by their thing first, so that the parts of a thing directly follow
// the Spot that stands for the thing as a whole.
func (s Spot) Compare(o Spot) int {
	return cmp.Or(cmp.Compare(s.Kind, o.Kind), cmp.Compare(s.Account, o.Account), cmp.Compare(s.Name, o.Name),
		cmp.Compare(s.ID, o.ID), cmp.Compare(s.Part, o.Part), cmp.Compare(s.Item, o.Item))
}

// Effect is a change of one part of a thing, or of its existence. Was and Is are the digests before
// and after the change, or "" where the part does not exist.
type Effect struct {
	Spot
	Was string `json:"was,omitempty"`
	Is  string `json:"is,omitempty"`
}

// Print is a fingerprint of some keys, users, buckets or the like. It has a digest for each of
// them, and for each of their parts that exists.
type Print map[Spot]string

// Add stores the digest of a value's JSON for the thing or part that s names. Add ignores an empty
// value, such as false or an empty list, so that a part with such a value counts as absent.
func (p Print) Add(s Spot, value any) {
	text, err := json.Marshal(value)
	if err != nil {
		text = []byte(err.Error()) // a damaged value must still count as existing
	}
	if slices.Contains([]string{"null", "false", `""`, "[]", "{}"}, string(text)) {
		return
	}
	sum := sha256.Sum256(text)
	// 16 bytes of the hash are enough to keep anybody from finding another value with the same
	// digest.
	p[s] = hex.EncodeToString(sum[:16])
}

// Of returns a fingerprint with one digest: that of value, for t as a whole.
func Of(t Thing, value any) Print {
	p := Print{}
	p.Add(t.Whole(), value)
	return p
}

// Effects returns the differences between two fingerprints. A key, user or other thing that was
// created or deleted has a single effect, and none for its parts.
func Effects(before, after Print) (effects []Effect) {
	all := Print{}
	maps.Copy(all, before)
	maps.Copy(all, after)
	for _, s := range slices.SortedFunc(maps.Keys(all), Spot.Compare) {
		if before[s] == after[s] {
			continue
		}
		// A thing exists if it has a digest as a whole, under the empty Part.
		thingStays := before[s.Whole()] != "" && after[s.Whole()] != ""
		if s.Part == "" || thingStays {
			effects = append(effects, Effect{Spot: s, Was: before[s], Is: after[s]})
		}
	}
	return effects
}
