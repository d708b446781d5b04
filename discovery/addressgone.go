package discovery

import (
	"errors"
	"io/fs"

	"ostor/fsbackend"
	"ostor/internal/cluster"
)

// AddressGoneName is an empty file in the directory of a host's heartbeats. It says that the host
// does not have the IP address at which the cluster knows it.
const AddressGoneName = "address-gone"

// PublishAddressGone tells the cluster whether a host has lost its address. The file is not synced,
// because an agent checks its address at each start.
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

// IsAddressGone reports whether the agent of a host has last said that it has lost its address.
func IsAddressGone(fsys fsbackend.FS, h cluster.HostID) bool {
	gone, _ := fsbackend.Exists(fsys, heartbeatDir(h)+"/"+AddressGoneName) // an error explains nothing
	return gone
}
