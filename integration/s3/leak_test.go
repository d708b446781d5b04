package s3

import (
	"bytes"
	"fmt"
	"io"
	"net/http/httptrace"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"ostor/gateway"
	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testgateway"
	"ostor/internal/testkit/testhttp"
)

// callWith signs a request with keys for a service ("s3", "iam" or "sts"), and sends it.
func (s *site) callWith(keys aws.Credentials, service string, a ask) answer {
	s.t.Helper()
	r := s.request(a)
	r.Header.Set("X-Amz-Content-Sha256", hashOf(a.body))
	must.Succeed(s.t, signer().SignHTTP(s.t.Context(), keys, r, hashOf(a.body), service, "us-east-1", time.Now()))
	return s.send(r)
}

// callIAM calls an action of IAM, signed with keys. The reply must have the given status. fields
// are the parameters, as pairs of name and value.
func (s *site) callIAM(keys aws.Credentials, status int, action string, fields ...string) answer {
	s.t.Helper()
	form := url.Values{"Action": {action}, "Version": {"2010-05-08"}}
	for pair := range slices.Chunk(fields, 2) {
		form.Set(pair[0], pair[1])
	}
	got := s.callWith(keys, "iam", ask{method: "POST", target: "/", body: form.Encode(),
		header: []string{"Content-Type: application/x-www-form-urlencoded"}})
	if got.status != status {
		s.t.Fatalf("%s: got %d, want %d\n%s", action, got.status, status, got.body)
	}
	return got
}

// keysIn returns the key pair in a reply to CreateAccessKey.
func keysIn(a answer) aws.Credentials {
	return aws.Credentials{AccessKeyID: a.between("AccessKeyId"), SecretAccessKey: a.between("SecretAccessKey")}
}

// assume returns temporary keys for the role with the given ARN.
func (s *site) assume(keys aws.Credentials, role string) aws.Credentials {
	s.t.Helper()
	out, err := s.sts(keys.AccessKeyID, keys.SecretAccessKey, "").AssumeRole(s.t.Context(),
		&sts.AssumeRoleInput{RoleArn: &role, RoleSessionName: aws.String("work")})
	must.Succeed(s.t, err)
	c := out.Credentials
	return aws.Credentials{AccessKeyID: *c.AccessKeyId, SecretAccessKey: *c.SecretAccessKey,
		SessionToken: *c.SessionToken}
}

const allowAll = `{"Statement":[{"Effect":"Allow","Action":"*","Resource":"*"}]}`

// makeRole makes a role of alice that may do everything, and returns its ARN.
func (s *site) makeRole(keys aws.Credentials, name string) string {
	s.t.Helper()
	trust := `{"Statement":[{"Effect":"Allow","Action":"sts:AssumeRole","Principal":{"AWS":"arn:aws:iam::` +
		s.alice.ID.String() + `:root"}}]}`
	arn := s.callIAM(keys, 200, "CreateRole", "RoleName", name, "AssumeRolePolicyDocument", trust).between("Arn")
	s.callIAM(keys, 200, "PutRolePolicy", "RoleName", name, "PolicyName", "all", "PolicyDocument", allowAll)
	return arn
}

// disableKey disables the first access key of u through the management API, or enables it again.
func (s *site) disableKey(u *account.User, disabled bool) {
	s.t.Helper()
	manage[any](s, 204, "PATCH", "/users/"+u.ID.String()+"/keys/"+u.Keys[0].AccessKey,
		fmt.Sprintf(`{"disabled":%t}`, disabled))
}

// TestDisabledKeyStopsEverywhere disables a key through one gateway. Another gateway must then
// refuse the key, and the sessions, forms and presigned URLs that were made with it.
func TestDisabledKeyStopsEverywhere(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: "x"})

	// A second gateway has its own cache of accounts. The test can put that cache's clock ahead.
	var ahead atomic.Int64
	accounts, err := testgateway.Accounts(s.topology, func() time.Time {
		return time.Now().Add(time.Duration(ahead.Load()))
	})
	must.Succeed(t, err)
	other := *s
	other.accounts = accounts
	far := other.with(gateway.Options{})

	// Use alice's key to obtain every other kind of credential.
	leaked := credentials(&s.alice)
	second := keysIn(s.callIAM(leaked, 200, "CreateAccessKey"))
	ofRole := s.assume(leaked, s.makeRole(leaked, "admin"))
	session, err := s.stsOf(&s.alice).GetSessionToken(t.Context(), &sts.GetSessionTokenInput{})
	must.Succeed(t, err)
	in := &s3.GetObjectInput{Bucket: aws.String("box"), Key: aws.String("a")}
	presigned, err := s3.NewPresignClient(far.aws()).PresignGetObject(t.Context(), in)
	must.Succeed(t, err)
	get := func(keys aws.Credentials) func() int {
		return func() int { return far.callWith(keys, "s3", ask{method: "GET", target: "/box/a"}).status }
	}
	ways := map[string]func() int{
		"key": get(leaked), "second key": get(second), "role": get(ofRole),
		"session": get(aws.Credentials{AccessKeyID: *session.Credentials.AccessKeyId,
			SecretAccessKey: *session.Credentials.SecretAccessKey, SessionToken: *session.Credentials.SessionToken}),
		"form": func() int { return far.do(s.goodForm("V4", &s.alice).ask("/box")).status },
		"URL": func() int {
			reply, err := testhttp.Client.Get(presigned.URL) //nolint:noctx // a URL for people
			must.Succeed(t, err)
			_ = reply.Body.Close()
			return reply.StatusCode
		},
	}
	// onlyWorks lets the second gateway's cache expire. Then it tries each way to use the key. The
	// ways that are named in working must succeed, and all others must be refused.
	onlyWorks := func(when string, working ...string) {
		t.Helper()
		ahead.Add(int64(account.MaxTTL))
		for name, try := range ways {
			status := try()
			asExpected := status == 403
			if slices.Contains(working, name) {
				asExpected = status < 300
			}
			if !asExpected {
				t.Errorf("%s, the %s gets status %d", when, name, status)
			}
		}
	}
	onlyWorks("at first", "key", "second key", "role", "session", "form", "URL")
	events := far.listenTo("/box"+allEvents, nil)

	// Disabling the key also ends its stream of events. The customer can neither enable nor delete
	// a key that the operator has disabled.
	const disabled, enabled = true, false
	s.disableKey(&s.alice, disabled)
	onlyWorks("after disabling", "second key")
	events.want("InvalidAccessKeyId", "unexpected EOF")
	s.callIAM(second, 400, "UpdateAccessKey", "AccessKeyId", leaked.AccessKeyID, "Status", "Active")
	s.callIAM(second, 400, "DeleteAccessKey", "AccessKeyId", leaked.AccessKeyID)
	onlyWorks("after the customer's attempts", "second key")

	// Temporary keys stay invalid when the key is enabled again.
	s.disableKey(&s.alice, enabled)
	onlyWorks("after enabling", "key", "second key", "form", "URL")
}

// endless is a body that goes on until done is closed.
type endless struct{ done <-chan struct{} }

// Read returns up to 8 KiB every 10 ms, so that the upload is slow. It fails once done is closed.
func (e endless) Read(p []byte) (int, error) {
	select {
	case <-e.done:
		return 0, io.ErrClosedPipe
	case <-time.After(10 * time.Millisecond):
		return copy(p, bytes.Repeat([]byte("x"), 8<<10)), nil
	}
}

func TestDisabledKeyEndsTransfers(t *testing.T) {
	t.Parallel()
	checkTransfersEnd(t, func(s *site) { s.disableKey(&s.alice, true) })
}

func TestDisabledAccountEndsTransfers(t *testing.T) {
	t.Parallel()
	checkTransfersEnd(t, func(s *site) {
		manage[any](s, 200, "PATCH", "/users/"+s.alice.ID.String(), `{"disabled":true}`)
	})
}

// checkTransfersEnd locks alice out during an upload and a download, and checks that the gateway
// aborts both.
func checkTransfersEnd(t *testing.T, lockOut func(*site)) {
	s := newSite(t, 1, 1)
	s.bucket("box")
	const size = 64 << 20 // more than fits into the buffers of a connection
	s.want(200, "", ask{method: "PUT", target: "/box/big", body: strings.Repeat("x", size)})
	// Start a download, but do not read it yet.
	download, err := transport.RoundTrip(s.signed(ask{method: "GET", target: "/box/big"}))
	must.Succeed(t, err)
	defer download.Body.Close()

	// Start a slow upload of 1 GiB. "100 Continue" shows that the gateway has begun to read it.
	begun := make(chan struct{})
	r := s.request(ask{method: "PUT", target: "/box/slow",
		header: []string{"X-Amz-Content-Sha256: UNSIGNED-PAYLOAD", "Expect: 100-continue"}})
	r.ContentLength = 1 << 30
	r.GetBody = nil
	r.Body = io.NopCloser(endless{t.Context().Done()})
	must.Succeed(t, signer().SignHTTP(t.Context(), credentials(&s.alice), r, "UNSIGNED-PAYLOAD", "s3", "us-east-1",
		time.Now()))
	r = r.WithContext(httptrace.WithClientTrace(t.Context(),
		&httptrace.ClientTrace{Got100Continue: func() { close(begun) }}))
	ended := make(chan int, 1)
	go func() {
		reply, err := transport.RoundTrip(r)
		if err != nil {
			ended <- 0 // the gateway has closed the connection
			return
		}
		_ = reply.Body.Close()
		ended <- reply.StatusCode
	}()
	<-begun

	lockOut(s)
	select {
	case status := <-ended:
		if status == 200 {
			t.Error("the upload has succeeded")
		}
	case <-time.After(2 * time.Minute):
		t.Error("the upload goes on")
	}
	if n, err := io.Copy(io.Discard, download.Body); err == nil || n >= size {
		t.Errorf("the download got %d bytes, and %v", n, err)
	}
}

// TestAuditHidesUnknownKeys sends a secret key wherever an access key belongs. The audit log must
// show only its first four characters.
func TestAuditHidesUnknownKeys(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	keys := credentials(&s.root)
	secret := keys.SecretAccessKey
	path := "/users/" + s.alice.ID.String() + "/keys/"
	// The secret is sent as the access key of a signature, and in the paths of a refused and of a
	// failed request. Each of the three gets an entry.
	s.callWith(aws.Credentials{AccessKeyID: secret, SecretAccessKey: keys.AccessKeyID}, "s3",
		ask{method: "GET", target: admin.Prefix + "/users"})
	s.do(ask{method: "DELETE", target: admin.Prefix + path + secret})
	manage[any](s, 404, "PATCH", path+secret, `{"disabled":true}`)
	page, got := manage[admin.AuditPage](s, 200, "GET", "/audit", "")
	if len(page.Entries) != 3 || strings.Contains(got.body, secret) || strings.Count(got.body, secret[:4]+"...") != 3 {
		t.Errorf("the audit log has %s", got.body)
	}
}

// leftBy returns the leftovers of an access key: the changes that were made with it and are still
// in effect. Each is a line such as "made user ann membership staff". The lines are sorted.
func (s *site) leftBy(key string) (lines []string) {
	s.t.Helper()
	found, _ := manage[admin.Leftovers](s, 200, "GET", "/keys/"+key+"/leftovers", "")
	for _, l := range found.Items {
		// The name of a new key is random, so the line names its owner instead.
		if l.Kind == "key" {
			l.Name = l.Owner
		}
		lines = append(lines, strings.Join(strings.Fields(l.Change+" "+l.Kind+" "+l.Name+" "+l.Part+" "+l.Item), " "))
	}
	// The site has no access log, which must be the only warning.
	if len(found.Warnings) != 1 || !strings.Contains(found.Warnings[0], "No access log") {
		s.t.Errorf("warnings: %q", found.Warnings)
	}
	slices.Sort(lines)
	return lines
}

// wantLeft checks that the changes that were made with an access key, and are still in effect, are
// exactly those in want. See leftBy for their form.
func (s *site) wantLeft(key string, want ...string) {
	s.t.Helper()
	slices.Sort(want)
	if got := s.leftBy(key); !slices.Equal(got, want) {
		s.t.Errorf("the key has left\n%s\n\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

// TestLeftoversOfCustomersKey makes changes with a leaked key, with the key of a user that it
// creates, and with a role that this user assumes. The management API must list all of them as
// leftovers of the leaked key, that is, as its changes that are still in effect.
func TestLeftoversOfCustomersKey(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	owner := credentials(&s.alice)
	s.bucket("box")
	put := func(keys aws.Credentials, method, target, body string, header ...string) {
		t.Helper()
		header = append(header, md5Header(body))
		got := s.callWith(keys, "s3", ask{method: method, target: target, body: body, header: header})
		if got.status > 204 {
			t.Fatalf("%s %s: %s", method, target, got.body)
		}
	}

	// The owner's own changes must not be listed.
	const block = `<PublicAccessBlockConfiguration><BlockPublicPolicy>true</BlockPublicPolicy>` +
		`</PublicAccessBlockConfiguration>`
	put(owner, "PUT", "/box?publicAccessBlock", block)
	s.callIAM(owner, 200, "CreateUser", "UserName", "ann")
	s.callIAM(owner, 200, "CreateGroup", "GroupName", "staff")
	leaked := keysIn(s.callIAM(owner, 200, "CreateAccessKey"))
	s.wantLeft(leaked.AccessKeyID)

	// The thief uses the leaked key, the key of a new user, and a new role.
	s.callIAM(leaked, 200, "CreateUser", "UserName", "backup")
	s.callIAM(leaked, 200, "PutUserPolicy", "UserName", "backup", "PolicyName", "all", "PolicyDocument", allowAll)
	ofUser := keysIn(s.callIAM(leaked, 200, "CreateAccessKey", "UserName", "backup"))
	ofRole := s.assume(ofUser, s.makeRole(ofUser, "sync"))
	const readOnly = "arn:aws:iam::aws:policy/AmazonS3ReadOnlyAccess"
	s.callIAM(ofUser, 200, "AttachUserPolicy", "UserName", "ann", "PolicyArn", readOnly)
	s.callIAM(ofUser, 200, "AddUserToGroup", "UserName", "ann", "GroupName", "staff")
	s.callIAM(ofUser, 200, "CreatePolicy", "PolicyName", "wide", "PolicyDocument", allowAll)
	s.callIAM(ofUser, 200, "CreateOpenIDConnectProvider", "Url", "https://id.example.com", "ClientIDList.member.1", "a")
	put(ofRole, "DELETE", "/box?publicAccessBlock", "")
	put(ofRole, "PUT", "/box?acl", "", "X-Amz-Acl: public-read")
	put(ofRole, "PUT", "/box?policy", `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:GetObject",`+
		`"Resource":"arn:aws:s3:::box/*"}]}`)
	put(ofRole, "PUT", "/box?lifecycle", `<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status>`+
		`<Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>`)
	put(ofRole, "PUT", "/open", "", "X-Amz-Acl: public-read-write")
	put(owner, "PUT", "/box?versioning", `<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>`)
	stays := []string{"made role sync", "made policy wide", "made oidc-provider id.example.com", "made bucket open",
		"made user ann membership staff", "made bucket box lifecycle", "made bucket box acl", "made user backup"}
	s.wantLeft(leaked.AccessKeyID, append([]string{"made key alice@example.com/backup", "made bucket box policy",
		"made user ann attached-policy " + readOnly, "removed bucket box public-access-block"}, stays...)...)

	// The audit log links a change by the role to the key that has assumed the role.
	page, _ := manage[admin.AuditPage](s, 200, "GET", "/audit?action=PutBucketAcl&key="+ofUser.AccessKeyID, "")
	if e := page.Entries; len(e) != 1 || e[0].AccessKey != ofRole.AccessKeyID || e[0].ParentKey != ofUser.AccessKeyID {
		t.Errorf("the audit log has %+v", e)
	}

	// A change that is undone leaves the list. The other changes stay in it, even after the keys
	// are deleted.
	path := "/users/" + s.alice.ID.String() + "/keys/" + leaked.AccessKeyID
	manage[admin.Key](s, 201, "POST", path+"/reissue", "{}")
	s.callIAM(owner, 200, "DeleteAccessKey", "UserName", "backup", "AccessKeyId", ofUser.AccessKeyID)
	s.callIAM(owner, 200, "DetachUserPolicy", "UserName", "ann", "PolicyArn", readOnly)
	put(owner, "DELETE", "/box?policy", "")
	put(owner, "PUT", "/box?publicAccessBlock", block)
	s.wantLeft(leaked.AccessKeyID, stays...)

	// The history of the user's deleted key shows who has created it and who has deleted it.
	h, _ := manage[admin.KeyHistory](s, 200, "GET", "/keys/"+ofUser.AccessKeyID+"/history", "")
	if h.Holder.String() != "alice@example.com/backup" || h.Created.AccessKey != leaked.AccessKeyID ||
		h.Deleted.By != "alice@example.com" {
		t.Errorf("the history is %+v, %+v, %+v", h.Holder, h.Created, h.Deleted)
	}
}

// TestLeftoversOfOperatorsKey makes changes with an operator's leaked key, through the JSON API and
// the older ?ostor- API. The management API must list all of them as leftovers of that key, that
// is, as its changes that are still in effect.
func TestLeftoversOfOperatorsKey(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	bob := "/users/" + s.bob.ID.String()
	manage[any](s, 201, "POST", bob+"/keys", `{"accessKey":"bobs-key","secretKey":"first-secret"}`)
	// The function manage always signs as the site's root. So the thief gets a copy of the site,
	// whose root is the account with the leaked key.
	thief := *s
	thief.root = *s.newUser("stolen@example.com", `,"system":true`)
	key := thief.root.Keys[0].AccessKey

	thief.want(200, "", ask{method: "PUT", target: "/?ostor-users&emailAddress=new%40example.com", who: &thief.root})
	manage[any](&thief, 204, "PUT", bob+"/keys/bobs-key", `{"secretKey":"other-secret"}`)
	manage[any](&thief, 200, "PATCH", bob, `{"trusts":[{"user":"`+s.carol.ID.String()+`"}]}`)
	manage[any](&thief, 200, "PATCH", "/buckets/box", `{"owner":"`+s.carol.ID.String()+`"}`)
	manage[any](&thief, 200, "PATCH", "/settings", `{"ostor.default_cors.enabled":0}`)
	manage[any](&thief, 200, "PUT", "/targets/out", `{"url":"https://events.example.com/"}`)
	thief.allow("/groups/all", `"s3:*"`, "*")
	// The thief has replaced the secret of bob's key, so what that key does counts too.
	s.callIAM(aws.Credentials{AccessKeyID: "bobs-key", SecretAccessKey: "other-secret"}, 200, "CreateUser",
		"UserName", "hidden")
	s.wantLeft(key, "made account new@example.com", "made key new@example.com", "changed key bob@example.com secret",
		"made account bob@example.com trusts", "changed bucket box owner", "changed setting ostor.default_cors.enabled",
		"made target out", "made operator-group all", "made user hidden")

	later := url.QueryEscape(time.Now().Add(time.Hour).Format(time.RFC3339))
	found, _ := manage[admin.Leftovers](s, 200, "GET", "/keys/"+key+"/leftovers?from="+later, "")
	if len(found.Items) > 0 {
		t.Errorf("since a later time: %+v", found.Items)
	}
}
