package downloads

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// servers fakes name servers that remember the last list of downloads. The first letter of a key is
// the id of its server.
type servers struct {
	cluster.Topology
	mu    sync.Mutex
	moved cluster.ServiceID              // if set, all keys have moved to this server
	hangs cluster.ServiceID              // calls to this server hang
	isOld bool                           // the servers run a release that does not know KeepDownloads
	lists map[cluster.ServiceID][]uint64 // each server's list, as the sequence numbers of the versions
	calls int
}

func (s *servers) KeeperOf(_ cluster.BucketID, key string) cluster.ServiceID {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.moved != 0 {
		return s.moved
	}
	return cluster.ServiceID(key[0])
}

// KeepDownloads replaces the server's list. If the test has asked for it, the call hangs or is
// refused instead.
func (s *servers) KeepDownloads(ctx context.Context, server cluster.ServiceID, l cluster.DownloadList) error {
	s.mu.Lock()
	s.calls++
	if s.hangs == server {
		s.mu.Unlock()
		<-ctx.Done()
		return ctx.Err()
	}
	defer s.mu.Unlock()
	if s.isOld {
		return fault.New(fault.NotSupported, "unknown operation")
	}
	delete(s.lists, server)
	for _, d := range l.Downloads {
		s.lists[server] = append(s.lists[server], d.Version.Sequence)
	}
	return nil
}

// change calls f under the lock, so that a test can modify the servers while calls run.
func (s *servers) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

type lists = map[cluster.ServiceID][]uint64

// after sleeps for d, and then checks that the servers have the wanted lists.
func (s *servers) after(t *testing.T, d time.Duration, want lists) {
	t.Helper()
	time.Sleep(d)
	synctest.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !maps.EqualFunc(s.lists, want, slices.Equal) {
		t.Errorf("the servers have %v, want %v", s.lists, want)
	}
}

// run calls test with fake name servers and a new Table, under the fake clock of synctest.
func run(t *testing.T, test func(t *testing.T, s *servers, table *Table)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &servers{lists: lists{}}
		table := New(s, time.Minute)
		defer table.Close(t.Context())
		test(t, s, table)
	})
}

// begin registers a download of a key. version is the sequence number by which the download appears
// in the servers' lists.
func begin(table *Table, key string, version uint64) Handle {
	return table.Begin(1, &cluster.Entry{Key: key, Version: cluster.VersionID{Sequence: version}})
}

// wantIdle checks that the table has stopped its timer.
func wantIdle(t *testing.T, table *Table) {
	t.Helper()
	table.mu.Lock()
	defer table.mu.Unlock()
	if table.timer != nil {
		t.Error("the timer still ticks")
	}
}

// TestShortDownloadsCostNoCall checks that downloads which last less than a tick are never
// reported.
func TestShortDownloadsCostNoCall(t *testing.T) {
	run(t, func(t *testing.T, s *servers, table *Table) {
		for range 100 {
			h := begin(table, "a", 1)
			time.Sleep(tick - time.Millisecond)
			table.End(h)
		}
		s.after(t, tick, lists{})
		if s.calls != 0 {
			t.Errorf("%d calls", s.calls)
		}
		wantIdle(t, table)
	})
}

// TestListsFollowDownloads checks the lists on the name servers while downloads begin and end,
// servers restart and keys move. The key "a" is on server 'a', and "b" on server 'b'.
func TestListsFollowDownloads(t *testing.T) {
	run(t, func(t *testing.T, s *servers, table *Table) {
		first := begin(table, "a", 1)
		second := begin(table, "a", 2)
		third := begin(table, "b", 3)
		// A download is reported at the second tick after its beginning.
		s.after(t, 2*tick, lists{'a': {1, 2}, 'b': {3}})
		table.End(first)
		s.after(t, tick, lists{'a': {2}, 'b': {3}})
		s.change(func() { clear(s.lists) }) // the name servers restart
		s.after(t, repeatAfter, lists{'a': {2}, 'b': {3}})
		s.change(func() { s.moved = 'c' }) // all keys move to server 'c'
		s.after(t, tick, lists{'c': {2, 3}})
		table.End(second)
		table.End(third)
		s.after(t, 2*tick, lists{})
		wantIdle(t, table)
	})
}

// TestServerThatHangs checks that a name server that hangs delays no other, and gets its list when
// it is back.
func TestServerThatHangs(t *testing.T) {
	run(t, func(t *testing.T, s *servers, table *Table) {
		// While server 'a' hangs, server 'b' gets its list.
		s.hangs = 'a'
		h := begin(table, "a", 1)
		s.after(t, 2*tick, lists{})
		other := begin(table, "b", 2)
		s.after(t, 2*tick, lists{'b': {2}})

		// Server 'a' is back, and gets its list once the hanging call has timed out.
		s.change(func() { s.hangs = 0 })
		s.after(t, sendTimeout, lists{'a': {1}, 'b': {2}})

		// Server 'a' hangs again, and so misses the end of its download.
		s.change(func() { s.hangs = 'a' })
		table.End(h)
		table.End(other)
		// The table stops trying to withdraw the list once the list has expired. A real name server
		// would have dropped the list by then.
		s.after(t, table.life+2*sendTimeout, lists{'a': {1}})
		wantIdle(t, table)
	})
}

// TestOlderServerIsAskedRarely checks that a name server that does not know the call KeepDownloads
// is asked once in repeatAfter, and not at each tick.
func TestOlderServerIsAskedRarely(t *testing.T) {
	run(t, func(t *testing.T, s *servers, table *Table) {
		s.isOld = true
		h := begin(table, "a", 1)
		s.after(t, 10*repeatAfter, lists{})
		if s.calls != 10 {
			t.Errorf("%d calls, want 10", s.calls)
		}
		table.End(h)
		s.after(t, 2*tick, lists{})
		wantIdle(t, table)
	})
}

// TestCloseWithdrawsLists checks that Close empties the lists on the name servers, and that later
// downloads are not reported.
func TestCloseWithdrawsLists(t *testing.T) {
	run(t, func(t *testing.T, s *servers, table *Table) {
		h := begin(table, "a", 1)
		s.after(t, 2*tick, lists{'a': {1}})
		// The key "a" is on the server 'a'. Close must empty that server's list for good.
		table.Close(t.Context())
		table.End(h)
		begin(table, "a", 2)
		s.after(t, time.Minute, lists{})
	})
}

// TestTroubleLastsWhileReportsFail checks that Trouble returns an error only after several calls to
// a name server have failed, and only until a call succeeds.
func TestTroubleLastsWhileReportsFail(t *testing.T) {
	run(t, func(t *testing.T, s *servers, table *Table) {
		s.change(func() { s.hangs = 'a' })
		begin(table, "a", 1)
		s.after(t, sendTimeout+time.Second, lists{})
		if table.Trouble() != nil {
			t.Errorf("one failed call is trouble: %v", table.Trouble())
		}
		s.after(t, troubleAfter*sendTimeout, lists{})
		if table.Trouble() == nil {
			t.Error("a server that keeps hanging is no trouble")
		}
		s.change(func() { s.hangs = 0 })
		s.after(t, 2*sendTimeout, lists{'a': {1}})
		if table.Trouble() != nil {
			t.Errorf("the list has arrived: %v", table.Trouble())
		}
	})
}
