package agent

import (
	"context"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/fstest/stalefs"
	"ostor/internal/cluster"
)

// cachedFS is a mount on which even ReadUncachedAt reads from the cache.
type cachedFS struct{ fsbackend.FS }

type cachedFile struct{ fsbackend.File }

func (b cachedFS) OpenRead(name string) (fsbackend.File, error) {
	f, err := b.FS.OpenRead(name)
	return cachedFile{f}, err
}

func (b cachedFile) ReadUncachedAt(p []byte, off int64) (int, error) { return b.ReadAt(p, off) }

// TestOverwrites checks that two agents find out whether a mount shows the overwrites of the other
// host, and that they remove their files.
func TestOverwrites(t *testing.T) {
	for _, c := range []struct {
		name  string
		mount func(fsbackend.FS) fsbackend.FS
		want  View
	}{
		{"no cache", func(f fsbackend.FS) fsbackend.FS { return f }, ViewFresh},
		{"old cache", func(f fsbackend.FS) fsbackend.FS { return stalefs.New(f, new(stalefs.Cache)) }, ViewUncached},
		{"no way past an old cache", func(f fsbackend.FS) fsbackend.FS {
			return cachedFS{stalefs.New(f, new(stalefs.Cache))}
		}, ViewOld},
	} {
		t.Run(c.name, func(t *testing.T) {
			shared := memfs.New()
			agentOf := func(h cluster.HostID, mount fsbackend.FS,
				ask func(context.Context, discovery.Heartbeat, uint64) error,
			) *Agent {
				if err := shared.MkdirAll(discovery.HostsDir + "/" + h.String()); err != nil {
					t.Fatal(err)
				}
				a, err := New(Options{FS: mount, Host: h, Boot: 1, Unit: unit, Runner: noRunner{}, Overwrite: ask})
				if err != nil {
					t.Fatal(err)
				}
				return a
			}
			writer := agentOf(1, shared, nil)
			reader := agentOf(2, c.mount(shared),
				func(_ context.Context, _ discovery.Heartbeat, n uint64) error { return writer.Overwrite(2, n) })
			view, err := reader.tryOverwrites(t.Context(), discovery.Heartbeat{Host: 1})
			if view != c.want || err != nil {
				t.Errorf("got view %d, %v; want %d", view, err, c.want)
			}
			left, err := shared.List(discovery.HostsDir + "/" + writer.opts.Host.String())
			if err != nil || len(left) > 0 {
				t.Errorf("left behind: %q, %v", left, err)
			}
		})
	}
}

// TestOverwriteLimit checks that an agent keeps only a limited number of files open for other
// hosts.
func TestOverwriteLimit(t *testing.T) {
	fsys := memfs.New()
	if err := fsys.MkdirAll(discovery.HostsDir + "/" + cluster.HostID(1).String()); err != nil {
		t.Fatal(err)
	}
	a, err := New(Options{FS: fsys, Host: 1, Boot: 1, Unit: unit, Runner: noRunner{}})
	if err != nil {
		t.Fatal(err)
	}
	// Only the one reader beyond the limit must be refused.
	for i := range cluster.HostID(maxOverwritten + 1) {
		const anyNumber = 1
		reader := i + 2
		if err := a.Overwrite(reader, anyNumber); (err != nil) != (i == maxOverwritten) {
			t.Errorf("reader %d: %v", i+1, err)
		}
	}
	a.endOverwrites()
	if left, _ := fsys.List(discovery.HostsDir + "/" + cluster.HostID(1).String()); len(left) > 0 {
		t.Errorf("left behind: %q", left)
	}
}

// noRunner is a Runner for agents that start nothing. Its methods panic.
type noRunner struct{ Runner }
