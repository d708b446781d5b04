//go:build linux

package held

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/intent"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
)

// TestEveryKindIsHeld checks that the gateway holds each kind of request while the only name server
// is unreachable, and that all succeed afterwards. The outage lasts longer than the timeouts of
// lookups and of bucket deletions.
func TestEveryKindIsHeld(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "waits for half a minute")
	for _, outage := range outages {
		t.Run(outage.name, func(t *testing.T) {
			t.Parallel()
			s := rig.NewSmallStore(t)
			const nameServers = 1
			gateway := start(s, nameServers)
			all := everyKind(s)
			outage.begin(s.NameServers[0])
			time.Sleep(account.MaxTTL) // Let the gateway's cache of keys and buckets expire.

			// Send all requests at once. Those for IAM and STS need a signature for their service.
			var clients sync.WaitGroup
			for _, c := range all {
				clients.Go(func() {
					if c.service == "" {
						expect(t, s.Client, c.status, c.Request)
						return
					}
					c.URL = s.Endpoint + c.URL
					c.Keys = s.Keys
					r, err := c.SignedFor(t.Context(), c.service)
					if err != nil {
						t.Error(err)
						return
					}
					if reply, err := harness.Exchange(s.Transport, r); err != nil || reply.Status != c.status {
						t.Errorf("%s: got %d: %v %s", c.Body, reply.Status, err, reply.Body)
					}
				})
			}

			// Keep the outage going beyond the timeout of a bucket's deletion, and then end it.
			awaitHeld(t, gateway, len(all))
			time.Sleep(intent.AttemptTimeout)
			outage.end(s.NameServers[0])
			clients.Wait()
		})
	}
}

// kind is one kind of request, with the status that it gets when it succeeds.
type kind struct {
	harness.Request
	status  int
	service string // the AWS service that is called: "iam", "sts", or "" for S3
}

// everyKind returns one request of each kind, and creates the buckets and objects that they need.
// The requests do not depend on each other.
func everyKind(s *rig.Store) (all []kind) {
	// add appends a request with the status that it must get, and returns it for further changes.
	add := func(status int, method, path, body string, header ...string) *kind {
		all = append(all, kind{Request: harness.Request{Method: method, URL: path, Body: body, Header: header},
			status: status})
		return &all[len(all)-1]
	}
	large := strings.Repeat("x", 3<<20)
	s.Put("/empty", "")
	s.Put("/box/large", large)
	s.Put("/box/old", "x")
	begun := s.Want(http.StatusOK, harness.Request{Method: "POST", URL: "/box/parts?uploads"})
	upload := "/box/parts?uploadId=" + regexp.MustCompile("<UploadId>(.*?)<").FindStringSubmatch(begun.Body)[1]
	etag := s.Put(upload+"&partNumber=1", "x").Header.Get("ETag")

	add(200, "GET", "/", "")
	add(200, "GET", "/", "").Keys = s.CreateUser("unknown-to-the-gateway@example.com").Keys
	add(200, "PUT", "/new", "")
	add(204, "DELETE", "/empty", "")
	add(200, "GET", "/box?list-type=2", "")
	add(200, "GET", "/box/large", "")
	add(200, "PUT", "/box/small", "x", "If-None-Match: *")
	add(200, "PUT", "/box/streamed", large)
	add(200, "PUT", "/box/copy", "", "X-Amz-Copy-Source: /box/large")
	add(200, "PUT", "/box/large?acl", "", "X-Amz-Acl: bucket-owner-full-control")
	add(204, "DELETE", "/box/old", "")
	const keys = "<Delete><Object><Key>a</Key></Object><Object><Key>b</Key></Object></Delete>"
	add(200, "POST", "/box?delete", keys, harness.ContentMD5(keys))
	add(200, "POST", upload, "<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>"+etag+
		"</ETag></Part></CompleteMultipartUpload>")
	const form = "Content-Type: application/x-www-form-urlencoded"
	add(200, "POST", "/", "Action=GetSessionToken&Version=2011-06-15", form).service = "sts"

	// The gateway limits how many changes may wait for the audit log at once. Add more audited
	// changes than that limit.
	for i := range 8 {
		add(200, "POST", "/", fmt.Sprint("Action=CreateUser&Version=2010-05-08&UserName=u", i), form).service = "iam"
		add(204, "PUT", "/box?policy", `{"Statement":[{"Effect":"Deny","Principal":"*",`+
			`"Action":"s3:PutObject","Resource":"arn:aws:s3:::box/never"}]}`)
	}
	return all
}
