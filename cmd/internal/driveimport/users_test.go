package driveimport

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha512"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"ostor"
	"ostor/cmd/internal/usermove"
	"ostor/internal/miniodrive"
	"ostor/internal/s3client"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
	"ostor/migrate"
)

// iamFiles maps the names of files below config/iam to their content, which is written as JSON.
type iamFiles map[string]any

type jsonObject = map[string]any

// changed applies changes, the inside of a JSON object, to fields. The value null removes a field.
func changed(fields jsonObject, changes string) jsonObject {
	if err := json.Unmarshal([]byte("{"+changes+"}"), &fields); err != nil {
		panic(err)
	}
	maps.DeleteFunc(fields, func(_ string, v any) bool { return v == nil })
	return fields
}

// secretOfKey returns the secret key that these tests give to an access key.
func secretOfKey(key string) string { return "secret-" + key[:min(len(key), 30)] }

// user adds a user with a comma-separated list of policies. changes alters the fields of its
// credentials, as in the function changed.
func (f iamFiles) user(name, policies, changes string) {
	f["users/"+name+"/identity.json"] = jsonObject{"version": 1, "credentials": changed(
		jsonObject{"accessKey": name, "secretKey": secretOfKey(name), "status": "on"}, changes)}
	f["policydb/users/"+name+".json"] = jsonObject{"version": 1, "policy": policies}
}

// account adds a service account of the user parent. signer is the secret that signs its token, or
// "" for its own secret key. claims alters the claims of the token, and changes alters the
// credentials, both as in the function changed.
func (f iamFiles) account(key, parent, signer, claims, changes string) {
	usual := jsonObject{"accessKey": key, "parent": parent, "sa-policy": "inherited-policy"}
	b, _ := json.Marshal(changed(usual, claims))
	encode := base64.RawURLEncoding.EncodeToString
	token := encode([]byte(`{"alg":"HS512","typ":"JWT"}`)) + "." + encode(b)
	h := hmac.New(sha512.New, []byte(cmp.Or(signer, secretOfKey(key))))
	h.Write([]byte(token))
	f["service-accounts/"+key+"/identity.json"] = jsonObject{"version": 1, "credentials": changed(jsonObject{
		"accessKey": key, "secretKey": secretOfKey(key), "status": "on", "parentUser": parent,
		"expiration": "1970-01-01T00:00:00Z", "sessionToken": token + "." + encode(h.Sum(nil))}, changes)}
}

// group adds a group with its members and a comma-separated list of policies.
func (f iamFiles) group(name, status, policies string, members ...string) {
	f["groups/"+name+"/members.json"] = jsonObject{"version": 1, "status": status, "members": members}
	f["policydb/groups/"+name+".json"] = jsonObject{"version": 1, "policy": policies}
}

// embeddedClaims returns the claims of a service account's token that carry a policy of its own.
func embeddedClaims(policy string) string {
	return `"sa-policy":"embedded-policy","sessionPolicy":"` + base64.StdEncoding.EncodeToString([]byte(policy)) + `"`
}

// policyOn returns a policy for the objects of the bucket box. The parameter "others" is the number
// of further resources, which make the policy larger.
func policyOn(effect string, others int) string {
	resources := []string{`"arn:aws:s3:::box/*"`}
	for n := range others {
		resources = append(resources, fmt.Sprintf(`"arn:aws:s3:::box/%d"`, n))
	}
	return `{"Version":"2012-10-17","Statement":[{"Effect":"` + effect + `","Action":["s3:GetObject"],"Resource":[` +
		strings.Join(resources, ",") + `]}]}`
}

// withUsers writes a drive in the format fs with these IAM files, and the object box/key.
func (s *site) withUsers(f iamFiles) *site {
	files := map[string]string{"box/key": "bytes",
		".minio.sys/format.json": `{"version":"1","format":"fs","fs":{"version":"2"}}`}
	for name, content := range f {
		b, err := json.Marshal(content)
		must.Succeed(s, err)
		files[".minio.sys/config/iam/"+name] = string(b)
	}
	return s.write(files)
}

// checkUsers makes a dry run of the import of the drive's users, without a running ostor. notes has
// its findings, one on each line.
func (s *site) checkUsers() (r usermove.Result, notes string) {
	d, err := miniodrive.Open(s.dir, s.options.Drive)
	must.Succeed(s, err)
	export, err := usermove.OfDrive(s.Context(), d)
	if miniodrive.IsUnreadable(err) {
		return usermove.Result{Failed: 1}, err.Error()
	}
	must.Succeed(s, err)
	from := migrate.DriveStore(d, migrate.Keys{AccessKey: cmp.Or(s.options.Drive.AccessKey, DefaultKey),
		SecretKey: s.options.Drive.SecretKey})
	r, err = usermove.Check(s.Context(), &migrate.Migration{From: from}, export, ostor.FirstUser)
	must.Succeed(s, err)
	for _, n := range r.Report.Notes {
		notes += migrate.Finding{What: n.Subject, Reason: n.Text}.String() + "\n"
	}
	return r, notes
}

// importUsers imports the drive, and checks that the accepted access keys can read an object and
// the refused keys cannot. Both lists are separated by spaces. The findings of a dry run must name
// each refused key, contain each text, and be in the import's report.
func (s *site) importUsers(accepted, refused string, texts ...string) {
	s.Helper()
	_, notes := s.checkUsers()
	must.Succeed(s, s.start())
	// All secret keys of the tests begin with "secret-", and the findings must show none.
	if report := s.report(); !strings.Contains(report, notes) || strings.Contains(notes, "secret-") {
		s.Errorf("the dry run says\n%s\nand the import\n%s", notes, report)
	}
	for key := range strings.FieldsSeq(accepted + " " + refused) {
		got := s.get(s3client.Keys{AccessKey: key, SecretKey: secretOfKey(key)}, "/box/key")
		want := "InvalidAccessKeyId"
		if slices.Contains(strings.Fields(accepted), key) {
			want = "5 bytes"
		} else if !strings.Contains(notes, " "+key+":") && !strings.Contains(notes, " "+key+".") {
			s.Errorf("the report does not name %s", key)
		}
		if got != want {
			s.Errorf("%s: got %q, want %q", key, got, want)
		}
	}
	for _, text := range texts {
		if !strings.Contains(notes, text) {
			s.Errorf("the report lacks %q:\n%s", text, notes)
		}
	}
}

// TestRefusedKeys checks that ostor accepts the keys that all releases of MinIO from 2023-08 to
// 2025-01 accept, and refuses each key that one of these releases refuses.
func TestRefusedKeys(t *testing.T) {
	t.Parallel()
	const past, future = `"expiration":"2020-01-01T00:00:00Z"`, `"expiration":"2099-01-01T00:00:00Z"`
	f := iamFiles{"format.json": jsonObject{"version": 1},
		"policies/deny/policy.json": json.RawMessage(policyOn("Deny", 0))}

	// Add users that MinIO accepts, and then users that it refuses.
	var accepted, refused string
	for name, changes := range map[string]string{"alice": "", "no-status": `"status":null`, "until-2099": future} {
		f.user(name, "readwrite,missing", changes)
		accepted += " " + name
	}
	for name, changes := range map[string]string{"expired": past, "in-1960": `"expiration":"1960-01-01T00:00:00Z"`,
		"short": `"secretKey":"short"`, "odd-status": `"status":"odd"`, "other-key": `"accessKey":"alice"`,
		"with-token": `"sessionToken":"a.b.c"`} {
		f.user(name, "readwrite", changes)
		refused += " " + name
	}

	// Add accepted and refused service accounts too. They differ in the claims of their tokens.
	onlyPut := strings.Replace(policyOn("Allow", 0), "GetObject", "PutObject", 1)
	for key, claims := range map[string]string{"plain": "", "exp-0": `"exp":0`, "exp-later": `"exp":4000000000`,
		"embedded": embeddedClaims(policyOn("Allow", 0)), "embedded-null": embeddedClaims("null"),
		"inherits": embeddedClaims(onlyPut) + `,"sa-policy":"inherited-policy"`} {
		f.account(key, "alice", "", claims, "")
		accepted += " " + key
	}
	for key, claims := range map[string]string{"other-parent": `"parent":"bob"`, "no-parent": `"parent":null`,
		"no-key": `"accessKey":null`, "exp": `"exp":1600000000`, "exp-text": `"exp":"1600000000"`,
		"exp-date": `"exp":"2099-01-01T00:00:00Z"`, "nbf": `"nbf":4000000000`, "no-kind": `"sa-policy":null`,
		"lost-policy": `"sa-policy":"embedded-policy"`, "blank-policy": embeddedClaims(""),
		"broken-policy": embeddedClaims("{"), "no-base64": `"sessionPolicy":"!"`, "role": `"roleArn":"x"`,
		"no-version":  embeddedClaims(strings.Replace(policyOn("Allow", 0), "2012-10-17", "", 1)),
		"no-resource": embeddedClaims(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":"s3:*"}]}`)} {
		f.account(key, "alice", "", claims, future)
		refused += " " + key
	}

	// Add keys with other signers, parents and groups, and users in older layouts. The arguments of
	// account are the key, its parent, the secret that signs its token, and changes to the token's
	// claims and to the credentials.
	f.account("by-root", "alice", root.SecretKey, "", "")
	f.account("of-root", root.AccessKey, root.SecretKey, "", "")
	f.account("by-former", "alice", "former-password", "", "")
	f.account("retired", root.AccessKey, "former-password", "", "")
	f.account("of-former-root", "minioadmin", "", "", "")
	f.account("of-expired", "expired", "", "", "")
	f.account("of-short", "short", "", "", "")
	f.account("no-token", "alice", "", "", `"sessionToken":null`)
	f.account("in-group", "alice", "", "", `"groups":["denied"]`)
	f.group("denied", "enabled", "deny")
	f.user("member", "readwrite", "")
	f.group("former", "disabled", "", "member")
	f.user("both", "readwrite", "")
	f.account("both", "alice", "", "", `"status":"off"`)
	f.user("flat", "readwrite", "")
	f["users/flat/identity.json"] = jsonObject{"secretKey": secretOfKey("flat")}
	f.user("spaced", "missing, readwrite", "")
	f.user("old-mapping", "", "")
	f["users/old-mapping/policy.json"] = "readwrite"

	s := newSite(t).withUsers(f)
	// The last two arguments are advice that the report must contain.
	s.importUsers(accepted+" by-root of-root",
		refused+" by-former retired of-former-root of-expired of-short no-token in-group member both flat",
		"ostor admin enable-user -e retired\n", "ostor admin enable-user -e alice -n by-former\n")
	// These two keys are valid, but their policies do not apply.
	for _, key := range []string{"spaced", "old-mapping"} {
		s.wants(s3client.Keys{AccessKey: key, SecretKey: secretOfKey(key)}, "/box/key", "AccessDenied")
	}
}

// TestMadeAgain checks users and groups that were deleted and created again in a fork of MinIO.
// Policies, keys and memberships from before the deletion must not work.
func TestMadeAgain(t *testing.T) {
	t.Parallel()
	const before, deleted, after = "2025-01-01T00:00:00Z", "2026-01-01T00:00:00Z", "2026-02-01T00:00:00Z"
	f := iamFiles{"format.json": jsonObject{"version": 1}}
	set := func(file, field string, value any) { f[file].(jsonObject)[field] = value }
	// Each user was deleted once. Only the user "old-policy" got its policy before that deletion.
	for name, attached := range map[string]string{"clean": after, "old-policy": before, "old-key": after,
		"old-member": after, "in-old-group": after} {
		f.user(name, "readwrite", "")
		set("users/"+name+"/identity.json", "revokedBefore", deleted)
		set("policydb/users/"+name+".json", "updatedAt", attached)
	}
	// Of these two service accounts, only "fresh" was made after its parent's deletion.
	f.account("fresh", "clean", "", `"siloParentRevocation":"`+deleted+`"`, "")
	f.account("stale", "old-key", "", "", "")
	// The user "old-member" joined its group before the user was deleted. The group of the user
	// "in-old-group" was itself deleted once.
	for member, joined := range map[string]string{"clean": after, "old-member": before, "in-old-group": after} {
		f.group("of-"+member, "enabled", "readonly", member)
		set("groups/of-"+member+"/members.json", "memberGrants", jsonObject{member: joined})
	}
	set("groups/of-in-old-group/members.json", "revokedBefore", deleted)
	s := newSite(t).withUsers(f)
	s.importUsers("clean fresh", "old-policy old-key old-member in-old-group", "deleted and made again")
	s.wants(s3client.Keys{AccessKey: "stale", SecretKey: secretOfKey("stale")}, "/box/key", "InvalidAccessKeyId")
}

// TestUserWithTheRootKey checks a user whose name is the root user's access key. Neither that
// user's secret nor a service account below that name may work after the import.
func TestUserWithTheRootKey(t *testing.T) {
	t.Parallel()
	f := iamFiles{}
	f.user(root.AccessKey, "readonly", "")
	// The token of the service account "whose" is signed with that account's own secret key.
	f.account("whose", root.AccessKey, "", "", "")
	s := newSite(t).withUsers(f)
	s.importUsers("", "whose", "MinIO takes this access key for its root user")
	s.wants(s3client.Keys{AccessKey: root.AccessKey, SecretKey: secretOfKey(root.AccessKey)}, "/box/key",
		"SignatureDoesNotMatch")
}

// TestSettingsThatRefuseKeys checks that the import refuses the keys that MinIO's stored
// configuration or its variables have disabled, or whose validity it cannot know.
func TestSettingsThatRefuseKeys(t *testing.T) {
	setting := func(section, key, value string) string {
		return fmt.Sprintf(`{%q:{"_":[{"key":%q,"value":%q}]}}`, section, key, value)
	}
	for name, tc := range map[string]struct {
		config, variable  string
		noRootKeys        bool
		accepted, refused string
	}{
		"root access": {config: setting("api", "root_access", "off"), accepted: "alice old", refused: "of-root"},
		"variable":    {variable: "MINIO_API_ROOT_ACCESS=off", accepted: "alice", refused: "of-root"},
		"overridden": {config: setting("api", "root_access", "off"), variable: "MINIO_API_ROOT_ACCESS=on",
			accepted: "of-root"},
		"LDAP": {config: setting("identity_ldap", "server_addr", "ldap"), accepted: "of-root",
			refused: "alice"},
		"plugin":       {variable: "MINIO_POLICY_PLUGIN_URL=http://opa", refused: "alice of-root"},
		"etcd":         {config: setting("etcd", "endpoints", "http://etcd"), refused: "alice of-root"},
		"damaged":      {config: "{", refused: "alice of-root"},
		"no root keys": {noRootKeys: true, accepted: "alice", refused: "old of-root of-default"},
		"stored keys": {noRootKeys: true, accepted: "alice old of-root", refused: "of-default",
			config: `{"credential":{"accessKey":"root-user","secretKey":"root-secret"}}`},
	} {
		t.Run(name, func(t *testing.T) {
			f := iamFiles{}
			f.user("alice", "readwrite", "")
			// The token of old is signed with the root's secret key. The other two belong to the
			// root user, and to MinIO's default root user.
			f.account("old", "alice", root.SecretKey, "", "")
			f.account("of-root", root.AccessKey, "", "", "")
			f.account("of-default", DefaultKey, "", "", "")
			s := newSite(t).withUsers(f)
			if tc.config != "" {
				s.write(map[string]string{".minio.sys/config/config.json": tc.config})
			}
			if name, value, ok := strings.Cut(tc.variable, "="); ok {
				t.Setenv(name, value)
			}
			if tc.noRootKeys {
				s.options.Drive = miniodrive.Options{}
			}
			s.importUsers(tc.accepted, tc.refused)
		})
	}
}

// TestUsersOf2018 checks the import of a user in the layout of MinIO's releases of 2018, where the
// policy's name is in a file beside the identity.
func TestUsersOf2018(t *testing.T) {
	t.Parallel()
	// The key alice must be accepted, and no key refused.
	newSite(t).withUsers(iamFiles{"users/alice/policy.json": "readonly",
		"users/alice/identity.json": jsonObject{"secretKey": secretOfKey("alice"), "status": "enabled"},
	}).importUsers("alice", "")
}

// TestLeftoversOfUsers checks that the report names each of eight things in MinIO's IAM files that
// the import leaves out, and that the valid keys still work.
func TestLeftoversOfUsers(t *testing.T) {
	t.Parallel()
	f := iamFiles{"format.json": jsonObject{"version": 1}, "new/thing.json": 1, "sts/TEMP/identity.json": 1,
		"policydb/sts-users/TEMP.json": 1, "policydb/sts-users/cn=bob.json": 1,
		"policydb/users/gone.json": jsonObject{"policy": "readonly"}, "policydb/groups/cn=all.json": jsonObject{},
		"users/deleted/identity.json": jsonObject{"deleted": true}}
	f.user("alice", "readwrite", `"quota":"secret-1","empty":[]`)
	f.account("described", "alice", "", "", `"comment":"for backups"`)
	f.group("idle", "enabled", "", "alice")
	s := newSite(t).withUsers(f)
	// The keys alice and described must work, and no key may be refused. The other arguments are
	// the eight texts that the report must have.
	s.importUsers("alice described", "", "config/iam/new/thing.json", "temporary keys", "policies of cn=bob",
		"policies of gone", "policies of group cn=all", `its field "quota"`, "its description", "group idle")
	if r, notes := s.checkUsers(); len(r.Report.Notes) != 8 {
		t.Errorf("want 8 notes:\n%s", notes)
	}
}

// TestDryRunOfUsers imports random odd users. If the dry run passes, the import must pass too.
// Otherwise the import must pass with Skip.
func TestDryRunOfUsers(t *testing.T) {
	t.Parallel()
	random := testseed.Rand(t)
	drives := 6
	if longtest.On(t) {
		drives = 60
	}
	for n := range drives {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			s := newSite(t).withUsers(oddUsers(random))
			r, notes := s.checkUsers()
			s.options.Skip = r.Failed > 0
			t.Logf("%d failed in the dry run", r.Failed)
			if err := s.start(); err != nil {
				t.Fatalf("the dry run says\n%s\nand the import: %v\n%s", notes, err, &s.log)
			}
		})
	}
}

// oddUsers returns users with only one or two oddities, because one failure would hide the others.
func oddUsers(random *rand.Rand) iamFiles {
	pick := func(texts ...string) string { return texts[random.IntN(len(texts))] }
	name := func() string {
		return pick("Alice", "ALICE", "ab", " ", "...", "a b", "a,b", "a/b", "a%2Fb", "a?b#c", "jörg", "a'\"b", "a\nb",
			"\xff\xfe\xfd", ostor.FirstUser, root.AccessKey, "0123456789abcdef", "0123456789abcdefABCD", "readonly",
			strings.Repeat("x", 128), strings.Repeat("x", 129), strings.Repeat("y", 250))
	}
	// policy returns a policy that is malformed, empty, small, close to ostor's limit of 10 KiB, or
	// far above that limit.
	policy := func() string {
		return pick(policyOn(pick("Allow", "Deny", "deny"), []int{0, 380, 420, 60_000}[random.IntN(4)]), "null", "{}",
			`{"Statement":7}`, `{"Version":"2012-10-17","Statement":[]}`)
	}
	// field returns an odd change to the credentials of a key, or "" for no change.
	field := func() string {
		return pick(`"secretKey":""`, `"secretKey":"with\u0000null"`, `"status":"?"`, `"status":7`, `"name":".."`,
			`"secretKey":"`+strings.Repeat("s", 129)+`"`, `"name":"Alice"`, `"expiration":"9999-12-31T23:59:59-10:00"`,
			`"expiration":"soon"`, `"groups":["x"]`, "", "", "", "")
	}
	f := iamFiles{}
	f.user("alice", "readwrite", "")
	for range 1 + random.IntN(2) {
		// The cases are: a user, a service account, an embedded policy, a named policy, a group, a
		// user in about 50 groups, and a user with many or large service accounts.
		switch own := name(); random.IntN(7) {
		case 0:
			f.user(own, "readonly", field())
		case 1:
			f.account(own, pick("alice", root.AccessKey, name()), "", pick("", `"exp":1e300`, `"exp":"NaN"`), field())
		case 2:
			f.account("narrow", pick("alice", root.AccessKey), "", embeddedClaims(policy()), "")
		case 3:
			f["policies/"+own+"/policy.json"] = json.RawMessage(policy())
			f.user("bob", own, "")
		case 4:
			f.group(own, pick("enabled", "disabled", "?"), "readonly,writeonly", "alice", name())
		case 5:
			f["policies/each/policy.json"] = json.RawMessage(policyOn("Allow", 380*random.IntN(2)))
			for n := range 47 + random.IntN(5) {
				f.group(fmt.Sprint("group", n), "enabled", "each", "alice")
			}
		case 6:
			// size chooses between about 200 service accounts without a policy, 12 to 19 with a
			// policy of 2 KB, and 3 to 5 with a policy of 9 KB.
			size := random.IntN(3)
			for n := range []int{170, 12, 3}[size] + random.IntN([]int{40, 8, 3}[size]) {
				f.account(fmt.Sprint("key", n), "alice", "", []string{"", embeddedClaims(policyOn("Allow", 80)),
					embeddedClaims(policyOn("Allow", 380))}[size], "")
			}
		}
	}
	return f
}
