package daemon

import (
	"context"
	"fmt"
	"net"
	"os"
	"strings"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/observe/logkey"
	"ostor/internal/rpc"
)

// Each server has a unix socket in the run directory, even if it also answers other hosts on a
// port. Through these sockets, the processes of one host call each other without TLS, and see which
// servers run on their host.

// socketName returns the name of the socket of a server in this process.
func (s *Service) socketName() string {
	return fmt.Sprintf("%s-%d-%d.sock", s.ID, s.lease.Generation(), os.Getpid())
}

// listenLocal opens the additional unix socket of a server that listens on a port. The socket is
// only an optimisation, so after an error listenLocal warns and returns nil.
func (s *Service) listenLocal(ctx context.Context, host *Host) net.Listener {
	addr, err := host.socketAddress(s.socketName())
	var l net.Listener
	if err == nil {
		l, err = rpc.Listen(ctx, addr)
	}
	if err != nil {
		s.log.Warn("no socket for the processes of this host, so they use the port", logkey.Error, err)
		return nil
	}
	s.localAddr = addr
	return l
}

// addresses returns where a server answers. Other hosts use only the first address.
func (s *Service) addresses() []string {
	if s.localAddr == "" {
		return []string{s.Addr}
	}
	return []string{s.Addr, s.localAddr}
}

// objectServers returns the object servers that have a socket on this host. The list may include a
// killed server, which leaves its socket behind.
func (h *Host) objectServers() (ids []cluster.ServiceID) {
	files, _ := os.ReadDir(h.Run) // An unreadable directory counts as empty.
	for _, f := range files {
		// The name of a server's socket begins with its id and a hyphen.
		text, _, isServer := strings.Cut(f.Name(), "-")
		id, err := cluster.ParseID(text)
		if isServer && err == nil && cluster.ServiceID(id).Type() == cluster.TypeObject {
			ids = append(ids, cluster.ServiceID(id))
		}
	}
	return ids
}

// isHere reports whether a server runs on the host of this process.
func (e *Env) isHere(o discovery.Owner) bool { return e.Host != nil && o.Host == e.Host.ID }

// readsFilesOfOtherHosts reports whether this process directly reads the pool files of object
// servers on other hosts. By default it does so only on a local disk, because on other file systems
// such reads may slow down the writers. docs/design/objects.md has the details for each file
// system.
func (e *Env) readsFilesOfOtherHosts() bool {
	switch e.Config.MountReads {
	case "all-hosts":
		return true
	case "own-host":
		return false
	}
	return fsbackend.OnLocalDisk(e.FS)
}

// dialCheapest connects to a server, through its socket if it runs on this host. A process that
// cannot use the socket, such as one in another container, calls the port.
func dialCheapest[C client](ctx context.Context, e *Env, o discovery.Owner, opts rpc.ClientOptions,
	connect func(context.Context, rpc.ClientOptions) (C, error)) (C, error) {
	// A server's second address, if it has one, is its unix socket.
	if e.isHere(o) && len(o.Addresses) > 1 {
		opts.Address = o.Addresses[1]
		c, err := connect(ctx, opts)
		if err == nil || !cannotConnect(err) {
			return c, err
		}
	}
	opts.Address = o.Addresses[0]
	return connect(ctx, opts)
}
