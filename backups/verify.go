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

// readChains reads all bytes of some backups and of the files that they continue, each file once.
// It sets Err of the damaged files, and returns the first of these errors.
func (d *Dir) readChains(ctx context.Context, files []*File) (damage error) {
	for _, f := range files {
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

// readUnfinished is readChains for the point in time that a run has written to dir.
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

// afterAll is the time of an unfinished point: it is later than the files that it continues.
var afterAll = time.Unix(1<<40, 0)

// checkPresent returns an error unless path still has a new point in time, the files that it
// continues, and the keys.
func checkPresent(path string, p *Point, keys map[string][]byte) error {
	d, err := Open(path)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(d.points, func(found Point) bool { return found.dir == p.dir })
	present := at >= 0 && len(d.points[at].Files) == len(p.Files) &&
		(d.points[at].Volume == nil) == (p.Volume == nil) && d.usable(&d.points[at]) == nil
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

// surveyBytes bounds the time of Survey.
const surveyBytes = 256 << 20

// Survey returns Points with Err set for each file that cannot be restored, also because of a file
// that it continues. It finds changed bytes only in the newest 256 MiB.
func (d *Dir) Survey() []Point {
	left := int64(surveyBytes)
	for _, p := range slices.Backward(d.points) {
		for i := range p.Files {
			if f := &p.Files[i]; f.Err == nil && f.Bytes <= left {
				f.Err = verifyFile(f.Path)
				left -= f.Bytes
			}
		}
	}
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

// IsOwn reports whether an entry of a directory of backups has names or keys.
func IsOwn(e fs.DirEntry) bool {
	_, err := time.Parse(timeLayout, e.Name())
	return err == nil || e.Name() == unfinished || e.Name() == replacedKeys ||
		strings.HasPrefix(e.Name(), "cluster.key")
}
