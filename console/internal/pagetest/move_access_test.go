package pagetest

import (
	"net/http"
	"strings"
	"testing"

	"ostor/internal/testkit/must"
)

// aclOf returns the ACL of an object as XML.
func aclOf(t *testing.T, bucket, key string) string {
	t.Helper()
	return get(t, bucket+"/"+key, "acl")
}

// setACL sets the ACL of a bucket or an object with these headers, as the operator.
func setACL(t *testing.T, path string, headers ...string) {
	t.Helper()
	wantStatus(t, server.AccessKey, server.SecretKey, 200, "PUT", path, "acl", headers...)
}

// TestRenameKeepsACL checks that a renamed object has the same ACL as before, also if it is so
// large that it is copied in parts.
func TestRenameKeepsACL(t *testing.T) {
	t.Parallel()
	const bucket, admin = "acl-kept", "emailAddress=admin@ostor.local"
	b := asAdmin(t)
	_, access, secret := newCustomer(t, "grantee")
	b.fill(bucket, objects{"public": "1", "shared": "2", "part": strings.Repeat("x", 25<<20)})
	const parts, noEncryption = 210, "" // 210 parts of 25 MiB are more than 5 GiB
	joinCopies(t, bucket, "large", parts, noEncryption)
	setACL(t, bucket+"/public", "X-Amz-Acl", "public-read-write")
	setACL(t, bucket+"/large", "X-Amz-Acl", "public-read")
	setACL(t, bucket+"/shared", "X-Amz-Grant-Read", "emailAddress=grantee@customers.example,"+admin,
		"X-Amz-Grant-Read-Acp", admin)

	// status is what the other account gets for the renamed object.
	for key, status := range map[string]int{"public": 200, "shared": 200, "large": 200, "part": 403} {
		want := aclOf(t, bucket, key)
		b.moves("1 object renamed", bucket, "key="+key+"&name=new-"+key)
		if got := aclOf(t, bucket, "new-"+key); got != want {
			t.Errorf("%s has the ACL\n%s, want\n%s", key, got, want)
		}
		wantStatus(t, access, secret, status, "HEAD", bucket+"/new-"+key, "")
	}
	// Changing the ACL just before the copy must stop the move.
	watched(t, func(r *http.Request) {
		if r.Method == http.MethodPut {
			setACL(t, bucket+"/new-public", "X-Amz-Acl", "private")
		}
	}, nil).moves("changed during", bucket, "key=new-public&name=raced")
}

// TestMoveAsksBeforeItDropsACL checks that an object stays where it is if its ACL cannot be kept,
// unless the user chooses to reset the ACL.
func TestMoveAsksBeforeItDropsACL(t *testing.T) {
	t.Parallel()
	const from, to = "acl-asked", "acl-asked-to"
	b := asAdmin(t)
	b.fill(from, objects{"a": "1"})
	b.fill(to, objects{"private": "2"})
	b.setPolicy(from, "Allow", "s3:GetObject")

	// An ACL without grants cannot be copied.
	shown, err := client().GetBucketACL(t.Context(), from)
	must.Succeed(t, err)
	send(t, "PUT", from+"/a", "acl",
		"<AccessControlPolicy><Owner><ID>"+shown.Owner.ID+"</ID></Owner><AccessControlList/></AccessControlPolicy>")
	b.moves("with its ACL", from, "key=a&name=b")

	// An ACL other than the private one cannot go to another bucket.
	newCustomer(t, "asked")
	const own, other = "emailAddress=admin@ostor.local", "emailAddress=asked@customers.example"
	for _, grant := range [][2]string{{"Read", own}, {"Full-Control", other}, {"Full-Control", own + "," + other}} {
		setACL(t, from+"/a", "X-Amz-Grant-"+grant[0], grant[1])
		b.moves("another effect in another bucket", from, "key=a&bucket="+to)
	}

	// The user must be allowed to write and to read the ACL.
	b.setPolicy(from, "Deny", "s3:PutObjectAcl")
	b.moves("with its ACL", from, "key=a&name=b")
	b.setPolicy(from, "Deny", "s3:*ObjectAcl")
	b.moves("lacks s3:GetObjectAcl", from, "key=a&name=b")
	wantObjects(t, from, objects{"a": "1"})

	// With a reset the object moves, and becomes private.
	b.moves("1 object renamed", from, "key=a&name=b&resets=1")
	b.moves("1 object moved", from, "key=b&resets=1&bucket="+to)
	if got := aclOf(t, to, "b"); got != aclOf(t, to, "private") {
		t.Errorf("after a reset, the ACL is %s", got)
	}
}

// TestMoveBetweenAccounts checks that a customer needs "Reset owner and ACL" to rename another
// account's object, or to move an object into another account's bucket.
func TestMoveBetweenAccounts(t *testing.T) {
	t.Parallel()
	const own, foreign = "partner", "partners"
	b := asAdmin(t)
	b.fill(foreign, objects{"a": "1"})
	b.setPolicy(foreign, "Allow", "s3:*")
	partner, access, secret := newCustomer(t, "partner", own)
	wantStatus(t, access, secret, 200, "PUT", own+"/mine", "")
	partner.moves("It belongs to another account", foreign, "key=a&name=b")
	partner.moves("the bucket belongs to another account", own, "key=mine&bucket="+foreign)
	wantObjects(t, foreign, objects{"a": "1"})
	partner.moves("1 object renamed", foreign, "key=a&name=b&resets=1")
	partner.moves("1 object moved", own, "key=mine&resets=1&bucket="+foreign)
	// The bucket's owner must be able to read both moved objects, even without the policy that
	// allowed everything.
	b.setPolicy(foreign, "Allow", "s3:ListBucket")
	wantObjects(t, foreign, objects{"b": "1", "mine": ""})
}

// TestMoveWithRestrictedKey checks that a key for one folder can rename within that folder, but
// cannot move an object out of it.
func TestMoveWithRestrictedKey(t *testing.T) {
	t.Parallel()
	const bucket = "move-fenced"
	owner, _, _ := newCustomer(t, bucket, bucket)
	access, secret := owner.makeKey(keysURL, keyForm("bucket", bucket, "folder", "in", "access", "write")...)
	wantStatus(t, access, secret, 200, "PUT", bucket+"/in/a", "")
	b := signedIn(t, access, secret)
	b.moves("may not copy", bucket, "key=in/a&folder=out")
	b.moves("1 object renamed", bucket, "key=in/a&folder=in/&name=b")
}

// TestMoveKeepsKMSKey checks that a moved object keeps its KMS key and its encryption context,
// although the destination bucket has other defaults.
func TestMoveKeepsKMSKey(t *testing.T) {
	t.Parallel()
	const from, to = "move-kms", "move-kms-to"
	b := asAdmin(t)
	b.fill(from, nil)
	b.fill(to, nil)
	send(t, "PUT", to, "encryption", "<ServerSideEncryptionConfiguration><Rule>"+
		"<ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm></ApplyServerSideEncryptionByDefault>"+
		"<BucketKeyEnabled>true</BucketKeyEnabled></Rule></ServerSideEncryptionConfiguration>")
	const sse = "X-Amz-Server-Side-Encryption"
	// The encryption context is {"a":"b"} in base64.
	put(t, from, "a", "1", sse, "aws:kms", sse+"-Aws-Kms-Key-Id", "payroll", sse+"-Context", "eyJhIjoiYiJ9")
	want := propertiesOf(t, from, "a")
	b.moves("1 object moved", from, "key=a&bucket="+to)
	if got := propertiesOf(t, to, "a"); got != want || !strings.Contains(got, "payroll") {
		t.Errorf("the copy has\n%s, want\n%s", got, want)
	}
	wantObjects(t, to, objects{"a": "1"})
}
