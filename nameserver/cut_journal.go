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
//  1. The journal reports the changes since a cut position only if its files and its memory reach
//     back to that position without a gap.
//
//     Why: an older release makes checkpoints without journal files, and on a full disk the files
//     cannot be written.
//
//  2. A cut position from another process is valid only if the journal has a later anchor of that
//     process. An anchor is a log record with the id of the process. One follows each cut.
//
//     Why: a store that is set back, as to a snapshot of its file system, uses the numbers of its
//     log records again. The journal would miss the changes that were undone.
//
//  3. No error of the journal fails a checkpoint or a cut.
//
//     Why: without an answer, a backup compares all names, and loses only time.
//
//  4. A journal that fills up between two cuts turns itself off, and removes its files.
//
//     Why: it does not reach back to any cut, and the store may never be backed up again.
//
// Locks are taken in this order: journal.starting, the store's write lock, journal.filing,
// journal.mu.
type journal struct {
	id  uint64 // random id of this process
	log *slog.Logger

	starting sync.Mutex // serializes calls of the method "start"

	// filing guards the fields files and unread, and is held during their I/O.
	filing sync.Mutex
	files  journalFiles
	unread int // bytes of changes that were written to files since the last cut

	mu   sync.Mutex
	on   bool
	base store.Position // the field "tail" has all changes after this position
	// tail has the changes that are in no journal file yet. It is never longer than the log. It is
	// only appended to, so readers can share it.
	tail journalChanges
}

const (
	journalBytes = 32 << 20
	// tagAnchor begins the key of an anchor, the log record with a process's id. No table has this
	// tag.
	tagAnchor  = 0
	anchorTime = time.Second
)

// openStore opens the store, and continues the journal if an earlier owner had one.
func (j *journal) openStore(ctx context.Context, o store.Options) (*store.Store, error) {
	j.id = cluster.RandomID()
	j.log = o.Logger.With("component", "nameserver")
	j.files = journalFiles{fs: o.FS, dir: path.Join(o.Dir, journalDir), limit: journalBytes}
	o.BeforeCheckpoint = j.file
	// An error counts as a missing journal, because the journal must not make anything fail.
	if exists, _ := fsbackend.Exists(o.FS, j.files.dir); !exists {
		return store.Open(ctx, o)
	}

	// A journal exists. Record the keys that the replay of the log changes, and then all later
	// ones. The store calls Replay when it begins to replay the log after a root. Replay turns the
	// journal on from there, and returns the function that gets each changed key.
	o.Replay = func(root store.Position) func(uint64, []byte) {
		j.reset(true, root)
		return j.note
	}
	st, err := store.Open(ctx, o)
	if err != nil {
		return nil, err
	}
	_, _ = st.Follow(context.WithoutCancel(ctx), j.note) // fails only if its context ends
	return st, nil
}

// reset turns the journal on or off, and empties its memory. base is the position after which the
// memory will have all changes.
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

// start turns the journal on, unless it is on already.
func (j *journal) start(ctx context.Context, st *store.Store) error {
	j.starting.Lock()
	defer j.starting.Unlock()
	if on, _, _ := j.state(); on {
		return nil
	}
	// Record changes from here on. The journal's base, the position after which it has all changes,
	// is not known yet. Set it to the highest possible position for now, so that the journal does
	// not claim to reach back to any cut.
	j.reset(true, store.Position{LSN: math.MaxUint64})
	last, err := st.Follow(ctx, j.note)
	if err != nil {
		j.reset(false, store.Position{})
		return err
	}

	// The variable "last" is the number of the log record after which the journal has all changes.
	// So that is the journal's real base.
	j.filing.Lock()
	j.warn(j.files.makeDir())
	j.mu.Lock()
	j.base.LSN = last
	j.unread = 0
	j.mu.Unlock()
	j.filing.Unlock()
	// An empty update waits until all earlier log records are durable. So every later snapshot
	// includes the journal's base.
	_ = st.Update(ctx, func(*store.Tx) error { return nil })
	return nil
}

func (j *journal) warn(err error) {
	if err != nil {
		j.log.Warn("cannot use the journal of changes: the next backup may compare all names", logkey.Error, err)
	}
}

// note records that a log record has changed a key. It ignores the tables that backups do not need.
func (j *journal) note(lsn uint64, key []byte) {
	tag := key[0]
	wanted := tag == tagAnchor || tag == table.TagSlots || tag == table.TagPart || slices.Contains(itemTables[:], tag)
	if !wanted {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.on {
		j.tail = j.tail.add(lsn, key)
	}
}

func anchorKey(id uint64) []byte { return binary.BigEndian.AppendUint64([]byte{tagAnchor}, id) }

// anchor writes a log record with the id of this process. Later processes then trust the cut
// positions that this process has given out (rule 2 of journal). The record deletes a key that
// never exists, so it changes no table.
func (j *journal) anchor(ctx context.Context, st *store.Store) {
	// Room returns an error on a full disk. The rest of the log is then reserved for deletions.
	if st.Room() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, anchorTime)
	defer cancel()
	// Ignore an error: without this record, a backup only takes longer.
	_ = st.Update(ctx, func(tx *store.Tx) error {
		tx.Delete(anchorKey(j.id))
		return nil
	})
}

// file moves the changes up to a new checkpoint from memory to a file. After the checkpoint, a
// recovery would not find them in the log any more.
func (j *journal) file(upTo store.Position) {
	j.filing.Lock()
	defer j.filing.Unlock()
	on, base, tail := j.state()
	if !on || upTo.LSN <= base.LSN {
		return
	}
	// The first n bytes of the tail are the changes that the checkpoint includes.
	n := len(tail) - len(tail.after(upTo.LSN))
	j.unread += n
	if j.unread > j.files.limit { // the journal has filled up since the last cut (rule 4 of journal)
		// Turn the journal off, and remove its files.
		j.reset(false, store.Position{})
		j.warn(j.files.removeAll(upTo.Home))
		return
	}
	j.warn(j.files.add(journalSpan{base, upTo}, tail[:n]))
	j.mu.Lock()
	defer j.mu.Unlock()
	j.base = upTo
	j.tail = slices.Clone(j.tail[n:])
}

// between returns the cut position of the log record lsn. It also returns the keys of the items
// that have changed between the position "since" and that record. The result "known" is false if
// the journal cannot tell these keys.
func (j *journal) between(since cluster.CutPosition, lsn uint64) (
	position cluster.CutPosition, keys []string, known bool) {
	position = cluster.CutPosition{Journal: j.id, LSN: lsn}
	// The journal returns its changes in several parts, or nil if it does not reach back to the
	// position "since".
	parts := j.changesSince(since)
	if parts == nil || since.LSN > lsn {
		return position, nil, false
	}
	// The position "since" is trusted only if this process gave it out, or if the journal has an
	// anchor: a later log record with the id of the process that did (rule 2 of journal).
	anchored := since.Journal == j.id
	anchor := anchorKey(since.Journal)
	for _, changes := range parts {
		// Each change is a store key, and "at" is the LSN of the log record that has changed it.
		for at, key := range changes.after(since.LSN).all {
			switch {
			case at > lsn: // the change came after the cut
			case key[0] == tagAnchor:
				anchored = anchored || bytes.Equal(key, anchor)
			case key[0] == table.TagSlots: // slots have moved, and the journal does not list their names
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

// changesSince returns all changes after a cut position, and perhaps some earlier ones. It returns
// nil if the journal does not reach back so far.
func (j *journal) changesSince(since cluster.CutPosition) []journalChanges {
	j.filing.Lock()
	defer j.filing.Unlock()
	j.unread = 0 // a cut is using the journal, so the journal must not turn itself off
	on, base, tail := j.state()
	switch {
	case !on || since == cluster.CutPosition{}:
		return nil
	case base.LSN <= since.LSN: // the changes in memory reach back far enough
		return []journalChanges{tail}
	}
	filed, err := j.files.between(since.LSN, base)
	j.warn(err)
	if filed == nil {
		return nil
	}
	return append(filed, tail)
}
