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

// The checks in this file change nothing. They call the functions of a start, up to the point where
// these would create a file or take a port. A port that is in use is no mistake, because the server
// may be running.

// CheckHost returns the error that the settings cause in each server. listens has the addresses of
// its gateways and its console, by their settings. With services, it runs name or object servers.
// dir is the ostor directory, or "" if it is not known.
func (c *Config) CheckHost(log *slog.Logger, dir string, services bool, listens map[string][]string) error {
	if err := errors.Join(RefuseMinIO(c.Local), canMakeDir(c.Local)); err != nil {
		return fault.Wrap(fault.Invalid, err, "--local-dir")
	}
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
		err := stall.Do(socket, func() error { return canWrite(socket, dir, c.Local, c.Run) })
		if stall.Optional(log, "metrics", err) != nil {
			return fault.Wrap(fault.Invalid, err, "--metrics")
		}
	} else if c.Metrics != "" {
		if _, err := metrics.Protect(nil, c.MetricsToken, c.Metrics, log); err != nil {
			return wrongSettings(err)
		}
		listens["metrics"] = []string{c.Metrics}
	}
	return checkListens(log, listens)
}

// CheckGateway returns the error that the settings cause in a gateway. dir is the ostor directory,
// or "" if it is not known.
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

// CheckContent returns an error when a directory without a volume holds files of something else.
// The directories of this host and of default buckets may lie in it, and with bucketDirs all that
// are empty.
func (c *Config) CheckContent(dir string, bucketDirs bool) error {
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
	foreign := ""
	for _, e := range entries {
		switch name := e.Name(); {
		case name == "volumes":
			return nil // it has a volume: other files do not matter
		case !slices.Contains(own, name) && !fsbackend.IsClutter(name):
			foreign = name
		}
	}
	if foreign == "" {
		return nil
	}
	if err := RefuseMinIO(filepath.Join(dir, foreign)); err != nil { // one of several drives
		return err
	}
	return fault.New(fault.Invalid, "%s holds files that are not of ostor (%q): name an empty or new directory",
		dir, foreign)
}

// CheckFirstSteps returns the error in the settings of the first user and the default buckets.
func (c *Config) CheckFirstSteps() error {
	if _, err := c.RootKey(); err != nil {
		return err
	}
	_, err := c.defaultBuckets()
	return err
}

func checkListens(log *slog.Logger, listens map[string][]string) error {
	taken := map[*net.TCPAddr]string{}
	for _, name := range []string{"listen", "gateway", "console", "metrics", "rpc"} {
		for _, text := range listens[name] {
			at, err := canListen(text)
			if err != nil {
				return fault.Wrap(fault.Invalid, err, "--%s", name)
			}
			if isPrivileged(at.Port) {
				if !unitMayBind("/etc/systemd/system", "/run/systemd/system") {
					return fault.New(fault.Invalid, "--%s: this user may not listen on port %d: choose one from 1024 "+
						"on, or give the server CAP_NET_BIND_SERVICE", name, at.Port)
				}
				log.Warn("this user may listen on a port only in a systemd unit with CAP_NET_BIND_SERVICE",
					"setting", name)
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

// isPrivileged reports whether Linux denies a port to this process. A socket with SO_REUSEADDR that
// does not listen is not in the way of a server that starts.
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

// unitMayBind reports whether a unit of ostor or its drop-in has the right to all ports, which its
// user lacks in a shell.
func unitMayBind(unitDirs ...string) bool {
	for _, dir := range unitDirs {
		units, _ := filepath.Glob(dir + "/ostor*.service") // the patterns are valid
		dropIns, _ := filepath.Glob(dir + "/ostor*.service.d/*.conf")
		for _, name := range append(units, dropIns...) {
			if text, err := parse.ReadFile(name, parse.SettingsLimit); err == nil && bindCapability.Match(text) {
				return true
			}
		}
	}
	return false
}

// canMakeDir returns nil if a path is a directory, or can become one. Rights do not count: systemd
// makes the directories of the service, and the user who checks may be another one.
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

// canWrite returns nil if this user can write or create a file, after a start has made some
// directories with their parents.
func canWrite(path string, made ...string) error {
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
