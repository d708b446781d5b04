package daemon

import (
	"bytes"
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/nameserver"
	"ostor/objserver"
)

// TestStepsOfStart limits the number of sequential operations on the mount with which a service
// starts on another host after a release. Requests wait for each of these operations. Every
// operation takes one tick of a simulated clock, so operations that run in parallel count once.
func TestStepsOfStart(t *testing.T) {
	const tick = time.Microsecond
	const generations = 50
	for _, tc := range []struct {
		name string
		ops  faultfs.Op
		kind cluster.ServiceType
		most int
	}{
		{"operations of a name server", faultfs.All, cluster.TypeName, 100},
		{"operations of an object server", faultfs.All, cluster.TypeObject, 115},
		{"syncs of a name server", faultfs.Syncs, cluster.TypeName, 25},
		{"syncs of an object server", faultfs.Syncs, cluster.TypeObject, 25},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				e, v := volumeInMemory(t)
				mount := faultfs.New(e.FS, 1)
				e.FS = mount
				e.Boot = 1
				e.Config.Profile = "default"
				id := v.Names[0]
				if tc.kind == cluster.TypeObject {
					id = v.Objects()[0]
				}
				var last cluster.ObjectID
				// Each generation starts on a new host. The first one creates the files, so the
				// limit does not apply to it.
				for g := 1; g <= generations; g++ {
					e.Host = &Host{ID: cluster.HostID(g), Local: memfs.New()}
					mount.Add(faultfs.Rule{Ops: tc.ops, Delay: tick})
					began := time.Now()
					s := startWithoutListener(t, e, id)
					steps := int(time.Since(began) / tick)
					mount.Clear()
					if g > 1 && steps > tc.most {
						t.Errorf("generation %d: %d in a row, want at most %d", g, steps, tc.most)
					}
					if s.Bytes != nil {
						last = readAndCreate(t, s.Bytes, last)
					}
					if err := errors.Join(s.prepare(t.Context()), s.closeAndRelease(t.Context())); err != nil {
						t.Fatal(err)
					}
				}
			})
		})
	}
}

// readAndCreate verifies the object former, which an earlier owner has stored, unless that id is
// zero. It then stores a new object that is large enough for a pool file, and returns its id.
func readAndCreate(t *testing.T, server cluster.ObjectServer, former cluster.ObjectID) cluster.ObjectID {
	t.Helper()
	content := bytes.Repeat([]byte("ostor"), 20<<10)
	id := cluster.NewObjectID()
	size := int64(len(content))
	if former != (cluster.ObjectID{}) {
		var got bytes.Buffer
		if err := server.ReadObject(t.Context(), former, 0, size, &got); !bytes.Equal(got.Bytes(), content) {
			t.Errorf("the object of the former owner has other content: %d bytes, %v", got.Len(), err)
		}
	}
	if _, err := server.CreateObject(t.Context(), id, size, bytes.NewReader(content)); err != nil {
		t.Error(err)
	}
	return id
}

// startWithoutListener takes the steps of Env.start that use the mount. It opens no socket, because
// a goroutine that waits on one would stop the simulated clock.
func startWithoutListener(t *testing.T, e *Env, id cluster.ServiceID) *Service {
	t.Helper()
	s := &Service{ID: id, Addr: "unix:/run/ostor/test.sock", log: e.Log}
	var err error
	s.past, err = e.check(id)
	if err != nil {
		t.Fatal(err)
	}
	s.lease, err = e.own(t.Context(), id, s.past)
	if err != nil {
		t.Fatal(err)
	}
	if err := openSmall(t.Context(), e.FS, s); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(e.publishServed(s), e.publishAddress(s)); err != nil {
		t.Fatal(err)
	}
	return s
}

// openSmall opens the server of s with a small memtable and a small log.
func openSmall(ctx context.Context, fsys fsbackend.FS, s *Service) error {
	const memtableBytes, logBytes = 256 << 10, 2 << 20
	dir := discovery.ServiceDir(s.ID)
	served := uint64(s.past.Generation)
	if s.ID.Type() == cluster.TypeName {
		srv, err := nameserver.Open(ctx, nameserver.Options{FS: fsys, Dir: dir, Owner: s.lease, Served: served,
			Objects: noObjects{}, MemtableBytes: memtableBytes, LogBytes: logBytes, Logger: s.log})
		if err == nil {
			s.prepare = srv.PrepareClose
			s.close = srv.Close
		}
		return err
	}
	srv, err := objserver.Open(ctx, objserver.Options{FS: fsys, Dir: dir, Owner: s.lease, ID: s.ID, Served: served,
		MemtableBytes: memtableBytes, LogBytes: logBytes, Logger: s.log})
	if err == nil {
		s.Bytes = srv
		s.prepare = srv.PrepareClose
		s.close = srv.Close
	}
	return err
}
