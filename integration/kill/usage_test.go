//go:build linux

package kill

import (
	"testing"

	"ostor/daemon"
	"ostor/gateway/admin"
	"ostor/integration/internal/harness"
)

// checkUsage compares the counters of a bucket with a count of all its versions and uploads.
func checkUsage(t testing.TB, srv *server, dir, bucket string) {
	t.Helper()
	running, err := daemon.FindRunning(config(dir), dir)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = running.Close() }()
	b, _, err := admin.New(admin.Options{Topology: running}).GetBucket(t.Context(), bucket)
	if err != nil {
		t.Fatal(err)
	}
	listing, err := harness.ListAll(t.Context(), srv.s3, bucket, 1000)
	harness.Must(t, err)
	if want, _ := listing.Count(); b.Usage == nil || b.Usage.ClassUsage != want {
		t.Errorf("the counters of bucket %s say %+v, and it has %+v", bucket, b.Usage, want)
	}
}
