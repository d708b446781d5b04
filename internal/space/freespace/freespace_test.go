package freespace

import "testing"

// TestCephQuotas checks that the quota with the least room counts, among those on a directory and
// above it. The file system itself has 500 of 1000 bytes free.
func TestCephQuotas(t *testing.T) {
	t.Parallel()
	quotas := map[string]map[string]uint64{
		"/m/a":       {"ceph.quota.max_bytes": 100, "ceph.dir.rbytes": 70},
		"/m/a/wide":  {"ceph.quota.max_bytes": 90, "ceph.dir.rbytes": 10},
		"/m/a/full":  {"ceph.quota.max_bytes": 50, "ceph.dir.rbytes": 55},
		"/m/too-big": {"ceph.quota.max_bytes": 9000},
	}
	// For each directory, want has the free bytes and the size.
	for dir, want := range map[string][2]uint64{"/m/b": {500, 1000}, "/m/too-big": {500, 1000}, "/m/a": {30, 100},
		"/m/a/wide/store": {30, 100}, "/m/a/full": {0, 50}} {
		free, size := withinCephQuotas(dir, 500, 1000, func(dir, name string) uint64 { return quotas[dir][name] })
		if [2]uint64{free, size} != want {
			t.Errorf("%s: %d of %d are free, want %v", dir, free, size, want)
		}
	}
}
