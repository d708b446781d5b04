package daemon

import (
	"net"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/observe/logkey"
)

// A process that connects to a server has just read the server's address from its directory. On
// CephFS, the host of that process then has a capability on the directory, which is the right to
// cache it. If that host were lost, the capability would block the server's next change of the
// directory. The engine reclaims such capabilities every few seconds. This file reclaims them right
// after each new connection, so that a host that is lost a moment later blocks nothing.

// reclaimPause is the shortest time between two reclaims of a directory's CephFS capabilities. Each
// reclaim changes the directory.
const reclaimPause = 250 * time.Millisecond

// notifyingListener signals on the channel accepted after each new connection.
type notifyingListener struct {
	net.Listener
	accepted chan struct{} // gets a signal after each new connection; capacity 1
}

// Accept returns the next connection, and announces it on the channel l.accepted without blocking.
func (l notifyingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		pause.Wake(l.accepted)
	}
	return c, err
}

// reclaimAfterConnections wraps l, so that after each new connection the service takes back the
// CephFS capabilities that other hosts have on its directory. On other file systems it returns l
// itself. The goroutine for that work ends when the service has stopped listening, and its last
// call to the mount has returned.
func (s *Service) reclaimAfterConnections(fsys fsbackend.FS, l net.Listener) net.Listener {
	if !fsbackend.OnCephFS(fsys) {
		return l
	}
	accepted := make(chan struct{}, 1)
	go func() {
		for {
			select {
			case <-s.served:
				return
			case <-accepted:
			}
			if s.lease.Check() != nil {
				return
			}
			if err := store.ReclaimDirectory(fsys, discovery.ServiceDir(s.ID), s.lease.Generation()); err != nil {
				s.log.Debug("cannot reclaim the directory from other hosts", logkey.Error, err)
			}
			time.Sleep(reclaimPause)
		}
	}()
	return notifyingListener{l, accepted}
}
