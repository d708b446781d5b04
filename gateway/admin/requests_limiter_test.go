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
	var limiter answerLimiter

	// With a cancelled context, acquire fails instead of waiting.
	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	const admitted, refused = true, false
	want := func(s requests.Scope, free bool) func() {
		t.Helper()
		release, ok := limiter.acquire(cancelled, s)
		if ok != free {
			t.Fatalf("%+v is admitted: %v", s, ok)
		}
		return release
	}
	release := want(requests.Scope{Account: 4}, admitted)
	want(requests.Scope{Account: 4}, refused)

	// Three more accounts reach the limit for customers, which does not apply to an operator.
	for _, account := range []requests.ID{8, 12, 16} {
		want(requests.Scope{Account: account}, admitted)
	}
	want(requests.Scope{Account: 1}, refused)
	want(requests.Scope{Account: 4, Operator: true}, admitted)

	// When a large answer is released, an account that waits is admitted.
	go release()
	if _, ok := limiter.acquire(t.Context(), requests.Scope{Account: 1}); !ok {
		t.Error("a large answer that was released still counts")
	}
}
