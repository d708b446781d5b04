//go:build linux

package fusesim

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"ostor/fsbackend/fstest/faultfs"
)

// simHost is a simulated host with its mount.
type simHost struct {
	number    int
	sim       *sim
	intercept func(host int, op faultfs.Op, name string) syscall.Errno

	// boot is the number of power cuts. Files that were opened before the last power cut are stale.
	// boot changes only while sim.gate is held exclusively.
	boot    atomic.Uint64
	off     atomic.Bool  // the host has no power
	waiting atomic.Int32 // number of callers that are blocked in the method wait

	mu        sync.Mutex         // protects the fields below
	partition syscall.Errno      // the error of all operations during a partition; 0 without a partition
	frozen    chan struct{}      // operations wait until heal closes it; nil while the host is not frozen
	delayed   []delayedOp        // delayed operations, in order
	wake      chan struct{}      // operations that hang because of a rule wait until release closes this channel
	dropped   bool               // the last call of release has dropped the hanging operations, so they fail
	budget    *budget            // nil if the host may write any amount
	files     map[*file]struct{} // the host's open files
}

// delayedOp is an operation that is done later.
type delayedOp struct {
	land func() syscall.Errno // performs the operation
}

// budget limits the bytes that one or several hosts can still write.
type budget struct {
	mu   sync.Mutex
	left int64
}

// take takes up to n bytes from the budget, and returns how many it got. A nil budget has no limit.
func (b *budget) take(n int64) int64 {
	if b == nil {
		return n
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	n = min(n, b.left)
	b.left -= n
	return n
}

// spend takes up to n bytes from the host's budget, and returns how many it got.
func (h *simHost) spend(n int64) int64 {
	h.mu.Lock()
	b := h.budget
	h.mu.Unlock()
	return b.take(n)
}

// verdict says what a rule does to an operation.
type verdict struct {
	errno syscall.Errno // the error that the caller gets; 0 for none
	land  string        // how much of the operation takes effect before the error: see Rule.Land
	flip  int           // number of bits to flip in the result of a read
	lie   bool          // return success without doing anything
}

// failsWithoutEffect reports whether an operation other than a write fails without being performed.
func (v verdict) failsWithoutEffect() bool { return v.errno != 0 && v.land != "whole" }

// enter applies the faults of the host and the rules before an operation. It may wait. If it
// returns an errno other than 0, the caller must return that errno without doing the operation.
// Otherwise the verdict says what a rule still demands of the caller. If the operation is delayed,
// enter calls late, which returns a copy of the operation that can run after the caller has gone.
// late may be nil.
func (h *simHost) enter(
	ctx context.Context, op faultfs.Op, late func() func() syscall.Errno, names ...string,
) (verdict, syscall.Errno) {
	if h.intercept != nil {
		if errno := h.intercept(h.number, op, names[0]); errno != fs.OK {
			return verdict{}, errno
		}
	}
	if h.off.Load() {
		return verdict{}, syscall.ENOTCONN
	}
	if h.sim.noFaults.Load() {
		return verdict{}, fs.OK
	}

	// A partition fails the operation with the errno in "cut", and a freeze blocks it. Both come
	// before the rule r that has fired.
	r := h.sim.fires(h.number, op, names)
	h.mu.Lock()
	cut := h.partition
	frozen := h.frozen
	h.mu.Unlock()
	if cut != 0 {
		return verdict{}, cut
	}
	if frozen != nil {
		if errno := h.wait(ctx, frozen, late); errno != fs.OK {
			return verdict{}, errno
		}
	}

	// Apply the rule that has fired, if any.
	if r == nil {
		return verdict{}, fs.OK
	}
	if r.DelayMS > 0 {
		time.Sleep(time.Duration(r.DelayMS) * time.Millisecond)
	}
	switch r.Stuck {
	case "hang": // the caller waits for the request "release"
		h.mu.Lock()
		if h.wake == nil {
			h.wake = make(chan struct{})
		}
		wake := h.wake
		h.mu.Unlock()
		errno := h.wait(ctx, wake, late)
		h.mu.Lock()
		// That request may drop the hanging operations, which then fail.
		if errno == fs.OK && h.dropped {
			errno = syscall.EIO
		}
		h.mu.Unlock()
		return verdict{}, errno
	case "error": // the caller gets an error, and the operation is done at "release"
		h.delay(late)
		return verdict{}, r.errno
	}
	// An operation that must fail without any effect fails here. The caller applies all other
	// faults.
	v := verdict{errno: r.errno, land: r.Land, flip: r.Flip, lie: r.Lie}
	landsNothing := v.land == "" || v.land == "none"
	if v.errno != 0 && landsNothing {
		return verdict{}, v.errno
	}
	return v, fs.OK
}

// wait blocks an operation until the channel "until" is closed. If the calling process is killed,
// wait returns EINTR, but still queues the operation, in the form that "late" returns, to be done
// later. Any signal to that process cancels ctx. wait ignores signals that do not kill, because a
// Go program often sends them to itself.
func (h *simHost) wait(ctx context.Context, until chan struct{}, late func() func() syscall.Errno) syscall.Errno {
	h.waiting.Add(1)
	defer h.waiting.Add(-1)
	interrupted := ctx.Done()
	var again <-chan time.Time
	for {
		select {
		case <-until:
			if h.off.Load() {
				return syscall.ENOTCONN
			}
			return fs.OK
		case <-interrupted:
			interrupted = nil // the channel stays closed, so poll from now on
		case <-again:
		}
		// A signal has arrived, in this round or an earlier one. Check whether the caller is being
		// killed, and if not, check again after killPoll.
		if caller, ok := fuse.FromContext(ctx); !ok || killed(caller.Pid) {
			h.delay(late)
			return syscall.EINTR
		}
		again = time.After(killPoll)
	}
}

// killPoll is how often a waiting operation checks whether its interrupted caller was killed.
const killPoll = 20 * time.Millisecond

// killed reports whether a thread has ended or has a pending SIGKILL. In the second case, it can
// only end when its operation returns.
func killed(tid uint32) bool {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", tid))
	if err != nil {
		return true
	}
	// The line SigPnd has a hexadecimal mask of the pending signals, with signal 1 in the lowest
	// bit.
	for line := range strings.Lines(string(b)) {
		if mask, ok := strings.CutPrefix(line, "SigPnd:"); ok {
			n, err := strconv.ParseUint(strings.TrimSpace(mask), 16, 64)
			return err != nil || n&(1<<(uint(syscall.SIGKILL)-1)) != 0
		}
	}
	return true
}

// delay queues an operation until the host is released or healed. It calls late to get a copy of
// the operation that can run after the caller has gone. With a nil late, the operation is lost.
func (h *simHost) delay(late func() func() syscall.Errno) {
	if late == nil {
		return
	}
	land := late()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.delayed = append(h.delayed, delayedOp{land})
}

// release does all delayed operations in the order in which they were issued, or discards them if
// drop is set. It also wakes the callers that hang because of a rule. It returns the number of
// delayed operations.
func (h *simHost) release(drop bool) int {
	h.mu.Lock()
	delayed := h.delayed
	wake := h.wake
	h.delayed = nil
	h.wake = nil
	h.dropped = drop
	h.mu.Unlock()
	if !drop {
		for _, op := range delayed {
			_ = op.land() // the caller has gone, so nobody gets the error
		}
	}
	if wake != nil {
		close(wake)
	}
	return len(delayed)
}

// heal ends a partition or a freeze. It does the host's delayed operations before it wakes the
// callers that wait. It returns the number of delayed operations.
func (h *simHost) heal() int {
	h.mu.Lock()
	delayed := h.delayed
	frozen := h.frozen
	h.delayed = nil
	h.frozen = nil
	h.partition = 0
	h.mu.Unlock()
	for _, op := range delayed {
		_ = op.land()
	}
	if frozen != nil {
		close(frozen)
	}
	return len(delayed)
}

// run applies the faults to an operation that returns only an errno, and calls do to perform it.
// The operation fails if the host's number of power cuts is no longer boot. late, which may be nil,
// returns a copy of the operation that can run after the caller has gone (its delayed form). That
// copy must not use the memory of the request.
func (h *simHost) run(
	ctx context.Context, boot uint64, op faultfs.Op, do func() syscall.Errno,
	late func() func() syscall.Errno, names ...string,
) syscall.Errno {
	// The verdict v says what a rule still demands of this operation.
	v, errno := h.enter(ctx, op, late, names...)
	switch {
	case errno != fs.OK:
		return errno
	case v.lie && late != nil:
		// The rule says to report success without doing the operation. That is only possible for an
		// operation that can be delayed (late is not nil). The others, such as open, must return a
		// real result.
		return fs.OK
	case v.failsWithoutEffect():
		return v.errno
	}
	// Keep power cuts away while the operation runs.
	h.sim.gate.RLock()
	defer h.sim.gate.RUnlock()
	if errno := h.alive(boot); errno != fs.OK {
		return errno
	}
	if errno := do(); errno != fs.OK {
		return errno
	}
	return v.errno // a rule may fail the operation although it was performed
}

// nothing is what a sync passes to simHost.run as the argument "late". A delayed sync does nothing,
// because its caller has gone.
func nothing() func() syscall.Errno { return func() syscall.Errno { return fs.OK } }

// later wraps the function do, so that it can be passed to simHost.run as the argument "late". It
// is for an operation that needs to copy nothing before it is delayed.
func (s *sim) later(do func() syscall.Errno) func() func() syscall.Errno {
	return func() func() syscall.Errno { return func() syscall.Errno { return s.land(do) } }
}

// land performs a delayed operation, while no power cut can happen.
func (s *sim) land(do func() syscall.Errno) syscall.Errno {
	s.gate.RLock()
	defer s.gate.RUnlock()
	return do()
}

// alive returns an error if the host has no power, or if its number of power cuts is no longer
// boot. The caller holds sim.gate.
func (h *simHost) alive(boot uint64) syscall.Errno {
	switch {
	case h.off.Load():
		return syscall.ENOTCONN
	case h.boot.Load() != boot:
		return syscall.ESTALE
	}
	return fs.OK
}
