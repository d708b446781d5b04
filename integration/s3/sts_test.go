package s3

import (
	"crypto/rand"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awscredentials "github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go"
	"github.com/minio/minio-go/v7"
	miniocredentials "github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/oauth2-proxy/mockoidc"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// sts returns a client of the Security Token Service with static keys.
func (s *site) sts(accessKey, secret, token string) *sts.Client {
	return sts.New(sts.Options{BaseEndpoint: aws.String(s.gateway.URL), Region: "us-east-1", RetryMaxAttempts: 1,
		Credentials: awscredentials.NewStaticCredentialsProvider(accessKey, secret, token)})
}

// stsOf returns a client of the Security Token Service that signs with the first key of u.
func (s *site) stsOf(u *account.User) *sts.Client {
	const noToken = ""
	return s.sts(u.Keys[0].AccessKey, u.Keys[0].Secret, noToken)
}

// s3With returns an S3 client with temporary keys.
func (s *site) s3With(accessKey, secret, token *string) *s3.Client {
	return s.aws(func(o *s3.Options) {
		o.Credentials = awscredentials.NewStaticCredentialsProvider(*accessKey, *secret, *token)
	})
}

// wantCode checks the code of an error from the AWS SDK. The code "" means that there must be no
// error.
func wantCode(t *testing.T, what string, err error, code string) {
	t.Helper()
	var e smithy.APIError
	got := ""
	if errors.As(err, &e) {
		got = e.ErrorCode()
	}
	unexpectedError := code == "" && err != nil
	if got != code || unexpectedError {
		t.Errorf("%s: got %v, want %q", what, err, code)
	}
}

// TestSessionToken uses temporary keys with the AWS SDK, in headers, presigned URLs and forms.
func TestSessionToken(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	ctx := t.Context()
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: "x"})
	client := s.stsOf(&s.alice)
	who, err := client.GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	must.Succeed(t, err)
	if id := s.alice.ID.String(); *who.Account != id || *who.UserId != id || *who.Arn != "arn:aws:iam::"+id+":root" {
		t.Errorf("alice is %v", who)
	}

	// Temporary keys for 15 minutes can sign a request, a presigned URL and a form.
	out, err := client.GetSessionToken(ctx, &sts.GetSessionTokenInput{DurationSeconds: aws.Int32(900)})
	must.Succeed(t, err)
	c := out.Credentials
	if left := time.Until(*c.Expiration); left < 14*time.Minute || left > 15*time.Minute {
		t.Errorf("the keys expire in %v", left)
	}
	temporary := s.s3With(c.AccessKeyId, c.SecretAccessKey, c.SessionToken)
	in := &s3.GetObjectInput{Bucket: aws.String("box"), Key: aws.String("a")}
	_, err = temporary.GetObject(ctx, in)
	wantCode(t, "temporary keys", err, "")
	presigned, err := s3.NewPresignClient(temporary).PresignGetObject(ctx, in)
	must.Succeed(t, err)
	reply, err := testhttp.Client.Get(presigned.URL) //nolint:noctx // a URL for people
	must.Succeed(t, err)
	_ = reply.Body.Close()
	if reply.StatusCode != 200 {
		t.Errorf("presigned URL: %d", reply.StatusCode)
	}
	mc, err := minio.New(strings.TrimPrefix(s.gateway.URL, "http://"), &minio.Options{
		Creds: miniocredentials.NewStaticV4(*c.AccessKeyId, *c.SecretAccessKey, *c.SessionToken), Region: "us-east-1"})
	must.Succeed(t, err)
	policy := minio.NewPostPolicy()
	err = errors.Join(policy.SetBucket("box"), policy.SetKey("form"), policy.SetExpires(time.Now().Add(time.Hour)))
	must.Succeed(t, err)
	target, fields, err := mc.PresignedPostPolicy(ctx, policy)
	must.Succeed(t, err)
	f := form{file: "content"}
	for name, value := range fields {
		f.fields = append(f.fields, name, value)
	}
	s.want(204, "", f.ask(target.Path))

	// A session token works only with its own access key.
	other, err := client.GetSessionToken(ctx, &sts.GetSessionTokenInput{})
	must.Succeed(t, err)
	// The changed token is the right one with four characters replaced.
	for what, token := range map[string]string{"another token": *other.Credentials.SessionToken, "no token": "",
		"a changed token": (*c.SessionToken)[:40] + "AAAA" + (*c.SessionToken)[44:], "nonsense": "x"} {
		_, err := s.s3With(c.AccessKeyId, c.SecretAccessKey, &token).GetObject(ctx, in)
		code := "InvalidToken"
		if token == "" {
			code = "InvalidAccessKeyId"
		}
		wantCode(t, what, err, code)
	}
	wrong := "wrong"
	_, err = s.s3With(c.AccessKeyId, &wrong, c.SessionToken).GetObject(ctx, in)
	wantCode(t, "a wrong secret", err, "SignatureDoesNotMatch")

	// Temporary keys cannot get another session token, and cannot use the management API.
	inner := s.sts(*c.AccessKeyId, *c.SecretAccessKey, *c.SessionToken)
	_, err = inner.GetSessionToken(ctx, &sts.GetSessionTokenInput{})
	wantCode(t, "another session", err, "AccessDenied")
	root, err := s.stsOf(&s.root).GetSessionToken(ctx, &sts.GetSessionTokenInput{})
	must.Succeed(t, err)
	signed := s.request(ask{method: "GET", target: admin.Prefix + "/users"})
	signed.Header.Set("X-Amz-Content-Sha256", hashOf(""))
	must.Succeed(t, signer().SignHTTP(ctx, aws.Credentials{AccessKeyID: *root.Credentials.AccessKeyId,
		SecretAccessKey: *root.Credentials.SecretAccessKey, SessionToken: *root.Credentials.SessionToken}, signed,
		hashOf(""), "s3", "us-east-1", time.Now()))
	if got := s.send(signed); got.status != 403 {
		t.Errorf("management with temporary keys: %d", got.status)
	}

	// Temporary keys stop working when the key that created them is revoked.
	must.Succeed(t, s.accounts.RevokeKey(ctx, s.alice.ID, s.alice.Keys[0].AccessKey))
	_, err = temporary.GetObject(ctx, in)
	wantCode(t, "after the key was revoked", err, "InvalidAccessKeyId")
}

// TestAssumeRole lets users get temporary keys that act as an IAM user of another account. That IAM
// user serves as the role, and must trust the caller.
func TestAssumeRole(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	ctx := t.Context()
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: "x"})
	role := s.newUser("deploy@example.com", `,"owner":"`+s.alice.ID.String()+`"`)
	path := "/users/" + role.ID.String()
	s.allow(path, `"s3:*"`, "*")
	arn := aws.String("arn:aws:iam::" + s.alice.ID.String() + ":role/" + role.ID.String())
	in := &sts.AssumeRoleInput{RoleArn: arn, RoleSessionName: aws.String("test")}
	bob := s.stsOf(&s.bob)
	_, err := bob.AssumeRole(ctx, in)
	wantCode(t, "without trust", err, "AccessDenied")
	manage[any](s, 200, "PATCH", path, `{"trusts":[{"user":"`+s.bob.ID.String()+`"}]}`)
	_, err = s.stsOf(&s.carol).AssumeRole(ctx, in)
	wantCode(t, "another user", err, "AccessDenied")
	out, err := bob.AssumeRole(ctx, in)
	must.Succeed(t, err)
	get := &s3.GetObjectInput{Bucket: aws.String("box"), Key: aws.String("a")}
	remove := &s3.DeleteObjectInput{Bucket: aws.String("box"), Key: aws.String("a")}
	c := out.Credentials
	client := s.s3With(c.AccessKeyId, c.SecretAccessKey, c.SessionToken)
	_, err = client.GetObject(ctx, get)
	wantCode(t, "as the role", err, "")
	who, err := s.sts(*c.AccessKeyId, *c.SecretAccessKey, *c.SessionToken).
		GetCallerIdentity(ctx, &sts.GetCallerIdentityInput{})
	must.Succeed(t, err)
	if *who.Account != s.alice.ID.String() || *who.UserId != role.ID.String() {
		t.Errorf("the role is %v", who)
	}

	// A session policy can take rights away from the role, but never adds any.
	in.Policy = aws.String(`{"Statement":[{"Effect":"Allow","Action":"s3:GetObject","Resource":"*"}]}`)
	out, err = bob.AssumeRole(ctx, in)
	must.Succeed(t, err)
	c = out.Credentials
	limited := s.s3With(c.AccessKeyId, c.SecretAccessKey, c.SessionToken)
	_, err = limited.GetObject(ctx, get)
	wantCode(t, "allowed by both", err, "")
	_, err = limited.DeleteObject(ctx, remove)
	wantCode(t, "not in the policy of the keys", err, "AccessDenied")
	// Keys with a session policy cannot get rid of it by assuming the role again.
	_, err = s.sts(*c.AccessKeyId, *c.SecretAccessKey, *c.SessionToken).
		AssumeRole(ctx, &sts.AssumeRoleInput{RoleArn: arn, RoleSessionName: aws.String("test")})
	wantCode(t, "limited keys", err, "AccessDenied")
	s.allow(path, `"s3:ListBucket"`, "*")
	_, err = limited.GetObject(ctx, get)
	wantCode(t, "not in the policy of the role", err, "AccessDenied")

	// Invalid parameters are refused.
	for what, change := range map[string]func(in *sts.AssumeRoleInput){
		"a short time":    func(in *sts.AssumeRoleInput) { in.DurationSeconds = aws.Int32(10) },
		"a long time":     func(in *sts.AssumeRoleInput) { in.DurationSeconds = aws.Int32(50000) },
		"a role of AWS":   func(in *sts.AssumeRoleInput) { in.RoleArn = aws.String("arn:aws:iam::1234:role/x") },
		"a name":          func(in *sts.AssumeRoleInput) { in.RoleSessionName = aws.String("a b") },
		"a broken policy": func(in *sts.AssumeRoleInput) { in.Policy = aws.String("{") },
	} {
		bad := sts.AssumeRoleInput{RoleArn: arn, RoleSessionName: aws.String("test")}
		change(&bad)
		_, err := bob.AssumeRole(ctx, &bad)
		code := "ValidationError"
		if bad.Policy != nil {
			code = "MalformedPolicyDocument"
		}
		wantCode(t, what, err, code)
	}

	// The temporary keys stop working when the caller's key is revoked, or when the role is
	// disabled.
	carol := s.stsOf(&s.carol)
	manage[any](s, 200, "PATCH", path, `{"trusts":[{"user":"`+s.carol.ID.String()+`"}]}`)
	out, err = carol.AssumeRole(ctx, &sts.AssumeRoleInput{RoleArn: arn, RoleSessionName: aws.String("test")})
	must.Succeed(t, err)
	s.allow(path, `"s3:*"`, "*")
	c = out.Credentials
	ofCarol := s.s3With(c.AccessKeyId, c.SecretAccessKey, c.SessionToken)
	_, err = ofCarol.GetObject(ctx, get)
	wantCode(t, "as another caller", err, "")
	must.Succeed(t, s.accounts.RevokeKey(ctx, s.carol.ID, s.carol.Keys[0].AccessKey))
	_, err = ofCarol.GetObject(ctx, get)
	wantCode(t, "the caller's key was revoked", err, "InvalidAccessKeyId")
	manage[any](s, 200, "PATCH", path, `{"disabled":true}`)
	_, err = client.GetObject(ctx, get)
	wantCode(t, "a disabled role", err, "InvalidAccessKeyId")
}

// TestMinioSTS calls AssumeRole as clients of MinIO do: without naming a role. The temporary keys
// act as the caller, within the session policy.
func TestMinioSTS(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	s.bucket("box")
	creds, err := miniocredentials.NewSTSAssumeRole(s.gateway.URL, miniocredentials.STSAssumeRoleOptions{
		AccessKey: s.alice.Keys[0].AccessKey, SecretKey: s.alice.Keys[0].Secret, Location: "us-east-1",
		Policy: `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:PutObject"],` +
			`"Resource":["arn:aws:s3:::box/*"]}]}`})
	must.Succeed(t, err)
	client, err := minio.New(strings.TrimPrefix(s.gateway.URL, "http://"),
		&minio.Options{Creds: creds, Region: "us-east-1"})
	must.Succeed(t, err)
	_, err = client.PutObject(t.Context(), "box", "a", strings.NewReader("x"), 1, minio.PutObjectOptions{})
	must.Succeed(t, err)
	err = client.RemoveObject(t.Context(), "box", "a", minio.RemoveObjectOptions{})
	if minio.ToErrorResponse(err).Code != "AccessDenied" {
		t.Errorf("not allowed: %v", err)
	}
}

// provider runs an OpenID Connect provider with its own key, for the client "web".
func (s *site) provider() *mockoidc.MockOIDC {
	s.t.Helper()
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	must.Succeed(s.t, err)
	p, err := mockoidc.NewServer(key)
	must.Succeed(s.t, err)
	p.ClientID = "web"
	l, err := new(net.ListenConfig).Listen(s.t.Context(), "tcp", "127.0.0.1:0")
	must.Succeed(s.t, err)
	must.Succeed(s.t, p.Start(l, nil))
	s.t.Cleanup(func() { _ = p.Server.Close() })
	return p
}

// login signs a user in at an OpenID Connect provider with the authorization code flow, and returns
// the user's ID token.
func (s *site) login(p *mockoidc.MockOIDC, subject string) string {
	s.t.Helper()
	p.QueueUser(&mockoidc.MockUser{Subject: subject})

	// The provider answers with a redirect whose URL has the code. Do not follow it.
	client := &http.Client{Transport: testhttp.Transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }}
	page, err := client.PostForm(p.AuthorizationEndpoint(), url.Values{ //nolint:noctx // a test
		"client_id": {p.ClientID}, "redirect_uri": {"http://localhost/callback"}, "scope": {"openid profile email"},
		"response_type": {"code"}, "nonce": {"n"}, "state": {"s"}})
	must.Succeed(s.t, err)
	_ = page.Body.Close()
	back, err := page.Location()
	must.Succeed(s.t, err)

	// Exchange the code for the tokens.
	reply, err := client.PostForm(p.TokenEndpoint(), url.Values{ //nolint:noctx // a test
		"client_id": {p.ClientID}, "client_secret": {p.ClientSecret}, "grant_type": {"authorization_code"},
		"code": {back.Query().Get("code")}})
	must.Succeed(s.t, err)
	defer func() { _ = reply.Body.Close() }()
	var tokens struct {
		ID string `json:"id_token"`
	}
	if err := json.NewDecoder(reply.Body).Decode(&tokens); err != nil || tokens.ID == "" {
		s.t.Fatalf("no token for %s: %s, %v", subject, reply.Status, err)
	}
	return tokens.ID
}

// TestWebIdentity gets temporary keys with a token from a mock OpenID Connect provider.
// e2e.TestKubernetes does the same with a real issuer.
func TestWebIdentity(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	ctx := t.Context()
	s.bucket("box")
	trusted := s.provider()
	foreign := s.provider()
	issuer := trusted.Issuer()
	token := s.login(trusted, "id2")
	role := s.newUser("web@example.com", `,"owner":"`+s.alice.ID.String()+`"`)
	path := "/users/" + role.ID.String()
	s.allow(path, `"s3:*"`, "*")
	// trust makes the role trust the tokens of an issuer, for one audience and a pattern of
	// subjects.
	trust := func(issuer, audience, subject string) {
		t.Helper()
		manage[any](s, 200, "PATCH", path, `{"trusts":[{"issuer":"`+issuer+`","audience":"`+audience+
			`","claims":{"sub":"`+subject+`"}}]}`)
	}
	client := sts.New(sts.Options{BaseEndpoint: aws.String(s.gateway.URL), Region: "us-east-1", RetryMaxAttempts: 1})
	assume := func(token string) (*sts.AssumeRoleWithWebIdentityOutput, error) {
		return client.AssumeRoleWithWebIdentity(ctx, &sts.AssumeRoleWithWebIdentityInput{WebIdentityToken: &token,
			RoleArn:         aws.String("arn:aws:iam::" + s.alice.ID.String() + ":role/" + role.ID.String()),
			RoleSessionName: aws.String("me")})
	}
	_, err := assume(token)
	wantCode(t, "without trust", err, "AccessDenied")
	trust(issuer, "web", "id*")
	out, err := assume(token)
	must.Succeed(t, err)
	if *out.SubjectFromWebIdentityToken != "id2" || *out.Provider != issuer {
		t.Errorf("got %v", out)
	}
	c := out.Credentials
	_, err = s.s3With(c.AccessKeyId, c.SecretAccessKey, c.SessionToken).PutObject(ctx, &s3.PutObjectInput{
		Bucket: aws.String("box"), Key: aws.String("a"), Body: strings.NewReader("x")})
	wantCode(t, "with the keys", err, "")

	// A policy can use the token's subject as a variable.
	s.want(204, "", ask{method: "PUT", target: "/box?policy", body: `{"Version":"2012-10-17","Statement":{
		"Effect":"Deny","Principal":"*","Action":"s3:PutObject",
		"NotResource":"arn:aws:s3:::box/${` + strings.TrimPrefix(issuer, "http://") + `:sub}/*"}}`})
	for key, code := range map[string]string{"id2/a": "", "id1/a": "AccessDenied"} {
		_, err = s.s3With(c.AccessKeyId, c.SecretAccessKey, c.SessionToken).PutObject(ctx, &s3.PutObjectInput{
			Bucket: aws.String("box"), Key: &key, Body: strings.NewReader("x")})
		wantCode(t, key, err, code)
	}

	// The issuer that a role trusts may end in a slash that the token's issuer lacks. A token may
	// end in a newline, as it does if it was read from a file.
	trust(issuer+"/", "web", "id*")
	_, err = assume(token + "\n")
	wantCode(t, "a token from a file", err, "")

	// Some clients send the parameters in the query instead of a form.
	inQuery := "/?" + url.Values{"Version": {"2011-06-15"},
		"Action": {"AssumeRoleWithWebIdentity"}, "WebIdentityToken": {token}, "DurationSeconds": {"3600"},
		"Policy":  {`{"Statement":{"Effect":"Allow","Action":"s3:*","Resource":"*"}}`},
		"RoleArn": {"arn:aws:iam::" + s.alice.ID.String() + ":role/" + role.ID.String()}}.Encode()
	for _, method := range []string{"POST", "GET"} {
		got := s.want(200, "", ask{method: method, anonymous: true, target: inQuery})
		if got.between("SessionToken") == "" || got.header.Get("Cache-Control") != "no-store" {
			t.Errorf("%s with the fields in its query: %v %s", method, got.header, got.body)
		}
	}

	// Tokens of another provider, forged tokens, and tokens that the role's trust does not match
	// are refused.
	parts := strings.Split(token, ".")
	for what, bad := range map[string]string{
		"of another provider": s.login(foreign, "id2"),
		"another signature":   parts[0] + "." + parts[1] + "." + strings.Repeat("A", len(parts[2])),
	} {
		// The role does not trust the other provider, so its token is denied. The forged token is
		// invalid.
		code := "InvalidIdentityToken"
		if strings.HasPrefix(what, "of") {
			code = "AccessDenied"
		}
		_, err = assume(bad)
		wantCode(t, what, err, code)
	}
	_, err = assume("x")
	wantCode(t, "nonsense", err, "InvalidIdentityToken")
	trust(issuer, "web", "id1")
	_, err = assume(token)
	wantCode(t, "another subject", err, "AccessDenied")
	trust(issuer, "shop", "id*")
	_, err = assume(token)
	wantCode(t, "another audience", err, "InvalidIdentityToken")
	trust("http://127.0.0.1:1", "web", "id*")
	_, err = assume(token)
	wantCode(t, "another issuer", err, "AccessDenied")
}

// TestSTSErrors checks the errors for STS requests that no SDK would send, such as unsigned or
// malformed forms.
func TestSTSErrors(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	form := []string{"Content-Type: application/x-www-form-urlencoded"}
	for _, tc := range []struct {
		body, want string
		status     int
		header     []string
	}{
		{"Action=GetCallerIdentity", "<Code>MissingAuthenticationToken</Code>", 403, form},
		{"Action=AssumeRole", "<Code>MissingAuthenticationToken</Code>", 403, form},
		{"Action=AssumeRoleWithWebIdentity", "<Code>ValidationError</Code>", 400, form},
		{"Action=AssumeRoleWithWebIdentity&RoleArn=%zz", "The body is no form", 400, form},
		{strings.Repeat("x", 65<<10), "<Code>MaxMessageLengthExceeded</Code>", 400, form},
		// Without the content type of a form, the request does not go to STS.
		{"Action=GetCallerIdentity", "<Code>MethodNotAllowed</Code>", 405, nil},
	} {
		got := s.do(ask{method: "POST", target: "/", body: tc.body, header: tc.header, anonymous: true})
		if got.status != tc.status || !strings.Contains(got.body, tc.want) {
			t.Errorf("%.40s: %d %s", tc.body, got.status, got.body)
		}
	}
	// STS refuses a request that is signed for the service S3.
	got := s.do(ask{method: "POST", target: "/", body: "Action=GetCallerIdentity", header: form})
	if got.status != 400 || !strings.Contains(got.body, "service is wrong") {
		t.Errorf("signed for S3: %d %s", got.status, got.body)
	}
}
