// Package faultfs wraps an fsbackend.FS and makes operations fail according to rules.
//
// A [Rule] selects operations by kind, name and number. It says what happens to them: an error, a
// short or torn write, a delay, flipped bits in a read, a success that did nothing, or an operation
// that hangs and is done later. Random choices depend only on the seed.
//
// [Each] repeats a test and lets another operation fail each time:
//
//	newFS := func() fsbackend.FS { return memfs.New() }
//	faultfs.Each(faultfs.Changes, newFS, func(f *faultfs.FS, n int) { ... })
//
// The package starts no goroutines. FS.mu protects the rules and is not held during I/O.
package faultfs

import (
	"io/fs"
	"math/rand/v2"
	"path"
	"strings"
	"sync"
	"syscall"
	"time"

	"ostor/fsbackend"
	"ostor/internal/base/invariant"
	"ostor/internal/fault"
)

// Op is a set of kinds of operations.
type Op uint32

// The kinds of operations, and sets of them.
const (
	OpCreate Op = 1 << iota
	OpOpen      // Open and OpenRead
	OpRename    // a rule matches if it selects the old name or the new name
	OpRemove
	OpMkdir
	OpList
	OpStat
	OpSyncDir
	OpRead
	OpWrite
	OpDatasync
	OpSync
	OpSize
	OpTruncate
	OpAllocate
	OpPunch
	OpLock
	opEnd

	All     = opEnd - 1
	Syncs   = OpDatasync | OpSync | OpSyncDir
	Changes = OpCreate | OpRename | OpRemove | OpMkdir | OpWrite | OpTruncate | OpAllocate | OpPunch | Syncs
)

// Land says how much of a failing operation takes effect on the storage before the error is
// returned.
type Land uint8

// These are the values of Land.
const (
	None  Land = iota // the operation has no effect
	Whole             // the operation has its full effect
	Short             // a write or read stops at a random point; like None for other operations
	Torn              // random sectors (512 bytes) of a write are written; like None for other operations
)

// Rule is one fault. If several rules match an operation, the first one that fires is applied.
type Rule struct {
	Ops  Op     // kinds of operations; 0 = All
	Name string // glob (path.Match) for the name, or for its last part if the glob has no slash; "" = any

	Skip  int     // this many matching operations pass before the rule affects any
	Count int     // this many matching operations are affected after the skipped ones; 0 = all
	Prob  float64 // probability that an operation which Skip and Count select is affected; 0 = always

	Err   error         // returned error; nil = EIO, or no error if Delay, Flip, Lie or Stuck is set
	Land  Land          // how much of the operation takes effect before the error
	Delay time.Duration // wait this long first. If nothing else is set, the operation then succeeds
	Flip  int           // number of random bits to flip in the result of a read
	Lie   bool          // return success without doing anything
	Stuck *Stuck        // do the operation only when Stuck.Release is called
	Then  func()        // called after an affected operation; may be nil
}

// FS is a file system with faults. It is safe for concurrent use.
type FS struct {
	under fsbackend.FS

	mu     sync.Mutex // protects the fields below
	rnd    *rand.Rand
	rules  []*active
	budget int64 // bytes that may still be written; < 0 = no limit
	seen   map[Op]int64
	fired  int64
}

// active is a rule that was added to an FS, with its count.
type active struct {
	Rule
	matched int // number of matching operations so far
}

var (
	_ fsbackend.FS   = (*FS)(nil)
	_ fsbackend.File = (*file)(nil)
)

// New wraps the given file system. Without rules, all operations work as usual. seed determines the
// random choices of the rules.
func New(under fsbackend.FS, seed uint64, rules ...Rule) *FS {
	const stream = 0x6661756c74 // an arbitrary second half of the seed
	f := &FS{under: under, rnd: rand.New(rand.NewPCG(seed, stream)), budget: -1, seen: make(map[Op]int64)}
	f.Add(rules...)
	return f
}

// FailNth wraps the given file system, so that the n-th operation of the given kinds, counted from
// 1, fails with EIO and does nothing. Later ones work.
func FailNth(under fsbackend.FS, ops Op, n int) *FS {
	return New(under, uint64(n), Rule{Ops: ops, Skip: n - 1, Count: 1})
}

// Each calls run for n = 1, 2, ... with a new file system whose n-th operation of the given kinds
// fails. It stops after the first run without a failure, and returns the number of runs with one.
func Each(ops Op, newFS func() fsbackend.FS, run func(f *FS, n int)) int {
	for n := 1; ; n++ {
		f := FailNth(newFS(), ops, n)
		run(f, n)
		if f.Fired() == 0 {
			return n - 1
		}
	}
}

// CountOps calls the function run, and returns how many operations of the given kinds it has done
// on names that match the glob.
func CountOps(under fsbackend.FS, ops Op, glob string, run func(fsbackend.FS)) int {
	// The rule skips the largest possible number of operations, so it only counts.
	f := New(under, 0, Rule{Ops: ops, Name: glob, Skip: int(^uint(0) >> 1)})
	run(f)
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.rules[0].matched
}

// Add appends rules. It panics if a glob is malformed.
func (f *FS) Add(rules ...Rule) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, r := range rules {
		// A match against the empty name only checks the syntax of the glob.
		_, err := path.Match(r.Name, "")
		invariant.Assert(err == nil, "faultfs: glob %q: %v", r.Name, err)
		if r.Ops == 0 {
			r.Ops = All
		}
		f.rules = append(f.rules, &active{Rule: r})
	}
}

// Clear removes all rules, and the limit of SetBudget. Operations that hang continue to do so.
func (f *FS) Clear() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.rules = nil
	f.budget = -1
}

// SetBudget limits the bytes that WriteAt and Allocate can still use, like a disk that becomes
// full. The write that exceeds the limit is done in part and returns ENOSPC. A negative number
// removes the limit.
func (f *FS) SetBudget(bytes int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.budget = bytes
}

// Seen returns the number of operations of the given kinds, with or without faults.
func (f *FS) Seen(ops Op) int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	var n int64
	for op, count := range f.seen {
		if op&ops != 0 {
			n += count
		}
	}
	return n
}

// Fired returns the number of operations that were affected by a rule.
func (f *FS) Fired() int64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.fired
}

// hit counts an operation on the given names, also for each rule that matches it. It returns the
// first rule that fires, or nil.
func (f *FS) hit(op Op, names ...string) *Rule {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.seen[op]++
	var fires *Rule
	for _, r := range f.rules {
		if r.Ops&op == 0 || !r.matches(names) {
			continue
		}
		r.matched++
		// A rule fires if its fields Skip and Count select this match, and then with its
		// probability.
		if fires == nil && r.selectsLatest() && f.happens(r.Prob) {
			fires = &r.Rule
			f.fired++
		}
	}
	return fires
}

// selectsLatest reports whether Skip and Count select the operation that has just matched.
func (r *active) selectsLatest() bool {
	n := r.matched - r.Skip
	if n <= 0 {
		return false
	}
	return r.Count == 0 || n <= r.Count
}

// happens decides at random whether a rule with the probability prob fires. 0 means always. f.mu is
// held.
func (f *FS) happens(prob float64) bool { return prob == 0 || f.rnd.Float64() < prob }

// matches reports whether the rule's glob matches one of the names.
func (r *Rule) matches(names []string) bool {
	if r.Name == "" {
		return true
	}
	for _, name := range names {
		if !strings.Contains(r.Name, "/") {
			name = path.Base(name)
		}
		if ok, _ := path.Match(r.Name, name); ok {
			return true
		}
	}
	return false
}

// failure returns the error for the caller of an affected operation.
func (r *Rule) failure(op, name string) error {
	err := r.Err
	if err == nil {
		err = syscall.EIO
	}
	err = &fs.PathError{Op: op, Path: name, Err: err}
	switch r.Err {
	case syscall.ENOSPC, syscall.EDQUOT:
		return &fault.Error{Kind: fault.NoSpace, Err: err}
	case syscall.EOPNOTSUPP:
		return &fault.Error{Kind: fault.NotSupported, Err: err}
	}
	return err
}

// passes reports whether the rule lets the operation succeed, because it only delays it or flips
// bits.
func (r *Rule) passes() bool {
	if r.Err != nil || r.Stuck != nil || r.Lie {
		return false
	}
	return r.Delay > 0 || r.Flip > 0
}

// do runs an operation on a name, and applies the rule that fires for it, if any. The function land
// performs the real operation, and verb names it in errors. The parameter "more" has further names
// that a rule can match.
func (f *FS) do(op Op, verb, name string, land func() error, more ...string) error {
	return f.hit(op, append(more, name)...).apply(nil, verb, name, land)
}

// apply runs an operation other than a read or write under the rule r, which is nil if no rule
// affects it. land performs the real operation. The parameter "of" is the operation's file, or nil
// for an operation on a name.
func (r *Rule) apply(of *file, verb, name string, land func() error) error {
	if r == nil {
		return land()
	}
	if r.Then != nil {
		defer r.Then()
	}
	if r.Delay > 0 {
		time.Sleep(r.Delay)
	}
	switch {
	// The rule only delays the operation, or flips bits.
	case r.passes():
		return land()
	// Report success without doing anything.
	case r.Lie:
		return nil
	// Postpone the operation until Stuck.Release.
	case r.Stuck != nil:
		return r.Stuck.delay(of, r.failure(verb, name), land)
	case r.Land == Whole:
		// The operation takes effect, and is reported as failed all the same.
		_ = land()
	}
	return r.failure(verb, name)
}
