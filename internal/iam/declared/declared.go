// Package declared makes an account agree with a description of its buckets, users, groups,
// policies and keys. It runs behind the management API. Package apply reads the file, and sends it.
//
// # Rules
//
//  1. A user, group, policy or key is deleted only if its entry has Delete and this package made
//     it. What the description leaves out stays, and is reported as kept.
//
//     Why: a file that is cut short or wrongly indented must not revoke anybody's access.
//
//  2. What others have made is changed only if its entry has Adopt. A key with the field IAM has no
//     description that could say who made it, so it counts as adopted.
//
//     Why: a name in the file may happen to be the name of a customer's own user. That user's keys
//     would get the declared rights.
//
//  3. Accounts and buckets are never deleted, and versioning is never suspended. Buckets and keys
//     are never taken from their owners.
//
//     Why: no later run could bring the objects back, and the owner may be another customer.
//
//  4. Runs keep no state. Each compares the description with the store, and a fixed text in the
//     entity says who made it.
//
//     Why: so runs can be interrupted, repeated and concurrent, as when several hosts start with
//     the same file.
//
//  5. The rights and keys that a user gets are stored together.
//
//     Why: an interrupted run must not leave a key that works under the former rights.
//
//  6. A dry run takes the steps of a real one in a transaction that is dropped, with placeholders
//     for new users. It stores and logs nothing. Neither does a real run on an account that already
//     agrees with its description.
//
//     Why the same steps: a separate check would miss some of the conflicts at which the real run
//     stops halfway.
//
//  7. Reports and errors have no secret keys.
//
//     Why: they end up in the logs of deployments.
//
// The package has no goroutines or locks.
package declared

import (
	"encoding/json"
	"time"
)

// Account describes a part of what an account has. Settings that are nil stay as they are.
type Account struct {
	Position
	Email     string   `json:"email,omitempty" doc:"Of the root user. Missing: the first user of the store."`
	Quota     *int64   `json:"quota,omitempty" doc:"Bytes. 0 is no limit."`
	OwnerKeys []Key    `json:"ownerKeys,omitempty" doc:"Keys of the root user."`
	Buckets   []Bucket `json:"buckets,omitempty"`
	Policies  []Policy `json:"policies,omitempty"`
	Groups    []Group  `json:"groups,omitempty"`
	Users     []User   `json:"users,omitempty"`
}

// Position says where something is in the client's file.
type Position struct {
	Line int `json:"line,omitempty" doc:"In the client's file. Errors repeat it."`
}

// Bucket describes a bucket.
type Bucket struct {
	Position
	Name       string `json:"name"`
	Versioning *bool  `json:"versioning,omitempty" doc:"false is refused once versioning is enabled."`
	Quota      *int64 `json:"quota,omitempty" doc:"Bytes. 0 is no limit."`
}

// Entry is what users, groups, policies and keys have in common.
type Entry struct {
	Position
	Name   string `json:"name" doc:"Of a key: the access key."`
	Delete bool   `json:"delete,omitempty" doc:"Only for what this operation has made."`
	Adopt  bool   `json:"adopt,omitempty" doc:"Change it even if this operation has not made it."`
}

// Policy describes a managed policy.
type Policy struct {
	Entry
	Policy json.RawMessage `json:"policy,omitempty" doc:"A policy without principals."`
}

// Rights say what a user or group may do. They replace the rights that were declared before.
type Rights struct {
	Read      []string        `json:"read,omitempty" doc:"BUCKET or BUCKET/FOLDER."`
	ReadWrite []string        `json:"readWrite,omitempty" doc:"BUCKET or BUCKET/FOLDER."`
	Policies  []string        `json:"policies,omitempty" doc:"Names of all attached policies."`
	Policy    json.RawMessage `json:"policy,omitempty" doc:"An inline policy."`
}

// Group describes a group of users.
type Group struct {
	Entry
	Rights
}

// User describes a user of the account.
type User struct {
	Entry
	Rights
	Groups   []string `json:"groups,omitempty" doc:"Names of all groups of the user."`
	Disabled *bool    `json:"disabled,omitempty"`
	Keys     []Key    `json:"keys,omitempty"`
}

// Key describes an access key.
type Key struct {
	Entry
	SecretKey string     `json:"secretKey,omitempty"`
	IAM       bool       `json:"iam,omitempty" doc:"One of the holder's two own keys, not an application key."`
	Expires   *time.Time `json:"expires,omitempty"`
	Disabled  *bool      `json:"disabled,omitempty"`
}

// Request asks to make an account agree with its description.
type Request struct {
	Account         Account `json:"account" doc:"Settings that are missing stay as they are."`
	DryRun          bool    `json:"dryRun,omitempty" doc:"Change nothing, but find all changes and conflicts."`
	CreateFirstUser bool    `json:"createFirstUser,omitempty" doc:"As a system account, if they are missing."`
	OnlyNew         bool    `json:"onlyNew,omitempty" doc:"Refuse what exists, and leave what is made unmarked."`
}

// Report is the result of a [Request].
type Report struct {
	Changes []Change `json:"changes"`
	Kept    []Item   `json:"kept" doc:"Declared earlier, or a part of a declared user or group, but not described."`
	More    bool     `json:"more,omitempty" doc:"The work is not finished: repeat the request."`
}

// Item names something in the store.
type Item struct {
	Account string `json:"account" doc:"Address of the root user."`
	Kind    string `json:"kind" doc:"owner (the account), bucket, policy, group, user or key."`
	Name    string `json:"name"`
	Of      string `json:"of,omitempty" doc:"The holder of a key or of an inline policy."`
}

// Action is what happens to an [Item].
type Action string

// These are the actions that a [Change] can have.
const (
	Create Action = "create"
	Update Action = "update"
	Delete Action = "delete"
)

// Change is a difference between the store and the description.
type Change struct {
	Action Action `json:"action" enum:"create,update,delete"`
	Item
	Fields []Field `json:"fields,omitempty"`
}

// Field is a value that changes, as text for people.
type Field struct {
	Name string `json:"name"`
	From string `json:"from,omitempty"`
	To   string `json:"to,omitempty"`
}
