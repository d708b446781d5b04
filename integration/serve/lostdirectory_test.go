package serve

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ostor"
	"ostor/daemon"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// linkedStore is a small store that the test fills directly through its servers. It remembers the
// link that each key must have.
type linkedStore struct {
	*testing.T
	config daemon.Config
	dir    string
	links  map[string]cluster.Link
}

// newLinkedStore chooses the settings and the directory of a small store, and starts nothing.
func newLinkedStore(t *testing.T) *linkedStore {
	c, dir := smallStore(t)
	return &linkedStore{t, c, dir, map[string]cluster.Link{}}
}

// serve starts the store in this process. The test fails if the store loses one of its services.
func (st *linkedStore) serve() (*ostor.Server, error) {
	return ostor.Start(st.Context(),
		ostor.Options{Dir: st.dir, Config: &st.config, OnLost: func(err error) { st.Error(err) }})
}

// with starts the store, calls fn with its name server and object server, and stops the store.
func (st *linkedStore) with(fn func(ns cluster.NameServer, os cluster.ObjectServer)) {
	st.Helper()
	s3, err := st.serve()
	if err != nil {
		st.Fatal(err)
	}
	running, err := daemon.FindRunning(st.config, st.dir)
	must.Succeed(st, err)
	names, err := running.NameServers()
	must.Succeed(st, err)
	objects, err := running.ObjectServer(cluster.NewServiceID(cluster.TypeObject, 0))
	must.Succeed(st, err)
	fn(names[0], objects)
	if err := errors.Join(running.Close(), s3.Close()); err != nil {
		st.Error(err)
	}
}

// fill stores 20 objects with the calls that a gateway makes: it creates a guard, writes the bytes,
// and creates the entry. The content of each object is its key.
func (st *linkedStore) fill(ns cluster.NameServer, os cluster.ObjectServer) {
	st.Helper()
	for i := range 20 {
		key := fmt.Sprint("k", i)
		l := cluster.Link{Server: cluster.NewServiceID(cluster.TypeObject, 0), Object: cluster.NewObjectID()}
		must.Succeed(st, ns.Guard(st.Context(), cluster.Guard{Bucket: 1, Key: key, Content: l, Timeout: time.Hour}))
		_, err := os.CreateObject(st.Context(), l.Object, int64(len(key)), strings.NewReader(key))
		must.Succeed(st, err)
		_, err = ns.CreateEntry(st.Context(), cluster.CreateEntryRequest{Bucket: 1, Entry: cluster.Entry{Key: key,
			Modified: time.Now(), Size: int64(len(key)), ETag: "x", Content: l}})
		must.Succeed(st, err)
		st.links[key] = l
	}
}

// read reads all objects that fill has stored, and checks their links and contents.
func (st *linkedStore) read(ns cluster.NameServer, os cluster.ObjectServer) {
	st.Helper()
	for key, l := range st.links {
		e, err := ns.Lookup(st.Context(), cluster.LookupRequest{Bucket: 1, Key: key})
		if err != nil || e.Content != l {
			st.Errorf("%s: %+v, %v", key, e, err)
		}
		var b bytes.Buffer
		if err := os.ReadObject(st.Context(), l.Object, 0, int64(len(key)), &b); err != nil || b.String() != key {
			st.Errorf("%s reads as %q, %v", key, b.String(), err)
		}
	}
}

// TestStartWithLostDirectory removes the directory of a service, or a part of it, as a missing
// mount or an incomplete restore does. The store must refuse to start, with an error that names the
// service. Once the directory is back, all objects must be there. The store must also start without
// the directory after an administrator has accepted the loss. If the directory turns up after that,
// the administrator can accept it again, and gets its content back.
func TestStartWithLostDirectory(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "starts a store for each directory")
	st := newLinkedStore(t)
	st.with(st.fill)
	for _, id := range []cluster.ServiceID{cluster.NewServiceID(cluster.TypeName, 0),
		cluster.NewServiceID(cluster.TypeObject, 0)} {
		dir := filepath.Join(st.dir, "services", id.String())
		aside := filepath.Join(t.TempDir(), "aside")
		// refused checks that the start fails, with the advice to accept the loss of this service.
		refused := func(what string) {
			t.Helper()
			if s3, err := st.serve(); !errors.Is(err, fault.Precondition) ||
				!strings.Contains(err.Error(), "accept-loss DIR --service "+id.String()) {
				t.Errorf("service %s, %s: %v", id, what, err)
				if err == nil {
					must.Succeed(st, s3.Close())
				}
			}
		}

		// Move the directory away, and try three incomplete replacements. Then put it back.
		must.Succeed(st, os.Rename(dir, aside))
		refused("no folder")
		must.Succeed(st, os.Mkdir(dir, 0o700))
		refused("an empty folder")
		b, err := os.ReadFile(filepath.Join(aside, "volume"))
		must.Succeed(st, err)
		must.Succeed(st, os.WriteFile(filepath.Join(dir, "volume"), b, 0o600))
		refused("only the volume file")
		must.Succeed(st, errors.Join(os.RemoveAll(dir), os.Rename(aside, dir)))
		st.with(st.read)

		// Accept the loss. The store then starts with an empty service.
		must.Succeed(st, errors.Join(os.Rename(dir, aside), os.Mkdir(dir, 0o700)))
		e, err := daemon.OpenEnv(st.config, st.dir, slog.New(slog.DiscardHandler))
		must.Succeed(st, err)
		must.Succeed(st, e.AcceptLoss(t.Context(), id))
		st.with(func(ns cluster.NameServer, _ cluster.ObjectServer) {
			_, err := ns.Lookup(t.Context(), cluster.LookupRequest{Bucket: 1, Key: "k1"})
			namesAreLost := id.Type() == cluster.TypeName
			if errors.Is(err, fault.NotFound) != namesAreLost {
				t.Errorf("without service %s: %v", id, err)
			}
		})

		// The original directory turns up again. It counts as an older copy, which must be accepted
		// too.
		must.Succeed(st, errors.Join(os.RemoveAll(dir), os.Rename(aside, dir)))
		refused("an older copy")
		must.Succeed(st, e.AcceptLoss(t.Context(), id))
		st.with(st.read)
	}
}

// TestStartOldVolume starts a store whose volume lacks the list of the services that have run, as
// the volumes of old releases do. The start must create that list.
func TestStartOldVolume(t *testing.T) {
	t.Parallel()
	st := newLinkedStore(t)
	st.with(st.fill)
	served, err := filepath.Glob(filepath.Join(st.dir, "volumes", "*", "served"))
	if err != nil || len(served) != 1 {
		t.Fatalf("%q, %v", served, err)
	}
	must.Succeed(st, os.RemoveAll(served[0]))
	st.with(st.read)
	if _, err := os.Stat(served[0]); err != nil {
		t.Errorf("the volume does not remember: %v", err)
	}
}
