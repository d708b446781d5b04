package pagetest

import (
	"strings"
	"testing"
)

// TestDeniedSettings checks that a page hides a setting that the user may not read, together with
// its forms, and names the missing action.
func TestDeniedSettings(t *testing.T) {
	t.Parallel()
	const settings, object = "/buckets/unread/settings", "/buckets/unread/object?key=dir/"
	root, _, _ := newCustomer(t, "unread", "unread")
	root.must("Old versions are kept", settings, "do", "versions", "on", "1")
	root.must("dir", "/buckets/unread/folder", "name", "dir")
	root.hides(settings, "You may not see this")

	// For each action in the map, create a user who may do everything except that action. The page
	// must then lack the forms in the map's value.
	for action, forms := range map[string]string{
		"GetBucketVersioning": "versions", "GetBucketPublicAccessBlock": "block", "GetBucketTagging": "tags",
		"GetEncryptionConfiguration": "encryption", "GetBucketObjectLockConfiguration": "lock",
		"GetBucketPolicy": "policy add-anonymous", "GetLifecycleConfiguration": "add-lifecycle",
		"GetBucketCORS": "add-cors", "GetBucketNotification": "add-events",
		"GetReplicationConfiguration": "add-replication", "GetObjectTagging": "tags",
	} {
		root.must("created", policiesURL, "name", action, "policy",
			strings.Replace(allowing("s3:"+action), `"Action"`, `"NotAction"`, 1))
		user := root.newUser(action, "attached", action)
		page := settings
		if action == "GetObjectTagging" {
			page = object
		}
		text := user.shows(page, "You may not see this. It needs <code>s3:"+action+"<")
		if got, want := strings.Count(text, "You may not see this"), len(strings.Fields(forms)); got != want {
			t.Errorf("without %s, %d parts are hidden, want %d", action, got, want)
		}
		for form := range strings.FieldsSeq(forms) {
			user.hides(page, `name="do" value="`+form+`"`)
		}
	}
}

// TestWritersOfACL checks that the settings page warns of each ACL that lets others replace the
// owner's objects.
func TestWritersOfACL(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	b.must("created", "/buckets", "name", "granted")
	for canned, want := range map[string]bool{
		"private": false, "public-read": false, "log-delivery-write": false, "public-read-write": true,
	} {
		setACL(t, "granted", "X-Amz-Acl", canned)
		_, _, page := b.send("GET", "/buckets/granted/settings", "", "")
		if strings.Contains(page, "grants WRITE") != want ||
			strings.Contains(page, "to everybody. Such a grantee can upload objects, and can also replace") != want {
			t.Errorf("%s: want a warning: %t\n%s", canned, want, page)
		}
	}
}

// TestLifecycleOfFolderWithoutSlash checks that the console asks for a confirmation if a lifecycle
// rule for run1 would also delete in run10/.
func TestLifecycleOfFolderWithoutSlash(t *testing.T) {
	t.Parallel()
	b := asAdmin(t)
	const bucket, page = "/buckets/runs-test", "/buckets/runs-test/settings"
	b.must("runs-test", "/buckets", "name", "runs-test")

	// While the prefix run1 selects only its own folder, the rule needs no confirmation.
	b.must("run1", bucket+"/folder", "name", "run1")
	b.must("Rule added", page, "do", "add-lifecycle", "prefix", "run1", "days", "4")

	// Once the folder run10/ exists, the prefix run1 needs a confirmation, but run1/ still does
	// not.
	b.must("run10", bucket+"/folder", "name", "run10")
	b.must("Rule added", page, "do", "add-lifecycle", "prefix", "run1/", "days", "4")
	rule := []string{"do", "add-lifecycle", "prefix", "run1", "days", "5"}
	b.must(`It also selects <bdi class="mono">run10/</bdi>.`, page, rule...)
	if _, shown := b.get(page); strings.Contains(shown, "after 5 days") {
		t.Errorf("a rule for two folders was saved without a confirmation:\n%s", shown)
	}
	b.must("after 5 days", page, append(rule, "confirm", "runs-test")...)
}
