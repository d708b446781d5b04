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
// blocks is reserved, so that its objects can be moved out of it. If the file was open when it
// disappeared, it can still be read and written through its open file descriptor.

// handle returns the open file, or fault.Corrupt if the file has disappeared. The next call tries
// to open it again.
func (p *Pools) handle(f *file) (fsbackend.File, error) {
	h, err := f.handle(p.opts.FS)
	if errors.Is(err, fs.ErrNotExist) && p.noteMissing(f) {
		return nil, p.missingFile(f.id)
	}
	return h, err
}

// noteMissing checks whether a file has disappeared, and if so, records that and returns true. A
// file does not count as missing if Unlink has removed it. Nor does it if the directory of the
// generations is gone too, as when the file system is not mounted.
func (p *Pools) noteMissing(f *file) bool {
	if _, err := p.opts.FS.Stat(f.name); !errors.Is(err, fs.ErrNotExist) {
		return false
	}
	if _, err := p.opts.FS.Stat(p.opts.Dir + "/" + fsbackend.GenDir); err != nil {
		return false
	}
	if unlinked := (*p.files.Load())[f.id] != f; unlinked {
		return false
	}
	p.noteDamage(f, &f.missing, p.missingFile(f.id))
	return true
}

// noteDamage stores damage in field, which is f.missing or f.laterSystemErr. It logs the damage
// unless the field was set already.
func (p *Pools) noteDamage(f *file, field *error, damage error) {
	f.mu.Lock()
	known := *field != nil
	*field = damage
	f.mu.Unlock()
	if !known {
		p.log.Error("pool file is missing or damaged", logkey.File, f.name, logkey.Error, damage.Error())
	}
}

// reserveIn reserves a block of f below limit, like file.reserveBelow. It also opens the file, and
// reserves nothing if that shows the file to be missing. So the write of the block will not find
// its file missing.
func (p *Pools) reserveIn(f *file, limit uint32) (block uint32, ok bool) {
	block, ok = f.reserveBelow(limit)
	if !ok {
		return 0, false
	}
	if _, err := p.handle(f); errors.Is(err, fault.Corrupt) { // other errors are left to the write
		f.unmark(block)
		return 0, false
	}
	return block, true
}

// FindMissing lists the directories, and records which pool files have disappeared. An open file
// stays readable after it was removed. So without this check nobody would notice until the file is
// closed, and by then its objects would be lost.
func (p *Pools) FindMissing() error {
	// Take the files before the listing. A file that is created later would not be listed, and
	// would look missing.
	files := *p.files.Load()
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

// CheckSystemBlocks reads the system block of each file in use again. It records those that are
// damaged, so that their files get no new objects.
func (p *Pools) CheckSystemBlocks(ctx context.Context) error {
	for _, f := range *p.files.Load() {
		// Reading one system block uses up as much of the time slice as checking 16 entries.
		const cost = 16
		if err := timeslice.Wait(ctx, cost); err != nil {
			return err
		}
		if f.damage() != nil || f.busyBlocks() == 0 {
			continue
		}
		// Other errors do not show that the system block is damaged, so they are ignored.
		if _, err := readSystem(p.opts.FS, f.name); errors.Is(err, fault.Corrupt) {
			p.noteDamage(f, &f.laterSystemErr, err)
		}
	}
	return nil
}

// DamagedFiles returns the files that are missing or damaged as a whole and have busy blocks, in
// order.
func (p *Pools) DamagedFiles() (ids []FileID) {
	files := *p.files.Load() // one map for the whole loop, because files may be unlinked meanwhile
	for _, id := range sortedIDs(files) {
		if files[id].damage() != nil && files[id].busyBlocks() > 0 {
			ids = append(ids, id)
		}
	}
	return ids
}
