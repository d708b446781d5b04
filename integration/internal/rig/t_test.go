package rig

import (
	"context"
	"errors"
	"io"
	"slices"
	"testing"
)

// After Fatal, Run calls all cleanups in reverse order, even if one of them calls Fatal too. The
// context is cancelled by then, and Run returns both failures.
func TestRunCleansUpAfterFatal(t *testing.T) {
	var steps []string
	err := Run(t.Context(), func(t T) {
		t.Cleanup(func() { steps = append(steps, "first") })
		t.Cleanup(func() {
			steps = append(steps, "second")
			t.Fatal(t.Context().Err())
		})
		t.Fatal(io.EOF)
		steps = append(steps, "after Fatal")
	})
	if want := []string{"second", "first"}; !slices.Equal(steps, want) {
		t.Errorf("got the steps %q, want %q", steps, want)
	}
	if !errors.Is(err, io.EOF) || !errors.Is(err, context.Canceled) {
		t.Errorf("got %v, want the errors of the function and of its cleanup", err)
	}
}
