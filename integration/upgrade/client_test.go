//go:build linux

package upgrade

import (
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"html"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// user has the keys with which a client signs its requests. The zero user is anonymous.
type user struct{ id, email, accessKey, secretKey, token string }

// client sends requests as one user, for one bucket. It belongs to the test of one feature, in one
// of the two rounds in which a release fills the store.
//
// A request is a method and a target, such as "GET key?acl". A target that does not begin with a
// slash is in the bucket of the client. Headers have the form "Name: value".
type client struct {
	*part
	user   user
	bucket string
}

// reply is what a request or a command has returned.
type reply struct {
	status int
	header http.Header
	body   string
}

const api = "/-/admin/v1"

// as returns a client that signs its requests as the user u.
func (c client) as(u user) client {
	c.user = u
	return c
}

// anonymous returns a client that does not sign its requests.
func (c client) anonymous() client { return c.as(user{}) }

// manager returns a client that signs its requests as the administrator of the store.
func (c client) manager() client { return c.as(c.store.admin) }

// in returns a client for another bucket, whose name is that of c's bucket followed by a hyphen and
// the given suffix.
func (c client) in(suffix string) client {
	c.bucket += "-" + suffix
	return c
}

// createBucket creates the client's bucket.
func (c client) createBucket(header ...string) client {
	c.Helper()
	const bucketItself, noBody = "", ""
	c.put(bucketItself, noBody, header...)
	return c
}

// versioned creates the client's bucket, and enables its versioning.
func (c client) versioned() client {
	c.Helper()
	c.createBucket().setVersioning("Enabled")
	return c
}

func (c client) setVersioning(status string) {
	c.Helper()
	c.put("?versioning", "<VersioningConfiguration><Status>"+status+"</Status></VersioningConfiguration>")
}

func (c client) put(target, body string, header ...string) reply {
	c.Helper()
	return c.do(200, "PUT "+target, body, header...)
}

func (c client) delete(target string, header ...string) reply {
	c.Helper()
	return c.do(204, "DELETE "+target, "", header...)
}

// wantContent checks that a GET of the target returns exactly want.
func (c client) wantContent(target, want string, header ...string) {
	c.Helper()
	if got := c.do(200, "GET "+target, "", header...).body; got != want {
		c.Errorf("%s/%s has %d bytes %.20q, want %d bytes %.20q", c.bucket, target, len(got), got, len(want), want)
	}
}

// do sends a request, and stops the test unless the reply has this status.
func (c client) do(status int, request, body string, header ...string) reply {
	c.Helper()
	r, err := c.try(status, request, body, header...)
	must.Succeed(c.T, err)
	return r
}

// await repeats a request without a body until its reply has this status, and contains text in its
// headers or its body. If text is "", only the status counts.
func (c client) await(status int, request, text string) (r reply) {
	c.Helper()
	wait.For(c.T, "an answer", func() (err error) {
		r, err = c.try(status, request, "")
		if err == nil && !strings.Contains(fmt.Sprint(r.header, r.body), text) {
			err = fmt.Errorf("%s in %s lacks %q: %v %.1000s", request, c.bucket, text, r.header, r.body)
		}
		return err
	})
	return r
}

// try sends a request, and returns an error unless the reply has this status.
func (c client) try(status int, request, body string, header ...string) (reply, error) {
	r, err := c.send(request, body, header...)
	if err == nil && r.status != status {
		err = fmt.Errorf("%s in %s: status %d, want %d: %.500q", request, c.bucket, r.status, status, r.body)
	}
	return r, err
}

// send sends a request, and retries it after a SlowDown error, as real clients do. These errors are
// normal here. A gateway lets only a few changes of policies wait for the audit log, while the
// tests of all features make their changes at once. It also refuses a request that has waited too
// long for a CPU.
//
// The reply to a HEAD has no error code, so every status 503 for a HEAD is retried.
func (c client) send(request, body string, header ...string) (r reply, err error) {
	wait.Reached(func() bool {
		r, err = c.sendOnce(request, body, header...)
		maySlowDown := strings.Contains(r.body, "SlowDown") || strings.HasPrefix(request, "HEAD ")
		return r.status != http.StatusServiceUnavailable || !maySlowDown
	})
	return r, err
}

// sendOnce signs and sends a request. The target and the body decide which headers it adds, and
// whether it signs for S3, STS or IAM.
func (c client) sendOnce(request, body string, header ...string) (reply, error) {
	method, target, _ := strings.Cut(request, " ")
	if !strings.HasPrefix(target, "/") {
		target = "/" + c.bucket + "/" + target
	}
	ctx, cancel := context.WithTimeout(context.Background(), rig.Timeout)
	defer cancel()

	// The management API takes JSON, and some XML bodies of S3 need a Content-MD5.
	if strings.HasPrefix(target, api) {
		header = with([]string{"Content-Type: application/json"}, header...)
	} else if strings.HasPrefix(body, "<") {
		header = with([]string{harness.ContentMD5(body)}, header...)
	}
	q := harness.Request{Method: method, URL: c.store.url() + target, Header: header, Body: body,
		Keys: harness.Keys{AccessKey: c.user.accessKey, SecretKey: c.user.secretKey, SessionToken: c.user.token}}

	// A form for STS begins with its action, and a form for IAM with the version of that API.
	sign := q.Signed
	if strings.HasPrefix(body, "Action=") {
		sign = q.SignedForSTS
	}
	if strings.HasPrefix(body, iamForm) {
		sign = func(ctx context.Context) (*http.Request, error) { return q.SignedFor(ctx, "iam") }
	}
	req, err := sign(ctx)
	if err != nil {
		return reply{}, err
	}
	got, err := harness.Exchange(c.store.rig.Transport, req)
	return reply{got.Status, got.Header, got.Body}, err
}

// elements returns the text of each XML element with this name in the body.
func (r reply) elements(name string) (texts []string) {
	for _, rest := range strings.Split(r.body, "<"+name+">")[1:] {
		text, _, _ := strings.Cut(rest, "</"+name+">")
		texts = append(texts, html.UnescapeString(text))
	}
	return texts
}

// element returns the text of the first XML element with this name in the body, or "".
func (r reply) element(name string) string { return append(r.elements(name), "")[0] }

func (r reply) version() string { return r.header.Get("X-Amz-Version-Id") }

// content returns pseudo-random bytes that depend only on the seed. They begin with a dot, so that
// they are never mistaken for XML or JSON.
func content(seed string, size int) string {
	b := make([]byte, size)
	rand.NewChaCha8(sha256.Sum256([]byte(seed))).Read(b)
	if size > 0 {
		b[0] = '.'
	}
	return string(b)
}

// md5Of returns the MD5 of text in base64, as the header Content-MD5 has it.
func md5Of(text string) string {
	sum := md5.Sum([]byte(text))
	return base64.StdEncoding.EncodeToString(sum[:])
}

// with returns a new slice that has the strings of list, followed by more.
func with(list []string, more ...string) []string { return slices.Concat(list, more) }
