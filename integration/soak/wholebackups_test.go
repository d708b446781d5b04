//go:build linux

package soak

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// wholeBackups makes the backups with contents, and remembers what each of them may hold. They are
// not encrypted, so that the search for plain text covers them.
type wholeBackups struct {
	u      *run
	r      *rand.Rand
	points []*point // the snapshots that the repository lists, the oldest first
	rounds int
	pruned int
}

// point is a complete snapshot. It counts even if its command has failed after completing it.
type point struct {
	time    time.Time
	command period
	keys    [][]*key // the keys of each client; nil until remember has run
}

// newWholeBackups makes two snapshots at once. A short run then prunes only these, and keeps the
// snapshots of all rounds.
func newWholeBackups(t *testing.T, u *run, r *rand.Rand) *wholeBackups {
	w := &wholeBackups{u: u, r: r}
	must.Succeed(t, os.Mkdir(u.path("whole"), 0o700))
	u.underLoad(t, func() {
		for range 2 {
			u.awaitWrites(t, 40)
			must.Succeed(t, w.take(t.Context(), rig.Timeout, time.Time{}, "--running"))
		}
	})
	w.remember()
	return w
}

// takeUnderKills kills two backups at random moments, and then repeats a backup until it succeeds.
// It kills none in the first round. A killed backup retains garbage for so long that the removal of
// a server in that round would give up.
func (w *wholeBackups) takeUnderKills(t *testing.T) {
	var keep time.Time
	w.rounds++
	if w.rounds%2 == 0 && len(w.points) > 1 {
		keep = w.points[1].time.Add(-time.Millisecond)
	}
	attempts := 0
	if err := wait.Retry(t.Context(), func() error {
		life := rig.Timeout
		attempts++
		if attempts <= 2 && w.rounds > 1 {
			life = time.Duration(w.r.IntN(attempts*500)) * time.Millisecond
		}
		// The limit makes a backup last long enough to meet the trouble.
		return w.take(t.Context(), life, keep, "--running", "--backup-rate", "8MiB")
	}); err != nil {
		t.Errorf("no backup with contents: %v", err)
	}
	t.Logf("a backup with contents after %d attempts", attempts)
}

// take runs a backup, and kills it when it has run for the time life. The backup may prune the
// snapshots that are older than keep.
func (w *wholeBackups) take(ctx context.Context, life time.Duration, keep time.Time, flags ...string) error {
	args := append([]string{"backup", "--all", "--contents", "--backup-dir", w.u.path("whole")}, flags...)
	if !keep.IsZero() {
		args = append(args, "--backup-keep", keep.Format(time.RFC3339Nano))
	}
	short, cancel := context.WithTimeout(ctx, life)
	defer cancel()
	from := w.u.clock.now()
	failure := w.u.ctl(short, args...)
	added, err := w.update(ctx, period{from, w.u.clock.now()}, keep)
	switch {
	case err != nil:
		return harness.Final(err)
	case added > 1, added == 0 && failure == nil:
		return harness.Final(fmt.Errorf("one backup has added %d points", added))
	}
	return failure
}

// update lists the repository's snapshots after a command, and notes which are new or gone.
func (w *wholeBackups) update(ctx context.Context, command period, keep time.Time) (added int, err error) {
	out, err := w.u.output(ctx, "ostor-ctl", "backup", "--list", "--json", "--backup-dir", w.u.path("whole"))
	if err != nil {
		return 0, err
	}
	var list struct{ Backups []struct{ Time time.Time } }
	if err := json.Unmarshal([]byte(out), &list); err != nil {
		return 0, err
	}
	var listed []*point
	for _, b := range list.Backups {
		if i := slices.IndexFunc(w.points, func(p *point) bool { return p.time.Equal(b.Time) }); i >= 0 {
			listed = append(listed, w.points[i])
		} else {
			listed = append(listed, &point{time: b.Time, command: command})
			added++
		}
	}
	for _, p := range w.points {
		if !slices.Contains(listed, p) {
			w.pruned++
			if !p.time.Before(keep) {
				return 0, fmt.Errorf("the point of %v is gone", p.time)
			}
		}
	}
	slices.SortFunc(listed, func(a, b *point) int { return a.time.Compare(b.time) })
	w.points = listed
	return added, nil
}

// remember notes which states the keys may have in each new snapshot. It must run before an
// accident rewrites the history of the keys, and while no client works.
func (w *wholeBackups) remember() {
	for _, p := range w.points {
		if p.keys != nil {
			continue
		}
		p.keys = make([][]*key, len(w.u.clients))
		for i, c := range w.u.clients {
			for _, k := range c.keys {
				p.keys[i] = append(p.keys[i], k.during(p.command))
			}
		}
	}
}

// restoreEach makes one more snapshot of the stopped store, and then restores and checks every
// snapshot.
func (w *wholeBackups) restoreEach(t *testing.T) {
	w.u.processes.EndAll(syscall.SIGTERM)
	must.Succeed(t, w.take(t.Context(), rig.Timeout, time.Time{}))
	w.remember()
	if w.rounds >= 4 && w.pruned == 0 {
		t.Error("--backup-keep has removed no point")
	}
	must.Succeed(t, w.u.ctl(t.Context(), "backup", "--verify", "--backup-dir", w.u.path("whole")))
	for i, p := range w.points {
		t.Run(fmt.Sprint("point-", i), func(t *testing.T) { w.restore(t, p) })
	}
}

func (w *wholeBackups) restore(t *testing.T, p *point) {
	u := w.u
	store := u.first.For(t)
	for _, dir := range []string{store.Dir, store.LocalDir, store.RunDir, u.path("backups"), u.path(".cache")} {
		must.Succeed(t, os.RemoveAll(dir))
	}
	store.Run("ostor-ctl", "restore", store.Dir, "--all", "--backup-dir", u.path("whole"),
		"--at", p.time.Format(time.RFC3339Nano), "--ns", fmt.Sprint(1+w.r.IntN(3)), "--os", fmt.Sprint(1+w.r.IntN(3)))
	store.Run("ostor-ctl", "fsck", "--payloads")
	store.Serve("--trusted-proxy", "127.0.0.0/8")
	u.s3 = dial(store.Endpoint, store.Keys)
	for i, c := range u.clients {
		c.s3 = u.s3
		c.keys = p.keys[i]
	}
	u.checkBuckets(t)
	u.completeUploads(t)
	u.checkBuckets(t)
}
