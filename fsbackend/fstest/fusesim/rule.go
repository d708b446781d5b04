//go:build linux

package fusesim

import (
	"path"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
)

// AllHosts selects all hosts instead of one host number.
const AllHosts = -1

// Rule is a fault of operations, as sent over the control socket. If several rules match an
// operation, the first one that fires is applied.
type Rule struct {
	Host int    `json:"host"`          // the host that the rule affects, or AllHosts
	Ops  string `json:"ops,omitempty"` // kinds of operations, comma-separated (see PROTOCOL.md); "" = all

	// Name is a glob for the path in the source directory, or for its last part if the glob has no
	// slash. "" matches any name.
	Name  string  `json:"name,omitempty"`
	Skip  int     `json:"skip,omitempty"`  // this many matching operations pass before the rule affects any
	Count int     `json:"count,omitempty"` // this many matching operations are affected after the skipped ones; 0 = all
	Prob  float64 `json:"prob,omitempty"`  // probability that a selected operation is affected; 0 = always

	// Errno is the returned error, such as "ENOSPC". The default is EIO, or none if another effect
	// is set.
	Errno string `json:"errno,omitempty"`

	// Land says how much of the operation takes effect before the error: "none" (default) or
	// "whole". Writes can also be "short" or "torn".
	Land    string `json:"land,omitempty"`
	DelayMS int64  `json:"delayMs,omitempty"` // milliseconds to wait before the operation
	Flip    int    `json:"flip,omitempty"`    // number of random bits to flip in the result of a read
	Lie     bool   `json:"lie,omitempty"`     // return success without doing anything

	// Stuck delays the operation until the request "release". With "error" the caller gets an error
	// at once. With "hang" the caller waits.
	Stuck string `json:"stuck,omitempty"`
}

// opNames are the values of Rule.Ops: kinds of operations, and sets of them.
var opNames = map[string]faultfs.Op{
	"create":   faultfs.OpCreate,
	"open":     faultfs.OpOpen,
	"rename":   faultfs.OpRename,
	"remove":   faultfs.OpRemove,
	"mkdir":    faultfs.OpMkdir,
	"list":     faultfs.OpList,
	"stat":     faultfs.OpStat,
	"syncdir":  faultfs.OpSyncDir,
	"read":     faultfs.OpRead,
	"write":    faultfs.OpWrite,
	"datasync": faultfs.OpDatasync,
	"sync":     faultfs.OpSync,
	"truncate": faultfs.OpTruncate,
	"allocate": faultfs.OpAllocate,
	"punch":    faultfs.OpPunch,
	"lock":     faultfs.OpLock,
	"all":      faultfs.All,
	"syncs":    faultfs.Syncs,
	"changes":  faultfs.Changes,
}

// parseOps parses the value of Rule.Ops.
func parseOps(s string) (faultfs.Op, error) {
	if s == "" {
		return faultfs.All, nil
	}
	var ops faultfs.Op
	for _, name := range strings.Split(s, ",") {
		op, ok := opNames[strings.TrimSpace(name)]
		if !ok {
			return 0, fault.New(fault.Invalid, "fusesim: unknown operation %q", name)
		}
		ops |= op
	}
	return ops, nil
}

// errnoOf returns the errno with a name such as "EIO".
func errnoOf(name string) (syscall.Errno, error) {
	const aboveAllErrnos = 140
	for e := syscall.Errno(1); e < aboveAllErrnos; e++ {
		if unix.ErrnoName(e) == name {
			return e, nil
		}
	}
	return 0, fault.New(fault.Invalid, "fusesim: unknown error %q, want a name such as EIO", name)
}

// active is a rule in use. sim.mu protects the fields after Rule.
type active struct {
	Rule
	id      int
	ops     faultfs.Op
	errno   syscall.Errno
	matched int   // number of matching operations so far
	fired   int64 // number of operations that the rule has affected
}

// compile checks a rule and parses its fields. hosts is the number of hosts in the cluster.
func (r Rule) compile(hosts int) (*active, error) {
	a := &active{Rule: r}
	var err error
	a.ops, err = parseOps(r.Ops)
	if err != nil {
		return nil, err
	}
	// A match against the empty name only checks the syntax of the glob.
	if _, err := path.Match(r.Name, ""); err != nil {
		return nil, fault.Wrap(fault.Invalid, err, "fusesim: name %q", r.Name)
	}

	// A rule without any other effect makes the operation fail with EIO.
	hasOtherEffect := r.DelayMS != 0 || r.Flip != 0 || r.Lie || r.Stuck == "hang"
	if r.Errno != "" {
		a.errno, err = errnoOf(r.Errno)
		if err != nil {
			return nil, err
		}
	} else if !hasOtherEffect {
		a.errno = syscall.EIO
	}
	switch {
	case r.Host < AllHosts || r.Host >= hosts:
		return nil, fault.New(fault.Invalid, "fusesim: unknown host %d", r.Host)
	case r.Skip < 0 || r.Count < 0 || r.Prob < 0 || r.Prob > 1 || r.DelayMS < 0 ||
		r.DelayMS > time.Hour.Milliseconds() || r.Flip < 0 || r.Flip > 1<<20:
		return nil, fault.New(fault.Invalid, "fusesim: a number in the rule is out of range")
	case r.Land != "" && r.Land != "none" && r.Land != "whole" && r.Land != "short" && r.Land != "torn":
		return nil, fault.New(fault.Invalid, "fusesim: land %q: want none, whole, short or torn", r.Land)
	case r.Stuck != "" && r.Stuck != "error" && r.Stuck != "hang":
		return nil, fault.New(fault.Invalid, "fusesim: stuck %q: want error or hang", r.Stuck)
	}
	return a, nil
}

// selectsLatest reports whether Skip and Count select the operation that has just matched.
func (a *active) selectsLatest() bool {
	n := a.matched - a.Skip
	if n <= 0 {
		return false
	}
	return a.Count == 0 || n <= a.Count
}

// matches reports whether the rule is for this host, this kind of operation, and one of the names.
func (a *active) matches(host int, op faultfs.Op, names []string) bool {
	rightHost := a.Host == AllHosts || a.Host == host
	if a.ops&op == 0 || !rightHost {
		return false
	}
	if a.Name == "" {
		return true
	}
	for _, name := range names {
		// A glob without a slash is matched against the last element of the name.
		if !strings.Contains(a.Name, "/") {
			name = path.Base(name)
		}
		if ok, _ := path.Match(a.Name, name); ok {
			return true
		}
	}
	return false
}
