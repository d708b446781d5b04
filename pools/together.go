package pools

import (
	"context"
	"sync"
	"time"

	"ostor/internal/base/pause"
)

// WriteTogether is Sweep for the blocks of one object, on a mount whose files take one write or
// sync at a time. Callers that each wrote their own blocks would queue up behind each other's
// syncs. Instead they form a group, whose first member writes and syncs for all.
func (p *Pools) WriteTogether(items []Payload) error {
	return doAll(items, func(item Payload) error {
		f, err := p.writableFile(item.Addr.FileID)
		if err != nil {
			return err
		}
		g, leads := f.groups.join(item)
		if leads {
			g.err = f.groups.lead(g, p.NewWriter(), item.Addr.Pool)
			close(g.done)
		}
		<-g.done
		return g.err
	})
}

// A group waits for as many members as the file has just had writers, because a cluster file system
// spends more on each write than on its bytes. It waits at most twice as long as the last sync
// took. Now and then a group waits for more members, which joins groups that have taken turns.
const (
	minGathered = 4 // fewer writers never wait
	gatherBytes = 8 << 20
	maxGather   = 30 * time.Millisecond
	probeEvery  = 8
)

// groups are the callers of WriteTogether at one file.
type groups struct {
	mu   sync.Mutex
	open *group        // takes new members; nil = the next caller begins a group
	last chan struct{} // done of the newest group

	// The leaders take turns at these.
	expect   int // writers
	rounds   int
	syncTime time.Duration
}

type group struct {
	members   int       // guarded by groups.mu
	unwritten []Payload // guarded by groups.mu

	after, done chan struct{} // closed when the group before it has ended, and this one
	grown       chan struct{} // capacity 1
	err         error
}

// join adds a payload to the open group. The first caller of a group must lead it.
func (gs *groups) join(item Payload) (g *group, leads bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	leads = gs.open == nil
	if leads {
		gs.open = &group{after: gs.last, done: make(chan struct{}), grown: make(chan struct{}, 1)}
		gs.last = gs.open.done
	}
	g = gs.open
	g.members++
	g.unwritten = append(g.unwritten, item)
	pause.Wake(g.grown)
	return g, leads
}

// lead writes the payloads of a group as they come, closes the group, and syncs the file.
func (gs *groups) lead(g *group, w *Writer, k Pool) (err error) {
	if g.after != nil {
		<-g.after
	}
	want := gs.plan(k)
	late := time.After(min(2*gs.syncTime, maxGather))
	for closed := false; !closed; {
		select {
		case <-g.grown:
		case <-late:
			want = 0
		}
		var items []Payload
		items, closed = gs.take(g, want)
		if err == nil {
			err = w.WritePayloads(context.Background(), items)
		}
	}
	if err != nil {
		return err
	}
	begun := time.Now()
	err = w.Sync()
	gs.expect = max(g.members+gs.waiting(), gs.expect*3/4)
	gs.syncTime = time.Since(begun)
	return err
}

// plan returns how many members the next group waits for.
func (gs *groups) plan(k Pool) int {
	want := gs.expect
	if want < minGathered {
		return 0
	}
	gs.rounds++
	if gs.rounds%probeEvery == 0 {
		want *= 2
	}
	return min(want, int(gatherBytes/k.BlockBytes()))
}

// take returns the new payloads of the open group g, and closes it if it has enough members.
func (gs *groups) take(g *group, want int) (items []Payload, closed bool) {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	items = g.unwritten
	g.unwritten = nil
	closed = g.members >= want
	if closed {
		gs.open = nil
	}
	return items, closed
}

func (gs *groups) waiting() int {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if gs.open == nil {
		return 0
	}
	return gs.open.members
}
