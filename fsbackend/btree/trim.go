package btree

import (
	"errors"

	"ostor/fsbackend"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// groupPages is the number of neighbouring pages whose space is given back together: 512 KiB. It is
// the number of bits in a word of a bitset.
const groupPages = 64

// maxHoles is the number of holes that one Trim punches at most.
const maxHoles = 64

// Trim gives the space of unused pages back to the file system, by punching holes into the files of
// the home generation. It punches only pages that Apply could overwrite: no durable root, no
// snapshot and no interrupted attempt reaches them, and Options.Check has passed after that. So it
// does no harm when a crash undoes a hole.
//
// The next Apply needs pages, too. So unless idle is set, Trim spares as many unused pages as
// recent calls of Apply have written. One call punches a limited number of holes, and reports
// whether there is more to give back.
func (t *Tree) Trim(idle bool) (more bool) {
	t.applying <- struct{}{} // This channel is the tree's writer lock.
	defer func() { <-t.applying }()
	// t.noHoles says that the mount cannot punch holes.
	if t.failed != nil || t.noHoles {
		return false
	}
	err := t.reclaim()
	t.updateStats()
	if err == nil {
		more, err = t.punchHoles(idle)
	}
	switch {
	case errors.Is(err, fault.NotSupported):
		t.noHoles = true
	case err != nil:
		t.log.Warn("cannot free the space of unused pages", logkey.Error, err)
	}
	return more && err == nil
}

// punchHoles does the work of Trim. It punches whole groups of free pages, from the end of the last
// file backwards.
func (t *Tree) punchHoles(idle bool) (more bool, err error) {
	if err := t.findHoles(); err != nil {
		return false, err
	}

	// Count the free pages that may be given back. A busy tree keeps enough for the next Apply.
	spare := t.space.spare()
	if !idle {
		spare -= t.recentWritten
	}
	if spare < groupPages {
		return false, nil
	}
	if err := t.opts.Check(); err != nil {
		return false, err
	}

	// Punch one hole for each run of free groups. first and n count groups, not pages.
	for range maxHoles {
		f, first, n := t.space.lastSpare(spare / groupPages)
		if n == 0 {
			return false, nil
		}
		file, err := t.pager.file(f.key)
		if err != nil {
			return false, err
		}
		if err := f.punch(file, first*groupPages, n*groupPages); err != nil {
			return false, err
		}
		for g := first; g < first+n; g++ {
			f.holes.set(g)
		}
		spare -= n * groupPages
	}
	return true, nil
}

// punch punches a hole for n free pages. If the call fails and may still take effect, these pages
// are never used again.
func (f *fileSpace) punch(file fsbackend.File, first, n int) error {
	err := file.PunchHole(int64(first)*PageBytes, int64(n)*PageBytes)
	if !fsbackend.MayStillHappen(err) {
		return err
	}
	if f.inDoubt == nil {
		f.inDoubt = make(bitset, bitsetWords)
	}
	for i := first; i < first+n; i++ {
		f.inDoubt.set(i)
	}
	return err
}

// findHoles initialises the bitset holes of each file of the home generation, from the file's
// length. An earlier process may have written the file, so all groups of pages up to its end are
// assumed to take space.
func (t *Tree) findHoles() error {
	for _, f := range t.space.files {
		if !f.home || f.holesKnown {
			continue
		}
		file, err := t.pager.file(f.key)
		if err != nil {
			return err
		}
		size, err := file.Size()
		if err != nil {
			return err
		}
		pages := int((size + PageBytes - 1) / PageBytes)
		groups := (pages + groupPages - 1) / groupPages
		for g := range min(groups, bitsetWords) {
			f.holes.clear(g)
		}
		f.holesKnown = true
	}
	return nil
}

// spare returns the number of pages that Trim could give back. These are the pages of all groups of
// 64 that are entirely free and still take space.
func (s *space) spare() (pages int) {
	for _, f := range s.files {
		// Each word of the bitset busy covers one group.
		for g, busy := range f.busy {
			if busy == 0 && !f.holes.has(g) {
				pages += groupPages
			}
		}
	}
	return pages
}

// lastSpare finds the last run of page groups that are entirely free and still take space. It
// returns the file, the index of the run's first group, and the number of groups, which is at most
// limit. It takes the last run, because Apply allocates from the start of the first file, and so
// needs the last pages least.
func (s *space) lastSpare(limit int) (f *fileSpace, first, n int) {
	for i := len(s.files) - 1; i >= 0 && limit > 0; i-- {
		f := s.files[i]
		// Each word of the bitset f.busy covers one group, so the word is 0 if the whole group is
		// free. f.holes marks the groups that take no space.
		for g := len(f.busy) - 1; g >= 0; g-- {
			if f.busy[g] != 0 || f.holes.has(g) {
				continue
			}
			// Group g is free. Extend the run backwards.
			n = 1
			for n < min(limit, g+1) && f.busy[g-n] == 0 && !f.holes.has(g-n) {
				n++
			}
			return f, g - n + 1, n
		}
	}
	return nil, 0, 0
}
