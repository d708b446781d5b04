package fence

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"ostor/internal/fault"
	"ostor/internal/ops/contact"
)

// Ceph fences by putting the client of a host's mount on Ceph's blocklist. The metadata server then
// frees the files of that client at once.
//
// The blocklist needs the address of the client, which a mount does not show. Asking the metadata
// server for it would need a key with all rights on the file system. So each host asks the monitors
// for the address of its own client, and reports that address to the other hosts.
type Ceph struct {
	User string // the Ceph user whose key the ceph command uses, without "client."
}

// ClientOf returns the CephFS client of the mount that contains dir. The address of the client is
// not set.
func ClientOf(dir string) (contact.CephClient, error) {
	fsid, err := readAttribute(dir, "ceph.cluster_fsid")
	if err != nil {
		return contact.CephClient{}, err
	}
	name, err := readAttribute(dir, "ceph.client_id")
	if err != nil {
		return contact.CephClient{}, err
	}
	id, err := strconv.ParseUint(strings.TrimPrefix(name, "client"), 10, 64)
	if err != nil {
		return contact.CephClient{}, fmt.Errorf("the client of the mount has the unusual name %q", name)
	}
	return contact.CephClient{Cluster: fsid, ID: id}, nil
}

// readAttribute returns a short extended attribute of a directory, without trailing zero bytes.
func readAttribute(dir, name string) (string, error) {
	var value [64]byte
	n, err := unix.Getxattr(dir, name, value[:])
	if err != nil {
		return "", fmt.Errorf("read the attribute %s, which needs ceph-fuse 16 or Linux 5.11: %w", name, err)
	}
	return strings.TrimRight(string(value[:n]), "\x00"), nil
}

// FindAddress returns the address of a client that is connected. It also proves that the key works,
// and that it belongs to the Ceph cluster of that client.
func (c Ceph) FindAddress(ctx context.Context, client contact.CephClient) (string, error) {
	var monitors struct {
		FSID string `json:"fsid"`
		All  []struct {
			Name string `json:"name"`
		} `json:"mons"`
	}
	if err := ask(ctx, c, &monitors, "mon", "dump"); err != nil {
		return "", err
	}
	if monitors.FSID != client.Cluster {
		return "", fault.New(fault.Invalid, "the ceph command reaches the cluster %s, but the mount belongs to %s",
			monitors.FSID, client.Cluster)
	}
	// Ask all monitors, because each client is connected to only one. Go on after a failure,
	// because a monitor may be down.
	var failures error
	for _, monitor := range monitors.All {
		var sessions []session
		err := ask(ctx, c, &sessions, "tell", "mon."+monitor.Name, "sessions")
		failures = errors.Join(failures, err)
		for _, s := range sessions {
			if s.GlobalID == client.ID {
				return s.address()
			}
		}
	}
	if failures != nil {
		return "", failures
	}
	return "", fault.New(fault.NotFound, "no monitor of Ceph knows the client %d of the mount", client.ID)
}

// session is a connection of a client to a monitor.
type session struct {
	GlobalID uint64 `json:"global_id"`
	Socket   struct {
		Addr  string `json:"addr"`
		Nonce uint32 `json:"nonce"`
	} `json:"socket_addr"`
}

// address returns the client's address in the form that the blocklist takes, IP:PORT/NONCE.
func (s session) address() (string, error) {
	address := fmt.Sprintf("%s/%d", s.Socket.Addr, s.Socket.Nonce)
	return address, checkAddress(address)
}

// checkAddress accepts only the address of a single client. With the nonce 0, the blocklist would
// bar the whole machine, including any Ceph servers that run there.
func checkAddress(address string) error {
	ipAndPort, nonce, _ := strings.Cut(address, "/")
	parsed, ipErr := netip.ParseAddrPort(ipAndPort)
	number, nonceErr := strconv.ParseUint(nonce, 10, 32)
	if ipErr != nil || nonceErr != nil || parsed.Addr().IsUnspecified() || number == 0 {
		return fault.New(fault.Invalid, "%q is not the address of a single client of Ceph", address)
	}
	return nil
}

// Fence puts the CephFS client of the target host on the blocklist. The parameter "own" is the
// client of this host, which must belong to the same Ceph cluster.
func (c Ceph) Fence(ctx context.Context, own contact.CephClient, t Target) error {
	if t.Client.Address == "" {
		return fault.New(fault.Precondition, "the host has not told the address of its client of Ceph")
	}
	if t.Client.Cluster != own.Cluster {
		return fault.New(fault.Precondition, "the host has mounted another Ceph cluster than this one")
	}
	if err := checkAddress(t.Client.Address); err != nil {
		return err
	}
	_, err := c.run(ctx, "osd", "blocklist", "add", t.Client.Address)
	return err
}

// ask runs a command of Ceph, and decodes its answer.
func ask[T any](ctx context.Context, c Ceph, answer *T, command ...string) error {
	out, err := c.run(ctx, append(command, "--format=json")...)
	if err != nil {
		return err
	}
	if err := json.Unmarshal(out, answer); err != nil {
		return fmt.Errorf("the answer to ceph %s: %w", strings.Join(command, " "), err)
	}
	return nil
}

// cephTimeout is the number of seconds that the ceph command waits for a monitor.
const cephTimeout = "10"

// run runs the ceph command as c.User, and returns its standard output.
func (c Ceph) run(ctx context.Context, command ...string) ([]byte, error) {
	options := []string{"--id=" + c.User, "--connect-timeout=" + cephTimeout, "--rados-mon-op-timeout=" + cephTimeout}
	return run(ctx, nil, "ceph", append(options, command...)...)
}
