package cfgd

import (
	"crypto/tls"
	"errors"
	"slices"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/discovery/authority"
	"ostor/discovery/configuration"
	"ostor/internal/fault"
)

// TestProof checks that a host that can write to the store is admitted, and that a host that can
// only read it is not.
func TestProof(t *testing.T) {
	t.Parallel()
	g := newGroup(t, 1) // one replica
	s, err := discovery.LoadConfiguration(g.mount)
	if err != nil {
		t.Fatal(err)
	}
	// clientWith returns a client without a certificate, which trusts the authority ca, and calls
	// prove to create the file that proves its write access.
	clientWith := func(ca string, prove func(name string) (func(), error)) *Client {
		trusted, err := authority.Pool(ca)
		if err != nil {
			t.Fatal(err)
		}
		return &Client{Addresses: []string{g.replicas[0].Address}, Prove: prove,
			Security: &tls.Config{RootCAs: trusted, MinVersion: tls.VersionTLS13}}
	}
	// leaveProof creates the file that proves a client's write access. It never removes the file,
	// so that later clients can see it.
	leaveProof := func(name string) (func(), error) {
		_, err := discovery.CreateProof(g.mount, name)
		return func() {}, err
	}

	// A host that can write is added, and can let the replica probe addresses. Port 0 is never
	// open.
	writer := clientWith(s.Authority.Certificate, leaveProof)
	host := configuration.Host{ID: 7, Name: "writer", Address: "127.0.0.1:1"}
	if key, _, err := writer.AddHost(t.Context(), host); err != nil || key.Identity == "" {
		t.Fatalf("a host that can write: %v", err)
	}
	p, err := writer.Probe(t.Context(), g.replicas[0].Address, []string{g.replicas[0].Address, "127.0.0.1:0"})
	if err != nil || !slices.Equal(p.Unreachable, []string{"127.0.0.1:0"}) || p.Skew != 0 {
		t.Errorf("a probe: %+v, %v", p, err)
	}

	// Clients that do not complete the proof of write access must not add a host or a replica, or
	// probe addresses.
	other, _, err := authority.New(password, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	host.ID = 8
	host.Name = "other"
	for who, c := range map[string]*Client{
		"only sees the writer's proofs": clientWith(s.Authority.Certificate,
			func(string) (func(), error) { return func() {}, nil }),
		"offers no proof":            clientWith(s.Authority.Certificate, nil),
		"expects another authority":  clientWith(other.Certificate, leaveProof),
		"cannot recognise a replica": {Addresses: writer.Addresses, Prove: leaveProof},
	} {
		_, _, addErr := c.AddHost(t.Context(), host)
		_, joinErr := c.Join(t.Context(), t.TempDir(), configuration.Replica{Host: host.ID, Address: host.Address})
		_, probeErr := c.Probe(t.Context(), g.replicas[0].Address, nil)
		if addErr == nil || joinErr == nil || probeErr == nil {
			t.Errorf("a host that %s: %v, %v, %v", who, addErr, joinErr, probeErr)
		}
	}

	// The client that can write to the store is still subject to the limits. The refused requests
	// of the other clients have changed nothing.
	writer.MaxReplicas = 1
	_, err = writer.Join(t.Context(), t.TempDir(), configuration.Replica{Host: 7, Address: host.Address})
	if !errors.Is(err, fault.TooLarge) {
		t.Errorf("a replica too many: %v", err)
	}
	if s, err := writer.State(t.Context()); err != nil || len(s.Hosts) != 1 || len(s.Replicas) != 1 {
		t.Errorf("the configuration is %+v, %v", s, err)
	}
	// A probe may name at most maxProbed addresses, which is 8.
	if _, err := writer.Probe(t.Context(), g.replicas[0].Address, make([]string, 9)); !errors.Is(err, fault.TooLarge) {
		t.Errorf("a probe of many addresses: %v", err)
	}
	// The replica must not save a password that a person has chosen.
	if saved, err := SavedPassword(g.dirs[0]); saved != "" || err != nil {
		t.Errorf("a password that a person has chosen is saved, or: %v", err)
	}
}
