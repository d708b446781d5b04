package replica

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

var seedFlag = flag.Uint64("seed", 0, "seed of the random tests; 0 = from the clock")

const failoverTimeout = time.Second

// pair is two name servers on one mount, which have the numbers 0 and 1. Both keep the records that
// belong to server 0, which is called the home.
type pair struct {
	t      *testing.T
	fs     fsbackend.FS
	sides  [2]*side
	random func(n int) int // returns a number below n; the tests draw their random faults from it
	faulty atomic.Bool     // some operations on the mount fail
	// slowStat is how long the mount takes to answer whether a file exists, in ns.
	slowStat atomic.Int64

	freshNames bool           // for Options.FreshNames
	mounts     []fsbackend.FS // the mount of each name server; if nil, both name servers use fs
}

// side is one name server of a pair. It outlives the processes that run it.
type side struct {
	pair       *pair
	at         int // index in pair.sides
	generation uint64
	process    atomic.Pointer[process] // nil while the name server is down
}

// process is one process of a name server. While it is frozen it does nothing.
type process struct {
	side  *side
	store *store.Store
	*Member
	owner *fake.Owner

	mu     sync.Mutex
	frozen chan struct{} // closed when the process continues; nil = it is not frozen
	cut    bool          // the process cannot reach its partner

	// If leaseWaitsUntil is set, each check of the lease waits until that time.
	leaseWaitsUntil atomic.Pointer[time.Time]
}

// pause waits while the process is frozen.
func (p *process) pause() {
	p.mu.Lock()
	c := p.frozen
	p.mu.Unlock()
	if c != nil {
		<-c
	}
}

func (p *process) freeze() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.frozen == nil {
		p.frozen = make(chan struct{})
	}
}

func (p *process) thaw() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.frozen != nil {
		close(p.frozen)
		p.frozen = nil
	}
}

// tables has the tags of the tables with records, as a real name server has them.
var tables = []byte{'B', 'b', 'r'}

// newPair returns two name servers on a mount in memory. Their directories exist, but they are not
// started.
func newPair(t *testing.T) *pair {
	p := &pair{t: t, fs: memfs.New()}
	for i := range p.sides {
		p.sides[i] = &side{pair: p, at: i}
		dir := p.sides[i].dir()
		if err := errors.Join(p.fs.MkdirAll(dir), p.fs.SyncDir(""), p.fs.SyncDir("services")); err != nil {
			t.Fatal(err)
		}
	}
	return p
}

func (s *side) id() cluster.ServiceID { return cluster.NewServiceID(cluster.TypeName, uint64(s.at)) }
func (s *side) dir() string           { return "services/" + s.id().String() }
func (s *side) other() *side          { return s.pair.sides[1-s.at] }

// frozenFS is the mount as a process sees it. Operations wait while the process is frozen, and some
// fail.
type frozenFS struct {
	fsbackend.FS
	p *process
}

func (f frozenFS) Create(name string) (file fsbackend.File, err error) {
	err = f.do(func() (err error) {
		file, err = f.FS.Create(name)
		return err
	})
	return file, err
}

func (f frozenFS) MkdirAll(name string) error {
	return f.do(func() error { return f.FS.MkdirAll(name) })
}

func (f frozenFS) SyncDir(name string) error {
	return f.do(func() error { return f.FS.SyncDir(name) })
}

func (f frozenFS) Stat(name string) (info fsbackend.Info, err error) {
	time.Sleep(time.Duration(f.p.side.pair.slowStat.Load()))
	err = f.do(func() (err error) {
		info, err = f.FS.Stat(name)
		return err
	})
	return info, err
}

// do calls work. While the mount is faulty, one call in ten fails before work, and one in ten fails
// although work has succeeded.
func (f frozenFS) do(work func() error) error {
	f.p.pause()
	var failsBefore, failsAfter bool
	// Draw whether this call fails, if the test has turned faults on.
	if pair := f.p.side.pair; pair.faulty.Load() {
		n := pair.random(10)
		failsBefore = n == 0
		failsAfter = n == 1
	}
	if failsBefore {
		return syscall.EIO
	}
	if err := work(); err != nil {
		return err
	}
	if failsAfter {
		return syscall.EIO
	}
	return nil
}

// start starts the next process of a name server.
func (s *side) start() *process {
	s.generation++
	p := &process{side: s}
	p.owner = &fake.Owner{Gen: s.generation, OnCheck: p.awaitLease}
	log := slog.New(slog.DiscardHandler)
	if *seedFlag != 0 { // a run that is replayed with -seed logs everything
		log = slog.New(slog.NewTextHandler(s.pair.t.Output(), &slog.HandlerOptions{Level: slog.LevelDebug}))
		log = log.With("side", s.at, "generation", s.generation)
	}
	st, err := store.Open(context.Background(), store.Options{FS: s.pair.fs, Dir: s.dir(), Owner: p.owner,
		SegmentBytes: 1 << 20, LogBytes: 4 << 20, Logger: log})
	if err != nil {
		s.pair.t.Fatalf("open store: %v", err)
	}
	p.store = st

	// The member reaches the mount, the store and its partner through wrappers that wait while the
	// process is frozen.
	o := Options{Home: s.pair.sides[0].id(), Self: s.id(), FS: frozenFS{s.pair.fs, p},
		Tables: tables, State: []byte("C"), Patience: failoverTimeout, Logger: log,
		View: func(fn func(*store.Snapshot) error) error {
			return st.View(func(sn *store.Snapshot) error {
				p.pause()
				return fn(sn)
			})
		},
		Update: func(ctx context.Context, fn func(*store.Tx) error) error {
			p.pause()
			return st.Update(ctx, fn)
		},
		Partner: link{p}.Replicate}
	o.FreshNames = s.pair.freshNames
	if s.pair.mounts != nil {
		o.FS = s.pair.mounts[s.at]
	}
	// Server 1 keeps a copy of the other name server's records, under a prefix as in a real name
	// server.
	if s.at == 1 {
		o.Prefix = []byte("cHOME")
	}
	// Retry after an injected I/O error, as an agent would start the server again.
	for {
		p.Member, err = Open(o)
		if err == nil {
			break
		}
		if !errors.Is(err, syscall.EIO) {
			s.pair.t.Fatalf("open member: %v", err)
		}
	}
	s.process.Store(p)
	return p
}

// kill ends the process of a name server like kill -9.
func (s *side) kill() {
	if p := s.process.Swap(nil); p != nil {
		p.owner.Lose()
		p.thaw()
		p.Close()
		_ = p.store.Close(context.Background())
	}
}

// destroy kills the process of a name server and removes all its files.
func (s *side) destroy() {
	s.kill()
	s.removeFiles()
}

// removeFiles removes everything in the directory of a name server, but keeps the directory.
func (s *side) removeFiles() {
	var remove func(string)
	remove = func(name string) {
		if list, err := s.pair.fs.List(name); err == nil {
			for _, n := range list {
				remove(name + "/" + n)
			}
		}
		if name != s.dir() {
			if err := s.pair.fs.Remove(name); err != nil {
				s.pair.t.Fatal(err)
			}
		}
	}
	remove(s.dir())
}

// link sends messages from a process to its partner.
type link struct{ from *process }

// Replicate delivers a message to the partner's process. It fails if the partner is down, if the
// sender is cut off before the reply arrives, or if ctx ends. A frozen process delays it.
func (l link) Replicate(ctx context.Context, m cluster.ReplicaMessage) (r cluster.ReplicaReply, err error) {
	l.from.pause()
	down := fault.New(fault.Unavailable, "no answer")
	cut := func() bool {
		l.from.mu.Lock()
		defer l.from.mu.Unlock()
		return l.from.cut
	}
	to := l.from.side.other().process.Load()
	if to == nil || cut() {
		return r, down
	}
	type answer struct {
		r   cluster.ReplicaReply
		err error
	}
	done := make(chan answer, 1)
	go func() { // the partner goes on handling the message after the caller has given up
		to.pause()
		r, err := to.Handle(context.Background(), m)
		to.pause()
		done <- answer{r, err}
	}()
	select {
	case a := <-done:
		l.from.pause()
		if cut() {
			return r, down
		}
		return a.r, a.err
	case <-ctx.Done():
		return r, down
	}
}

// key is the key of the record with the counter that the tests increment and read.
var key = []byte("r/counter")

// add adds one to the counter and returns its new value.
func (p *process) add(ctx context.Context) (n uint64, err error) {
	err = p.Update(ctx, func(e Editor) error {
		v, ok, err := e.Get(key)
		if err != nil {
			return err
		}
		n = 1
		if ok {
			n += binary.LittleEndian.Uint64(v)
		}
		e.Put(key, binary.LittleEndian.AppendUint64(nil, n))
		return nil
	})
	return n, err
}

// get returns the value of the counter, or 0 if it does not exist yet.
func (p *process) get(ctx context.Context) (n uint64, err error) {
	err = p.View(ctx, func(v View) error {
		b, ok, err := v.Get(key)
		if ok {
			n = binary.LittleEndian.Uint64(b)
		}
		return err
	})
	return n, err
}

// callAny calls f on both name servers until one succeeds, for at most a minute.
func (p *pair) callAny(f func(*process) (uint64, error)) uint64 {
	p.t.Helper()
	var errs []error
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(failoverTimeout / 10) {
		errs = errs[:0]
		for _, s := range p.sides {
			if q := s.process.Load(); q != nil {
				n, err := f(q)
				if err == nil {
					return n
				}
				errs = append(errs, err)
			}
		}
	}
	p.t.Fatalf("no side answers: %v", errs)
	return 0
}

// add increments the counter at whichever name server answers, and returns its new value.
func (p *pair) add() uint64 {
	return p.callAny(func(q *process) (uint64, error) { return q.add(p.t.Context()) })
}

// get reads the counter at whichever name server answers.
func (p *pair) get() uint64 {
	return p.callAny(func(q *process) (uint64, error) { return q.get(p.t.Context()) })
}

// settle waits until both name servers have the records, so that one is the primary and the other
// its backup in the same term. It gives up after 120 failover timeouts.
func (p *pair) settle() {
	p.t.Helper()
	for range 1200 {
		// The name servers may be exchanging their roles, and only one copy of the records is valid
		// meanwhile. Wait until the exchange is over.
		synctest.Wait()
		a, b := p.sides[0].process.Load(), p.sides[1].process.Load()
		if a != nil && b != nil {
			x, y := a.currentState(), b.currentState()
			aLeads := x.role == primary && y.role == backup
			bLeads := x.role == backup && y.role == primary
			if x.term == y.term && (aLeads || bLeads) {
				return
			}
		}
		time.Sleep(failoverTimeout / 10)
	}
	p.t.Fatalf("the records are not on both sides: %s, %s", p.sides[0].process.Load(), p.sides[1].process.Load())
}

// compare checks that both name servers have the same records.
func (p *pair) compare() {
	p.t.Helper()
	p.settle()
	var all [2][]cluster.ReplicaEntry
	for i, s := range p.sides {
		var err error
		// Read the whole table 'r', to which the tests write. The table is far smaller than the
		// limit of 1 MiB.
		all[i], _, err = s.process.Load().entries([]byte("r"), []byte("s"), 1<<20)
		if err != nil {
			p.t.Fatal(err)
		}
	}
	if !bytes.Equal(digest(all[0]), digest(all[1])) {
		p.t.Errorf("the sides have different records: %q and %q", all[0], all[1])
	}
}

func (p *process) String() string {
	if p == nil {
		return "down"
	}
	return fmt.Sprintf("%+v", p.currentState())
}

func (p *pair) stop() {
	for _, s := range p.sides {
		s.kill()
	}
}

// inBubble runs a test with two started name servers, in the simulated time of package synctest.
// Options.FreshNames is off.
func inBubble(t *testing.T, f func(t *testing.T, p *pair)) { inBubbleWith(t, false, f) }

// inBubbleWith is inBubble with a choice of Options.FreshNames.
func inBubbleWith(t *testing.T, freshNames bool, f func(t *testing.T, p *pair)) {
	synctest.Test(t, func(t *testing.T) {
		p := newPair(t)
		p.freshNames = freshNames
		defer p.stop()
		for _, s := range p.sides {
			s.start()
		}
		f(t, p)
	})
}

// TestOneDown kills, freezes or destroys one name server after the other. No change may be lost,
// and the other name server must accept changes.
func TestOneDown(t *testing.T) {
	for _, how := range []string{"killed", "frozen", "destroyed"} {
		for _, first := range []int{0, 1} {
			t.Run(fmt.Sprintf("%s %d", how, first), func(t *testing.T) {
				inBubble(t, func(t *testing.T, p *pair) {
					p.add() // this change comes before the partner has a copy
					want := uint64(1)
					// The two name servers fail in turn, twice each.
					for i := range 4 {
						p.settle()
						s := p.sides[(first+i)%2]
						switch how {
						case "killed":
							s.kill()
						case "destroyed":
							s.destroy()
						case "frozen":
							s.process.Load().freeze()
						}

						// The other name server must accept changes.
						q := s.other().process.Load()
						for range 3 {
							want++
							if n := p.callUntilOK(q, (*process).add); n != want {
								t.Fatalf("the counter is %d, want %d", n, want)
							}
						}

						// The failed name server comes back, and must not answer with an old value.
						if how == "frozen" {
							s.process.Load().thaw()
							if n, err := s.process.Load().get(t.Context()); err == nil && n != want {
								t.Fatalf("the side that was frozen returned %d, want %d", n, want)
							}
						} else {
							s.start()
						}
						if n := p.get(); n != want {
							t.Fatalf("the counter is %d, want %d", n, want)
						}
					}
				})
			})
		}
	}
}

// TestCopyCountsOnceItIsValid checks that a primary reports only one copy while it has begun a term
// and its partner does not follow yet. The partner could not take over at that moment.
func TestCopyCountsOnceItIsValid(t *testing.T) {
	inBubble(t, func(t *testing.T, p *pair) {
		p.settle()
		p.sides[1].kill()
		p.add()
		home := p.sides[0].process.Load()

		// The primary syncs the directory of the terms just before it tells its partner about a new
		// term. Record how many copies it reports at that moment.
		var copies atomic.Int64
		p.fs.(*memfs.FS).OnSync(func(_, name string) {
			if name == home.terms.dir && home.currentState().role == primary {
				copies.Store(int64(home.Copies()))
			}
		})
		p.sides[1].start()
		p.settle()
		time.Sleep(failoverTimeout)
		if copies.Load() != 1 || home.Copies() != 2 {
			t.Errorf("%d copies while the term began and %d after it, want 1 and 2", copies.Load(), home.Copies())
		}
	})
}

// TestStoredRoleProvesNoCopy starts one member while its partner is down. The member must report
// only one copy, because the role in its store says nothing about the partner's copy.
func TestStoredRoleProvesNoCopy(t *testing.T) {
	for first := range 2 {
		inBubble(t, func(t *testing.T, p *pair) {
			p.add()
			p.settle()
			p.sides[0].kill()
			p.sides[1].kill()
			q := p.sides[first].start()
			stored := q.currentState()
			inTerm := stored.role == primary || stored.role == backup
			if !inTerm || q.Copies() != 1 {
				t.Errorf("a %s without its partner reports %d copies", stored.role, q.Copies())
			}

			// Once the partner is back, the same term goes on, and both report two copies.
			partner := p.sides[1-first].start()
			time.Sleep(failoverTimeout)
			if q.currentState() != stored || q.Copies() != 2 || partner.Copies() != 2 {
				t.Errorf("%v and %v report %d and %d copies", q, partner, q.Copies(), partner.Copies())
			}
		})
	}
}

// TestHomeBecomesPrimaryAgain kills server 0, to which the records belong. It checks that this name
// server becomes the primary again some time after its return, and that no change is lost.
func TestHomeBecomesPrimaryAgain(t *testing.T) {
	inBubble(t, func(t *testing.T, p *pair) {
		p.add()
		p.settle()
		p.sides[0].kill()
		if n := p.add(); n != 2 {
			t.Fatalf("the counter is %d, want 2", n)
		}
		home := p.sides[0].start()
		// Poll for up to 60 failover timeouts.
		for range 600 {
			time.Sleep(failoverTimeout / 10)
			if home.currentState().role == primary && home.Copies() == 2 {
				if n := p.callUntilOK(home, (*process).add); n != 3 {
					t.Fatalf("the counter is %d, want 3", n)
				}
				return
			}
		}
		t.Fatalf("the home is %s", home.currentState().role)
	})
}

// TestReadDuringHandBack starts a read, for which the primary must ask whether its backup still
// follows. That question is still queued when the members exchange their roles, and must not end
// the new term.
func TestReadDuringHandBack(t *testing.T) {
	inBubble(t, func(t *testing.T, p *pair) {
		p.add()
		p.settle()

		// Make server 1 the primary, with server 0 as its backup.
		p.sides[0].kill()
		p.add()
		home := p.sides[0].start()
		p.settle()
		partner := p.sides[1].process.Load()
		term := partner.currentState().term

		// Hold the lock partner.asking, so that the read must wait before it can ask whether the
		// backup still follows. Meanwhile, exchange the roles.
		partner.asking <- struct{}{}
		read := make(chan error)
		go func() {
			_, err := partner.get(t.Context())
			read <- err
		}()
		synctest.Wait()
		must.Succeed(t, partner.handBack(term))
		<-partner.asking

		if err := <-read; fault.KindOf(err) != fault.Elsewhere {
			t.Errorf("the read has returned %v, want it to be sent to the home", err)
		}
		p.callUntilOK(home, (*process).get)
		if s := home.currentState(); s.role != primary || s.term != term+1 {
			t.Errorf("the home is %s in term %d, want primary in term %d", s.role, s.term, term+1)
		}
	})
}

// TestCloseKeepsTerm closes a member while a client reads, and starts it again. The term must
// continue.
func TestCloseKeepsTerm(t *testing.T) {
	inBubble(t, func(t *testing.T, p *pair) {
		p.add()
		p.settle()
		term := p.sides[0].process.Load().currentState().term
		for range 5 {
			home := p.sides[0].process.Load()
			// Close the primary while a read waits for the answer of the frozen backup.
			home.freezePartner()
			asked := make(chan struct{})
			go func() {
				defer close(asked)
				_, _ = home.get(context.Background())
			}()
			synctest.Wait()
			home.Close()
			<-asked

			// After a restart, the pair must still be in the same term.
			home.side.other().process.Load().thaw()
			p.sides[0].kill()
			p.sides[0].start()
			p.settle()
			if now := p.sides[0].process.Load().currentState().term; now != term {
				t.Fatalf("the term is %d, want %d", now, term)
			}
		}
	})
}

func (p *process) freezePartner() { p.side.other().process.Load().freeze() }

// TestOldFiles replaces the files of server 0, to which the records belong, by an older copy. That
// name server must not answer with the old records.
func TestOldFiles(t *testing.T) {
	inBubble(t, func(t *testing.T, p *pair) {
		p.add()
		p.settle()

		// Save the files while the counter is 1, and then raise it to 6.
		p.sides[0].kill()
		old := p.fs.(*memfs.FS).CrashClone(memfs.Everything)
		p.sides[0].start()
		for range 5 {
			p.add()
		}

		// Restart server 0 with the saved files.
		p.sides[0].kill()
		p.sides[0].removeFiles()
		copyTree(t, old, p.fs, p.sides[0].dir())
		p.sides[0].start()
		if n := p.get(); n != 6 {
			t.Errorf("the counter is %d, want 6", n)
		}
		p.settle()
		if n := p.add(); n != 7 {
			t.Errorf("the counter is %d, want 7", n)
		}
	})
}

// TestTermOfFormerProcess records the end of a term on the mount, while the stored state of
// both members still has that term. A former process of a member can cause this situation. The
// records must stay available, and both name servers must have them again.
func TestTermOfFormerProcess(t *testing.T) {
	for _, side := range []int{0, 1} {
		for _, when := range []string{"after a change", "before the start", "late"} {
			t.Run(fmt.Sprintf("side %d, %s", side, when), func(t *testing.T) {
				inBubble(t, func(t *testing.T, p *pair) {
					p.add()
					p.settle()
					home := p.sides[0].process.Load()
					before := home.currentState()

					// Stop both name servers. In the case "late", restart them before the term is
					// ended.
					p.sides[0].kill()
					if when == "after a change" { // only the backup gets this change
						msg := cluster.ReplicaMessage{Kind: cluster.ReplicaChange, Home: p.sides[0].id(),
							Term: before.term, Seq: before.seq + 1, Nonce: 1,
							Entries: []cluster.ReplicaEntry{{Key: []byte("r/other")}}}
						if r, err := p.sides[1].process.Load().Handle(t.Context(), msg); err != nil || !r.OK {
							t.Fatalf("the backup refuses a change: %v, %v", r, err)
						}
					}
					p.sides[1].kill()
					if when == "late" {
						p.sides[0].start()
						p.sides[1].start()
						time.Sleep(4 * failoverTimeout)
					}

					// End the term on the mount in the name of one name server. Server 0 is the
					// home of the records. The members notice the end of the term at their start,
					// or else with their next periodic check.
					if won, err := home.terms.end(before.term, side == 0); err != nil || !won {
						t.Fatalf("the term was not ended: %v, %v", won, err)
					}
					if when == "late" {
						time.Sleep(checkTermEvery * failoverTimeout)
					} else {
						p.sides[0].start()
						p.sides[1].start()
					}
					time.Sleep(2 * failoverTimeout)

					// The pair must accept a change. Both name servers must then have the same
					// records, and be in a new term. The records must survive the loss of one name
					// server's files.
					if n := p.add(); n != 2 {
						t.Errorf("the counter is %d, want 2", n)
					}
					p.compare()
					if now := p.sides[side].process.Load().currentState(); now.term == before.term {
						t.Errorf("term %d continues, although it has ended", now.term)
					}
					p.sides[side].destroy()
					if n := p.get(); n != 2 {
						t.Errorf("the counter is %d after one side was destroyed, want 2", n)
					}
				})
			})
		}
	}
}

// TestSlowMount checks that a term goes on while the mount is slow.
func TestSlowMount(t *testing.T) {
	inBubble(t, func(t *testing.T, p *pair) {
		p.add()
		p.settle()
		term := p.sides[0].process.Load().currentState().term

		// Make each check of the mount take far longer than the failover timeout, and wait long
		// enough for the periodic checks.
		p.slowStat.Store(int64(8 * failoverTimeout))
		time.Sleep(2 * checkTermEvery * failoverTimeout)
		p.slowStat.Store(0)
		p.compare()
		if now := p.sides[0].process.Load().currentState().term; now != term {
			t.Errorf("the term is %d, want %d", now, term)
		}
	})
}

// TestNoHandBackBeforeAgreement restarts server 1 as a primary that lacks a change which its backup
// has. Server 1 must not return the role of primary to server 0 before it knows that both name
// servers have the same records.
func TestNoHandBackBeforeAgreement(t *testing.T) {
	inBubble(t, func(t *testing.T, p *pair) {
		p.add()
		p.settle()

		// Make server 1 the primary, with server 0 as its backup.
		p.sides[0].kill()
		p.add()
		p.sides[0].start()
		p.settle()
		before := p.sides[1].process.Load().currentState()
		if before.role != primary {
			t.Fatalf("the partner is %s", before.role)
		}

		// Kill the primary as if it had sent a change to its backup, but had not stored it yet.
		p.sides[1].kill()
		msg := cluster.ReplicaMessage{Kind: cluster.ReplicaChange, Home: p.sides[0].id(), Term: before.term,
			Seq: before.seq + 1, Nonce: 1,
			Entries: []cluster.ReplicaEntry{{Key: []byte("r/other"), Value: []byte("x")}}}
		if r, err := p.sides[0].process.Load().Handle(t.Context(), msg); err != nil || !r.OK {
			t.Fatalf("the backup refuses a change: %v, %v", r, err)
		}
		other := p.sides[1].start()
		// Make the restarted primary's role look old enough to be handed back, as if that primary
		// had long been unable to end its term.
		other.Member.mu.Lock()
		other.roleSince = time.Now().Add(-2 * steadyFor * failoverTimeout)
		other.Member.mu.Unlock()
		time.Sleep(steadyFor * failoverTimeout)
		p.compare()
		if n := p.add(); n != 3 {
			t.Errorf("the counter is %d, want 3", n)
		}
	})
}

// copyTree copies a directory from one file system to another.
func copyTree(t *testing.T, from, to fsbackend.FS, name string) {
	t.Helper()
	info, err := from.Stat(name)
	must.Succeed(t, err)
	if info.Dir {
		must.Succeed(t, to.MkdirAll(name))
		list, err := from.List(name)
		must.Succeed(t, err)
		for _, n := range list {
			copyTree(t, from, to, name+"/"+n)
		}
		must.Succeed(t, to.SyncDir(name))
		return
	}
	f, err := from.OpenRead(name)
	must.Succeed(t, err)
	b := make([]byte, info.Size)
	if len(b) > 0 {
		_, err = f.ReadAt(b, 0)
		must.Succeed(t, err)
	}
	g, err := to.Create(name)
	must.Succeed(t, err)
	_, err = g.WriteAt(b, 0)
	must.Succeed(t, errors.Join(err, g.Sync(), g.Close(), f.Close()))
}

// callUntilOK calls f on the process q until it succeeds, for at most 10 failover timeouts.
func (p *pair) callUntilOK(q *process, f func(*process, context.Context) (uint64, error)) uint64 {
	p.t.Helper()
	var err error
	for range 100 {
		var n uint64
		n, err = f(q, p.t.Context())
		if err == nil {
			return n
		}
		time.Sleep(failoverTimeout / 10)
	}
	p.t.Fatalf("the process does not answer: %v", err)
	return 0
}

// TestHistory sends requests from many clients while random faults happen. No value of the counter
// may be acknowledged twice. No read may return less than the highest value acknowledged before it
// began.
func TestHistory(t *testing.T) {
	seed := *seedFlag
	if seed == 0 {
		seed = uint64(time.Now().UnixNano())
	}
	runs := uint64(40)
	if !longtest.On(t) {
		runs = 10
	}
	var total, reads atomic.Int64
	for i := range runs {
		// With -seed, only that one run is replayed.
		if *seedFlag != 0 && i > 0 {
			break
		}
		t.Run(fmt.Sprint(seed+i), func(t *testing.T) {
			freshNames := (seed+i)%3 != 0 // on in two of three runs
			inBubbleWith(t, freshNames, func(t *testing.T, p *pair) {
				changes, runReads := p.history(rand.New(rand.NewPCG(seed+i, 1)))
				total.Add(int64(changes))
				reads.Add(int64(runReads))
			})
		})
	}
	t.Logf("%d changes, %d reads; replay with -seed=N", total.Load(), reads.Load())
	// The checks prove little unless enough requests have succeeded.
	if total.Load() < int64(runs)*20 || reads.Load() < int64(runs)*20 {
		t.Errorf("only %d changes and %d reads", total.Load(), reads.Load())
	}
}

// history runs six clients against the pair while it injects twelve random faults. It returns how
// many changes and reads have succeeded.
func (p *pair) history(rnd *rand.Rand) (changes, reads int) {
	var mu sync.Mutex
	p.random = func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		return rnd.IntN(n)
	}
	p.faulty.Store(true)
	seen := &observations{t: p.t, acked: map[uint64]bool{}}
	var work sync.WaitGroup
	var over atomic.Bool
	defer func() { // stop the clients even if a failure ends the test early
		over.Store(true)
		work.Wait()
	}()

	// Each client sends requests to random name servers, with random pauses.
	for range 6 {
		work.Go(func() {
			for !over.Load() {
				time.Sleep(p.randomDuration(failoverTimeout))
				if q := p.sides[p.random(2)].process.Load(); q != nil {
					p.sendRandomRequest(q, seen)
				}
			}
		})
	}
	for range 12 {
		time.Sleep(p.randomDuration(8 * failoverTimeout))
		p.injectRandomFault(&work)
	}
	over.Store(true)
	work.Wait()

	// Once the faults have stopped, both name servers must get the same records. The counter must
	// be at least the highest value that a client has seen.
	p.faulty.Store(false)
	p.compare()
	if n := p.get(); n < seen.highest {
		p.t.Errorf("at the end the counter is %d, but %d was acknowledged", n, seen.highest)
	}
	return seen.changes, seen.reads
}

func (p *pair) randomDuration(limit time.Duration) time.Duration {
	return time.Duration(p.random(int(limit)))
}

// sendRandomRequest increments or reads the counter at one process, and checks a successful result.
func (p *pair) sendRandomRequest(q *process, seen *observations) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*failoverTimeout)
	defer cancel()
	before := seen.highestSoFar()
	if p.random(2) != 0 {
		if n, err := q.get(ctx); err == nil {
			seen.addRead(n, before)
		}
		return
	}
	n, err := q.add(ctx)
	q.pause() // a frozen process sends no reply
	// A real server acknowledges a change only if it still has its lease.
	leaseErr := q.owner.Check()
	if err == nil && leaseErr == nil {
		seen.addChange(n, before)
	}
}

// observations has the values of the counter that the clients of TestHistory have seen.
type observations struct {
	t *testing.T

	mu             sync.Mutex
	acked          map[uint64]bool // the values that a change has returned
	highest        uint64          // the highest value that a change or a read has returned
	changes, reads int
}

func (o *observations) highestSoFar() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.highest
}

// addChange checks that a change has set the counter to a new value n. The parameter "before" is
// the highest value that any client had seen when the change began.
func (o *observations) addChange(n, before uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.acked[n] {
		o.t.Errorf("the counter was set to %d twice", n)
	}
	if n <= before {
		o.t.Errorf("the counter was set to %d, after %d", n, before)
	}
	o.acked[n] = true
	o.highest = max(o.highest, n)
	o.changes++
}

// addRead checks that a read has returned no stale value. The parameter "before" is the highest
// value that any client had seen when the read began.
func (o *observations) addRead(n, before uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if n < before {
		o.t.Errorf("read %d, after %d was acknowledged", n, before)
	}
	o.highest = max(o.highest, n) // a value that was read must never be lost
	o.reads++
}

// injectRandomFault makes one name server fail for some time, and brings that server back. Any
// cleanup that outlasts the call runs in the wait group "work".
func (p *pair) injectRandomFault(work *sync.WaitGroup) {
	s := p.sides[p.random(2)]
	q := s.process.Load()
	pause := p.randomDuration(6 * failoverTimeout)
	if p.random(3) == 0 { // the message Leave must do no harm, whatever follows it
		q.Leave(context.Background())
	}
	switch p.random(6) {
	case 0: // kill the process, and start a new one
		s.kill()
		time.Sleep(pause)
		s.start()
	case 1: // freeze the process
		q.freeze()
		time.Sleep(pause)
		q.thaw()
	case 2: // cut the process off from its partner
		q.setCut(true)
		time.Sleep(pause)
		q.setCut(false)
	case 3: // freeze both, one after the other
		q.freeze()
		time.Sleep(pause)
		s.other().process.Load().freeze()
		q.thaw()
		time.Sleep(pause)
		s.other().process.Load().thaw()
	case 4: // destroy a name server while the other one has all records
		p.faulty.Store(false)
		// Wait until server 0 is the primary. Otherwise the name servers will soon exchange their
		// roles, and only one of them can use its copy during the exchange.
		p.settle()
		for p.sides[0].process.Load().currentState().role != primary {
			time.Sleep(failoverTimeout)
			p.settle()
		}
		s.destroy()
		time.Sleep(pause)
		s.start()
		p.faulty.Store(true)
	case 5: // replace a frozen process, which then continues, unaware of its successor
		q.freeze()
		time.Sleep(pause)
		q.owner.Lose()
		s.start()
		time.Sleep(p.randomDuration(2 * failoverTimeout))
		q.thaw()
		work.Go(func() {
			time.Sleep(failoverTimeout)
			q.Close()
			_ = q.store.Close(context.Background())
		})
	}
}

// setCut cuts the process off from its partner, or connects it again.
func (p *process) setCut(cut bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cut = cut
}
