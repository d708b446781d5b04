// Package footprint says what exactly a change has altered, in a form that can later be compared
// with the store.
//
// A [Thing] is a key, a user, a bucket or the like. It has parts, such as its policy. A [Print] has
// a digest for each part of some things. The audit log stores the difference between the prints
// before and after each change, as a list of [Effect]. Package leftover compares these effects with
// the prints of today.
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

// The kinds.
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
	// Unknown stands for the effects of a change that could not be read.
	Unknown Kind = "unknown"
)

// Parts that other packages decide by. The part "" says that the thing exists.
const (
	Secret         = "secret"          // of a key
	State          = "state"           // the key, user or group is disabled
	Trust          = "trust"           // of a role
	Trusts         = "trusts"          // the operator's, of a user
	InlinePolicy   = "inline-policy"   // Item is its name
	AttachedPolicy = "attached-policy" // Item is its id
	Membership     = "membership"      // Item is the id of the group
)

// Thing identifies something in the store. If it has an ID, that alone identifies it within its
// kind.
type Thing struct {
	Kind Kind `json:"kind"`
	// Account has the thing, if it is a key or an entity of IAM.
	Account string `json:"account,omitempty"`
	// ID is the id of an entity or a bucket, or of the holder of a key.
	ID string `json:"id,omitempty"`
	// Name is missing for an entity, which can be renamed.
	Name string `json:"name,omitempty"`
}

// Spot is a part of a thing.
type Spot struct {
	Thing
	Part string `json:"part,omitempty"`
	Item string `json:"item,omitempty"` // if the part is a list
}

// Whole returns the spot that says whether the thing exists.
func (t Thing) Whole() Spot { return Spot{Thing: t} }

// Compare orders spots. The parts of a thing follow the thing.
func (s Spot) Compare(o Spot) int {
	return cmp.Or(cmp.Compare(s.Kind, o.Kind), cmp.Compare(s.Account, o.Account), cmp.Compare(s.Name, o.Name),
		cmp.Compare(s.ID, o.ID), cmp.Compare(s.Part, o.Part), cmp.Compare(s.Item, o.Item))
}

// Effect is a change of a spot. A digest is "" for what does not exist.
type Effect struct {
	Spot
	Was string `json:"was,omitempty"`
	Is  string `json:"is,omitempty"`
}

// Print has the digests of the spots that exist.
type Print map[Spot]string

// Add adds a spot with the JSON of its value. It leaves out a value that says nothing, such as
// false or an empty list.
func (p Print) Add(s Spot, value any) {
	text, err := json.Marshal(value)
	if err != nil {
		text = []byte(err.Error()) // it exists, but is damaged
	}
	if slices.Contains([]string{"null", "false", `""`, "[]", "{}"}, string(text)) {
		return
	}
	sum := sha256.Sum256(text)
	// With 16 bytes, nobody finds a second value for the digest of what was there before.
	p[s] = hex.EncodeToString(sum[:16])
}

// Of returns the print of a thing that has no parts.
func Of(t Thing, value any) Print {
	p := Print{}
	p.Add(t.Whole(), value)
	return p
}

// Effects returns how after differs from before. A thing that is new or gone has one effect, which
// stands for its parts too.
func Effects(before, after Print) (effects []Effect) {
	all := Print{}
	maps.Copy(all, before)
	maps.Copy(all, after)
	for _, s := range slices.SortedFunc(maps.Keys(all), Spot.Compare) {
		stays := before[s.Whole()] != "" && after[s.Whole()] != ""
		if before[s] != after[s] && (s.Part == "" || stays) {
			effects = append(effects, Effect{Spot: s, Was: before[s], Is: after[s]})
		}
	}
	return effects
}
