package conform

import (
	"crypto/md5"
	"encoding/base64"
	"encoding/xml"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
)

// who is the sender of a request.
type who uint8

const (
	// main owns the bucket of each case, and is the default sender.
	main who = iota
	// alt and other are two further accounts.
	alt
	other
	// The sender "nobody" stands for an anonymous client.
	nobody
)

// step is one request and the reply that it expects. Its strings can contain placeholders: {b} and
// {c} for the names of buckets, and {name} for a value that an earlier step saved under that name.
type step struct {
	method, target string // target is the escaped path of the request, with its query
	header         []string
	content        string
	user           who
	digest         bool // whether the request has a Content-MD5 header
	v2             bool // whether the request is signed with Signature Version 2 instead of 4
	tls            bool // whether the request goes to Site.Secure instead of Site.Endpoint

	// prepare, if set, changes the step just before it is sent. Its argument expand replaces the
	// placeholders in a string.
	prepare func(s *Site, st *step, expand func(string) string)

	status int
	code   string   // the expected S3 error code, or "" for a success
	has    []string // texts that the body of the reply must contain
	hasNot []string // texts that the body of the reply must not contain
	whole  *string  // if not nil, the body of the reply must equal this text

	// replies are the expected headers of the reply, as "Name: value". "Name:" expects the header
	// to be absent, and "Name: *" accepts any value.
	replies []string

	// saved lists the values to save from the reply for later steps. "name=Element" saves the
	// content of an XML element, and "name=@Header" saves a header.
	saved   []string
	counts  []count
	ordered []string // texts that the body of the reply must contain in this order
}

// count says how often the body of a reply must contain a text.
type count struct {
	what string
	n    int
}

// do returns a step that sends a request without a body, and expects the status 200.
func do(method, target string) step {
	return step{method: method, target: target, status: http.StatusOK}
}

func get(target string) step        { return do("GET", target) }
func head(target string) step       { return do("HEAD", target) }
func put(target, body string) step  { return do("PUT", target).body(body) }
func post(target, body string) step { return do("POST", target).body(body) }

// del returns a step that sends a DELETE, and expects the status 204.
func del(target string) step { return do("DELETE", target).gives(http.StatusNoContent) }

// body sets the body of the request.
func (s step) body(b string) step {
	s.content = b
	return s
}

// with adds request headers, each as "Name: value".
func (s step) with(headers ...string) step {
	// Limiting the capacity makes append copy the slice, which other steps may share.
	s.header = append(s.header[:len(s.header):len(s.header)], headers...)
	return s
}

// by sets the user who sends the request.
func (s step) by(w who) step {
	s.user = w
	return s
}

// gives expects a reply with this status and no S3 error, whose body contains these texts.
func (s step) gives(status int, has ...string) step {
	s.status = status
	// Limiting the capacity makes append copy the slice, which other steps may share.
	s.has = append(s.has[:len(s.has):len(s.has)], has...)
	return s
}

// shows expects the body of the reply to contain these texts.
func (s step) shows(has ...string) step { return s.gives(s.status, has...) }

// exactly expects the body of the reply to equal the given text.
func (s step) exactly(reply string) step {
	s.whole = &reply
	return s
}

// hides expects the body of the reply to contain none of these texts.
func (s step) hides(hasNot ...string) step {
	s.hasNot = hasNot
	return s
}

// fails expects an error with this HTTP status and this S3 error code. The code is not checked for
// a HEAD request, whose reply has no body.
func (s step) fails(status int, code string) step {
	s.status = status
	s.code = code
	return s
}

// replyHeader expects headers in the reply, each as "Name: value". "Name:" expects the header to be
// absent, and "Name: *" accepts any value.
func (s step) replyHeader(headers ...string) step {
	// Limiting the capacity makes append copy the slice, which other steps may share.
	s.replies = append(s.replies[:len(s.replies):len(s.replies)], headers...)
	return s
}

// times expects the body of the reply to contain a text exactly n times.
func (s step) times(what string, n int) step {
	// Limiting the capacity makes append copy the slice, which other steps may share.
	s.counts = append(s.counts[:len(s.counts):len(s.counts)], count{what, n})
	return s
}

// inOrder expects the body of the reply to contain these texts in this order.
func (s step) inOrder(what ...string) step {
	s.ordered = what
	return s
}

// withMD5 adds a Content-MD5 header with the right digest of the body to the request.
func (s step) withMD5() step {
	s.digest = true
	return s
}

// save keeps values from the reply, which later steps can use as {name}. "name=Element" saves the
// content of an XML element, and "name=@Header" saves a header.
func (s step) save(names ...string) step {
	s.saved = names
	return s
}

// reply is an HTTP response whose body has been read.
type reply struct {
	status int
	header http.Header
	body   string
}

// element returns the content of the first XML element with this name in the body, and whether
// there is one.
func (r *reply) element(name string) (string, bool) {
	_, rest, ok := strings.Cut(r.body, "<"+name+">")
	if !ok {
		return "", false
	}
	v, _, ok := strings.Cut(rest, "</"+name+">")
	return strings.ReplaceAll(v, "&quot;", `"`), ok
}

// run sends the request of the step and checks the reply. It replaces each placeholder {name} with
// vars[name], and adds to vars the values that the step saves.
func (s step) run(t *testing.T, site *Site, vars map[string]string) {
	t.Helper()
	// Set {mainname}, {altname} and {othername} to the display names that the sender should see.
	// Users see their own email address, but only the ids of other users.
	for user, name := range map[who]string{main: "main", alt: "alt", other: "other"} {
		vars[name+"name"] = vars[name]
		if user == s.user {
			vars[name+"name"] = vars[name+"mail"]
		}
	}
	expand := func(v string) string {
		if !strings.Contains(v, "{") {
			return v
		}
		for name, value := range vars {
			v = strings.ReplaceAll(v, "{"+name+"}", value)
		}
		return v
	}

	// Complete the request, and send it.
	if s.prepare != nil {
		s.prepare(site, &s, expand)
	}
	s.target = expand(s.target)
	s.content = expand(s.content)
	for i, h := range s.header {
		s.header[i] = expand(h)
	}
	if s.digest {
		sum := md5.Sum([]byte(s.content))
		s.header = append(s.header, "Content-MD5: "+base64.StdEncoding.EncodeToString(sum[:]))
	}
	got := site.do(t, &s)
	problem := func(format string, args ...any) {
		t.Helper()
		t.Errorf("%s %s %q: "+format+"\n%d %v\n%.2000s",
			append(append([]any{s.method, s.target, s.header}, args...), got.status, got.header, got.body)...)
	}

	// Check the status and the error code. A successful reply has no code, although that of
	// DeleteObjects may list errors for single keys.
	code, _ := got.element("Code")
	if !strings.Contains(got.body, "<Error>") || got.status < http.StatusMultipleChoices {
		code = ""
	}
	wrongCode := code != s.code && s.method != http.MethodHead // the reply to a HEAD has no error document
	if got.status != s.status || wrongCode {
		problem("got %d %s, want %d %s", got.status, code, s.status, s.code)
		return
	}

	// Check what the step expects of the body and the headers.
	if s.whole != nil && got.body != *s.whole {
		problem("got %d other bytes, want %.100q with %d", len(got.body), *s.whole, len(*s.whole))
	}
	for _, part := range s.has {
		part = expand(part)
		if !strings.Contains(got.body, part) {
			problem("the reply lacks %q", part)
		}
	}
	for _, part := range s.hasNot {
		part = expand(part)
		if strings.Contains(got.body, part) {
			problem("the reply must not contain %q", part)
		}
	}
	for _, c := range s.counts {
		if n := strings.Count(got.body, c.what); n != c.n {
			problem("%q occurs %d times, want %d", c.what, n, c.n)
		}
	}
	// The texts in s.ordered must appear in that order.
	rest := got.body
	for _, what := range s.ordered {
		_, behind, ok := strings.Cut(rest, expand(what))
		if !ok {
			problem("%q is missing, or not in order", what)
			break
		}
		rest = behind
	}
	// Each expected header is "Name: value". An empty value demands that the header is absent, and
	// "*" accepts any value.
	for _, h := range s.replies {
		name, want, _ := strings.Cut(expand(h), ":")
		want = strings.TrimSpace(want)
		v := got.header.Get(name)
		matchesWildcard := want == "*" && v != ""
		if v != want && !matchesWildcard {
			problem("%s is %q, want %q", name, v, want)
		}
	}

	// Check what holds for the reply to every request.
	if got.header.Get("X-Amz-Request-Id") == "" || got.header.Get("X-Amz-Id-2") == "" || got.header.Get("Date") == "" {
		problem("the reply has no request id, host id or date")
	}
	if got.header.Get("X-Content-Type-Options") != "nosniff" {
		problem("a browser may guess the content type")
	}
	if code != "" {
		if id, ok := got.element("RequestId"); !ok || id != got.header.Get("X-Amz-Request-Id") {
			problem("the document's request id is not the header's")
		}
	}
	if got.header.Get("Content-Type") == "application/xml" && got.body != "" {
		if err := wellFormed(got.body); err != nil {
			problem("the document is not well formed: %v", err)
		}
	}

	// Save the values that later steps need. "name=@Header" saves a header, and "name=Element" the
	// content of an XML element.
	for _, v := range s.saved {
		name, from, _ := strings.Cut(v, "=")
		if h, ok := strings.CutPrefix(from, "@"); ok {
			vars[name] = got.header.Get(h)
		} else {
			vars[name], _ = got.element(from)
		}
		if vars[name] == "" {
			problem("the reply has no %s", from)
		}
	}
}

// wellFormed returns an error if doc is not well-formed XML.
func wellFormed(doc string) error {
	dec := xml.NewDecoder(strings.NewReader(doc))
	for {
		if _, err := dec.Token(); err != nil {
			if errors.Is(err, io.EOF) {
				return nil
			}
			return err
		}
	}
}
