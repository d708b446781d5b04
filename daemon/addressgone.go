package daemon

import (
	"context"
	"errors"
	"net"
	"strings"
	"syscall"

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

// watchAddress tells the cluster through the mount when this host has lost the address with which
// it has joined. It returns an error if the address is gone already.
func (p *Process) watchAddress(ctx context.Context) error {
	m, err := ReadMembership(p.Config.Local)
	if err != nil || m.Address != p.Config.RPC {
		return nil //nolint:nilerr // the operator has chosen the address, and a failed listen names the setting
	}
	profile, err := p.Config.LeaseProfile()
	if err != nil {
		return err
	}
	host, _, _ := net.SplitHostPort(m.Address)
	errGone := fault.New(fault.Unavailable, "this host has lost its address %s. If it has a new one, run "+
		"ostor cluster join %s", host, cli.Quote(p.Path))
	published := IsForeignAddress(m.Address)
	if err := discovery.PublishAddressGone(p.FS, p.Host.ID, published); err != nil {
		p.Log.Warn("cannot tell the cluster whether this host has its address", logkey.Error, err)
	}
	if published {
		return errGone
	}
	p.processJobs().Start(ctx, worker.Job{Name: "address-watch", First: profile.N,
		Run: worker.Every(profile.N, func(context.Context) error {
			gone := IsForeignAddress(m.Address)
			if gone == published {
				return nil
			}
			if err := discovery.PublishAddressGone(p.FS, p.Host.ID, gone); err != nil {
				return err
			}
			published = gone
			if gone {
				p.Log.Error("other hosts cannot reach this host", logkey.Error, errGone)
			}
			return nil
		})})
	return nil
}
