package discovery

import (
	"errors"
	"fmt"

	"ostor/fsbackend"
	"ostor/internal/cluster"
)

// UnannouncedUser is the record that a volume's first user is being made, and that nobody has been
// told about it yet. It is an empty file in the directory of the volume.
type UnannouncedUser struct {
	FS     fsbackend.FS
	Volume cluster.ServiceID
}

func (u UnannouncedUser) name() string { return VolumeDir(u.Volume) + "/unannounced-user" }

// Set durably creates the record. Call it before the first user is made.
func (u UnannouncedUser) Set() error {
	return u.wrap(fsbackend.EnsureEmptyFile(u.FS, u.name()))
}

// IsSet reports whether the record exists.
func (u UnannouncedUser) IsSet() (bool, error) {
	set, err := fsbackend.Exists(u.FS, u.name())
	return set, u.wrap(err)
}

// Clear removes the record durably.
func (u UnannouncedUser) Clear() error {
	return u.wrap(errors.Join(fsbackend.RemoveIfExists(u.FS, u.name()), u.FS.SyncDir(VolumeDir(u.Volume))))
}

// wrap says in err which record has failed. It returns nil for nil.
func (u UnannouncedUser) wrap(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("discovery: record of the first user of volume %s: %w", u.Volume, withKind(err))
}
