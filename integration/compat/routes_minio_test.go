package compat

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/secure-io/sio-go"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/releases"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testhttp"
)

// minioCalls has each call of MinIO's admin API, in an order in which all succeed.
var minioCalls = []apiCall{
	{"GET", "info", ""},
	{"GET", "datausageinfo", ""},
	{"PUT", "set-bucket-quota?bucket=box", `{"size":1000000,"quotatype":"hard"}`},
	{"GET", "get-bucket-quota?bucket=box", ""},
	{"PUT", "add-user?accessKey=app", `{"secretKey":"secret-of-app"}`},
	{"PUT", "set-user-status?accessKey=app&status=enabled", ""},
	{"PUT", "update-group-members", `{"group":"team","members":["app"]}`},
	{"PUT", "set-group-status?group=team&status=enabled", ""},
	{"PUT", "add-canned-policy?name=read", minioPolicy},
	{"POST", "idp/builtin/policy/attach", `{"policies":["read"],"user":"app"}`},
	{"PUT", "set-user-or-group-policy?policyName=readonly&userOrGroup=team&isGroup=true", ""},
	{"PUT", "add-service-account", `{"targetUser":"app","accessKey":"job","secretKey":"secret-of-job","name":"job",` +
		`"description":"nightly","expiration":"2999-01-01T00:00:00Z","policy":` + minioPolicy + `}`},
	{"POST", "update-service-account?accessKey=job", `{"newStatus":"off"}`},
	{"GET", "user-info?accessKey=app", ""},
	{"GET", "list-users", ""},
	{"GET", "group?group=team", ""},
	{"GET", "groups", ""},
	{"GET", "info-canned-policy?name=read&v=2", ""},
	{"GET", "list-canned-policies", ""},
	{"GET", "idp/builtin/policy-entities", ""},
	{"GET", "info-service-account?accessKey=job", ""},
	{"GET", "info-access-key?accessKey=job", ""},
	{"GET", "list-service-accounts?user=app", ""},
	{"GET", "list-access-keys-bulk?users=app&listType=all", ""},
	{"DELETE", "delete-service-account?accessKey=job", ""},
	{"POST", "idp/builtin/policy/detach", `{"policies":["read"],"user":"app"}`},
	{"DELETE", "remove-canned-policy?name=read", ""},
	{"DELETE", "remove-user?accessKey=app", ""},
}

const minioPolicy = `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":["s3:GetObject"],` +
	`"Resource":["arn:aws:s3:::box/*"]}]}`

// minioCallRow matches a row of the table of calls in the source: its name, and the rest.
var minioCallRow = regexp.MustCompile(`(?m)^\t"([A-Z]+ [\w/-]+)": +(\{.*)$`)

// meantInMinIO has differences from the replies of a release, each with its reason.
var meantInMinIO = map[string]string{}

// TestMinIORoutes sends each call of MinIO's admin API that a release has to its server and to
// today's. It compares status, media type and fields.
func TestMinIORoutes(t *testing.T) {
	longtest.Only(t, "builds programs")
	t.Parallel()
	breaks := map[string][]string{}
	for _, r := range releases.Since(t, "0.3.0") {
		table, prefixes := "internal/minioadmin/calls.go", []string{"/minio/admin/v3/"}
		if r.AtLeast(t, "0.4.0") {
			table, prefixes = "internal/iam/minioapi/calls.go", append(prefixes, "/minio/admin/v4/")
		}
		source, err := os.ReadFile(filepath.Join(r.Source(t), table))
		harness.Must(t, err)
		rows := map[string]string{}
		for _, m := range minioCallRow.FindAllStringSubmatch(string(source), -1) {
			rows[m[1]] = m[2]
		}
		if len(rows) == 0 {
			t.Fatalf("cannot find the calls in the source of %s", r.Version)
		}
		old, now := startAPIServer(t, r.Bin(t)), startAPIServer(t, today(t))
		for _, s := range []*apiServer{old, now} {
			s.sendAll([]apiCall{{"PUT", "/box", ""}})
		}
		unsent := maps.Clone(rows)
		for _, prefix := range prefixes {
			for _, call := range minioCalls {
				name, _, _ := strings.Cut(call.method+" "+call.target, "?")
				row, served := rows[name]
				if !served {
					continue
				}
				delete(unsent, name)
				call.target = prefix + call.target
				was := old.sendAsMC(call, row)
				if was.status >= 300 {
					t.Errorf("%s answers %v with %d: correct the request\n%s", r.Version, call, was.status, was.body)
				}
				breaks[r.Version] = append(breaks[r.Version], call.breaks(was, now.sendAsMC(call, row))...)
			}
		}
		for name := range unsent {
			t.Errorf("%s has the call %s: add it to minioCalls", r.Version, name)
		}
	}
	for version := range breaks { // a server has no uptime in its first second
		breaks[version] = slices.DeleteFunc(breaks[version], func(b string) bool {
			return strings.Contains(b, "lacks .servers[].uptime")
		})
	}
	reportBreaks(t, breaks, meantInMinIO)
}

// The envelope of bodies with secrets: a salt, the suite, a nonce, and a stream of package sio.
const (
	envelopeSalt   = 32
	envelopeHeader = envelopeSalt + 1 + 8
	pbkdf2Suite    = 2
)

// sendAsMC sends a call. Its row in the release's source says which of the bodies are in envelopes.
func (s *apiServer) sendAsMC(call apiCall, row string) apiReply {
	s.t.Helper()
	body := []byte(call.body)
	if strings.Contains(row, "sealedBody") {
		header := make([]byte, envelopeHeader)
		_, _ = rand.Read(header) // never fails
		header[envelopeSalt] = pbkdf2Suite
		sealed, err := io.ReadAll(s.streamOf(header).EncryptReader(bytes.NewReader(body), header[envelopeSalt+1:], nil))
		harness.Must(s.t, err)
		body = slices.Concat(header, sealed)
	}
	got, err := harness.Request{Method: call.method, URL: s.Endpoint + call.target, Keys: s.Keys,
		Body: string(body), Header: []string{"User-Agent: MinIO (linux; amd64) madmin-go/3.0.70"},
	}.Send(s.t.Context(), testhttp.Transport)
	harness.Must(s.t, err)
	reply := apiReply{status: got.Status, body: []byte(got.Body)}
	reply.mediaType, _, _ = strings.Cut(got.Header.Get("Content-Type"), ";")
	if strings.Contains(row, "sealedReply") && got.Status == http.StatusOK {
		if len(reply.body) < envelopeHeader || reply.body[envelopeSalt] != pbkdf2Suite {
			s.t.Fatalf("the reply to %v is no envelope with PBKDF2: %.100q", call, reply.body)
		}
		header, sealed := reply.body[:envelopeHeader], bytes.NewReader(reply.body[envelopeHeader:])
		reply.body, err = io.ReadAll(s.streamOf(header).DecryptReader(sealed, header[envelopeSalt+1:], nil))
		harness.Must(s.t, err)
	}
	return reply
}

func (s *apiServer) streamOf(header []byte) *sio.Stream {
	s.t.Helper()
	key, err := pbkdf2.Key(sha256.New, s.SecretKey, header[:envelopeSalt], 8192, 32)
	harness.Must(s.t, err)
	stream, err := sio.AES_256_GCM.Stream(key)
	harness.Must(s.t, err)
	return stream
}
