package discovery

import (
	"errors"
	"io/fs"

	"ostor/fsbackend"
	"ostor/internal/cluster"
)

// AddressGoneName is the name of an empty file in the directory of a host's heartbeats. The file
// says that the host does not have the IP address at which the cluster knows it.
const AddressGoneName = "address-gone"

// PublishAddressGone tells the cluster whether a host has lost its IP address, by creating or
// removing the file [AddressGoneName]. The file is not synced, because an agent checks its address
// at each start.
func PublishAddressGone(fsys fsbackend.FS, h cluster.HostID, gone bool) error {
	name := heartbeatDir(h) + "/" + AddressGoneName
	if !gone {
		return fsbackend.RemoveIfExists(fsys, name)
	}
	f, err := fsys.Create(name)
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return f.Close()
}

// IsAddressGone reports whether the agent of a host has published that the host has lost its
// address. If the mount returns an error, the result is false.
func IsAddressGone(fsys fsbackend.FS, h cluster.HostID) bool {
	gone, _ := fsbackend.Exists(fsys, heartbeatDir(h)+"/"+AddressGoneName)
	return gone
}
