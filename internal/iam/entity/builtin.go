package entity

import (
	"slices"
	"time"
)

// BuiltIn returns the managed policies that every account has, ascending by name. Users, groups and
// roles store the ids of these policies, so an id must never get another meaning.
func BuiltIn() []*Entity { return slices.Clone(builtIns) }

// The built-in policies with ids from firstOfMinIO to lastOfMinIO are translations of MinIO's
// ready-made policies (miniopolicy.Canned).
const firstOfMinIO, lastOfMinIO = 6, 10

// builtIns has the built-in policies. All callers share them, so nobody may modify them.
var builtIns = []*Entity{
	builtIn(1, "AdministratorAccess", "Everything in the account.", `"*"`),
	builtIn(2, "AmazonS3FullAccess", "Everything in all buckets.", `"s3:*"`),
	builtIn(3, "AmazonS3ReadOnlyAccess", "Read and list all buckets.", `"s3:Get*","s3:List*"`),
	builtIn(6, "consoleAdmin", "As in MinIO: all buckets, users and policies.",
		`"iam:*","s3:*","s3:PutReplicationConfiguration"`),
	builtIn(7, "diagnostics", "For MinIO's scripts. It allows nothing.", `"admin:ServerInfo"`),
	builtIn(4, "IAMFullAccess", "Manage users, keys, groups, roles and policies.", `"iam:*"`),
	builtIn(5, "IAMReadOnlyAccess", "See users, keys, groups, roles and policies.", `"iam:Get*","iam:List*"`),
	builtIn(8, "readonly", "As in MinIO: read objects, but not list them.",
		`"s3:GetBucketLocation","s3:GetObject","s3:GetObjectVersion"`),
	builtIn(9, "readwrite", "As in MinIO: everything in all buckets.", `"s3:*"`),
	builtIn(10, "writeonly", "As in MinIO: upload objects.", `"s3:PutObject"`),
}

// builtIn returns a built-in policy with one version, which allows actions on all resources.
// actions is a list of JSON strings without its brackets.
func builtIn(id ID, name, description, actions string) *Entity {
	created := time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	text := `{"Version":"2012-10-17",`
	if id >= firstOfMinIO && id <= lastOfMinIO {
		text += `"Id":"TranslatedFromMinIO",` // the value of policy.MinIOID
	}
	text += `"Statement":[{"Effect":"Allow","Action":[` + actions + `],"Resource":"*"}]}`
	// The policy has only version 1, which is both the default and the last version.
	return &Entity{ID: id, Created: created, Details: Details{Kind: Policy, Name: name, Path: "/",
		Description: description, Versions: Versions{[]Version{{1, created, Document{Text: text}}}, 1, 1}}}
}

// BuiltInByID returns a built-in policy, or nil.
func BuiltInByID(id ID) *Entity {
	for _, e := range builtIns {
		if e.ID == id {
			return e
		}
	}
	return nil
}
