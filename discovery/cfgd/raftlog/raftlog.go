// Package raftlog stores the log and the votes of a replica of the configuration service in badger,
// on a disk of the host. It must not be on a cluster file system: badger maps its files into
// memory. FORMAT.md describes the keys and values. The usual store, raft-boltdb, does not build
// with raft 1.8.0.
package raftlog

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"sync/atomic"
	"time"

	"github.com/dgraph-io/badger/v4"
	"github.com/dgraph-io/badger/v4/options"
	"github.com/hashicorp/raft"

	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

// Store is the log and the stable store of a replica. It is safe for concurrent use.
type Store struct {
	db     *badger.DB
	commit atomic.Uint64 // the commit index, which is stored with the next entries
}

var (
	_ raft.LogStore    = (*Store)(nil)
	_ raft.StableStore = (*Store)(nil)
)

// memtableBytes bounds badger's memory, and the file that it preallocates. A small size is enough,
// because a configuration rarely changes.
const memtableBytes = 4 << 20

// largeValue is the size from which badger keeps a value in its value log. Only the first entry
// after a Restore is that large, so the value log needs no garbage collection.
const largeValue = 64 << 10

// Open opens the store in a directory. With create, it makes the store if that is missing. It
// returns fault.Unavailable while another process uses the store.
func Open(dir string, create bool) (*Store, error) {
	_, err := os.Stat(dir)
	willCreate := create && errors.Is(err, fs.ErrNotExist)
	if err != nil && !willCreate {
		return nil, fault.Wrap(fault.NotFound, err, "raftlog")
	}
	// Sync every write, and use little memory and disk.
	o := badger.DefaultOptions(dir).WithSyncWrites(true).WithLogger(nil).WithMetricsEnabled(false).
		WithNumVersionsToKeep(1).WithMemTableSize(memtableBytes).WithBaseTableSize(memtableBytes / 2).
		WithValueLogFileSize(4 * memtableBytes).
		WithValueThreshold(largeValue).WithCompression(options.None).WithBlockCacheSize(0).WithDetectConflicts(false)
	db, err := badger.Open(o)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "raftlog: open %s", dir)
	}
	s := &Store{db: db}
	n, err := s.Committed()
	s.NoteCommitted(n)
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return s, nil
}

// Close makes everything durable and releases the directory.
func (s *Store) Close() error {
	return errors.Join(s.SetUint64([]byte(commitName), s.commit.Load()), s.db.Close())
}

// The first byte of a key says what the value is.
const (
	tagEntry  = 'e' // begins the key of a log entry; the entry's index follows
	tagStable = 's' // begins the key of a value in Raft's stable store; its name follows
)

func entryKey(index uint64) []byte { return binary.BigEndian.AppendUint64([]byte{tagEntry}, index) }

// FirstIndex implements raft.LogStore.
func (s *Store) FirstIndex() (uint64, error) {
	const last = false
	return s.edge(last)
}

// LastIndex implements raft.LogStore.
func (s *Store) LastIndex() (uint64, error) {
	const last = true
	return s.edge(last)
}

// edge returns the highest index of the log if last is true, and otherwise the lowest. It returns 0
// for an empty log.
func (s *Store) edge(last bool) (index uint64, err error) {
	err = s.db.View(func(tx *badger.Txn) error {
		it := tx.NewIterator(badger.IteratorOptions{Reverse: last})
		defer it.Close()
		// Seek forwards from before the keys of all entries, or backwards from behind them.
		from := []byte{tagEntry}
		if last {
			from = []byte{tagEntry + 1}
		}
		it.Seek(from)
		if it.ValidForPrefix([]byte{tagEntry}) {
			// The key of an entry is one byte with the tag, followed by the index.
			index = binary.BigEndian.Uint64(it.Item().Key()[1:])
		}
		return nil
	})
	return index, err
}

// GetLog implements raft.LogStore.
func (s *Store) GetLog(index uint64, l *raft.Log) error {
	b, err := s.get(entryKey(index))
	if err != nil {
		return err
	}
	if b == nil {
		return raft.ErrLogNotFound
	}
	if err := decodeEntry(b, l); err != nil {
		return fault.Wrap(fault.Corrupt, err, "raftlog: entry %d", index)
	}
	if l.Index != index {
		return fault.New(fault.Corrupt, "raftlog: entry %d is entry %d", index, l.Index)
	}
	return nil
}

// StoreLog implements raft.LogStore.
func (s *Store) StoreLog(l *raft.Log) error { return s.StoreLogs([]*raft.Log{l}) }

// StoreLogs implements raft.LogStore.
func (s *Store) StoreLogs(list []*raft.Log) error {
	w := s.db.NewWriteBatch()
	defer w.Cancel()
	for _, l := range list {
		if err := w.Set(entryKey(l.Index), encodeEntry(l)); err != nil {
			return err
		}
	}
	// Write the commit index last, so that it is never ahead of the stored entries.
	if n := s.commit.Load(); n > 0 {
		if err := w.Set(append([]byte{tagStable}, commitName...), binary.BigEndian.AppendUint64(nil, n)); err != nil {
			return err
		}
	}
	return w.Flush()
}

// commitName is the key of the commit index, which is the index of the last entry that a majority
// has.
const commitName = "commit"

// NoteCommitted records that a majority has the entries up to n. It never lowers the commit index.
// That index is stored with the next entries, and by Close. With it, a replica knows the
// configuration after a start, even if there is no majority then.
func (s *Store) NoteCommitted(n uint64) {
	for {
		old := s.commit.Load()
		if n <= old || s.commit.CompareAndSwap(old, n) {
			return
		}
	}
}

// Committed returns the index of the last entry that is known to have a majority, or 0 if there is
// none.
func (s *Store) Committed() (uint64, error) { return s.GetUint64([]byte(commitName)) }

// DeleteRange implements raft.LogStore.
func (s *Store) DeleteRange(first, last uint64) error {
	w := s.db.NewWriteBatch()
	defer w.Cancel()
	for i := first; i <= last; i++ {
		if err := w.Delete(entryKey(i)); err != nil {
			return err
		}
	}
	return w.Flush()
}

// Set implements raft.StableStore.
func (s *Store) Set(key, value []byte) error {
	return s.db.Update(func(tx *badger.Txn) error { return tx.Set(append([]byte{tagStable}, key...), value) })
}

// Get implements raft.StableStore. It returns an empty value for an unknown key.
func (s *Store) Get(key []byte) ([]byte, error) { return s.get(append([]byte{tagStable}, key...)) }

// SetUint64 implements raft.StableStore.
func (s *Store) SetUint64(key []byte, v uint64) error {
	return s.Set(key, binary.BigEndian.AppendUint64(nil, v))
}

// GetUint64 implements raft.StableStore. It returns 0 for an unknown key.
func (s *Store) GetUint64(key []byte) (uint64, error) {
	b, err := s.Get(key)
	if err != nil || len(b) == 0 {
		return 0, err
	}
	if len(b) != 8 {
		return 0, fault.New(fault.Corrupt, "raftlog: %q has %d bytes", key, len(b))
	}
	return binary.BigEndian.Uint64(b), nil
}

// get returns a value, nil when there is none.
func (s *Store) get(key []byte) (value []byte, err error) {
	err = s.db.View(func(tx *badger.Txn) error {
		item, err := tx.Get(key)
		if errors.Is(err, badger.ErrKeyNotFound) {
			return nil
		}
		if err == nil {
			value, err = item.ValueCopy(nil)
		}
		return err
	})
	return value, err
}

const (
	entryFormat = 1
	headBytes   = 1 + 1 + 3*8 + 4 // format, type, index, term, time, and length of the extensions
	sumBytes    = 4
)

// encodeEntry returns the stored form of a log entry: a header of headBytes, the extensions, the
// data, and a CRC-32C of all that.
func encodeEntry(l *raft.Log) []byte {
	b := make([]byte, 0, headBytes+len(l.Extensions)+len(l.Data)+sumBytes)
	b = append(b, entryFormat, byte(l.Type))
	b = binary.BigEndian.AppendUint64(b, l.Index)
	b = binary.BigEndian.AppendUint64(b, l.Term)
	appended := int64(0)
	if !l.AppendedAt.IsZero() {
		appended = l.AppendedAt.UnixNano()
	}
	b = binary.BigEndian.AppendUint64(b, uint64(appended))
	b = binary.BigEndian.AppendUint32(b, uint32(len(l.Extensions)))
	b = append(b, l.Extensions...)
	b = append(b, l.Data...)
	return binary.BigEndian.AppendUint32(b, checksum.CRC32C(b))
}

// decodeEntry is the inverse of encodeEntry. The result l refers to the bytes of b.
func decodeEntry(b []byte, l *raft.Log) error {
	if len(b) < headBytes+sumBytes {
		return fault.New(fault.Corrupt, "it has only %d bytes", len(b))
	}
	body := b[:len(b)-sumBytes]
	sum := binary.BigEndian.Uint32(b[len(b)-sumBytes:])
	if checksum.CRC32C(body) != sum {
		return fault.New(fault.Corrupt, "its checksum does not match")
	}
	if b[0] != entryFormat {
		return fault.UnknownVersion("it", b[0])
	}

	// These are the offsets of the header's fields, which follow the byte with the format.
	const (
		typeAt             = 1
		indexAt            = 2
		termAt             = 10
		timeAt             = 18
		extensionsLengthAt = 26
	)
	*l = raft.Log{
		Type:  raft.LogType(b[typeAt]),
		Index: binary.BigEndian.Uint64(b[indexAt:]),
		Term:  binary.BigEndian.Uint64(b[termAt:]),
	}
	if at := int64(binary.BigEndian.Uint64(b[timeAt:])); at != 0 {
		l.AppendedAt = time.Unix(0, at)
	}

	// The extensions follow the header, and the data is the rest.
	n := int(binary.BigEndian.Uint32(b[extensionsLengthAt:]))
	body = body[headBytes:]
	if n > len(body) {
		return fault.New(fault.Corrupt, "its extensions are longer than the entry")
	}
	if n > 0 {
		l.Extensions = body[:n:n]
	}
	l.Data = body[n:]
	return nil
}
