package pools

import (
	"context"
	"sync"
	"time"

	"ostor/internal/base/pause"
)

// WriteTogether writes the payloads of one object, and makes them durable, like Sweep. It is for a
// mount whose files take one write or sync at a time. There, callers that each wrote their own
// blocks would queue up behind each other's syncs. Instead, they form a group, whose first member
// writes and syncs for all.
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

// A group waits until it has as many members as the file has recently had concurrent writers. That
// pays, because a cluster file system spends more on each write than on its bytes. The group waits
// at most twice as long as the last sync took. Now and then a group waits for twice as many
// members. That merges two sets of writers that have been alternating, each in its own group.
const (
	minGathered = 4                     // with fewer writers than this, a group does not wait
	gatherBytes = 8 << 20               // a group does not wait for more blocks than add up to this size
	maxGather   = 30 * time.Millisecond // the longest time that a group waits for members
	// Every probeEvery-th group that waits for members waits for twice as many as usual.
	probeEvery = 8
)

// groups gathers the callers of WriteTogether that write to one file. One group writes at a time.
type groups struct {
	mu   sync.Mutex
	open *group        // the group that takes new members; if nil, the next caller begins a group
	last chan struct{} // closed when the newest group has ended

	// These fields need no lock. Only the first member of the group that is writing uses them.
	expect   int           // estimated number of concurrent writers
	rounds   int           // number of groups that have waited for members
	syncTime time.Duration // duration of the last sync
}

// group is a set of callers of WriteTogether whose payloads share one sync.
type group struct {
	members   int       // the number of callers in the group; guarded by groups.mu
	unwritten []Payload // the members' payloads that are not written yet; guarded by groups.mu

	after chan struct{} // closed when the previous group has ended; nil for the first group
	done  chan struct{} // closed when this group has ended
	grown chan struct{} // wakes the first member when another has joined; capacity 1
	err   error
}

// join adds a payload to the group that takes new members, or begins a group. leads is true for the
// first member, which must then call lead to write for all.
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

// lead writes the payloads of a group as they come, until the group has enough members or the time
// is up. Then it syncs the file.
func (gs *groups) lead(g *group, w *Writer, k Pool) (err error) {
	if g.after != nil {
		<-g.after // the previous group must end first
	}
	want := gs.plan(k)
	late := time.After(min(2*gs.syncTime, maxGather))
	for closed := false; !closed; {
		select {
		case <-g.grown:
		case <-late:
			want = 0 // the members that have come are enough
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
	// The writers are this group's members and those who already wait in the next group. If they
	// become fewer, the estimate falls by at most a quarter for each group.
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
	// Now and then, wait for twice as many. That merges two sets of writers that take turns.
	if gs.rounds%probeEvery == 0 {
		want *= 2
	}
	return min(want, int(gatherBytes/k.BlockBytes()))
}

// take returns the payloads of g that are not written yet. If g has at least want members, take
// closes it to new ones.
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

// waiting returns the number of members in the group that still takes new ones.
func (gs *groups) waiting() int {
	gs.mu.Lock()
	defer gs.mu.Unlock()
	if gs.open == nil {
		return 0
	}
	return gs.open.members
}
