package backup

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// TestContinuedRestoreLeavesNoOrphans interrupts a restore that has objects without guards, as a
// kill leaves them. The continued restore must delete them, although they are so many that the
// ordinary search for orphans would refuse to.
func TestContinuedRestoreLeavesNoOrphans(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "starts stores on the disk several times")
	s := serve(t, t.TempDir())
	want := map[string]string{}
	for i := range 16 { // enough buckets to use all name servers
		bucket := fmt.Sprint("bucket", i)
		s.do("PUT "+bucket, "")
		want[bucket+"/key"] = padded(i)
		s.do("PUT "+bucket+"/key", padded(i))
	}
	s.backup()

	var orphans []cluster.Link
	// left counts the orphans that still exist.
	left := func(v *volume) (n int) {
		for _, l := range orphans {
			if _, err := must.Get(v.ObjectServer(l.Server)).StatObject(t.Context(), l.Object); err == nil {
				n++
			} else if !errors.Is(err, fault.NotFound) {
				t.Error(err)
			}
		}
		return n
	}

	// When the first restore has started its servers, put 12 objects of growing sizes on each of
	// the two object servers, and interrupt it.
	to := NewStore{Dir: t.TempDir(), Config: newHost(t), Log: quiet, Names: 2, Objects: 2}
	r := restoreOf(t, s.Backend, "")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	r.opened = func(v *volume) {
		desc := v.Volume()
		for _, server := range desc.Objects() {
			for i := range 12 {
				id := cluster.NewObjectID()
				body := strings.Repeat("x", 1<<(8+i))
				objects := must.Get(v.ObjectServer(server))
				must.Get(objects.CreateObject(ctx, id, int64(len(body)), strings.NewReader(body)))
				orphans = append(orphans, cluster.Link{Server: server, Object: id})
			}
		}
		interrupt()
	}
	if _, err := r.Store(ctx, to); !errors.Is(err, context.Canceled) {
		t.Fatalf("got %v, want an interrupted restore", err)
	}

	r = restoreOf(t, s.Backend, "")
	r.opened = func(v *volume) {
		if n := left(v); n != 24 {
			t.Errorf("the second restore finds %d orphans, want 24", n)
		}
	}
	must.Get(r.Store(t.Context(), to))

	next := serve(t, to.Dir)
	next.has(want)
	v := next.openRunning()
	if n := left(v); n != 0 {
		t.Errorf("%d orphans are left", n)
	}
	must.Do(v.close(t.Context()))
}
