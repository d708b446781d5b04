package compat

import (
	"bytes"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/secure-io/sio-go"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// minioCalls lists each call of MinIO's admin API that ostor serves, in an order in which all of
// them succeed.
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

// minioCallRow matches a row of the table in ostor's source that lists the calls of MinIO's admin
// API. It captures the method with the path, and the rest of the row.
var minioCallRow = regexp.MustCompile(`(?m)^\t"([A-Z]+ [\w/-]+)": +(\{.*)$`)

// meantInMinIO lists the intended differences between today's replies to MinIO's admin API and
// those of a release, each with its reason.
var meantInMinIO = map[string]string{}

// sealing says whether the request and the reply of a call to MinIO's admin API have encrypted
// bodies.
type sealing struct {
	Request, Reply bool `yaml:",omitempty"`
}

var minioTopic = topic[replies]{"minio", "0.3.0", func(t *testing.T, v *version) replies {
	table := "internal/iam/minioapi/calls.go"
	if !v.has(t, "0.4.0") {
		table = "internal/minioadmin/calls.go"
	}
	served := map[string]sealing{}
	for _, m := range minioCallRow.FindAllStringSubmatch(v.read(t, table), -1) {
		served[m[1]] = sealing{strings.Contains(m[2], "sealedBody"), strings.Contains(m[2], "sealedReply")}
		if !slices.ContainsFunc(minioCalls, func(call apiCall) bool { return call.route() == m[1] }) {
			t.Errorf("%s has the call %s: add it to minioCalls", v.name, m[1])
		}
	}
	if len(served) == 0 {
		t.Fatalf("cannot find the calls in the source of %s", v.name)
	}
	return callMinIO(t, v, served)
}}

// TestMinIORoutes sends today's server each call of MinIO's admin API that a release serves. It
// compares the status, the media type and the JSON fields of each reply with the record.
func TestMinIORoutes(t *testing.T) {
	longtest.Only(t, "builds programs")
	t.Parallel()

	// The newest record says which calls to send, and which of their bodies are encrypted.
	newest := minioTopic.newest(t)
	served := map[string]sealing{}
	for _, call := range minioCalls {
		if shape, ok := newest[call.method+" "+minioV3+call.target]; ok {
			served[call.route()] = shape.Sealed
		}
	}
	compareReplies(t, minioTopic, callMinIO(t, today(t), served), meantInMinIO)
}

const minioV3, minioV4 = "/minio/admin/v3/", "/minio/admin/v4/"

// callMinIO starts a new server, sends it calls of MinIO's admin API, and returns the status, the
// media type and the JSON fields of each reply. It sends only those minioCalls whose method and
// path are in served, which also says whether their bodies are encrypted.
func callMinIO(t *testing.T, v *version, served map[string]sealing) replies {
	prefixes := []string{minioV3}
	if v.has(t, "0.4.0") {
		prefixes = append(prefixes, minioV4)
	}
	s := startAPIServer(t, v)
	s.send(apiCall{"PUT", "/box", ""})
	all := replies{}
	for _, prefix := range prefixes {
		for _, call := range minioCalls {
			sealed, ok := served[call.route()]
			if !ok {
				continue
			}
			call.target = prefix + call.target
			reply := s.sendAsMC(call, sealed)
			// If a release refuses a call, the test's request is wrong. A refusal by today's server
			// shows in the comparison instead.
			if reply.status >= 300 && v.name != todayName {
				t.Errorf("%s answers %v with %d: correct the request\n%s", v.name, call, reply.status, reply.body)
			}
			shape := call.shapeOf(reply)
			shape.Sealed = sealed
			shape.Fields = slices.DeleteFunc(shape.Fields, func(field string) bool {
				// Ignore the uptime, which a server omits during its first second.
				return strings.HasPrefix(field, ".servers[].uptime")
			})
			all[call.String()] = shape
		}
	}
	return all
}

// route returns the method and the path of a call, without its query.
func (call apiCall) route() string {
	route, _, _ := strings.Cut(call.String(), "?")
	return route
}

// MinIO's admin API encrypts bodies that contain secrets. Such a body, called an envelope, begins
// with a header: a salt, one byte for the cipher suite, and a nonce. The data follows, encrypted
// with package sio.
const (
	envelopeSalt   = 32
	envelopeHeader = envelopeSalt + 1 + 8
	pbkdf2Suite    = 2
)

// sendAsMC sends a call as MinIO's client mc does. It encrypts the request and decrypts the reply
// where envelopes says so.
func (s *apiServer) sendAsMC(call apiCall, envelopes sealing) apiReply {
	s.t.Helper()
	body := []byte(call.body)
	if envelopes.Request {
		// The header is a random salt, the byte for the cipher suite, and a random nonce.
		header := make([]byte, envelopeHeader)
		_, _ = rand.Read(header) // never fails
		header[envelopeSalt] = pbkdf2Suite
		sealed, err := io.ReadAll(s.streamOf(header).EncryptReader(bytes.NewReader(body), header[envelopeSalt+1:], nil))
		must.Succeed(s.t, err)
		body = slices.Concat(header, sealed)
	}
	got, err := harness.Request{Method: call.method, URL: s.Endpoint + call.target, Keys: s.Keys,
		Body: string(body), Header: []string{"User-Agent: MinIO (linux; amd64) madmin-go/3.0.70"},
	}.Send(s.t.Context(), s.Transport)
	must.Succeed(s.t, err)
	reply := apiReply{status: got.Status, body: []byte(got.Body)}
	reply.mediaType, _, _ = strings.Cut(got.Header.Get("Content-Type"), ";")

	// Only successful replies are encrypted.
	if envelopes.Reply && got.Status == http.StatusOK {
		if len(reply.body) < envelopeHeader || reply.body[envelopeSalt] != pbkdf2Suite {
			s.t.Fatalf("the reply to %v is no envelope with PBKDF2: %.100q", call, reply.body)
		}
		header := reply.body[:envelopeHeader]
		sealed := bytes.NewReader(reply.body[envelopeHeader:])
		reply.body, err = io.ReadAll(s.streamOf(header).DecryptReader(sealed, header[envelopeSalt+1:], nil))
		must.Succeed(s.t, err)
	}
	return reply
}

// streamOf returns the cipher for an encrypted body of MinIO's admin API. Its key derives from the
// user's secret key, and from the salt in the header of that body.
func (s *apiServer) streamOf(header []byte) *sio.Stream {
	s.t.Helper()
	const iterations, keyBytes = 8192, 32
	key, err := pbkdf2.Key(sha256.New, s.Keys.SecretKey, header[:envelopeSalt], iterations, keyBytes)
	must.Succeed(s.t, err)
	stream, err := sio.AES_256_GCM.Stream(key)
	must.Succeed(s.t, err)
	return stream
}
