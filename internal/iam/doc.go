// Package iam lets customers manage their own account: its users, keys, groups, roles, policies and
// identity providers. It decides who may do what. The IAM API, MinIO's admin API, the console,
// apply and single sign-on only translate to the methods of [Tx].
//
// # What belongs in this folder
//
// This folder has everything about who is in an account and which rights they have. Package
// gateway/account stores these records. Packages gateway/policy and gateway/access decide whether
// an S3 request is allowed.
//
//	entity        the vocabulary: users, roles, groups, policies, keys and their ARNs
//	awsapi        Amazon's IAM API: forms and XML
//	sts           the Security Token Service: temporary keys
//	minioapi      MinIO's admin API, for mc admin
//	declared      ostor apply: makes an account agree with a description
//	sso           single sign-on to the console, with OpenID Connect
//	former        the names of deleted accounts, users and keys, from the audit log
//	claims        reads the claims of an identity provider's token
//	adminpolicy   the actions of management, and the roles of administrators
//	miniopolicy   translates MinIO's policies
//	scopepolicy   builds the policies for "read" and "read and write"
//
// # One model, two views
//
// The operator's API shows the records of package account, and calls each of them a user. IAM shows
// the same records as entities. Nothing is stored twice, so keys, quotas and backups work alike for
// both.
//
//	in IAM              in package account
//	account             the id of a User whose Owner is 0
//	root user           that User
//	user                a User whose Owner is the account
//	role                the same, with details that say that it is a role
//	application key     a key in one of the User's key sets (account.KeySet)
//	group, policy,      a record of the kind "entity", which only IAM shows
//	identity provider
//
// An operator group (account.Group) is no entity, because it may have users of many accounts. A
// user whom the operator has made is Provided, and has their e-mail address as name.
//
// # Rules
//
// Four files have rules for their own subject: authorize.go (who may do what), keys.go (access
// keys), assume.go (roles) and principals.go (names in policies). The following rules hold for the
// whole package.
//
//  1. A [Session] works in one account. No name or key leads to an entity of another one.
//
//     Why: the author of a protocol could forget to compare accounts. So a protocol has no way to
//     name an account.
//
//  2. Each method of Tx checks that the caller's policies allow the matching IAM action. The few
//     exceptions, such as [Tx.Resolve], change nothing, and their caller must limit what it shows.
//
//     Why here: otherwise a user who is denied iam:CreateAccessKey could get a key through the
//     protocol whose author forgot the check.
//
//  3. The changes of one [Session.Do] are stored together or not at all.
//
//     Why: a user who got a key, but not the policy that restricts it, would have too many rights.
//
//  4. A commit fails if another commit has changed the account since the transaction began.
//     [Session.Do] then calls its function again.
//
//     Why: two gateways could each count one user below the limit, and each add one. Or one could
//     delete a policy while the other attaches it.
//
//  5. A change is in the audit log before it is stored. If the log cannot be written, the change is
//     refused (audit.Log.Start has the exception for a full disk).
//
//     Why before: a gateway that is killed in between would leave a key that no line explains.
//
//  6. Entities refer to each other by id.
//
//     Why: whoever gets the name of a deleted user would otherwise get what was given to that user.
//
//  7. Only the operator undoes what the operator has disabled or given. A user whom the operator
//     has disabled cannot be deleted or renamed either.
//
//     Why not deleted or renamed: the customer could make a new user under the free name.
//
// A change takes effect on every gateway after at most account.MaxTTL.
//
// # Errors
//
// The texts of errors are written for customers. Their kinds mean:
//
//   - fault.Denied: the caller may not do it.
//   - fault.NotFound, fault.Exists: an entity or key is missing, or exists already.
//   - fault.NotEmpty: something else must be removed first.
//   - fault.TooLarge: a limit would be exceeded.
//   - fault.Invalid: the input is bad. For a policy document, the error wraps a *policy.Error or
//     [ErrPrincipal].
//   - fault.MethodNotAllowed: the thing belongs to the operator, or is built in.
//
// # Concurrency
//
// The package has no goroutines. In each process, the transactions of an account run one at a time.
// Service.mu guards only the table of their queues.
package iam
