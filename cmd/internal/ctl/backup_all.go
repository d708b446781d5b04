package ctl

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"ostor/backups"
	"ostor/daemon"
	"ostor/internal/cluster"
	"ostor/internal/command"
	"ostor/internal/fault"
	"ostor/internal/restore"
	"ostor/internal/typed"
	"ostor/nameserver"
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
	keepSince, err := command.ParseTime("backup-keep", e.Config.BackupKeep, time.Now())
	if err != nil {
		return err
	}
	r, err := restore.BackupAll(cmd.Context(), e, restore.BackupOptions{Dir: dir, KeepSince: keepSince,
		OnlyRunning: onlyRunning, Terminal: cmd.ErrOrStderr()})
	if err != nil {
		return err
	}
	return printRun(out, dir, &r)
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
