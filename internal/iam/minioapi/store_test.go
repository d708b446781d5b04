package minioapi_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"ostor"
	"ostor/gateway/admin"
	"ostor/gateway/s3"
	"ostor/internal/iam/minioapi"
	"ostor/internal/s3client"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/storetest"
)

// secret is the secret key of all keys that the tests make.
const secret = "the-secret"

// client sends requests as mc's admin library does.
type client struct {
	t                       *testing.T
	endpoint, agent, region string
	keys                    s3client.Keys
}

// startStore starts a store, and returns a client of its system account.
func startStore(t *testing.T) client {
	t.Helper()
	c := storetest.Config(t)
	c.Region = "north"
	s, err := ostor.Start(t.Context(), ostor.Options{Dir: t.TempDir(), Config: &c})
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, s.Close()) })
	return client{t: t, endpoint: s.Endpoint, agent: "MinIO (linux; amd64) madmin-go/3.0.70",
		keys: s3client.Keys{AccessKey: s.AccessKey, SecretKey: s.SecretKey}}
}

// as returns a client that signs with another access key, and with the secret key of the tests.
func (c client) as(accessKey string) client {
	c.keys = s3client.Keys{AccessKey: accessKey, SecretKey: secret}
	return c
}

// s3 returns a client of S3 and the management API.
func (c client) s3() client {
	c.agent = "MinIO (linux; amd64) minio-go/v7.0.90"
	c.region = "north"
	return c
}

// newAccount makes a customer whose name is their access key, and returns their id.
func (c client) newAccount(name string) string {
	c.t.Helper()
	// The empty argument is the ETag, so the request has no condition.
	u, _, err := admin.Call[admin.User](c.t.Context(), c.s3().send, "POST", "/users", "",
		admin.NewUser{Email: name + "@example.com", Keys: []admin.NewKey{{AccessKey: name, SecretKey: secret}}})
	must.Succeed(c.t, err)
	return u.ID
}

// send signs a request, unless the client has no access key, and sends it to the store.
func (c client) send(r *http.Request) (*http.Response, error) {
	r.URL.Scheme, r.URL.Host, _ = strings.Cut(c.endpoint, "://")
	r.Header.Set("User-Agent", c.agent)
	if c.keys.AccessKey != "" {
		must.Succeed(c.t, s3client.Sign(r, c.keys, s3.UnsignedPayload, c.region, time.Now()))
	}
	return http.DefaultTransport.RoundTrip(r)
}

// callOf returns the name of the call in a request, such as "GET user-info".
func callOf(request string) string {
	name, _, _ := strings.Cut(strings.Join(strings.Fields(request)[:2], " "), "?")
	return name
}

// do sends a request that is written as "METHOD CALL BODY", and encrypts and decrypts as the call
// demands. A request "METHOD /PATH BODY" is sent as it is.
func (c client) do(request string) (status int, reply string) {
	c.t.Helper()
	method, rest, _ := strings.Cut(request, " ")
	path, body, _ := strings.Cut(rest, " ")
	var sealedBody, sealedReply bool
	if path[0] != '/' {
		path = "/minio/admin/v3/" + path
		sealedBody, sealedReply = minioapi.Calls[callOf(request)].Sealed()
	}
	if sealedBody {
		b, err := minioapi.Seal(c.keys.SecretKey, []byte(body))
		must.Succeed(c.t, err)
		body = string(b)
	}
	r, err := http.NewRequestWithContext(c.t.Context(), method, path, strings.NewReader(body))
	must.Succeed(c.t, err)
	got, err := c.send(r)
	must.Succeed(c.t, err)
	defer got.Body.Close()
	b, err := io.ReadAll(got.Body)
	if err == nil && sealedReply && got.StatusCode == http.StatusOK {
		b, err = minioapi.Unseal(c.keys.SecretKey, b)
	}
	must.Succeed(c.t, err)
	return got.StatusCode, string(b)
}

// want sends a request, and checks that the reply has the status and contains the text.
func (c client) want(request string, status int, text string) string {
	c.t.Helper()
	got, reply := c.do(request)
	if got != status || !strings.Contains(reply, text) {
		c.t.Errorf("%s: %.200s: got %d %s, want %d %s", c.keys.AccessKey, request, got, reply, status, text)
	}
	return reply
}

// run sends requests that must succeed, and returns their replies.
func (c client) run(requests ...string) string {
	c.t.Helper()
	var all strings.Builder
	for _, request := range requests {
		status, reply := c.do(request)
		if status >= 300 {
			c.t.Fatalf("%s: %s: %d %s", c.keys.AccessKey, request, status, reply)
		}
		all.WriteString(reply + "\n")
	}
	return all.String()
}

// addUser returns the request that makes a user whose access key is their name.
func addUser(name string) string {
	return "PUT add-user?accessKey=" + name + ` {"secretKey":"` + secret + `"}`
}

// addKey returns the request that makes a service account. The user "" is the caller, and the key
// "" gets a random access key. The parameter "more" has further JSON fields, each with a comma
// before it.
func addKey(user, key, more string) string {
	return `PUT add-service-account {"targetUser":"` + user + `","accessKey":"` + key + `","secretKey":"` + secret +
		`"` + more + `}`
}

func attach(policy, user string) string {
	return `POST idp/builtin/policy/attach {"policies":["` + policy + `"],"user":"` + user + `"}`
}

func detach(policy, user string) string {
	return strings.Replace(attach(policy, user), "attach", "detach", 1)
}

// policyOf returns a policy for all buckets. Each statement is given as "EFFECT ACTION".
func policyOf(statements ...string) string {
	for i, s := range statements {
		effect, action, _ := strings.Cut(s, " ")
		statements[i] = `{"Effect":"` + effect + `","Action":"` + action + `","Resource":"*"}`
	}
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
}

func putPolicy(name string, statements ...string) string {
	return "PUT add-canned-policy?name=" + name + " " + policyOf(statements...)
}
