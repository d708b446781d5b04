package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/cluster"
)

// These are prefixes of the files that other hosts create in the directory of a host.
const (
	fencedPrefix  = "fenced-"     // followed by the number of the fenced host's last heartbeat
	touchedPrefix = "touched-by-" // followed by the id of the host that creates the file
)

// fencedName returns the path of the file which says that a host was fenced after its heartbeat
// with the number seq.
func fencedName(host cluster.HostID, seq uint64) string {
	return heartbeatDir(host) + "/" + fencedPrefix + fsbackend.GenerationName(seq)
}

// PingMetadataServer returns when the metadata server of CephFS has answered this host. No other
// host can block that answer. On other file systems, PingMetadataServer does nothing.
func PingMetadataServer(fsys fsbackend.FS) error {
	return fsbackend.ConfirmSession(fsys, HostsDir)
}

// TouchHost creates and removes a file in the directory of a host. On CephFS, that waits for each
// client that has a capability on the directory. The parameter "by" is the calling host.
func TouchHost(fsys fsbackend.FS, host, by cluster.HostID) error {
	return fsbackend.Touch(fsys, heartbeatDir(host)+"/"+touchedPrefix+by.String())
}

// TouchClaims is like TouchHost, but for the directory with the claims of a service. A missing
// directory is not an error. The owner of the service lists that directory at each renewal, and
// avoids changing it while it serves. So the owner's CephFS client has a capability on the
// directory.
func TouchClaims(fsys fsbackend.FS, service cluster.ServiceID, by cluster.HostID) error {
	err := fsbackend.Touch(fsys, ServiceDir(service)+"/"+fsbackend.GenDir+"/"+touchedPrefix+by.String())
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// PublishFenced records for ostor status that a host was fenced after its newest heartbeat.
func PublishFenced(fsys fsbackend.FS, host cluster.HostID) error {
	seq, err := LastHeartbeat(fsys, host)
	if err != nil {
		return err
	}
	f, err := fsys.Create(fencedName(host, seq))
	if err != nil {
		return fmt.Errorf("discovery: record the fence of host %s: %w", host, withKind(err))
	}
	return f.Close()
}

// WasFenced reports whether a host was fenced after its heartbeat with the number seq.
func WasFenced(fsys fsbackend.FS, host cluster.HostID, seq uint64) (bool, error) {
	return fsbackend.Exists(fsys, fencedName(host, seq))
}

// forgetFences removes the records that a host was fenced. Call it after the host has published a
// new heartbeat. names is a listing of the host's directory. Errors are ignored, because a record
// about an older heartbeat has no effect.
func forgetFences(fsys fsbackend.FS, host cluster.HostID, names []string) {
	for _, name := range names {
		if strings.HasPrefix(name, fencedPrefix) {
			_ = fsys.Remove(heartbeatDir(host) + "/" + name)
		}
	}
}
