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

// wholeBackups makes the full backups, which have the contents of objects too, and remembers what
// each snapshot may contain. The backups are not encrypted, so that findPlainText can search them.
type wholeBackups struct {
	u         *run
	r         *rand.Rand
	snapshots []*snapshot // the snapshots that the repository lists, the oldest first
	rounds    int         // how many rounds have begun a backup
	pruned    int         // how many snapshots were pruned
}

// snapshot is a complete backup in the repository. Its command may have failed after completing it.
type snapshot struct {
	time    time.Time
	command period   // when the backup command ran
	keys    [][]*key // for each client, its keys as the snapshot may have them; remember sets this
}

// newWholeBackups starts the repository with two snapshots. The default rounds prune exactly two
// snapshots, so all that the rounds themselves make remain for the restores at the end.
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

// takeUnderKills kills two backups at random moments, and then retries until a backup succeeds. In
// every second round, the backup also prunes the oldest snapshot.
//
// It kills no backup in the first round, which by default removes a server. A killed backup delays
// garbage collection for so long that the removal would give up.
func (w *wholeBackups) takeUnderKills(t *testing.T) {
	var keep time.Time // snapshots before this time may be pruned; zero keeps all
	w.rounds++
	if w.rounds%2 == 0 && len(w.snapshots) > 1 {
		keep = w.snapshots[1].time.Add(-time.Millisecond)
	}
	attempts := 0
	if err := wait.Retry(t.Context(), func() error {
		life := rig.Timeout // the time after which the backup is killed
		attempts++
		// Kill the first attempt within 500 ms, and the second within a second.
		if attempts <= 2 && w.rounds > 1 {
			life = time.Duration(w.r.IntN(attempts*500)) * time.Millisecond
		}
		// The rate limit makes the backup last long enough to overlap with the faults of the round.
		return w.take(t.Context(), life, keep, "--running", "--backup-rate", "8MiB")
	}); err != nil {
		t.Errorf("no backup with contents: %v", err)
	}
	t.Logf("a backup with contents after %d attempts", attempts)
}

// take runs a backup, and kills it if it takes longer than the parameter "life". Unless the time
// "keep" is zero, the backup may prune the snapshots from before that time. If the repository is
// not as it should be afterwards, the error is marked with harness.Final.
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
	// A successful backup must have added one snapshot. A failed backup may have added one or none.
	case added > 1 || (added == 0 && failure == nil):
		return harness.Final(fmt.Errorf("one backup has added %d points", added))
	}
	return failure
}

// update lists the repository after a backup command, and returns how many snapshots are new. It
// returns an error if a snapshot has disappeared that is not older than the time "keep".
func (w *wholeBackups) update(ctx context.Context, command period, keep time.Time) (added int, err error) {
	out, err := w.u.output(ctx, "ostor-ctl", "backup", "--list", "--json", "--backup-dir", w.u.path("whole"))
	if err != nil {
		return 0, err
	}
	var list struct{ Backups []struct{ Time time.Time } }
	if err := json.Unmarshal([]byte(out), &list); err != nil {
		return 0, err
	}

	// Keep what is known about the old snapshots, and add the new ones.
	var listed []*snapshot
	for _, b := range list.Backups {
		if i := slices.IndexFunc(w.snapshots, func(p *snapshot) bool { return p.time.Equal(b.Time) }); i >= 0 {
			listed = append(listed, w.snapshots[i])
		} else {
			listed = append(listed, &snapshot{time: b.Time, command: command})
			added++
		}
	}
	for _, p := range w.snapshots {
		if !slices.Contains(listed, p) {
			w.pruned++
			if !p.time.Before(keep) {
				return 0, fmt.Errorf("the point of %v is gone", p.time)
			}
		}
	}
	slices.SortFunc(listed, func(a, b *snapshot) int { return a.time.Compare(b.time) })
	w.snapshots = listed
	return added, nil
}

// remember records what each new snapshot may contain. Call it while no client works, and before
// the accident of a round, because a restore rewrites the recorded past of the keys.
func (w *wholeBackups) remember() {
	for _, p := range w.snapshots {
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

// restoreEach stops the store and makes a last snapshot. Then it restores and checks each snapshot.
func (w *wholeBackups) restoreEach(t *testing.T) {
	w.u.processes.EndAll(syscall.SIGTERM)
	must.Succeed(t, w.take(t.Context(), rig.Timeout, time.Time{}))
	w.remember()
	// By the fourth round, a backup must have pruned something.
	if w.rounds >= 4 && w.pruned == 0 {
		t.Error("--backup-keep has removed no point")
	}
	must.Succeed(t, w.u.ctl(t.Context(), "backup", "--verify", "--backup-dir", w.u.path("whole")))
	for i, p := range w.snapshots {
		t.Run(fmt.Sprint("point-", i), func(t *testing.T) { w.restore(t, p) })
	}
}

// restore deletes the store and the state of its host, restores the snapshot p with a random number
// of servers, and compares it with what the clients remember.
func (w *wholeBackups) restore(t *testing.T, p *snapshot) {
	u := w.u
	store := u.first.For(t)
	for _, dir := range []string{store.Dir, store.LocalDir, store.RunDir, u.path("backups"), u.path(".cache")} {
		must.Succeed(t, os.RemoveAll(dir))
	}
	store.Run("ostor-ctl", "restore", store.Dir, "--all", "--backup-dir", u.path("whole"),
		"--at", p.time.Format(time.RFC3339Nano), "--ns", fmt.Sprint(1+w.r.IntN(3)), "--os", fmt.Sprint(1+w.r.IntN(3)))
	store.Run("ostor-ctl", "fsck", "--payloads")
	store.Serve("--trusted-proxy", "127.0.0.0/8")

	// Point the clients at the restored store, and let them remember the keys as they were at the
	// snapshot.
	u.s3 = dial(store.Endpoint, store.Keys)
	for i, c := range u.clients {
		c.s3 = u.s3
		c.keys = p.keys[i]
	}
	// The second check reads the parts of the restored uploads, as completed objects.
	u.checkBuckets(t)
	u.completeUploads(t)
	u.checkBuckets(t)
}
