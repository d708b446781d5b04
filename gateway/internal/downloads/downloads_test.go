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

// servers are name servers that remember the last list. The first letter of a key names its server.
type servers struct {
	cluster.Topology
	mu    sync.Mutex
	moved cluster.ServiceID              // if set, it has all keys
	hangs cluster.ServiceID              // calls to this server hang
	isOld bool                           // the servers run a release that does not know the call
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

func (s *servers) change(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

type lists = map[cluster.ServiceID][]uint64

// after sleeps for d, and then checks that the servers have the lists want.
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

func run(t *testing.T, test func(t *testing.T, s *servers, table *Table)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := &servers{lists: lists{}}
		table := New(s, time.Minute)
		defer table.Close(t.Context())
		test(t, s, table)
	})
}

func begin(table *Table, key string, version uint64) Handle {
	return table.Begin(1, &cluster.Entry{Key: key, Version: cluster.VersionID{Sequence: version}})
}

func wantIdle(t *testing.T, table *Table) {
	t.Helper()
	table.mu.Lock()
	defer table.mu.Unlock()
	if table.timer != nil {
		t.Error("the timer still ticks")
	}
}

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

func TestListsFollowDownloads(t *testing.T) {
	run(t, func(t *testing.T, s *servers, table *Table) {
		first := begin(table, "a", 1)
		second := begin(table, "a", 2)
		third := begin(table, "b", 3)
		s.after(t, 2*tick, lists{'a': {1, 2}, 'b': {3}})
		table.End(first)
		s.after(t, tick, lists{'a': {2}, 'b': {3}})
		s.change(func() { clear(s.lists) }) // the name servers restart
		s.after(t, repeatAfter, lists{'a': {2}, 'b': {3}})
		s.change(func() { s.moved = 'c' })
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
		s.hangs = 'a'
		h := begin(table, "a", 1)
		s.after(t, 2*tick, lists{})
		other := begin(table, "b", 2)
		s.after(t, 2*tick, lists{'b': {2}})
		s.change(func() { s.hangs = 0 })
		s.after(t, sendTimeout, lists{'a': {1}, 'b': {2}})
		s.change(func() { s.hangs = 'a' })
		table.End(h)
		table.End(other)
		// The table gives up withdrawing the list when it has expired. A real name server would
		// have dropped it by then.
		s.after(t, table.life+2*sendTimeout, lists{'a': {1}})
		wantIdle(t, table)
	})
}

// TestOlderServerIsAskedRarely checks that a name server that does not know the call is asked once
// in repeatAfter, and not at each tick.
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

func TestCloseWithdrawsLists(t *testing.T) {
	run(t, func(t *testing.T, s *servers, table *Table) {
		h := begin(table, "a", 1)
		s.after(t, 2*tick, lists{'a': {1}})
		table.Close(t.Context())
		table.End(h)
		begin(table, "a", 2)
		s.after(t, time.Minute, lists{})
	})
}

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
