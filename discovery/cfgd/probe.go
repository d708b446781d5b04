package cfgd

import (
	"context"
	"net"
	"slices"
	"sync"
	"time"

	"ostor/internal/fault"
)

// maxProbed is how many addresses one request may name.
const maxProbed = 8

// Probe is what a replica has found out about a host that wants to join.
type Probe struct {
	Unreachable []string      // the addresses to which the replica cannot connect
	Skew        time.Duration // a lower bound for the difference between the two clocks
}

// Probe asks a replica to connect to some addresses of this host, and compares the two clocks.
func (c *Client) Probe(ctx context.Context, replica string, addresses []string) (Probe, error) {
	begin := time.Now()
	a, err := c.ask(ctx, replica, &request{Op: opProbe, Addresses: addresses})
	if err != nil {
		return Probe{}, err
	}
	// The replica has read its clock between begin and now. The skew is how far the replica's time
	// lies before begin or after now, and otherwise 0.
	return Probe{a.Unreachable, max(begin.Sub(a.Time), time.Until(a.Time), 0)}, nil
}

// probe answers Client.Probe: it tries to connect to the addresses of the request, and reports this
// host's time.
func (s *session) probe(ctx context.Context, q *request) (*answer, error) {
	if len(q.Addresses) > maxProbed {
		return nil, fault.New(fault.TooLarge, "a probe has at most %d addresses", maxProbed)
	}
	return &answer{Unreachable: Unreachable(ctx, q.Addresses), Time: time.Now()}, nil
}

// Unreachable returns the addresses that accept no TCP connection within some seconds.
func Unreachable(ctx context.Context, addresses []string) []string {
	// Each successful dial clears its own element.
	failed := slices.Clone(addresses)
	var dials sync.WaitGroup
	for i, address := range addresses {
		dials.Go(func() {
			if c, err := (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", address); err == nil {
				failed[i] = ""
				_ = c.Close()
			}
		})
	}
	dials.Wait()
	return slices.DeleteFunc(failed, func(address string) bool { return address == "" })
}
