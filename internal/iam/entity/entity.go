// Package entity is the vocabulary of a customer's account: its users, roles, groups, managed
// policies and identity providers. Package account stores them, and package iam decides who may
// change them. The package does no I/O.
package entity

import (
	"encoding/json"
	"strings"
	"time"

	"ostor/internal/cluster"
)

// Kind is the kind of an entity, as its ARN has it.
type Kind string

// These are the kinds of entities. The root user of the account has the kind User too.
const (
	User             Kind = "user"
	Role             Kind = "role"
	Group            Kind = "group"
	Policy           Kind = "policy"
	IdentityProvider Kind = "oidc-provider"
)

// Noun returns the word for the kind in the names of IAM's actions, such as User in CreateUser. It
// returns "" for an unknown kind.
func (k Kind) Noun() string { return nouns[k] }

var nouns = map[Kind]string{
	User: "User", Role: "Role", Group: "Group", Policy: "Policy", IdentityProvider: "OpenIDConnectProvider",
}

// ListAction returns the action of IAM that lists the entities of this kind.
func (k Kind) ListAction() string {
	if k == Policy {
		return "ListPolicies"
	}
	return "List" + k.Noun() + "s"
}

// IsPrincipal reports whether entities of this kind send requests: users and roles.
func (k Kind) IsPrincipal() bool { return k == User || k == Role }

// ID identifies an entity. For a user or role it is the user id. Entities refer to each other by
// id, so a new entity inherits nothing from a deleted one with the same name.
type ID = cluster.UserID

// Entity is something in an account. Its JSON has no secrets.
type Entity struct {
	ID      ID        `json:"id"`
	Owner   ID        `json:"owner"` // the account: the id of its root user; 0 for a built-in policy
	Created time.Time `json:"created"`
	Details

	// The remaining fields come from a user's record in package account.
	Keys []Key `json:"keys,omitempty"`

	// The operator sets these fields, and customers can't change them. They say whether the user is
	// disabled, and which policy, operator groups and administrator's roles the user has.
	Locked         bool            `json:"locked,omitempty"`
	ProviderPolicy json.RawMessage `json:"provider_policy,omitempty"`
	ProviderGroups []string        `json:"provider_groups,omitempty"`
	AdminRoles     []AdminRole     `json:"admin_roles,omitempty"`
}

// AdminRole names a ready-made role of an administrator. Package adminpolicy says what it allows.
type AdminRole string

// Details is what a customer says about an entity (internal/control/FORMAT.md, "entity").
type Details struct {
	Kind        Kind   `json:"kind"`
	Name        string `json:"name"` // unique for its kind in the account, in any letter case
	Path        string `json:"path"` // begins and ends with a slash
	Description string `json:"description,omitempty"`
	Tags        []Tag  `json:"tags,omitempty"`

	// These fields are for users, roles and groups.
	Inline    []Inline `json:"inline,omitempty"`    // ascending by name
	Attached  []ID     `json:"attached,omitempty"`  // the ids of the attached managed policies
	Boundary  ID       `json:"boundary,omitzero"`   // a managed policy that must allow each request too
	Suspended bool     `json:"suspended,omitempty"` // the user or role, or the users of the group, can do nothing

	// These fields are only for users.
	Groups   []ID   `json:"groups,omitempty"`
	OwnKeys  bool   `json:"own_keys,omitempty"` // the user may manage their application keys, unless a policy denies it
	Link     string `json:"link,omitempty"`     // identifies the user at the identity provider
	Provided bool   `json:"provided,omitempty"` // the operator has made the user, and Name is their e-mail address

	Trust    Trust    `json:"trust,omitzero"`    // set only for a role
	Versions Versions `json:"versions,omitzero"` // set only for a managed policy
	Issuer   Issuer   `json:"issuer,omitzero"`   // set only for an identity provider
}

// IsRoot reports whether the entity is the root user of the account.
func (e *Entity) IsRoot() bool { return e.ID == e.Owner }

// Disabled reports whether the customer or the operator has disabled the entity.
func (e *Entity) Disabled() bool { return e.Suspended || e.Locked }

// Fold returns a name in lower case, the form in which names are compared. Lists of entities are
// sorted by this form.
func Fold(name string) string { return strings.ToLower(name) }

// Tag is a tag of an entity. Keys are unique in any letter case.
type Tag struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// Document is a policy in JSON.
type Document struct {
	Text   string `json:"text"`
	Source string `json:"source,omitempty"` // the original, if Text was translated from a policy of MinIO
}

// Inline is a policy that belongs to one entity.
type Inline struct {
	Name string `json:"name"`
	Document
}

// Versions are the versions of a managed policy.
type Versions struct {
	All     []Version `json:"all"`     // the oldest first
	Default int       `json:"default"` // the number of the version that is in effect
	Last    int       `json:"last"`    // the highest number given so far; no number is used twice
}

// Version is a version of a managed policy.
type Version struct {
	Number  int       `json:"number"`
	Created time.Time `json:"created"`
	Document
}

// Find returns the version with a number.
func (v *Versions) Find(number int) (Version, bool) {
	for _, version := range v.All {
		if version.Number == number {
			return version, true
		}
	}
	return Version{}, false
}

// Current returns the default version.
func (v *Versions) Current() Version {
	version, _ := v.Find(v.Default)
	return version
}

// Trust says who may assume a role.
type Trust struct {
	Text string `json:"text"` // the trust policy
	// Principals maps each ARN in Text that names a user or role to the id that it meant when the
	// policy was set.
	Principals map[string]string `json:"principals,omitempty"`
	Seconds    int               `json:"seconds"` // how long a session of the role may last
}

// Issuer is an OpenID Connect provider.
type Issuer struct {
	URL         string   `json:"url"`
	Audiences   []string `json:"audiences,omitempty"`
	Thumbprints []string `json:"thumbprints,omitempty"` // stored but not used, because ostor verifies certificates
	Local       bool     `json:"local,omitempty"`       // a system account made it, so its address may be private
}

// IssuerName returns the name of the entity for the URL of an issuer.
func IssuerName(url string) string {
	if _, rest, ok := strings.Cut(url, "://"); ok {
		url = rest
	}
	return strings.TrimSuffix(url, "/")
}

// Key is an access key of a user.
type Key struct {
	AccessKey string    `json:"access_key"`
	Secret    string    `json:"-"` // set only when the key is made or gets a new secret
	Created   time.Time `json:"created"`
	Expires   time.Time `json:"expires,omitzero"`
	Inactive  bool      `json:"inactive,omitempty"`

	// A user has up to two keys of their own. Any further keys are application keys, and only these
	// have the following fields.
	Application bool     `json:"application,omitempty"`
	Label       string   `json:"label,omitempty"`
	Description string   `json:"description,omitempty"`
	Policy      Document `json:"policy,omitzero"`  // limits the key: this policy must allow each request too
	Locked      bool     `json:"locked,omitempty"` // disabled by the operator
}

// Key returns a key of a user.
func (e *Entity) Key(accessKey string) (Key, bool) {
	for _, k := range e.Keys {
		if k.AccessKey == accessKey {
			return k, true
		}
	}
	return Key{}, false
}

// Ref names an entity in the caller's account.
type Ref struct {
	Kind    Kind
	Name    string // with the kind User, "" means the caller, who may be the root user
	BuiltIn bool   // the name is that of a policy in [BuiltIn]
}

// Named returns the reference to the entity of a kind with a name.
func (k Kind) Named(name string) Ref { return Ref{Kind: k, Name: name} }

// Ref returns the reference to an entity. For the root user it has no name, and so means the
// caller: nobody else can refer to the root user.
func (e *Entity) Ref() Ref {
	if e.IsRoot() {
		return Ref{Kind: User}
	}
	// The last field is BuiltIn. Only a built-in policy has no owner.
	return Ref{e.Kind, e.Name, e.Owner == 0}
}
