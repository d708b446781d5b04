package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/repository"
	"ostor/internal/fault"
	"ostor/internal/ops/clusterkey"
)

// A snapshot also has some files of the store, each saved in pieces of pieceBytes. The key of a
// file's entry is its name in the store. The value has the file's size and time in stampBytes,
// followed by the hash of each piece. So if a log has grown, only its last pieces are saved again.
const (
	pieceBytes = 256 << 10
	stampBytes = 16
)

// logDirs are the directories of logs. Their files are copied while they are written, which is safe
// because their readers tolerate a torn last line.
var logDirs = []string{"audit", "usage"}

// saveFiles saves the files of the store that are in no name server: keys, settings and logs. It
// starts again if a file disappears meanwhile, as when a gateway replaces it.
func (r *run) saveFiles(ctx context.Context, base repository.Tree) (t repository.Tree, err error) {
	for range maxPasses {
		t, err = r.tryFiles(ctx, base)
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
	}
	return t, err
}

// tryFiles compares the files of the store with base, and writes a run of the changes.
func (r *run) tryFiles(ctx context.Context, base repository.Tree) (t repository.Tree, err error) {
	// Collect the names of all files to save: the keys and settings, and the logs.
	control, err := controlFiles(r.Env)
	if err != nil {
		return t, err
	}
	names := slices.Collect(maps.Keys(control))
	for _, dir := range logDirs {
		files, err := backend.Dir(r.Env.Path).List(ctx, dir)
		if err != nil {
			return t, err
		}
		for _, f := range files {
			names = append(names, f.Name)
		}
	}
	slices.Sort(names)

	// Go through the saved files (old) and the store's files (now) side by side, by name.
	next := repository.Pairs(r.repo.Entries(ctx, base.Runs, nil), func() (e *repository.Entry, _ error) {
		if len(names) > 0 {
			e = &repository.Entry{Key: []byte(names[0])}
			names = names[1:]
		}
		return e, nil
	})
	out := r.writer.NewRun()
	// After an error of next, no case applies and the loop ends.
	for err == nil {
		var old, now *repository.Entry
		old, now, err = next()
		switch {
		case now != nil:
			err = r.saveFile(out, old, now, control)
		case old != nil && string(old.Key) == daemon.RestoredKMSFile && r.writer.CanKeep(old):
			// Keep the saved KMS keys, although this backup was started without --kms.
		case old != nil:
			// The file is gone. An entry without a value marks its removal.
			err = out.Add(&repository.Entry{Key: old.Key})
		case err == nil:
			// Both lists have ended.
			added, err := out.Close()
			if err != nil {
				return t, err
			}
			return r.writer.Extend(ctx, base, added)
		}
	}
	return t, err
}

// controlFiles returns the keys and settings, by the names that they get in a restored store.
func controlFiles(e *daemon.Env) (map[string][]byte, error) {
	keys, err := daemon.ClusterKeys(e.FS, e.Config)
	if err != nil {
		return nil, err
	}
	files := clusterkey.FilesOf(keys)
	if name := e.KMS(); name != "" && !backend.IsURL(name) {
		files[daemon.RestoredKMSFile], err = daemon.ReadKMSFile(name)
		if err != nil {
			return nil, fmt.Errorf("read the keys of --kms: %w", err)
		}
	}

	// Add the store's records about its backups, which are empty files.
	for _, prefix := range [...]string{identityPrefix, backendPrefix, begunPrefix} {
		ids, err := records(e.FS, prefix)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			files[recordFile(prefix, id)] = nil
		}
	}

	// Add the cluster-wide settings, if any were ever published.
	settings, err := discovery.LoadSettings(e.FS)
	if err == nil && settings.Epoch > 0 {
		files[settings.File()] = settings.Append(nil)
	}
	return files, err
}

// saveFile adds the file with the name now.Key to the run "out", unless its saved entry, "old", is
// still right. The map "control" has the contents of the files with keys and settings. All other
// files are logs.
//
// A log with an unchanged size and time is not read. Size and time are taken before the bytes, so a
// line that is added meanwhile makes the next backup read the log again.
func (r *run) saveFile(out *repository.RunWriter, old, now *repository.Entry, control map[string][]byte) error {
	// If there is no saved entry, or its blobs are lost or may be wrong, reuse nothing.
	if old == nil || !r.writer.CanKeep(old) {
		old = &repository.Entry{}
	}
	data, inMemory := control[string(now.Key)]
	content := io.ReaderAt(bytes.NewReader(data))
	now.Value = make([]byte, stampBytes)
	if !inMemory {
		// Open the file before its Stat, because opening refreshes the cached size on NFS.
		f, err := r.Env.FS.OpenRead(string(now.Key))
		if err != nil {
			return err
		}
		defer f.Close()
		info, err := os.Stat(filepath.Join(r.Env.Path, string(now.Key)))
		if err != nil {
			return err
		}
		// The value begins with the size and the time. If the old value does too, the log is
		// unchanged.
		binary.LittleEndian.PutUint64(now.Value, uint64(info.Size()))
		binary.LittleEndian.PutUint64(now.Value[8:], uint64(info.ModTime().UnixNano()))
		content = uncached{f}
		if bytes.HasPrefix(old.Value, now.Value) {
			return nil
		}
	}
	// savePieces appends the hash of each piece to now.Value. So equal values mean an unchanged
	// file.
	if err := r.savePieces(old, now, content); err != nil || bytes.Equal(old.Value, now.Value) {
		return err
	}
	return out.Add(now)
}

// uncached reads a file past the cache of this host, because other hosts write to that file.
type uncached struct{ fsbackend.File }

func (f uncached) ReadAt(p []byte, offset int64) (int, error) { return f.ReadUncachedAt(p, offset) }

// savePieces reads a file piece by piece, and appends the hash and the blob of each piece to the
// new entry, "now". It stores only the pieces that differ from those at the same position in the
// saved entry, "old". Pieces are stored like names, compressed and twice, because a store is
// useless without its keys.
func (r *run) savePieces(old, now *repository.Entry, content io.ReaderAt) error {
	piece := make([]byte, pieceBytes)
	// A short piece is the last one, and ends the loop.
	for i := 0; len(piece) == pieceBytes; i++ {
		n, err := content.ReadAt(piece, int64(i)*pieceBytes)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		piece = piece[:n]
		if n == 0 {
			break
		}
		r.read.Add(int64(n))
		var ref repository.Ref
		sum := sha256.Sum256(piece)
		// Reuse the old blob if the piece has the same hash as before. now.Value ends with the
		// previous piece's hash, so its length is the position of this piece's hash in old.Value.
		oldHashes := old.Value[min(len(now.Value), len(old.Value)):]
		if i < len(old.Blobs) && bytes.HasPrefix(oldHashes, sum[:]) {
			ref = old.Blobs[i].Ref
		} else {
			ref, err = r.writer.PutNames(piece)
			if err != nil {
				return err
			}
		}
		now.Value = append(now.Value, sum[:]...)
		now.Blobs = append(now.Blobs, repository.Blob{Ref: ref})
	}
	return nil
}

// restoreFile restores one file of the store. It accepts only names in the directories that a
// backup saves. Anybody who can write to an unencrypted repository can choose these names, and must
// not be able to create a file outside of the store.
func restoreFile(ctx context.Context, repo *repository.Repository, fsys fsbackend.FS, e *repository.Entry) error {
	name := string(e.Key)
	top, _, _ := strings.Cut(name, "/")
	isSavedDir := top == "control" || slices.Contains(logDirs, top)
	if !fs.ValidPath(name) || !isSavedDir {
		return fault.New(fault.Corrupt, "the backup has the file %q, which no store has", name)
	}
	err := createFile(fsys, name, func(w io.Writer) error {
		for i, b := range e.Blobs {
			piece, err := repo.ReadNames(ctx, b.Ref)
			if err != nil {
				return err
			}
			// The entry's value has the file's size and time, and then the hash of each piece.
			sum := sha256.Sum256(piece)
			if !bytes.HasPrefix(e.Value[min(stampBytes+i*len(sum), len(e.Value)):], sum[:]) {
				return fault.New(fault.Corrupt, "its bytes are not those that were saved")
			}
			if _, err := w.Write(piece); err != nil {
				return err
			}
		}
		return nil
	})
	return fault.Wrap(fault.KindOf(err), err, "restore %q", name)
}

// createFile creates a file and its directories, and makes them durable. fill writes the content,
// and is nil for an empty file.
func createFile(fsys fsbackend.FS, name string, fill func(io.Writer) error) error {
	if err := fsys.MkdirAll(path.Dir(name)); err != nil {
		return err
	}
	f, err := fsys.Create(name)
	if err != nil {
		return err
	}
	if fill != nil {
		err = fill(io.NewOffsetWriter(f, 0))
	}
	if err == nil {
		err = f.Sync()
	}
	closing := f.Close()
	if err := cmp.Or(err, closing); err != nil {
		return err
	}
	return syncParents(fsys, name)
}

// syncParents syncs each directory above a file, up to the root of the file system.
func syncParents(fsys fsbackend.FS, name string) (err error) {
	for name != "" && err == nil {
		// Cut off the last element of the name. The root is the empty name.
		name = name[:max(strings.LastIndexByte(name, '/'), 0)]
		err = fsys.SyncDir(name)
	}
	return err
}
