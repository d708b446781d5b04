package agent

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// Finding is the result of Probe for one property of a mount.
type Finding struct {
	What     string // the name of the property
	Required bool   // ostor is not safe without the property
	Err      error  // nil if the mount has the property
	Without  string // what happens if the mount lacks the property
}

// Probe tries the operations that ostor needs on a mount. It works on a file with the given name in
// dir, and removes the file afterwards. dir must exist, and no other host may use that name there.
// Probe cannot find out whether other hosts see new names. Agents check that when they ping each
// other.
func Probe(fsys fsbackend.FS, dir, name string) []Finding {
	file := dir + "/" + name
	removeFiles := func() {
		_ = fsys.Remove(file)
		_ = fsys.Remove(file + ".2")
	}
	removeFiles() // An interrupted probe may have left its files behind.
	defer removeFiles()
	f, err := fsys.Create(file)
	if err != nil {
		return []Finding{{"file creation", true, err, "ostor cannot store anything here"}}
	}
	defer func() { _ = f.Close() }()

	const required, optional = true, false
	return []Finding{
		{"exclusive creation (O_EXCL)", required, probeExclusive(fsys, file),
			"a service could get two owners"},
		{"visible new names", required, probeNewName(fsys, dir, name),
			"owners of a service would not notice each other"},
		{"fdatasync and fsync of directories", required, errors.Join(probeSync(f), fsys.SyncDir(dir)),
			"acknowledged writes could be lost"},
		{"renames", required, errors.Join(fsys.Rename(file, file+".2"), fsys.Rename(file+".2", file)),
			"ostor cannot show the host of a service"},
		{"file locks", optional, probeLocks(fsys, f, file), "an additional protection of ownership is missing"},
		{"preallocation (fallocate)", optional, f.Allocate(0, 1<<20), "ostor writes zeros instead"},
		{"a cache that shows direct writes", optional, probeDirect(fsys, f),
			"ostor writes large objects through the cache"},
		{"punching holes", optional, f.PunchHole(0, 1<<16),
			"ostor frees space by moving blocks and shortening files"},
	}
}

// probeExclusive checks that a file that exists cannot be created again.
func probeExclusive(fsys fsbackend.FS, file string) error {
	f, err := fsys.Create(file)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err == nil {
		err = errors.Join(fault.New(fault.NotSupported, "exclusive creation of an existing file succeeded"), f.Close())
	}
	return err
}

// probeNewName checks that a listing of dir shows the file name, which was just created.
func probeNewName(fsys fsbackend.FS, dir, name string) error {
	names, err := fsys.List(dir)
	if err == nil && !slices.Contains(names, name) {
		err = fault.New(fault.NotSupported, "the directory does not show a new name")
	}
	return err
}

// probeSync checks that a file can be written, synced and read back.
func probeSync(f fsbackend.File) error {
	const offset = 4096
	want := []byte("ostor")
	got := make([]byte, len(want))
	if _, err := f.WriteAt(want, offset); err != nil {
		return err
	}
	if err := errors.Join(f.Datasync(), f.Sync()); err != nil {
		return err
	}
	if _, err := f.ReadAt(got, offset); err != nil {
		return fmt.Errorf("read %q back, want %q: %w", got, want, err)
	}
	if !bytes.Equal(got, want) {
		return fmt.Errorf("read %q back, want %q", got, want)
	}
	return nil
}

// probeDirect checks that reads through the cache see the bytes of direct writes, which bypass the
// cache. fsbackend can notice a stale cache only when a write changes the bytes, so probeDirect
// writes two different patterns.
func probeDirect(fsys fsbackend.FS, f fsbackend.File) error {
	b := fsbackend.AlignedBuffer(1 << 17)
	for _, c := range []byte{1, 2} {
		for i := range b {
			b[i] = c
		}
		if _, err := fsbackend.WriteDirectAt(f, b, 0); err != nil {
			return err
		}
	}
	if fsbackend.CacheHidesDirectWrites(fsys) {
		return fault.New(fault.NotSupported, "a read did not see what this host wrote around its cache")
	}
	return nil
}

// probeLocks locks f, and checks that a second open handle of the same file cannot be locked too.
func probeLocks(fsys fsbackend.FS, f fsbackend.File, file string) error {
	if err := f.Lock(); err != nil {
		return err
	}
	second, err := fsys.Open(file)
	if err != nil {
		return err
	}
	defer func() { _ = second.Close() }()
	switch err := second.Lock(); {
	case errors.Is(err, fault.Exists):
		return nil
	case err == nil:
		return fault.New(fault.NotSupported, "two open files could be locked at the same time")
	default:
		return err
	}
}
