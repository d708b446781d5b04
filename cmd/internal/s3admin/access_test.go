package s3admin

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/iam/entity"
	"ostor/internal/testkit/must"
)

// wantShown runs a command line through the store's directory and through the endpoint. Both must
// print the same, and each pattern must match whole lines of that output.
func (s *server) wantShown(t *testing.T, line string, patterns ...string) {
	t.Helper()
	text := s.succeeds(t, line)
	for _, pattern := range patterns {
		if !regexp.MustCompile(`(?m)^` + pattern + `$`).MatchString(text) {
			t.Errorf("%s lacks %s:\n%s", line, pattern, text)
		}
	}
	for _, line := range []string{line, line + " --json"} {
		local := s.succeeds(t, line)
		remote := s.ostor(line, "--aws-profile", "shop")
		if local != remote {
			t.Errorf("%s prints\n%s\nbut through the endpoint\n%s", line, local, remote)
		}
	}
}

// allow returns a policy that allows one action on all resources.
func allow(action string) string {
	return fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":%q,"Resource":"*"}]}`, action)
}

// managedPolicy describes a managed policy that allows one action on all resources.
func managedPolicy(name, action string) entity.Details {
	return entity.Details{Kind: entity.Policy, Name: name, Path: "/", Versions: entity.Versions{Default: 1, Last: 1,
		All: []entity.Version{{Number: 1, Document: entity.Document{Text: allow(action)}}}}}
}

// TestShowUserAccess checks that user show and account show print each kind of policy, group and
// trust.
func TestShowUserAccess(t *testing.T) {
	s := startServer(t)
	s.useProfile(t)
	shop := printed[admin.Who](t, s, "account create shop@example.com").ID

	// The customer has a user with a group, a boundary and an inline policy, and a role.
	s.inAccount(t, shop, func(tx *account.Tx) {
		reader := tx.Add(managedPolicy("reader", "s3:GetObject"))
		fence := tx.Add(managedPolicy("fence", "s3:Get*"))
		staff := tx.Add(entity.Details{Kind: entity.Group, Name: "staff", Path: "/", Attached: []entity.ID{reader.ID}})
		tx.Add(entity.Details{Kind: entity.User, Name: "web", Path: "/", Groups: []entity.ID{staff.ID},
			Boundary: fence.ID, Suspended: true,
			Inline: []entity.Inline{{Name: "own", Document: entity.Document{Text: allow("s3:PutObject")}}}})
		tx.Add(entity.Details{Kind: entity.Role, Name: "ci", Path: "/", Trust: entity.Trust{Seconds: 7200,
			Text: `{"Statement":[{"Effect":"Allow","Principal":{"AWS":"*"},"Action":"sts:AssumeRole"}]}`}})
	})

	// The operator adds policies for a key set, the account and an operator group, and a trust.
	file := filepath.Join(t.TempDir(), "policy.json")
	must.Succeed(t, os.WriteFile(file, []byte(allow("s3:List*")), 0o600))
	for _, line := range []string{
		"key create web --key-set app", "admin set-policy --who web -n app -f " + file,
		"admin set-policy -e shop@example.com -f " + file, "admin set-policy -g listers -f " + file,
		"admin join-group -g listers --who web", "admin add-trust -e shop@example.com --user admin@ostor.local",
	} {
		s.succeeds(t, line)
	}

	// statement matches the line that shows a policy's statement, below the policy's name.
	statement := func(action string) string { return `\n +\{"Effect":"Allow","Action":"` + action + `".*` }
	s.wantShown(t, "user show web", `ARN +arn:aws:iam::`+shop+`:user/web`, `disabled by +the account`,
		`group +staff, with reader`, `inline policy +own`+statement("s3:PutObject"),
		`attached policy +reader, through the group staff`+statement("s3:GetObject"),
		`boundary +fence`+statement(`s3:Get\*`), `operator group +listers`+statement(`s3:List\*`),
		`operator policy +limits the whole account`+statement(`s3:List\*`),
		`policy of key +\w{20}`+statement(`s3:List\*`))
	s.wantShown(t, "user show ci", `longest session +2h`, `trust policy +\{.*"sts:AssumeRole"\}`)
	s.wantShown(t, "account show shop@example.com", `group +staff, with reader`, `managed policy +fence`,
		`trusts +admin@ostor.local`, `operator policy +limits the whole account`)
	s.succeeds(t, "user disable web")
	s.wantShown(t, "user show web", `disabled by +the operator`)
}

// configure sends a PUT of doc to target, signed with the keys of the profile "shop". It stops the
// test if the request fails.
func configure(t *testing.T, target, doc string) {
	t.Helper()
	const urlOfProfile = ""
	c, err := openEndpoint(t.Context(), urlOfProfile, "shop")
	must.Succeed(t, err)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, target, strings.NewReader(doc))
	must.Succeed(t, err)
	sum := md5.Sum([]byte(doc))
	r.Header.Set("Content-MD5", base64.StdEncoding.EncodeToString(sum[:]))
	reply, err := c.do(r)
	must.Succeed(t, err)
	defer func() { _ = reply.Body.Close() }()
	if text, _ := io.ReadAll(reply.Body); reply.StatusCode >= http.StatusMultipleChoices {
		t.Fatalf("%s: %s", target, text)
	}
}

// TestShowBucketAccess checks that bucket show prints each setting of a bucket, and no secrets.
func TestShowBucketAccess(t *testing.T) {
	s := startServer(t)
	s.useProfile(t)
	s.succeeds(t, "bucket create site --versioning --account admin")
	s.succeeds(t, "bucket create copy --versioning --account admin")
	s.wantShown(t, "bucket show site", `access +private.*`, `block public access +off`, `encryption +none`,
		`policy +none`)

	// Allow replication to a server on this machine.
	s.request(t, "PATCH "+admin.Prefix+`/settings {"ostor.local_replication.enabled":"1"}`)
	// Restart, so that the setting applies at once.
	s.restart(t)

	// Set up a replication target and a webhook, both with secrets. Then turn on every setting.
	other := startServer(t)
	const objectLock = true // it turns on versioning, which replication needs
	must.Succeed(t, other.client(other.AccessKey, other.SecretKey).CreateBucket(t.Context(), "far", objectLock))
	hook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer hook.Close()
	configure(t, admin.Prefix+"/buckets/site/replication-target", fmt.Sprintf(
		`{"bucket":"far","endpoint":%q,"accessKey":%q,"secretKey":%q}`,
		other.Endpoint, other.AccessKey, other.SecretKey))
	configure(t, admin.Prefix+"/targets/hook", fmt.Sprintf(`{"url":%q}`, hook.URL+"/a-token"))
	for _, setting := range [][2]string{
		{"policy", `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",` +
			`"Resource":"arn:aws:s3:::site/*"}]}`},
		{"object-lock", `<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule>` +
			`<DefaultRetention><Mode>GOVERNANCE</Mode><Days>3</Days></DefaultRetention></Rule>` +
			`</ObjectLockConfiguration>`},
		{"encryption", `<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>` +
			`AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>`},
		{"website", `<WebsiteConfiguration><IndexDocument><Suffix>i.html</Suffix></IndexDocument>` +
			`</WebsiteConfiguration>`},
		{"cors", `<CORSConfiguration><CORSRule><AllowedOrigin>https://a.example</AllowedOrigin>` +
			`<AllowedMethod>GET</AllowedMethod></CORSRule></CORSConfiguration>`},
		{"logging", `<BucketLoggingStatus><LoggingEnabled><TargetBucket>copy</TargetBucket>` +
			`<TargetPrefix>logs/</TargetPrefix></LoggingEnabled></BucketLoggingStatus>`},
		{"notification", `<NotificationConfiguration><TopicConfiguration><Topic>arn:aws:sns:::hook</Topic>` +
			`<Event>s3:ObjectCreated:*</Event></TopicConfiguration></NotificationConfiguration>`},
		{"replication", `<ReplicationConfiguration><Role>r</Role><Rule><Prefix>a/</Prefix><Status>Enabled</Status>` +
			`<Destination><Bucket>arn:aws:s3:::far</Bucket></Destination></Rule></ReplicationConfiguration>`},
		{"lifecycle", `<LifecycleConfiguration><Rule><ID>old</ID><Prefix></Prefix><Status>Enabled</Status>` +
			`<Expiration><Days>9</Days></Expiration></Rule></LifecycleConfiguration>`},
		{"ownershipControls", `<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule>` +
			`</OwnershipControls>`},
	} {
		configure(t, "/site?"+setting[0], setting[1])
	}
	s.wantShown(t, "bucket show site", `access +public.*`, `policy +\{.*"Principal":"\*".*`,
		`default retention +GOVERNANCE for 3 days`, `encryption +SSE-S3`, `website +index i.html`,
		`CORS +GET from https://a.example`, `access logs +to s3://copy/logs/`, `lifecycle +.*"days":9.*`,
		`events +s3:ObjectCreated:\* to arn:aws:sns:::hook`, `ownership +BucketOwnerEnforced.*`,
		`replication +to s3://far, at `+other.Endpoint+`, prefix a/`)
	shown := s.succeeds(t, "bucket show site --json")
	for _, secret := range []string{"a-token", other.AccessKey, other.SecretKey, "Secret"} {
		if strings.Contains(shown, secret) {
			t.Errorf("the reply has %s: %s", secret, shown)
		}
	}

	// Block Public Access makes the bucket private again, although its policy is still public.
	configure(t, "/site?publicAccessBlock", `<PublicAccessBlockConfiguration><RestrictPublicBuckets>true`+
		`</RestrictPublicBuckets></PublicAccessBlockConfiguration>`)
	s.wantShown(t, "bucket show site", `access +private.*`, `block public access +RestrictPublicBuckets`)
}
