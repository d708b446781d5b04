// Package latetest checks that a service survives a file system call that fails, but still takes
// effect later. Package fsbackend says that any failed call may do so.
//
// [Run] lets several processes of a service work, one after the other. One call fails, and the
// storage performs it later: while the same process runs, after its end, or while a successor runs.
// That is repeated for each kind of call on each kind of file. Nothing acknowledged may be lost,
// and only the process that got the error may fail.
package latetest

import (
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// Service is the service under test. It keeps track of what it has acknowledged.
type Service interface {
	// Start starts a process. It inherits the files of the previous process if that one has stopped
	// cleanly.
	Start(mount fsbackend.FS) error
	// Work does one round of work. Rounds should free space and names, and use them again.
	Work(round int) error
	// Verify returns an error unless the running process has everything that was acknowledged.
	Verify() error
	// Stop ends the process, as cleanly as it can.
	Stop() error
}

// Options describe a test.
type Options struct {
	// New returns a service that has not run yet, and its mount. Equal seeds give equal work.
	New func(t *testing.T, seed uint64) (Service, fsbackend.FS)
	// Files has a pattern of faultfs.Rule for each kind of file. "" stands for all names.
	Files []string
	// Needed are the kinds of calls that the work must cause. The test fails if one of them never
	// occurs, so that it cannot lose coverage unnoticed.
	Needed faultfs.Op
	// Calls is how many calls of each kind on each kind of file fail in a long run. The default is
	// 6.
	Calls int
	// Wrap runs one case, for example with synctest.Test. It may be nil.
	Wrap func(*testing.T, func(*testing.T))
}

// kinds are all calls that change a file or a name.
var kinds = []struct {
	name string
	op   faultfs.Op
}{
	{"write", faultfs.OpWrite}, {"truncate", faultfs.OpTruncate}, {"allocate", faultfs.OpAllocate},
	{"punch", faultfs.OpPunch}, {"create", faultfs.OpCreate}, {"rename", faultfs.OpRename},
	{"remove", faultfs.OpRemove}, {"mkdir", faultfs.OpMkdir}, {"datasync", faultfs.OpDatasync},
	{"sync", faultfs.OpSync}, {"dirsync", faultfs.OpSyncDir},
}

const (
	rounds           = 9
	roundsPerProcess = 3
)

// delays are the numbers of steps after which a failed call takes effect. A step is the start of a
// process, a round of work, or the stop of a process. The last delay has more steps than a whole
// case.
var delays = []int{0, 1, 2, 3, 5, 8, 100}

// Run runs the cases. A quick run samples a third of the combinations of a kind of call and a kind
// of file, and runs one case for each.
func Run(t *testing.T, o Options) {
	if o.Wrap == nil {
		o.Wrap = func(t *testing.T, run func(*testing.T)) { run(t) }
	}
	if o.Calls == 0 {
		o.Calls = 6
	}
	seed := testseed.New(t)
	long := longtest.On(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	// try says whether to run the next combination. The variable "made" collects the kinds of calls
	// that the work has caused.
	try := longtest.Sample(t, 3)
	var made faultfs.Op
	for _, c := range o.countCalls(t, seed) {
		made |= c.op
		if !try() {
			continue
		}
		// Choose which of the calls of this kind fail, and after which delays they take effect.
		calls := rng.Perm(c.count)
		after := delays
		calls = calls[:min(len(calls), o.Calls)]
		if !long {
			calls = calls[:1]
			after = []int{delays[rng.IntN(len(delays))]}
		}
		// skip is the number of calls of this kind that succeed before one fails.
		for _, skip := range calls {
			for _, delay := range after {
				t.Run(fmt.Sprintf("%s %d lands after %d steps", c.name, skip+1, delay), func(t *testing.T) {
					t.Parallel()
					o.play(t, seed, delay, faultfs.Rule{Ops: c.op, Name: c.files, Skip: skip, Count: 1})
				})
			}
		}
	}
	for _, k := range kinds {
		if o.Needed&k.op != 0 && made&k.op == 0 {
			t.Errorf("the work causes no call of the kind %s", k.name)
		}
	}
}

// class is one kind of call on one kind of file.
type class struct {
	name  string
	op    faultfs.Op
	files string // the pattern for the names of the files
	count int    // how many such calls a run without a failure makes
}

// countCalls runs the service without a failure, and returns the combinations of a kind of call and
// a kind of file that occur, with their counts.
func (o *Options) countCalls(t *testing.T, seed uint64) (found []class) {
	var all []class
	for _, k := range kinds {
		for _, files := range o.Files {
			all = append(all, class{name: k.name + " " + files, op: k.op, files: files})
		}
	}
	counts := make([]atomic.Int64, len(all))
	o.Wrap(t, func(t *testing.T) {
		s, mount := o.New(t, seed)
		// Count each combination of a kind of call and a kind of file in its own layer of faultfs,
		// because only one rule of a layer applies to a call. The counting rule has the fault Flip,
		// which does no harm because it damages only reads.
		for i, c := range all {
			counting := faultfs.Rule{Ops: c.op, Name: c.files, Flip: 1, Then: func() { counts[i].Add(1) }}
			mount = faultfs.New(mount, seed, counting)
		}
		r := run{t: t, service: s, mount: faultfs.New(mount, seed), stuck: new(faultfs.Stuck)}
		r.play()
	})
	for i, c := range all {
		c.count = int(counts[i].Load())
		if c.count > 0 {
			found = append(found, c)
		}
	}
	return found
}

// play runs one case. The parameter "failing" is a rule that selects one file system call. That
// call fails, and still takes effect after delay steps.
func (o *Options) play(t *testing.T, seed uint64, delay int, failing faultfs.Rule) {
	o.Wrap(t, func(t *testing.T) {
		s, mount := o.New(t, seed)
		failing.Stuck = new(faultfs.Stuck)
		r := run{t: t, service: s, mount: faultfs.New(mount, seed, failing), stuck: failing.Stuck, delay: delay}
		r.play()
	})
}

// run is one case.
type run struct {
	t       *testing.T
	service Service
	mount   *faultfs.FS
	stuck   *faultfs.Stuck // keeps the failed call until it is released to take effect
	delay   int            // how many steps are left until the failed call takes effect

	running     bool
	failedEarly bool // the call had failed before the last process started
}

// play runs all rounds of work, with a new process after every few rounds and after each error. The
// failed call can take effect after each start, round and stop.
func (r *run) play() {
	defer func() {
		if r.running {
			_ = r.service.Stop() // a process still runs only if the test has failed
		}
	}()
	for round := range rounds {
		r.start()
		r.landIfDue()
		if err := r.service.Work(round); err != nil {
			r.excuse("work", err)
			r.stop()
		}
		r.landIfDue()
		if round%roundsPerProcess == roundsPerProcess-1 {
			r.stop()
			r.landIfDue()
		}
	}

	// If the failed call has not taken effect yet, it does so now.
	r.mount.Clear()
	r.stuck.Release()
	r.verify()
	r.stop()
}

// excuse ignores an error if it comes from the process whose file system call was made to fail. An
// error from any other process fails the test.
func (r *run) excuse(step string, err error) {
	// The error has no excuse if the file system call has failed in an earlier process, or has not
	// failed yet.
	if r.failedEarly || r.mount.Fired() == 0 {
		r.t.Fatalf("%s, in a process without a failed call: %v", step, err)
	}
}

// start makes sure that a process runs.
func (r *run) start() {
	for !r.running {
		r.failedEarly = r.mount.Fired() > 0
		err := r.service.Start(r.mount)
		if err != nil {
			r.excuse("start", err)
		}
		r.running = err == nil
	}
}

// stop stops the process, if one runs.
func (r *run) stop() {
	if !r.running {
		return
	}
	r.running = false
	if err := r.service.Stop(); err != nil {
		r.excuse("stop", err)
	}
}

// landIfDue counts one step. If the delay is over, it lets the failed call take effect, and
// verifies the service.
func (r *run) landIfDue() {
	if r.stuck.Delayed() == 0 { // no failed call waits to take effect
		return
	}
	if r.delay > 0 {
		r.delay--
		return
	}
	r.stuck.Release()
	r.verify()
}

// verify checks that the service still has all data that it has acknowledged. The check may fail in
// the process whose file system call has failed. Then verify restarts the service and checks again.
// It leaves a process running.
func (r *run) verify() {
	for {
		r.start()
		err := r.service.Verify()
		if err == nil {
			return
		}
		r.excuse("verify", err)
		r.stop()
	}
}
