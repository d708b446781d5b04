package cfgd

import (
	"context"
	"encoding/hex"
	"errors"

	"ostor/internal/fault"
)

// A client can log in by proving that it may write to the store. It creates a file whose name both
// ends derive from the keys of their TLS connection, and the replica looks for that file. Somebody
// who can only read the store sees the name, but cannot use it, because each connection has another
// name.

// proofName returns the name of the file by which the client of this connection proves that it can
// write to the store. Both ends derive the same name from their TLS keys.
func (l *link) proofName() (string, error) {
	state := l.conn.ConnectionState()
	b, err := state.ExportKeyingMaterial("EXPORTER-ostor-write-proof", nil, 32)
	return hex.EncodeToString(b), err
}

// prove logs in by creating a file in the store, which proves write access. It needs
// Client.Security, because the file does not authenticate the replica.
func (c *Client) prove(ctx context.Context, conn *clientConn) error {
	if c.Security == nil {
		return fault.New(fault.Invalid, "a proof needs the certificate authority of the cluster")
	}
	name, err := conn.link.proofName()
	if err != nil {
		return err
	}
	remove, err := c.Prove(name)
	if err != nil {
		return fault.Wrap(fault.Denied, err, "only a host that can write to the store may change its cluster")
	}
	defer remove()
	_, err = conn.call(ctx, &request{Op: opProve})
	if errors.Is(err, fault.Denied) {
		// Replicas of older releases do not know the login by a proof of write access. They deny
		// every request of a client that is not logged in.
		return fault.New(fault.Unavailable, "the replica at %s needs a password: upgrade ostor there, "+
			"or use ostor ctl add-host", conn.link.conn.RemoteAddr())
	}
	return err
}

// checkProof logs the client in if it has created the file in the store that proves its write
// access. Otherwise it returns fault.Unavailable, so that the client asks another replica: this
// replica may have lost its mount.
func (s *session) checkProof(ctx context.Context) (*answer, error) {
	name, err := s.link.proofName()
	if err != nil {
		return nil, err
	}
	r := s.replica
	state := r.machine.State()
	if state == nil || r.opts.HasProof == nil || !r.opts.HasProof(ctx, state, name) {
		return nil, fault.New(fault.Unavailable, "the replica at %s does not see a file that this host has just "+
			"made in the store: both hosts must mount the same file system, and no copy of it. If that host is "+
			"meant to have another one, or none, use ostor ctl add-host", r.self.Address)
	}
	s.loggedIn = true
	r.log.Info("a client has proved that it may write to the store", "remote", s.link.conn.RemoteAddr().String())
	return &answer{}, nil
}
