package daemon

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"ostor/fsbackend"
	"ostor/internal/base/stall"
	"ostor/internal/fault"
)

// The checks in this file change nothing. They call the functions of a start, up to the point where
// these would create a file or take a port. A port that is in use is no mistake, because the server
// may be running.

// CheckHost returns the error that the settings cause in each server. listens has the addresses of
// its gateways and its console, by their settings. With services, it runs name or object servers.
func (c *Config) CheckHost(log *slog.Logger, services bool, listens map[string][]string) error {
	if err := errors.Join(RefuseMinIO(c.Local), canMakeDir(c.Local)); err != nil {
		return fault.Wrap(fault.Invalid, err, "--local-dir")
	}
	if _, err := readHostID(filepath.Join(c.Local, "host-id")); err != nil && !errors.Is(err, fs.ErrNotExist) &&
		!errors.Is(err, fs.ErrPermission) {
		return err
	}
	if st, err := os.Lstat(c.Run); err == nil && !st.IsDir() {
		return fault.New(fault.Invalid, "--run-dir %s must be a directory, and not a link", c.Run)
	}
	if err := errors.Join(RefuseMinIO(c.Run), canMakeDir(c.Run)); err != nil {
		return fault.Wrap(fault.Invalid, err, "--run-dir")
	}
	security, err := c.TLS()
	if err != nil {
		return err
	}
	if services {
		e := &Env{Config: *c, Host: &Host{Run: c.Run}}
		addr, _, err := e.rpcAddress(fmt.Sprintf("%016x-1-%d.sock", 0, os.Getpid()))
		if err != nil {
			return err
		}
		if tcp, ok := strings.CutPrefix(addr, "tcp:"); ok {
			at, err := canListen(tcp)
			if err != nil {
				return fault.Wrap(fault.Invalid, err, "--rpc")
			}
			if err := checkCertificate(security, at.String()); err != nil {
				return err
			}
			listens["rpc"] = []string{tcp}
		}
	}
	if socket, ok := strings.CutPrefix(c.Metrics, "unix:"); ok {
		if err := stall.Do(socket, func() error { return canWrite(socket) }); unlessHung(log, "metrics", err) != nil {
			return fault.Wrap(fault.Invalid, err, "--metrics")
		}
	} else if c.Metrics != "" {
		if _, err := protect(nil, c.MetricsToken, c.Metrics, log); err != nil {
			return err
		}
		listens["metrics"] = []string{c.Metrics}
	}
	return checkListens(listens)
}

// CheckGateway returns the error that the settings cause in a gateway. dir is the ostor directory,
// or "" if it is not known.
func (c *Config) CheckGateway(log *slog.Logger, dir string) error {
	if err := (&Env{Config: *c, Path: dir, Log: log}).ReadGatewayFiles(); err != nil {
		return err
	}
	if c.AccessLog != "" && c.AccessLog != "-" {
		err := stall.Do(c.AccessLog, func() error { return canWrite(c.AccessLog) })
		if unlessHung(log, "access-log", err) != nil {
			return fault.Wrap(fault.Invalid, err, "--access-log")
		}
	}
	if c.Volume == "" || dir == "" {
		return nil
	}
	fsys, err := fsbackend.NewOS(dir)
	if err == nil {
		_, err = GatewayVolume(fsys, c.Volume)
	}
	return fault.Wrap(fault.Invalid, err, "--volume")
}

// CheckFirstSteps returns the error in the settings of the first user and the default buckets.
func (c *Config) CheckFirstSteps() error {
	if _, err := c.RootKey(); err != nil {
		return err
	}
	_, err := c.defaultBuckets()
	return err
}

func checkListens(listens map[string][]string) error {
	taken := map[*net.TCPAddr]string{}
	for _, name := range []string{"listen", "gateway", "console", "metrics", "rpc"} {
		for _, text := range listens[name] {
			at, err := canListen(text)
			if err != nil {
				return fault.Wrap(fault.Invalid, err, "--%s", name)
			}
			for other, setting := range taken {
				overlap := other.IP.Equal(at.IP) || slices.ContainsFunc([]net.IP{other.IP, at.IP}, net.IP.IsUnspecified)
				if at.Port != 0 && at.Port == other.Port && overlap {
					return fault.New(fault.Invalid, "--%s and --%s have the same port, %d", setting, name, at.Port)
				}
			}
			taken[at] = name
		}
	}
	return nil
}

// canListen tries a free port in place of the one that the address has.
func canListen(address string) (*net.TCPAddr, error) {
	at, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, err
	}
	if at.IP == nil {
		at.IP = net.IPv4zero
	}
	free := net.TCPAddr{IP: at.IP, Zone: at.Zone}
	l, err := new(net.ListenConfig).Listen(context.Background(), "tcp", free.String())
	if err != nil {
		return nil, fmt.Errorf("this host cannot listen on %s: %w", address, errors.Unwrap(err))
	}
	return at, l.Close()
}

// canMakeDir returns nil if a path is a directory, or can become one. Rights do not count: systemd
// makes the directories of the service, and the user who checks may be another one.
func canMakeDir(path string) error {
	path = nearestExisting(path)
	st, err := os.Stat(path)
	if err == nil && !st.IsDir() {
		return &fs.PathError{Op: "mkdir", Path: path, Err: syscall.ENOTDIR}
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// canWrite returns nil if this user can write or create a file.
func canWrite(path string) error {
	st, err := os.Stat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		err = unix.Access(filepath.Dir(path), unix.W_OK|unix.X_OK)
	case err != nil:
		return err
	case st.IsDir():
		err = syscall.EISDIR
	default:
		err = unix.Access(path, unix.W_OK)
	}
	if err != nil {
		return &fs.PathError{Op: "write", Path: path, Err: err}
	}
	return nil
}
