package pools

import "sync"

// groupSync lets callers that need a file durable at the same time share one Datasync.
type groupSync struct {
	mu      sync.Mutex
	done    *sync.Cond
	started uint64 // number of the last Datasync that began
	ended   uint64 // number of the last Datasync that ended
	running bool

	// err is the error of the first Datasync that failed for another reason than a lack of space.
	// Once it is set, it never changes.
	err error
}

// do returns once a call of datasync that began after the call of do has ended. After an error it
// never calls datasync again, and always returns that error.
//
// A lack of space is the exception, because it is temporary. do does not return that error, since
// only some of the affected callers would see it. Instead, datasync counts it (file.countRefusal),
// and syncFile checks the count.
func (g *groupSync) do(datasync func() error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.done == nil {
		g.done = sync.NewCond(&g.mu)
	}
	// A sync that runs already may miss the caller's bytes, so wait for the one after it. Whoever
	// finds no sync running performs the next one.
	for want := g.started + 1; g.ended < want && g.err == nil; {
		if g.running {
			g.done.Wait()
			continue
		}
		g.running = true
		g.started++
		n := g.started
		g.mu.Unlock()
		err := datasync()
		g.mu.Lock()
		g.running = false
		g.ended = n
		if err != nil && !noSpace(err) {
			g.err = err
		}
		g.done.Broadcast()
	}
	return g.err
}

// inFlightWrites lets a sync wait for the writes that are in progress. NFS reports a lack of space
// only once. So a write may have received the error that the sync would have returned, and may not
// have counted it yet.
type inFlightWrites struct {
	mu sync.Mutex
	// writes counts the writes that began since the last call of wait. That call keeps the counter
	// above zero until the earlier writes have ended, so that the next call of wait waits for the
	// earlier writes too.
	writes *sync.WaitGroup
}

// begin registers a write. The caller calls Done on the result when the write has ended.
func (w *inFlightWrites) begin() *sync.WaitGroup {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.writes == nil {
		w.writes = new(sync.WaitGroup)
	}
	w.writes.Add(1)
	return w.writes
}

// wait returns when all writes have ended that began before it. It does not block new writes.
func (w *inFlightWrites) wait() {
	// New writes go to a new counter. It stays above zero until the old writes have ended, so that
	// the next call of wait includes them.
	w.mu.Lock()
	before := w.writes
	later := new(sync.WaitGroup)
	later.Add(1)
	w.writes = later
	w.mu.Unlock()
	if before != nil {
		before.Wait()
	}
	later.Done()
}
