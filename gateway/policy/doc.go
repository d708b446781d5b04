// Package policy parses and evaluates policies of buckets, users and groups: JSON documents that
// allow or deny actions on resources (IAM User Guide, "Policy elements"; S3 User Guide, "Bucket
// policies").
//
// The package does no I/O and reads no clock. [Parse] checks the whole document, and its errors say
// where the mistake is. It accepts all actions and condition keys of Amazon S3, and refuses others:
// a Deny that never matches because of a typing mistake would be a security hole. The exception is
// an Allow in a user's policy, which may also have unknown actions. [Policy.Decide] evaluates a
// policy. A Policy is immutable and safe for concurrent use.
//
// # Rules
//
//  1. A statement matches when its principal, action, resource and all conditions match.
//  2. When a Deny matches, the decision is Deny.
//  3. Otherwise, when an Allow matches, the decision is Allow.
//  4. Otherwise the decision is None. Ownership and ACLs then decide (package access).
//
// An [Identity] has the policies of a caller in layers: the account's policies, an IAM user's
// policies, and the policy of a temporary key. Each layer must allow a request.
//
// # Conditions
//
//  1. Each operator and each key of a statement must hold.
//  2. Of several values for one key, one must match. With a negated operator, such as
//     StringNotEquals, none may match.
//  3. A condition on a key that the request does not have is false. It is true with a negated
//     operator, with IfExists and with ForAllValues, but not with ForAnyValue.
//  4. Text from the request is never a wildcard, not even where it replaces a policy variable.
//  5. The name of a tag in a condition key is case-insensitive, so it can mean several tags. A Deny
//     applies if the condition holds for one of these tags, and an Allow only if it holds for all.
package policy
