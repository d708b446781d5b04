package daemon

import (
	"context"
	"errors"
	"net"
	"strings"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"

	"ostor/discovery"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
)

// monitorConnectivity starts the connectivity monitor in the topology of a gateway, and exports its
// result as a metric.
func (e *Env) monitorConnectivity(t *discovery.Topology, reg prometheus.Registerer) error {
	security, err := e.Config.TLS()
	if err != nil {
		return err
	}
	t.MonitorConnectivity(discovery.ConnectivityOptions{Host: e.Host.ID, NoRoute: noRoute,
		Dial: func(ctx context.Context, o discovery.Owner) (discovery.PeerConn, error) {
			return rpc.Dial(ctx, rpc.ClientOptions{Address: o.Addresses[0], Service: uint64(o.Service),
				Generation: uint64(o.Generation), TLS: security})
		}})
	// Each state has a gauge, which is 1 while the gateway is in that state.
	for _, state := range []discovery.Connectivity{discovery.Connected, discovery.Stalled, discovery.CutOff} {
		gauge := prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: ConnectivityMetric,
			Help:        "1 for the gateway's state: connected, stalled (it waits for the file system) or cut_off",
			ConstLabels: prometheus.Labels{"state": state.String()}},
			func() float64 {
				if t.Connectivity() == state {
					return 1
				}
				return 0
			})
		if err := reg.Register(gauge); err != nil {
			return err
		}
	}
	return nil
}

// ConnectivityMetric is the gauge with the discovery.Connectivity of a gateway, in the label state.
const ConnectivityMetric = "ostor_s3gw_outlook"

// noRoute reports whether this host has no usable route to an address. It connects a UDP socket,
// which makes the kernel look up the route without sending anything. It implements
// discovery.ConnectivityOptions.NoRoute.
func noRoute(address string) bool {
	var d net.Dialer
	c, err := d.DialContext(context.Background(), "udp", strings.TrimPrefix(address, "tcp:"))
	if err != nil {
		return errors.Is(err, syscall.ENETUNREACH)
	}
	defer func() { _ = c.Close() }()
	// There is a route, but it is useless if the network interface of its source address is down.
	return !c.LocalAddr().(*net.UDPAddr).IP.IsLoopback() && noLink(c.LocalAddr().String())
}

// withMountProbe returns a handler that answers the call MOUNT, which asks whether the mount of
// this host responds. It passes all other calls to h.
func (e *Env) withMountProbe(h rpc.Handler) rpc.Handler {
	mount := &discovery.MountProbe{FS: e.FS}
	return func(ctx context.Context, c *rpc.Call) error {
		if c.Op != wire.OpMount {
			return h(ctx, c)
		}
		return mount.Probe(ctx)
	}
}
