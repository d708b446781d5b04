package nameserver

import (
	"bytes"
	"context"
	"encoding/binary"
	"log/slog"
	"math"
	"path"
	"slices"
	"sync"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
	"ostor/nameserver/internal/table"
)

// journal remembers which keys have changed, so that a backup need not read the others. It begins
// with the first cut. The changes since the last checkpoint are in memory, and a recovery finds
// them in the log again. Each checkpoint moves them to a file, so a request writes nothing more.
//
//  1. The journal answers only if its files and its memory reach back to the mark without a gap.
//
//     Why: an older release makes checkpoints without files, and a full disk refuses them.
//
//  2. The mark of another process counts only if the journal has a later anchor of that process. An
//     anchor is a log record with the id of the process, which follows each cut.
//
//     Why: a store that is set back, as to a snapshot of its file system, uses the numbers of its
//     log records again. The journal would miss the changes that were undone.
//
//  3. No error of the journal fails a checkpoint or a cut.
//
//     Why: without an answer, a backup compares all names, and loses only time.
//
//  4. A journal that fills up between two cuts ends, and removes its files.
//
//     Why: it cannot answer anybody, and the store may never be backed up again.
//
// The order of locks is starting, the store's write lock, filing, mu.
type journal struct {
	id  uint64 // of this process
	log *slog.Logger

	starting sync.Mutex

	filing sync.Mutex // held during I/O. Guards the next two
	files  journalFiles
	unread int // bytes that were filed since the last cut

	mu   sync.Mutex
	on   bool
	base store.Position // tail has all changes after it
	tail journalChanges // not longer than the log. Its bytes only grow
}

const (
	journalBytes = 32 << 20
	tagAnchor    = 0 // no table has this tag
	anchorTime   = time.Second
)

// openStore opens the store, and continues the journal if an earlier owner had one.
func (j *journal) openStore(ctx context.Context, o store.Options) (*store.Store, error) {
	j.id = cluster.RandomID()
	j.log = o.Logger.With("component", "nameserver")
	j.files = journalFiles{fs: o.FS, dir: path.Join(o.Dir, journalDir), limit: journalBytes}
	o.BeforeCheckpoint = j.file
	if exists, _ := fsbackend.Exists(o.FS, j.files.dir); !exists { // invariant 3
		return store.Open(ctx, o)
	}
	o.Replay = func(root store.Position) func(uint64, []byte) {
		j.reset(true, root)
		return j.note
	}
	st, err := store.Open(ctx, o)
	if err != nil {
		return nil, err
	}
	_, _ = st.Follow(context.WithoutCancel(ctx), j.note) // only a context can fail it
	return st, nil
}

func (j *journal) reset(on bool, base store.Position) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.on = on
	j.base = base
	j.tail = nil
}

func (j *journal) state() (on bool, base store.Position, tail journalChanges) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.on, j.base, j.tail
}

// start begins the journal, unless it runs.
func (j *journal) start(ctx context.Context, st *store.Store) error {
	j.starting.Lock()
	defer j.starting.Unlock()
	if on, _, _ := j.state(); on {
		return nil
	}
	j.reset(true, store.Position{LSN: math.MaxUint64}) // it hears of changes, and knows none yet
	last, err := st.Follow(ctx, j.note)
	if err != nil {
		j.reset(false, store.Position{})
		return err
	}
	j.filing.Lock()
	j.warn(j.files.makeDir())
	j.mu.Lock()
	j.base.LSN = last
	j.unread = 0
	j.mu.Unlock()
	j.filing.Unlock()
	_ = st.Update(ctx, func(*store.Tx) error { return nil }) // waits until snapshots have that record
	return nil
}

func (j *journal) warn(err error) {
	if err != nil {
		j.log.Warn("cannot use the journal of changes: the next backup may compare all names", logkey.Error, err)
	}
}

func (j *journal) note(lsn uint64, key []byte) {
	if tag := key[0]; tag != tagAnchor && tag != table.TagSlots && tag != table.TagPart &&
		!slices.Contains(itemTables[:], tag) {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.on {
		j.tail = j.tail.add(lsn, key)
	}
}

func anchorKey(id uint64) []byte { return binary.BigEndian.AppendUint64([]byte{tagAnchor}, id) }

// anchor lets later processes trust the marks that this one has given out (invariant 2).
func (j *journal) anchor(ctx context.Context, st *store.Store) {
	if st.Room() != nil { // the last room is for deletions
		return
	}
	ctx, cancel := context.WithTimeout(ctx, anchorTime)
	defer cancel()
	_ = st.Update(ctx, func(tx *store.Tx) error { // invariant 3
		tx.Delete(anchorKey(j.id))
		return nil
	})
}

// file moves the changes that a checkpoint takes out of the log to a file.
func (j *journal) file(upTo store.Position) {
	j.filing.Lock()
	defer j.filing.Unlock()
	on, base, tail := j.state()
	if !on || upTo.LSN <= base.LSN {
		return
	}
	n := len(tail) - len(tail.after(upTo.LSN))
	j.unread += n
	if j.unread > j.files.limit { // invariant 4
		j.reset(false, store.Position{})
		j.warn(j.files.removeAll(upTo.Home))
		return
	}
	j.warn(j.files.add(journalSpan{base, upTo}, tail[:n]))
	j.mu.Lock()
	defer j.mu.Unlock()
	j.base, j.tail = upTo, slices.Clone(j.tail[n:])
}

// between returns the mark of a log record, and the keys of the items that have changed between an
// earlier mark and that record, if it knows them.
func (j *journal) between(since cluster.CutPosition, lsn uint64) (
	position cluster.CutPosition, keys []string, known bool) {
	position = cluster.CutPosition{Journal: j.id, LSN: lsn}
	parts := j.changesSince(since)
	if parts == nil || since.LSN > lsn {
		return position, nil, false
	}
	anchored, anchor := since.Journal == j.id, anchorKey(since.Journal)
	for _, changes := range parts {
		for at, key := range changes.after(since.LSN).all {
			switch {
			case at > lsn:
			case key[0] == tagAnchor:
				anchored = anchored || bytes.Equal(key, anchor)
			case key[0] == table.TagSlots: // names have come or gone without a change of their keys
				return position, nil, false
			default:
				item, err := itemKeyOf(key)
				if err != nil {
					return position, nil, false
				}
				keys = append(keys, string(item))
			}
		}
	}
	if !anchored {
		return position, nil, false
	}
	slices.Sort(keys)
	return position, slices.Compact(keys), true
}

// changesSince returns at least all changes after a mark, or nil.
func (j *journal) changesSince(since cluster.CutPosition) []journalChanges {
	j.filing.Lock()
	defer j.filing.Unlock()
	j.unread = 0
	on, base, tail := j.state()
	switch {
	case !on || since == cluster.CutPosition{}:
		return nil
	case base.LSN <= since.LSN:
		return []journalChanges{tail}
	}
	filed, err := j.files.between(since.LSN, base)
	j.warn(err)
	if filed == nil {
		return nil
	}
	return append(filed, tail)
}
