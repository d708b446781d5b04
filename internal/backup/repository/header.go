package repository

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"ostor/internal/backup/backend"
	"ostor/internal/fault"
)

// header is the only file that can be read without the passphrase. It identifies the repository and
// its store.
type header struct {
	Version int    `json:"ostor_backup"`
	ID      string `json:"id"`
	Store   string `json:"store"`
	Key     []byte `json:"key,omitempty"` // the master key, encrypted by age
}

const (
	formatVersion = 2
	// Each file is stored this many times, except for the packs of contents and the index files.
	copies = 2
)

// Open and Refresh return these errors. Each text is the end of a sentence that begins with the
// name of the backend.
var (
	// ErrNone says that the backend has no header and no snapshot.
	ErrNone = errors.New("has no backups with contents")
	// ErrEncrypted says that the repository needs a passphrase, and none was given.
	ErrEncrypted = errors.New("are encrypted: name the file with the passphrase or key with --backup-key-file, " +
		"or set OSTOR_BACKUP_PASSPHRASE")
	// ErrGone says that the repository has disappeared since it was opened.
	ErrGone = fault.New(fault.Unavailable, "are gone, or others have replaced them: is its file system mounted?")
)

// ErrNoHeader marks (with fault.Tag) the error about a repository none of whose headers is intact.
var ErrNoHeader = errors.New("the repository has no header")

// These mark (with fault.Tag) the errors about passphrases. They are needed because such an error
// has the kind fault.Denied, just like that of a backend that refuses access.
var (
	// ErrUnfitPassphrase says that the passphrase is wrong, that the repository needs none, or that
	// it opens only some of the backups.
	ErrUnfitPassphrase = errors.New("the passphrase does not fit the repository")
	// ErrWrongPassphrase says that the repository has another passphrase. It wraps
	// ErrUnfitPassphrase.
	ErrWrongPassphrase = fmt.Errorf("%w: it is wrong", ErrUnfitPassphrase)
)

// NewID returns a random id for a new repository. Use each id for only one call of Create.
func NewID() string { return hex.EncodeToString(random(8)) }

// Create makes a repository in a backend that has none. An empty passphrase leaves it unencrypted.
// store is the id of the store, as 16 hex digits.
func Create(ctx context.Context, l *Lock, id, store, passphrase string) (repo *Repository, err error) {
	h := header{Version: formatVersion, ID: id, Store: store}
	var key masterKey
	if passphrase != "" {
		key, h.Key, err = newMasterKey(passphrase, h.ID+store)
		if err != nil {
			return nil, err
		}
	}
	repo = newRepository(l.backend)
	repo.headers = []header{h}
	repo.keys = []masterKey{key}
	repo.ids = []string{h.ID}
	if err := repo.writeHeader(ctx, h, copies); err != nil {
		return nil, err
	}
	repo.heads, err = repo.listHeaders(ctx)
	if err != nil {
		return nil, err
	}
	return repo, nil
}

// Open opens a repository. It changes nothing. The packs are listed when they are needed.
//
// A backend has several headers if a new repository was created in it while the old files were
// missing, and these came back later. The names of files and the numbers of blobs follow the clock
// and do not collide, so Open treats all files as one repository.
func Open(ctx context.Context, be backend.Backend, passphrase string) (*Repository, error) {
	repo, err := openHeaders(ctx, be, passphrase)
	if err != nil {
		return nil, err
	}
	repo.snapshots, err = repo.ListSnapshots(ctx)
	if err != nil {
		return nil, err
	}
	repo.heads, err = repo.listHeaders(ctx)
	if err != nil {
		return nil, err
	}
	return repo, nil
}

// openHeaders returns a repository with all headers that the passphrase opens, and lists nothing
// else. It fails if the passphrase opens no header.
func openHeaders(ctx context.Context, be backend.Backend, passphrase string) (*Repository, error) {
	repo := newRepository(be)
	headers, err := repo.findHeaders(ctx)
	if err != nil {
		return nil, err
	}
	var refusal error
	for _, h := range headers {
		key, err := h.open(be, passphrase)
		// Skip a header that the passphrase does not open, but remember that there is one.
		if err != nil {
			repo.foreign = true
			refusal = cmp.Or(refusal, err)
			continue
		}
		repo.headers = append(repo.headers, h)
		repo.keys = append(repo.keys, key)
		if h.Store != repo.Store() {
			return nil, fault.New(fault.Corrupt, "%s has the mixed files of the backups of two stores", repo)
		}
	}
	if len(repo.headers) == 0 {
		return nil, refusal
	}
	return repo, nil
}

// open returns the master key in the header, or nil if the repository is not encrypted. If a
// passphrase is given, it refuses a header without a key, because anybody could have written such a
// header.
func (h *header) open(be backend.Backend, passphrase string) (masterKey, error) {
	switch encrypted := h.Key != nil; {
	case encrypted && passphrase == "":
		return nil, fmt.Errorf("the backups in %s %w", be, ErrEncrypted)
	case !encrypted && passphrase != "":
		err := fault.New(fault.Denied, "the backups in %s are not encrypted, but a passphrase was given: leave "+
			"it out, or use another repository for encrypted backups", be)
		return nil, fault.Tag(err, ErrUnfitPassphrase)
	case !encrypted:
		return nil, nil
	}
	// The key is bound to the ids of the repository and the store, so a change of either is
	// noticed.
	key, err := openMasterKey(passphrase, h.ID+h.Store, h.Key)
	if err != nil {
		return nil, fmt.Errorf("the backups in %s: %w", be, err)
	}
	return key, nil
}

// Exists reports whether a backend has a header or a snapshot, even a damaged one. It returns false
// if the backend cannot be listed.
func Exists(ctx context.Context, be backend.Backend) bool {
	return slices.ContainsFunc([]string{headerDir, snapshotsDir}, func(dir string) bool {
		found, _ := hasFiles(ctx, be, dir)
		return found
	})
}

// ListIDs returns the same ids as [Repository.IDs], but needs no passphrase. It returns no ids for
// a backend without headers.
func ListIDs(ctx context.Context, be backend.Backend) (ids []string, _ error) {
	// The name of each header file begins with the id of its repository.
	heads, err := newRepository(be).list(ctx, headerDir)
	for _, f := range heads {
		ids = append(ids, f.stem)
	}
	return slices.Compact(ids), err
}

// ListUsedIDs is like [ListIDs], but returns no ids for a backend without snapshots.
func ListUsedIDs(ctx context.Context, be backend.Backend) ([]string, error) {
	if found, err := hasFiles(ctx, be, snapshotsDir); !found {
		return nil, err
	}
	return ListIDs(ctx, be)
}

// HasRemains reports whether a backend has packs or an inventory, which is a summary of the files.
// In a backend without headers and snapshots, these are the remains of a former repository.
func HasRemains(ctx context.Context, be backend.Backend) (bool, error) {
	for _, dir := range [...]string{inventoryDir, names.dir(), contents.dir()} {
		if found, err := hasFiles(ctx, be, dir); found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// IsHidden reports whether a backend has a header behind a delete marker.
func IsHidden(ctx context.Context, be backend.Backend) (bool, error) {
	files, err := backend.Hidden(ctx, be, headerDir)
	return len(files) > 0, err
}

// findHeaders returns the newest intact header of each id. If the backend has snapshots but no
// header, it reports damage and not ErrNone, so that no backup creates a new repository on top of
// these snapshots.
func (r *Repository) findHeaders(ctx context.Context) (headers []header, err error) {
	heads, err := r.list(ctx, headerDir)
	if err != nil {
		return nil, err
	}
	if len(heads) == 0 {
		snapshots, err := r.list(ctx, snapshotsDir)
		if err != nil {
			return nil, err
		}
		if len(snapshots) == 0 {
			return nil, fmt.Errorf("%s %w", r, ErrNone)
		}
	}

	// The copies of a header are next to each other, and their names begin with its id. Skip the
	// older copies once one was read.
	for _, f := range slices.Backward(heads) {
		// f.stem is the id in the file's name. r.ids gets it even if the header is damaged.
		r.ids = append(r.ids, f.stem)
		if len(headers) > 0 && headers[len(headers)-1].ID == f.stem {
			continue
		}
		if h, err := r.readHeader(ctx, f); err == nil {
			headers = append(headers, h)
		} else if !isDamage(err) {
			return nil, err
		}
	}
	if len(headers) == 0 {
		err := fault.New(fault.Corrupt, "the backups in %s are damaged: no file in %s/ is intact; put a copy "+
			"back, or use another repository", r, headerDir)
		return nil, fault.Tag(err, ErrNoHeader)
	}
	return headers, nil
}

// CheckHeaders returns ErrGone if another repository has replaced this one in the backend, or has
// been added beside it.
func (r *Repository) CheckHeaders(ctx context.Context) error {
	_, err := r.listHeaders(ctx)
	return err
}

// listHeaders lists the files of the headers. It returns ErrGone unless the backend still has the
// repository that was opened, and no other. This matters because a disk can be unmounted or swapped
// while a backup runs. The new snapshot would then refer to packs that are not there.
func (r *Repository) listHeaders(ctx context.Context) ([]file, error) {
	heads, err := r.list(ctx, headerDir)
	if err != nil {
		return nil, err
	}
	hasOwn := slices.ContainsFunc(heads, func(f file) bool { return f.stem == r.ID() })
	hasUnknown := slices.ContainsFunc(heads, func(f file) bool { return !slices.Contains(r.ids, f.stem) })
	if !hasOwn || hasUnknown {
		return nil, fmt.Errorf("the backups in %s %w", r, ErrGone)
	}
	return heads, nil
}

// upgradeHeaders rewrites older headers with the current format version. Older releases then refuse
// the repository, instead of taking its new snapshots for damage. The old copies of a header are
// removed after the new ones are durable.
func (w *Writer) upgradeHeaders(ctx context.Context, heads []file) error {
	for i, h := range w.repo.headers {
		if h.Version == formatVersion {
			continue
		}
		h.Version = formatVersion
		if err := w.repo.writeHeader(ctx, h, copies); err != nil {
			return err
		}
		w.repo.headers[i] = h
		if err := w.tidy(ctx, h.files(heads)...); err != nil {
			return err
		}
	}
	return nil
}

// files returns the files in heads that are copies of this header.
func (h *header) files(heads []file) []file {
	return slices.DeleteFunc(slices.Clone(heads), func(f file) bool { return f.stem != h.ID })
}

// writeHeader writes a header to new files. times is the number of these copies.
func (r *Repository) writeHeader(ctx context.Context, h header, times int) error {
	text, err := json.Marshal(h)
	if err != nil {
		return err
	}
	for range times {
		if err := r.write(ctx, new(r.newFile(headerDir, h.ID)), withSum(text)); err != nil {
			return err
		}
	}
	return nil
}

// withSum returns the content of a header file: the line, and its SHA-256 on a second line.
func withSum(line []byte) []byte { return fmt.Appendf(nil, "%s\n%x\n", line, sha256.Sum256(line)) }

// readHeader reads and validates one copy of a header. It checks the checksum before the version,
// so that a flipped bit is not mistaken for the format of a newer ostor.
func (r *Repository) readHeader(ctx context.Context, f file) (h header, err error) {
	b, err := r.readWhole(ctx, f)
	if err != nil {
		return h, err
	}
	// The file has a line of JSON, and the SHA-256 of that line on a second line.
	line, _, _ := bytes.Cut(b, []byte("\n"))
	if !bytes.Equal(b, withSum(line)) {
		return h, damaged(f)
	}
	err = json.Unmarshal(line, &h)
	if h.Version > formatVersion {
		return h, fault.UnknownVersion("the backup in "+r.String(), h.Version)
	}
	// f.stem is the id in the file's name, which must match the id in the header.
	if err != nil || h.Version < 1 || h.ID != f.stem || !isID(h.ID) || !isID(h.Store) {
		return h, damaged(f)
	}
	return h, nil
}

// isID reports whether text consists of 16 hex digits.
func isID(text string) bool {
	b, err := hex.DecodeString(text)
	return err == nil && len(b) == 8
}
