package ctl

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"ostor/backups"
	"ostor/daemon"
	"ostor/discovery"
	"ostor/internal/backup/backend"
	"ostor/internal/backup/names"
	"ostor/internal/backup/repository"
	"ostor/internal/cli"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
	"ostor/nameserver"
)

// backupDir returns the value of --backup-dir, or a usage error if it is not set.
func backupDir(c daemon.Config) (string, error) {
	if c.BackupDir == "" {
		return "", cli.Usage(fault.New(fault.Invalid, "name the directory of the backups with --backup-dir, or "+
			"with backup-dir in the configuration file"))
	}
	return c.BackupDir, nil
}

// backupAll makes a name backup of all name servers.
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
	if backend.IsURL(dir) {
		return cli.Usage(fault.New(fault.Invalid, "only backups with --contents can go to an S3 server"))
	}
	if err := refusePlainNames(cmd.Context(), e.Config, dir); err != nil {
		return err
	}
	keepSince, err := cli.ParseTime("backup-keep", e.Config.BackupKeep, time.Now())
	if err != nil {
		return err
	}
	const every = 0 // a name backup runs once, and has no interval
	rec := recorderOf(out, e.FS, e.Path, e.Config, every)
	return rec.Attempt(cmd.Context(), discovery.TaskNameBackup, func() error {
		r, err := names.BackupAll(cmd.Context(), e, names.BackupOptions{Dir: dir, KeepSince: keepSince,
			OnlyRunning: onlyRunning, Terminal: cmd.ErrOrStderr()})
		if err != nil {
			return err
		}
		// The warning is deferred so that it appears below the result.
		defer progressOf(out)(cli.Hint("warning: this is a name backup, which CANNOT bring a lost store back. " +
			"For that, run ostor backup DIR REPOSITORY"))
		return printRun(out, dir, &r)
	})
}

// printRun prints the result of a name backup. It returns an error if the backup is incomplete, or
// if a wrong clock has given it a wrong timestamp.
func printRun(out result, dir string, r *backups.Report) error {
	var problems []string
	failed := map[string]string{}
	for id, err := range r.Failed {
		failed[id.String()] = err.Error()
		problems = append(problems, fmt.Sprintf("name server %s: %v", id, err))
	}
	slices.Sort(problems)
	if len(problems) == 0 && r.Point.Volume == nil {
		// No name server has failed, and yet the backup does not cover the whole volume.
		problems = append(problems, "names were moved between name servers all the time: try again later")
	}
	info := newSnapshotInfo(&r.Point)
	err := out.print(fields{"backup": info, "failed": failed, "removed": r.Removed, "contents": false},
		"backup of %s in %s: %s, %s\n%s", info.Time, dir, info.files(), parse.ColumnSize.Format(info.Bytes),
		onlyNames+"\nit is not encrypted, and has the cluster key: protect the directory")
	if err == nil && len(problems) > 0 {
		err = fault.New(fault.Unavailable, "the backup is not complete: %s", strings.Join(problems, "; "))
	}
	if err == nil && r.Clock != nil {
		// Exit as for wrong usage, so that systemd does not retry the backup.
		err = cli.Usage(fmt.Errorf("the backup is complete, but its time is wrong: %w", r.Clock))
	}
	return err
}

// snapshotInfo is a snapshot or a name backup, as the commands show it.
type snapshotInfo struct {
	Time     string `json:"time"`
	Complete bool   `json:"complete"`           // true if restore --all can use it
	Newer    bool   `json:"newer,omitempty"`    // true if a newer ostor wrote the backup
	Contents bool   `json:"contents,omitempty"` // true for a snapshot, false for a name backup
	// Lost counts the objects that were saved without their contents, because the contents were
	// lost.
	Lost  int64      `json:"lost,omitempty"`
	Bytes int64      `json:"bytes"`
	Files []fileInfo `json:"name_servers"`
}

// fileInfo describes the file of one name server in a name backup.
type fileInfo struct {
	Service    cluster.ServiceID `json:"service"`
	Bytes      int64             `json:"bytes"`
	Everything bool              `json:"everything"` // false if the file has only the changes since a backup
	Error      string            `json:"error,omitempty"`
}

// newSnapshotInfo describes a name backup. It is complete if it has an intact file of each name
// server.
func newSnapshotInfo(p *backups.Point) snapshotInfo {
	info := snapshotInfo{Time: p.Time.Format(time.RFC3339), Complete: p.Volume != nil, Bytes: p.Bytes(),
		Newer: p.Newer != nil}
	for _, f := range p.Files {
		isFull := f.Base == nameserver.BackupID{} // the file builds on no earlier backup
		file := fileInfo{Service: f.Service, Bytes: f.Bytes, Everything: isFull}
		if f.Err != nil {
			file.Error = f.Err.Error()
			file.Everything = false
			info.Complete = false
		}
		info.Files = append(info.Files, file)
	}
	return info
}

// what returns the column CONTENT of backup --list for a snapshot or a name backup.
func (p *snapshotInfo) what() string {
	switch {
	case p.Newer:
		return fault.ErrNewer.Error()
	case p.Contents && !p.Complete:
		return "the whole store, DAMAGED"
	case p.Lost > 0:
		return "the whole store, without the contents of " + parse.FormatCount(int(p.Lost), "object")
	case p.Contents:
		return "the whole store, with contents"
	}
	return p.files() + " (only names, no contents)"
}

// files summarises the files of a name backup, for example as "3 name servers, changes".
func (p *snapshotInfo) files() string {
	// A file has either everything of its name server, or only the changes since an earlier backup.
	everything := 0
	damaged := 0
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
	if damaged > 0 {
		return text + fmt.Sprintf(", %d DAMAGED", damaged)
	}
	switch everything {
	case 0:
		text += ", changes"
	case len(p.Files):
		text += ", everything"
	default:
		text += fmt.Sprintf(", everything of %d, changes of the others", everything)
	}
	if !p.Complete {
		text += ", some are missing"
	}
	return text
}

// listBackups runs backup --list. It prints the name backups in --backup-dir, and then the
// snapshots.
func listBackups(c daemon.Config, out result) error {
	dir, err := backupDir(c)
	if err != nil {
		return err
	}
	// The list has the name backups, which only a local directory can hold, and then the snapshots
	// of the repository.
	snapshots := []snapshotInfo{}
	if !backend.IsURL(dir) {
		d, err := backups.Open(dir)
		if err != nil {
			return err
		}
		for _, p := range d.Survey() {
			snapshots = append(snapshots, newSnapshotInfo(&p))
		}
	}
	if mayHaveContents(out.cmd, dir) {
		whole, err := listWhole(out.cmd, c)
		if err != nil && !errors.Is(err, repository.ErrNone) {
			return err
		}
		snapshots = append(snapshots, whole...)
	}
	if len(snapshots) == 0 {
		unused, cause := whyNoBackups(out.cmd.Context(), c)
		if !unused || !*out.asJSON {
			return cause
		}
		// With --json an unused directory is no error, because scripts also ask for the list before
		// the first backup.
		progressOf(out)(escape.Sprintf("warning: %v", cause))
	}
	var text bytes.Buffer
	t := tabwriter.NewWriter(&text, 0, 8, 2, ' ', 0)
	_, _ = fmt.Fprintln(t, "TIME\tSIZE\tCONTENT")
	for _, p := range snapshots {
		_, _ = fmt.Fprintf(t, "%s\t%s\t%s\n", p.Time, parse.ColumnSize.Format(p.Bytes), p.what())
	}
	_ = t.Flush()
	return out.print(fields{"backups": snapshots}, "%s", text.String())
}

// listWhole returns the snapshots of a repository. The size of a snapshot is the number of bytes
// that it has added to the repository.
func listWhole(cmd *cobra.Command, c daemon.Config) ([]snapshotInfo, error) {
	repo, err := openRepository(cmd, c)
	if err != nil {
		return nil, err
	}
	names := repo.Snapshots()
	snapshots := make([]snapshotInfo, len(names))
	return snapshots, repo.EachSnapshot(cmd.Context(), names, func(i int, p *repository.Snapshot) error {
		// p is nil if the snapshot is damaged.
		snapshots[i] = snapshotInfo{Time: names[i].String(), Contents: true, Complete: p != nil, Files: []fileInfo{}}
		if p != nil {
			snapshots[i].Bytes = p.Written
			snapshots[i].Lost = p.Lost
		}
		return nil
	})
}
