package daemon

import (
	"context"
	"errors"
	"net"
	"strings"
	"syscall"
	"time"

	"ostor/discovery"
	"ostor/internal/base/worker"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// IsForeignAddress reports whether host:port has an IP address that this host cannot listen on.
func IsForeignAddress(address string) bool {
	host, _, _ := net.SplitHostPort(strings.TrimPrefix(address, "tcp:"))
	if net.ParseIP(host) == nil {
		return false
	}
	// Try to listen on any free port of the IP address.
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", net.JoinHostPort(host, "0"))
	if err == nil {
		_ = l.Close()
	}
	return errors.Is(err, syscall.EADDRNOTAVAIL)
}

// checkAddress checks whether this host still has the IP address with which it joined the cluster,
// and publishes the result on the mount. It returns an error if the address is gone.
func (e *Env) checkAddress() error {
	address := e.joinedAddress()
	if address == "" {
		return nil
	}
	gone := IsForeignAddress(address)
	if err := discovery.PublishAddressGone(e.FS, e.Host.ID, gone); err != nil {
		e.Log.Warn("cannot tell the cluster whether this host has its address", logkey.Error, err)
	}
	if !gone {
		return nil
	}
	host, _, _ := net.SplitHostPort(address)
	return fault.New(fault.Unavailable, "this host has lost its address %s. If it has a new one, run "+
		"ostor cluster join %s", host, cli.Quote(e.Path))
}

// joinedAddress returns the agent's address with which this host joined the cluster. It returns ""
// outside of a cluster. It also returns "" if --rpc names another address, because the error of a
// failed listen then already points to that setting.
func (e *Env) joinedAddress() string {
	m, err := ReadMembership(e.Config.Local)
	if err != nil {
		return ""
	}
	if isOverridden := e.Config.RPC != m.Address && e.Config.RPC != "unix"; isOverridden {
		return ""
	}
	return m.Address
}

// watchAddress calls checkAddress at once, and returns its error. It then starts a job that polls
// at the interval every, and calls checkAddress again whenever the host loses its address or gets
// it back.
func (e *Env) watchAddress(ctx context.Context, every time.Duration) error {
	address := e.joinedAddress()
	if err := e.checkAddress(); err != nil || address == "" {
		return err
	}
	wasGone := false
	e.processJobs().Start(ctx, worker.Job{Name: "address-watch", First: every,
		Run: worker.Every(every, func(context.Context) error {
			if isUnchanged := IsForeignAddress(address) == wasGone; isUnchanged {
				return nil
			}
			err := e.checkAddress()
			wasGone = err != nil
			if wasGone {
				e.Log.Error("other hosts cannot reach this host", logkey.Error, err)
			}
			return nil
		})})
	return nil
}
