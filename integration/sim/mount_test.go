package sim

import (
	"errors"
	"io/fs"
	"math"
	"path"
	"strings"
	"sync"
	"syscall"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// storage is the file server that all mounts share. mu guards its fields. mu is held only while an
// operation takes effect ("lands"), and never during a wait.
type storage struct {
	mu    sync.Mutex
	fs    *memfs.FS
	epoch int               // number of power cuts so far
	ids   map[string]uint64 // like inode numbers: a file that is created again gets another one
	next  uint64            // the last id that a file has got
	full  time.Time         // the disk is full until then
	drops bool              // report a full disk only at a sync, and drop the writes: see memfs.SetRefusing
}

// room returns fault.NoSpace while the disk is full, unless only syncs report that. The caller
// holds mu.
func (s *storage) room(name string) error {
	if time.Now().Before(s.full) && !s.drops {
		return noSpace(name)
	}
	return nil
}

// noSpace returns the error of a write to a full disk.
func noSpace(name string) error {
	return &fault.Error{Kind: fault.NoSpace, Err: &fs.PathError{Op: "write", Path: name, Err: syscall.ENOSPC}}
}

// powerCut loses a random part of the data that was not synced.
func (s *storage) powerCut(seed uint64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	const anyOutcome = ""
	s.powerCutLocked(seed, anyOutcome)
}

// powerCutLocked is powerCut for a caller that holds mu. Unless name is "", it tries up to eight
// outcomes to find one that loses that file.
func (s *storage) powerCutLocked(seed uint64, name string) {
	before := s.fs
	for i := range uint64(8) {
		s.fs = before.CrashClone(memfs.Some(seed + i))
		if _, err := s.fs.Stat(name); name == "" || err != nil {
			break
		}
	}
	s.epoch++
}

// procFS is the mount as one process sees it.
type procFS struct {
	p *process

	mu sync.Mutex
	// pending has, for each directory, the storage's epoch at the first change that is not synced
	// yet.
	pending map[string]int
}

var errDead = errors.New("the process is dead")

var (
	_ fsbackend.FS   = (*procFS)(nil)
	_ fsbackend.File = (*simFile)(nil)

	_ fsbackend.DirectWriter = (*simFile)(nil)
)

// change runs an operation that changes the storage, with delays and faults. land is the effect of
// the operation. It happens some time after the call, perhaps after the process has died. A frozen
// process starts the operation, and gets its result, only when it runs again.
func (m *procFS) change(land func() error) error {
	p := m.p
	if err := p.pause(); err != nil {
		return err
	}
	// Wait for the latency, and then until the host has its mount.
	timer := time.NewTimer(p.w.latency(p.h))
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-p.dead:
		p.landLate(land)
		return errDead
	}
	for {
		// "cut" is the time for which the host still lacks its mount.
		cut := p.h.mountCut()
		if cut <= 0 {
			break
		}
		timer.Reset(cut)
		select {
		case <-timer.C:
		case <-p.dead:
			p.landLate(land)
			return errDead
		}
	}

	// Now and then the process dies, or its host crashes, with the operation under way.
	if p.w.faulty() && p.w.chance(0.0006*p.w.faultRate) {
		p.kill("ends with an operation under way")
		if p.w.chance(0.5) {
			p.w.spawn(func() { p.h.crash(p.w.fault(8 * unit)) })
		}
		p.landLate(land)
		return errDead
	}

	// Now and then the operation fails. In half of these cases it takes effect all the same.
	broken := p.w.faulty() && p.w.chance(0.0004*p.w.faultRate)
	if broken && p.w.chance(0.5) {
		return syscall.EIO
	}
	err := land()
	if broken && err == nil {
		err = syscall.EIO
	}
	if e := p.pause(); e != nil {
		return e
	}
	return err
}

// landLate lets an operation of a dead process take effect up to 20N later, or never.
func (p *process) landLate(land func() error) {
	w := p.w
	if w.chance(0.25) {
		return
	}
	// The operation takes effect in the background, once the host has its mount.
	w.wg.Add(1)
	go func() {
		defer w.wg.Done()
		time.Sleep(w.duration(20 * unit))
		time.Sleep(max(p.h.mountCut(), 0))
		w.n.late.Add(1)
		// Count separately the operations that land after a successor has begun to serve.
		if p.s.newest.Load() > p.gen.Load() {
			w.n.lateAfter.Add(1)
		}
		_ = land()
	}()
}

// readOnly runs an operation that only reads. It takes no simulated time, because package store may
// hold a mutex during it, and the clock of synctest does not advance while a goroutine waits for a
// mutex.
func (m *procFS) readOnly(do func(under *memfs.FS) error) error {
	p := m.p
	if p.isDead() {
		return errDead
	}
	s := p.w.storage
	s.mu.Lock()
	defer s.mu.Unlock()
	return do(s.fs)
}

// touch records that a directory has an unsynced change. epoch is the number of power cuts so far,
// by which SyncDir finds out whether there has been another since.
func (m *procFS) touch(dir string, epoch int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, ok := m.pending[dir]; !ok {
		m.pending[dir] = epoch
	}
}

// changeNames runs an operation that adds or removes file names, with the delays and faults of the
// method change. It records that dirs need a sync.
func (m *procFS) changeNames(dirs []string, do func(under *memfs.FS) error) error {
	return m.change(func() error {
		s := m.p.w.storage
		s.mu.Lock()
		defer s.mu.Unlock()
		err := do(s.fs)
		if err == nil {
			for _, d := range dirs {
				m.touch(d, s.epoch)
			}
		}
		return err
	})
}

// parent returns the directory of a name, or "" for the root of the mount.
func parent(name string) string {
	if d := path.Dir(name); d != "." {
		return d
	}
	return ""
}

// Create creates a file. If the file is a claim, the storage may lose power just before it appears.
func (m *procFS) Create(name string) (fsbackend.File, error) {
	// A value of -1 in dirty means that the file has no unsynced write.
	f := &simFile{m: m, name: name, writable: true, dirty: -1}
	w := m.p.w

	// Decide whether the storage loses power.
	cutChance := 0.02 * w.faultRate
	if w.hint == hintCuts {
		cutChance = 0.3
	}
	// If another process is frozen with an unsynced claim of a lower generation, choose a power cut
	// that loses that claim.
	claim := strings.HasSuffix(name, claimSuffix)
	lost := ""
	if stopped := m.p.s.stoppedClaimer(); claim && stopped != nil && stopped.claim < name {
		cutChance = 0.9
		lost = stopped.claim
	}
	cut := claim && w.faulty() && w.chance(cutChance)
	if claim {
		m.p.claim = name
	}

	err := m.changeNames([]string{parent(name)}, func(under *memfs.FS) (err error) {
		if cut {
			w.n.cuts.Add(1)
			// The random number is the seed that decides which unsynced changes survive.
			w.storage.powerCutLocked(uint64(w.below(1<<30)), lost)
			under = w.storage.fs
			w.logf("the storage loses power as %s lands", name)
		}
		if err := w.storage.room(name); err != nil {
			return err
		}
		f.under, err = under.Create(name)
		// Give the new file its id, which works like an inode number.
		if s := w.storage; err == nil {
			s.next++
			s.ids[name] = s.next
			f.epoch = s.epoch
			f.id = s.next
			if claim {
				m.p.inode = s.next
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return f, nil
}

// open opens an existing file. For the mutant proofOfLastOnly, a missing manifest may seem to
// exist.
func (m *procFS) open(name string, writable bool) (fsbackend.File, error) {
	// A value of -1 in dirty means that the file has no unsynced write.
	f := &simFile{m: m, name: name, writable: writable, dirty: -1}
	err := m.readOnly(func(under *memfs.FS) (err error) {
		f.id = m.p.w.storage.ids[name]
		return f.reopen()
	})
	if err != nil {
		isMissingManifest := errors.Is(err, fs.ErrNotExist) && path.Base(name) == fsbackend.ManifestName
		if isMissingManifest && m.fakesManifests() {
			return emptyFile{name: name}, nil
		}
		return nil, err
	}
	return f, nil
}

// fakesManifests reports whether the run has the mutant proofOfLastOnly, and the process is still
// acquiring its lease. Every generation then seems to have a manifest, so the lease wants a proof
// of the owner's end only for the last generation.
func (m *procFS) fakesManifests() bool { return m.p.w.is(proofOfLastOnly) && !m.p.acquired.Load() }

func (m *procFS) Open(name string) (fsbackend.File, error)     { return m.open(name, true) }
func (m *procFS) OpenRead(name string) (fsbackend.File, error) { return m.open(name, false) }

func (m *procFS) Rename(from, to string) error {
	return m.changeNames([]string{parent(from), parent(to)},
		func(under *memfs.FS) error { return under.Rename(from, to) })
}

func (m *procFS) Remove(name string) error {
	return m.changeNames([]string{parent(name)}, func(under *memfs.FS) error {
		delete(m.p.w.storage.ids, name)
		return under.Remove(name)
	})
}

func (m *procFS) MkdirAll(name string) error {
	// Every directory above the new one may get a new name, and then needs a sync.
	var dirs []string
	for d := name; d != ""; d = parent(d) {
		dirs = append(dirs, parent(d))
	}
	return m.changeNames(dirs, func(under *memfs.FS) error { return under.MkdirAll(name) })
}

// List returns the names in a directory, as the run's mutant lets the process see them.
func (m *procFS) List(dir string) (names []string, err error) {
	do := func() error {
		return m.readOnly(func(under *memfs.FS) (err error) {
			names, err = under.List(dir)
			return err
		})
	}
	// Listing the directory of the claims can take time and fail, as a change does. That is
	// possible because only leases list it, and they hold no mutex meanwhile.
	if strings.HasSuffix(dir, "/"+fsbackend.GenDir) {
		err = m.change(do)
	} else {
		err = do()
	}
	if err != nil {
		return nil, err
	}
	return m.p.mutateNames(dir, names), nil
}

func (m *procFS) Stat(name string) (in fsbackend.Info, err error) {
	err = m.readOnly(func(under *memfs.FS) (err error) {
		in, err = under.Stat(name)
		return err
	})
	return in, err
}

// SyncDir makes the names in a directory durable. It fails if there was a power cut since this
// process made an unsynced change there.
func (m *procFS) SyncDir(dir string) error {
	// Syncing this directory makes a claim durable. Runs with hintClaims may freeze the process
	// first.
	if strings.HasSuffix(dir, "/"+fsbackend.GenDir) {
		m.p.stopBeforeClaim()
	}
	return m.change(func() error {
		s := m.p.w.storage
		s.mu.Lock()
		defer s.mu.Unlock()
		m.mu.Lock()
		since, ok := m.pending[dir]
		delete(m.pending, dir)
		m.mu.Unlock()
		if ok && since != s.epoch {
			return &fs.PathError{Op: "sync directory", Path: dir, Err: syscall.EIO}
		}

		// Sync all names, except the claim of another process that stopBeforeClaim has frozen.
		// Compare the file's id too, because after a power cut a third process may have made a
		// claim with the same name.
		stopped := m.p.s.stoppedClaimer()
		err := s.fs.SyncNames(dir, func(name string) bool {
			if stopped == nil || stopped == m.p {
				return true
			}
			name = path.Join(dir, name)
			return name != stopped.claim || s.ids[name] != stopped.inode
		})
		// A faked manifest may be in a directory that does not exist.
		if errors.Is(err, fs.ErrNotExist) && m.fakesManifests() {
			return nil
		}
		return err
	})
}

// simFile is an open file of a procFS. The lock of the storage guards its fields.
type simFile struct {
	m        *procFS // the mount of the process that has opened the file
	name     string
	writable bool
	under    fsbackend.File // the file in the storage's memfs
	epoch    int            // the storage's epoch in which under was opened
	id       uint64         // the file's id in storage.ids
	dirty    int            // the storage's epoch at the first unsynced write; -1 = none
	closed   bool
	refused  bool // the last sync failed because the disk was full
}

// reopen makes f.under refer to the storage's current files, which a power cut replaces. It returns
// ESTALE if the open file has not survived.
func (f *simFile) reopen() (err error) {
	s := f.m.p.w.storage
	if f.under != nil && f.epoch == s.epoch {
		return nil
	}
	if f.under != nil && s.ids[f.name] != f.id { // the name now belongs to another file
		return &fs.PathError{Op: "use", Path: f.name, Err: syscall.ESTALE}
	}
	open := s.fs.OpenRead
	if f.writable {
		open = s.fs.Open
	}
	h, err := open(f.name)
	if err != nil {
		if f.under != nil { // the power cut has lost the file
			return &fs.PathError{Op: "use", Path: f.name, Err: syscall.ESTALE}
		}
		return err
	}
	f.under = h
	f.epoch = s.epoch
	return nil
}

// at calls do with the lock of the storage held. It first reopens the underlying file, if a power
// cut has replaced that.
func (f *simFile) at(do func() error) error {
	s := f.m.p.w.storage
	s.mu.Lock()
	defer s.mu.Unlock()
	// The late writes of a dead process take effect although its files are closed.
	if f.closed && !f.m.p.isDead() {
		return fs.ErrClosed
	}
	if err := f.reopen(); err != nil {
		return err
	}
	return do()
}

func (f *simFile) Name() string { return f.name }

// ReadAt reads through the page cache of the host, and so can return stale bytes.
func (f *simFile) ReadAt(b []byte, off int64) (n int, err error) {
	p := f.m.p
	if p.isDead() {
		return 0, errDead
	}
	// One read in five gets the same delays and faults as a write. Outside of a cluster, a service
	// that serves is exempt: it may hold a mutex, and waiting for that would stop the clock of
	// synctest.
	isInCluster := p.s.sid != 0
	mayWait := !p.serving.Load() || isInCluster
	if p.w.chance(0.2) && mayWait {
		if err := f.m.change(func() error { return nil }); err != nil {
			if errors.Is(err, syscall.EIO) {
				p.w.readFailed.Store(true)
			}
			return 0, err
		}
	}
	err = f.at(func() error {
		n, err = p.h.cache.ReadAt(f.id, f.under, b, off)
		return err
	})
	return n, err
}

// ReadUncachedAt reads the current bytes from the storage. Two mutants make it read through the
// host's cache instead.
func (f *simFile) ReadUncachedAt(b []byte, off int64) (n int, err error) {
	p := f.m.p
	trustsPoolCache := p.w.is(noSecondLook) && strings.HasPrefix(path.Base(f.name), "pool-")
	if p.w.is(trustCache) || trustsPoolCache {
		return f.ReadAt(b, off)
	}
	if p.isDead() {
		return 0, errDead
	}
	err = f.at(func() error {
		n, err = p.h.cache.ReadUncachedAt(f.id, f.under, b, off)
		return err
	})
	return n, err
}

// WriteDirectAt implements fsbackend.DirectWriter. The cache of this host does not see the write.
func (f *simFile) WriteDirectAt(b []byte, off int64) (int, error) { return f.write(b, off, true) }

// WriteAt lets large writes to pool files bypass the cache, as a real server does. The threshold is
// lower than there, because objects are smaller in the simulation.
func (f *simFile) WriteAt(b []byte, off int64) (int, error) {
	direct := len(b) >= 4<<10 && strings.HasPrefix(path.Base(f.name), "pool-")
	return f.write(b, off, direct)
}

// write writes to the file, with delays and faults. Now and then it writes only a part, and reports
// a full disk. A direct write bypasses the host's cache.
func (f *simFile) write(b []byte, off int64, direct bool) (int, error) {
	// Copy the bytes, because the write may land after this call has returned.
	data := append([]byte(nil), b...)
	w := f.m.p.w
	short := len(b) > 1 && w.faulty() && w.chance(0.0001*w.faultRate)
	if short {
		data = data[:1+w.below(len(data)-1)]
		w.n.short.Add(1)
	}
	// Runs with hintThaws may freeze the process before it writes the root of its tree.
	if path.Base(f.name) == rootsFile {
		f.m.p.stopBeforeRoot()
	}

	// land is the effect of the write on the storage and on the host's cache.
	land := func() error {
		return f.at(func() error {
			s := f.m.p.w.storage
			h := f.m.p.h
			if err := s.room(f.name); err != nil {
				return err
			}
			// Remember the epoch of the first unsynced write, so that Datasync notices a power cut.
			if f.dirty < 0 {
				f.dirty = s.epoch
			}
			// After a sync that a full disk has refused, the log must write its records again. The
			// mutant syncOnlyAgain skips that write.
			if f.refused {
				f.refused = false
				if f.m.p.w.is(syncOnlyAgain) && strings.HasPrefix(path.Base(f.name), "log-") {
					return nil
				}
			}
			n, err := f.under.WriteAt(data, off)
			h.cache.Wrote(f.id, data[:n], off, direct)
			return err
		})
	}

	// This mutant reports success at once, but its manifest lands later or never.
	if f.m.p.w.is(serveBeforeManifest) && path.Base(f.name) == fsbackend.ManifestName {
		f.m.p.landLate(land)
		return len(b), nil
	}
	if err := f.m.change(land); err != nil {
		return 0, err
	}
	if short {
		return len(data), noSpace(f.name)
	}
	return len(b), nil
}

// Datasync makes the writes to the file durable. It fails if there was a power cut since the first
// unsynced write.
func (f *simFile) Datasync() error {
	w := f.m.p.w
	// One mutant skips the syncs of files that are open only for reading, as they are for a seal.
	// Another skips the syncs of a name server's log.
	if w.is(sealWithoutSync) && !f.writable {
		return nil
	}
	if w.is(replyBeforeDurable) && f.m.p.names != nil && strings.HasPrefix(path.Base(f.name), "log-") {
		return nil
	}
	// f.m.change adds the delays and faults of the mount, and f.at takes the storage's lock.
	return f.m.change(func() error {
		return f.at(func() error {
			s := w.storage
			// f.dirty is the storage's epoch at the first unsynced write, or -1 without such a
			// write. Each power cut begins a new epoch.
			dirtySince := f.dirty
			wasDirty := dirtySince >= 0
			f.dirty = -1
			if wasDirty && dirtySince != s.epoch {
				return &fs.PathError{Op: "sync", Path: f.name, Err: syscall.EIO}
			}
			// A full disk refuses the sync only if this handle has unsynced writes. A refusal drops
			// the file's unsynced writes, and must not drop those of other processes.
			s.fs.SetRefusing(s.drops && time.Now().Before(s.full) && wasDirty)
			err := f.under.Datasync()
			f.refused = errors.Is(err, fault.NoSpace)
			return err
		})
	})
}

func (f *simFile) Sync() error { return f.Datasync() }

// Size returns the size of the file on the storage, without a delay.
func (f *simFile) Size() (n int64, err error) {
	if f.m.p.isDead() {
		return 0, errDead
	}
	err = f.at(func() error {
		n, err = f.under.Size()
		return err
	})
	return n, err
}

// Truncate sets the size of the file, with the delays and faults of any change. The host's page
// cache forgets all bytes from the new end on.
func (f *simFile) Truncate(size int64) error {
	return f.m.change(func() error {
		return f.at(func() error {
			host := f.m.p.h
			host.cache.Drop(f.id, size, math.MaxInt64-size)
			return f.under.Truncate(size)
		})
	})
}

// Allocate reserves space for a range of the file, with the delays and faults of any change. It
// fails while the simulated disk reports that it is full.
func (f *simFile) Allocate(off, length int64) error {
	return f.m.change(func() error {
		return f.at(func() error {
			disk := f.m.p.w.storage
			if err := disk.room(f.name); err != nil {
				return err
			}
			return f.under.Allocate(off, length)
		})
	})
}

// PunchHole frees a range of the file, with the delays and faults of any change. The host's page
// cache forgets that range.
func (f *simFile) PunchHole(off, length int64) error {
	// In a third of the runs, the mount cannot punch holes. The janitor must then return space by
	// moving objects and truncating files.
	seed := f.m.p.w.seed
	if seed%3 == 0 {
		return fault.New(fault.NotSupported, "this mount has no holes")
	}
	return f.m.change(func() error {
		return f.at(func() error {
			host := f.m.p.h
			host.cache.Drop(f.id, off, length)
			return f.under.PunchHole(off, length)
		})
	})
}

// Lock takes no lock, because the worst mounts do not share locks.
func (f *simFile) Lock() error { return nil }

// Close marks the file as closed. The underlying file stays open, because the writes of a dead
// process may still land in it.
func (f *simFile) Close() error {
	disk := f.m.p.w.storage
	disk.mu.Lock()
	defer disk.mu.Unlock()
	f.closed = true
	return nil
}

// emptyFile stands in for a missing manifest, for the mutant proofOfLastOnly.
type emptyFile struct {
	fsbackend.File
	name string
}

func (e emptyFile) Name() string { return e.name }
func (e emptyFile) Sync() error  { return nil }
func (e emptyFile) Close() error { return nil }
