package console

import (
	"slices"
	"testing"
	"time"

	"ostor/internal/cluster/lifecycle"
	"ostor/internal/s3client/s3api"
)

// TestDescribeTransitions checks the sentence for each kind of move to another storage class.
func TestDescribeTransitions(t *testing.T) {
	t.Parallel()
	date := time.Date(2030, time.March, 4, 0, 0, 0, 0, time.UTC)
	got := describeLifecycle(&lifecycle.Rule{
		Status: s3api.Enabled,
		Transitions: []lifecycle.Transition{
			{Days: new(30), StorageClass: "STANDARD_IA"},
			{Date: &date, StorageClass: "GLACIER_IR"},
		},
		NoncurrentTransitions: []lifecycle.NoncurrentTransition{{Days: new(1), StorageClass: "STANDARD_IA"}},
	})

	want := []string{
		"Move them to STANDARD_IA after 30 days.",
		"Move them to GLACIER_IR on 4 March 2030.",
		"Move old versions to STANDARD_IA after 1 day.",
	}
	if !slices.Equal(got.Texts, want) {
		t.Errorf("got %q, want %q", got.Texts, want)
	}
}
