package spool

import (
	"errors"
	"os"
	"slices"
	"time"

	"ostor/internal/base/checksum"
	"ostor/internal/base/hostdisk"
	"ostor/internal/fault"
)

const (
	// maxFileBytes bounds the size of all files together. The files also take at most half of the
	// available space, because the host needs its disk for other things.
	maxFileBytes = 64 << 30
	// checkSpaceEvery is how many bytes a file may grow before the free space is checked again.
	checkSpaceEvery = 32 << 20
	// minWait is how much time a body may always spend on writes to its file. Beyond that, the body
	// gives up the file if these writes take more than half of the upload's time, because the disk
	// is then slower than the network.
	minWait = 2 * time.Second
	// reuseFor is how long after its creation a file is reused for further bodies. Overwriting its
	// cached pages costs a third of what new pages cost. The time is limited because Linux writes
	// pages to the disk after 30 s.
	reuseFor = 20 * time.Second
)

// file is a temporary file that is written in order, and read in order from its beginning. It is
// never synced, so a short-lived one does not reach the disk.
type file struct {
	*space
	spool   *Spool
	size    int64
	limit   int64  // the limit on all files together, from the last check of the free space
	written uint32 // the CRC32C of all bytes that were written to the file
	checked uint32 // the CRC32C of the bytes that were read back from the file

	created time.Time
	waited  time.Duration // the total time spent in writes
}

// space is an unnamed file on the disk. Several bodies can use it, one after the other.
type space struct {
	f     *os.File
	bytes int64     // the file's size, which counts in Spool.inFiles
	until time.Time // after this time, the file is not reused for another body
}

// newFile returns a temporary file for a copy that is going to have size bytes. It fails if the
// disk has too little room.
func (s *Spool) newFile(size int64) (*file, error) {
	if s.opts.Dir == "" {
		return nil, errors.New("the host has no local directory")
	}
	limit, err := s.fileLimit()
	if err != nil {
		return nil, err
	}

	// If room is short, first close the files that no body uses.
	if s.inFiles.Load()+size > limit {
		s.dropSpares(func(*space) bool { return true })
	}
	if s.inFiles.Load()+size > limit {
		return nil, errNoRoom
	}

	// Reuse a spare file, or create one. When a file gets too old for reuse, a timer closes it,
	// unless a body is using it.
	sp := s.takeSpare()
	if sp == nil {
		f, err := hostdisk.CreateUnnamed(s.opts.Dir)
		if err != nil {
			return nil, err
		}
		sp = &space{f: f, until: time.Now().Add(reuseFor)}
		time.AfterFunc(reuseFor, func() { s.dropSpares(func(other *space) bool { return other == sp }) })
	}
	return &file{space: sp, spool: s, limit: limit, created: time.Now()}, nil
}

// takeSpare returns a file that no body uses, or nil if there is none.
func (s *Spool) takeSpare() (sp *space) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := len(s.spares) - 1; last >= 0 {
		sp = s.spares[last]
		s.spares = s.spares[:last]
	}
	return sp
}

// keepSpare keeps a file for another body if it is young enough, and reports whether it did.
func (s *Spool) keepSpare(sp *space) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	young := time.Now().Before(sp.until)
	if young {
		s.spares = append(s.spares, sp)
	}
	return young
}

// dropSpares closes each unused file for which the given function returns true.
func (s *Spool) dropSpares(which func(*space) bool) {
	var dropped []*space
	s.mu.Lock()
	s.spares = slices.DeleteFunc(s.spares, func(sp *space) bool {
		if which(sp) {
			dropped = append(dropped, sp)
		}
		return which(sp)
	})
	s.mu.Unlock()
	for _, sp := range dropped {
		s.drop(sp)
	}
}

// drop closes a file, and takes its size off the spool's total.
func (s *Spool) drop(sp *space) {
	_ = sp.f.Close() // nobody needs the bytes
	s.inFiles.Add(-sp.bytes)
}

var errNoRoom = errors.New("the local directory has too little free space")

// fileLimit returns how many bytes all files of the spool may have together: half of the disk space
// that would be free without them, up to maxFileBytes.
func (s *Spool) fileLimit() (int64, error) {
	d, err := s.disk()
	if err != nil {
		return 0, err
	}
	if d.IsMemory {
		return 0, errors.New("the local directory is in memory, not on a disk")
	}
	return min(maxFileBytes, (d.Free+s.inFiles.Load())/2), nil
}

// append writes p. After an error the file can only be closed.
func (f *file) append(p []byte) (err error) {
	// Give up if writing has taken more than half of the upload's time.
	if f.waited > max(minWait, time.Since(f.created)/2) {
		return errors.New("the disk of the local directory is slower than the upload")
	}
	// Check the free disk space again after each checkSpaceEvery bytes.
	if f.size > 0 && f.size%checkSpaceEvery == 0 {
		f.limit, err = f.spool.fileLimit()
		if err != nil {
			return err
		}
	}

	// Reserve room for the file's growth. A reused file may be large enough already.
	if more := f.size + int64(len(p)) - f.bytes; more > 0 {
		if !take(&f.spool.inFiles, more, f.limit) {
			return errNoRoom
		}
		f.bytes += more
	}

	// Write the bytes, and keep their checksum and the time that the write takes.
	f.written = checksum.Update(f.written, p)
	began := time.Now()
	_, err = f.f.WriteAt(p, f.size)
	f.size += int64(len(p))
	f.waited += time.Since(began)
	return err
}

// readAt reads the bytes at offset, which must be 0 or the end of the last read. It returns the
// file's last bytes only if the checksum of the whole file is right. Its errors are
// fault.Unavailable, because the client can send the upload again.
func (f *file) readAt(p []byte, offset int64) (int, error) {
	if offset == 0 {
		f.checked = 0
	}
	p = p[:min(int64(len(p)), f.size-offset)]
	if _, err := f.f.ReadAt(p, offset); err != nil {
		// Do not wrap err. It can be io.EOF, which callers would take for the end of the body.
		return 0, fault.New(fault.Unavailable, "spool: read the copy of an upload: %v", err)
	}
	f.checked = checksum.Update(f.checked, p)
	if offset+int64(len(p)) == f.size && f.checked != f.written {
		return 0, fault.New(fault.Unavailable, "spool: the copy of an upload in %s is damaged", f.spool.opts.Dir)
	}
	return len(p), nil
}

// close ends a body's use of the file. sound says that the file has had no error. Only then may it
// be kept for another body.
func (f *file) close(sound bool) {
	if !sound || !f.spool.keepSpare(f.space) {
		f.spool.drop(f.space)
	}
}
