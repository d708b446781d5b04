package admin

import (
	"context"
	"testing"

	"ostor/internal/observe/requests"
)

// TestLimitOfLargeAnswers checks that each account gets one large answer, that customers together
// get largeAnswers, and that operators get one more.
func TestLimitOfLargeAnswers(t *testing.T) {
	t.Parallel()
	var p answerLimiter
	brief, cancel := context.WithCancel(t.Context())
	cancel()
	want := func(s requests.Scope, free bool) func() {
		t.Helper()
		release, ok := p.acquire(brief, s)
		if ok != free {
			t.Fatalf("%+v is admitted: %v", s, ok)
		}
		return release
	}
	release := want(requests.Scope{Account: 4}, true)
	want(requests.Scope{Account: 4}, false)
	for _, account := range []requests.ID{8, 12, 16} {
		want(requests.Scope{Account: account}, true)
	}
	want(requests.Scope{Account: 1}, false)
	want(requests.Scope{Account: 4, Operator: true}, true)
	go release()
	if _, ok := p.acquire(t.Context(), requests.Scope{Account: 1}); !ok {
		t.Error("a large answer that was released still counts")
	}
}
