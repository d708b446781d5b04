package rpc

import (
	"context"
	"errors"
	"slices"
	"testing"

	"ostor/internal/fault"
)

// TestCheck checks what a client learns when the check in a server finds nothing, finds one or
// several problems, or fails.
func TestCheck(t *testing.T) {
	t.Parallel()
	const op = 60
	damage := fault.New(fault.Corrupt, "page\n7")
	var result error
	var client *Client
	check := func(ctx context.Context) error {
		// While this check runs, the server must refuse a second one.
		if _, err := client.Check(ctx, op); !errors.Is(err, fault.Unavailable) {
			t.Errorf("a second check at the same time: %v", err)
		}
		return result
	}
	other := func(context.Context, *Call) error { return fault.New(fault.NotSupported, "other call") }
	f := newFixture(t, "unix", ServerOptions{})
	err := f.srv.Register(Service{ID: testService + 1, Generation: testGeneration,
		Handler: WithCheck(other, op, check)})
	if err != nil {
		t.Fatal(err)
	}
	client = f.client(t, func(o *ClientOptions) { o.Service++ })
	for _, tc := range []struct {
		result error
		want   []string
		err    error
	}{
		{nil, nil, nil},
		{damage, []string{"page 7"}, nil},
		{errors.Join(damage, fault.New(fault.Internal, "mask")), []string{"page 7", "mask"}, nil},
		{fault.New(fault.Unavailable, "closing"), nil, fault.Unavailable},
	} {
		result = tc.result
		got, err := client.Check(t.Context(), op)
		if !slices.Equal(got, tc.want) || !errors.Is(err, tc.err) {
			t.Errorf("%v: got %q, %v", tc.result, got, err)
		}
	}

	// Calls with another operation go to the wrapped handler.
	if _, err := client.Call(t.Context(), 1, nil, nil); !errors.Is(err, fault.NotSupported) {
		t.Errorf("other call: %v", err)
	}
}
