//go:build linux

package e2e

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/testhttp"
)

// statement returns a statement of a policy. actions and resources are lists with spaces between
// their entries, and without the prefixes "s3:" and "arn:aws:s3:::".
func statement(effect, actions, resources string, condition ...string) string {
	list := func(prefix, words string) string {
		return `["` + prefix + strings.Join(strings.Fields(words), `","`+prefix) + `"]`
	}
	s := fmt.Sprintf(`{"Effect":%q,"Action":%s,"Resource":%s`, effect, list("s3:", actions),
		list("arn:aws:s3:::", resources))
	for _, c := range condition {
		s += `,"Condition":` + c
	}
	return s + "}"
}

// policyOf returns a policy document with the given statements.
func policyOf(statements ...string) json.RawMessage {
	return []byte(`{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`)
}

// everything is a statement that allows all actions of S3 on all buckets.
var everything = statement("Allow", "*", "*")

// minioPolicies has the statements of each policy that the tests use. The tests make a user of the
// same name for each policy.
var minioPolicies = map[string][]string{
	"in-bucket":    {statement("Allow", "*", "box/*")},
	"only-bucket":  {statement("Allow", "*", "box")},
	"in-folder":    {statement("Allow", "*", "box/dir/*")},
	"name-begins":  {statement("Allow", "*", "bo*")},
	"name-ends":    {statement("Allow", "*", "*ox")},
	"name-between": {statement("Allow", "*", "*ox/*")},
	"home": {statement("Allow", "*", "box/${aws:username}/*"),
		statement("Allow", "ListBucket", "box", `{"StringLike":{"s3:prefix":["${aws:username}/*"]}}`)},
	"usual": {statement("Allow", "ListBucket GetBucketLocation", "box"),
		statement("Allow", "GetObject PutObject DeleteObject", "box/*")},
	"get-all":         {statement("Allow", "Get*", "*")},
	"put-all":         {statement("Allow", "Put*", "*")},
	"list-all":        {statement("Allow", "List*", "*")},
	"delete-all":      {statement("Allow", "Delete*", "*")},
	"no-deletes":      {everything, statement("Deny", "DeleteObject", "box/*")},
	"no-secrets":      {everything, statement("Deny", "*", "box/dir/*")},
	"no-box":          {everything, statement("Deny", "*", "box")},
	"from-here":       {statement("Allow", "*", "*", `{"IpAddress":{"aws:SourceIp":["127.0.0.0/8"]}}`)},
	"from-elsewhere":  {statement("Allow", "*", "*", `{"IpAddress":{"aws:SourceIp":["10.0.0.0/8"]}}`)},
	"only-with-https": {everything, statement("Deny", "*", "*", `{"Bool":{"aws:SecureTransport":["false"]}}`)},
	"with-tag": {statement("Allow", "GetObject", "*",
		`{"StringEquals":{"s3:ExistingObjectTag/a":["b"]}}`)},

	"no-cors":          {everything, statement("Deny", "GetBucketCors DeleteBucketCors", "*")},
	"replicate-all":    {statement("Allow", "Replicate*", "*")},
	"if-prefix":        allowIf("List*", `{"StringLike":{"s3:prefix":["${aws:userid}/*","home/*"]}}`),
	"if-other-prefix":  allowIf("List*", `{"StringNotLike":{"s3:prefix":["home/*"]}}`),
	"if-few-keys":      allowIf("ListBucket", `{"NumericNotEquals":{"s3:max-keys":["1000"]}}`),
	"if-no-version":    allowIf("*", `{"StringEquals":{"s3:versionid":[""]}}`),
	"if-some-referer":  allowIf("*", `{"StringNotEquals":{"aws:Referer":[""]}}`),
	"if-young":         allowIf("*", `{"NumericLessThan":{"s3:signatureAge":["600000"]}}`),
	"if-other-tags":    allowIf("PutObject*", `{"ForAllValues:StringNotEquals":{"s3:RequestObjectTagKeys":["x"]}}`),
	"unless-prefix":    denyIf("List*", `{"StringLike":{"s3:prefix":["home/*"]}}`),
	"unless-version":   denyIf("*", `{"StringNotEquals":{"s3:versionid":[""]}}`),
	"unless-referer":   denyIf("*", `{"StringLike":{"aws:Referer":["*"]}}`),
	"unless-own-name":  denyIf("*", `{"StringEquals":{"aws:username":["${aws:userid}"]}}`),
	"unless-tag":       denyIf("*", `{"StringEquals":{"s3:ExistingObjectTag/a":["b"]}}`),
	"unless-new-tag":   denyIf("*", `{"StringEquals":{"s3:RequestObjectTag/a":["b"]}}`),
	"unless-other-tag": denyIf("PutObject", `{"ForAnyValue:StringNotEquals":{"s3:RequestObjectTagKeys":["a"]}}`),
	"unless-sse-c":     denyIf("*", `{"Null":{"s3:x-amz-server-side-encryption-customer-algorithm":["false"]}}`),
}

// allowIf returns a policy that allows some actions under a condition, and nothing else.
func allowIf(actions, condition string) []string {
	return []string{statement("Allow", actions, "*", condition)}
}

// denyIf returns a policy that allows everything, but denies some actions under a condition.
func denyIf(actions, condition string) []string {
	return []string{everything, statement("Deny", actions, "*", condition)}
}

// minioActions lists actions of policies. The test makes two users for each action: one who may do
// only this action, and one who may do everything else.
var minioActions = strings.Fields(`GetObject GetObjectVersion PutObject DeleteObject DeleteObjectVersion
	GetObjectTagging GetObjectVersionTagging PutObjectTagging PutObjectVersionTagging DeleteObjectTagging
	DeleteObjectVersionTagging GetObjectAttributes GetObjectVersionAttributes GetObjectRetention PutObjectRetention
	GetObjectLegalHold PutObjectLegalHold BypassGovernanceRetention ListAllMyBuckets ListBucket ListBucketVersions
	ListBucketMultipartUploads ListMultipartUploadParts AbortMultipartUpload GetBucketLocation GetBucketPolicy
	PutBucketPolicy DeleteBucketPolicy GetBucketVersioning PutBucketVersioning GetBucketTagging PutBucketTagging
	GetLifecycleConfiguration PutLifecycleConfiguration GetBucketObjectLockConfiguration GetEncryptionConfiguration
	GetBucketNotification CreateBucket DeleteBucket`)

const (
	// someTags is the body of a request that sets the tag a=b.
	someTags = `<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value></Tag></TagSet></Tagging>`

	// noVersion is a well-formed version id that no object has.
	noVersion = "00000000-0000-4000-8000-000000000001"
)

// minioRequests are the requests with which the tests compare rights. Each has a method, a path,
// and optionally a header or a body. $V stands for the version id of box/key. No request changes
// the answer to another one.
var minioRequests = []string{
	"GET /", "HEAD /box", "GET /box?list-type=2", "GET /box?list-type=2&prefix=home%2F", "GET /box?versions",
	"GET /other?list-type=2", "GET /box?uploads", "GET /box?location", "GET /box?policy", "DELETE /box?policy",
	"GET /box?versioning", "GET /box?tagging", "PUT /box?tagging " + someTags, "GET /box?lifecycle",
	"DELETE /box?lifecycle", "GET /box?object-lock", "GET /box?encryption", "GET /box?notification", "PUT /box",
	"PUT /box?versioning <VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
	"DELETE /box", "GET /box?uploads&prefix=home%2F", "GET /box?list-type=2&max-keys=5", "GET /box?cors",
	"DELETE /box?cors", "GET /box?acl", "PUT /box?acl X-Amz-Acl:private", "GET /box?website", "GET /box?logging",
	"GET /box?requestPayment", "GET /box?accelerate", "GET /box?policyStatus", "GET /box?replication",
	"PUT /box X-Amz-Bucket-Object-Lock-Enabled:true",

	"GET /box/key", "HEAD /box/key", "GET /box/key?versionId=$V", "GET /box/dir/key", "GET /box/home/key",
	"GET /other/key", "GET /other/fox", "GET /box/missing",
	"GET /box/key?attributes X-Amz-Object-Attributes:ETag",
	"GET /box/key?attributes&versionId=$V X-Amz-Object-Attributes:ETag",
	"GET /box/key?tagging", "GET /box/key?tagging&versionId=$V", "PUT /box/key?tagging " + someTags,
	"PUT /box/key?tagging&versionId=$V " + someTags, "DELETE /box/dir/key?tagging",
	"GET /box/key?retention", "GET /box/key?legal-hold", "GET /box/key?retention&versionId=$V",
	"GET /box/key?acl", "PUT /box/key?acl X-Amz-Acl:private", "GET /box/key Referer:https://example.com/",
	"PUT /box/new X-Amz-Acl:private", "PUT /box/new X-Amz-Acl:bucket-owner-full-control",
	"PUT /box/key?legal-hold <LegalHold><Status>OFF</Status></LegalHold>",

	"PUT /box/new", "PUT /box/dir/new", "PUT /box/home/new", "PUT /other/new", "PUT /box/new X-Amz-Tagging:a=b",
	"PUT /box/new X-Amz-Copy-Source:/other/key", "PUT /box/new X-Amz-Copy-Source:/box/key?versionId=$V",
	"POST /box/new?uploads", "DELETE /box/new", "DELETE /box/dir/new", "DELETE /other/new",
	"DELETE /box/new?versionId=" + noVersion,
	"POST /box?delete <Delete><Object><Key>new</Key></Object></Delete>",
	"POST /box?delete <Delete><Object><Key>new</Key><VersionId>" + noVersion + "</VersionId></Object></Delete>",
}

// stricter lists the requests that MinIO allows and ostor denies. Each request has a regular
// expression for the access keys to which this applies. docs/reference/migration.md lists these
// differences.
var stricter = [][2]string{
	// ostor applies a Deny even if MinIO does not check the denied action.
	{"GET /", "not-ListAllMyBuckets"},
	{"GET /box?versions", "not-ListBucketVersions"},
	{"GET /box/key?tagging&versionId=$V", "not-GetObjectVersionTagging"},
	{"PUT /box/key?tagging&versionId=$V " + someTags, "not-PutObjectVersionTagging"},
	{"GET /box/key?attributes&versionId=$V X-Amz-Object-Attributes:ETag", "not-GetObject"},
	// ostor applies a condition even if MinIO does not evaluate its key for this request.
	{"POST /box?delete <Delete><Object><Key>new</Key><VersionId>" + noVersion + "</VersionId></Object></Delete>",
		"if-no-version|unless-version"},
	{"GET /box/key?attributes X-Amz-Object-Attributes:ETag", "unless-(new-)?tag"},
	{"GET /box/key?attributes&versionId=$V X-Amz-Object-Attributes:ETag", "unless-(new-)?tag"},
	{"GET /box/key?acl", "unless-(new-)?tag"},
	{"PUT /box/key?acl X-Amz-Acl:private", "unless-(new-)?tag"},
	{"PUT /box/new X-Amz-Copy-Source:/box/key?versionId=$V", "unless-(new-)?tag"},
	// In ostor, deleting a CORS configuration needs the same permission as setting one.
	{"DELETE /box?cors", "delete-all"},
	// A caller must be allowed to list a bucket to learn that an object is missing.
	{"GET /box/missing", "get-all|no-box|not-ListBucket|only-GetObject.*|readonly.*"},
	// Writing and copying tags needs the rights for tags.
	{"PUT /box/new X-Amz-Tagging:a=b", "not-PutObjectTagging|only-PutObject|writeonly|.*usual"},
	{"PUT /box/new X-Amz-Copy-Source:/box/key?versionId=$V", "not-.*Tagging|.*usual"},
}

// isStricter reports whether ostor is known to deny a request that MinIO allows for this key.
func isStricter(request, key string) bool {
	return slices.ContainsFunc(stricter, func(s [2]string) bool {
		return s[0] == request && regexp.MustCompile("^("+s[1]+")$").MatchString(key)
	})
}

// TestMinIOUsers makes users in a real MinIO, and migrates them with a real export. Then each user
// sends the same requests to both stores. Nobody may gain a right, and only the rights in the table
// "stricter" may be lost.
func TestMinIOUsers(t *testing.T) {
	old, target := startMove(t)
	version := fillForUsers(t, newSDK(old))
	keys := addMinIOUsers(t, old)
	export := filepath.Join(t.TempDir(), "old-iam-info.zip")
	runMC(t, "admin", "cluster", "iam", "export", "old", "--output", export)
	t.Log(harness.Run(t, migration(old, target, "--to", target.endpoint, "--iam", export)))

	allowed := 0
	for _, key := range keys {
		for _, r := range minioRequests {
			request := strings.ReplaceAll(r, "$V", version)
			before := mayDo(t, old, key, request)
			after := mayDo(t, target, key, request)
			// This is the only right that a user may gain: in ostor, whoever may replace a CORS
			// configuration may also delete it.
			if key == "put-all" && r == "DELETE /box?cors" {
				before = true
			}
			// A lost right is accepted if the table "stricter" lists it.
			knownLoss := before && !after && isStricter(r, key)
			if before != after && !knownLoss {
				t.Errorf("%s: %.70s: allowed in MinIO: %v, in ostor: %v", key, r, before, after)
			}
			if before {
				allowed++
			}
		}
	}

	// The comparison would prove little if MinIO allowed nearly all requests, or nearly none.
	all := len(keys) * len(minioRequests)
	t.Logf("%d keys, %d requests, %d allowed", len(keys), all, allowed)
	if allowed < all/4 || allowed > all*3/4 {
		t.Error("the answers of MinIO hardly depend on the policies")
	}
}

// fillForUsers makes the objects that minioRequests name, and returns the version of box/key.
func fillForUsers(t *testing.T, s sdk) (version string) {
	t.Helper()
	s.makeBucket(t, "other")
	if _, err := s.c.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: aws.String("box"),
		ObjectLockEnabledForBucket: aws.Bool(true)}); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"other/key", "other/fox", "box/dir/key", "box/home/key", "box/key"} {
		bucket, key, _ := strings.Cut(name, "/")
		in := &awss3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(name)}
		if name == "box/key" {
			in.Tagging = aws.String("a=b")
		}
		out, err := s.c.PutObject(t.Context(), in)
		if err != nil {
			t.Fatal(err)
		}
		// box/key comes last, so its version is the one that is returned.
		version = aws.ToString(out.VersionId)
	}
	return version
}

// secretOf returns the secret key that the tests give to an access key. It uses only the start of a
// long access key, because MinIO limits the length of a secret key.
func secretOf(key string) string { return "secret-" + key[:min(len(key), 30)] }

// addMinIOUsers makes policies, users, groups and service accounts in the given MinIO. It returns
// the access keys of the users and service accounts.
func addMinIOUsers(t *testing.T, old *remote) (keys []string) {
	t.Helper()
	admin := func(args ...string) {
		t.Helper()
		runMC(t, append([]string{"admin"}, args...)...)
	}
	user := func(name string, policies ...string) {
		t.Helper()
		admin("user", "add", "old", name, secretOf(name))
		if len(policies) > 0 {
			admin(slices.Concat([]string{"policy", "attach", "old", "--user", name}, policies)...)
		}
		keys = append(keys, name)
	}
	// account makes a service account with the given access key. The account belongs to the user
	// that parent names.
	account := func(parent, key string, flags ...string) {
		t.Helper()
		admin(append([]string{"user", "svcacct", "add", "old", parent, "--access-key", key, "--secret-key",
			secretOf(key)}, flags...)...)
		keys = append(keys, key)
	}
	policyFile := func(name string) string {
		file := filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(file, policyOf(minioPolicies[name]...), 0o600); err != nil {
			t.Fatal(err)
		}
		return file
	}

	// Make a user for each of the test's policies, and for each of MinIO's built-in policies.
	all := maps.Clone(minioPolicies)
	for _, a := range minioActions {
		all["only-"+a] = []string{statement("Allow", a, "*")}
		all["not-"+a] = []string{everything, statement("Deny", a, "*")}
	}
	keys = addUserForEachPolicy(t, old, all)
	for _, name := range []string{"readonly", "writeonly", "readwrite", "consoleAdmin", "diagnostics"} {
		user(name, name)
	}
	user("no-policy")
	user("readonly-and-more", "readonly", "in-folder")
	user("disabled", "readwrite")
	account("disabled", "of-disabled")
	admin("user", "disable", "old", "disabled")

	// Make users who also get a policy from a group. One of the groups is disabled.
	user("group-usual")
	user("in-group-with-deny", "readwrite")
	user("in-disabled-group", "writeonly")
	for member, policy := range map[string]string{"group-usual": "usual", "in-group-with-deny": "no-deletes",
		"in-disabled-group": "readwrite"} {
		admin("group", "add", "old", "has-"+member, member)
		admin("policy", "attach", "old", policy, "--group", "has-"+member)
	}
	admin("group", "disable", "old", "has-in-disabled-group")

	// Make service accounts: plain ones, restricted ones, a disabled one and one that expires.
	account("usual", "of-usual")
	account("group-usual", "of-group-usual")
	account("home", "at-home")
	account("readwrite", "narrowed-to-usual", "--policy", policyFile("usual"))
	account("readonly", "readonly-asks-more", "--policy", policyFile("in-bucket"))
	account("readwrite", "switched-off")
	admin("user", "svcacct", "disable", "old", "switched-off")
	account("usual", "expiring-usual", "--expiry", time.Now().AddDate(0, 1, 0).UTC().Format(time.RFC3339))
	account(old.access, "of-root")
	account(old.access, "root-to-usual", "--policy", policyFile("usual"))
	return keys
}

// addUserForEachPolicy creates the given policies in MinIO, each with a user of the same name, and
// returns the names. It imports them all at once, because MinIO needs half a second for each
// command that adds a user.
func addUserForEachPolicy(t *testing.T, old *remote, all map[string][]string) (names []string) {
	t.Helper()
	policies := map[string]any{}
	users := map[string]any{}
	mappings := map[string]any{}
	for name, statements := range all {
		policies[name] = policyOf(statements...)
		users[name] = map[string]string{"secretKey": secretOf(name), "status": "enabled"}
		mappings[name] = map[string]any{"version": 1, "policy": name}
	}
	files := fstest.MapFS{}
	for name, content := range map[string]any{"policies": policies, "users": users, "user_mappings": mappings} {
		b, err := json.Marshal(content)
		if err != nil {
			t.Fatal(err)
		}
		files["iam-assets/"+name+".json"] = &fstest.MapFile{Data: b}
	}
	runMC(t, "admin", "cluster", "iam", "import", "old", zipOf(t, files))
	return slices.Sorted(maps.Keys(users))
}

// mayDo sends one of minioRequests with the access key of a test user, and reports whether the
// store authorises the request.
func mayDo(t *testing.T, s *remote, key, request string) bool {
	t.Helper()
	return keysMayDo(t, s, harness.Keys{AccessKey: key, SecretKey: secretOf(key)}, request)
}

// keysMayDo sends one of minioRequests with the given keys, and reports whether the store
// authorises the request. The request may still fail for another reason.
func keysMayDo(t *testing.T, s *remote, keys harness.Keys, request string) bool {
	t.Helper()
	reply := sendShort(t, s, keys, request)
	return reply.Status != http.StatusForbidden && !refusedKey.MatchString(reply.Body)
}

// sendShort sends a request that is written as "METHOD PATH", optionally followed by a body or by
// headers such as "Name:value". It ends the test after a server error or a signature error, because
// such a reply says nothing about rights.
func sendShort(t *testing.T, s *remote, keys harness.Keys, request string) harness.Reply {
	t.Helper()
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	var header []string
	// What follows the path is a body if it is XML or JSON, and otherwise a list of headers.
	if !strings.ContainsAny(body, "<{") {
		for h := range strings.FieldsSeq(body) {
			header = append(header, strings.Replace(h, ":", ": ", 1))
		}
		body = ""
	}
	q := harness.Request{Method: method, URL: s.endpoint + path, Header: append(header, harness.ContentMD5(body)),
		Body: body, SignBody: true, Keys: keys}
	reply, err := q.Send(t.Context(), testhttp.Transport)
	// Retry once, because MinIO closes some connections without notice.
	if err != nil {
		reply, err = q.Send(t.Context(), testhttp.Transport)
	}
	serverError := reply.Status >= 500 && reply.Status != http.StatusNotImplemented
	if err != nil || serverError || strings.Contains(reply.Body, "SignatureDoesNotMatch") {
		t.Fatalf("%s: %s at %s: %d %s, %v", keys.AccessKey, request, s.endpoint, reply.Status, reply.Body, err)
	}
	return reply
}

// refusedKey matches a refusal in the body of a reply. The status alone is not enough:
// DeleteObjects answers with status 200, and has a result for each object in its body.
var refusedKey = regexp.MustCompile(`<Code>(AccessDenied|InvalidAccessKeyId)<`)
