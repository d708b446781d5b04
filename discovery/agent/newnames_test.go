package agent

import (
	"context"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
)

// listingCache is a mount that always repeats its first listing of each directory. Setting listings
// to nil turns the cache off.
type listingCache struct {
	fsbackend.FS
	listings map[string][]string
}

func (c *listingCache) List(dir string) ([]string, error) {
	if names, found := c.listings[dir]; found {
		return names, nil
	}
	names, err := c.FS.List(dir)
	if c.listings != nil {
		c.listings[dir] = names
	}
	return names, err
}

// TestNewNames checks that an agent detects a mount that caches listings, although no heartbeat is
// late. The agent must report the mount until several tests have passed.
func TestNewNames(t *testing.T) {
	t.Parallel()
	shared := memfs.New()
	writer, err := New(Options{FS: shared, Host: 1, Boot: 1, Unit: unit, Runner: noRunner{}})
	if err != nil {
		t.Fatal(err)
	}
	writersDir := discovery.HostsDir + "/" + writer.opts.Host.String()
	if err := shared.MkdirAll(writersDir); err != nil {
		t.Fatal(err)
	}

	// The reader has a mount that caches listings, and calls the writer directly.
	mount := &listingCache{FS: shared, listings: map[string][]string{}}
	calls := 0
	reader, err := New(Options{FS: mount, Host: 2, Boot: 1, Unit: unit, Runner: noRunner{},
		Overwrite: func(_ context.Context, _ discovery.Heartbeat, n uint64) error {
			calls++
			return writer.Overwrite(2, n)
		}})
	if err != nil {
		t.Fatal(err)
	}
	reader.placement.hear(reader.now(), discovery.Heartbeat{Host: 1, Seq: 1, Addresses: []string{"tcp:host1:2530"}})
	reader.placement.hosts[1].live = true

	// test lets the reader test its mount, if a test is due. want is 1 if the reader must report
	// that its mount lists new files late, and otherwise 0.
	test := func(when string, want int64) {
		t.Helper()
		reader.testNewNames(t.Context())
		if got := reader.Stats().NamesAreLate; got != want {
			t.Errorf("%s: NamesAreLate is %d, want %d", when, got, want)
		}
	}

	test("with a cache", 1)
	test("with a cache, again", 1)
	mount.listings = nil // This turns the cache off.
	for range passesAfterLateName - 1 {
		test("soon after the cache is gone", 1)
	}
	test("without a cache", 0)
	calls = 0
	test("later", 0)
	if calls > 0 {
		t.Errorf("a mount that has passed is tested with %d further calls", calls)
	}
	if left, err := shared.List(writersDir); err != nil || len(left) > 0 {
		t.Errorf("left behind: %q, %v", left, err)
	}
}
