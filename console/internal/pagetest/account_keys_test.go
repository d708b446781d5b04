package pagetest

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"ostor/gateway/admin"
	"ostor/gateway/audit"
	"ostor/gateway/sigv4"
	"ostor/internal/iam"
	"ostor/internal/iam/entity"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// wantStatus sends S3 a signed request without a body, and checks that the reply has the status
// want. path is a bucket, or a bucket and a key. headers has names and values in turn.
func wantStatus(t *testing.T, access, secret string, want int, method, path, query string, headers ...string) {
	t.Helper()
	target := (&url.URL{Path: "/" + path, RawQuery: query}).String()
	r, err := http.NewRequestWithContext(t.Context(), method, server.Endpoint+target, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	if err := sigv4.Sign(r, access, secret, "us-east-1", time.Now()); err != nil {
		t.Fatal(err)
	}
	reply, err := testhttp.Client.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	_ = reply.Body.Close()
	if reply.StatusCode != want {
		t.Errorf("%s %s %q: got %d, want %d", method, target, headers, reply.StatusCode, want)
	}
}

// TestKeyStaysInItsFolder checks that a key for one folder cannot read, write or list outside of
// it, even if the folder's name has characters that are special in policies.
func TestKeyStaysInItsFolder(t *testing.T) {
	t.Parallel()
	owner, ownKey, ownSecret := newCustomer(t, "folders", "fenced")
	// Each folder comes with a prefix outside of it, which a careless policy would allow too.
	for folder, outside := range map[string]string{
		"logs": "logs-secret/", "a/b/": "a/", "*": "any/", "a*/": "ab/", "a?": "ab/", "${*}": "*/", "$": "", " ": "",
		"${aws:username}": "folders@customers.example/", `a","*`: "a/", "<b>&ü:x": "",
	} {
		access, secret := owner.makeKey(keysURL, keyForm("bucket", "fenced", "folder", folder, "access", "write")...)
		inside := strings.TrimSuffix(folder, "/") + "/"
		owner.shows(keysURL, "Read and write fenced/"+inside+"<")
		// The owner writes an object outside, so that there is something to read there.
		wantStatus(t, ownKey, ownSecret, 200, "PUT", "fenced/"+outside+"x", "")
		// The key works inside the folder. It fails outside, and for names that only begin like the
		// folder.
		for prefix, status := range map[string]int{inside: 200, outside: 403, strings.TrimSuffix(folder, "/"): 403} {
			wantStatus(t, access, secret, status, "PUT", "fenced/"+prefix+"x", "")
			wantStatus(t, access, secret, status, "GET", "fenced/"+prefix+"x", "")
			for _, list := range []string{"list-type=2", "versions", "uploads"} {
				wantStatus(t, access, secret, status, "GET", "fenced", list+"&prefix="+url.QueryEscape(prefix))
			}
		}
		wantStatus(t, access, secret, 403, "GET", "fenced", "")
	}
}

// TestKeyChangesNoSettings checks that a key for reading or writing objects cannot change the
// settings of a bucket, or make further keys.
func TestKeyChangesNoSettings(t *testing.T) {
	t.Parallel()
	owner, _, _ := newCustomer(t, "levels", "levels", "levels-too")
	// The key is for all buckets (""), or only for "levels". The map's value is the status of a PUT
	// with that key to the second bucket.
	for bucket, elsewhere := range map[string]int{"": 200, "levels": 403} {
		access, secret := owner.makeKey(keysURL, keyForm("bucket", bucket, "access", "write")...)
		wantStatus(t, access, secret, 200, "PUT", "levels/a", "")
		wantStatus(t, access, secret, 204, "DELETE", "levels/b", "")
		wantStatus(t, access, secret, elsewhere, "PUT", "levels-too/a", "")
		if _, page := signedIn(t, access, secret).get("/"); strings.Contains(page, "levels-too") != (bucket == "") {
			t.Errorf("a key for %q lists these buckets:\n%s", bucket, page)
		}

		// A key for writing changes no settings or ACLs, deletes no versions, and makes no keys.
		for _, request := range []string{"PUT levels?policy", "DELETE levels?policy", "PUT levels?acl",
			"PUT levels/a?acl", "PUT levels?lifecycle", "PUT levels?versioning", "PUT levels?replication",
			"DELETE levels?publicAccessBlock", "DELETE levels", "PUT levels-new", "DELETE levels/a?versionId=null"} {
			method, target, _ := strings.Cut(request, " ")
			path, query, _ := strings.Cut(target, "?")
			wantStatus(t, access, secret, 403, method, path, query)
		}
		wantStatus(t, access, secret, 403, "PUT", "levels/a", "", "X-Amz-Acl", "public-read")
		signedIn(t, access, secret).refuses(403, "a policy of its own", keysURL, keyForm("access", "all")...)

		// A key for reading cannot write or delete.
		access, secret = owner.makeKey(keysURL, keyForm("bucket", bucket)...)
		wantStatus(t, access, secret, 200, "GET", "levels/a", "")
		wantStatus(t, access, secret, 403, "PUT", "levels/a", "")
		wantStatus(t, access, secret, 403, "DELETE", "levels/a", "")
	}
}

// TestKeyFormNeverGuesses checks that the form for a key refuses unclear input, and then creates no
// key. Each case has the expected message, followed by form fields.
func TestKeyFormNeverGuesses(t *testing.T) {
	t.Parallel()
	owner, _, _ := newCustomer(t, "guesses")
	for _, test := range [][]string{
		{"without wildcards", "bucket", "abc*"},
		{"without wildcards", "bucket", "abc/d"},
		{"needs a bucket", "folder", "a"},
		{"begins with a slash", "bucket", "abc", "folder", "/"},
		{"printable", "bucket", "abc", "folder", "\xff"},
		{"printable", "bucket", "abc", "folder", "a\nb"},
		{"1,023 bytes", "bucket", "abc", "folder", strings.Repeat("a", 1024)},
		{"works in all buckets", "bucket", "abc", "access", "all"},
		{"out of date", "access", ""},
		{"out of date", "hours", ""},
		{"out of date", "hours", "99999999999"},
		{"128 characters", "label", strings.Repeat("a", 129)},
	} {
		owner.refuses(400, test[0], keysURL, keyForm(test[1:]...)...)
	}

	// Each key has a button to revoke it. Only the account's first key may be there.
	if n := strings.Count(owner.shows(keysURL), `value="revoke"`); n != 1 {
		t.Errorf("the customer has %d keys", n)
	}
}

// TestLifeOfKey creates an application key, signs in with it, and then deactivates, activates and
// revokes it.
func TestLifeOfKey(t *testing.T) {
	t.Parallel()
	owner, first, _ := newCustomer(t, "life")
	access, secret := owner.makeKey(keysURL, keyForm("access", "all", "hours", "1", "label", "<i>backup")...)
	if page := owner.shows(keysURL, access, "<i>backup", "this session"); strings.Contains(page, "<i>") {
		t.Error("the label is not escaped")
	}
	owner.hides(keysURL, secret)

	// A key that expires cannot make further keys, and does not count as a replacement for the
	// account's last permanent key.
	expiring := signedIn(t, access, secret)
	expiring.shows(keysURL, "a key that expires")
	expiring.refuses(403, "expires", keysURL, keyForm()...)
	owner.refuses(409, "last key", keysURL, "do", "revoke", "key", first)

	// S3 refuses the key while it is inactive, and once it is revoked.
	owner.must("state inactive", keysURL, "do", "deactivate", "key", access)
	wantStatus(t, access, secret, 403, "GET", "", "")
	owner.must("Key activated", keysURL, "do", "activate", "key", access)
	wantStatus(t, access, secret, 200, "GET", "", "")
	owner.must("Key revoked", keysURL, "do", "revoke", "key", access)
	wantStatus(t, access, secret, 403, "GET", "", "")
}

// TestOperatorDisablesKey checks that disabling a key ends its session, and that enabling the key
// again does not bring the session back.
func TestOperatorDisablesKey(t *testing.T) {
	t.Parallel()
	owner, _, _ := newCustomer(t, "leak")
	access, secret := owner.makeKey(keysURL, keyForm("access", "all")...)
	thief := signedIn(t, access, secret)
	for _, disabled := range []bool{true, false} {
		setKeyDisabled(t, access, disabled)
		if _, page := thief.get(keysURL); strings.Contains(page, access) {
			t.Errorf("disabled %t: the session goes on", disabled)
		}
		if disabled {
			owner.shows(keysURL, "disabled by the operator")
		}
	}
	signedIn(t, access, secret).shows(keysURL, access)
}

// setKeyDisabled disables or enables a key. It calls the gateway that also serves the console, so
// the console sees the change at once.
func setKeyDisabled(t *testing.T, key string, disabled bool) {
	t.Helper()
	id, err := accounts.FindKey(t.Context(), key)
	must.Succeed(t, err)
	// send signs a request of the management API with the operator's keys.
	send := func(r *http.Request) (*http.Response, error) {
		var err error
		r.URL, err = url.Parse(server.Endpoint + r.URL.Path)
		if err != nil {
			return nil, err
		}
		r.Host = r.URL.Host
		if err := sigv4.Sign(r, server.AccessKey, server.SecretKey, "us-east-1", time.Now()); err != nil {
			return nil, err
		}
		return testhttp.Client.Do(r)
	}
	// The empty argument is the ETag, so the change has no condition.
	_, _, err = admin.Call[struct{}](t.Context(), send, "PATCH", "/users/"+id.String()+"/keys/"+key, "",
		admin.KeyState{Disabled: disabled})
	must.Succeed(t, err)
}

// TestUserMakesOwnKeys checks that a user with the switch "own keys" can make application keys,
// which never have more rights than the user.
func TestUserMakesOwnKeys(t *testing.T) {
	t.Parallel()
	// The account and its bucket are both named "own-keys". first is the root user's access key.
	owner, first, _ := newCustomer(t, "own-keys", "own-keys")
	bob := owner.newUser("bob", "attached", "aws:AmazonS3ReadOnlyAccess", "own-keys", "1")

	// The key is for writing, but bob may only read. He can make no personal key.
	access, secret := bob.makeKey(keysURL, keyForm("access", "write")...)
	wantStatus(t, access, secret, 200, "GET", "own-keys", "")
	wantStatus(t, access, secret, 403, "PUT", "own-keys/a", "")
	bob.shows(keysURL, access)
	bob.hides(keysURL, first, "New personal key")
	bob.refuses(403, "iam:CreateAccessKey", keysURL, "do", "personal-key")

	// Saving the form with its checkbox cleared turns bob's switch "own keys" off. Then only the
	// owner manages bob's keys.
	owner.must(access, bobURL, "do", "own-keys")
	bob.shows(keysURL, "iam:ListAccessKeys")
	bob.refuses(403, "iam:CreateAccessKey", keysURL, keyForm()...)
	owner.must("Key revoked", bobURL, "do", "revoke", "key", access)
	wantStatus(t, access, secret, 403, "GET", "own-keys", "")
}

// TestPersonalKeys checks that pages tell personal keys from application keys, and that only a
// session with a personal key can make further keys.
func TestPersonalKeys(t *testing.T) {
	t.Parallel()
	// Only a system account is warned about the power of its keys.
	const warning = "administer the whole store"
	asAdmin(t).shows(keysURL, warning)
	owner, first, _ := newCustomer(t, "personal")
	owner.hides(keysURL, warning)
	access, secret := owner.makeKey(keysURL, keyForm("access", "all")...)
	owner.shows(keysURL, "New personal key", first+`</span> <span class="tag">personal`,
		access+`</span> <span class="tag">application`)
	application := signedIn(t, access, secret)
	application.shows(keysURL, "sign in with a personal key")
	application.hides(keysURL, "Create key", "New personal key")
	application.refuses(403, "application key", keysURL, "do", "personal-key")

	// With a second personal key, the owner can revoke the first. A user can get a personal key
	// too.
	access, secret = owner.makeKey(keysURL, "do", "personal-key")
	owner = signedIn(t, access, secret)
	owner.must("Key revoked", keysURL, "do", "revoke", "key", first)
	owner.must("New personal key", usersURL, "name", "bob", "own-keys", "1")
	access, secret = owner.makeKey(bobURL, "do", "personal-key")
	signedIn(t, access, secret).makeKey(keysURL, keyForm()...)
}

// TestExpiredKeysMakeRoom fills an account with keys, lets three expire, and checks that removing
// the expired keys makes room. One of the three is locked, and must stay.
func TestExpiredKeysMakeRoom(t *testing.T) {
	t.Parallel()
	owner, _, _ := newCustomer(t, "full")
	form := url.Values{"do": {"key"}, "bucket": {"company-reports"}, "folder": {"reports/2026"}, "access": {"write"},
		"hours": {"720"}, "label": {"Nightly backup"}}
	// Create keys until the account is full. At least 25 must fit.
	fit := 0
	for ; ; fit++ {
		if _, page := owner.post(keysURL, form); !strings.Contains(page, secretShown) {
			if fit < 25 || !strings.Contains(page, "Expired and inactive keys count too") {
				t.Fatalf("after %d keys:\n%s", fit, page)
			}
			break
		}
	}
	t.Logf("%d keys fit", fit)
	owner.hides(keysURL, "remove-expired")

	// Let the first three application keys expire, and lock one of them.
	id, err := accounts.FindEmailID(t.Context(), "full@customers.example")
	must.Succeed(t, err)
	service := &iam.Service{Accounts: accounts, Clock: time.Now,
		Settings: func() iam.Settings { return iam.Defaults }}
	expireAt := func(end time.Time) error {
		return service.AsOperator(id, audit.Entry{}).Do(t.Context(), func(tx *iam.Tx) error {
			const rootUser = ""
			e, err := tx.Keys(rootUser)
			for i := 1; i <= 3 && err == nil; i++ { // key 0 is the personal key
				err = tx.UpdateKey(rootUser, e.Keys[i].AccessKey, func(k *entity.Key) {
					k.Expires = end
					k.Locked = i == 1
				})
			}
			return err
		})
	}
	// An expiry time in the past is refused. If a busy machine is too slow for the chosen time, try
	// again with a later one.
	for life := time.Second; ; life *= 2 {
		end := time.Now().Add(life).Round(time.Second)
		if err := expireAt(end); err == nil || time.Now().Before(end) {
			must.Succeed(t, err)
			time.Sleep(time.Until(end))
			break
		}
	}
	// Only the two keys that are not locked can be removed.
	owner.shows(keysURL, "Remove 2 expired keys")
	page := owner.must("Expired keys removed", keysURL, "do", "remove-expired")
	if left := strings.Count(page, ">application<"); left != fit-2 {
		t.Errorf("%d of %d keys are left", left, fit)
	}
	if _, page := owner.post(keysURL, form); !strings.Contains(page, secretShown) {
		t.Errorf("there is no room:\n%s", page)
	}
}
