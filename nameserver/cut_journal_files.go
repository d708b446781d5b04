package nameserver

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/base/checksum"
	"ostor/internal/fault"
	"ostor/nameserver/internal/backupfile"
	"ostor/nameserver/internal/table"
)

// journalFiles is the directory of a journal (FORMAT.md, "Journal"). Each file has the changes
// between two checkpoints, and never changes. Only the chain of files that leads to the store's
// newest checkpoint counts. So nobody reads what a failed checkpoint or a former owner has left.
type journalFiles struct {
	fs    fsbackend.FS
	dir   string
	limit int // approximate bound on the total size of the files, in bytes
}

// journalSpan identifies a journal file by two checkpoints. The file has the changes between them,
// and is named after them.
type journalSpan struct{ from, to store.Position }

const (
	journalDir     = "journal"
	journalName    = "%d.%d-%d.%d"
	journalMagic   = "ostorJNL"
	journalVersion = 1
	// A journal file that is smaller than journalFiles.limit divided by journalParts is merged with
	// the next file.
	journalParts = 64
)

func (s journalSpan) String() string {
	return fmt.Sprintf(journalName, s.from.Home, s.from.LSN, s.to.Home, s.to.LSN)
}

func (d journalFiles) path(s journalSpan) string { return path.Join(d.dir, s.String()) }

// makeDir creates the journal's directory, which tells later owners that there is a journal. It
// fails if the service's directory is lost. If it created the service's directory again, a restore
// would mistake that directory for a store.
func (d journalFiles) makeDir() error {
	if _, err := d.fs.Stat(path.Dir(d.dir)); err != nil {
		return err
	}
	if err := d.fs.MkdirAll(d.dir); err != nil {
		return err
	}
	return d.fs.SyncDir(path.Dir(d.dir))
}

// list returns the chain of files that ends at a checkpoint, the newest first, and all other files.
func (d journalFiles) list(end store.Position) (chain, others []journalSpan, _ error) {
	names, err := d.fs.List(d.dir)
	if err != nil {
		return nil, nil, err
	}
	// Parse the names, and ignore files whose names are not exactly those of journal files.
	for _, name := range names {
		var s journalSpan
		_, err := fmt.Sscanf(name, journalName, &s.from.Home, &s.from.LSN, &s.to.Home, &s.to.LSN)
		if err == nil && s.String() == name {
			others = append(others, s)
		}
	}

	// Build the chain backwards: each file ends where the newer one begins.
	for {
		i := slices.IndexFunc(others, func(s journalSpan) bool { return s.to == end })
		if i < 0 {
			return chain, others, nil
		}
		chain = append(chain, others[i])
		end = others[i].from
		others = slices.Delete(others, i, i+1)
	}
}

// between returns all changes after the log record lsn and up to the checkpoint end, and perhaps
// some earlier ones. It returns nil if the files do not reach back to lsn.
func (d journalFiles) between(lsn uint64, end store.Position) (all []journalChanges, _ error) {
	chain, _, err := d.list(end)
	if err != nil {
		return nil, err
	}
	// The chain has the newest file first. If no file reaches back to lsn, oldest is -1, and the
	// loop reads nothing.
	oldest := slices.IndexFunc(chain, func(s journalSpan) bool { return s.from.LSN <= lsn })
	for _, s := range chain[:oldest+1] {
		changes, err := d.read(s)
		if err != nil {
			return nil, err
		}
		all = append(all, changes)
	}
	return all, nil
}

// add writes a file with new changes, and removes the oldest files if the total size is above
// d.limit. If the previous file is small, the new file includes its changes. The small file then
// stays until the next call, because the checkpoint may still fail.
func (d journalFiles) add(s journalSpan, changes journalChanges) error {
	// The chain consists of the files that lead up to the start of s, the newest first. All other
	// files are needless.
	chain, needless, err := d.list(s.from)
	if errors.Is(err, fs.ErrNotExist) {
		err = d.makeDir()
	}
	if err != nil {
		return err
	}

	// Add up the sizes of the files, from the newest to the oldest. Once the total reaches d.limit,
	// the older files are not needed.
	size := len(changes)
	for i, old := range chain {
		info, err := d.fs.Stat(d.path(old))
		if err != nil || size >= d.limit {
			needless = append(needless, chain[i:]...)
			break
		}
		size += int(info.Size)
		// If the newest of the existing files is small, include its changes in the new file.
		if i == 0 && int(info.Size) < d.limit/journalParts {
			if before, err := d.read(old); err == nil {
				s.from = old.from
				changes = slices.Concat(before, changes)
			}
		}
	}
	if err := d.remove(needless, s.to.Home); err != nil {
		return err
	}
	return d.write(s, changes)
}

// remove removes journal files. home is the caller's home generation: files that a later generation
// has written are kept.
func (d journalFiles) remove(files []journalSpan, home uint64) error {
	for _, s := range files {
		if s.to.Home > home {
			continue
		}
		if err := d.fs.Remove(d.path(s)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// removeAll removes the journal's files and its directory. It keeps the files that a later
// generation than home has written.
func (d journalFiles) removeAll(home uint64) error {
	// No file ends at the zero position. So d.list finds an empty chain, and returns all files in
	// its second result.
	_, files, err := d.list(store.Position{})
	if err != nil {
		return err
	}
	if err := d.remove(files, home); err != nil {
		return err
	}
	return d.fs.Remove(d.dir)
}

func (d journalFiles) write(s journalSpan, changes journalChanges) error {
	f, err := d.fs.Create(d.path(s))
	if err != nil {
		return err
	}
	_, err = f.WriteAt(encodeJournal(s, changes), 0)
	if err == nil {
		err = f.Sync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, d.fs.Remove(d.path(s))) // free the space, which the checkpoint may need
	}
	return d.fs.SyncDir(d.dir)
}

func (d journalFiles) read(s journalSpan) (journalChanges, error) {
	// The last argument is the greatest size of a file that is read.
	b, err := fsbackend.ReadFile(d.fs, d.path(s), 2*journalBytes)
	if err != nil {
		return nil, err
	}
	return decodeJournal(s, b)
}

func journalHeader(s journalSpan) []byte {
	return table.AppendString(append([]byte(journalMagic), journalVersion), s.String())
}

func encodeJournal(s journalSpan, changes journalChanges) []byte {
	b := append(journalHeader(s), changes...)
	return binary.LittleEndian.AppendUint32(b, checksum.CRC32C(b))
}

// decodeJournal returns the changes in the file of a span. It checks the CRC in the last 4 bytes,
// the header, and that no change lies beyond the end of the span.
func decodeJournal(s journalSpan, b []byte) (journalChanges, error) {
	if end := len(b) - 4; end > 0 && checksum.CRC32C(b[:end]) == binary.LittleEndian.Uint32(b[end:]) {
		changes, ok := bytes.CutPrefix(b[:end], journalHeader(s))
		if ok && len(journalChanges(changes).after(s.to.LSN)) == 0 {
			return changes, nil
		}
	}
	return nil, fault.New(fault.Corrupt, "the file %s/%s is damaged, or has another version", journalDir, s)
}

// journalChanges is an encoded list of changes. Each has the number of its log record, the length
// of a store key, and that key.
type journalChanges []byte

func (c journalChanges) add(lsn uint64, key []byte) journalChanges {
	return table.AppendString(binary.AppendUvarint(c, lsn), key)
}

// first splits off the first change. key is empty if there is no change, or if it is malformed.
func (c journalChanges) first() (lsn uint64, key []byte, rest journalChanges) {
	lsn, n := binary.Uvarint(c)
	if n <= 0 {
		return 0, nil, nil
	}
	key, rest, _ = backupfile.CutBytes(c[n:])
	return lsn, key, rest
}

// after returns the changes that come after the log record lsn.
func (c journalChanges) after(lsn uint64) journalChanges {
	for at, key, rest := c.first(); len(key) > 0 && at <= lsn; at, key, rest = c.first() {
		c = rest
	}
	return c
}

// all yields each change: the number of its log record, and its store key.
func (c journalChanges) all(yield func(lsn uint64, key []byte) bool) {
	for at, key, rest := c.first(); len(key) > 0 && yield(at, key); {
		at, key, rest = rest.first()
	}
}
