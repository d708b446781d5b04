package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// A process that finds one of its start files ([StartFile]) damaged saves a copy of the right
// content in rescuedDir.
//
//  1. The process never writes to the damaged file. Only a command of the operator does.
//
//     Why: a cluster key has no checksum, so a process cannot tell damage from a deliberate change.
//
//  2. The copy is on the mount, and its name says to which file it belongs.
//
//     Why: the copy must outlast the process. And ostor status must find the copy even if the
//     damage keeps it from calling any process.
//
//  3. A copy is needed only while [StartFile.Damage] reports damage. Afterwards any process may
//     remove the copy.

const rescuedDir = "control/rescued"

// RestoreFilesCommand puts rescued files back. DIR stands for the ostor directory.
const RestoreFilesCommand = "ostor ctl restore-files DIR"

// Rescued is a start file ([StartFile]) whose right content a process has saved in a copy.
type Rescued struct {
	StartFile
	Damage string // "missing" or "damaged", as StartFile.Damage returns it
}

// String describes the damage.
func (r Rescued) String() string {
	return fmt.Sprintf("the file %s is %s, and the next start needs it", r.Name, r.Damage)
}

// copyBase returns the name of the file's copy in rescuedDir: its path, with "+" for each slash.
func (f StartFile) copyBase() string { return strings.ReplaceAll(f.Name, "/", "+") }

// Rescue durably saves a copy of the file's right content. host is the id of the calling host.
// Rescue refuses to write into a directory from which the whole store was removed, because a
// restore needs that directory empty.
func (f StartFile) Rescue(fsys fsbackend.FS, host cluster.HostID) error {
	services, err := Services(fsys)
	if err != nil {
		return err
	}
	restoring, err := fsbackend.Exists(fsys, UnfinishedRestore)
	if err != nil {
		return err
	}
	if len(services) == 0 || restoring {
		return fault.New(fault.Precondition, "the store is gone")
	}
	if _, err := listOrMake(fsys, rescuedDir); err != nil {
		return fmt.Errorf("discovery: %s: %w", rescuedDir, err)
	}
	return replaceFile(fsys, rescuedDir, f.copyBase(), host, f.Content)
}

// RescuedFiles returns the start files ([StartFile]) that are damaged, and of which there is a
// copy. It costs one listing if there are no copies.
func RescuedFiles(fsys fsbackend.FS) (damaged []Rescued, _ error) {
	all, err := readCopies(fsys)
	for _, r := range all {
		if r.Damage != "" {
			damaged = append(damaged, r)
		}
	}
	return damaged, err
}

// RemoveNeedlessCopies removes the rescued copies of start files ([StartFile]) that are intact
// again, or have become obsolete.
func RemoveNeedlessCopies(fsys fsbackend.FS) error {
	all, err := readCopies(fsys)
	if err != nil {
		return err
	}
	for _, r := range all {
		if r.Damage != "" {
			continue
		}
		// Sync the file before its copy is removed. The operator may have put the file back a
		// moment ago, without a sync.
		if err := syncIfExists(fsys, r.Name); err != nil {
			return fmt.Errorf("discovery: sync %s: %w", r.Name, err)
		}
		if err := fsbackend.RemoveIfExists(fsys, rescuedDir+"/"+r.copyBase()); err != nil {
			return fmt.Errorf("discovery: %s: %w", rescuedDir, err)
		}
	}
	return nil
}

// syncIfExists makes the content and the name of a file durable. A missing file is no error.
func syncIfExists(fsys fsbackend.FS, name string) error {
	f, err := fsys.OpenRead(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if err := f.Sync(); err != nil {
		return err
	}
	return fsys.SyncDir(path.Dir(name))
}

// readCopies returns all copies in rescuedDir, each with the present state of the file that it can
// restore. Damage is "" if that file needs no restoring.
func readCopies(fsys fsbackend.FS) (all []Rescued, _ error) {
	bases, err := fsbackend.ListIfExists(fsys, rescuedDir)
	if err != nil {
		return nil, fmt.Errorf("discovery: %s: %w", rescuedDir, err)
	}
	for _, base := range bases {
		// The name of a copy is the path of its file, with "+" for each slash.
		r := Rescued{Name: strings.ReplaceAll(base, "+", "/")}
		// Skip whatever is not the copy of a start file, such as a temporary file.
		if _, known := replacementRule(r.Name); !known {
			continue
		}
		r.Content, err = readFile(fsys, rescuedDir+"/"+base)
		if errors.Is(err, fault.NotFound) {
			continue
		}
		if err != nil {
			return all, fmt.Errorf("discovery: copy of %s: %w", r.Name, err)
		}
		r.Damage, err = r.StartFile.Damage(fsys)
		if err != nil {
			return all, err
		}
		all = append(all, r)
	}
	return all, nil
}

// Restore durably writes the right content to the file. It first saves the damaged bytes in a new
// file in rescuedDir, and returns the name of that file. It returns "" if the file to restore was
// missing. Restore writes in place, because the lease and the file identity of a service recognise
// their files by the inode. After an error, call it again.
func (r Rescued) Restore(fsys fsbackend.FS) (replaced string, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("discovery: restore %s: %w", r.Name, err)
		}
	}()
	old, err := readFile(fsys, r.Name)
	if errors.Is(err, fault.NotFound) {
		return "", r.create(fsys)
	}
	if err != nil {
		return "", err
	}

	// Save the damaged bytes, and then overwrite them.
	replaced = fmt.Sprintf("%s/%s.replaced-%016x", rescuedDir, r.copyBase(), cluster.RandomID())
	if err := createFile(fsys, replaced, old); err != nil {
		return "", err
	}
	f, err := fsys.Open(r.Name)
	if err != nil {
		return "", err
	}
	if err := f.Truncate(int64(len(r.Content))); err != nil {
		return "", errors.Join(err, f.Close())
	}
	return replaced, writeNewFile(fsys, f, path.Dir(r.Name), r.Content)
}

// create writes the missing file. It creates missing directories too, but not those of a service: a
// service's directory may be missing only because it is not mounted.
func (r Rescued) create(fsys fsbackend.FS) error {
	if strings.HasPrefix(r.Name, servicesDir+"/") {
		return createFile(fsys, r.Name, r.Content)
	}
	return createWithDir(fsys, path.Dir(r.Name), r.Name, r.Content)
}
