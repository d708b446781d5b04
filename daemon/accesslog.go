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

// accessLogPath returns the file of the access log of a store. It returns "-" for standard error,
// and "" if there is no log.
//
// If the settings give the log a size limit but no file, a default file is used. Under systemd it
// is in the unit's log directory. A server that somebody starts by hand may not write there, so it
// uses the host-local directory. Several stores may share that directory, so the file's name
// includes a tag that identifies the store.
func (c *Config) accessLogPath(store string) string {
	if c.AccessLog != "" || c.accessLogMiB() == 0 {
		return c.AccessLog
	}
	if dir, _, _ := strings.Cut(os.Getenv("LOGS_DIRECTORY"), ":"); dir != "" {
		return filepath.Join(dir, "access.log")
	}
	return filepath.Join(c.Local, "access-"+fanout.StoreTag(store)+".log")
}

// accessLogMiB returns the size limit of the access log. It returns 0 if the log is off or has no
// limit.
func (c *Config) accessLogMiB() int64 {
	if c.NoAccessLog {
		return 0
	}
	return c.AccessLogSize
}

// checkAccessLog returns an error if a gateway could not start because it cannot write its access
// log. A log with a size limit is on by default, so it never prevents a start and is not checked.
// dir is the ostor directory, or "" if it is not known.
func (c *Config) checkAccessLog(log *slog.Logger, dir string) error {
	if c.AccessLog == "" || c.AccessLog == "-" || c.AccessLogSize > 0 {
		return nil
	}
	// The log may be in a directory that does not exist yet, if the start will create it.
	madeAtStart := []string{dir, c.Local, c.Run}
	// If dir is not known, the settings are for a systemd unit that has not started yet. systemd
	// will create the unit's log directory.
	if dir == "" {
		madeAtStart = append(madeAtStart, serviceLogs)
	}
	// If the log's file system hangs, only warn.
	err := stall.Do(c.AccessLog, func() error { return canWrite(c.AccessLog, madeAtStart...) })
	return fault.Wrap(fault.Invalid, stall.Optional(log, "access-log", err), "--access-log")
}

// logFile describes the access log of this process. The Name of the result is a hash of the host's
// id and the path, so it identifies the file within the cluster.
func (e *Env) logFile() requests.LogFile {
	// Ignore the error of Abs, which fails only if the process has no working directory.
	path, _ := filepath.Abs(e.Config.accessLogPath(e.Path))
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

// fanoutHost describes this host to package fanout, which collects requests for ostor trace.
func (e *Env) fanoutHost() fanout.Host {
	h := fanout.Host{Name: e.Config.HostName, Run: e.Config.Run, Store: e.Path, TLS: e.Config.TLS, Own: e.requests}
	// An agent searches the access log itself, so that the log can be searched while no gateway
	// runs.
	if e.isAgent && e.Config.logsToFile(e.Path) {
		h.Logs = []requests.LogFile{e.logFile()}
	}
	return h
}

func (c *Config) logsToFile(store string) bool {
	path := c.accessLogPath(store)
	return path != "" && path != accesslog.Stderr
}

// withRequests returns a handler that answers the call REQUESTS, which asks for the S3 requests
// that the gateways of this host have answered. It passes all other calls to h.
func (e *Env) withRequests(h rpc.Handler) rpc.Handler {
	return func(ctx context.Context, c *rpc.Call) error {
		if c.Op != wire.OpRequests {
			return h(ctx, c)
		}
		return e.fanoutHost().Reply(ctx, c)
	}
}

// shareRequests lets the other processes of this host query the requests that the gateway of this
// process has answered. Call stop to end that.
func (e *Env) shareRequests(g *fanout.Gateway) (stop func()) {
	h := e.fanoutHost()
	h.Run = e.Host.Run
	e.Host.removeDeadSockets(context.Background(), h.SocketPrefix())
	return h.Share(g, e.Log)
}
