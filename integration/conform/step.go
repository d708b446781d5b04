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
	main who = iota // owns the bucket of the case
	alt
	other
	nobody // anonymous
)

// step is one request and the expected reply. Its strings can contain {b}, {c}, and {name} for
// values that earlier steps saved.
type step struct {
	method, target string // escaped path and query
	header         []string
	content        string
	user           who
	digest         bool // send a Content-MD5
	v2             bool // sign with version 2
	tls            bool // send it to Site.Secure
	prepare        func(s *Site, st *step,
		expand func(string) string) // changes the step just before it is sent

	status  int
	code    string // of the error document; "" means no error
	has     []string
	hasNot  []string
	whole   *string  // the reply must be exactly this
	replies []string // "Name: value"; "Name:" means absent, "Name: *" any value
	saved   []string // "name=Element" or "name=@Header"
	counts  []count
	ordered []string
}

// count says how often the document contains a text.
type count struct {
	what string
	n    int
}

func do(method, target string) step {
	return step{method: method, target: target, status: http.StatusOK}
}

func get(target string) step        { return do("GET", target) }
func head(target string) step       { return do("HEAD", target) }
func put(target, body string) step  { return do("PUT", target).body(body) }
func post(target, body string) step { return do("POST", target).body(body) }
func del(target string) step        { return do("DELETE", target).gives(http.StatusNoContent) }

func (s step) body(b string) step {
	s.content = b
	return s
}

// with adds request headers.
func (s step) with(headers ...string) step {
	s.header = append(s.header[:len(s.header):len(s.header)], headers...)
	return s
}

func (s step) by(w who) step {
	s.user = w
	return s
}

// gives expects a success with this status, and these texts in the document.
func (s step) gives(status int, has ...string) step {
	s.status = status
	s.has = append(s.has[:len(s.has):len(s.has)], has...)
	return s
}

// shows expects these texts in the document.
func (s step) shows(has ...string) step { return s.gives(s.status, has...) }

// exactly expects this reply.
func (s step) exactly(reply string) step {
	s.whole = &reply
	return s
}

func (s step) hides(hasNot ...string) step {
	s.hasNot = hasNot
	return s
}

// fails expects an error with this status and code.
func (s step) fails(status int, code string) step {
	s.status = status
	s.code = code
	return s
}

// replyHeader expects headers in the reply, in the form of the field replies.
func (s step) replyHeader(headers ...string) step {
	s.replies = append(s.replies[:len(s.replies):len(s.replies)], headers...)
	return s
}

// times expects a text n times in the document.
func (s step) times(what string, n int) step {
	s.counts = append(s.counts[:len(s.counts):len(s.counts)], count{what, n})
	return s
}

// inOrder expects these texts in this order.
func (s step) inOrder(what ...string) step {
	s.ordered = what
	return s
}

// withMD5 sends the Content-MD5 of the body.
func (s step) withMD5() step {
	s.digest = true
	return s
}

func (s step) save(names ...string) step {
	s.saved = names
	return s
}

// reply is the reply to a request.
type reply struct {
	status int
	header http.Header
	body   string
}

// element returns the content of the first element with this name.
func (r *reply) element(name string) (string, bool) {
	_, rest, ok := strings.Cut(r.body, "<"+name+">")
	if !ok {
		return "", false
	}
	v, _, ok := strings.Cut(rest, "</"+name+">")
	return strings.ReplaceAll(v, "&quot;", `"`), ok
}

// run sends the step and checks the reply. It replaces {name} by vars[name], and adds the values
// that the step saves.
func (s step) run(t *testing.T, site *Site, vars map[string]string) {
	t.Helper()
	// {mainname} is the display name of main for this sender, and so on.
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
	if s.prepare != nil {
		s.prepare(site, &s, expand)
	}
	s.target, s.content = expand(s.target), expand(s.content)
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
	code, _ := got.element("Code")
	if !strings.Contains(got.body, "<Error>") || got.status < http.StatusMultipleChoices {
		code = ""
	}
	if got.status != s.status || code != s.code && s.method != http.MethodHead {
		problem("got %d %s, want %d %s", got.status, code, s.status, s.code)
		return
	}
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
	rest := got.body
	for _, what := range s.ordered {
		_, behind, ok := strings.Cut(rest, expand(what))
		if !ok {
			problem("%q is missing, or not in order", what)
			break
		}
		rest = behind
	}
	for _, h := range s.replies {
		name, want, _ := strings.Cut(expand(h), ":")
		want = strings.TrimSpace(want)
		if v := got.header.Get(name); v != want && (want != "*" || v == "") {
			problem("%s is %q, want %q", name, v, want)
		}
	}
	if got.header.Get("X-Amz-Request-Id") == "" || got.header.Get("X-Amz-Id-2") == "" || got.header.Get("Date") == "" {
		problem("the reply has no request id, host id or date")
	}
	if got.header.Get("X-Content-Type-Options") != "nosniff" {
		problem("a browser may guess the content type")
	}
	if id, ok := got.element("RequestId"); code != "" && (!ok || id != got.header.Get("X-Amz-Request-Id")) {
		problem("the document's request id is not the header's")
	}
	if got.header.Get("Content-Type") == "application/xml" && got.body != "" {
		if err := wellFormed(got.body); err != nil {
			problem("the document is not well formed: %v", err)
		}
	}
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
