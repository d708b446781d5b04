package backups

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// readChains verifies all bytes of some backups, and of the earlier files on which they build. It
// reads each file only once. It sets Err of the damaged files, and returns the first of these
// errors.
func (d *Dir) readChains(ctx context.Context, files []*File) (damage error) {
	for _, f := range files {
		// Verify the full backup and the changes up to f. Stop at the first error, whether it comes
		// from finding these files or from reading one.
		chain, err := d.chain(f)
		for _, part := range chain {
			if err != nil || ctx.Err() != nil {
				break
			}
			if !part.read {
				part.Err = verifyFile(part.Path)
				part.read = true
			}
			err = part.Err
		}
		if damage == nil {
			damage = err
		}
	}
	return damage
}

// readUnfinished is readChains for the point in time that a run has just written to dir. written is
// the number of files that must be there.
func (d *Dir) readUnfinished(ctx context.Context, dir string, written int) error {
	p, err := readPoint(dir, afterAll)
	if err != nil {
		return err
	}
	if len(p.Files) != written {
		return fault.New(fault.Corrupt, "files in %s have vanished", dir)
	}
	var files []*File
	for i := range p.Files {
		files = append(files, &p.Files[i])
	}
	return d.readChains(ctx, files)
}

// afterAll stands in for the time of an unfinished point. It is far in the future, so that the
// point is later than all files on which it builds.
var afterAll = time.Unix(1<<40, 0)

// checkPresent returns an error unless path still has the new point in time p, the earlier files on
// which it builds, and the keys.
func checkPresent(path string, p *Point, keys map[string][]byte) error {
	d, err := Open(path)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(d.points, func(found Point) bool { return found.dir == p.dir })
	present := false
	if at >= 0 {
		found := &d.points[at]
		hasAllFiles := len(found.Files) == len(p.Files)
		// A point has a descriptor, in the field Volume, only if it is complete.
		isEquallyComplete := (found.Volume == nil) == (p.Volume == nil)
		present = hasAllFiles && isEquallyComplete && d.usable(found) == nil
	}
	for name, key := range keys {
		saved, err := parse.ReadFile(filepath.Join(path, name), parse.SecretLimit)
		present = present && err == nil && bytes.Equal(saved, key)
	}
	if !present {
		return fault.New(fault.Unavailable, "files in %s have vanished during the backup: is its file system mounted, "+
			"and does another program remove files there?", path)
	}
	return nil
}

// surveyBytes limits how many bytes Survey reads, so that it stays quick.
const surveyBytes = 256 << 20

// Survey is like Points, but sets Err for each file that cannot be restored, even if the damage is
// in an earlier file on which it builds. It verifies the contents of only the newest 256 MiB of
// files.
func (d *Dir) Survey() []Point {
	left := int64(surveyBytes)
	// Verify the newest files, as far as the limit allows.
	for _, p := range slices.Backward(d.points) {
		for i := range p.Files {
			if f := &p.Files[i]; f.Err == nil && f.Bytes <= left {
				f.Err = verifyFile(f.Path)
				left -= f.Bytes
			}
		}
	}

	// Mark the files that build on a damaged one.
	for _, p := range d.points {
		for i := range p.Files {
			f := &p.Files[i]
			if _, err := d.chain(f); err != nil && f.Err == nil {
				f.Err = fmt.Errorf("an earlier backup is not usable: %w", err)
			}
		}
	}
	return d.points
}

// IsOwn reports whether an entry in a directory of backups was made by this package, and has
// backups of names or cluster keys in it.
func IsOwn(e fs.DirEntry) bool {
	_, err := time.Parse(timeLayout, e.Name())
	return err == nil || e.Name() == unfinished || e.Name() == replacedKeys ||
		strings.HasPrefix(e.Name(), "cluster.key")
}
