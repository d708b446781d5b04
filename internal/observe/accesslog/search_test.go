package accesslog

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/internal/observe/requests"
	"ostor/internal/testkit/must"
)

// testLog is an access log for tests. Its request number n ends n seconds after noon.
type testLog struct {
	t       *testing.T
	path    string
	file    *File
	asJSON  bool
	n       int // the number of the next request
	scope   requests.Scope
	pages   int    // how many pages the last search has asked for
	between func() // is called before each page is searched
}

// newTestLog returns an empty log that is searched as the operator. A size of 0 means no limit.
func newTestLog(t *testing.T, size int64) *testLog {
	path := filepath.Join(t.TempDir(), "access.log")
	return &testLog{t: t, path: path, file: open(t, path, size), scope: requests.Scope{Operator: true},
		between: func() {}}
}

// at returns the time n seconds after noon, at which request number n of a testLog ends.
func at(n int) time.Time { return noon.Add(time.Duration(n) * time.Second) }

// add appends count requests of account 1, each with its number as its key. If change is not nil,
// it may alter each request first.
func (s *testLog) add(count int, change func(n int, e *Entry)) {
	var b bytes.Buffer
	w := NewWriter(&b, s.asJSON, volume)
	for range count {
		e := Entry{Signer: "0000000000000001", Request: requests.Request{ID: fmt.Sprintf("%032x", s.n), Time: at(s.n),
			Operation: "GetObject", Bucket: "box", Key: fmt.Sprint(s.n), Status: 200,
			Sender: requests.Sender{AccountID: 1, UserID: 1, AccessKey: "usual"}}}
		if change != nil {
			change(s.n, &e)
		}
		w.Add(&e)
		s.n++
	}
	write(s.t, s.file, b.String())
}

// ask returns one page of a search, as a gateway on the host "one" would.
func (s *testLog) ask(ctx context.Context, query *requests.Query) (requests.Answer, error) {
	s.between()
	s.pages++
	// The question pretends that the access key in the query has the fingerprints "old" and "f1",
	// and that the account in the query is account 1.
	q := &requests.Question{Query: *query, Scope: s.scope, Volume: volume, Fingerprints: []string{"old", "f1"},
		Named: requests.Sender{Account: "ada@example.com", AccountID: 1}}
	a, err := Search(ctx, requests.LogFile{Name: "log", Host: "one", Path: s.path}, q)
	a.Finish(q)
	return a, err
}

// search returns the requests of all pages, the oldest first, and the remarks on how complete the
// log is.
func (s *testLog) search(q requests.Query) (all []requests.Request, caveats string) {
	s.t.Helper()
	s.pages = 0
	search := requests.NewSearch(s.ask, q)
	for search.More() {
		page, err := search.Next(s.t.Context())
		must.Succeed(s.t, err)
		all = append(page, all...)
	}
	return all, strings.Join(search.Caveats(), "\n")
}

func keysOf(list []requests.Request) string {
	var keys []string
	for i := range list {
		keys = append(keys, list[i].Key)
	}
	return strings.Join(keys, " ")
}

func local(t time.Time) string { return t.Local().Format(time.DateTime) }

// TestFilters writes ten different requests, whose keys are their numbers. It checks which of them
// each filter finds, for the operator and for customers, in a log of text and in one of JSON.
func TestFilters(t *testing.T) {
	t.Parallel()
	for _, asJSON := range []bool{false, true} {
		s := newTestLog(t, 0)
		s.asJSON = asJSON
		changes := []func(*Entry){
			0: func(*Entry) {},
			1: func(e *Entry) { e.AccessKey = "leaked" },
			2: func(e *Entry) {
				e.AccessKey = "temporary"
				e.ParentKey = "leaked"
			},
			3: func(e *Entry) {
				e.Signer = ""
				e.Status = 403
				e.Code = "InvalidAccessKeyId"
				e.Sender = requests.Sender{AccessKey: "leak... (6 characters)", Fingerprint: "f1"}
			},
			4: func(e *Entry) {
				e.Signer = "00000000000000aa"
				e.User = "web"
				e.Bucket = "leaked"
				e.Lists = true
			},
			5: func(e *Entry) {
				e.Signer = "0000000000000002"
				e.AccountID = 2
				e.ParentKey = "leaked"
			},
			6: func(e *Entry) {
				e.AccessKey = "leaked"
				e.Watches = true
			},
			7: func(e *Entry) {
				e.Status = 304
				e.Code = "NotModified"
				e.Duration = 500 * time.Millisecond
			},
			8: func(e *Entry) {
				e.Operation = "DeleteObjects"
				e.Refused = 1
			},
			9: func(e *Entry) {
				e.Signer = ""
				e.UserID = 0xaa
				e.Status = 403
				e.AccessKey = `a"b`
			},
		}
		s.add(len(changes), func(n int, e *Entry) { changes[n](e) })
		operator := requests.Scope{Operator: true}
		account := requests.Scope{Account: 1}
		for _, tc := range []struct {
			scope  requests.Scope
			filter requests.Filter
			want   string
		}{
			// want has the numbers of the requests to find. Request 6 is a watch, which only a
			// search for its id or its access key finds. Request 3 has an unknown key, which is
			// found by its fingerprint.
			{operator, requests.Filter{}, "0 1 2 3 4 5 7 8 9"},
			{operator, requests.Filter{AccessKey: "leaked"}, "1 2 3 5 6"},
			{operator, requests.Filter{User: "leaked"}, "1 2 3 5 6"},
			{operator, requests.Filter{AccessKey: "leaked", Failed: true}, "3"},
			{operator, requests.Filter{AccessKey: "leaked", User: "0000000000000002"}, "5"},
			{operator, requests.Filter{AccessKey: "leaked", User: "ada@example.com/web"}, ""},
			{operator, requests.Filter{Failed: true}, "3 8 9"},
			{operator, requests.Filter{Statuses: []string{"3xx", "AccessDenied"}}, "7 8"},
			{operator, requests.Filter{Bucket: "leaked", Prefix: "4"}, "4"},
			{operator, requests.Filter{Operation: "deleteobjects"}, "8"},
			{operator, requests.Filter{AtLeast: time.Millisecond}, "7"},
			{operator, requests.Filter{ID: fmt.Sprintf("%032X", 6)}, "6"},
			{account, requests.Filter{}, "0 1 2 4 7 8 9"},
			{account, requests.Filter{AccessKey: "leaked"}, "1 2 6"},
			{account, requests.Filter{AccessKey: `a"b`}, "9"},
			{account, requests.Filter{User: "ada@example.com/web"}, "4"},
			{account, requests.Filter{User: "00000000000000AA"}, "4 9"},
			{requests.Scope{Account: 1, User: 0xaa}, requests.Filter{}, "4 9"},
			{requests.Scope{Account: 1, AccessKey: "temporary"}, requests.Filter{}, "2"},
			{requests.Scope{Account: 2}, requests.Filter{}, "5"},
			{requests.Scope{}, requests.Filter{}, ""},
		} {
			s.scope = tc.scope
			found, caveats := s.search(requests.Query{Filter: tc.filter})
			if got := keysOf(found); got != tc.want {
				t.Errorf("%+v finds with %+v the requests %q, want %q", tc.scope, tc.filter, got, tc.want)
			}
			if tc.scope.Operator {
				continue
			}
			// Customers must learn neither the host's name, which is "one", nor parent keys that
			// they have not asked for.
			revealsTooMuch := slices.ContainsFunc(found, func(r requests.Request) bool {
				hasOtherParentKey := r.ParentKey != "" && r.ParentKey != tc.filter.AccessKey
				return r.Host != "" || hasOtherParentKey
			})
			if revealsTooMuch || strings.Contains(caveats, "one") {
				t.Errorf("%+v learns too much: %+v %s", tc.scope, found, caveats)
			}
		}
	}
}

// TestPagesDuringRotation checks that a search returns each request exactly once, although the log
// is rotated between its pages.
func TestPagesDuringRotation(t *testing.T) {
	t.Parallel()
	s := newTestLog(t, 8*MinSize)
	s.add(6000, nil)

	// Each page is preceded by enough new requests to rotate the log now and then. The search must
	// find requests 100 to 5999, which takes at least nine pages of 700.
	s.between = func() { s.add(300, func(_ int, e *Entry) { e.Bucket = "later" }) }
	found, caveats := s.search(requests.Query{Bucket: "box", Since: at(100), Limit: 700})
	if len(found) != 5900 || s.pages < 9 || caveats != "The access log of one reaches back to "+local(noon)+"." {
		t.Fatalf("%d requests on %d pages: %s", len(found), s.pages, caveats)
	}
	for i := range found {
		if found[i].Key != fmt.Sprint(100+i) {
			t.Fatalf("request %d is %s", 100+i, found[i].Key)
		}
	}
}

// TestReach overfills a log, so that its oldest lines are deleted, and adds a report of lost lines.
// Even a search that finds nothing must tell how far back the log reaches, and how many lines it
// has lost.
func TestReach(t *testing.T) {
	t.Parallel()
	s := newTestLog(t, MinSize)
	s.add(6000, nil)
	const asJSON, lostLines = false, 7
	write(t, s.file, string(LostLine(asJSON, at(s.n), lostLines)))
	s.add(10, nil)
	// The first search returns all that is left, to learn the oldest request. The second one asks
	// for an access key that nobody has used.
	found, _ := s.search(requests.Query{Since: noon})
	want := "The access log of one reaches back only to " + local(found[0].Time) + ".\n" +
		"The access log of one has lost lines in this time: 7."
	if none, got := s.search(requests.Query{Since: noon, AccessKey: "x"}); got != want ||
		len(none) > 0 || found[0].Key == "0" {
		t.Errorf("got %q, want %q", got, want)
	}
}

// TestLogOfEarlierRelease searches a log that has lines without access keys, damaged lines, both
// text and JSON, and files that logrotate has rotated.
func TestLogOfEarlierRelease(t *testing.T) {
	t.Parallel()
	s := newTestLog(t, 0)

	// The older file has lines without access keys, then two requests, damage, and a third request.
	old := "time=" + at(-9).Format(time.RFC3339) + " level=INFO msg=request status=200\n"
	write(t, s.file, strings.Repeat(old, 10))
	s.add(2, nil)
	write(t, s.file, strings.Repeat("\x00", 3*blockSize)+"\n\ndamage\n")
	s.add(1, nil)

	// Rotate it as logrotate does. A compressed file must be ignored.
	must.Succeed(t, os.Rename(s.path, s.path+".1"))
	must.Succeed(t, os.Chtimes(s.path+".1", noon, noon))
	must.Succeed(t, os.WriteFile(s.path+".2.gz", []byte(old), 0o600))

	// The current file has two more requests in JSON, and half a line.
	s.asJSON = true
	s.add(2, nil)
	write(t, s.file, `{"time":"`)
	// The search finds all five requests, whose keys are their numbers. Its caveat names the time
	// of the lines without access keys.
	found, caveats := s.search(requests.Query{Since: at(-100), AccessKey: "usual"})
	if keysOf(found) != "0 1 2 3 4" || !strings.Contains(caveats, "only to "+local(at(-9))) {
		t.Errorf("found %s: %s", keysOf(found), caveats)
	}
}

// TestPageOfCustomerIsCheap checks that one page of a customer's search stays within the limits of
// docs/reference/security.md.
func TestPageOfCustomerIsCheap(t *testing.T) {
	s := newTestLog(t, 0)

	// One request of account 0xb0b is followed by twice as many bytes as a page may read, all in
	// requests of account 1.
	long := strings.Repeat("k", MaxName)
	s.add(1, func(_ int, e *Entry) { e.AccountID = 0xb0b })
	s.add(2*customerBudget.read/MaxName, func(_ int, e *Entry) { e.Key = long })

	// The first page must be cheap in three cases: no recent line is of the account, every such
	// line matches, or these lines are of the account but lack the prefix.
	for _, tc := range []struct {
		account requests.ID
		prefix  string
	}{{0xb0b, ""}, {1, ""}, {1, "none"}} {
		s.scope = requests.Scope{Account: tc.account}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		q := requests.Query{Log: true, Limit: requests.MaxLimit, Prefix: tc.prefix}
		a, err := s.ask(t.Context(), &q)
		runtime.ReadMemStats(&after)
		must.Succeed(t, err)
		info, err := os.Stat(s.path)
		must.Succeed(t, err)
		next, isOpen := a.Cursor.In("log")
		used := after.TotalAlloc - before.TotalAlloc
		bytesRead := info.Size() - next.Offset
		if used > 750<<10 || !isOpen || bytesRead > int64(customerBudget.read) {
			t.Errorf("%+v: %d bytes of memory, and the page ends at %+v of %d", tc, used, next, info.Size())
		}
	}

	// The further pages must still reach the oldest request.
	s.scope = requests.Scope{Account: 0xb0b}
	if found, _ := s.search(requests.Query{}); keysOf(found) != "0" {
		t.Errorf("all pages have %q", keysOf(found))
	}
}

// TestSearchEndsAtItsTime checks that a search for the last few seconds does not read the whole
// log.
func TestSearchEndsAtItsTime(t *testing.T) {
	t.Parallel()
	s := newTestLog(t, 0)
	s.add(10000, nil)
	s.scope = requests.Scope{Account: 1}
	// Request n ends n seconds after noon, so the search asks for the last ten requests.
	if found, _ := s.search(requests.Query{Since: at(9990)}); len(found) != 10 || s.pages > 3 {
		t.Errorf("%d requests on %d pages", len(found), s.pages)
	}
}
