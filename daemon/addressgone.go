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
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", net.JoinHostPort(host, "0"))
	if err == nil {
		_ = l.Close()
	}
	return errors.Is(err, syscall.EADDRNOTAVAIL)
}

// checkAddress tells the cluster through the mount whether this host has lost the address with
// which it has joined. It returns an error if it has.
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

// joinedAddress returns the address of this host's agent. It returns "" outside of a cluster, and
// if the operator has set another one, because a failed listen then names that setting.
func (e *Env) joinedAddress() string {
	m, err := ReadMembership(e.Config.Local)
	if err != nil || e.Config.RPC != m.Address && e.Config.RPC != "unix" {
		return ""
	}
	return m.Address
}

// watchAddress calls checkAddress now, and then whenever the address goes or returns.
func (e *Env) watchAddress(ctx context.Context, every time.Duration) error {
	address := e.joinedAddress()
	if err := e.checkAddress(); err != nil || address == "" {
		return err
	}
	wasGone := false
	e.processJobs().Start(ctx, worker.Job{Name: "address-watch", First: every,
		Run: worker.Every(every, func(context.Context) error {
			if IsForeignAddress(address) == wasGone {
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
