package move

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// openSuffix marks the copy of a file that was not sealed yet when it was copied (rule 2 in
// doc.go).
const openSuffix = ".open"

// filesAtOnce is how many files a pass copies at the same time.
const filesAtOnce = 8

// Patterns for files that a copy can do without. A server creates its file identity and its reserve
// when it starts, and the probe file exists only for a moment. The file of attributes is left out
// only if the copy gets the default attributes.
const (
	probeFile      = "control/alive/probe"
	identityFiles  = servicesDir + "/*/origin"
	reserveFiles   = servicesDir + "/*/" + fsbackend.GenDir + "/*/reserve"
	attributeFiles = servicesDir + "/*/attributes"
)

const logFiles = servicesDir + "/*/" + fsbackend.GenDir + "/*/log-*"

// Copied counts the files and bytes that one pass over the old store has copied.
type Copied struct {
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"`
	// LogBytes is the part of Bytes in the servers' redo logs, which the setting log-size bounds.
	LogBytes int64 `json:"log_bytes"`
}

// CopySealed copies and verifies the sealed files that the copy lacks. The servers may run.
// total is called first, with the number of bytes to copy. progress is called with the size of each
// copied chunk, from several goroutines.
func (m *Move) CopySealed(ctx context.Context, total, progress func(bytes int64)) (Copied, error) {
	if m.stage == Done {
		return Copied{}, errDone
	}
	return (&pass{Options: m.Options, total: total, progress: progress}).run(ctx)
}

// pass is one walk over the old store, which brings the copy up to date.
type pass struct {
	Options
	isLast   bool // no server runs, so the pass also copies the files that are not sealed
	total    func(int64)
	progress func(int64)

	listed []listing // the directories of the old store; only the last pass records them
	dirs   []string  // the directories of the copy, parents first
	files  []*file   // the files to copy
}

// listing has the names that a walk has found in a directory.
type listing struct {
	dir   string
	names []string
}

// file is a file that a pass copies.
type file struct {
	from, to string
	size     int64  // the size that the walk has found
	read     digest // the digest of the bytes that were copied
}

// run finds the files that the copy lacks, copies them, and syncs the directories of the copy.
func (p *pass) run(ctx context.Context) (Copied, error) {
	if err := p.Target.MkdirAll(identitiesDir); err != nil {
		return Copied{}, err
	}
	p.dirs = []string{"", workDir, copyDir}
	for _, dir := range storeDirs {
		const noHome = 0 // A top directory belongs to no server, so it has no home generation.
		if err := p.walk(ctx, dir, noHome); err != nil {
			return Copied{}, err
		}
	}
	// Tell the callback p.total how many bytes this pass will copy.
	if p.total != nil {
		var sum int64
		for _, f := range p.files {
			sum += f.size
		}
		p.total(sum)
	}

	// Copy the files. A file that a running server has removed meanwhile is no error.
	var copied Copied
	var counting sync.Mutex
	err := inParallel(ctx, p.files, func(ctx context.Context, f *file) error {
		err := p.copyFile(ctx, f)
		if err != nil && p.wasRemoved(f.from) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("copy %s: %w", f.from, err)
		}
		counting.Lock()
		defer counting.Unlock()
		copied.Files++
		copied.Bytes += f.read.size
		if matches(f.from, logFiles) {
			copied.LogBytes += f.read.size
		}
		return nil
	})
	if err != nil {
		return copied, err
	}

	// Make the new names durable. The last pass also checks that the old store has not changed.
	err = inParallel(ctx, p.dirs, func(_ context.Context, dir string) error { return p.Target.SyncDir(dir) })
	if err != nil || !p.isLast {
		return copied, err
	}
	return copied, p.checkUnchanged(ctx)
}

// checkUnchanged reads the files and directories of the last pass again, and fails if they have
// changed. A cache of this host can hide the last writes of another host for a moment, and a
// command can change a store even while its servers are stopped.
func (p *pass) checkUnchanged(ctx context.Context) error {
	err := inParallel(ctx, p.files, func(ctx context.Context, f *file) error {
		return verify(ctx, p.Source, p.From, f.from, f.read)
	})
	if err != nil {
		return err
	}
	return inParallel(ctx, p.listed, func(_ context.Context, l listing) error {
		names, err := p.listSource(l.dir)
		if err == nil && !slices.Equal(names, l.names) {
			return fault.New(fault.Busy, "the directory %s has changed while it was copied", l.dir)
		}
		return err
	})
}

// listSource lists a directory of the old store, without the names that the copy leaves out.
func (p *pass) listSource(dir string) ([]string, error) {
	names, err := p.Source.List(dir)
	return slices.DeleteFunc(names, func(base string) bool { return p.leavesOut(path.Join(dir, base)) }), err
}

// wasRemoved reports whether a file of the old store is gone because a running server has removed
// it. It always reports false in the last pass, when no server runs.
func (p *pass) wasRemoved(name string) bool {
	exists, err := fsbackend.Exists(p.Source, name)
	return !p.isLast && err == nil && !exists
}

// walk finds the files below a directory of the old store that must be copied, and removes all that
// is outdated from the copy. home is the home generation of the server to which the directory
// belongs, or 0.
func (p *pass) walk(ctx context.Context, dir string, home uint64) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	names, err := p.listSource(dir)
	copyOfDir := path.Join(copyDir, dir)
	// If the directory is gone from the old store, its copy must go too.
	if errors.Is(err, fs.ErrNotExist) {
		return fsbackend.RemoveAll(ctx, p.Target, copyOfDir)
	}
	if err != nil {
		return err
	}
	if err := p.Target.MkdirAll(copyOfDir); err != nil {
		return err
	}
	p.dirs = append(p.dirs, copyOfDir)
	if p.isLast {
		p.listed = append(p.listed, listing{dir, names})
	}

	// Plan the copies, and note which existing copies are still valid.
	copies, err := p.Target.List(copyOfDir)
	if err != nil {
		return err
	}
	kept := map[string]bool{}
	for _, base := range names {
		_, hasCopy := slices.BinarySearch(copies, base)
		name := path.Join(dir, base)
		if isSealed(name, names, home) {
			kept[base], err = p.visitSealed(name, hasCopy)
		} else {
			kept[base], err = p.visit(ctx, name, home)
		}
		if err != nil && !p.wasRemoved(name) {
			return err
		}
	}

	// Remove everything from the copy of this directory that is not a valid copy any more.
	for _, base := range copies {
		if kept[base] {
			continue
		}
		if err := fsbackend.RemoveAll(ctx, p.Target, path.Join(copyOfDir, base)); err != nil {
			return err
		}
	}
	return nil
}

// leavesOut reports whether a file of the old store is not to be copied.
func (p *pass) leavesOut(name string) bool {
	// The files that record the redundancy of the originals are copied only if the copy gets the
	// same redundancy.
	if matches(name, attributeFiles) {
		return p.SetAttributes == nil
	}
	return matches(name, identityFiles, reserveFiles, probeFile) || fsbackend.IsClutter(path.Base(name))
}

// visitSealed plans to copy a sealed file, unless a complete copy exists. keep says that the
// existing copy stays.
func (p *pass) visitSealed(name string, hasCopy bool) (keep bool, err error) {
	// The last pass is downtime, so it must not cost a Stat for each file. An earlier pass has
	// compared the lengths of copy and original. Only those of audit logs are compared again.
	if hasCopy && p.isLast && !matches(name, auditFiles) {
		return true, nil
	}
	original, err := p.Source.Stat(name)
	if err != nil {
		return false, err
	}
	to := path.Join(copyDir, name)
	if hasCopy {
		// A copy that is longer than its original is complete too, because a server can cut free
		// blocks off the end of a sealed file.
		if copied, err := p.Target.Stat(to); err != nil || copied.Size >= original.Size {
			return true, err
		}
	}
	p.files = append(p.files, &file{from: name, to: to, size: original.Size})
	return false, nil
}

// visit handles a directory, or a file that is not sealed. If name is a directory, visit walks it,
// and keep is true because its copy stays. If name is a file, visit plans to copy it, but only in
// the last pass.
func (p *pass) visit(ctx context.Context, name string, home uint64) (keep bool, err error) {
	info, err := p.Source.Stat(name)
	if err != nil {
		return false, err
	}
	if info.Link {
		return false, fault.New(fault.Denied, "%s is a symbolic link, which no store has: remove it", name)
	}
	if !info.Dir {
		if p.isLast {
			p.files = append(p.files, &file{from: name, to: nameOfUnsealed(name), size: info.Size})
		}
		return false, nil
	}

	// If this is the directory of a server, its files are judged by that server's home generation.
	if id, err := cluster.ParseID(path.Base(name)); err == nil && path.Dir(name) == servicesDir {
		home, err = p.enterServer(ctx, cluster.ServiceID(id))
		if err != nil {
			return false, err
		}
	}
	return true, p.walk(ctx, name, home)
}

// nameOfUnsealed returns the path for the copy of a file that is not sealed. If the file may be
// sealed later, the path gets openSuffix, so that this copy cannot pass for a final one.
func nameOfUnsealed(name string) string {
	if canBeSealed(name) {
		name += openSuffix
	}
	return path.Join(copyDir, name)
}

// enterServer prepares the copy of a server's directory, and returns the server's home generation.
//
// It discards the existing copy if somebody has replaced the directory, because the same file names
// can then have other bytes. It also does so if the server needs other storage attributes, which
// set the redundancy of its files, because a file keeps the attributes with which it was created.
func (p *pass) enterServer(ctx context.Context, id cluster.ServiceID) (home uint64, err error) {
	fileID, err := discovery.ReadFileIdentity(p.Source, id)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return 0, err
	}
	fileID.Suspect = false // Suspect can change although the files stay the same.
	attributes, err := p.attributesOfCopy(id)
	if err != nil {
		return 0, err
	}

	// A file in the target directory records the file identity of the original from which the
	// existing copy was made, and the storage attributes of that copy.
	identity := append(fileID.Append(nil), attributes...)
	identityFile := path.Join(identitiesDir, id.String())
	recorded, err := fsbackend.ReadFile(p.Target, identityFile, control.MaxBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	dir := path.Join(copyDir, discovery.ServiceDir(id))
	exists, err := fsbackend.Exists(p.Target, dir)
	if err != nil {
		return 0, err
	}

	// Begin with an empty directory unless the existing copy matches.
	if !exists || !bytes.Equal(recorded, identity) {
		if err := fsbackend.RemoveIfExists(p.Target, identityFile); err != nil {
			return 0, err
		}
		if err := p.makeServerDir(ctx, dir, attributes); err != nil {
			return 0, err
		}
		if err := writeFile(p.Target, identityFile, identity); err != nil {
			return 0, err
		}
	}
	return Home(p.Source, id)
}

// attributesOfCopy returns the attributes that the copy of a server's directory must have, or "".
func (p *pass) attributesOfCopy(id cluster.ServiceID) (string, error) {
	if p.SetAttributes == nil {
		return "", nil
	}
	return discovery.AttributesOf(p.Source, id)
}

// makeServerDir replaces dir in the copy with an empty directory that has the given attributes.
func (p *pass) makeServerDir(ctx context.Context, dir, attributes string) error {
	if err := fsbackend.RemoveAll(ctx, p.Target, dir); err != nil {
		return err
	}
	if err := p.Target.MkdirAll(dir); err != nil {
		return err
	}
	if err := p.Target.SyncDir(path.Dir(dir)); err != nil {
		return err
	}
	if attributes == "" {
		return nil
	}
	return p.SetAttributes(dir, attributes)
}

// inParallel calls do for each item, with up to filesAtOnce calls at the same time. After a failure
// it begins no more calls, and returns the first error.
func inParallel[T any](ctx context.Context, items []T, do func(context.Context, T) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(filesAtOnce)
	for _, item := range items {
		group.Go(func() error {
			if err := running.Err(); err != nil {
				return err
			}
			return do(running, item)
		})
	}
	return group.Wait()
}
