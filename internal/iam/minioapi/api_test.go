package minioapi_test

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"ostor/gateway/admin"
	"ostor/internal/iam/minioapi"
	"ostor/internal/testkit/must"
	"ostor/migrate/iam"
)

func TestBadInputChangesNothing(t *testing.T) {
	t.Parallel()
	c := fill(startStore(t), "ann")
	before := c.state()
	// Each request must fail with a status 4xx, and with the given text in its reply. The quotes in
	// an argument of attach or members make two names in the request's JSON list.
	for request, text := range map[string]string{
		`PUT /minio/admin/v3/add-user?accessKey=new {"secretKey":"` + strings.Repeat("x", 50) + `"}`: "not encrypted",

		`PUT add-user?accessKey=new {}`:                                    "secret key is missing",
		`PUT add-user?accessKey=new {"secretKey":"short"}`:                 "8 to 128",
		`PUT add-user?accessKey=new [`:                                     "JSON",
		addUser(""):                                                        "missing",
		addUser("ANN-user"):                                                "letter case",
		putPolicy("ANN-policy", "Deny s3:*"):                               "letter case",
		putPolicy("ann-policy", "Allow iam:*"):                             "MalformedIAMPolicy",
		putPolicy("big", strings.Repeat("x", minioapi.MaxBodyBytes)):       "MaxMessageLength",
		attach(`readonly","unknown`, "ann-user"):                           "NoSuchPolicy",
		attach("ReadWrite", "ann-user"):                                    "NoSuchPolicy",
		attach("readonly", ""):                                             "either a user",
		addKey("", "", `,"policy":{"Statements":[]}`):                      "no Statement",
		addKey("", "", `,"expiration":"1969-01-01T00:00:00Z"`):             "InvalidArgument",
		`POST update-service-account?accessKey=ann-key {"newStatus":"no"}`: "on or off",
		`PUT update-group-members {"group":"new","members":[""]}`:          "NoSuchUser",
		`PUT update-group-members {"group":"new","members":["ANN-user"]}`:  "NoSuchUser",
		"PUT set-user-status?accessKey=ann-user":                           "enabled or disabled",
		"DELETE remove-user?accessKey=ANN-user":                            "NoSuchUser",
		"DELETE remove-user":                                               "missing",
		"DELETE delete-service-account?accessKey=ann":                      "is a user",
		"GET info-canned-policy?name=inline:user":                          "NoSuchPolicy",

		addKey("", "", `,"expiration":"tomorrow"`):    "JSON",
		editKey + `{"newExpiration":"tomorrow"}`:      "JSON",
		editKey + `{"newPolicy":{"Statements":[]}}`:   "no Statement",
		members("ann-user", `,"isRemove":"yes"`):      "JSON",
		members(`unknown","ann-user`, ""):             "NoSuchUser",
		"POST idp/builtin/policy/attach [":            "JSON",
		attach("ann-policy", "ann-user"):              "AlreadyApplied",
		detach("readonly", "ann-user"):                "AlreadyApplied",
		putPolicy("big", strings.Repeat("x", 30<<10)): "more than",
		"PUT add-canned-policy?name=new {":            "not valid JSON",
		"DELETE remove-canned-policy?name=ann-policy": "PolicyInUse",
		"DELETE remove-canned-policy?name=provider:x": "no name",
		"GET info-canned-policy?name=inline:role/p/r": "policy with name",
	} {
		if status, reply := c.do(request); status/100 != 4 || !strings.Contains(reply, text) {
			t.Errorf("%.100s: got %d %s, want %q", request, status, reply, text)
		}
	}
	if got := c.state(); got != before {
		t.Errorf("the account has\n%s\nand had\n%s", got, before)
	}
}

// TestRoutes checks that the gateway tells MinIO's APIs from S3 requests for a bucket called minio,
// whose keys have the same paths. It also checks the errors for bad credentials.
func TestRoutes(t *testing.T) {
	t.Parallel()
	c := startStore(t)

	// To an S3 client, these paths are ordinary objects.
	c.s3().run("PUT /minio")
	for _, key := range []string{"admin/v3/info", "admin/v3/add-user", "kms/v1/status", "v2/metrics/cluster"} {
		c.s3().run("PUT /minio/" + key + " an object")
		c.s3().want("GET /minio/"+key, 200, "an object")
	}
	c.s3().want("GET /minio/admin/v3/info?user=a&user=b", 400, "more than once")

	// mc and MinIO's library for Python reach the admin API, which counts these four objects.
	python := c
	python.agent = "MinIO (Linux; x86_64) minio-py/7.2.0"
	for _, c := range []client{c, python} {
		c.want("GET info", 200, `"objects":{"count":4}`)
		c.as("unknown").want("GET /minio/kms/v1/status", 501, "not supported by ostor")
		c.as("unknown").want(addUser("new"), 403, `"Code":"InvalidAccessKeyId"`)
	}

	// The method "as" gives the system account a wrong secret key. With "", it signs nothing.
	c.as(c.keys.AccessKey).want("GET info", 403, "SignatureDoesNotMatch")
	c.as("").want("GET info?X-Amz-Algorithm=AWS4-HMAC-SHA256", 403, "in its header")
}

// TestEditKeepsTheRest checks that an edit of a service account changes only the fields that it
// sends.
func TestEditKeepsTheRest(t *testing.T) {
	t.Parallel()
	c := fill(startStore(t), "ann")
	const edit, info = "POST update-service-account?accessKey=key ", "GET info-access-key?accessKey=key"
	c.run(addKey("", "key", `,"name":"n","expiration":"2999-01-01T00:00:00Z","policy":`+policyOf("Allow s3:Get*")))
	before := c.want(info, 200, "2999")

	// Switching the key off and on keeps its name, expiry and policy.
	c.run(edit+`{"newStatus":"off"}`, edit+`{"newStatus":"on","newPolicy":null}`)
	c.want(info, 200, before)
	c.as("key").s3().want("PUT /ann-box/k", 403, "AccessDenied")

	// An empty policy removes the key's policy, and the start of 1970 removes its expiry.
	c.run(edit + `{"newPolicy":{},"newExpiration":"1970-01-01T00:00:00Z"}`)
	c.as("key").s3().run("PUT /ann-box/k")
	c.want("GET list-service-accounts", 200, `"name":"n","expiration":"1970-`)
}

// iam sends a form to the IAM API, checks the status of the reply, and returns its body.
func (c client) iam(form string, status int) string {
	c.t.Helper()
	form = "Version=2010-05-08&Action=" + form
	r, err := http.NewRequestWithContext(c.t.Context(), http.MethodPost, c.endpoint+"/", strings.NewReader(form))
	must.Succeed(c.t, err)
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	must.Succeed(c.t, v4.NewSigner().SignHTTP(r.Context(), aws.Credentials{AccessKeyID: c.keys.AccessKey,
		SecretAccessKey: secret}, r, fmt.Sprintf("%x", sha256.Sum256([]byte(form))), "iam", "north", time.Now()))
	reply, err := http.DefaultTransport.RoundTrip(r)
	must.Succeed(c.t, err)
	body, err := io.ReadAll(reply.Body)
	must.Succeed(c.t, errors.Join(err, reply.Body.Close()))
	if reply.StatusCode != status {
		c.t.Errorf("%s: got %d, want %d", form, reply.StatusCode, status)
	}
	return string(body)
}

// TestWithIAM checks that mc sees and removes a policy from the IAM API, and that MinIO's admin
// actions give no more rights in the IAM API than in mc.
func TestWithIAM(t *testing.T) {
	t.Parallel()
	c := fill(startStore(t), "ann")
	const name = "inline:user/p/ann-user"
	user := c.as("ann-user")
	doc := policyOf("Allow iam:ListGroups", "Allow iam:ListUsers")
	c.iam("PutUserPolicy&UserName=ann-user&PolicyName=p&PolicyDocument="+url.QueryEscape(doc), 200)
	c.want("GET user-info?accessKey=ann-user", 200, `"ann-policy,`+name+`"`)
	c.want("GET info-canned-policy?name="+name, 200, doc)
	user.want("GET groups", 200, "ann-group")
	user.want("GET list-users", 403, "") // refused, because the list would show the users' policies
	c.run(detach(name, "ann-user"))
	user.want("GET groups", 403, "")

	// Neither of these two policies lets the user rename or create users through the IAM API. The
	// built-in policy consoleAdmin does.
	for _, rights := range [][]string{{"Allow admin:EnableUser"}, {"Allow admin:*", "Deny admin:CreateUser"}} {
		c.run(putPolicy("ann-policy", rights...))
		user.iam("UpdateUser&UserName=ann-user&NewUserName=other", 403)
		user.iam("CreateUser&UserName=other", 403)
	}
	c.run("PUT set-user-or-group-policy?userOrGroup=ann-user&isGroup=false&policyName=consoleAdmin,readonly")
	c.want("GET user-info?accessKey=ann-user", 200, `"consoleAdmin,readonly"`)
	user.iam("CreateUser&UserName=other", 200)
}

// importUsers imports an export of MinIO's users into the account with the id rootUser.
func importUsers(root client, rootUser string) {
	root.t.Helper()
	var b bytes.Buffer
	z := zip.NewWriter(&b)
	must.Succeed(root.t, z.AddFS(os.DirFS("../../../migrate/iam/testdata/2025")))
	must.Succeed(root.t, z.Close())
	export, err := iam.Read(bytes.NewReader(b.Bytes()), int64(b.Len()))
	must.Succeed(root.t, err)
	_, err = iam.Import(root.t.Context(), root.s3().send, export,
		iam.Options{Owner: rootUser, Root: "old-root", RootSecret: secret})
	must.Succeed(root.t, err)
}

// TestImportedUsersOfSystemAccount checks that mc shows the users that were imported into a system
// account, and can change their rights. An import turns policies and groups into operator groups,
// which mc shows with the prefix "provider:".
func TestImportedUsersOfSystemAccount(t *testing.T) {
	t.Parallel()
	c := startStore(t)
	accountID := strings.ToLower(c.keys.AccessKey[:16]) // a generated access key begins with its user's id
	importUsers(c, accountID)
	c.want("GET list-users", 200, `"alice":{"policyName":"provider:readwrite","status":"enabled"}`)
	c.want("GET user-info?accessKey=Backup/Job%3D1", 200, "provider:writeonly")
	c.want("GET user-info?accessKey=eve", 200, "disabled")
	c.want("GET user-info?accessKey=old-root", 200, "provider-inline:old-root")
	c.want("GET info-canned-policy?name=provider-inline:old-root", 200, "s3:*")
	c.want("GET info-canned-policy?name=provider:devs", 200, "photos")
	c.want("GET idp/builtin/policy-entities?policy=readwrite", 200, "alice")
	c.want("GET list-service-accounts?user=alice", 200, "AKALICE0000000000001")
	c.want("GET info-service-account?accessKey=AKALICE0000000000002", 200, "photos")

	// Give two imported users known secret keys and rights, and then take imported rights away.
	c.run(addUser("alice"), attach("readwrite", "alice"), addUser("eve"), attach("readwrite", "eve"))
	c.as("eve").s3().run("PUT /box")
	c.as("alice").s3().run("GET /box")
	c.want(detach("photos", "dora"), 400, "rights from the operator")
	c.run(detach("readwrite", "alice"), `PUT update-group-members {"group":"devs","members":["dora"],"isRemove":true}`)
	c.as("alice").s3().want("GET /box", 403, "AccessDenied")
	c.want("GET user-info?accessKey=dora", 200, `{"status":"enabled"}`)
	// The operator group "readwrite" can be deleted, which shows that it has no members left.
	c.s3().run("DELETE " + admin.Prefix + "/groups/readwrite")
}

// TestImportedUsersOfCustomer checks that a customer cannot undo what an import has done as the
// operator. They can't remove imported rights, enable the disabled user eve, or read the policy of
// an operator group.
func TestImportedUsersOfCustomer(t *testing.T) {
	t.Parallel()
	root := startStore(t)
	importUsers(root, root.newAccount("ann"))
	c := root.as("ann")
	for _, request := range []string{detach("readwrite", "alice"), detach("provider-inline:old-root", "old-root"),
		"PUT set-user-or-group-policy?userOrGroup=alice&policyName=readonly", addUser("eve"),
		`PUT update-group-members {"group":"devs","members":["dora"],"isRemove":true}`} {
		c.want(request, 400, "the operator")
	}
	c.want("GET user-info?accessKey=alice", 200, `"provider:readwrite"`)
	c.want("GET info-canned-policy?name=provider:devs", 403, "only the operator")

	// An imported user can manage their own service accounts only with the policy from the manual.
	c.run(addUser("alice"))
	c.as("alice").want(addKey("", "", ""), 403, "")
	manual, err := os.ReadFile("../../../docs/reference/minio.md")
	must.Succeed(t, err)
	_, doc, _ := strings.Cut(string(manual), "--policy-document '")
	doc, _, _ = strings.Cut(doc, "'")
	c.iam("CreatePolicy&PolicyName=own-keys&PolicyDocument="+url.QueryEscape(doc), 200)
	c.run(attach("own-keys", "alice"))
	c.as("alice").run(addKey("", "mine", ""), "GET list-service-accounts",
		"DELETE delete-service-account?accessKey=mine")
	c.as("alice").want(addKey("dora", "", ""), 403, "")
}
