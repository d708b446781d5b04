//go:build linux

package fusesim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// removedDir is a directory in Options.Source that no mount shows. It has hard links to removed
// files, because a power cut can bring them back.
const removedDir = ".ostor-fuse-removed"

// names remembers the changes of names that are not durable yet, and how to undo them. Renames of
// directories are durable at once, because no test of ostor needs a power cut to undo them.
type names struct {
	sim *sim
	dir string // absolute path of removedDir

	mu        sync.Mutex              // protects the fields below, and defines the order of changes
	ops       []nameOp                // changes that are not durable, oldest first
	saved     map[inodeKey]*savedFile // the files that have a hard link in removedDir
	lastSaved uint64                  // the name of the newest hard link in removedDir, which is a number
	renamed   map[string]staleName    // replaced files that other hosts still see, by their paths
}

// target is the file or directory that a name refers to. The zero value means that the name does
// not exist.
type target struct {
	file *savedFile  // set if the name refers to a file
	mode os.FileMode // set if the name refers to a directory
}

// savedFile is a hard link in removedDir, which keeps a file alive after it has lost its name. The
// link is removed with its last reference.
type savedFile struct {
	key  inodeKey
	name string
	refs int
}

// nameOp is one operation on names. It has one change, or two for a rename.
type nameOp struct {
	host    int
	changes []nameChange
}

// nameChange says what a name referred to before and after an operation.
type nameChange struct {
	name          string // path in the source directory
	before, after target
}

// staleName is the file that other hosts still see at a name after a rename has replaced it.
type staleName struct {
	host  int // the host that made the rename, which sees the new file at once
	old   *savedFile
	until time.Time
}

// newNames starts to track names, with an empty removedDir.
func newNames(s *sim) (*names, error) {
	n := &names{sim: s, dir: filepath.Join(s.root, removedDir), saved: make(map[inodeKey]*savedFile),
		renamed: make(map[string]staleName)}
	if err := os.RemoveAll(n.dir); err != nil {
		return nil, err
	}
	return n, os.Mkdir(n.dir, 0o700)
}

func (n *names) abs(name string) string { return filepath.Join(n.sim.root, name) }

// lookup returns what a name refers to now. For a file, it makes a hard link in removedDir, or
// takes another reference to the existing link. The caller must release the target with unref, and
// holds n.mu.
func (n *names) lookup(name string) (target, error) {
	var st syscall.Stat_t
	err := syscall.Lstat(n.abs(name), &st)
	switch {
	case errors.Is(err, syscall.ENOENT):
		return target{}, nil
	case err != nil:
		return target{}, err
	case st.Mode&syscall.S_IFMT == syscall.S_IFDIR:
		return target{mode: os.ModeDir | os.FileMode(st.Mode&0o777)}, nil
	}
	key := inodeKey{st.Dev, st.Ino}
	saved := n.saved[key]
	if saved == nil {
		n.lastSaved++
		saved = &savedFile{key: key, name: filepath.Join(n.dir, fmt.Sprint(n.lastSaved))}
		if err := os.Link(n.abs(name), saved.name); err != nil {
			return target{}, err
		}
		n.saved[key] = saved
	}
	saved.refs++
	return target{file: saved}, nil
}

// unref releases references that lookup has taken. The last reference to a file removes its link in
// removedDir. The caller holds n.mu.
func (n *names) unref(ts ...target) {
	for _, t := range ts {
		if t.file == nil {
			continue
		}
		t.file.refs--
		if t.file.refs == 0 {
			delete(n.saved, t.file.key)
			_ = os.Remove(t.file.name)
			n.sim.closeIfUnused(t.file.key)
		}
	}
}

// change calls do, which changes the names in touched: one name, or the old and the new name of a
// rename. It remembers the changes, so that a power cut can undo them. Files stay linked in
// removedDir as long as a change refers to them.
func (n *names) change(host int, do func() syscall.Errno, touched ...string) syscall.Errno {
	n.mu.Lock()
	defer n.mu.Unlock()

	// Record what each name refers to before and after the operation.
	op := nameOp{host: host}
	for _, name := range touched {
		t, err := n.lookup(name)
		if err != nil {
			n.unrefOp(op)
			return errnoFrom(err)
		}
		op.changes = append(op.changes, nameChange{name: name, before: t})
	}
	if errno := do(); errno != 0 {
		n.unrefOp(op)
		return errno
	}
	for i := range op.changes {
		c := &op.changes[i]
		t, err := n.lookup(c.name)
		if err != nil {
			n.unrefOp(op)
			return errnoFrom(err)
		}
		c.after = t
	}
	isRename := len(touched) == 2
	if isRename && n.sim.opts.StaleRename > 0 {
		// For a while, the other hosts still see the file that the rename has replaced.
		n.showOld(host, op.changes[1])
	}

	// Remember only the changes that a power cut can undo. The rename of a directory is not among
	// them. Only the target of a directory has a mode.
	dirMoved := isRename && op.changes[0].before.mode != 0
	op.changes = slices.DeleteFunc(op.changes, func(c nameChange) bool {
		unchanged := c.before == c.after
		if unchanged || dirMoved || !n.sim.opts.PowerCuts {
			n.unref(c.before, c.after)
			return true
		}
		return false
	})
	if dirMoved { // all earlier changes below a renamed directory count as durable too
		n.makeDurable(func(name string) bool { return inside(name, touched[0]) || inside(name, touched[1]) })
	}
	if len(op.changes) > 0 {
		n.ops = append(n.ops, op)
	}
	return 0
}

// unrefOp releases all references that an operation holds. The caller holds n.mu.
func (n *names) unrefOp(op nameOp) {
	for _, c := range op.changes {
		n.unref(c.before, c.after)
	}
}

// makeDurable forgets the changes of the names that match, so that no power cut undoes them. The
// caller holds n.mu.
func (n *names) makeDurable(match func(name string) bool) {
	for i := range n.ops {
		n.ops[i].changes = slices.DeleteFunc(n.ops[i].changes, func(c nameChange) bool {
			if match(c.name) {
				n.unref(c.before, c.after)
				return true
			}
			return false
		})
	}
	n.ops = slices.DeleteFunc(n.ops, func(op nameOp) bool { return len(op.changes) == 0 })
}

// syncDir makes the changes in a directory durable.
func (n *names) syncDir(dir string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.makeDurable(func(name string) bool { return parentOf(name) == dir })
}

// parentOf returns the directory that contains name, or "" for the root.
func parentOf(name string) string {
	if dir := path.Dir(name); dir != "." {
		return dir
	}
	return ""
}

// showOld lets the other hosts see, for Options.StaleRename, the file that a rename has replaced.
// The caller holds n.mu.
func (n *names) showOld(host int, c nameChange) {
	if c.before.file == nil {
		return
	}
	if old, ok := n.renamed[c.name]; ok {
		n.unref(target{file: old.old})
	}
	c.before.file.refs++
	n.renamed[c.name] = staleName{host, c.before.file, time.Now().Add(n.sim.opts.StaleRename)}
}

// oldFile reports whether the host still sees, at the given name, a file that another host's rename
// has replaced (Options.StaleRename). If so, at is the absolute path of that file.
func (n *names) oldFile(host int, name string) (at string, stale bool) {
	if n == nil || n.sim.opts.StaleRename == 0 {
		return "", false
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	old, ok := n.renamed[name]
	if !ok {
		return "", false
	}
	if time.Now().After(old.until) {
		delete(n.renamed, name)
		n.unref(target{file: old.old})
		return "", false
	}
	return old.old.name, old.host != host
}

// revert simulates a power cut. It undoes the changes of names that the failed hosts have made,
// except for those that the parameter "keep" selects. It returns how many operations were lost. The
// caller holds sim.gate exclusively.
func (n *names) revert(failed func(host int) bool, keep Keep, rnd *rand.Rand) (lost int, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()

	// Work out what each changed name refers to after the power cut.
	want := make(map[string]target)
	var rest []nameOp // the operations of healthy hosts, which stay unsynced
	for _, op := range n.ops {
		kept := !failed(op.host) || keep.keepsName(rnd)
		if !kept {
			lost++
		}
		for _, c := range op.changes {
			if _, ok := want[c.name]; !ok {
				want[c.name] = c.before
			}
			if kept {
				want[c.name] = c.after
			}
		}
		if !failed(op.host) {
			rest = append(rest, op)
		}
	}

	// Restore the names, parents before their children.
	sorted := make([]string, 0, len(want))
	for name := range want {
		sorted = append(sorted, name)
	}
	slices.SortFunc(sorted, func(a, b string) int {
		if d := strings.Count(a, "/") - strings.Count(b, "/"); d != 0 {
			return d
		}
		return strings.Compare(a, b)
	})
	for _, name := range sorted {
		err = errors.Join(err, n.restore(name, want[name]))
	}
	// The operations of the failed hosts are dropped, so release their references to files.
	for _, op := range n.ops {
		if failed(op.host) {
			n.unrefOp(op)
		}
	}
	n.ops = rest
	return lost, err
}

// keepsName decides whether an unsynced operation on names survives the power cut of its host.
func (k Keep) keepsName(rnd *rand.Rand) bool {
	if k == KeepSome {
		return rnd.IntN(2) == 0
	}
	return k == KeepEverything
}

// restore makes a name refer to a target again. The caller holds n.mu.
func (n *names) restore(name string, t target) error {
	at := n.abs(name)
	var parent syscall.Stat_t
	if syscall.Lstat(filepath.Dir(at), &parent) != nil {
		return nil // the directory is lost, with everything in it
	}
	now, err := n.lookup(name)
	if err != nil {
		return err
	}
	defer n.unref(now)
	// Only the target of a directory has a mode.
	bothDirectories := now.mode != 0 && t.mode != 0
	if now == t || bothDirectories {
		return nil
	}

	// Remove what is there now, and put the target in its place.
	if now != (target{}) {
		if err := os.RemoveAll(at); err != nil {
			return err
		}
	}
	switch {
	case t.file != nil:
		return os.Link(t.file.name, at)
	case t.mode != 0:
		return os.Mkdir(at, t.mode.Perm())
	}
	return nil
}

// close removes removedDir.
func (n *names) close() error {
	if n == nil {
		return nil
	}
	return os.RemoveAll(n.dir)
}
