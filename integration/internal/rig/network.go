package rig

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"ostor/integration/internal/harness"
)

// Network is a switch for the addresses 10.0.0.0/24. It is in a namespace of its own, so each test
// can have one, and none reaches beyond this machine. It needs root.
type Network struct {
	// Pid is the id of a process in the namespace of the switch. Clients that connect from that
	// namespace have the address 10.0.0.253, and no fault of a host affects them.
	Pid int

	t T
}

// NewNetwork returns a switch without hosts.
func NewNetwork(t T) *Network {
	t.Helper()
	n := &Network{Pid: keepNamespaces(t, "unshare", "--net"), t: t}
	// Give the bridge a fixed MAC address. Otherwise it changes its address whenever a port is
	// added or removed.
	n.IP("link add br0 address 02:00:00:00:00:fd type bridge", "addr add 10.0.0.253/24 dev br0", "link set br0 up")
	return n
}

// IP runs commands of ip(8) on the switch, whose bridge is br0.
func (n *Network) IP(commands ...string) {
	n.t.Helper()
	runIP(n.t, n.Pid, commands)
}

// Link is the network namespace of one host, with the device eth0 and its cable to the switch.
type Link struct {
	Address string // 10.0.0.N
	Pid     int    // the id of a process in the host's network namespace

	network *Network
	port    string // the name of the veth device at the switch's end of the cable
}

// Join creates a network namespace with the address 10.0.0.number, and connects it to the switch.
func (n *Network) Join(number int) *Link {
	n.t.Helper()
	l := &Link{
		Address: fmt.Sprint("10.0.0.", number),
		Pid:     keepNamespaces(n.t, "unshare", "--net"),
		network: n,
		port:    fmt.Sprint("h", number),
	}
	// The cable is a pair of veth devices, with one end in the switch and the other in the new
	// namespace.
	n.IP(fmt.Sprintf("link add %s type veth peer name eth0 netns %d", l.port, l.Pid))
	l.Connect()
	l.IP("addr add "+l.Address+"/24 dev eth0", "link set eth0 up", "link set lo up")
	return l
}

// Path returns the file in /proc through which other programs can enter the network namespace.
func (l *Link) Path() string { return fmt.Sprintf("/proc/%d/ns/net", l.Pid) }

// IP runs commands of ip(8) in the namespace.
func (l *Link) IP(commands ...string) {
	l.network.t.Helper()
	runIP(l.network.t, l.Pid, commands)
}

// Disconnect pulls the cable. The host sees that it has no link.
func (l *Link) Disconnect() { l.network.IP("link set " + l.port + " down") }

// Isolate lets the switch drop all packets of the host, which still has a link.
func (l *Link) Isolate() { l.network.IP("link set " + l.port + " nomaster") }

// Connect undoes [Link.Disconnect] and [Link.Isolate].
func (l *Link) Connect() { l.network.IP("link set " + l.port + " master br0 up") }

// Isolate lets the switch drop all packets of several hosts from the same moment on, as
// [Link.Isolate] does for one. Each host must have namespaces of its own (see [IsolatedHost]).
func (n *Network) Isolate(hosts ...*Host) {
	var commands []string
	for _, h := range hosts {
		commands = append(commands, "link set "+h.Isolated.port+" nomaster")
	}
	n.IP(commands...)
}

// runIP runs commands of ip(8) in the network namespace of a process.
func runIP(t T, pid int, commands []string) {
	t.Helper()
	cmd := exec.Command("nsenter", "--target", strconv.Itoa(pid), "--net", "ip", "-batch", "-")
	cmd.Stdin = strings.NewReader(strings.Join(commands, "\n") + "\n")
	if _, err := harness.Output(cmd); err != nil {
		t.Fatalf("ip %q: %v", commands, err)
	}
}

// keepNamespaces creates namespaces, and returns the id of a process that keeps them alive until
// the end of the test. command must end with unshare and its flags; the function appends a program
// that sleeps.
func keepNamespaces(t T, command ...string) int {
	t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Args = append(cmd.Args, "sh", "-c", "echo ready; exec sleep infinity")
	keeper := harness.Start(t, harness.EndWithParent(cmd, syscall.SIGKILL), syscall.SIGKILL)
	keeper.Ready(t, "ready", Timeout)
	return keeper.Pid()
}

// Dialer makes connections, as the field DialContext of [http.Transport] does.
type Dialer = func(ctx context.Context, network, address string) (net.Conn, error)

// DialerOf returns a Dialer that connects to IP addresses from the network namespace of a process.
func DialerOf(pid int) Dialer {
	return func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		err = InNetworkOf(pid, func() error {
			conn, err = new(net.Dialer).DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
}

// TransportOf returns a transport that sends requests from the network namespace of a process, each
// on a new connection.
func TransportOf(pid int) *http.Transport {
	return &http.Transport{DialContext: DialerOf(pid), DisableKeepAlives: true}
}
