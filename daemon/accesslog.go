package daemon

import (
	"cmp"
	"context"
	"fmt"
	"hash/fnv"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"ostor/internal/base/stall"
	"ostor/internal/fault"
	"ostor/internal/observe/accesslog"
	"ostor/internal/observe/fanout"
	"ostor/internal/observe/requests"
	"ostor/internal/rpc"
	"ostor/internal/rpc/wire"
)

// serviceLogs is the directory that systemd creates when it starts a packaged service.
const serviceLogs = "/var/log/ostor"

// accessLogPath returns the file of the access log of a store, "-" for standard error, or "".
//
// A log with a size needs no name. A service then has it in its directory of logs. A server that
// somebody starts by hand may not write there, and its local directory may serve several stores.
func (c *Config) accessLogPath(store string) string {
	if c.AccessLog != "" || c.accessLogMiB() == 0 {
		return c.AccessLog
	}
	if dir, _, _ := strings.Cut(os.Getenv("LOGS_DIRECTORY"), ":"); dir != "" {
		return filepath.Join(dir, "access.log")
	}
	return filepath.Join(c.Local, "access-"+fanout.StoreTag(store)+".log")
}

func (c *Config) accessLogMiB() int64 {
	if c.NoAccessLog {
		return 0
	}
	return c.AccessLogSize
}

// checkAccessLog returns the error that keeps a gateway from starting. A log with a size never
// does, because it is on by default.
func (c *Config) checkAccessLog(log *slog.Logger, dir string) error {
	if c.AccessLog == "" || c.AccessLog == "-" || c.AccessLogSize > 0 {
		return nil
	}
	made := []string{dir, c.Local, c.Run}
	if dir == "" { // the settings are for a service that has not started yet
		made = append(made, serviceLogs)
	}
	err := stall.Do(c.AccessLog, func() error { return canWrite(c.AccessLog, made...) })
	return fault.Wrap(fault.Invalid, stall.Optional(log, "access-log", err), "--access-log")
}

// logFile describes the access log of this process.
func (e *Env) logFile() requests.LogFile {
	path, _ := filepath.Abs(e.Config.accessLogPath(e.Path)) // it fails only without a working directory
	name := fnv.New32a()
	fmt.Fprint(name, e.Host.ID, path)
	return requests.LogFile{Name: fmt.Sprintf("%08x", name.Sum32()), Path: path,
		Host: cmp.Or(printableName(e.Config.HostName()), e.Host.ID.String())}
}

// openAccessLog returns the access log of a gateway.
func (c *Config) openAccessLog(log *slog.Logger, store string, volume uint64) (accesslog.Log, error) {
	l, err := accesslog.Start(accesslog.Options{Path: c.accessLogPath(store), Size: c.accessLogMiB() << 20,
		JSON: c.LogJSON, Volume: volume, Logger: log})
	err = fault.Wrap(fault.Invalid, err, "open the access log; choose another file with --access-log")
	return l, wrongSettings(err)
}

// fanoutHost returns this host, as ostor trace asks it.
func (e *Env) fanoutHost() fanout.Host {
	h := fanout.Host{Name: e.Config.HostName, Run: e.Config.Run, Store: e.Path, TLS: e.Config.TLS, Own: e.requests}
	if e.isAgent && e.Config.logsToFile(e.Path) {
		h.Logs = []requests.LogFile{e.logFile()}
	}
	return h
}

func (c *Config) logsToFile(store string) bool {
	path := c.accessLogPath(store)
	return path != "" && path != accesslog.Stderr
}

// withRequests returns a handler that answers REQUESTS for the gateways of this host, and passes
// all other calls to h.
func (e *Env) withRequests(h rpc.Handler) rpc.Handler {
	return func(ctx context.Context, c *rpc.Call) error {
		if c.Op != wire.OpRequests {
			return h(ctx, c)
		}
		return e.fanoutHost().Reply(ctx, c)
	}
}

// shareRequests lets the other processes of this host ask the gateway of this process, until stop
// returns.
func (e *Env) shareRequests(g *fanout.Gateway) (stop func()) {
	h := e.fanoutHost()
	h.Run = e.Host.Run
	e.Host.removeDeadSockets(context.Background(), h.SocketPrefix())
	return h.Share(g, e.Log)
}
