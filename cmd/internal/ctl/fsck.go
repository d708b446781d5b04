package ctl

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"ostor/cmd/internal/config"
	"ostor/daemon"
	"ostor/fsck"
	"ostor/internal/backup"
	"ostor/internal/cli"
	"ostor/internal/cli/progress"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/repair"
	"ostor/internal/text/escape"
	"ostor/objserver"
)

func fsckCommand() *cobra.Command {
	var o fsck.Options
	var serversToRebuild []string
	var asJSON bool
	var online onlineFlags
	cmd := &cobra.Command{
		Use:   "fsck [DIR]",
		Short: "verify a running or stopped volume, and repair a stopped one",
		Long: `fsck checks that the services of a volume agree with each other, and prints one line for each
problem. The store is in DIR (or OSTOR_MOUNT). fsck verifies that

- each used block belongs to one object, and the bitmaps of the regions match the object trees;
- the tables of the name servers match each other;
- each name has its bytes, of the right size;
- no object older than --orphan-age is without a name.

If the volume is running, fsck lets its servers do the reading, and changes nothing. While clients
send requests, it works for only --share percent of the time. It waits for a server that restarts or
moves to another host. If fsck is interrupted, run the same command on the same host to continue.

--repair, --rebuild and --takeover need a stopped volume.

--repair corrects wrong bitmaps, and moves objects without a name to the trash, where they stay for
a week (see ostor ctl trash). It never removes a name. In two cases it leaves objects without a name
alone, because their names may still return:

- More than ten objects, and more than a tenth of the volume, have no name. A name server has then
  probably lost names. If you are sure that the objects are garbage, add --believe-orphans.
- The objects could belong to names that a name server lacks after a restore or a loss. See
  ostor ctl confirm-names.

--repair also restores damaged or lost objects from the snapshots in --backup-dir. Add --payloads to
find damage in objects that nobody has read yet. If no snapshot has an object, delete the object or
upload it again.

After a restore, a name may point to a place from which ostor has since moved the object. --repair
and --rebuild point such names to the new place. Each check of a stopped volume also updates the
list of lost objects that ostor status shows.

--rebuild makes a new object tree from the headers of the blocks, for each object server

- whose log, tree or manifest is lost or damaged;
- that lacks the bytes of a name, for example after the restore of an old backup. The freed blocks
  may still have them;
- that --object-server names.

A rebuild needs complete name servers, because their names decide which objects it recovers. It
reads and verifies the contents of every object, and prints the bucket and key of each incomplete
object. It writes only new files, which all become valid at its end. If a rebuild is interrupted,
run it again, because the service does not start until the rebuild has finished.

With --service, fsck checks only the files and tables of one service, and not whether names and
objects match. That service may keep running. It then reads its files in the background, on one
processor.

Exit codes: 0 no problems, or all were repaired or rebuilt; 1 problems remain, or the check
failed; 2 wrong usage.`,
		Example: `  ostor fsck /mnt/cluster/ostor
  ostor fsck /mnt/cluster/ostor --payloads
  ostor fsck /mnt/cluster/ostor --running --share 50
  ostor fsck /mnt/cluster/ostor --service 0800000000000000
  ostor fsck /mnt/cluster/ostor --repair
  ostor fsck /mnt/cluster/ostor --payloads --repair --backup-dir /backup/ostor
  ostor fsck /mnt/cluster/ostor --rebuild
  ostor fsck /mnt/cluster/ostor --rebuild --object-server 1000000000000003 --json`,
		Args: cobra.MaximumNArgs(1),
	}
	settings := config.Add(cmd, "local-dir", "run-dir", "profile", "takeover", "volume", "log", "log-json",
		"service", "tls-cert", "tls-key", "tls-ca", "backup-dir", "backup-key-file", "backup-profile", "backup-rate")
	f := cmd.Flags()
	f.BoolVar(&o.Payloads, "payloads", false, "also read and verify every byte of every object")
	f.BoolVar(&o.Repair, "repair", false,
		"repair bitmaps and damaged objects, and move objects without a name to the trash")
	f.BoolVar(&o.BelieveOrphans, "believe-orphans", false,
		"with --repair: move objects without a name to the trash, even if there are many")
	f.BoolVar(&o.Rebuild, "rebuild", false,
		"make new object trees for object servers that cannot be opened, or lack bytes of names")
	f.StringSliceVar(&serversToRebuild, "object-server", nil,
		"with --rebuild: rebuild the object server `ID` even if it can be opened; may be repeated")
	f.BoolVar(&o.SkipUnreadable, "skip-unreadable", false,
		"with --rebuild: leave out objects with blocks that the file system cannot read")
	f.IntVar(&online.share, "share", fsck.DefaultShare,
		"on a running volume: work for this `PERCENT` of the time while clients send requests")
	f.BoolVar(&online.restart, "restart", false, "on a running volume: begin anew, even if a check was interrupted")
	f.BoolVar(&online.only, "running", false,
		"fail if the volume is stopped, so that the check never keeps a service from starting")
	f.BoolVar(&asJSON, "json", false, "print one JSON object a line")
	f.DurationVar(&o.OrphanAge, "orphan-age", 48*time.Hour,
		"ignore younger objects without a name: their upload may still run")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		hasRebuildFlags := len(serversToRebuild) > 0 || o.SkipUnreadable
		if hasRebuildFlags && !o.Rebuild {
			return cli.Usage(fault.New(fault.Invalid, "--object-server and --skip-unreadable need --rebuild"))
		}
		for _, text := range serversToRebuild {
			id, err := config.ParseService(text, cluster.TypeObject)
			if err != nil {
				return err
			}
			o.Only = append(o.Only, id)
		}
		if o.OrphanAge <= 0 {
			return cli.Usage(fault.New(fault.Invalid, "--orphan-age is %s: want more than 0", o.OrphanAge))
		}
		// Refuse --repair, --rebuild and --takeover together with --running.
		err = needs(cmd, "a stopped volume: leave out --running", !online.only, "repair", "rebuild", "takeover")
		if err != nil {
			return err
		}
		if online.share < 1 || online.share > 100 {
			return cli.Usage(fault.New(fault.Invalid, "--share is %d: want 1 to 100", online.share))
		}
		e, err := openEnv(cmd, args, settings)
		if err != nil {
			return err
		}
		// Add advice to an error about the permissions of files.
		defer func() { err = explainOwner(err, e.Config, args) }()
		limitMemory()

		// Without --service, check the whole volume. WithRescued adds advice if ostor has saved a
		// copy of a damaged file. With --json, printNewer reports data that a newer ostor wrote.
		if e.Config.Service == "" {
			err := runFsck(cmd, e, o, online, asJSON)
			return printNewer(cmd.OutOrStdout(), asJSON, daemon.WithRescued(err, e.Path))
		}
		// Check one service, and refuse the flags that apply only to a whole volume.
		const isWholeVolume = false
		err = needs(cmd, "the whole volume: leave out --service", isWholeVolume, "share", "restart", "running")
		if err != nil {
			return err
		}
		if o.Payloads || o.Repair || o.Rebuild {
			return cli.Usage(fault.New(fault.Invalid, "--payloads, --repair and --rebuild need the whole volume: "+
				"leave out --service"))
		}
		return printNewer(cmd.OutOrStdout(), asJSON, checkService(cmd, e, asJSON))
	}
	return cmd
}

// runFsck checks a whole volume. It lets the servers do the check if they run, and otherwise opens
// their files itself.
func runFsck(cmd *cobra.Command, e *daemon.Env, o fsck.Options, online onlineFlags, asJSON bool) error {
	v, err := daemon.FindVolume(e.FS, e.Config.Volume)
	if err != nil {
		return err
	}
	o.Volume = v

	// With --takeover, open the servers' files without asking whether the servers run. But the flag
	// --running, which is online.only, forbids opening the files.
	if e.Config.Takeover && !online.only {
		return checkStopped(cmd, e, o, asJSON)
	}
	running, askErr := repair.IsRunning(cmd.Context(), e, v)
	switch {
	case running && !o.Repair && !o.Rebuild:
		return checkRunning(cmd, e, o, online, asJSON)
	case running:
		return fault.New(fault.Exists, "volume %s is running, and --repair and --rebuild need a stopped volume: "+
			"stop ostor on all hosts, or check without these flags", v.ID)
	case online.only && askErr != nil:
		return askErr
	case online.only:
		return fault.New(fault.Unavailable, "no server of volume %s answers: is ostor running?", v.ID)
	}

	// No server has answered, so check the files. If they are in use, a server that could not be
	// asked may be running after all. Then also show why it could not be asked.
	err = checkStopped(cmd, e, o, asJSON)
	mayBeInUse := errors.Is(err, fault.Exists) || errors.Is(err, fault.Unavailable)
	if askErr != nil && mayBeInUse {
		return fmt.Errorf("%w\nIf the volume is running: %w", err, askErr)
	}
	return err
}

// checkStopped checks a stopped volume by opening the files of its servers, and repairs it if o
// says so. It prints each problem and a summary.
func checkStopped(cmd *cobra.Command, e *daemon.Env, o fsck.Options, asJSON bool) error {
	v := o.Volume
	bar := progress.Start(cmd.ErrOrStderr(), "starting", progress.Bytes)
	defer bar.Finish()
	if profile, err := e.Config.LeaseProfile(); err == nil && e.Config.Takeover {
		_, _ = fmt.Fprintf(bar.Above(cmd.ErrOrStderr()), "waiting up to %v until the former owners of %d services can "+
			"no longer reply\n", profile.Wait().Round(time.Second), len(v.Objects())+len(v.Names))
	}
	out := printer(bar.Above(cmd.OutOrStdout()), asJSON)
	o.Rebuilt = out.rebuilt
	// Repairs may read the backups at full speed, because a stopped volume has no clients.
	e.Config.BackupRate = cmp.Or(e.Config.BackupRate, "unlimited")
	e.Backups = backup.NewFinder(e)
	s, err := repair.CheckVolume(cmd.Context(), e, o, bar, out.problem)
	if s != nil {
		out.summary(v.ID, *s)
	}
	return err
}

// checkService checks the files and tables of the service that --service names. The service may be
// running or stopped.
func checkService(cmd *cobra.Command, e *daemon.Env, asJSON bool) error {
	n, err := cluster.ParseID(e.Config.Service)
	if err != nil {
		return cli.Usage(err)
	}
	id := cluster.ServiceID(n)
	if t := id.Type(); t != cluster.TypeName && t != cluster.TypeObject {
		return cli.Usage(fault.New(fault.Invalid, "service %s is not a name server or an object server", id))
	}
	problems, running, err := repair.CheckService(cmd.Context(), e, id)
	if err != nil {
		return err
	}
	out := printer(cmd.OutOrStdout(), asJSON)
	for _, p := range problems {
		out.problem(fsck.Problem{Service: id, Err: errors.New(p)})
	}
	out.service(id, stateText(running), len(problems))
	if len(problems) > 0 {
		return fault.New(fault.Corrupt, "%d problems remain", len(problems))
	}
	return nil
}

// fsckPrinter prints problems as text or JSON.
type fsckPrinter struct {
	w    io.Writer
	json *json.Encoder // nil if the output is text
}

// printer returns an fsckPrinter that writes to w.
func printer(w io.Writer, asJSON bool) *fsckPrinter {
	p := &fsckPrinter{w: w}
	if asJSON {
		p.json = json.NewEncoder(w)
		p.json.SetEscapeHTML(false)
	}
	return p
}

// problem prints a problem that fsck has found or repaired.
func (p *fsckPrinter) problem(x fsck.Problem) {
	what := "problem"
	if x.Repaired {
		what = "repaired"
	}
	if p.json != nil {
		_ = p.json.Encode(map[string]any{"kind": what, "service": x.Service.String(), "error": x.Err.Error()})
		return
	}
	escape.Printf(p.w, "%s\t%s\t%v\n", what, x.Service, x.Err)
}

// rebuilt prints the report of the rebuild of the object server id.
func (p *fsckPrinter) rebuilt(id cluster.ServiceID, r objserver.RebuildReport) {
	if p.json != nil {
		_ = p.json.Encode(map[string]any{"kind": "rebuilt", "service": id.String(), "pool_files": r.Files,
			"headers": r.Headers, "objects": r.Objects, "bytes": r.Bytes, "from_log": r.Logged,
			"lost": len(r.Lost), "conflicts": r.Conflicts, "unfinished": r.Unfinished, "unnamed_headers": r.Unnamed,
			"spare_headers": r.Spare, "damaged_headers": len(r.Damaged), "unreadable_records": r.Unreadable,
			"kept": r.Kept})
	} else {
		_, _ = fmt.Fprintf(p.w, "rebuilt\t%s\t%d objects of %d bytes, %d of them from the log; %d lost, %d of them "+
			"with two contents; %d unfinished uploads; %d blocks in %d files, %d of them of objects without a name, "+
			"%d spare\n",
			id, r.Objects, r.Bytes, r.Logged, len(r.Lost), r.Conflicts, r.Unfinished, r.Headers, r.Files, r.Unnamed,
			r.Spare)
		if r.Kept {
			_, _ = fmt.Fprintf(p.w, "kept\t%s\tall old files, because another rebuild may find more in them; "+
				"remove them with %s accept-loss --service %s\n", id, cli.Hint("ostor ctl"), id)
		}
		if r.Unreadable > 0 {
			_, _ = fmt.Fprintf(p.w, "damaged\t%s\t%d records, pages or files of the old log and tree cannot be read\n",
				id, r.Unreadable)
		}
	}
	for _, err := range r.Damaged {
		if p.json != nil {
			_ = p.json.Encode(map[string]any{"kind": "damaged", "service": id.String(), "error": err.Error()})
			continue
		}
		escape.Printf(p.w, "damaged\t%s\t%v\n", id, err)
	}
}

// service prints the summary of the check of a single service. state says whether the service is
// running or stopped.
func (p *fsckPrinter) service(id cluster.ServiceID, state string, problems int) {
	if p.json != nil {
		_ = p.json.Encode(map[string]any{"kind": "summary", "service": id.String(), "state": state,
			"problems": problems})
		return
	}
	_, _ = fmt.Fprintf(p.w, "the %s service %s: %d problems\n", state, id, problems)
}

// summary prints the last line of the check of a whole volume.
func (p *fsckPrinter) summary(volume cluster.ServiceID, s fsck.Summary) {
	if p.json != nil {
		// orphans_freed repeats orphans_trashed under the name that it had in release 0.1.0.
		_ = p.json.Encode(map[string]any{"kind": "summary", "volume": volume.String(), "services": s.Services,
			"links": s.Links, "objects": s.Objects, "trash": s.Trash, "orphans_trashed": s.Orphans.Trashed,
			"orphans_freed": s.Orphans.Trashed, "problems": s.Problems, "repaired": s.Repaired})
		return
	}
	_, _ = fmt.Fprintf(p.w, "volume %s: %d services, %d names with bytes, %d objects, %d in the trash: "+
		"%d problems, %d repaired\n",
		volume, s.Services, s.Links, s.Objects, s.Trash, s.Problems, s.Repaired)
}

// printNewer writes a line of JSON if, with --json, a check has failed on data that a newer ostor
// wrote. Scripts can then tell that case from other failures. It returns err unchanged.
func printNewer(w io.Writer, asJSON bool, err error) error {
	if asJSON && fault.IsNewer(err) {
		_ = json.NewEncoder(w).Encode(map[string]string{"kind": "newer", "error": err.Error()})
	}
	return err
}
