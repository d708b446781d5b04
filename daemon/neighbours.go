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

// Each server has a unix socket in the run directory, also if it answers other hosts on a port. So
// the processes of one host call each other without TLS, and see which servers run beside them.

// socketName returns the name of the socket of a server in this process.
func (s *Service) socketName() string {
	return fmt.Sprintf("%s-%d-%d.sock", s.ID, s.lease.Generation(), os.Getpid())
}

// listenNear opens the socket of a server that has a port. The socket only saves work, so it
// returns nil after an error.
func (s *Service) listenNear(ctx context.Context, host *Host) net.Listener {
	addr, err := host.socketAddress(s.socketName())
	var l net.Listener
	if err == nil {
		l, err = rpc.Listen(ctx, addr)
	}
	if err != nil {
		s.log.Warn("no socket for the processes of this host, so they use the port", logkey.Error, err)
		return nil
	}
	s.nearAddr = addr
	return l
}

// addresses returns where a server answers. Other hosts use only the first address.
func (s *Service) addresses() []string {
	if s.nearAddr == "" {
		return []string{s.Addr}
	}
	return []string{s.Addr, s.nearAddr}
}

// objectServers returns the object servers that have a socket on this host. A killed server leaves
// its socket behind.
func (h *Host) objectServers() (ids []cluster.ServiceID) {
	files, _ := os.ReadDir(h.Run) // then no server is known
	for _, f := range files {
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

// readsFilesOfOtherHosts reports whether this process reads the pool files of all object servers
// itself. Only on a local disk is that known not to slow down their writers. docs/design/objects.md
// says what it does on each file system.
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
