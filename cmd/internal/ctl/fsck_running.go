package ctl

import (
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/fsck"
	"ostor/internal/cli/progress"
	"ostor/internal/ops/repair"
	"ostor/internal/text/escape"
)

// onlineFlags are the flags of fsck for a running volume.
type onlineFlags struct {
	share   int  // --share: the check works for this percentage of the time, and else pauses
	restart bool // --restart: do not continue an interrupted check
	only    bool // --running: never open the files of a stopped volume
}

// checkRunning lets the servers of a running volume check it. It prints each problem and a summary.
func checkRunning(cmd *cobra.Command, e *daemon.Env, o fsck.Options, flags onlineFlags, asJSON bool) error {
	p := &fsckProgress{w: cmd.ErrOrStderr(), bar: progress.Start(cmd.ErrOrStderr(), "starting", progress.Items)}
	online := fsck.OnlineOptions{Volume: o.Volume.ID, Payloads: o.Payloads, OrphanAge: o.OrphanAge, Share: flags.share,
		Progress: p.show}
	s, err := repair.CheckRunning(cmd.Context(), e, online, flags.restart, p.note, func(x fsck.Problem) {
		printer(p.bar.Above(cmd.OutOrStdout()), asJSON).problem(x)
	})
	p.bar.Finish()
	if s != nil {
		printer(cmd.OutOrStdout(), asJSON).summary(o.Volume.ID, *s)
	}
	return err
}

// fsckProgress shows how far the check of a running volume has come. On a terminal it shows a bar
// for each step, and otherwise it writes lines.
type fsckProgress struct {
	w       io.Writer
	bar     *progress.Bar
	step    int       // the number of the step that the bar shows
	done    int64     // how many items of the current step the bar has counted
	worked  time.Time // when the check last made progress without waiting
	printed time.Time // when the last line was written
}

// fsckLineEvery is the shortest time between two lines of progress.
const fsckLineEvery = 10 * time.Second

// show updates the progress bar. At most once in fsckLineEvery it also writes a line: if the check
// is waiting for a server, or if there is no terminal for the bar.
func (p *fsckProgress) show(now fsck.Progress) {
	title := fmt.Sprintf("step %d of %d, %s", now.Step, now.Steps, now.What)
	if now.Step != p.step {
		// A new step begins, and gets a new bar.
		p.bar.Finish()
		*p = fsckProgress{w: p.w, bar: progress.Start(p.w, title, progress.Items), step: now.Step, worked: time.Now()}
	}
	const isFinal = true // the total is not just a lower bound, so the bar may estimate the end
	p.bar.SetTotal(now.Total, isFinal)
	p.bar.Add(now.Done - p.done)
	p.done = now.Done
	if now.Waiting == nil {
		p.worked = time.Now()
	}
	switch {
	case time.Since(p.printed) < fsckLineEvery:
		// It is too early for another line.
	case time.Since(p.worked) > time.Second:
		p.note(fmt.Sprintf("waiting: %v", now.Waiting))
	case !p.bar.Shown():
		p.note(fmt.Sprintf("%s: %d of about %d", title, now.Done, now.Total))
	}
}

// note writes a line of text above the progress bar.
func (p *fsckProgress) note(text string) {
	p.printed = time.Now()
	escape.Printf(p.bar.Above(p.w), "%s\n", text)
}
