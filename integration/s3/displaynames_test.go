package s3

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/aws-sdk-go-v2/service/sts"

	"ostor/gateway/admin"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// TestAddressNeedsOwnKey checks that a reply has the account's email address as the display name
// only if an unrestricted access key of that account has signed the request. Credentials that are
// given to other people, such as presigned URLs and temporary keys, show the account's id instead.
func TestAddressNeedsOwnKey(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	ctx := t.Context()
	id := s.alice.ID.String()
	s.bucket("box")
	s.want(200, "", ask{method: "PUT", target: "/box/a", body: "x"})
	session, err := s.stsOf(&s.alice).GetSessionToken(ctx, &sts.GetSessionTokenInput{})
	must.Succeed(t, err)
	temporary := session.Credentials
	iamUser := s.newUser("member@example.com", `,"owner":"`+id+`"`)
	s.allow("/users/"+iamUser.ID.String(), `"s3:*"`, "*")
	clientWith := func(key, secret string) *s3.Client { return s.s3With(&key, &secret, new("")) }
	// keySetClient gives alice a key set with these JSON fields, and returns a client with its key.
	keySetClient := func(fields string) *s3.Client {
		a, _ := manage[admin.Account](s, 201, "POST", "/users/"+id+"/accounts", "{"+fields+"}")
		return clientWith(a.Keys[0].AccessKey, a.Keys[0].SecretKey)
	}
	const policy = `{"Statement":[{"Effect":"Allow","Action":"s3:*","Resource":"*"}]}`
	// The labels complete the words "a key". An "account" here is a key set, and a "member" is an
	// IAM user.
	for _, tc := range []struct {
		key    string
		client *s3.Client
		want   string
	}{
		{"of the user", s.aws(), s.alice.Email},
		{"of an account", keySetClient(`"name":"full"`), s.alice.Email},
		{"with a policy", keySetClient(`"name":"limited","policy":` + policy), id},
		{"of a member", clientWith(iamUser.Keys[0].AccessKey, iamUser.Keys[0].Secret), id},
		{"of a session", s.s3With(temporary.AccessKeyId, temporary.SecretAccessKey, temporary.SessionToken), id},
	} {
		out, err := tc.client.ListBuckets(ctx, &s3.ListBucketsInput{})
		must.Succeed(t, err)
		if got := aws.ToString(out.Owner.DisplayName); got != tc.want {
			t.Errorf("a key %s sees the display name %q, want %q", tc.key, got, tc.want)
		}
	}

	// A presigned URL shows the id, although alice's own key has signed it.
	list := s.request(ask{method: "GET", target: "/box?X-Amz-Expires=600"})
	url, _, err := signer().PresignHTTP(ctx, credentials(&s.alice), list, "UNSIGNED-PAYLOAD", "s3", "us-east-1",
		time.Now())
	must.Succeed(t, err)
	resp, err := testhttp.Client.Get(url)
	must.Succeed(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	must.Succeed(t, err)
	if !strings.Contains(string(body), "<DisplayName>"+id+"<") {
		t.Errorf("a presigned URL shows %s", body)
	}
}

// TestGrantToAddress uses the SDK to grant access to an email address. The grant must stay readable
// after the grantee is deleted.
func TestGrantToAddress(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	ctx := t.Context()
	client := s.aws()
	box := new("box")
	s.bucket("box")
	friend := s.newUser("friend@example.com", "")
	s.newUser("member@example.com", `,"owner":"`+s.bob.ID.String()+`"`)
	grant := func(address string) error {
		_, err := client.PutBucketAcl(ctx, &s3.PutBucketAclInput{Bucket: box,
			AccessControlPolicy: &types.AccessControlPolicy{Owner: &types.Owner{ID: new(s.alice.ID.String())},
				Grants: []types.Grant{{Permission: types.PermissionRead,
					Grantee: &types.Grantee{Type: types.TypeAmazonCustomerByEmail, EmailAddress: &address}}}}})
		return err
	}
	// wantDisplayName checks that the grant names friend by id, with this display name.
	wantDisplayName := func(name string) {
		t.Helper()
		out, err := client.GetBucketAcl(ctx, &s3.GetBucketAclInput{Bucket: box})
		must.Succeed(t, err)
		g := out.Grants[0].Grantee
		id := friend.ID.String()
		if g.Type != types.TypeCanonicalUser || *g.ID != id || aws.ToString(g.DisplayName) != name ||
			g.EmailAddress != nil {
			t.Errorf("the grantee is %s %s with the name %q", g.Type, *g.ID, aws.ToString(g.DisplayName))
		}
	}

	// Only the address of an account can get a grant, not that of an IAM user. Case is ignored.
	wantCode(t, "a member", grant("member@example.com"), "UnresolvableGrantByEmailAddress")
	wantCode(t, "another spelling", grant("Friend@Example.com"), "")
	s.want(200, "", ask{method: "GET", target: "/box", who: friend})
	wantDisplayName(friend.Email)

	manage[any](s, 204, "DELETE", "/users/"+friend.ID.String(), "")
	wantDisplayName(friend.ID.String())
	wantCode(t, "a deleted user", grant(friend.Email), "UnresolvableGrantByEmailAddress")
}

// TestGranteeAddressForUsers checks that an IAM user sees the email address in a grant only if
// they may revoke the grant.
func TestGranteeAddressForUsers(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, 1)
	grant := []string{"X-Amz-Grant-Read: emailAddress=" + s.bob.Email,
		"X-Amz-Grant-Full-Control: id=" + s.alice.ID.String()}
	s.want(200, "", ask{method: "PUT", target: "/box", header: grant})
	s.want(200, "", ask{method: "PUT", target: "/box/a", header: grant})
	for name, actions := range map[string]string{"reader": `"s3:Get*"`, "manager": `"s3:*"`} {
		iamUser := s.newUser(name+"@example.com", `,"owner":"`+s.alice.ID.String()+`"`)
		s.allow("/users/"+iamUser.ID.String(), actions, "*")
		for _, target := range []string{"/box?acl", "/box/a?acl"} {
			got := s.want(200, "", ask{method: "GET", target: target, who: iamUser})
			if strings.Contains(got.body, s.bob.Email) != (name == "manager") {
				t.Errorf("the %s gets for %s: %s", name, target, got.body)
			}
		}
	}
}
