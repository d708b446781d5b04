package adminpolicy

import "slices"

// Action is an action of management, as policies name it.
type Action string

// These actions change nothing. None of them shows a secret or the content of an object. They all
// match admin:Get* or admin:List*, except for ServerTrace, which has MinIO's name.
const (
	GetAccount       Action = "admin:GetAccount"
	GetAuditLog      Action = "admin:GetAuditLog"
	GetBucket        Action = "admin:GetBucket"
	GetCluster       Action = "admin:GetCluster"
	GetDefaultLimits Action = "admin:GetDefaultLimits"
	GetSettings      Action = "admin:GetSettings"
	GetUsage         Action = "admin:GetUsage"
	ListAccounts     Action = "admin:ListAccounts"
	ListBackups      Action = "admin:ListBackups"
	ListBuckets      Action = "admin:ListBuckets"
	ListEventTargets Action = "admin:ListEventTargets"
	ListPolicies     Action = "admin:ListPolicies"
	ServerTrace      Action = "admin:ServerTrace"
)

// These actions change something, but give nobody access to the objects of an existing account.
// That includes PutAccountPolicy, because a policy for a whole account only limits that account.
const (
	CreateAccount    Action = "admin:CreateAccount"
	CreateBucket     Action = "admin:CreateBucket"
	DeleteAccount    Action = "admin:DeleteAccount"
	DeleteBucket     Action = "admin:DeleteBucket"
	PutAccountPolicy Action = "admin:PutAccountPolicy"
	RevokeKey        Action = "admin:RevokeKey"
	SetAccountState  Action = "admin:SetAccountState"
	SetLimits        Action = "admin:SetLimits"
)

// These actions change the whole store, or override what a customer has protected.
const (
	BypassObjectLock Action = "admin:BypassObjectLock"
	DeleteTraffic    Action = "admin:DeleteTraffic"
	ImportObjects    Action = "admin:ImportObjects"
	SetDefaultLimits Action = "admin:SetDefaultLimits"
	SetSettings      Action = "admin:SetSettings"
)

// These actions can give the caller access to customers' objects, or more rights.
const (
	// CreateKey is also needed to enable a key. Whoever has made an account knows its first secret
	// key, so they must not switch that key on again after the customer has replaced it.
	CreateKey Action = "admin:CreateKey"
	// ManageAdministrators is needed for each change that concerns an administrator, besides the
	// action of the change itself.
	ManageAdministrators Action = "admin:ManageAdministrators"
	// ManageEventTargets lets the caller send the events of all customers to their own server.
	ManageEventTargets Action = "admin:ManageEventTargets"
	// ManageIdentities lets the caller change a customer's role, and so become able to assume that
	// role.
	ManageIdentities Action = "admin:ManageIdentities"
	// ManageOperatorGroups lets the caller change the policy of an operator group, and so the
	// rights of its users and administrators.
	ManageOperatorGroups Action = "admin:ManageOperatorGroups"
	// ManageReplication lets the caller send the copies of a bucket to their own server.
	ManageReplication Action = "admin:ManageReplication"
	// SetBucketOwner lets the caller give a bucket to an account whose keys they have.
	SetBucketOwner Action = "admin:SetBucketOwner"
)

var (
	reads = []Action{GetAccount, GetAuditLog, GetBucket, GetCluster, GetDefaultLimits, GetSettings, GetUsage,
		ListAccounts, ListBackups, ListBuckets, ListEventTargets, ListPolicies, ServerTrace}
	changes = []Action{BypassObjectLock, CreateAccount, CreateBucket, CreateKey, DeleteAccount, DeleteBucket,
		DeleteTraffic, ImportObjects, ManageAdministrators, ManageEventTargets, ManageIdentities, ManageOperatorGroups,
		ManageReplication, PutAccountPolicy, RevokeKey, SetAccountState, SetBucketOwner, SetDefaultLimits, SetLimits,
		SetSettings}
)

// Actions returns all actions, those that change nothing first.
func Actions() []Action { return slices.Concat(reads, changes) }

// Changes reports whether the action can change something.
func (a Action) Changes() bool { return !slices.Contains(reads, a) }
