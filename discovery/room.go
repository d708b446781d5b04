package discovery

import (
	"crypto/rand"
	"fmt"

	"ostor/fsbackend"
	"ostor/internal/cluster"
)

const (
	roomName  = "room"
	roomBytes = 128 << 10 // enough for the claim, the manifest and the other small files of a start
)

// TryRoom finds out whether the storage has room for new content. It writes a small file durably in
// dir and removes it again. It returns fault.NoSpace when the storage or a quota is full.
//
// The file is not empty, because CephFS and MooseFS make empty files on a full quota.
func TryRoom(fsys fsbackend.FS, dir string, host cluster.HostID) error {
	name := dir + "/" + roomName + "." + host.String()
	err := fsbackend.RemoveIfExists(fsys, name) // a killed process may have left the file behind
	if err == nil {
		content := make([]byte, roomBytes)
		// The content is random, because a file system may compress zeros to nothing. rand.Read
		// never fails.
		rand.Read(content)
		err = createFile(fsys, name, content)
		if rerr := fsbackend.RemoveIfExists(fsys, name); err == nil {
			err = rerr
		}
	}
	if err != nil {
		return fmt.Errorf("discovery: try to write in %s: %w", dir, withKind(err))
	}
	return nil
}
