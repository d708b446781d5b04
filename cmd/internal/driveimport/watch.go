package driveimport

import (
	"context"
	"fmt"
	"sync"
	"time"

	"ostor/internal/base/pause"
	"ostor/internal/text/parse"
	"ostor/migrate"
)

// watch logs the progress of an import, and cancels the import if MinIO writes to the drive.
type watch struct {
	*Import
	stop func()

	mu            sync.Mutex
	running       *migrate.Migration // nil while no migration runs
	total         *migrate.Survey    // nil until the objects are counted
	begun, logged time.Time
}

// startWatch starts a goroutine that logs the progress, and checks each second whether MinIO has
// written to the drive. If so, it calls cancel with the error.
func (i *Import) startWatch(cancel context.CancelCauseFunc) *watch {
	w := &watch{Import: i}
	since := i.notes.LastWrite
	w.stop = pause.Every(time.Second, func() {
		if err := i.drive.CheckUnchanged(since); err != nil {
			cancel(err)
		}
		w.logProgress(time.Now())
	})
	return w
}

// follow sets the migration whose progress is logged, and the total amount of its work.
func (w *watch) follow(m *migrate.Migration, total *migrate.Survey) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.running = m
	w.total = total
	w.begun = time.Now()
	w.logged = time.Time{}
}

// logProgress logs after a second, and then less and less often, down to once a minute.
func (w *watch) logProgress(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	spent := now.Sub(w.begun)
	// The interval is a tenth of the time spent, but between 3 seconds and a minute.
	interval := min(max(spent/10, 3*time.Second), time.Minute)
	if w.running == nil || spent < time.Second/2 || now.Sub(w.logged) < interval {
		return
	}
	w.logged = now
	done := w.running.Progress()
	if w.total == nil {
		w.options.Log.Info("counting the objects", "versions", done.Versions)
		return
	}
	all := migrate.Amount{Versions: w.total.Versions, Bytes: w.total.Bytes}
	skipped := w.total.Skipped
	percent, left := estimate(all, skipped, done, spent)
	w.options.Log.Info("importing", "done", fmt.Sprintf("%d%%", percent),
		"versions", fmt.Sprintf("%d of %d", min(skipped.Versions+done.Versions, all.Versions), all.Versions),
		"size", parse.FormatTotal(min(skipped.Bytes+done.Bytes, all.Bytes))+" of "+parse.FormatTotal(all.Bytes),
		"left", left)
}

// estimate returns how far an import is, and how long it will still take. The parameter "skipped"
// is the work of earlier runs, "done" is the work of this run, and "spent" is the time that this
// run has taken.
func estimate(all, skipped, done migrate.Amount, spent time.Duration) (percent int, left time.Duration) {
	const versionCost = 100 << 10 // Each version costs as much time as copying this many bytes.
	work := func(a migrate.Amount) float64 { return float64(a.Bytes) + float64(a.Versions)*versionCost }
	rest := max(work(all)-work(skipped)-work(done), 0)
	percent = int(100 * (1 - rest/max(work(all), 1)))
	secondsLeft := spent.Seconds() * rest / max(work(done), versionCost)
	// The time is rounded up, so that it is never shown as 0.
	return percent, (time.Duration(secondsLeft) + 1) * time.Second
}
