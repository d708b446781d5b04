package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/discovery/removal"
	"ostor/internal/cluster"
	"ostor/internal/command"
	"ostor/internal/fault"
	"ostor/internal/plain"
)

func removeServiceCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "remove-service [DIR] ID",
		Short: "remove an object server or a name server from its volume while clients work",
		Long: `remove-service moves all objects of an object server to the other object servers of its storage class.
Clients read and write meanwhile. When no name refers to the server any more, it is removed from the
volume, its process stops, and its files are deleted. Its id is never used again.

It removes name servers too, if ostor-ctl add-services has added them. Their names move to the other name
servers. That takes at least 20 minutes. The name servers that a volume was made with have the records of
buckets and users, and stay. To stop using a host, move its services with ostor-ctl drain-host.

You may interrupt the command at any time. Run it again, and it continues. --cancel ends the removal:
the server gets new objects again, and keeps those that were not moved.

At the end it waits for running uploads, for at most an hour, and some minutes for the name servers to
delete garbage. If names have just moved between name servers, that takes 20 minutes.

Don't begin while a name server waits for a restore.

If objects are damaged, the server stays, and the command lists them. --accept-loss NUMBER removes it
although that many names refer to objects that cannot be read. A server that does not answer need not be
lost: its files are on the cluster file system. Start it, or repair it with ostor-ctl fsck --rebuild.

If the server has objects without a name at the end, the command keeps its files. They can be the last
copies of objects whose names are lost, or somebody has restored them from the trash. Delete them with
--delete-orphans.

` + exitCodes,
		Example: `  ostor-ctl remove-service 1000000000000003
  ostor-ctl remove-service /mnt/cluster/ostor 1000000000000003 --cancel`,
		Args: cobra.RangeArgs(1, 2),
	}
	settings := config.Add(cmd, clientFlags...)
	flags, out := addCfgFlags(cmd), addResult(cmd)
	cancel := cmd.Flags().Bool("cancel", false, "end a removal that has not finished")
	accept := cmd.Flags().Int64("accept-loss", -1, "lose up to `NUMBER` objects that cannot be read")
	orphans := cmd.Flags().Bool("delete-orphans", false, "also delete objects without a name")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		last := len(args) - 1
		n, err := cluster.ParseID(args[last])
		if err != nil {
			return command.Usage(err)
		}
		id := cluster.ServiceID(n)
		if t := id.Type(); t != cluster.TypeObject && t != cluster.TypeName {
			return command.Usage(fault.New(fault.Invalid,
				"%s is of type %s: want an object server (OS) or a name server (NS)", id, t))
		}
		e, err := openEnv(cmd, args[:last], settings)
		if err != nil {
			return err
		}
		volume, left, err := findService(e, id)
		if err != nil {
			return err
		}
		r := remover{e: e, flags: flags, out: out, volume: volume, id: id, accept: *accept, orphans: *orphans}
		switch {
		case *cancel && left:
			return fault.New(fault.NotFound, "service %s was removed from volume %s: it is too late to cancel",
				id, volume)
		case *cancel:
			return r.cancel(cmd.Context())
		}
		return r.remove(cmd.Context(), left)
	}
	return cmd
}

// findService returns the volume of a service. left reports that the service was removed from it.
func findService(e *daemon.Env, id cluster.ServiceID) (volume cluster.ServiceID, left bool, err error) {
	if volume, err = discovery.LeftVolume(e.FS, id); fault.KindOf(err) != fault.NotFound {
		return volume, err == nil, err
	}
	all, err := discovery.Volumes(e.FS)
	if err != nil {
		return 0, false, err
	}
	var damaged error // a volume that cannot be read can have the service
	for _, of := range all {
		v, err := discovery.LoadVolume(e.FS, of)
		if err != nil {
			damaged = err
		} else if slices.Contains(v.Objects(), id) || slices.Contains(v.Names, id) {
			return of, false, nil
		}
	}
	if volume, err = discovery.VolumeOf(e.FS, id); err == nil {
		return volume, false, nil
	}
	return 0, false, errors.Join(fault.New(fault.NotFound, "no volume in %s has a service %s", e.Path, id), damaged)
}

// remover removes one service.
type remover struct {
	e          *daemon.Env
	flags      *cfgFlags
	out        result
	volume, id cluster.ServiceID
	accept     int64 // so many objects may be lost; -1 = none, and the server must answer
	orphans    bool  // also delete objects without a name
}

func (r *remover) cancel(ctx context.Context) (err error) {
	if r.id.Type() == cluster.TypeName {
		err = discovery.KeepName(r.e.FS, r.volume, r.id)
	} else {
		err = r.keepObjects(ctx)
	}
	if err != nil {
		return err
	}
	return r.out.print(fields{"service": r.id, "removed": false}, "service %s stays in volume %s", r.id, r.volume)
}

func (r *remover) keepObjects(ctx context.Context) (err error) {
	t, err := r.topology()
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, t.Close()) }()
	return removal.Cancel(ctx, r.e.FS, t, r.id)
}

func (r *remover) topology() (*discovery.Topology, error) {
	v, err := discovery.LoadVolume(r.e.FS, r.volume)
	if err != nil {
		return nil, err
	}
	return r.e.Topology(v)
}

func (r *remover) remove(ctx context.Context, left bool) error {
	var p removal.Progress
	if !left {
		var err error
		if p, err = r.empty(ctx); err != nil {
			return err
		}
	}
	if err := r.leaveConfiguration(); err != nil {
		return fault.Wrap(fault.KindOf(err), err,
			"service %s has left its volume, but not the configuration; run the same command again", r.id)
	}
	profile, err := r.e.Config.LeaseProfile()
	if err != nil {
		return err
	}
	r.say("waiting until service %s has stopped, then deleting its files", r.id)
	stopping := removal.Stopping{Dead: 2 * profile.Wait(),
		Answers: func(ctx context.Context) bool { return answers(ctx, r.e, r.id) }}
	if err := r.checkOrphans(ctx, stopping); err != nil {
		return err
	}
	if err := removal.DeleteFiles(ctx, r.e.FS, r.volume, r.id, stopping); err != nil {
		return fault.Wrap(fault.KindOf(err), err,
			"service %s has left its volume, but its files are not deleted yet; run the same command again", r.id)
	}
	text := fmt.Sprintf("removed service %s", r.id)
	if r.id.Type() == cluster.TypeName { // restore --all needs every name server that had names then
		text += "; make new backups of the name servers now"
	}
	if p.Lost > 0 {
		text += fmt.Sprintf("\n%d objects are lost: their names stay until somebody deletes them", p.Lost)
	}
	return r.out.print(fields{"service": r.id, "removed": true, "moved": p.Moved, "bytes": p.Bytes, "lost": p.Lost},
		"%s", text)
}

// checkOrphans returns an error if the stopped server has objects without a name. Nobody else looks
// at them before they are deleted.
func (r *remover) checkOrphans(ctx context.Context, stopping removal.Stopping) error {
	const limit = 1_000_000
	if r.id.Type() == cluster.TypeName || r.orphans || removal.Deleting(r.e.FS, r.id) {
		return nil
	}
	if err := stopping.Await(ctx, r.e.FS, r.id); err != nil {
		return err
	}
	n, err := r.e.LeftObjects(ctx, r.id, limit)
	if err != nil {
		return fault.Wrap(fault.KindOf(err), err,
			"cannot find out whether service %s has objects without a name; to delete its files all the same, "+
				"add --delete-orphans", r.id)
	}
	if n > 0 {
		return fault.New(fault.Precondition, "service %s has left its volume, but has %d objects without a name "+
			"(at most %d are counted). They can be the last copies of objects whose names are lost. Its files stay "+
			"in %s/%s. To delete them, add --delete-orphans", r.id, n, limit, r.e.Path, discovery.ServiceDir(r.id))
	}
	return nil
}

func (r *remover) say(format string, args ...any) {
	plain.Printf(r.out.cmd.ErrOrStderr(), format+"\n", args...)
}

// empty moves what the service has to others, and removes it from its volume.
func (r *remover) empty(ctx context.Context) (p removal.Progress, err error) {
	if r.id.Type() == cluster.TypeName {
		return p, r.e.RemoveName(ctx, r.volume, r.id, progressOf(r.out))
	}
	t, err := r.topology()
	if err != nil {
		return p, err
	}
	defer func() { err = errors.Join(err, t.Close()) }()
	tell := daemon.WithoutRepeats(progressOf(r.out))
	p, err = removal.Server(ctx, removal.Options{FS: r.e.FS, Topology: t, Server: r.id, AcceptLoss: r.accept >= 0,
		MaxLoss: r.accept,
		Report:  func(p removal.Progress) { tell(progressText(p)) }})
	if fault.KindOf(err) == fault.Exists { // another command has done it
		return p, nil
	}
	printDamaged(r.out.cmd.ErrOrStderr(), p)
	return p, err
}

func movedText(p removal.Progress) string {
	return fmt.Sprintf("%d objects moved, %d MiB", p.Moved, p.Bytes>>20)
}

func progressText(p removal.Progress) string {
	text := fmt.Sprintf("%s, %d left", movedText(p), p.Left)
	if p.Lost > 0 {
		text += fmt.Sprintf("; %d cannot be read", p.Lost)
	}
	if p.Waiting != "" {
		text += "; " + p.Waiting
	}
	return text
}

func printDamaged(w io.Writer, p removal.Progress) {
	var text strings.Builder
	for _, d := range p.Examples {
		plain.Printf(&text, "cannot read %q in bucket %s: %.200s\n", d.Key, d.Bucket, d.Error)
	}
	if more := p.Lost - int64(len(p.Examples)); more > 0 {
		fmt.Fprintf(&text, "and %d more\n", more)
	}
	_, _ = io.WriteString(w, text.String())
}

// answers reports whether a service runs.
func answers(ctx context.Context, e *daemon.Env, id cluster.ServiceID) bool {
	if id.Type() == cluster.TypeName {
		c, err := e.DialName(ctx, id)
		return err == nil && c.Close() == nil
	}
	c, err := e.DialObject(ctx, id)
	return err == nil && c.Close() == nil
}

// leaveConfiguration removes the service from the configuration, if the cluster has one. The
// services of the volume are those of its descriptor. Others may change the list at the same time,
// from an older descriptor or state. So it looks again after each change.
func (r *remover) leaveConfiguration() error {
	if _, err := discovery.LoadConfiguration(r.e.FS); fault.KindOf(err) == fault.NotFound {
		return nil
	} else if err != nil {
		return err
	}
	s, err := r.flags.state()
	for err == nil {
		known, found := s.Volume(r.volume)
		if !found {
			return nil
		}
		v, verr := discovery.LoadVolume(r.e.FS, r.volume)
		if verr != nil {
			return verr
		}
		services := slices.Concat(v.Names, v.Objects())
		if slices.Equal(known.Services, services) {
			return nil
		}
		known.Services = services
		if _, err = r.flags.change(&configuration.Change{AddVolume: &known}); err == nil {
			s, err = r.flags.state()
		}
	}
	return err
}
