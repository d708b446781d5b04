package driveimport

import (
	"errors"
	"io/fs"
	"path/filepath"
	"syscall"

	"ostor/daemon"
	"ostor/internal/base/hostdisk"
	"ostor/internal/fault"
	"ostor/internal/miniodrive"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
	"ostor/migrate"
)

// What the store needs besides the bytes of the objects (docs/reference/benchmarks.md, "Space").
const (
	baseBytes = 128 << 20 // the fixed space for the store's logs and reserves
	nameBytes = 1 << 10
	// versionBytes is the extra space that each version takes: its name, and the unused rest of its
	// last block.
	versionBytes = nameBytes + 2<<10
)

// checkSpace refuses an import that would not fit on the drive. It returns how many keys may be
// copied at the same time.
func (i *Import) checkSpace(s *migrate.Survey) (workers int, err error) {
	// The field Linked names a key to which a symbolic link leads, if there is one.
	if i.options.Move && s.Linked != "" {
		return 0, fault.New(fault.Invalid, "--import-move cannot delete %s, because a symbolic link leads to it",
			escape.Line(s.Linked))
	}
	available, size, err := daemon.ReadSpace(i.Store)
	// A size of 0 means that the file system does not report its space, so there is nothing to
	// check.
	if err != nil || size == 0 {
		return maxWorkers, err
	}
	used, err := bytesBelow(i.Store)
	if err != nil {
		return 0, err
	}

	// Estimate the space for a copy of everything, less what earlier runs have already stored.
	// Allow 1% of overhead on the bytes of the objects.
	free := int64(available)
	withOverhead := func(bytes int64) int64 { return bytes + bytes/100 }
	need := withOverhead(s.Bytes) + s.Versions*versionBytes + baseBytes - used
	advice := ", or let ostor delete each object from the drive once its copy is verified: --import-move " +
		"(OSTOR_IMPORT_MOVE=true). MinIO cannot use the drive after that"
	if i.options.Move {
		// An import with Move deletes each key from the drive after copying it. So it needs room
		// for the largest key, and for the growth of the data. The data grows because ostor does
		// not compress (s.Stored is the size on the drive), because some files stay on the drive
		// (s.Kept), and by the overhead of 1%.
		growth := max(s.Bytes-s.Stored, 0) + s.Kept + s.Bytes/100
		// Add the space for the names only in MinIO's format fs. In its format xl, each moved key
		// frees a directory, which makes up for the name.
		if i.drive.Format == miniodrive.FS {
			growth += s.Versions * nameBytes
		}
		need = withOverhead(s.Largest) + growth + max(baseBytes-used, 0)
		advice = ""
	}
	if need > free {
		return 0, fault.New(fault.NoSpace, "the import needs %s in %s, which has %s free: make room%s",
			parse.FormatTotal(need), i.drive.Dir, parse.FormatTotal(free), advice)
	}
	if i.options.Move {
		// Each further worker needs room for another key of the largest size. The added byte avoids
		// a division by zero.
		furtherWorkers := (free - need) / (withOverhead(s.Largest) + 1)
		return int(min(1+furtherWorkers, maxWorkers)), nil
	}
	return maxWorkers, nil
}

// bytesBelow returns the space that the files of a store take.
func bytesBelow(dir string) (bytes int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error {
		if err == nil {
			var st fs.FileInfo
			st, err = e.Info()
			if err == nil {
				bytes += hostdisk.Allocated(st.Sys().(*syscall.Stat_t).Blocks)
			}
		}
		// The store is running, so a file may disappear during the walk.
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return bytes, err
}
