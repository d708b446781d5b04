package names

import (
	"context"
	"errors"
	"io"

	"ostor/daemon"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/repair"
	"ostor/nameserver"
	"ostor/nameserver/namerpc"
)

// nameServers are the name servers of a volume, with connections to the running ones.
type nameServers struct {
	env     *daemon.Env
	running map[cluster.ServiceID]*namerpc.Client
	opened  chan struct{} // a semaphore that limits how many stopped servers are open
}

// openAtOnce is how many stopped name servers a command opens at the same time.
const openAtOnce = 4

// findNames connects to those of the given name servers that are running.
func findNames(ctx context.Context, e *daemon.Env, ids []cluster.ServiceID) (*nameServers, error) {
	n := &nameServers{env: e, running: make(map[cluster.ServiceID]*namerpc.Client),
		opened: make(chan struct{}, openAtOnce)}
	type found struct {
		id  cluster.ServiceID
		c   *namerpc.Client
		ok  bool
		err error
	}

	// Dial all servers at the same time.
	results := make(chan found)
	for _, id := range ids {
		// This goroutine cannot hang, because DialRunning has a timeout.
		go func() {
			c, ok, err := repair.DialRunning(ctx, e.DialName, id)
			results <- found{id, c, ok, err}
		}()
	}
	var errs []error
	for range ids {
		f := <-results
		if f.ok {
			n.running[f.id] = f.c
		}
		errs = append(errs, f.err)
	}
	if err := errors.Join(errs...); err != nil {
		n.close()
		return nil, err
	}
	return n, nil
}

func (n *nameServers) close() {
	for _, c := range n.running {
		_ = c.Close()
	}
}

// backup writes the backup of one name server to w. If the server is running, backup gets the data
// from it. It opens the files of a stopped server only if all servers are stopped. While other
// servers run, one that does not answer will probably start again soon, and it could not start
// while its files are open here.
func (n *nameServers) backup(ctx context.Context, id cluster.ServiceID, base nameserver.BackupID, w io.Writer) error {
	if c := n.running[id]; c != nil {
		return c.BackupSince(ctx, base, w)
	}
	if len(n.running) > 0 {
		return fault.New(fault.Unavailable, "it does not answer, but others do")
	}
	// Wait until fewer than openAtOnce stopped servers are open.
	n.opened <- struct{}{}
	defer func() { <-n.opened }()
	return n.env.WithName(ctx, id, func(s *nameserver.Server) error {
		_, err := s.BackupSince(ctx, id, base, w)
		return err
	})
}
