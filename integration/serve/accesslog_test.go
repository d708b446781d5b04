package serve

import (
	"encoding/xml"
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/observe/requests"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// pastRequests runs ostor trace for the last seven days. It returns the requests, and the remarks
// that the command prints on standard error.
func pastRequests(t *testing.T, s *rig.Store, flags ...string) (list []requests.Request, remarks string) {
	t.Helper()
	cmd := s.Command("ostor", append([]string{"trace", "--json", "--since", "7d"}, flags...)...)
	var out, errs strings.Builder
	cmd.Stdout = &out
	cmd.Stderr = &errs
	if err := cmd.Run(); err != nil {
		t.Fatalf("%v: %s", err, &errs)
	}
	for line := range strings.Lines(out.String()) {
		list = append(list, harness.Decode[requests.Request](t, line))
	}
	return list, errs.String()
}

// awaitPast waits until ostor trace lists exactly the requests in want, in any order, and returns
// the command's remarks. It must retry, because a gateway records a request a moment after its
// reply.
func awaitPast(t *testing.T, s *rig.Store, want []string, flags ...string) (remarks string) {
	t.Helper()
	rig.Wait.For(t, "ostor trace "+strings.Join(flags, " "), func() error {
		var list []requests.Request
		list, remarks = pastRequests(t, s, flags...)
		var got []string
		for _, r := range list {
			got = append(got, fmt.Sprint(r.Status, " ", r.Operation, " ", r.Call, r.Key))
		}
		if !slices.Equal(slices.Sorted(slices.Values(got)), slices.Sorted(slices.Values(want))) {
			return fmt.Errorf("got %q, want %q: %s", got, want, remarks)
		}
		return nil
	})
	return remarks
}

// sendForm sends a form to IAM or STS.
func sendForm(t *testing.T, s *rig.Store, keys harness.Keys, service, form string) harness.Reply {
	t.Helper()
	r, err := harness.Request{Method: "POST", URL: s.Endpoint + "/", Body: form, Keys: keys,
		Header: []string{"Content-Type: application/x-www-form-urlencoded"}}.SignedFor(t.Context(), service)
	must.Succeed(t, err)
	reply, err := harness.Exchange(s.Transport, r)
	must.Succeed(t, err)
	return reply
}

func temporaryKeys(t *testing.T, s *rig.Store, keys harness.Keys) harness.Keys {
	t.Helper()
	reply := sendForm(t, s, keys, "sts", "Action=GetSessionToken&Version=2011-06-15")
	var doc struct {
		Keys struct {
			ID                            string `xml:"AccessKeyId"`
			SecretAccessKey, SessionToken string
		} `xml:"GetSessionTokenResult>Credentials"`
	}
	must.Succeed(t, xml.Unmarshal([]byte(reply.Body), &doc))
	return harness.Keys{AccessKey: doc.Keys.ID, SecretKey: doc.Keys.SecretAccessKey,
		SessionToken: doc.Keys.SessionToken}
}

// TestWhatAKeyDid checks that the operator can find out what a leaked access key has done. It uses
// the key in every way, deletes the key, and kills the server. ostor trace must then still list all
// requests of the key.
func TestWhatAKeyDid(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "builds the program")
	for name, chosen := range map[string]bool{"generated": false, "chosen": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := rig.NewSmallStore(t, "OSTOR_ACCESS_LOG_SIZE=1MiB", fmt.Sprint("OSTOR_LOG_JSON=", chosen))
			s.Serve("--console", harness.FreeAddress(t))
			good := s.CreateUser("shop@example.com").Keys
			create := []string{"key", "create", "shop@example.com"}
			leaked := harness.Keys{AccessKey: "shop-backups", SecretKey: "its-secret-key"}
			if chosen {
				cmd := s.Command("ostor", append(create, "--access-key", leaked.AccessKey)...)
				cmd.Stdin = strings.NewReader(leaked.SecretKey)
				harness.Run(t, cmd)
			} else {
				leaked = harness.UserIn(t, s.Run("ostor", create...)).Keys
			}
			s.As(good).Put("/box", "")
			s.As(good).Put("/box/a", "x")
			did := useKey(t, s, leaked)
			temporary := temporaryKeys(t, s, leaked)
			s.As(temporary).Put("/box/temporary", "x")
			did = append(did, "200 SecurityToken GetSessionToken", "200 PutObject temporary")
			awaitPast(t, s, did, "--access-key", leaked.AccessKey)

			s.Run("ostor", "key", "delete", leaked.AccessKey)
			s.Kill()
			s.Serve()
			for _, keys := range []harness.Keys{leaked, temporary} {
				s.As(keys).Want(http.StatusForbidden, harness.Request{Method: "GET", URL: "/box/late"})
			}
			s.As(harness.Keys{AccessKey: "shop-unknown", SecretKey: "x"}).Want(http.StatusForbidden,
				harness.Request{Method: "GET", URL: "/box/stranger"})
			all := append(slices.Clone(did), "403 GetObject late", "403 GetObject late")
			awaitPast(t, s, all, "--user", leaked.AccessKey)
			if remarks := awaitPast(t, s, all, "--access-key", leaked.AccessKey); !strings.Contains(remarks,
				"reaches back only to") {
				t.Errorf("the remarks are %q", remarks)
			}
			// The same search through the endpoint must show each caller only what they may see.
			// Another account sees nothing.
			for keys, want := range map[harness.Keys][]string{s.Keys: all, good: append(did, "403 GetObject late"),
				s.CreateUser("other@example.com").Keys: nil} {
				remote := s.For(t)
				remote.Env = append(remote.Env, "AWS_ACCESS_KEY_ID="+keys.AccessKey,
					"AWS_SECRET_ACCESS_KEY="+keys.SecretKey)
				awaitPast(t, remote, want, "--endpoint-url", s.Endpoint, "--access-key", leaked.AccessKey)
			}
		})
	}
}

// asMC is the User-Agent header of mc. It makes ostor treat a request as a call of MinIO's admin
// API, and not as a request for a bucket named minio.
const asMC = "User-Agent: MinIO (linux; amd64) madmin-go/3.0.0"

// useKey sends a request of each kind with the keys, and returns the lines that awaitPast must find
// for them.
func useKey(t *testing.T, s *rig.Store, keys harness.Keys) []string {
	t.Helper()
	c := s.As(keys)
	c.Get("/box/a")
	c.Want(http.StatusNotFound, harness.Request{Method: "GET", URL: "/box/missing"})
	c.Want(http.StatusForbidden, harness.Request{Method: "GET", URL: "/-/admin/v1/users"})
	c.Get("/minio/admin/v3/list-users", asMC)
	sendForm(t, s, keys, "iam", "Action=ListUsers&Version=2010-05-08")

	presign := s3.NewPresignClient(c.SDK())
	get, err := presign.PresignGetObject(t.Context(),
		&s3.GetObjectInput{Bucket: aws.String("box"), Key: aws.String("a")})
	must.Succeed(t, err)
	sendRaw(t, s, "GET", get.URL, "")
	sendRaw(t, s, "GET", s.Endpoint+"/box/v2?AWSAccessKeyId="+keys.AccessKey+
		"&Expires=9999999999&Signature=AAAAAAAAAAAAAAAAAAAAAAAAAAA%3D", "")
	post, err := presign.PresignPostObject(t.Context(), &s3.PutObjectInput{Bucket: aws.String("box"),
		Key: aws.String("form")})
	must.Succeed(t, err)
	sendUpload(t, s, post.Values)
	sendRaw(t, s, "POST", s.Console+"/login", "access-key="+keys.AccessKey+"&secret-key="+keys.SecretKey,
		"Content-Type: application/x-www-form-urlencoded", "Origin: "+s.Console, "Sec-Fetch-Site: same-origin")
	return []string{"200 GetObject a", "404 GetObject missing", "403 Management users", "200 MinIOAdmin list-users",
		"200 IAM ListUsers", "200 GetObject a", "403 GetObject v2", "204 PostObject form", "200 ListBuckets "}
}

// sendRaw sends a request without signing it.
func sendRaw(t *testing.T, s *rig.Store, method, url, body string, header ...string) {
	t.Helper()
	_, err := harness.Request{Method: method, URL: url, Body: body, Header: header}.Send(t.Context(), s.Transport)
	must.Succeed(t, err)
}

// sendUpload posts a form with a file to the bucket box.
func sendUpload(t *testing.T, s *rig.Store, fields map[string]string) {
	t.Helper()
	var body strings.Builder
	for name, value := range fields {
		fmt.Fprintf(&body, "--b\r\nContent-Disposition: form-data; name=%q\r\n\r\n%s\r\n", name, value)
	}
	body.WriteString("--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\nx\r\n--b--\r\n")
	sendRaw(t, s, "POST", s.Endpoint+"/box", body.String(), "Content-Type: multipart/form-data; boundary=b")
}

// TestAccessLogsOfHosts checks that ostor trace collects past requests from several hosts. One host
// has two gateways that share an access log. The other host has no access log, and remembers only
// its failed requests.
func TestAccessLogsOfHosts(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "builds the program, and starts two agents")
	one := rig.NewSmallStore(t, "OSTOR_PROFILE=safe")
	one.Init("--ns", "1", "--os", "1")
	two := one.OnAnotherHost()
	logs := one.Path("missing/logs")
	one.Env = append(one.Env, "LOGS_DIRECTORY="+logs, "OSTOR_ACCESS_LOG_SIZE=1MiB")
	gateways := []string{harness.FreeAddress(t), harness.FreeAddress(t), harness.FreeAddress(t)}
	one.Start("ostor-agentd", one.Dir, "--gateway", gateways[0], "--gateway", gateways[1])
	rig.Wait.For(t, "the services", func() error {
		if status := one.Run("ostor-ctl", "agent-status"); strings.Count(status, " ACTIVE ") != 4 {
			return errors.New(status)
		}
		return nil
	})
	agent := two.Start("ostor-agentd", one.Dir, "--gateway", gateways[2],
		"--access-log-size", "1", "--access-log", "off")
	keys := one.CreateUser("ada@example.com").Keys
	for i, address := range gateways {
		rig.Wait.For(t, "a gateway", func() error { return harness.Accepts(address) })
		c := rig.NewClient(t, "http://"+address, keys)
		if i == 0 {
			c.Put("/box", "")
		}
		c.Put(fmt.Sprint("/box/", i), "x")
		c.Want(http.StatusNotFound, harness.Request{Method: "GET", URL: fmt.Sprint("/box/no-", i)})
	}
	want := []string{"200 CreateBucket ", "200 PutObject 0", "200 PutObject 1", "404 GetObject no-0",
		"404 GetObject no-1", "404 GetObject no-2"}
	remarks := awaitPast(t, two, want, one.Dir, "--user", "ada@example.com")
	if strings.Count(remarks, "reaches back") != 1 || strings.Count(remarks, "it keeps no access log") != 1 {
		t.Errorf("the remarks are %q", remarks)
	}
	if files, err := os.ReadDir(logs); err != nil || len(files) != 1 {
		t.Errorf("the directory of logs has %v: %v", files, err)
	}
	agent.Stop()
	if remarks := awaitPast(t, two, want[:5], one.Dir); !strings.Contains(remarks, "it does not run") {
		t.Errorf("without the second host, the remarks are %q", remarks)
	}
}
