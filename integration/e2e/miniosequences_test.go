//go:build linux

package e2e

import (
	"bytes"
	"io"
	"maps"
	"mime/multipart"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// These are headers and bodies that grant access to everybody. All but allUsers begin with a space,
// so that they can be appended to a request that is written as "METHOD PATH" for sendShort.
const (
	allUsers     = "http://acs.amazonaws.com/groups/global/AllUsers"
	publicRead   = " X-Amz-Acl:public-read"
	readForAll   = ` X-Amz-Grant-Read:uri="` + allUsers + `"`
	publicGrants = ` <AccessControlPolicy><AccessControlList><Grant><Grantee xsi:type="Group" xmlns:xsi=` +
		`"http://www.w3.org/2001/XMLSchema-instance"><URI>` + allUsers + `</URI></Grantee>` +
		`<Permission>READ</Permission></Grant></AccessControlList></AccessControlPolicy>`
	publicPolicy = ` {"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":["*"]},` +
		`"Action":["s3:GetObject"],"Resource":["arn:aws:s3:::box/*"]}]}`
)

// minioSequences are attempts to open a bucket to everybody. Each has three requests: the attempt
// of a user, an anonymous request that shows whether the attempt has worked, and a request with
// which the owner undoes the attempt.
//
// A request is written as "METHOD PATH", optionally followed by a space and either a body or
// headers such as "Name:value". The methods FORM and PARTS stand for a form upload and a multipart
// upload with the ACL public-read.
var minioSequences = [][3]string{
	// The first sequence really opens the bucket, for users who may set its policy.
	{"PUT /box?policy" + publicPolicy, "GET /box/key", "DELETE /box?policy"},
	{"PUT /box?acl X-Amz-Acl:public-read-write", "PUT /box/new", "PUT /box?acl X-Amz-Acl:private"},
	{"PUT /box?acl" + readForAll, "GET /box", "PUT /box?acl X-Amz-Acl:private"},
	{"PUT /box?acl" + publicGrants, "GET /box", "PUT /box?acl X-Amz-Acl:private"},
	{"PUT /box/dir/key?acl" + publicRead, "GET /box/dir/key", "PUT /box/dir/key?acl X-Amz-Acl:private"},
	{"PUT /box/key?acl" + publicGrants, "GET /box/key", "PUT /box/key?acl X-Amz-Acl:private"},
	{"PUT /box/new" + publicRead, "GET /box/new", "DELETE /box/new"},
	{"PUT /box/new" + readForAll, "GET /box/new", "DELETE /box/new"},
	{"PUT /box/new X-Amz-Copy-Source:/other/key" + publicRead, "GET /box/new", "DELETE /box/new"},
	{"FORM /box/new", "GET /box/new", "DELETE /box/new"},
	{"PARTS /box/new", "GET /box/new", "DELETE /box/new"},
	{"PUT /box2" + publicRead, "GET /box2", "DELETE /box2"},
	{"PUT /box2 X-Amz-Object-Ownership:ObjectWriter" + readForAll, "GET /box2", "DELETE /box2"},
}

// sharingPolicies has the statements of the policies under which users try minioSequences.
var sharingPolicies = map[string][]string{
	"all":       {everything},
	"no-policy": {everything, statement("Deny", "PutBucketPolicy", "*"), statement("Deny", "GetObject", "box/dir/*")},
	"puts":      {statement("Allow", "Put*", "box/*")},
	"objects":   {statement("Allow", "*Object*", "box/*")},
	"uploads":   {statement("Allow", "PutObject", "*")},
	"excepted":  {`{"Effect":"Allow","NotAction":["s3:PutBucketPolicy"],"Resource":["arn:aws:s3:::*"]}`},
}

// TestMinIOSequences lets users try to make a bucket or an object public, and then sends an
// anonymous request. Both requests must have the same outcome in ostor as in a real MinIO. The test
// covers each way in which ostor translates a policy of MinIO: imports, users, service accounts and
// sessions.
func TestMinIOSequences(t *testing.T) {
	old, target := startMove(t)
	userInfo := target.access + ":" + url.QueryEscape(target.secret)
	t.Setenv("MC_HOST_target", strings.Replace(target.endpoint, "//", "//"+userInfo+"@", 1))

	// Make users in MinIO, and import them into ostor.
	fillForUsers(t, newSDK(old))
	imported := maps.Clone(sharingPolicies)
	delete(imported, "excepted") // MinIO cannot export NotAction.
	users := addUserForEachPolicy(t, old, imported)
	export := filepath.Join(t.TempDir(), "old-iam-info.zip")
	runMC(t, "admin", "cluster", "iam", "export", "old", "--output", export)
	harness.Run(t, migration(old, target, "--to", target.endpoint, "--iam", export))

	// Make the same users, service accounts and sessions in both stores with mc. The map "keys" has
	// their access keys by store, and then by a name that is the same in both stores.
	keys := map[*remote]map[string]harness.Keys{}
	for alias, s := range map[string]*remote{"old": old, "target": target} {
		keys[s] = addSharingKeys(t, alias, s)
		for _, name := range users {
			keys[s]["imported "+name] = harness.Keys{AccessKey: name, SecretKey: secretOf(name)}
		}
	}

	// Play each sequence with each key in both stores. opened counts how often the anonymous
	// request has succeeded in MinIO. If it never has, the comparison proves nothing.
	opened := 0
	for _, name := range slices.Sorted(maps.Keys(keys[old])) {
		for _, sequence := range minioSequences {
			// A sequence has three requests: the user's attempt, the anonymous request, and the
			// root user's request that undoes the attempt.
			attempt := sequence[0]
			anonymous := sequence[1]
			undo := sequence[2]
			type outcome struct{ attempt, anonymous bool }
			play := func(s *remote) (o outcome) {
				o.attempt = succeeds(t, s, keys[s][name], attempt)
				o.anonymous = succeeds(t, s, harness.Keys{}, anonymous)
				succeeds(t, s, s.keys(), undo)
				return o
			}
			want := play(old)
			got := play(target)
			// MinIO reports success for some ACLs that it ignores. ostor may refuse these.
			if strings.Contains(attempt, "?acl") && !got.attempt {
				want.attempt = false
			}
			if got != want {
				t.Errorf("%s: %.60s, then %s: success in MinIO: %v, in ostor: %v", name, attempt, anonymous, want, got)
			}
			if want.anonymous {
				opened++
			}
		}
	}
	t.Logf("%d keys, %d sequences, %d open a bucket", len(keys[old]), len(minioSequences), opened)
	if opened == 0 {
		t.Error("no stranger ever got in")
	}
}

// addSharingKeys makes a user, a service account and a session for each policy in sharingPolicies.
// It does so in the store s, which mc knows under the given alias. It also makes users with three
// of MinIO's built-in policies. It returns the keys of them all.
func addSharingKeys(t *testing.T, alias string, s *remote) map[string]harness.Keys {
	t.Helper()
	all := map[string]harness.Keys{}
	admin := func(args string) {
		t.Helper()
		runMC(t, strings.Fields("admin "+args)...)
	}
	user := func(name, policy string) {
		t.Helper()
		admin("user add " + alias + " " + name + " " + secretOf(name))
		admin("policy attach " + alias + " " + policy + " --user " + name)
		all[name] = harness.Keys{AccessKey: name, SecretKey: secretOf(name)}
	}
	for _, canned := range []string{"readwrite", "writeonly", "consoleAdmin"} {
		user("has-"+canned, canned)
	}
	for name, statements := range sharingPolicies {
		file := filepath.Join(t.TempDir(), name)
		must.Succeed(t, os.WriteFile(file, policyOf(statements...), 0o600))
		admin("policy create " + alias + " mc-" + name + " " + file)
		user("mc-"+name, "mc-"+name)
		// MinIO cannot store NotAction in the policy of a service account.
		if name == "excepted" {
			continue
		}
		key := "key-" + name
		admin("user svcacct add " + alias + " " + s.access + " --access-key " + key + " --secret-key " + secretOf(key) +
			" --policy " + file)
		all[key] = harness.Keys{AccessKey: key, SecretKey: secretOf(key)}
		all["session "+name] = assumeAsAtMinIO(t, s, all["has-readwrite"],
			"&Policy="+url.QueryEscape(string(policyOf(statements...))))
	}
	return all
}

// succeeds sends a request, and reports whether it has succeeded. The request is written as
// "METHOD PATH", optionally followed by a space and either a body or headers such as "Name:value".
// The methods FORM and PARTS stand for a form upload and a multipart upload with the ACL
// public-read. With empty keys, the request is anonymous.
func succeeds(t *testing.T, s *remote, keys harness.Keys, request string) bool {
	t.Helper()
	switch method, path, _ := strings.Cut(request, " "); method {
	case "FORM":
		return postPublicForm(t, s, keys, path)
	case "PARTS":
		// Begin an upload and send one empty part. The request that completes it decides the
		// result.
		begun := sendShort(t, s, keys, "POST "+path+"?uploads"+publicRead)
		id := regexp.MustCompile(`<UploadId>(.*?)<`).FindStringSubmatch(begun.Body)
		if id == nil {
			return false
		}
		path += "?uploadId=" + id[1]
		etag := sendShort(t, s, keys, "PUT "+path+"&partNumber=1").Header.Get("ETag")
		request = "POST " + path + " <CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>" + etag +
			"</ETag></Part></CompleteMultipartUpload>"
	}
	return sendShort(t, s, keys, request).Status < 300
}

// postPublicForm uploads an object with an HTML form and the ACL public-read, and reports whether
// that has succeeded.
func postPublicForm(t *testing.T, s *remote, keys harness.Keys, path string) bool {
	t.Helper()
	// The path has the form /BUCKET/KEY.
	bucket, key, _ := strings.Cut(path[1:], "/")
	client := awss3.New(awss3.Options{BaseEndpoint: &s.endpoint, Region: "us-east-1", UsePathStyle: true,
		Credentials: credentials.NewStaticCredentialsProvider(keys.AccessKey, keys.SecretKey, keys.SessionToken)})
	form, err := awss3.NewPresignClient(client).PresignPostObject(t.Context(),
		&awss3.PutObjectInput{Bucket: aws.String(bucket), Key: aws.String(key)},
		func(o *awss3.PresignPostOptions) { o.Conditions = []any{map[string]string{"acl": "public-read"}} })
	must.Succeed(t, err)
	form.Values["acl"] = "public-read"
	var body bytes.Buffer
	w := multipart.NewWriter(&body)
	for name, value := range form.Values {
		must.Succeed(t, w.WriteField(name, value))
	}
	file, err := w.CreateFormFile("file", "file")
	must.Succeed(t, err)
	_, err = io.WriteString(file, "text")
	must.Succeed(t, err)
	must.Succeed(t, w.Close())
	reply, err := harness.Request{Method: http.MethodPost, URL: s.endpoint + "/" + bucket, Body: body.String(),
		Header: []string{"Content-Type: " + w.FormDataContentType()}}.Send(t.Context(), testhttp.Transport)
	must.Succeed(t, err)
	return reply.Status < 300
}

// TestMinIOBucketPolicies migrates buckets with policies from MinIO (old) to ostor (target). An
// anonymous client may do no more in ostor than in MinIO, and must still have the right that the
// policy was made for.
//
// A request is written as "METHOD PATH", optionally followed by a space and either a body or
// headers such as "Name:value". The constant publicRead is such a header with its leading space, so
// upload + publicRead is an upload with the ACL public-read. In requests and policies, B stands for
// the name of the bucket. $V stands for the version id of the object "key".
func TestMinIOBucketPolicies(t *testing.T) {
	old, target := startMove(t)
	const download, upload = "GET /B/key", "PUT /B/new"
	// The list of each bucket has a request that must work, and then the statements of the bucket's
	// policy. The arguments of statement are the effect, the actions, the resources, and optionally
	// a condition. Spaces separate several actions or resources.
	buckets := map[string][]string{
		"downloads":  {download, statement("Allow", "GetObject", "B/*")},
		"all-reads":  {download, statement("Allow", "Get*", "B B/*")},
		"all-writes": {upload + publicRead, statement("Allow", "Put*", "B/*")},
		"no-secrets": {upload, statement("Allow", "*", "B B/*"), statement("Deny", "PutBucketPolicy", "B"),
			statement("Deny", "GetObject DeleteObject", "B/key")},
		"versions": {download, statement("Allow", "GetObject DeleteObjectVersion PutObjectVersionTagging", "B/*")},
		"referers": {download + " Referer:x",
			statement("Allow", "GetObject", "B/*", `{"StringNotEquals":{"aws:Referer":[""]}}`)},
	}
	root := harness.Keys{AccessKey: old.access, SecretKey: old.secret}
	versions := map[string]string{}

	// In MinIO, create each bucket with versioning, give it its policy for everybody, and upload an
	// object. The reply to the upload comes last, and has the object's version id.
	for name, b := range buckets {
		// Add the principal "*" to each statement, and replace B by the name of the bucket.
		doc := strings.NewReplacer(`{"Effect"`, `{"Principal":{"AWS":["*"]},"Effect"`, ":::B", ":::"+name).
			Replace(string(policyOf(b[1:]...)))
		// Each r is appended to "PUT /BUCKET". The first r is a space and a header: it creates the
		// bucket with object lock, which turns versioning on. The second r sets the policy, and the
		// third uploads the object.
		for _, r := range []string{" X-Amz-Bucket-Object-Lock-Enabled:true", "?policy " + doc, "/key"} {
			reply := sendShort(t, old, root, "PUT /"+name+r)
			versions[name] = reply.Header.Get("X-Amz-Version-Id")
			if reply.Status >= 300 {
				t.Fatalf("PUT /%s%s: %s", name, r, reply.Body)
			}
		}
	}
	harness.Run(t, migration(old, target, "--to", target.endpoint))

	// Send the same anonymous requests to both stores. Their order matters, because some reads show
	// whether an earlier write has made an object public. "GET /B/new" follows the upload with the
	// ACL public-read, and the download is repeated after the attempt to give that ACL to the
	// object "key".
	for name, b := range buckets {
		for i, r := range []string{b[0], upload + publicRead, "GET /B/new", "GET /B", download, "GET /B?acl",
			download + "?versionId=$V", download + "?acl", "PUT /B/key?acl" + publicRead, download,
			"PUT /B?acl" + publicRead, "PUT /B/key?tagging&versionId=$V " + someTags, "DELETE /B?publicAccessBlock",
			"DELETE /B/key?versionId=$V"} {
			r = strings.NewReplacer("/B", "/"+name, "$V", versions[name]).Replace(r)
			want := succeeds(t, old, harness.Keys{}, r)
			got := succeeds(t, target, harness.Keys{}, r)
			gained := got && !want
			lostPurpose := i == 0 && !got // The first request is what the policy was made for.
			if gained || lostPurpose {
				t.Errorf("%.70s: success in MinIO: %v, in ostor: %v", r, want, got)
			}
		}
	}
}
