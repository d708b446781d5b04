package account

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// LoadKey returns the cluster key in a file. It returns fs.ErrNotExist when there is no file, and
// fault.Corrupt when the file has another length than a key.
func LoadKey(m fsbackend.FS, name string) ([]byte, error) {
	info, err := m.Stat(name)
	switch {
	case err != nil:
		return nil, fmt.Errorf("account: cluster key: %w", err)
	case info.Dir || info.Link:
		return nil, fault.New(fault.Invalid, "account: cluster key %s is not a regular file", name)
	}
	f, err := m.OpenRead(name)
	if err != nil {
		return nil, fmt.Errorf("account: cluster key: %w", err)
	}
	defer func() { _ = f.Close() }()
	return readKey(f)
}

// readKey reads a file that holds exactly one key. It returns fault.Corrupt when the file has
// another length.
func readKey(f fsbackend.File) ([]byte, error) {
	b := make([]byte, KeyBytes+1) // the extra byte reveals a file that is too long
	n, err := f.ReadUncachedAt(b, 0)
	switch {
	case err != nil && err != io.EOF:
		return nil, fmt.Errorf("account: read cluster key: %w", err)
	case n != KeyBytes:
		return nil, fault.New(fault.Corrupt, "account: cluster key file %s does not have exactly %d bytes", f.Name(),
			KeyBytes)
	}
	return b[:KeyBytes], nil
}

// CreateKey creates a file with a new cluster key. It returns fs.ErrExist when the file exists,
// even if a caller on another host has made it. If it returns nil, the key is durable.
func CreateKey(m fsbackend.FS, name string) error {
	f, err := m.Create(name)
	if err != nil {
		return fmt.Errorf("account: create cluster key: %w", err)
	}
	_, err = writeKey(f)
	err = errors.Join(err, f.Close())
	if err == nil {
		err = syncKey(m, name)
	}
	return err
}

// writeKey writes a new key to an open file, and syncs it.
func writeKey(f fsbackend.File) ([]byte, error) {
	key := make([]byte, KeyBytes)
	rand.Read(key) // crypto/rand.Read never returns an error
	if _, err := f.WriteAt(key, 0); err != nil {
		return nil, fmt.Errorf("account: write cluster key: %w", err)
	}
	if err := f.Sync(); err != nil {
		return nil, fmt.Errorf("account: sync cluster key: %w", err)
	}
	return key, nil
}

// syncKey syncs the directory of a key file, so that the file's name survives a crash.
func syncKey(m fsbackend.FS, name string) error {
	if err := m.SyncDir(path.Dir(name)); err != nil {
		return fmt.Errorf("account: sync directory of cluster key: %w", err)
	}
	return nil
}

// LoadOrCreateKey returns the cluster key in a file of an existing directory. It creates the key
// when there is none. The returned key is durable. Two callers on one host get the same key. The
// caller must make sure that no two hosts do this at the same time. It returns fault.Unavailable
// while another caller writes the file.
func LoadOrCreateKey(m fsbackend.FS, name string) ([]byte, error) {
	key, err := LoadKey(m, name)
	switch {
	case err == nil:
		// The caller that created the file may not have synced the directory yet.
		return key, syncKey(m, name)
	case !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fault.Corrupt):
		return nil, err
	}

	// The file is missing or has the wrong length. Lock it, so that only one caller writes a key.
	f, err := m.Create(name)
	created := err == nil
	if errors.Is(err, fs.ErrExist) {
		f, err = m.Open(name)
	}
	if err != nil {
		return nil, fmt.Errorf("account: create cluster key: %w", err)
	}
	defer func() { _ = f.Close() }()
	if err := f.Lock(); err != nil {
		return nil, fault.Wrap(fault.Unavailable, err,
			"account: cluster key %s is being written by another process: try again", name)
	}
	current, err := hasName(m, f, name)
	if err != nil {
		return nil, fmt.Errorf("account: cluster key: %w", err)
	}
	if !current { // another caller has replaced the file
		return LoadOrCreateKey(m, name)
	}

	// If the file has a whole key by now, another caller was faster. If we have created the file,
	// we write the key. Otherwise its creator crashed before the key could be used, so the short
	// file is safe to replace.
	switch size, err := f.Size(); {
	case err != nil:
		return nil, fmt.Errorf("account: cluster key: %w", err)
	case size >= KeyBytes:
		key, err = readKey(f)
		if err != nil {
			return nil, err
		}
		if err := f.Sync(); err != nil { // the creator may have crashed before it synced the file
			return nil, fmt.Errorf("account: sync cluster key: %w", err)
		}
	case created:
		key, err = writeKey(f)
		if err != nil {
			return nil, err
		}
	default:
		key, err = replaceKey(m, name)
		if err != nil {
			return nil, err
		}
	}
	return key, syncKey(m, name)
}

// hasName reports whether the open file f is still the file with this name.
func hasName(m fsbackend.FS, f fsbackend.File, name string) (bool, error) {
	named, err := m.OpenRead(name)
	if err != nil {
		return false, err
	}
	defer func() { _ = named.Close() }()
	return fsbackend.SameFile(f, named)
}

// replaceKey replaces a key file that is too short: it writes a new key to a temporary file, and
// renames that. It must not write to the short file itself. An earlier write to that file may have
// failed and still take effect later, and would then overwrite a key that is in use. The caller
// holds the lock of the short file.
func replaceKey(m fsbackend.FS, name string) ([]byte, error) {
	// First remove the temporary files of earlier attempts. A rename that seemed to fail may still
	// take effect later, but not once its source is gone.
	prefix := name + ".new-"
	others, err := m.List(path.Dir(name))
	if err != nil {
		return nil, fmt.Errorf("account: replace cluster key: %w", err)
	}
	for _, base := range others {
		if other := path.Join(path.Dir(name), base); strings.HasPrefix(other, prefix) {
			if err := m.Remove(other); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return nil, fmt.Errorf("account: replace cluster key: %w", err)
			}
		}
	}
	temporary := prefix + rand.Text()
	f, err := m.Create(temporary)
	if err != nil {
		return nil, fmt.Errorf("account: replace cluster key: %w", err)
	}
	key, err := writeKey(f)
	err = errors.Join(err, f.Close())
	if err == nil {
		err = m.Rename(temporary, name)
	}
	if err != nil {
		_ = m.Remove(temporary) // if this fails, the next call removes the file
		return nil, fmt.Errorf("account: replace cluster key: %w", err)
	}
	return key, nil
}
