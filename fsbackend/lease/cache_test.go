package lease

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// cachingMount is a host's view of gen/ through caches that never expire.
type cachingMount struct {
	fsbackend.FS
	keepsListing bool // The cached listing stays even when this host creates a name.
	addsOwnNames bool // Names that this host creates are added to the cached listing.
	keepsAbsent  bool // A name that was once missing stays missing.

	mu      sync.Mutex
	listing []string // the cached listing, or nil
	absent  []string
}

// List answers from the cached listing of gen/, which it reads only if there is none.
func (m *cachingMount) List(name string) (names []string, err error) {
	if name != dir+"/gen" {
		return m.FS.List(name)
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.listing == nil {
		m.listing, err = m.FS.List(name)
	}
	return slices.Clone(m.listing), err
}

// Create creates the file, and drops or extends the cached listing as the mount's options say.
func (m *cachingMount) Create(name string) (fsbackend.File, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.keepsListing {
		m.listing = nil
	}
	if m.addsOwnNames {
		m.listing = append(m.listing, path.Base(name))
	}
	return m.FS.Create(name)
}

// Stat looks a name up. With keepsAbsent, it remembers a missing name, and never asks for it again.
func (m *cachingMount) Stat(name string) (fsbackend.Info, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.Contains(m.absent, name) {
		return fsbackend.Info{}, fs.ErrNotExist
	}
	info, err := m.FS.Stat(name)
	if m.keepsAbsent && errors.Is(err, fs.ErrNotExist) {
		m.absent = append(m.absent, name)
	}
	return info, err
}

// takeoverOptions returns the options of a process that may take the service from another host.
func (w *world) takeoverOptions(host uint64) Options {
	o := w.options(host)
	o.Takeover = true
	return o
}

// wantInGen checks the names in gen/. want has them in order, separated by blanks.
func (w *world) wantInGen(want string) {
	w.t.Helper()
	names, err := w.fs.List(dir + "/gen")
	if got := strings.Join(names, " "); got != want || err != nil {
		w.t.Errorf("gen/ has %q (%v), want %q", got, err, want)
	}
}

// TestOwnerSeesPastCache checks that with MayCache, an owner notices its successor's claim although
// its mount caches (rule 13 in doc.go). The last case shows that the cache would otherwise hide the
// claim.
func TestOwnerSeesPastCache(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		mount    *cachingMount
		mayCache bool
		want     error
	}{
		"a change drops the listing": {&cachingMount{keepsAbsent: true}, true, fault.Stale},
		"look-ups ask the server":    {&cachingMount{keepsListing: true, addsOwnNames: true}, true, fault.Stale},
		"the mount is trusted":       {&cachingMount{}, false, nil},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				o := w.options(1)
				c.mount.FS = w.fs
				o.FS = c.mount
				o.MayCache = c.mayCache
				first := w.acquire(o)
				time.Sleep(time.Minute)
				check(t, first, nil)

				// Host 2 takes the service over, through a mount without caches.
				second := w.acquire(w.takeoverOptions(2))
				check(t, second, nil)
				check(t, first, c.want)
				w.wantInGen("0000000001.claim 0000000002.claim")
			})
		})
	}
}

// TestUnsafeTakeoverIsRefused checks that a host whose mount caches names does not take a service
// over (rule 14 in doc.go). The owner must keep its lease, and no file may be left behind.
func TestUnsafeTakeoverIsRefused(t *testing.T) {
	t.Parallel()
	errKnown := errors.New("the mount is known to cache listings")
	for name, c := range map[string]struct {
		mount      *cachingMount
		noTakeover error
		want       error
	}{
		"known to cache":      {&cachingMount{}, errKnown, errKnown},
		"listing stays":       {&cachingMount{keepsListing: true}, nil, fault.NotSupported},
		"a name stays absent": {&cachingMount{keepsAbsent: true}, nil, fault.NotSupported},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(t *testing.T, w *world) {
				first := w.acquire(w.options(1))
				o := w.takeoverOptions(2)
				c.mount.FS = w.fs
				o.FS = c.mount
				o.NoTakeover = c.noTakeover
				if _, err := Acquire(t.Context(), o); !errors.Is(err, c.want) {
					t.Errorf("got %v, want %v", err, c.want)
				}
				time.Sleep(time.Minute)
				check(t, first, nil)
				w.wantInGen("0000000001.claim")
			})
		})
	}
}

// TestNoTakeoverPermitsProvenEnd checks that NoTakeover does not prevent a claim if the former
// owner is proven to have ended. So hosts can still use a caching mount one after the other, as the
// Helm chart does.
func TestNoTakeoverPermitsProvenEnd(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		// start makes a process on the host the owner, on a mount that forbids takeovers.
		start := func(host uint64) *Lease {
			o := w.takeoverOptions(host)
			o.NoTakeover = errors.New("the mount is known to cache listings")
			l := w.acquire(o)
			w.writeManifest(l)
			return l
		}
		if err := start(1).Close(); err != nil { // Close without a release is like a kill.
			t.Fatal(err)
		}
		// The next owner on host 1 has a proof of that exit. The release of this owner is then a
		// proof for host 2.
		if err := start(1).Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		check(t, start(2), nil)
	})
}

// TestTakeoverFromOldListing lets a host see only generation 1 in its cache, while generation 6
// owns the service. The host must not claim generation 2.
func TestTakeoverFromOldListing(t *testing.T) {
	inWorld(t, func(t *testing.T, w *world) {
		// Fill the cache while generation 1 is the newest.
		w.acquire(w.options(1))
		mount := &cachingMount{FS: w.fs}
		if _, err := mount.List(dir + "/gen"); err != nil {
			t.Fatal(err)
		}

		// Host 2 takes over as generation 6.
		later := w.takeoverOptions(2)
		later.After = 5
		owner := w.acquire(later)

		// Host 3 starts from the cached listing.
		o := w.takeoverOptions(3)
		o.FS = mount
		if _, err := Acquire(t.Context(), o); !errors.Is(err, fault.Unavailable) {
			t.Errorf("got %v, want the refusal that names the new owner", err)
		}
		check(t, owner, nil)
		w.wantInGen("0000000001.claim 0000000006.claim")
	})
}
