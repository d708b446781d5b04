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

// Whoever connects to a server has just read its address, and so has a hold on its directory on
// CephFS. The store takes such holds away every few seconds. This file does it at once, so that a
// host that is lost a moment later blocks nothing.

// reclaimPause is the least time between two changes of the directory.
const reclaimPause = 250 * time.Millisecond

// notifyingListener wakes a channel after each new connection.
type notifyingListener struct {
	net.Listener
	accepted chan struct{} // capacity 1
}

func (l notifyingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err == nil {
		pause.Wake(l.accepted)
	}
	return c, err
}

// reclaimAfterConnections returns a listener for a service whose directory is reclaimed after new
// connections. Its goroutine ends when the service no longer listens and the mount has answered.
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
