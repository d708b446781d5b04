// Package iam tests the IAM API and roles with the scripts in testdata. A line of a script is
//
//	WHO ACTION NAME=VALUE...        a request to IAM or STS
//	WHO METHOD PATH [BODY]          a request to S3, or for "operator" to the management API
//	token NAME CLAIMS               sets $NAME to a token of $issuer
//
// and may end with these parts. Without "->" the request must succeed.
//
//	-> CODE         the error
//	= TEXT !TEXT    what the reply has, and has not
//	> NAME          the caller NAME gets the keys in the reply; also sets $NAME (the id or
//	                marker), $NAME_arn and $NAME_key
//
// "soon" before a line repeats the line until it passes. A policy has the short form
// <<Allow ACTION,... RESOURCE,... CONDITION; ...>>, in which AWS=... and Federated=... are
// principals. alice, bob and carol are the root users of three accounts.
package iam

import (
	"cmp"
	"crypto/ed25519"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"

	"ostor"
	"ostor/gateway/admin"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/storetest"
	"ostor/internal/testkit/testhttp"
)

// TestScripts runs each script in testdata on a store of its own.
func TestScripts(t *testing.T) {
	t.Parallel()
	files, err := filepath.Glob("testdata/*.txt")
	must.Succeed(t, err)
	for _, file := range files {
		t.Run(filepath.Base(file), func(t *testing.T) {
			t.Parallel()
			newStore(t).run(linesOf(t, file)...)
		})
	}
}

// linesOf returns the lines of a script without blank lines and comments.
func linesOf(t *testing.T, file string) []string {
	t.Helper()
	b, err := os.ReadFile(file)
	must.Succeed(t, err)
	return slices.DeleteFunc(strings.Split(string(b), "\n"), func(l string) bool { return l == "" || l[0] == '#' })
}

var customers = []string{"alice", "bob", "carol"}

// store is a running ostor, with the state of a script.
type store struct {
	t        *testing.T
	endpoint string
	keys     map[string]harness.Keys // the keys of each caller, by its name in the scripts
	values   map[string]string       // the variables of the script, without the $
	signer   jose.Signer             // signs the tokens of the fake OpenID Connect provider
}

// newStore starts ostor with the accounts alice, bob and carol, and a fake OpenID Connect provider.
func newStore(t *testing.T) *store {
	t.Helper()
	c := storetest.Config(t)
	server, err := ostor.Start(t.Context(), ostor.Options{Dir: t.TempDir(), Config: &c})
	must.Succeed(t, err)
	t.Cleanup(func() { must.Succeed(t, server.Close()) })
	root := harness.Keys{AccessKey: server.AccessKey, SecretKey: server.SecretKey}
	// The values are variables of the scripts. $aws, $s3 and $iam abbreviate the beginnings of
	// ARNs.
	s := &store{t: t, endpoint: server.Endpoint, keys: map[string]harness.Keys{"operator": root, "anonymous": {}},
		values: map[string]string{"aws": "arn:aws:iam::aws:policy", "s3": "arn:aws:s3::", "iam": "arn:aws:iam:"}}
	// Create each account with a script line. The end of the line, "> NAME", gives the new keys to
	// the caller of that name.
	for _, name := range customers {
		s.run(`operator POST /users {"email":"` + name + `@example.com"} > ` + name)
	}
	s.startIssuer()
	return s
}

// startIssuer starts a fake OpenID Connect provider, and sets $issuer and $host. One document
// serves as both its discovery document and its key set.
func (s *store) startIssuer() {
	public, private, err := ed25519.GenerateKey(nil)
	must.Succeed(s.t, err)
	s.signer, err = jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: private}, nil)
	must.Succeed(s.t, err)
	key, err := jose.JSONWebKey{Key: public}.MarshalJSON()
	must.Succeed(s.t, err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		issuer := "http://" + r.Host + strings.TrimSuffix(r.URL.Path, "/.well-known/openid-configuration")
		fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q,"keys":[%s]}`, issuer, issuer, key)
	}))
	s.t.Cleanup(server.Close)
	s.values["issuer"] = server.URL
	s.values["host"] = server.Listener.Addr().String()
}

// run runs script lines, and fails the test for each line that does not pass.
func (s *store) run(lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		// A line that begins with "soon" is repeated until it passes.
		if rest, ok := strings.CutPrefix(line, "soon "); ok {
			harness.Within(time.Minute).For(s.t, rest, func() error { return s.try(rest) })
		} else if err := s.try(line); err != nil {
			s.t.Errorf("%s\n%v", line, err)
		}
	}
}

var (
	variable  = regexp.MustCompile(`\$\w+`)
	shorthand = regexp.MustCompile(`<<.*?>>`)
)

// These patterns find the fields of replies that scripts use, in XML and in JSON.
var (
	errorCodeField    = fieldAfter("<Code>")
	accessKeyField    = fieldAfter(`<AccessKeyId>|"accessKey":"`)
	secretKeyField    = fieldAfter(`<SecretAccessKey>|"secretKey":"`)
	sessionTokenField = fieldAfter("<SessionToken>")
	idOrMarkerField   = fieldAfter(`<Marker>|<UserId>|<RoleId>|"id":"`)
	arnField          = fieldAfter(`<\w*Arn>`)
)

// fieldAfter returns a pattern that captures the value behind start, up to the next < or ".
func fieldAfter(start string) *regexp.Regexp { return regexp.MustCompile(`(?:` + start + `)([^<"]*)`) }

// try runs one script line, and returns an error if the reply is not what the line expects.
func (s *store) try(line string) error {
	// Expand variables and the short forms of policies.
	expanded := variable.ReplaceAllStringFunc(line, func(name string) string {
		if s.values[name[1:]] == "" {
			s.t.Fatalf("%s: %s is not set", line, name)
		}
		return s.values[name[1:]]
	})
	line = shorthand.ReplaceAllStringFunc(expanded, policyOf)

	// Cut the optional parts off the end of the line: "> NAME" under which to remember the reply,
	// "= TEXTS" that the reply must have or lack, and "-> CODE" of the expected error.
	line, name, _ := strings.Cut(line, " > ")
	line, texts, _ := strings.Cut(line, " = ")
	line, code, _ := strings.Cut(line, " -> ")
	words := strings.Fields(line)
	if words[0] == "token" {
		return s.makeToken(words[1], words[2])
	}

	reply := s.send(words)
	// first returns the first value of a field in the reply, or "" if the reply lacks that field.
	first := func(field *regexp.Regexp) string {
		if match := field.FindStringSubmatch(reply.Body); match != nil {
			return match[1]
		}
		return ""
	}

	// The error must be the expected one. A failure without an error code counts by its status.
	got := first(errorCodeField)
	if reply.Status >= http.StatusMultipleChoices {
		got = cmp.Or(got, fmt.Sprint(reply.Status))
	}
	if got != code {
		return fmt.Errorf("status %d: %s", reply.Status, reply.Body)
	}
	for text := range strings.FieldsSeq(texts) {
		text, wantAbsent := strings.CutPrefix(text, "!")
		if present := strings.Contains(reply.Body, text); present == wantAbsent {
			return fmt.Errorf("wrong about %s: %s", text, reply.Body)
		}
	}

	// Remember the keys and ids in the reply for later lines.
	if key := first(accessKeyField); key != "" {
		s.values[name+"_key"] = key
		s.keys[name] = harness.Keys{AccessKey: key, SecretKey: first(secretKeyField),
			SessionToken: first(sessionTokenField)}
	}
	s.values[name] = cmp.Or(first(idOrMarkerField), s.values[name])
	s.values[name+"_arn"] = cmp.Or(first(arnField), s.values[name+"_arn"])
	return nil
}

// send sends the request of a script line. words is the caller, the action or method, and the
// arguments.
func (s *store) send(words []string) harness.Reply {
	keys, known := s.keys[words[0]]
	if !known {
		s.t.Fatalf("%s has no keys", words[0])
	}
	q := harness.Request{Method: http.MethodPost, URL: s.endpoint + "/", Keys: keys}
	service := "iam"
	switch verb := words[1]; {
	case verb == strings.ToUpper(verb): // An HTTP method is in upper case, unlike an action.
		service = "s3"
		q.Method = verb
		q.URL = s.endpoint + words[2]
		q.Body = strings.Join(words[3:], " ")
		if words[0] == "operator" {
			q.URL = s.endpoint + admin.Prefix + words[2]
			q.Header = []string{"Content-Type: application/json"}
		}
	case strings.HasPrefix(verb, "Assume") || verb == "GetCallerIdentity" || verb == "GetSessionToken":
		service = "sts"
		fallthrough
	default:
		form := url.Values{"Action": {verb}}
		for _, word := range words[2:] {
			name, value, _ := strings.Cut(word, "=")
			form.Set(name, value)
		}
		q.Body = form.Encode()
		q.Header = []string{"Content-Type: application/x-www-form-urlencoded"}
	}
	r, err := q.SignedFor(s.t.Context(), service)
	must.Succeed(s.t, err)
	reply, err := harness.Exchange(testhttp.Transport, r)
	must.Succeed(s.t, err)
	return reply
}

// makeToken sets the variable with the given name to a signed token of the fake provider, valid for
// an hour. The parameter "given" is a JSON object whose claims are added, and override the
// defaults.
func (s *store) makeToken(name, given string) (err error) {
	claims := map[string]any{"iss": s.values["issuer"], "exp": time.Now().Add(time.Hour).Unix()}
	err = json.Unmarshal([]byte(given), &claims)
	if err == nil {
		s.values[name], err = jwt.Signed(s.signer).Claims(claims).Serialize()
	}
	return err
}

// policyOf expands the short form of a policy to JSON. The short form is <<Allow ACTION,...
// RESOURCE,... CONDITION; ...>>, in which a word such as AWS=... names principals. A "!" before a
// list of actions or resources makes it NotAction or NotResource.
func policyOf(short string) string {
	// field returns a JSON field whose value is the array of the items in list.
	field := func(name, list string) string {
		if rest, not := strings.CutPrefix(list, "!"); not {
			name = "Not" + name
			list = rest
		}
		return `"` + name + `":["` + strings.ReplaceAll(list, ",", `","`) + `"]`
	}
	var statements []string
	for statement := range strings.SplitSeq(strings.Trim(short, "<>"), ";") {
		words := strings.Fields(statement)
		parts := []string{`"Effect":"` + words[0] + `"`, field("Action", words[1])}
		for _, word := range words[2:] {
			switch kind, who, isPrincipal := strings.Cut(word, "="); {
			case word[0] == '{':
				parts = append(parts, `"Condition":`+word)
			case isPrincipal:
				parts = append(parts, `"Principal":{`+field(kind, who)+`}`)
			default:
				parts = append(parts, field("Resource", word))
			}
		}
		statements = append(statements, "{"+strings.Join(parts, ",")+"}")
	}
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
}
