package redolog

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
)

// put appends a record and waits until it is durable. Then it recycles the finished segments, so
// that the log does not fill up.
func (l *Log) put(t testing.TB) {
	const lazy = false
	lsn, err := l.add([]byte("record"), lazy)
	if err == nil {
		err = l.Wait(context.Background(), lsn)
	}
	if err != nil {
		t.Error(err)
	}
	_ = l.Recycle(lsn)
}

// puts runs n concurrent writers, each of which appends rounds records and waits for each. Before
// each record, a writer sleeps for the time that work returns. puts returns how many commits that
// took.
func (l *Log) puts(t testing.TB, n, rounds int, work func(writer int) time.Duration) uint64 {
	before := l.Stats().Commits
	var wg sync.WaitGroup
	for w := range n {
		wg.Go(func() {
			for range rounds {
				time.Sleep(work(w))
				l.put(t)
			}
		})
	}
	wg.Wait()
	return l.Stats().Commits - before
}

// syncTime is the simulated duration of an fdatasync. Other writers queue meanwhile, which is how
// the log learns their number.
const syncTime = 300 * time.Microsecond

// slowFS is a disk whose fdatasync takes syncTime.
type slowFS struct{ fsbackend.FS }

func (s slowFS) Create(name string) (fsbackend.File, error) { return slow(s.FS.Create(name)) }
func (s slowFS) Open(name string) (fsbackend.File, error)   { return slow(s.FS.Open(name)) }

// slow takes the result of an open or create, and wraps the file so that its Datasync is slow.
func slow(f fsbackend.File, err error) (fsbackend.File, error) { return slowFile{f}, err }

type slowFile struct{ fsbackend.File }

func (f slowFile) Datasync() error {
	time.Sleep(syncTime)
	return f.File.Datasync()
}

// bubble calls f in simulated time, with a log on a slowFS.
func bubble(t *testing.T, f func(l *Log)) {
	synctest.Test(t, func(t *testing.T) {
		l := mustOpen(t, testOptions(slowFS{newFS(t)}))
		f(l)
		if err := l.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
}

// TestLoneWriterIsNotDelayed checks that the commits of a single writer do not wait for others.
func TestLoneWriterIsNotDelayed(t *testing.T) {
	bubble(t, func(l *Log) {
		const writers, rounds = 1, 100
		start := time.Now()
		l.puts(t, writers, rounds, func(int) time.Duration { return time.Millisecond })
		if took := time.Since(start); took != rounds*(time.Millisecond+syncTime) {
			t.Errorf("100 puts with a millisecond of work and an fdatasync of %v each took %v", syncTime, took)
		}
	})
}

// TestWritersShareCommits checks that writers share groups although their work takes different
// times. The differences are shorter than the time for which a commit waits for the next writer.
func TestWritersShareCommits(t *testing.T) {
	bubble(t, func(l *Log) {
		const writers, rounds = 16, 50
		commits := l.puts(t, writers, rounds,
			func(w int) time.Duration { return time.Duration(100+w*100) * time.Microsecond })
		// Ideally each round takes one commit. Allow half as many again.
		if commits > rounds*3/2 {
			t.Errorf("%d commits for %d rounds of %d writers", commits, rounds, writers)
		}
	})
}

// TestWaitEndsWhenNobodyComes lets the log expect many writers when only one is left. That writer's
// commit must wait only briefly for the next writer, and not for all of MaxDelay. The log must soon
// correct its estimate.
func TestWaitEndsWhenNobodyComes(t *testing.T) {
	bubble(t, func(l *Log) {
		// 64 writers put 5 records each, which teaches the log to expect many.
		l.puts(t, 64, 5, func(int) time.Duration { return 0 })
		start := time.Now()
		l.put(t)
		// The limit allows for two waits for the next writer, and for the commit itself.
		if took := time.Since(start); took > 2*max(minQuiet, 2*syncTime)+syncTime {
			t.Errorf("the first put after many writers have gone took %v", took)
		}

		// After 40 puts of a single writer, a commit does not wait at all.
		l.puts(t, 1, 40, func(int) time.Duration { return 0 })
		start = time.Now()
		l.put(t)
		if took := time.Since(start); took != syncTime {
			t.Errorf("a lone writer waits %v after 40 puts, its fdatasync takes %v", took, syncTime)
		}
	})
}
