package archive

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"ostor/internal/fault"
	"ostor/internal/place"
)

// header is the only file that can be read without the passphrase.
type header struct {
	Version int    `json:"ostor_backup"`
	ID      string `json:"id"`
	Store   string `json:"store"`
	Key     []byte `json:"key,omitempty"` // the master key, encrypted by age
}

const (
	formatVersion = 1
	copies        = 2 // guarantee 5
)

// Errors of Open.
var (
	ErrNone      = errors.New("has no backups with contents")
	ErrEncrypted = errors.New("are encrypted: name the file with the passphrase or key with --backup-key-file, " +
		"or set OSTOR_BACKUP_PASSPHRASE")
)

// Create makes an archive in a place that has none. An empty passphrase leaves it unencrypted.
func Create(ctx context.Context, l *Lock, store, passphrase string) (a *Archive, err error) {
	a = newArchive(l.place)
	a.header = header{Version: formatVersion, ID: hex.EncodeToString(random(8)), Store: store}
	if passphrase != "" {
		if a.key, a.header.Key, err = newMasterKey(passphrase, a.header.ID+store); err != nil {
			return nil, err
		}
	}
	for range copies {
		if err := a.writeHeader(ctx); err != nil {
			return nil, err
		}
	}
	return a, a.Refresh(ctx)
}

// Open opens an archive. It changes nothing.
func Open(ctx context.Context, p place.Place, passphrase string) (a *Archive, err error) {
	a = newArchive(p)
	if a.header, err = a.findHeader(ctx); err != nil {
		return nil, err
	}
	switch encrypted := a.header.Key != nil; {
	case encrypted && passphrase == "":
		return nil, fmt.Errorf("the backups in %s %w", p, ErrEncrypted)
	case !encrypted && passphrase != "":
		return nil, fault.New(fault.Denied, "the backups in %s are not encrypted, but a passphrase was given: leave "+
			"it out, or use another place for encrypted backups", p)
	case encrypted:
		if a.key, err = openMasterKey(passphrase, a.header.ID+a.header.Store, a.header.Key); err != nil {
			return nil, fmt.Errorf("the backups in %s: %w", p, err)
		}
	}
	return a, a.Refresh(ctx)
}

// Exists reports whether a place is seen to have an archive, which may be damaged.
func Exists(ctx context.Context, p place.Place) bool {
	return slices.ContainsFunc([]string{headerDir, pointsDir}, func(dir string) bool {
		files, _ := newArchive(p).list(ctx, dir)
		return len(files) > 0
	})
}

func (a *Archive) findHeader(ctx context.Context) (h header, err error) {
	heads, err := a.list(ctx, headerDir)
	if err != nil {
		return h, err
	}
	if len(heads) == 0 {
		points, err := a.list(ctx, pointsDir)
		if err != nil {
			return h, err
		}
		if len(points) == 0 {
			return h, fmt.Errorf("%s %w", a, ErrNone)
		}
	} else if heads[0].stem != heads[len(heads)-1].stem {
		return h, fault.New(fault.Corrupt, "%s has the mixed files of two places for backups", a)
	}
	for _, f := range heads {
		if h, err = a.readHeader(ctx, f); !isDamage(err) {
			return h, err
		}
	}
	return h, fault.New(fault.Corrupt, "the backups in %s are damaged: no file in %s/ is intact; put a copy back, or "+
		"use another place", a, headerDir)
}

func (a *Archive) writeHeader(ctx context.Context) error {
	text, err := json.Marshal(a.header)
	if err != nil {
		return err
	}
	return a.write(ctx, new(a.newFile(headerDir, a.header.ID)), withSum(text))
}

func withSum(line []byte) []byte { return fmt.Appendf(nil, "%s\n%x\n", line, sha256.Sum256(line)) }

func (a *Archive) readHeader(ctx context.Context, f file) (h header, err error) {
	b, err := a.readWhole(ctx, f)
	if err != nil {
		return h, err
	}
	line, _, _ := bytes.Cut(b, []byte("\n"))
	if !bytes.Equal(b, withSum(line)) {
		return h, damaged(f)
	}
	if err = json.Unmarshal(line, &h); h.Version > formatVersion {
		return h, fault.UnknownVersion("the backup in "+a.String(), h.Version)
	}
	if err != nil || h.Version != formatVersion || h.ID != f.stem || !isID(h.ID) || !isID(h.Store) {
		return h, damaged(f)
	}
	return h, nil
}

func isID(text string) bool {
	b, err := hex.DecodeString(text)
	return err == nil && len(b) == 8
}
