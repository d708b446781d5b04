package discovery

import (
	"errors"
	"syscall"
	"testing"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
)

// TestReplaceOwnerAfterFailedTruncate checks that ReplaceOwner writes nothing if the truncation
// fails. Shorter new content would leave the end of the old content in the file, and make the file
// unreadable.
func TestReplaceOwnerAfterFailedTruncate(t *testing.T) {
	t.Parallel()
	o := Owner{Service: cluster.NewServiceID(cluster.TypeObject, 1), Generation: 1, Addresses: []string{"unix:/long"}}
	under := memfs.New()
	dir := ServiceDir(o.Service)
	if err := PublishOwner(under, dir, o); err != nil {
		t.Fatal(err)
	}
	const seed = 1
	fsys := faultfs.New(under, seed, faultfs.Rule{Ops: faultfs.OpTruncate})
	o.Addresses = []string{"unix:/s"}
	if err := ReplaceOwner(fsys, dir, o); !errors.Is(err, syscall.EIO) {
		t.Errorf("got %v, want %v", err, syscall.EIO)
	}
	if n := fsys.Seen(faultfs.OpWrite); n != 0 {
		t.Errorf("%d writes after the failure", n)
	}
}
