package pools

import (
	"context"
	"errors"
	"io/fs"

	"ostor/fsbackend"
	"ostor/internal/base/timeslice"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// A file can disappear, or lose its system block, while it is in use. From then on none of its
// blocks is reserved, so that its objects can be moved out of it. A file that was open is still
// read and written: it only has no name.

// handle returns the open file, or fault.Corrupt if it has disappeared. The next call tries again.
func (p *Pools) handle(f *file) (fsbackend.File, error) {
	h, err := f.handle(p.opts.FS)
	if errors.Is(err, fs.ErrNotExist) && p.noteMissing(f) {
		return nil, p.missingFile(f.id)
	}
	return h, err
}

// noteMissing reports whether a file has disappeared. That is not so if the directories are gone
// too, as with a mount that is away, or if Unlink has removed it.
func (p *Pools) noteMissing(f *file) bool {
	if _, err := p.opts.FS.Stat(f.name); !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	if _, err := p.opts.FS.Stat(p.opts.Dir + "/" + fsbackend.GenDir); err != nil || (*p.files.Load())[f.id] != f {
		return false
	}
	p.noteDamage(f, &f.missing, p.missingFile(f.id))
	return true
}

// noteDamage sets a field of f.
func (p *Pools) noteDamage(f *file, field *error, damage error) {
	f.mu.Lock()
	known := *field != nil
	*field = damage
	f.mu.Unlock()
	if !known {
		p.log.Error("pool file is missing or damaged", logkey.File, f.name, logkey.Error, damage.Error())
	}
}

// reserveIn is file.reserveBelow, and opens the file. So no write finds that its file is missing.
func (p *Pools) reserveIn(f *file, limit uint32) (block uint32, ok bool) {
	block, ok = f.reserveBelow(limit)
	if !ok {
		return 0, false
	}
	if _, err := p.handle(f); errors.Is(err, fault.Corrupt) { // the write reports any other error
		f.unmark(block)
		return 0, false
	}
	return block, true
}

// FindMissing lists the directories, and notes the files that have disappeared. Without it, nobody
// would notice that of an open file until it is closed, and its objects are lost.
func (p *Pools) FindMissing() error {
	files := *p.files.Load() // before the listing, which lacks newer files
	found, err := p.list()
	if err != nil {
		return err
	}
	listed := make(map[FileID]bool, len(found))
	for _, id := range found {
		listed[id] = true
	}
	for id, f := range files {
		if !listed[id] && f.damage() == nil {
			p.noteMissing(f)
		}
	}
	return nil
}

// CheckSystemBlocks reads the system blocks again, and notes those that are damaged.
func (p *Pools) CheckSystemBlocks(ctx context.Context) error {
	for _, f := range *p.files.Load() {
		if err := timeslice.Wait(ctx, 16); err != nil { // a read counts for as much as a small page
			return err
		}
		if f.damage() != nil || f.busyBlocks() == 0 {
			continue
		}
		if _, err := readSystem(p.opts.FS, f.name); errors.Is(err, fault.Corrupt) {
			p.noteDamage(f, &f.spoiled, err)
		}
	}
	return nil
}

// DamagedFiles returns the files that have a FileDamage and busy blocks, in order.
func (p *Pools) DamagedFiles() (ids []FileID) {
	files := *p.files.Load() // one map for the whole loop, because files may be unlinked meanwhile
	for _, id := range sortedIDs(files) {
		if files[id].damage() != nil && files[id].busyBlocks() > 0 {
			ids = append(ids, id)
		}
	}
	return ids
}
