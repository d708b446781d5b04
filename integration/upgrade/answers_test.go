//go:build linux

package upgrade

import (
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ostor/internal/testkit/must"
)

// difference is an intended change between an answer of a release and the answer of today's
// programs.
type difference struct {
	release string
	change  *regexp.Regexp // matches the change, described as "QUESTION: FACT was OLD and is NEW"
	reason  string
}

var differences = []difference{
	{"0.1.0", regexp.MustCompile(`query-users --json: \.Users\[\d+\]\.Flags count was "0" and is "1"`),
		"the first user becomes an administrator"},
	{"0.1.0", regexp.MustCompile(`in acls-.*/DisplayName was "\S+@\S+" and is "[0-9a-f]{16}"`),
		"a user must not see the e-mail address of another one"},
	{"0.3.0", regexp.MustCompile(`GET \?policy in principals-.* was ".*:user/app\b.*" and is ".*:user/renamed\b`),
		"a policy that is written back must mean the same user"},
}

// volatile matches the names of the headers and fields that are not compared between two answers.
// Most of them change without an upgrade, because they depend on the request or the clock. Error
// messages are for people, and may be reworded.
var volatile = regexp.MustCompile(`^(Date|X-Amz-Request-Id|X-Amz-Id-2|X-Amz-Req-Time-Micros)$|` +
	`^/Error/(RequestId|HostId|Message|CanonicalRequest|StringToSign|SignatureProvided)|\.(lastHour|lastUsed)\b|` +
	`^/\w+Response/(ResponseMetadata/RequestId|RequestId|Error/Message)$|^X-Amzn-Requestid$`)

// items are the XML elements that stand for one stored thing in a list. Today's answers may have
// new elements of other kinds. But a new element of these kinds counts as a change, even if the
// release showed none.
var items = []string{"Bucket", "CommonPrefixes", "Contents", "DeleteMarker", "Grant", "Part", "Tag", "Upload",
	"Version", "member"}

// question is a read-only request or command. The tests ask it before and after an upgrade, and
// compare the answers.
type question struct {
	name string

	// status is the HTTP status with which the release must answer, or 0 for a command. Checking it
	// exposes a mistyped question, which would get the same error from every version.
	status int
	send   func() (reply, error)

	// settles says that the right answer may take a while to appear, for example after a start. The
	// question is then repeated until its answer matches.
	settles bool
	answer  facts
}

// facts maps the name of each detail of an answer to its value. The details are the status, each
// header, and each value in an XML or JSON body.
type facts map[string]string

// ask registers a read-only request whose reply must be the same before and after the upgrade, and
// must have this status. It does not send the request. store.record sends it after the release has
// filled the store.
func (c client) ask(status int, request string, header ...string) *question {
	name := fmt.Sprintf("%s in %s by %q %.60q", request, c.bucket, c.user.email, header)
	return c.store.add(&question{name: name, status: status,
		send: func() (reply, error) { return c.send(request, "", header...) }})
}

// bucketListing is the target of a GET that lists the client's bucket.
const bucketListing = ""

// askAll registers a GET of each target, whose reply must have the status 200, and must be the same
// before and after the upgrade.
func (c client) askAll(targets ...string) {
	for _, target := range targets {
		c.ask(200, "GET "+target)
	}
}

// askCommand registers a command whose output must be the same before and after the upgrade. It
// does not run the command yet.
func (s *store) askCommand(program string, args ...string) *question {
	return s.add(&question{name: program + " " + strings.Join(args, " "), send: func() (reply, error) {
		out, err := s.output(program, args...)
		return reply{body: out}, err
	}})
}

// add registers a question, which will be asked before and after the upgrade, and returns it.
func (s *store) add(q *question) *question {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.questions = append(s.questions, q)
	return q
}

// answered sends the question's request. It returns an error if the request fails or gets a status
// of 500 or more, as when a service that it needs is unavailable.
func (q *question) answered() error {
	r, err := q.send()
	if err == nil && r.status >= 500 {
		err = fmt.Errorf("%s: status %d: %s", q.name, r.status, r.body)
	}
	return err
}

// record sends the running programs all registered questions, and keeps their answers for later
// comparisons. Each answer must have the status that its question expects.
func (s *store) record() {
	s.recordAgain()
	for _, q := range s.questions {
		if got := q.answer["status"]; got != strconv.Itoa(q.status) {
			s.Errorf("%s: %s answers with status %s, want %d: %v", q.name, s.release.Version, got, q.status, q.answer)
		}
	}
	s.Logf("%d questions", len(s.questions))
}

// recordAgain asks the running programs all questions, and replaces the recorded answers with
// theirs.
func (s *store) recordAgain() {
	for _, q := range s.questions {
		r, err := q.send()
		must.Succeed(s.T, err)
		q.answer = factsOf(r)
	}
	s.recordedBy = s.rig.Programs
}

// compare asks all questions again, and fails the test if an answer differs from the recorded one.
// when describes the moment, for the message.
func (s *store) compare(when string) {
	s.Helper()

	// Intended differences count only if the recorded answers come from the release.
	var allowed []difference
	for _, d := range differences {
		if d.release == s.release.Version && s.recordedBy != s.today {
			allowed = append(allowed, d)
		}
	}
	for _, q := range s.questions {
		check := func() error {
			r, err := q.send()
			if err != nil {
				return err
			}
			return s.unexcused(q, factsOf(r), allowed)
		}
		err := check()
		// Once the test has failed, do not spend time on retries.
		if err != nil && q.settles && !s.Failed() {
			err = wait.Retry(s.Context(), check)
		}
		if err != nil {
			s.Errorf("store of %s, %s: %s:\n%v", s.release.Version, when, q.name, err)
		}
	}
	if s.Failed() {
		s.Fatal("Today's programs must read what each release has stored. If an answer has changed on purpose, " +
			"add a row to the table differences.")
	}
}

// unexcused compares got with the recorded answer of a question. It returns an error that lists the
// changes which none of the allowed differences matches.
func (s *store) unexcused(q *question, got facts, allowed []difference) error {
	var errs []error
	for _, name := range q.answer.changedIn(got) {
		change := fmt.Sprintf("%s was %q and is gone", name, q.answer[name])
		if value, ok := got[name]; ok {
			change = fmt.Sprintf("%s was %q and is %q", name, q.answer[name], value)
		}
		i := slices.IndexFunc(allowed, func(d difference) bool { return d.change.MatchString(q.name + ": " + change) })
		if i < 0 {
			errs = append(errs, errors.New(change))
		} else {
			// Remember that this intended difference has occurred.
			s.excused[allowed[i]] = true
		}
	}

	// If the status has changed, all other changes follow from that, so report only the status.
	if was := q.answer["status"]; len(errs) > 0 && got["status"] != was {
		return fmt.Errorf("status was %s and is %s %s", was, got["status"], got["/Error/Code"])
	}
	const maxReported = 5
	return errors.Join(errs[:min(len(errs), maxReported)]...)
}

// checkDifferences fails the test for each change that the table differences lists as intended for
// this release, but that has not occurred.
func (s *store) checkDifferences() {
	for _, d := range differences {
		if d.release == s.release.Version && !s.excused[d] {
			s.Errorf("the difference %q of %s excuses nothing: remove its row", d.change, d.release)
		}
	}
}

// changedIn returns the names of the headers and fields that are gone or different in a later
// answer. It ignores those that may change at any time, such as the date.
func (f facts) changedIn(later facts) (names []string) {
	for name, was := range f {
		value, ok := later[name]
		changed := !ok || value != was
		if changed && !volatile.MatchString(name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// factsOf breaks a reply up into the details that are compared: the status, each header, and each
// value of an XML or JSON body. Any other body is a single detail.
func factsOf(r reply) facts {
	f := facts{"status": strconv.Itoa(r.status)}
	for name, values := range r.header {
		f[name] = strings.Join(values, ", ")
	}
	var tree xmlElement
	var value any
	switch {
	case strings.HasPrefix(r.body, "<?xml") && xml.Unmarshal([]byte(r.body), &tree) == nil:
		f.addXML("/"+tree.XMLName.Local, tree)
	case strings.HasPrefix(r.body, "{") && json.Unmarshal([]byte(r.body), &value) == nil:
		f.addJSON("", value)
	default:
		f["body"] = fmt.Sprintf("%.200s (%d bytes, CRC %08x)", r.body, len(r.body), crc32.ChecksumIEEE([]byte(r.body)))
		if r.status < 300 {
			// This is the content of an object, so its Content-Length is compared too.
			return f
		}
		// Do not compare an error page, because it contains the request id, which differs each
		// time.
		delete(f, "body")
	}

	// Do not compare the length of a document, which changes whenever a version adds something to
	// it.
	delete(f, "Content-Length")
	return f
}

type xmlElement struct {
	XMLName  xml.Name
	Attrs    []xml.Attr   `xml:",any,attr"`
	Text     string       `xml:",chardata"`
	Children []xmlElement `xml:",any"`
}

// addXML adds the text and the attributes of an element and of all elements inside it. It also adds
// the number of children with each name, so that an additional child counts as a change.
func (f facts) addXML(path string, e xmlElement) {
	f[path] = e.Text
	for _, a := range e.Attrs {
		f[path+"@"+a.Name.Local] = a.Value
	}

	// Start the count of each element in items at 0, so that it is noticed if a later answer has
	// one and this answer has none.
	counts := map[string]int{}
	for _, name := range items {
		counts[name] = 0
	}
	for _, child := range e.Children {
		name := child.XMLName.Local
		counts[name]++
		// Repeated names become A, A[2], A[3] and so on.
		if counts[name] > 1 {
			name += fmt.Sprintf("[%d]", counts[name])
		}
		f.addXML(path+"/"+name, child)
	}

	// An element without children gets no counts, unless it is known to be a list.
	for name, n := range counts {
		if n > 0 || len(e.Children) > 0 || slices.Contains(lists, e.XMLName.Local) {
			f[path+"/"+name+" count"] = strconv.Itoa(n)
		}
	}
}

// lists are the XML elements that contain nothing but a list of stored things. The length of such a
// list is compared even if it is empty.
var lists = []string{"AccessControlList", "Buckets", "TagSet"}

// addJSON adds each scalar in a JSON value under its path, such as ".keys[0].id". It also adds the
// length of each list.
func (f facts) addJSON(path string, value any) {
	switch v := value.(type) {
	case map[string]any:
		for name, member := range v {
			f.addJSON(path+"."+name, member)
		}
	case []any:
		f[path+" count"] = strconv.Itoa(len(v))
		for i, item := range v {
			f.addJSON(fmt.Sprintf("%s[%d]", path, i), item)
		}
	default:
		f[path] = fmt.Sprintf("%#v", v)
	}
}

// TestChangedFacts checks which differences between two bodies count as a change. A new field does
// not, but a new item in a list does.
func TestChangedFacts(t *testing.T) {
	const prolog = `<?xml version="1.0"?>`
	for _, c := range []struct{ was, is, changed string }{
		{prolog + "<L><A>1</A></L>", prolog + "<L><New>2</New><A>1</A></L>", ""},
		{prolog + "<L><A>1</A></L>", prolog + "<L><A>2</A></L>", "/L/A"},
		{prolog + "<L><A>1</A></L>", prolog + "<L><A>1</A><A>1</A></L>", "/L/A count"},
		{prolog + "<L><A>1</A></L>", prolog + "<L><A>1</A><Contents/></L>", "/L/Contents count"},
		{prolog + "<L><TagSet/></L>", prolog + "<L><TagSet><Tag/></TagSet></L>", "/L/TagSet/Tag count"},
		{`{"a":1}`, `{"a":1,"b":2}`, ""},
		{`{"a":1}`, `{"a":"1"}`, ".a"},
		{`{"a":1}`, `{"b":1}`, ".a"},
		{`{"a":[]}`, `{"a":[1]}`, ".a count"},
		{"bytes", "bytez", "body"},
	} {
		changed := factsOf(reply{body: c.was}).changedIn(factsOf(reply{body: c.is}))
		if got := strings.Join(changed, ","); got != c.changed {
			t.Errorf("from %s to %s: changed %q, want %q", c.was, c.is, got, c.changed)
		}
	}
}
