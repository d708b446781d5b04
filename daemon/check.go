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
	"regexp"
	"runtime"
	"slices"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"ostor/fsbackend"
	"ostor/internal/base/hostdisk"
	"ostor/internal/base/stall"
	"ostor/internal/fault"
	"ostor/internal/observe/metrics"
	"ostor/internal/text/parse"
)

// The checks in this file change nothing. They call the same functions as a real start, but stop
// before those would create a file or bind a port. A port that is in use is no error, because the
// server may be running already.

// CheckHost checks the settings that every kind of server uses, and returns the error with which a
// start would fail. dir is the ostor directory, or "" if it is not known. services is true if the
// process runs name servers or object servers. listens maps the names of settings to the addresses
// of the gateways and of the console. CheckHost adds the addresses for RPC and metrics to it.
func (c *Config) CheckHost(log *slog.Logger, dir string, services bool, listens map[string][]string) error {
	// Check the host-local directory, the run directory and the TLS files.
	if err := errors.Join(RefuseMinIO(c.Local), canMakeDir(c.Local)); err != nil {
		return fault.Wrap(fault.Invalid, err, "--local-dir")
	}
	// Ignore a missing permission, because the check may run as another user than the service.
	if _, err := ReadHostID(c.Local); err != nil && !errors.Is(err, fs.ErrPermission) {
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

	// Check the address for calls between services. The socket's name is as long as a real one.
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

	// Check the address of the metrics, and for a port also their token.
	if socket, ok := strings.CutPrefix(c.Metrics, "unix:"); ok {
		err := stall.Do(socket, func() error { return canWrite(socket, dir, c.Local, c.Run) })
		if stall.Optional(log, "metrics", err) != nil {
			return fault.Wrap(fault.Invalid, err, "--metrics")
		}
	} else if c.Metrics != "" {
		// Protect is called only to check the file of the token, so it needs no handler.
		if _, err := metrics.Protect(nil, c.MetricsToken, c.Metrics, log); err != nil {
			return wrongSettings(err)
		}
		listens["metrics"] = []string{c.Metrics}
	}
	return checkListens(log, listens)
}

// CheckGateway checks the settings of a gateway, and returns the error with which its start would
// fail. dir is the ostor directory, or "" if it is not known.
func (c *Config) CheckGateway(log *slog.Logger, dir string) error {
	if err := (&Env{Config: *c, Path: dir, Log: log}).ReadGatewayFiles(); err != nil {
		return err
	}
	if err := c.checkAccessLog(log, dir); err != nil {
		return err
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

// CheckContent returns an error if dir has no volume, but has files that do not belong to ostor. It
// allows the host-local directory, the run directory, and empty directories that are named like
// default buckets. With bucketDirs, it allows every empty directory that can become a bucket.
func (c *Config) CheckContent(dir string, bucketDirs bool) error {
	// Collect the names at the top of dir that belong to ostor or are allowed.
	allowed := []string{c.Local, c.Run}
	for _, name := range BucketDirs(dir) {
		if bucketDirs || slices.Contains(c.DefaultBuckets, name) {
			allowed = append(allowed, filepath.Join(dir, name))
		}
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	own := []string{"control", "services", "local", "run", ImportDir}
	for _, path := range allowed {
		if name, ok := NameBelow(dir, path); ok {
			first, _, _ := strings.Cut(name, "/")
			own = append(own, first)
		}
	}

	// Look for an entry of dir whose name neither belongs to ostor nor is allowed.
	foreign := ""
	for _, e := range entries {
		switch name := e.Name(); {
		case name == "volumes":
			return nil // In a directory with a volume, other files do not matter.
		case !slices.Contains(own, name) && !fsbackend.IsClutter(name):
			foreign = name
		}
	}
	if foreign == "" {
		return nil
	}
	// The entry that does not belong to ostor may be a drive of MinIO, if dir holds several drives.
	// Return the more specific error then.
	if err := RefuseMinIO(filepath.Join(dir, foreign)); err != nil {
		return err
	}
	return fault.New(fault.Invalid, "%s holds files that are not of ostor (%q): name an empty or new directory",
		dir, foreign)
}

// CheckFirstSteps returns an error if the settings for the first user or for the default buckets
// are wrong.
func (c *Config) CheckFirstSteps() error {
	if _, err := c.RootKey(); err != nil {
		return err
	}
	_, err := c.defaultBuckets()
	return err
}

// checkListens returns an error if this host cannot listen on one of the addresses, or if two of
// them collide. listens has the addresses by the names of their settings.
func checkListens(log *slog.Logger, listens map[string][]string) error {
	taken := map[*net.TCPAddr]string{} // the addresses checked so far, with the names of their settings
	for _, name := range []string{"listen", "gateway", "console", "metrics", "rpc"} {
		for _, text := range listens[name] {
			at, err := canListen(text)
			if err != nil {
				return fault.Wrap(fault.Invalid, err, "--%s", name)
			}
			// This process may not bind the port, but the server's systemd unit may have that
			// right.
			if isPrivileged(at.Port) {
				if !unitMayBind("/etc/systemd/system", "/run/systemd/system") {
					return fault.New(fault.Invalid, "--%s: this user may not listen on port %d: choose one from 1024 "+
						"on, or give the server CAP_NET_BIND_SERVICE", name, at.Port)
				}
				log.Warn("this user may listen on a port only in a systemd unit with CAP_NET_BIND_SERVICE",
					"setting", name)
			}
			// Two addresses collide if they have the same port, and either the same IP address or a
			// wildcard. Port 0 stands for any free port.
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

// canListen resolves an address, and checks that this host can listen on its IP address. It tests
// that with a free port, because a running server may have the real one.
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
		// Unwrap drops the part of the error that names the test's address, which has the port 0.
		return nil, fmt.Errorf("this host cannot listen on %s: %w", address, errors.Unwrap(err))
	}
	return at, l.Close()
}

// isPrivileged reports whether Linux forbids this process to bind a port. The test socket has
// SO_REUSEADDR and never listens, so it does not block a server that starts at the same moment.
func isPrivileged(port int) bool {
	if runtime.GOOS != "linux" {
		return false
	}
	fd, err := unix.Socket(unix.AF_INET, unix.SOCK_STREAM, 0)
	if err != nil {
		return false
	}
	defer func() { _ = unix.Close(fd) }()
	return unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_REUSEADDR, 1) == nil &&
		errors.Is(unix.Bind(fd, &unix.SockaddrInet4{Port: port}), unix.EACCES)
}

var bindCapability = regexp.MustCompile(`(?im)^\s*AmbientCapabilities\s*=[^~\n]*CAP_NET_BIND_SERVICE`)

// unitMayBind reports whether a systemd unit of ostor, or one of its drop-ins, grants
// CAP_NET_BIND_SERVICE. The service can then bind low ports, although its user cannot do so in a
// shell.
func unitMayBind(unitDirs ...string) bool {
	for _, dir := range unitDirs {
		units, _ := filepath.Glob(dir + "/ostor*.service") // Glob fails only for an invalid pattern.
		dropIns, _ := filepath.Glob(dir + "/ostor*.service.d/*.conf")
		for _, name := range append(units, dropIns...) {
			if text, err := parse.ReadFile(name, parse.SettingsLimit); err == nil && bindCapability.Match(text) {
				return true
			}
		}
	}
	return false
}

// canMakeDir returns nil if path is a directory, or can become one. It ignores missing permissions,
// because systemd creates the directories of the service, and the check may run as another user
// than the service.
func canMakeDir(path string) error {
	path = hostdisk.NearestExisting(path)
	st, err := os.Stat(path)
	if err == nil && !st.IsDir() {
		return &fs.PathError{Op: "mkdir", Path: path, Err: syscall.ENOTDIR}
	}
	if errors.Is(err, fs.ErrPermission) {
		return nil
	}
	return err
}

// canWrite returns nil if this user can write or create the file at path. made lists directories
// that a start will create. canWrite treats them and their parents as if they existed.
func canWrite(path string, made ...string) error {
	// isMade reports whether dir is one of the directories that the start will create, or a parent
	// of one.
	isMade := func(dir string) bool {
		return slices.ContainsFunc(made, func(m string) bool {
			_, below := NameBelow(dir, m)
			return below
		})
	}
	st, err := os.Stat(path)
	switch {
	case isMade(path):
		err = syscall.EISDIR
	case errors.Is(err, fs.ErrNotExist):
		err = unix.Access(filepath.Dir(path), unix.W_OK|unix.X_OK)
		if errors.Is(err, fs.ErrNotExist) && isMade(filepath.Dir(path)) {
			return nil
		}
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
