package admin

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"ostor/internal/observe/requests"
)

// TestBounds sends requests that are too large or have too many mistakes. Each must get a short
// reply with a 4xx status that names the reason.
func TestBounds(t *testing.T) {
	t.Parallel()
	api := New(Options{}).Handler()
	// statuses returns a body with a list of n+1 numbers.
	statuses := func(n int) string { return `{"statuses":[1` + strings.Repeat(",1", n) + "]}" }
	for _, c := range []struct{ target, body, want string }{
		{RequestsPath, statuses(500_000), "more than 128 KiB"},
		{RequestsPath, statuses(50_000), "more than 4000 values"},
		// A zero byte after each character makes the body UTF-16.
		{RequestsPath, strings.Join(strings.Split(statuses(20_000), ""), "\x00") + "\x00", "more than 4000 values"},
		{RequestsPath, statuses(3000), "the first 20 mistakes follow"},
		{RequestsPath, strings.Repeat("[", 1000), "nested more than 32 levels"},
		{RequestsPath, `{"` + strings.Repeat("a", 100_000) + `":1}`, "unexpected property"},
		{RequestsPath + "?" + strings.Repeat("a&", 1000), "{}", "more than 200 parameters"},
		{applyPath, statuses(500_000), "more than 100000 values"},
		{applyPath, statuses(50_000), "unexpected property"},
	} {
		w := httptest.NewRecorder()
		api.ServeHTTP(w, httptest.NewRequest("POST", Prefix+c.target, strings.NewReader(c.body)))
		if w.Code/100 != 4 || !strings.Contains(w.Body.String(), c.want) || w.Body.Len() > 4000 {
			t.Errorf("%.40s with %.40q: %d and %d bytes: %.300s", c.target, c.body, w.Code, w.Body.Len(), w.Body)
		}
	}
}

// TestOneFullGatewayRefusesAWatcher checks that a watch is refused if one gateway has too many
// watchers, and that it does not stay registered on the other gateways.
func TestOneFullGatewayRefusesAWatcher(t *testing.T) {
	t.Parallel()

	// Of two gateways, one gets new watchers until it is full.
	full, idle := requests.NewLog("full", 0), requests.NewLog("idle", 0)
	filler := &requests.Question{Scope: requests.Scope{Operator: true}, Query: requests.Query{Watch: "w"}}
	for !full.Answer(filler).Full {
		filler.Query.Watch += "w"
	}
	api := New(Options{Requests: func(_ context.Context, q *requests.Question) (requests.Answer, error) {
		a := idle.Answer(q)
		a.Merge(new(full.Answer(q)))
		return a, nil
	}}).Handler()
	w := httptest.NewRecorder()
	api.ServeHTTP(w, httptest.NewRequest("POST", Prefix+RequestsPath, strings.NewReader(`{"watch":"new"}`)))
	if w.Code != http.StatusTooManyRequests || !strings.Contains(w.Body.String(), "too many are watching") {
		t.Errorf("got %d %s", w.Code, w.Body)
	}
	if idle.IsWatched() {
		t.Error("the refused watcher is still registered")
	}
}

// slowClient is a client that does not read its reply until the channel in the field "reads" is
// closed.
type slowClient struct {
	*httptest.ResponseRecorder
	reads chan struct{}
}

func (c slowClient) Write(p []byte) (int, error) {
	<-c.reads
	return c.ResponseRecorder.Write(p)
}

// TestAccountHasOneLargeAnswerAtATime checks that a slow client blocks only further large answers
// of its own account.
func TestAccountHasOneLargeAnswerAtATime(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		api := New(Options{Requests: func(context.Context, *requests.Question) (requests.Answer, error) {
			return requests.Answer{}, nil
		}}).Handler()
		ask := func(w http.ResponseWriter, s requests.Scope, query string) {
			api.ServeHTTP(w, httptest.NewRequestWithContext(WithScope(t.Context(), s), "POST", Prefix+RequestsPath,
				strings.NewReader(query)))
		}
		want := func(status int, s requests.Scope, query string) {
			t.Helper()
			w := httptest.NewRecorder()
			ask(w, s, query)
			if w.Code != status {
				t.Errorf("%+v asks %s: %d %s", s, query, w.Code, w.Body)
			}
		}

		// The answer to the empty query "{}" may be large. The slow client keeps one such answer
		// open.
		customer := requests.Scope{Account: 1}
		slow := slowClient{httptest.NewRecorder(), make(chan struct{})}
		go ask(slow, customer, "{}")
		synctest.Wait()

		// The account of the slow client gets no second large answer. Small answers, other accounts
		// and operators still work.
		want(http.StatusServiceUnavailable, customer, "{}")
		want(http.StatusOK, customer, `{"limit":100}`)
		want(http.StatusOK, customer, `{"watch":"w"}`)
		want(http.StatusOK, requests.Scope{Account: 2}, "{}")
		want(http.StatusOK, requests.Scope{Account: 1, Operator: true}, "{}")
		close(slow.reads)
		want(http.StatusOK, customer, "{}")
	})
}
