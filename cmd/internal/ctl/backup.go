package ctl

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"time"

	"github.com/spf13/cobra"

	"ostor/backups"
	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/fsbackend/lease"
	"ostor/internal/atomicfile"
	"ostor/internal/cluster"
	"ostor/internal/command"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// clientFlags are the settings of commands that call running services.
var clientFlags = []string{"tls-cert", "tls-key", "tls-ca", "local-dir", "run-dir", "profile", "log", "log-json"}

// allFlags are the settings of commands that call a running service, or open the files of a stopped
// one.
var allFlags = append([]string{"tls-cert", "tls-key", "tls-ca"}, serviceFlags...)

// serviceFlags are the settings of commands that open a service.
var serviceFlags = []string{"local-dir", "run-dir", "profile", "takeover", "service", "volume", "log", "log-json"}

func backupCommand() *cobra.Command {
	var output string
	var all, list, running bool
	cmd := &cobra.Command{
		Use:   "backup [DIR] --all --backup-dir DIR",
		Short: "back up the names and metadata of all name servers",
		Long: `backup --all writes what the name servers of the ostor directory DIR (or OSTOR_MOUNT) store to the
directory --backup-dir: names, metadata, buckets, users, and the bytes of objects up to 2 KiB. The
contents of larger objects are NOT in it: if the store is lost, a backup does not bring them back. The
keys of the cluster are copied, too.

Run it on a schedule: the first backup has all names, the next ones only what has changed. About
once a week there is one with all names again. Each backup is a point in time to which
ostor-ctl restore --all can return. --backup-keep removes old ones. --list shows what there is.

With --service and --output it writes a single file with the names and metadata of one name server.

Name servers may run meanwhile. They are also found on other hosts, if this host was added to the
cluster, or with --tls-cert, --tls-key and --tls-ca. If all are stopped, backup reads their files,
and they cannot start until it has ended. A schedule should not do that: use --running.

Every backup has checksums. It appears when it is complete, verified and durable. If a name server
cannot be backed up, the others still are, and the exit code is 1.

` + exitCodes,
		Example: `  ostor-ctl backup /mnt/cluster/ostor --all --backup-dir /backup/ostor --backup-keep 30d
  ostor-ctl backup --list --backup-dir /backup/ostor
  ostor-ctl backup /mnt/cluster/ostor --service 0800000000000000 --output /backup/ns-2026-11-23.bak`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, append([]string{"backup-dir", "backup-keep"}, allFlags...)...)
	out := addResult(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "back up all name servers to --backup-dir")
	cmd.Flags().BoolVar(&list, "list", false, "list the backups in --backup-dir")
	cmd.Flags().BoolVar(&running, "running", false, "with --all: only ask running name servers")
	cmd.Flags().StringVarP(&output, "output", "o", "", "write the backup of --service to `FILE`")
	cmd.MarkFlagsMutuallyExclusive("all", "list", "output")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		switch {
		case list:
			return listBackups(settings, out)
		case all:
			return backupAll(cmd, args, settings, out, running)
		}
		e, id, err := nameServerOf(cmd, args, settings, output, "back up all name servers with --all, or name the "+
			"file for one of them with --output")
		if err != nil {
			return err
		}
		r, state, err := backup(cmd.Context(), e, id, output)
		if err != nil {
			return err
		}
		return out.print(fields{"service": id, "generation": r.Generation, "entries": r.Entries, "bytes": r.Bytes,
			"contents": false},
			"backup of %s name server %s, generation %d: %d entries, %d bytes\n%s", state, id, r.Generation, r.Entries,
			r.Bytes, onlyNames)
	}
	return cmd
}

// onlyNames says what a backup lacks.
const onlyNames = "a backup has names and metadata, but not the contents of objects larger than 2 KiB"

// findTimeout is how long a command waits for a running server.
const findTimeout = 5 * time.Second

// findRunning connects to a running server. ok is false when no server answers, because it is
// stopped.
func findRunning[C any](ctx context.Context, dial func(context.Context, cluster.ServiceID) (C, error),
	id cluster.ServiceID) (c C, ok bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	c, err = dial(ctx, id)
	if fault.KindOf(err) == fault.Unavailable {
		return c, false, nil
	}
	return c, err == nil, err
}

// backup gets a backup from the running name server, or reads the files of a stopped one.
func backup(ctx context.Context, e *daemon.Env, id cluster.ServiceID, output string) (r nameserver.BackupReport,
	state string, err error) {
	c, running, err := findRunning(ctx, e.DialName, id)
	if err != nil {
		return r, "", err
	}
	if running {
		err = writeWhole(output, func(w io.Writer) (err error) {
			r, err = backups.Verified(w, func(w io.Writer) error { return c.Backup(ctx, w) })
			if err == nil && r.Service != id {
				err = fault.New(fault.Corrupt, "the backup is of name server %s, not %s", r.Service, id)
			}
			return err
		})
		return r, "the running", errors.Join(err, c.Close())
	}
	err = e.WithName(ctx, id, func(s *nameserver.Server) error {
		return writeWhole(output, func(w io.Writer) (err error) {
			r, err = s.Backup(ctx, id, w)
			return err
		})
	})
	return r, "the stopped", err
}

func restoreCommand() *cobra.Command {
	var input, at string
	var all bool
	cmd := &cobra.Command{
		Use:   "restore [DIR] --all --backup-dir DIR [--at TIME]",
		Short: "return stopped name servers to an earlier point in time",
		Long: `restore replaces everything that name servers store by a backup that ostor-ctl backup made of them.
Stop all services first. restore verifies the backup before it changes anything, and the result
afterwards. If it is interrupted, run it again. After an interrupted --all, no service starts before
that. If the directory of a name server was lost, restore makes a new one.

With --all it restores all name servers to the newest backup in --backup-dir, or with --at to the
newest one up to that time. With --service it restores one name server, from --backup-dir or from the
file --input. If names have moved to it since, it takes them from the other files in --backup-dir.
If it does not find them, the exit code is 1.

A backup has no contents of objects larger than 2 KiB, so the object servers must still have them.
restore compares the names with the objects. It finds those that ostor has moved since the backup,
for example to another storage class, and says how many names have no bytes.

Names that are newer than the backup are gone. Names that were deleted after the backup return, but
their bytes may have been freed: that happens after --garbage-delay, a minute by default. So run
ostor-ctl fsck --rebuild before you start any service: it recovers the bytes whose blocks were not
reused, and lists the names whose bytes are lost. It also finds the objects that have moved, if
restore could not open all services.

After a restore, ostor frees no bytes that a newer copy of the names might need. When there will be
no newer copy, run ostor-ctl confirm-names. Until then the volume grows.

` + exitCodes,
		Example: `  ostor-ctl restore /mnt/cluster/ostor --all --backup-dir /backup/ostor --at 2026-12-22T10:00:00Z
  ostor-ctl restore /mnt/cluster/ostor --service 0800000000000000 --backup-dir /backup/ostor
  ostor-ctl restore /mnt/cluster/ostor --service 0800000000000000 --input /backup/ns-2026-11-23.bak`,
		Args: cobra.MaximumNArgs(1),
	}
	settings, out := config.Add(cmd, append([]string{"backup-dir"}, allFlags...)...), addResult(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "restore all name servers from --backup-dir")
	cmd.Flags().StringVar(&at, "at", "", "return to `TIME`: 2026-12-22T10:00:00Z, 2026-12-22, or how long ago, "+
		"such as 12h or 3d (default: the newest backup)")
	cmd.Flags().StringVarP(&input, "input", "i", "", "read the backup of --service from `FILE`")
	cmd.MarkFlagsMutuallyExclusive("all", "input")
	cmd.MarkFlagsMutuallyExclusive("at", "input")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if input == "" {
			return restoreAll(cmd, args, settings, out, all, at)
		}
		e, id, err := nameServerOf(cmd, args, settings, input, "")
		if err != nil {
			return err
		}
		open := func() (io.ReadCloser, error) { return os.Open(input) }
		f, err := open()
		if err != nil {
			return fault.Wrap(fault.NotFound, err, "open the backup")
		}
		h, err := nameserver.ReadBackup(f, func(_, _ []byte) error { return cmd.Context().Err() })
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
		if err := checkReplaceable(cmd.Context(), e, id); err != nil {
			return err
		}
		r, err := restore(cmd.Context(), e, id, h, &nameserver.MovedSlots{}, open)
		if err != nil {
			return err
		}
		facts := fields{"service": id, "created": r.Created(), "entries": r.Entries, "bytes": r.Bytes}
		next := findMoved(cmd, e, id, facts)
		err = out.print(facts, "name server %s is as of %s: %d entries, %d bytes\n%s\n%s", id,
			r.Created().Format(time.RFC3339), r.Entries, r.Bytes, next, unconfirmed(e, id))
		return cmp.Or(err, checkRestoredSlots(e, map[cluster.ServiceID]cluster.SlotSet{id: r.Lacks}))
	}
	return cmd
}

const thenRebuild = "before you start a service, recover the bytes of names that were deleted or moved since: " +
	"ostor-ctl fsck --rebuild"

// nameServerOf opens the ostor directory of the arguments and reads --service. If file, the name of
// the backup, is empty, it returns the error missing.
func nameServerOf(cmd *cobra.Command, args []string, settings func() (daemon.Config, error), file,
	missing string) (*daemon.Env, cluster.ServiceID, error) {
	if file == "" {
		return nil, 0, command.Usage(fault.New(fault.Invalid, "%s", missing))
	}
	e, err := openEnv(cmd, args, settings)
	if err != nil {
		return nil, 0, err
	}
	id, err := config.ParseService(e.Config.Service, cluster.TypeName)
	return e, id, err
}

// openEnv opens the ostor directory of the arguments. It logs only errors, unless --log is given,
// because the command prints the rest.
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
	if !cmd.Flags().Changed("log") {
		c.Log = "error"
	}
	log, err := c.Logger(cmd.ErrOrStderr())
	if err != nil {
		return nil, err
	}
	e, err := daemon.OpenEnv(c, dir, log)
	if err != nil {
		return nil, err
	}
	e.OnLost = daemon.ExitOnLoss
	return e, nil
}

// restore restores a backup with the header h into a new generation. That is higher than the
// backup's and than all that have served. Then it verifies the name server.
func restore(ctx context.Context, e *daemon.Env, id cluster.ServiceID, h nameserver.BackupHeader,
	moved *nameserver.MovedSlots, open func() (io.ReadCloser, error)) (r nameserver.RestoreReport, err error) {
	err = e.WithLostLease(ctx, id, cluster.Generation(h.Generation), func(l *lease.Lease) (err error) {
		if !e.Restores { // otherwise endRestore does it, before any service can start
			if err := e.MarkRestored(id); err != nil {
				return err
			}
		}
		r, err = nameserver.RestoreWith(ctx, e.NameOptions(id, l), id, open, moved)
		return err
	})
	if err != nil {
		return r, err
	}
	return r, e.WithName(ctx, id, func(s *nameserver.Server) error {
		return errors.Join(s.BuildLinks(ctx), s.Check(ctx))
	})
}

// writeWhole writes a file that gets its name when it is complete and durable.
func writeWhole(name string, write func(io.Writer) error) error {
	if _, err := os.Lstat(name); err == nil {
		return fault.New(fault.Exists, "%s exists: name a new file, or remove this one first", name)
	}
	return atomicfile.Stream(name, write)
}
