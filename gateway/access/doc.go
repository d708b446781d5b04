// Package access decides whether a caller may do something to a bucket or an object.
//
// It knows nothing of HTTP and asks no server. The caller of [Decide] fills a [Request] with facts
// and gets a [Decision]: an effect and the name of the [Rule] that made it. [Settings] has the
// access settings in the record of a bucket.
//
// # Order of the rules
//
// The first rule that applies decides. The order follows the S3 User Guide ("How Amazon S3
// authorizes a request"): an explicit Deny beats everything.
//
//  0. [IdentityDenies]: the policies of the caller and of their groups deny the action, or none of
//     them allows it. For an IAM user in their account's buckets, a bucket policy that names them
//     is enough.
//  1. [OwnerManagesPolicy]: the owner of a bucket can always read, replace and delete its policy.
//     The account's IAM users do not have this privilege.
//  2. [PolicyDenies]: a statement of the bucket policy denies the action.
//  3. [PolicyAllows]: a statement of the bucket policy allows it. If the policy is public and
//     RestrictPublicBuckets is on, this rule applies only to the owner and to services.
//  4. [EmptyACL]: an ACL without grants denies listing and writing, also to the owner.
//  5. [BucketOwner]: the owner may do everything else in the bucket, except use objects that have
//     another owner.
//  6. [BucketACL]: the ACL of the bucket grants the permission that belongs to the action.
//  7. [ObjectOwner] and [ObjectACL]: the owner and the ACL of the object decide. Decide returns
//     [AskObject], because nobody has read the object yet. [DecideObject] finishes the decision.
//  8. [UploadInitiator]: the user that started a multipart upload may list and abort it. Decide
//     returns [AskUpload], and [DecideUpload] finishes the decision.
//  9. [ImplicitDeny]: no rule allows it.
//
// [NeedsSignature] comes before all of these. Anonymous callers cannot change ACLs, or the settings
// that say whether ACLs count. Such a change would stay in effect after the policy that allowed it
// is removed.
//
// Rules 4, 6 and 7 are about ACLs, and do not apply in a bucket with the ownership
// BucketOwnerEnforced.
package access
