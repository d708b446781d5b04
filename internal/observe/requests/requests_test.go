package requests

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

var (
	operator = Scope{Operator: true}
	ann      = Sender{Account: "ann@example.com", AccountID: 0xa, UserID: 0xa, AccessKey: "ANN"}
	web      = Sender{Account: "ann@example.com", User: "web", AccountID: 0xa, UserID: 0xa1, AccessKey: "WEB"}
	webToo   = Sender{Account: "ann@example.com", User: "web", AccountID: 0xa, UserID: 0xa1, AccessKey: "WEB2"}
	bob      = Sender{Account: "bob@example.com", AccountID: 0xb, UserID: 0xb, AccessKey: "BOB"}
)

// add records a request as if it had just ended.
func add(l *Log, r Request) {
	r.Time = time.Now().Add(-r.Duration)
	l.Add(&r)
}

// ask returns the answer to a query as a client with the scope s would get it.
func ask(l *Log, s Scope, q Query) Answer {
	question := &Question{Query: q, Scope: s}
	a := l.Answer(question)
	a.Finish(question)
	return a
}

// ids returns the ids of an answer's requests, separated by spaces.
func ids(a Answer) string {
	var all []string
	for i := range a.Requests {
		all = append(all, a.Requests[i].ID)
	}
	return strings.Join(all, " ")
}

// fill adds seven requests of different senders and outcomes. Only number 6 is neither slow nor
// failed.
func fill(l *Log) {
	add(l, Request{ID: "1", Sender: ann, Operation: "GetObject", Bucket: "a", Key: "x/1", Status: 404,
		Code: "NoSuchKey"})
	add(l, Request{ID: "2", Sender: web, Operation: "PutObject", Bucket: "a", Key: "y", Status: 403,
		Code: "AccessDenied"})
	add(l, Request{ID: "3", Sender: webToo, Bucket: "ab", Key: "x/2", Status: 200, Duration: 2 * time.Second})
	add(l, Request{ID: "4", Sender: bob, Bucket: "a", Status: 503, Code: "SlowDown", Duration: 5 * time.Second})
	add(l, Request{ID: "5", Bucket: "a", Status: 403, Code: "AccessDenied"})
	add(l, Request{ID: "6", Sender: ann, Bucket: "a", Status: 200})
	// A deletion of several keys, of which some were refused.
	add(l, Request{ID: "7", Sender: bob, Bucket: "b", Status: 200, Code: "AccessDenied"})
}

// TestSelection checks that scopes and filters select the same requests in a watch as in a query
// for past requests. The exception is request 6, a quick success, which only a watch gets.
func TestSelection(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		scope  Scope
		filter Filter
		want   string
	}{
		{operator, Filter{}, "1 2 3 4 5 6 7"},
		{operator, Filter{Failed: true}, "1 2 4 5 7"},
		{operator, Filter{User: "ANN@example.com"}, "1 2 3 6"},
		{operator, Filter{User: "000000000000000a"}, "1 2 3 6"},
		{operator, Filter{User: "00000000000000a1"}, "2 3"},
		{operator, Filter{User: "web"}, "2 3"},
		{operator, Filter{User: "ann@example.com/web"}, "2 3"},
		{operator, Filter{User: "WEB2"}, "3"},
		{operator, Filter{User: "anonymous"}, "5"},
		// This name is as long as an id, but is none.
		{operator, Filter{User: "a-name-of-16-abc"}, ""},
		{operator, Filter{Bucket: "a", Prefix: "x/"}, "1"},
		{operator, Filter{Operation: "s3:putobject"}, "2"},
		{operator, Filter{User: "web@ann@example.com"}, "2 3"},
		{operator, Filter{Statuses: []string{"404", "5xx"}}, "1 4"},
		{operator, Filter{Statuses: []string{"accessdenied"}}, "2 5 7"},
		{operator, Filter{Statuses: []string{"xxx"}}, ""},
		{operator, Filter{AtLeast: 3 * time.Second}, "4"},
		{Scope{Account: 0xa}, Filter{}, "1 2 3 6"},
		{Scope{Account: 0xa}, Filter{User: "BOB"}, ""},
		{Scope{Account: 0xa}, Filter{ID: "4"}, ""},
		{Scope{Account: 0xa, User: 0xa1}, Filter{}, "2 3"},
		{Scope{Account: 0xa, AccessKey: "WEB"}, Filter{}, "2"},
		{Scope{}, Filter{}, ""},
	} {
		l := NewLog("host", 0)
		live := Query{Filter: tc.filter, Watch: "w"}
		ask(l, tc.scope, live) // the first query starts the watch
		fill(l)
		if got := ids(ask(l, tc.scope, live)); got != tc.want {
			t.Errorf("%+v watches %+v: got %q, want %q", tc.scope, tc.filter, got, tc.want)
		}
		// A query for past requests must find the same ids, without the 6.
		want := strings.Join(strings.Fields(strings.ReplaceAll(tc.want, "6", "")), " ")
		if got := ids(ask(l, tc.scope, Query{Filter: tc.filter})); got != want {
			t.Errorf("%+v looks back for %+v: got %q, want %q", tc.scope, tc.filter, got, want)
		}
	}
}

// TestWatchOfLastingRequests checks that a watch with the filter Lasting gets only the requests
// whose field Lasting is set, and that this field is still set in the answer.
func TestWatchOfLastingRequests(t *testing.T) {
	t.Parallel()
	l := NewLog("host", 0)
	q := Query{Lasting: true, Watch: "w"}
	ask(l, operator, q) // the first query starts the watch
	add(l, Request{ID: "1", Sender: ann, Operation: "GetObject", Status: 200})
	add(l, Request{ID: "2", Sender: ann, Operation: "CreateBucket", Status: 200, Lasting: true})
	a := ask(l, operator, q)
	if ids(a) != "2" || !a.Requests[0].Lasting {
		t.Errorf("got %+v, want only request 2, as a lasting one", a.Requests)
	}
}

// TestLookBack asks for past requests. Of the six failed or slow ones in the last hour, a limit of
// two must give the newest, and count the other four. A question for another volume must get
// nothing.
func TestLookBack(t *testing.T) {
	t.Parallel()
	l := NewLog("host", 0)
	l.Add(&Request{ID: "0", Status: 500, Time: time.Now().Add(-2 * time.Hour)})
	fill(l)
	if a := ask(l, operator, Query{Since: time.Now().Add(-time.Hour), Limit: 2}); ids(a) != "5 7" || a.Omitted != 4 {
		t.Errorf("got %q and %d more", ids(a), a.Omitted)
	}
	if a := l.Answer(&Question{Scope: operator, Volume: 1}); len(a.Requests)+len(a.Gateways) > 0 {
		t.Errorf("the operator of another volume gets %+v", a)
	}
}

// TestWhatIsShown checks who sees which details of a failure. An operator sees all reasons, hosts
// and servers. An account sees only reasons that are not private, and a single user sees none.
// Nobody sees secrets.
func TestWhatIsShown(t *testing.T) {
	t.Parallel()
	l := NewLog("host7", 0)
	add(l, Request{ID: "1", Sender: web, Status: 403, Why: &Why{Reason: "own policy"},
		Spent: Spent{HeldFor: "server9"}})
	add(l, Request{ID: "2", Sender: web, Status: 403, Why: &Why{Reason: "foreign policy", Private: true}})
	const url = "k?X-Amz-Security-Token=SECRET&X-Amz-Signature=SECRET"
	add(l, Request{ID: "3", Sender: web, Status: 403, Key: url, Message: "k%3FSignature%3DSECRET",
		Why: &Why{Resource: url, Reason: url}})
	for scope, want := range map[Scope][]string{
		operator:                   {"own policy", "foreign policy", "host7", "server9"},
		{Account: 0xa}:             {"own policy"},
		{Account: 0xa, User: 0xa1}: nil,
	} {
		text, err := json.Marshal(ask(l, scope, Query{}))
		for _, part := range []string{"own policy", "foreign policy", "host7", "server9", "SECRET"} {
			if err != nil || strings.Contains(string(text), part) != slices.Contains(want, part) {
				t.Errorf("%+v, %q: got %s, %v", scope, part, text, err)
			}
		}
	}
}

// TestMemoryIsBoundedAndShared floods a log, first from one account and then from very many. The
// log must stay within its memory, and the first flood must not displace other requests.
func TestMemoryIsBoundedAndShared(t *testing.T) {
	t.Parallel()
	l := NewLog("host", 0)
	// check verifies the count of kept bytes, the limit, and that no buffer is much too large.
	check := func() {
		t.Helper()
		sum := 0
		for _, share := range l.shares {
			sum += len(share.records)
			if cap(share.records) > 3*len(share.records) {
				t.Errorf("%d bytes take a buffer of %d", len(share.records), cap(share.records))
			}
		}
		if sum != l.kept || sum > keptBytes || sum < keptBytes/2 {
			t.Errorf("the records have %d bytes, and %d are counted", sum, l.kept)
		}
	}

	// One account floods the log with errors, whose keys have many different lengths.
	fill(l)
	long := strings.Repeat("k", 1<<20)
	for i := range 30000 {
		// The length i%30*i, that is (i mod 30) times i, stays below 1 MiB.
		add(l, Request{ID: fmt.Sprint("flood", i), Sender: bob, Status: 404, Key: long[:i%30*i]})
	}
	check()
	// The requests 1 to 7 come from fill. The log does not keep request 6, which is neither slow
	// nor failed.
	if got := ids(ask(l, operator, Query{Limit: MaxLimit})); !strings.HasPrefix(got, "1 2 3 4 5 7 flood") ||
		!strings.HasSuffix(got, "flood29999") {
		t.Errorf("a flood has displaced other requests: %.100s", got)
	}

	// So many accounts have one error each that whole groups must be deleted.
	for i := range 30000 {
		add(l, Request{ID: fmt.Sprint(i), AccountID: ID(100 + i), Status: 403, Key: long[:100]})
	}
	check()
	if got := ids(ask(l, operator, Query{Limit: 1})); got != "29999" {
		t.Errorf("the newest is %q", got)
	}
}

// TestWatcherThatDoesNotRead lets far more requests pass than a watch can queue. The watcher must
// learn how many it has missed, and its rates must include them all.
func TestWatcherThatDoesNotRead(t *testing.T) {
	t.Parallel()
	l := NewLog("host", 0)
	q := Query{Watch: "w", Limit: MaxLimit}
	own := Scope{Account: 0xa}

	// An operator and an account start to watch. All requests come from another account.
	begun := ask(l, operator, q).Gateways[0].Since
	ask(l, own, q)
	const n = 50000
	for i := range n {
		add(l, Request{ID: fmt.Sprint(i), Sender: bob, Status: 200, Duration: time.Duration(i%100) * time.Millisecond})
	}
	a := ask(l, operator, q)
	if a.Omitted == 0 || int(a.Omitted)+len(a.Requests) != n || !a.Gateways[0].Since.Equal(begun) {
		t.Errorf("got %d requests, and %d are missing", len(a.Requests), a.Omitted)
	}

	// The durations are spread evenly from 0 to 99 ms, and are rounded up by as much as 13 %.
	load := a.Load
	medianFits := 49 <= load.Median.Milliseconds() && load.Median.Milliseconds() <= 56
	p95Fits := 94 <= load.P95.Milliseconds() && load.P95.Milliseconds() <= 107
	if !medianFits || !p95Fits || load.Senders["bob@example.com"] != load.Requests {
		t.Errorf("the load is %+v", load)
	}
	// The account must learn nothing of the others' requests, and the operator must not get them
	// twice.
	if a := ask(l, own, q); a.Omitted != 0 || a.Load.Requests != 0 {
		t.Errorf("an account learns of others: %+v", a)
	}
	if a := ask(l, operator, q); len(a.Requests) > 0 || !l.IsWatched() {
		t.Errorf("got %d requests again", len(a.Requests))
	}

	// A request that ends after WatchFor makes the log drop the idle watches.
	l.Add(&Request{Time: time.Now().Add(WatchFor + time.Second)})
	if l.IsWatched() {
		t.Error("a watch outlasts its watcher")
	}
}

// takeWatches begins up to n watches of a scope, and returns how many were admitted.
func takeWatches(l *Log, s Scope, n int) (admitted int) {
	for i := range n {
		if !ask(l, s, Query{Watch: fmt.Sprint(i)}).Full {
			admitted++
		}
	}
	return admitted
}

// TestFurtherWatchersBlindNobody checks that a watch beyond the limit is refused, and does not
// displace a running one. Only its owner can end a watch, and that makes room for another.
func TestFurtherWatchersBlindNobody(t *testing.T) {
	t.Parallel()
	for _, scope := range []Scope{operator, {Account: 0xa}} {
		l := NewLog("host", 0)
		if n := takeWatches(l, scope, 100); n != watchesPerParty {
			t.Errorf("%+v has %d watches", scope, n)
		}
		add(l, Request{ID: "1", Sender: ann, Status: 200})
		if !ask(l, scope, Query{Watch: "late"}).Full {
			t.Errorf("%+v has one watch too many", scope)
		}
		for i := range watchesPerParty {
			if got := ids(ask(l, scope, Query{Watch: fmt.Sprint(i)})); got != "1" {
				t.Errorf("watcher %d of %+v gets %q", i, scope, got)
			}
		}
		// Only the owner of the watch "0" can end it, and so make room for the watch "late".
		ask(l, Scope{Account: 0xb}, Query{Watch: "0", End: true})
		if !ask(l, scope, Query{Watch: "late"}).Full {
			t.Errorf("another account has ended a watch of %+v", scope)
		}
		ask(l, scope, Query{Watch: "0", End: true})
		if ask(l, scope, Query{Watch: "late"}).Full {
			t.Errorf("the end of a watch of %+v makes no room for another", scope)
		}
	}
}

// TestWatchersLeaveRoomForOthers checks that those who open many watches cannot lock out others.
func TestWatchersLeaveRoomForOthers(t *testing.T) {
	t.Parallel()
	l := NewLog("host", 0)

	// Watchers who see only their own requests must leave room for a watcher of their whole
	// account.
	for i := range 100 {
		takeWatches(l, Scope{Account: 1, AccessKey: fmt.Sprint(i)}, 10)
	}
	if n := takeWatches(l, Scope{Account: 1}, 10); n != watchesPerParty {
		t.Errorf("an account's users leave its root user %d watches", n)
	}

	// Each further account must get at least one watch.
	for i := range 100 {
		if takeWatches(l, Scope{Account: ID(2 + i)}, 10) == 0 {
			t.Fatalf("%d accounts lock out another", i)
		}
	}

	// Finally the absolute limit is reached. The refusal must not name the host.
	var last Answer
	for i := range 1000 {
		last = ask(l, Scope{Account: ID(200 + i)}, Query{Watch: "w"})
	}
	if len(l.watches) != ofAllCustomers || !last.Full || len(last.Silent) != 1 ||
		strings.Contains(last.Silent[0], "host") {
		t.Errorf("accounts have %d watches, and the last gets %+v", len(l.watches), last)
	}

	// Operators have their own limit.
	for i := range 10 {
		if takeWatches(l, Scope{Operator: true, Account: ID(i)}, 10) == 0 {
			t.Errorf("operator %d is locked out", i)
		}
	}
}

// TestGaps checks that each kind of gap in a watch is reported once: omitted requests, a host that
// does not answer, and a gateway that has begun the watch anew.
func TestGaps(t *testing.T) {
	t.Parallel()
	var gaps Gaps
	first := []Gateway{{"a", time.Unix(1, 0)}}
	again := []Gateway{{"a", time.Unix(2, 0)}}
	for i, step := range []struct {
		Answer
		want string
	}{
		{Answer{Gateways: first}, ""},
		{Answer{Gateways: first, Omitted: 7}, "7 requests came too fast"},
		{Answer{Silent: []string{"h: no answer"}}, "Requests are missing. h: no answer"},
		{Answer{Silent: []string{"h: no answer"}}, ""},
		{Answer{Gateways: again}, "Some requests are missing"},
		{Answer{Gateways: again}, ""},
	} {
		got := strings.Join(gaps.In(&step.Answer), "\n")
		if !strings.HasPrefix(got, step.want) || (got == "") != (step.want == "") {
			t.Errorf("answer %d: got %q, want %q", i, got, step.want)
		}
	}
}

// TestRecord checks that a request survives encoding as a record. It gives each field a distinct
// value by reflection, so the test fails for a new field until records store it.
func TestRecord(t *testing.T) {
	t.Parallel()
	want := &Request{Why: new(Why)}
	n := 0
	var fill func(v reflect.Value)
	fill = func(v reflect.Value) {
		n++
		switch {
		case v.Type() == reflect.TypeFor[time.Time]():
			v.Set(reflect.ValueOf(time.Unix(int64(n), 1)))
		case v.Kind() == reflect.Pointer:
			fill(v.Elem())
		case v.Kind() == reflect.Struct:
			for i := range v.NumField() {
				fill(v.Field(i))
			}
		case v.Kind() == reflect.String:
			v.SetString(strings.Repeat("ü", 5*n))
		case v.Kind() == reflect.Bool:
			v.SetBool(true)
		case v.CanInt():
			v.SetInt(int64(n) << 20)
		case v.CanUint():
			v.SetUint(^uint64(n))
		}
	}
	fill(reflect.ValueOf(want))
	want.Host = "" // a record has no host, because the Log adds it to each answer

	// Encode an empty request and the full one, to check also that records can follow each other.
	b := appendRecord(appendRecord(nil, &Request{}), want)
	if got := readRecord(b[recordSize(b):]); !reflect.DeepEqual(got, want) || readRecord(b).Why != nil {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

// TestTimes checks that the largest part of a request's time comes first, and that tiny parts are
// left out.
func TestTimes(t *testing.T) {
	t.Parallel()
	r := Request{Duration: 10 * time.Second, Spent: Spent{Queue: 900 * time.Millisecond, Client: time.Millisecond,
		Limit: 9 * time.Second, LimitOf: "the bucket's limit of 1MB/s"}}
	want := "9.0 s waiting for the bucket's limit of 1MB/s, 900 ms in the queue of a busy gateway"
	if got := r.Times(); got != want {
		t.Errorf("got %q", got)
	}
}
