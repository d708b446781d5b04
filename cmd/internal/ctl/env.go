package ctl

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"os/signal"
	"runtime/debug"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/sys/unix"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/maintain"
)

// clientFlags are the settings of commands that call running services.
var clientFlags = []string{"tls-cert", "tls-key", "tls-ca", "local-dir", "run-dir", "profile", "log", "log-json"}

// allFlags are the settings of commands that work on both running and stopped services: they call a
// running service, and open the files of a stopped one.
var allFlags = append([]string{"tls-cert", "tls-key", "tls-ca"}, serviceFlags...)

// serviceFlags are the settings of commands that open the files of a stopped service.
var serviceFlags = []string{"local-dir", "run-dir", "profile", "takeover", "service", "volume", "log", "log-json"}

// openEnv opens the store that args name. Unless --log is given, it logs only errors, because the
// command itself prints what the user needs to know.
func openEnv(cmd *cobra.Command, args []string, settings func() (daemon.Config, error)) (*daemon.Env, error) {
	c, err := settings()
	if err != nil {
		return nil, err
	}
	dir, err := config.DirArg(args)
	if err != nil {
		return nil, err
	}
	if err := daemon.IsStore(dir); err != nil {
		return nil, err
	}
	log, err := quietLog(cmd, &c)
	if err != nil {
		return nil, err
	}
	e, err := daemon.OpenEnv(c, dir, log)
	if err != nil {
		return nil, err
	}
	// Exit at once if a service that the command has opened loses its ownership, or its I/O fails.
	e.OnLost = daemon.ExitOnLoss
	return e, nil
}

// quietLog returns the logger for a command. Unless --log is given, it changes c so that only
// errors are logged.
func quietLog(cmd *cobra.Command, c *daemon.Config) (*slog.Logger, error) {
	if !cmd.Flags().Changed("log") {
		c.Log = "error"
	}
	return c.Logger(cmd.ErrOrStderr())
}

// needs returns the usage error "--FLAG needs WHAT" if the user has set one of flags although their
// precondition is not met. what describes the precondition, and met says whether it holds.
func needs(cmd *cobra.Command, what string, met bool, flags ...string) error {
	for _, name := range flags {
		if !met && cmd.Flags().Changed(name) {
			return cli.Usage(fault.New(fault.Invalid, "--%s needs %s", name, what))
		}
	}
	return nil
}

// openCluster opens the directory of the store that args name. It fails if the directory has no
// volume.
func openCluster(args []string) (fsbackend.FS, error) {
	dir, err := config.DirArg(args)
	if err != nil {
		return nil, err
	}
	fs, err := fsbackend.NewOS(dir)
	if err != nil {
		return nil, err
	}
	volumes, err := discovery.Volumes(fs)
	if err == nil && len(volumes) == 0 {
		err = fault.New(fault.NotFound, "%s has no volume: it is not an ostor directory, or its mount is missing", dir)
	}
	return fs, err
}

// servicesOf returns the service that --service names, or else all services of type t in the
// volume.
func servicesOf(e *daemon.Env, t cluster.ServiceType) ([]cluster.ServiceID, error) {
	if e.Config.Service != "" {
		id, err := config.ParseService(e.Config.Service, t)
		return []cluster.ServiceID{id}, err
	}
	v, err := daemon.FindVolume(e.FS, e.Config.Volume)
	if err != nil {
		return nil, err
	}
	if t == cluster.TypeObject {
		return v.Objects(), nil
	}
	return v.Names, nil
}

// maintenance returns the maintain.Cluster with which a command changes the running store of e.
// flags is nil for commands that do not change the configuration.
func maintenance(e *daemon.Env, flags *cfgFlags) *maintain.Cluster {
	c := &maintain.Cluster{FS: e.FS, Path: e.Path, Servers: e}
	if flags != nil {
		c.Configuration = flags.client()
	}
	return c
}

// awaitMount calls read, a function that uses the mount, and returns its result. It gives up when
// limit has passed, ctx is cancelled, or a signal arrives. If the mount hangs, read may never
// return. Its goroutine then ends with the program.
func awaitMount[T any](ctx context.Context, limit time.Duration, read func(context.Context) (T, error)) (T, error) {
	ctx, cancel := signal.NotifyContext(ctx, os.Interrupt, unix.SIGTERM)
	defer cancel()
	ctx, cancelLimit := context.WithTimeout(ctx, limit)
	defer cancelLimit()
	type result struct {
		value T
		err   error
	}
	done := make(chan result, 1)
	go func() {
		v, err := read(ctx)
		done <- result{v, err}
	}()
	select {
	case r := <-done:
		return r.value, r.err
	case <-ctx.Done():
		var none T
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			err := fault.New(fault.Unavailable, "the storage has not answered for %v: does the mount hang?", limit)
			return none, fault.Tag(err, errMountHangs)
		}
		return none, ctx.Err()
	}
}

// errMountHangs tags the error that awaitMount returns after its timeout.
var errMountHangs = errors.New("the mount hangs")

// maxCheckMemory is the soft memory limit of the Go runtime during a check. The live data of a
// check needs less, whatever the size of the volume. Without a limit, uncollected garbage could
// double the size of the heap.
const maxCheckMemory = 400 << 20

// limitMemory sets the memory limit of the Go runtime for a check, unless GOMEMLIMIT sets one.
func limitMemory() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(maxCheckMemory)
	}
}

// must panics if err is not nil. It is for errors that only a programming mistake can cause.
func must(err error) {
	if err != nil {
		panic(err)
	}
}
