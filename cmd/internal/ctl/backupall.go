package ctl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"ostor/backups"
	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/command"
	"ostor/internal/fault"
	"ostor/internal/logkey"
	"ostor/internal/plain"
	"ostor/internal/progress"
	"ostor/internal/typed"
	"ostor/nameserver"
	"ostor/nameserver/namerpc"
)

// backupDir returns --backup-dir.
func backupDir(c daemon.Config) (string, error) {
	if c.BackupDir == "" {
		return "", command.Usage(fault.New(fault.Invalid, "name the directory of the backups with --backup-dir, or "+
			"with backup-dir in the configuration file"))
	}
	return c.BackupDir, nil
}

// backupAll makes a point in time.
func backupAll(cmd *cobra.Command, args []string, settings func() (daemon.Config, error), out result,
	onlyRunning bool) error {
	e, err := openEnv(cmd, args, settings)
	if err != nil {
		return err
	}
	dir, err := backupDir(e.Config)
	if err != nil {
		return err
	}
	if isBelow(dir, e.Path) {
		return fault.New(fault.Invalid, "%s is in the ostor directory: use another file system, so that an accident "+
			"does not take both", dir)
	}
	empty, err := backups.IsEmpty(dir)
	if err != nil {
		return err
	}
	if empty {
		if err := daemon.CheckBackupDir(e.Config, dir); err != nil {
			return err
		}
	}
	keepSince, err := command.ParseTime("backup-keep", e.Config.BackupKeep, time.Now())
	if err != nil {
		return err
	}
	v, err := daemon.FindVolume(e.FS, e.Config.Volume)
	if err != nil {
		return err
	}
	keys, err := daemon.KeyFiles(e.FS, e.Config)
	if err != nil {
		return err
	}
	names, err := findNames(cmd.Context(), e, v.Names)
	if err != nil {
		return err
	}
	defer names.close()
	if len(names.running) == 0 && onlyRunning {
		return fault.New(fault.Unavailable, "no name server answers: is ostor running?")
	}
	bar := progress.Start(cmd.ErrOrStderr(), fmt.Sprintf("backing up %d name servers", len(v.Names)), progress.Bytes)
	r, err := backups.Run(cmd.Context(), dir, backups.Source{
		Volume: func() (discovery.Volume, error) { return discovery.LoadVolume(e.FS, v.ID) },
		Backup: names.backup, Keys: keys,
	}, keepSince, func(n int) { bar.Add(int64(n)) })
	bar.Finish()
	if err != nil {
		return err
	}
	if err := daemon.RememberBackupDir(e.Config, dir); err != nil {
		e.Log.Warn("cannot note the directory of the backups; a missing mount will go unnoticed", logkey.Error, err)
	}
	return printRun(out, dir, &r)
}

// isBelow reports whether a directory is in another one.
func isBelow(dir, parent string) bool {
	dir, err := filepath.Abs(dir)
	parent, perr := filepath.Abs(parent)
	return err == nil && perr == nil && strings.HasPrefix(dir+"/", parent+"/")
}

func printRun(out result, dir string, r *backups.Report) error {
	var problems []string
	failed := map[string]string{}
	for id, err := range r.Failed {
		failed[id.String()] = err.Error()
		problems = append(problems, fmt.Sprintf("name server %s: %v", id, err))
	}
	slices.Sort(problems)
	if len(problems) == 0 && r.Point.Volume == nil {
		problems = append(problems, "names were moved between name servers all the time: try again later")
	}
	p := newPointInfo(&r.Point)
	err := out.print(fields{"backup": p, "failed": failed, "removed": r.Removed, "contents": false},
		"backup of %s in %s: %s, %s\n%s", p.Time, dir, p.what(), typed.ColumnSize.Format(p.Bytes), onlyNames)
	if err == nil && len(problems) > 0 {
		err = fault.New(fault.Unavailable, "the backup is not complete: %s", strings.Join(problems, "; "))
	}
	if err == nil && r.Clock != nil { // a timer must not try again
		err = command.Usage(fmt.Errorf("the backup is complete, but its time is wrong: %w", r.Clock))
	}
	return err
}

// nameServers are the name servers of a volume: all connections to those that run.
type nameServers struct {
	env     *daemon.Env
	running map[cluster.ServiceID]*namerpc.Client
	opened  chan struct{} // a token for each stopped one that is open
}

// openAtOnce is how many stopped name servers a command opens at the same time.
const openAtOnce = 4

func findNames(ctx context.Context, e *daemon.Env, ids []cluster.ServiceID) (*nameServers, error) {
	n := &nameServers{env: e, running: make(map[cluster.ServiceID]*namerpc.Client),
		opened: make(chan struct{}, openAtOnce)}
	type found struct {
		id  cluster.ServiceID
		c   *namerpc.Client
		ok  bool
		err error
	}
	results := make(chan found)
	for _, id := range ids {
		go func() { // ends with findTimeout
			c, ok, err := findRunning(ctx, e.DialName, id)
			results <- found{id, c, ok, err}
		}()
	}
	var errs []error
	for range ids {
		f := <-results
		if f.ok {
			n.running[f.id] = f.c
		}
		errs = append(errs, f.err)
	}
	if err := errors.Join(errs...); err != nil {
		n.close()
		return nil, err
	}
	return n, nil
}

func (n *nameServers) close() {
	for _, c := range n.running {
		_ = c.Close()
	}
}

// backup asks a running name server, or opens a stopped one. While others run, a name server that
// does not answer will probably start again soon. It could not start while its files are open, so
// they are left alone.
func (n *nameServers) backup(ctx context.Context, id cluster.ServiceID, base nameserver.BackupID, w io.Writer) error {
	if c := n.running[id]; c != nil {
		return c.BackupSince(ctx, base, w)
	}
	if len(n.running) > 0 {
		return fault.New(fault.Unavailable, "it does not answer, but others do")
	}
	n.opened <- struct{}{}
	defer func() { <-n.opened }()
	return n.env.WithName(ctx, id, func(s *nameserver.Server) error {
		_, err := s.BackupSince(ctx, id, base, w)
		return err
	})
}

// pointInfo is a point in time as the commands show it.
type pointInfo struct {
	Time     string     `json:"time"`
	Complete bool       `json:"complete"`        // restore --all can use it
	Newer    bool       `json:"newer,omitempty"` // a newer ostor wrote it
	Bytes    int64      `json:"bytes"`
	Files    []fileInfo `json:"name_servers"`
}

type fileInfo struct {
	Service    cluster.ServiceID `json:"service"`
	Bytes      int64             `json:"bytes"`
	Everything bool              `json:"everything"` // all names; otherwise the changes since an earlier backup
	Error      string            `json:"error,omitempty"`
}

func newPointInfo(p *backups.Point) pointInfo {
	info := pointInfo{Time: p.Time.Format(time.RFC3339), Complete: p.Volume != nil, Bytes: p.Bytes(),
		Newer: p.Newer != nil}
	for _, f := range p.Files {
		i := fileInfo{Service: f.Service, Bytes: f.Bytes, Everything: f.Base == nameserver.BackupID{}}
		if f.Err != nil {
			i.Error, i.Everything = f.Err.Error(), false
		}
		info.Files = append(info.Files, i)
	}
	return info
}

// what describes the files of a point in time.
func (p *pointInfo) what() string {
	if p.Newer {
		return fault.ErrNewer.Error()
	}
	everything, damaged := 0, 0
	for _, f := range p.Files {
		if f.Everything {
			everything++
		}
		if f.Error != "" {
			damaged++
		}
	}
	text := fmt.Sprintf("%d name servers", len(p.Files))
	if len(p.Files) == 1 {
		text = "1 name server"
	}
	switch everything {
	case 0:
		text += ", changes"
	case len(p.Files):
		text += ", everything"
	default:
		text += fmt.Sprintf(", everything of %d, changes of the others", everything)
	}
	if damaged > 0 {
		text += fmt.Sprintf(", %d DAMAGED", damaged)
	} else if !p.Complete {
		text += ", some are missing"
	}
	return text
}

func listBackups(settings func() (daemon.Config, error), out result) error {
	c, err := settings()
	if err != nil {
		return err
	}
	dir, err := backupDir(c)
	if err != nil {
		return err
	}
	d, err := backups.Open(dir)
	if err != nil {
		return err
	}
	points := []pointInfo{}
	var text bytes.Buffer
	t := tabwriter.NewWriter(&text, 0, 8, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "TIME\tSIZE\tCONTENT")
	for i := range d.Points() {
		p := newPointInfo(&d.Points()[i])
		points = append(points, p)
		_, _ = fmt.Fprintf(t, "%s\t%s\t%s\n", p.Time, typed.ColumnSize.Format(p.Bytes), p.what())
	}
	_ = t.Flush()
	return out.print(fields{"backups": points}, "%s", text.String())
}

// restoreAll restores all name servers, or that of --service, to a point in time.
func restoreAll(cmd *cobra.Command, args []string, settings func() (daemon.Config, error), out result, all bool,
	at string) error {
	ctx := cmd.Context()
	e, err := openEnv(cmd, args, settings)
	if err != nil {
		return err
	}
	if !all && e.Config.Service == "" {
		return command.Usage(fault.New(fault.Invalid, "restore all name servers with --all, or one with --service"))
	}
	dir, err := backupDir(e.Config)
	if err != nil {
		return err
	}
	now := time.Now()
	limit, err := command.ParseTime("at", at, now)
	if err != nil {
		return err
	}
	if at == "" {
		limit = now.AddDate(100, 0, 0) // clocks of hosts differ
	}
	release, err := backups.Hold(dir)
	if err != nil {
		return err
	}
	defer release()
	d, err := backups.Open(dir)
	if err != nil {
		return err
	}
	r := restorer{env: e, dir: d, bar: progress.Start(cmd.ErrOrStderr(), "verifying the backup", progress.Bytes)}
	defer r.bar.Finish()
	if all {
		err = r.planAll(limit)
	} else {
		err = r.planOne(ctx, limit)
	}
	if err == nil {
		err = r.run(ctx)
	}
	r.bar.Finish()
	if err != nil {
		return err
	}
	which := "all name servers are"
	confirm := "The space of deleted and orphaned objects is not freed until you confirm the names:\n" +
		"  ostor-ctl confirm-names " + plain.Word(e.Path)
	if !all {
		which = "name server " + r.states[0].id.String() + " is"
		confirm = movedSince(r.states[0].state) + unconfirmed(e, r.states[0].id)
	}
	facts := fields{"time": r.time, "services": len(r.states), "entries": r.entries, "bytes": r.bytes}
	next := findMoved(cmd, e, r.states[0].id, facts)
	err = out.print(facts, "%s as of %s: %d entries, %d bytes\n%s\n%s", which, r.time.Format(time.RFC3339),
		r.entries, r.bytes, next, confirm)
	return cmp.Or(err, checkRestoredSlots(e, r.lacks))
}

// restorer returns name servers to a point in time.
type restorer struct {
	env *daemon.Env
	dir *backups.Dir
	bar *progress.Bar

	time   time.Time
	volume *discovery.Volume // the descriptor of that time; nil: it stays
	states []restored
	one    cluster.ServiceID // 0: all

	entries, bytes int64
	lacks          map[cluster.ServiceID]cluster.SlotSet
}

// restored is a name server that will be restored.
type restored struct {
	id    cluster.ServiceID
	state *backups.State // nil: it was added later, and will be empty
}

func (r *restorer) planAll(at time.Time) error {
	v, err := daemon.FindVolume(r.env.FS, r.env.Config.Volume)
	if err != nil {
		return err
	}
	p, states, err := r.dir.AllIn(&v, at)
	if err != nil {
		return err
	}
	if p.Volume.ID != v.ID {
		return fault.New(fault.Invalid, "the backups are of volume %s, not of %s", p.Volume.ID, v.ID)
	}
	r.time, r.volume = p.Time, p.Volume
	for i := range states {
		if id := p.Files[i].Service; slices.Contains(v.Names, id) { // else it was removed: see AllIn
			r.states = append(r.states, restored{id, &states[i]})
		}
	}
	for _, id := range v.Names {
		if !slices.Contains(p.Volume.Names, id) {
			r.states = append(r.states, restored{id: id})
		}
	}
	return nil
}

func (r *restorer) planOne(ctx context.Context, at time.Time) error {
	id, err := config.ParseService(r.env.Config.Service, cluster.TypeName)
	if err != nil {
		return err
	}
	if err := discovery.CheckRestoredOf(r.env.FS, id); err != nil {
		return err
	}
	v, err := volumeOfService(r.env, id)
	if err != nil {
		return err
	}
	s, err := r.dir.OneIn(ctx, &v, id, at)
	r.time, r.one, r.states = s.Time, id, []restored{{id, &s}}
	return err
}

// run verifies everything first. Then it changes the name servers.
func (r *restorer) run(ctx context.Context) error {
	total := int64(0)
	for _, s := range r.states {
		if s.state != nil {
			total += 3 * s.state.Bytes // read here, and twice by nameserver.Restore
		}
	}
	r.bar.SetTotal(total, true)
	if err := r.checkStopped(ctx); err != nil {
		return err
	}
	headers := make([]nameserver.BackupHeader, len(r.states))
	for i, s := range r.states {
		if err := checkReplaceable(ctx, r.env, s.id); err != nil {
			return err
		}
		if s.state == nil {
			continue
		}
		var err error
		if headers[i], err = r.dir.Verify(ctx, s.state, r.one, r.read); err != nil {
			return err
		}
	}
	if r.volume == nil {
		return r.restore(ctx, headers)
	}
	return r.exclusively(ctx, func() error { return r.restore(ctx, headers) })
}

// checkStopped returns fault.Busy when one of the name servers answers.
func (r *restorer) checkStopped(ctx context.Context) error {
	ids := make([]cluster.ServiceID, len(r.states))
	for i, s := range r.states {
		ids[i] = s.id
	}
	names, err := findNames(ctx, r.env, ids)
	if err != nil {
		return err
	}
	names.close()
	if len(names.running) > 0 {
		return fault.New(fault.Busy, "%d name servers still run: stop ostor on all hosts first", len(names.running))
	}
	return nil
}

// exclusively calls restore while no service of the volume can start. If restore does not succeed,
// that stays so until another run does: the name servers have names of different times.
func (r *restorer) exclusively(ctx context.Context, restore func() error) error {
	id := r.volume.ID
	unfinished := discovery.CheckRestored(r.env.FS, id)
	if unfinished != nil && !errors.Is(unfinished, fault.Precondition) {
		return unfinished
	}
	if err := discovery.BeginRestore(r.env.FS, id, r.time); err != nil {
		return err
	}
	if err := r.checkStopped(ctx); err != nil { // a service can have started while the backup was verified
		if unfinished == nil {
			err = errors.Join(err, discovery.EndRestore(r.env.FS, id))
		}
		return err
	}
	r.env.Restores = true
	defer func() { r.env.Restores = false }()
	if err := restore(); err != nil {
		return fmt.Errorf("%w. The restore is not finished, and no service starts before: remove the cause, and run "+
			"the same command again", err)
	}
	return endRestore(r.env, id)
}

// endRestore lets the services of a volume start with names of an earlier time.
func endRestore(e *daemon.Env, volume cluster.ServiceID) error {
	v, err := discovery.LoadVolume(e.FS, volume)
	if err != nil {
		return err
	}
	for _, id := range v.Names {
		if err := e.MarkRestored(id); err != nil {
			return err
		}
	}
	return discovery.EndRestore(e.FS, volume)
}

// restore changes one name server after the other. Each one also gets the slots back that it had.
// So each name stays reachable at any time, as long as a name server has it.
func (r *restorer) restore(ctx context.Context, headers []nameserver.BackupHeader) error {
	r.lacks = make(map[cluster.ServiceID]cluster.SlotSet)
	for i, s := range r.states {
		r.bar.Title("restoring name server " + s.id.String())
		moved := &nameserver.MovedSlots{}
		if s.state != nil {
			moved = &s.state.Moved
		}
		report, err := restore(ctx, r.env, s.id, headers[i], moved, func() (io.ReadCloser, error) {
			if s.state != nil {
				return s.state.Open(r.read)
			}
			b, err := nameserver.EmptyBackup(s.id, r.time)
			return io.NopCloser(bytes.NewReader(b)), err
		})
		if err == nil && r.volume != nil && s.state != nil {
			err = discovery.RestoreSlots(r.env.FS, r.volume, s.id)
		}
		if err != nil {
			return fault.Wrap(cmp.Or(fault.KindOf(err), fault.Unavailable), err, "restore name server %s", s.id)
		}
		r.entries, r.bytes = r.entries+report.Entries, r.bytes+report.Bytes
		r.lacks[s.id] = report.Lacks
	}
	return nil
}

func (r *restorer) read(n int) { r.bar.Add(int64(n)) }
