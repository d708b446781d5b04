package backups

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/internal/testkit/testseed"
	"ostor/nameserver"
)

const day = 24 * time.Hour

// volume has name servers with random records, and a clock that the test moves.
type volume struct {
	*testing.T
	rng     *rand.Rand
	path    string // the directory of the backups
	desc    discovery.Volume
	servers *testcluster.Cluster
	now     time.Time
	fail    map[cluster.ServiceID]int // name servers whose backup fails, and after how many bytes
	keys    map[string][]byte
}

// newVolume starts a volume with the given number of name servers, and gives each 2000 records.
func newVolume(t *testing.T, names int) *volume {
	t.Helper()
	c := testcluster.Start(t, testcluster.Options{Names: names, Standalone: true, FakeObjects: clustertest.NewLinks()})
	v := &volume{T: t, rng: testseed.Rand(t), path: t.TempDir(), desc: c.Volume, servers: c,
		now:  time.Date(2026, 1, 1, 2, 30, 0, 5, time.UTC),
		fail: map[cluster.ServiceID]int{}, keys: map[string][]byte{"cluster.key": []byte("one")}}
	for _, id := range c.Volume.Names {
		v.change(id, 0, 1000)
		v.change(id, 1000, 1000)
	}
	return v
}

// change changes n records of a name server, beginning with the record number from. It removes
// about a third of them, and writes random values to the others. With n = 1000, which fills a new
// server, it removes none.
func (v *volume) change(id cluster.ServiceID, from, n int) {
	v.Helper()
	var changes []cluster.RecordChange
	for i := range n {
		c := cluster.RecordChange{Name: fmt.Sprintf("/r/%05d", from+i), Expect: cluster.AnyEpoch}
		if isFill := n == 1000; isFill || v.rng.IntN(3) > 0 {
			c.Value = bytes.Repeat([]byte{byte(v.rng.Uint32())}, 100)
		}
		changes = append(changes, c)
	}
	if err := v.servers.Name(id).ApplyRecords(v.Context(), changes); err != nil {
		v.Fatal(err)
	}
}

var errLost = errors.New("the connection was lost")

// run makes a backup, and prunes the backups that are older than keep.
func (v *volume) run(ctx context.Context, keep time.Duration) (Report, error) {
	return Run(ctx, v.path, Source{
		Volume: func() (discovery.Volume, error) { return v.desc, nil },
		Keys:   v.keys,
		Now:    func() time.Time { return v.now },
		Backup: func(ctx context.Context, id cluster.ServiceID, base nameserver.BackupID, w io.Writer) error {
			// A failing name server sends its first n bytes, and then loses the connection.
			if n, ok := v.fail[id]; ok {
				_, _ = v.servers.Name(id).BackupSince(ctx, id, base, writerFunc(func(b []byte) (int, error) {
					k, _ := w.Write(b[:min(n, len(b))])
					n -= k
					if n == 0 {
						return k, errLost
					}
					return k, nil
				}))
				return errLost
			}
			_, err := v.servers.Name(id).BackupSince(ctx, id, base, w)
			return err
		},
	}, v.now.Add(-keep), func(int) {})
}

// mustRun makes a backup that must succeed, and prunes nothing.
func (v *volume) mustRun() Report {
	v.Helper()
	r, err := v.run(v.Context(), 1000*day)
	if err != nil || len(r.Failed) > 0 {
		v.Fatal(err, r.Failed)
	}
	return r
}

// state returns a digest of what a name server has now.
func (v *volume) state(id cluster.ServiceID) string {
	v.Helper()
	var b bytes.Buffer
	if _, err := v.servers.Name(id).Backup(v.Context(), id, &b); err != nil {
		v.Fatal(err)
	}
	return content(v, &b)
}

// content returns a digest of the keys and values in a backup.
func content(t testing.TB, r io.Reader) string {
	t.Helper()
	digest := sha256.New()
	var record []byte
	_, err := nameserver.ReadBackup(r, func(k, v []byte) error {
		record = binary.AppendUvarint(record[:0], uint64(len(k)))
		record = binary.AppendUvarint(record, uint64(len(v)))
		record = append(append(record, k...), v...)
		_, err := digest.Write(record)
		return err
	})
	must.Succeed(t, err)
	return fmt.Sprintf("%x", digest.Sum(nil))
}

func (v *volume) open() *Dir {
	v.Helper()
	d, err := Open(v.path)
	if err != nil {
		v.Fatal(err)
	}
	return d
}

// restored returns a digest of what a restore of s gives.
func (v *volume) restored(s State) string {
	v.Helper()
	r, err := s.Open(func(int) {})
	if err != nil {
		v.Fatal(err)
	}
	defer r.Close()
	return content(v, r)
}

// TestEveryDay makes a backup on each of 50 days, and keeps backups for 15 days. Some runs are
// interrupted, and sometimes a name server fails. It then checks that a restore to any time of the
// last 15 days gives the newest state before that time, both for all name servers and for each one.
func TestEveryDay(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "makes 50 backups and restores 200")
	const keep = 15 * day
	v := newVolume(t, 2)
	// A run has one of these events, or none.
	const (
		serverFails = iota
		runIsCancelled
		lastRunWasKilled
	)
	// moment is what one run has saved.
	type moment struct {
		time time.Time
		all  bool // whether the run has saved all name servers
		// The field "has" holds the state of each name server that the run has saved.
		has map[cluster.ServiceID]string
	}
	var past []moment
	sizes := map[string]int64{}
	for range 50 {
		for _, id := range v.desc.Names {
			v.change(id, 1+v.rng.IntN(1500), v.rng.IntN(100))
		}
		// Each of the three events has a chance of 1 in 8.
		event := v.rng.IntN(8)
		ctx, cancel := context.WithCancel(t.Context())
		clear(v.fail)
		failing := v.desc.Names[v.rng.IntN(2)]
		switch event {
		case serverFails:
			v.fail[failing] = v.rng.IntN(20_000)
		case runIsCancelled:
			cancel()
		case lastRunWasKilled:
			// Leave the files of a killed run behind.
			junk := filepath.Join(v.path, unfinished)
			err := errors.Join(os.Mkdir(junk, 0o700), os.WriteFile(junk+"/0800000000000000.all", nil, 0o600))
			if err != nil {
				t.Fatal(err)
			}
		}
		r, err := v.run(ctx, keep)
		cancel()
		wantError := event == runIsCancelled
		wantFailedServer := event == serverFails
		if wantError != (err != nil) || wantFailedServer != (len(r.Failed) == 1) {
			t.Fatalf("event %d: %v, %v", event, err, r.Failed)
		}

		// Remember what the run has saved.
		if event != runIsCancelled {
			if r.Point.Time.Before(v.now) {
				t.Fatalf("a backup from %s is said to be from %s", v.now, r.Point.Time)
			}
			m := moment{r.Point.Time, event != serverFails, map[cluster.ServiceID]string{}}
			for _, f := range r.Point.Files {
				m.has[f.Service] = v.state(f.Service)
				sizes[filepath.Ext(f.Path)] += f.Bytes
			}
			past = append(past, m)
		}
		v.now = v.now.Add(day + time.Duration(v.rng.IntN(1000))*time.Second)
	}

	// The points of 15 days stay, and also the newest one before them, and the points on which
	// these build.
	d := v.open()
	if n := len(d.Points()); n > 24 {
		t.Errorf("%d points in time are left", n)
	}

	// Restore to times all over the last 15 days, and compare with what the runs had saved by then.
	for age := time.Duration(0); age < keep; age += 7 * time.Hour {
		at := v.now.Add(-day - age)
		want := map[cluster.ServiceID]string{}
		// want gets the newest state of each name server up to the time "at". The variable "all"
		// gets the newest run up to then that has saved all name servers.
		var all *moment
		for i := range past {
			if m := &past[i]; !m.time.After(at) {
				for id, s := range m.has {
					want[id] = s
				}
				if m.all {
					all = m
				}
			}
		}
		p, states, err := d.All(at)
		if err != nil || !p.Time.Equal(all.time) {
			t.Fatalf("%s: %+v, %v", at, p, err)
		}
		for i, s := range states {
			if v.restored(s) != all.has[p.Files[i].Service] {
				t.Fatalf("%s: all name servers: another state", at)
			}
		}
		for id := range want {
			if s, err := d.One(id, at); err != nil || v.restored(s) != want[id] {
				t.Fatalf("%s: name server %s has another state, %v", at, id, err)
			}
		}
	}
	t.Logf("%d points in time, bytes by kind: %v", len(d.Points()), sizes)
}

// TestOldBackups lets the backup of each of two name servers fail once, in runs that are older than
// the retention limit. It checks that pruning keeps what a restore to the time of that limit needs:
// the newest earlier backup of each server, and the newest earlier point in time that has both
// servers.
func TestOldBackups(t *testing.T) {
	t.Parallel()
	v := newVolume(t, 2)
	one := v.desc.Names[0]
	other := v.desc.Names[1]
	var points []Point
	has := map[int]string{} // the first name server's state at each backup point
	// Make the points 0 to 5. Point 2 lacks the second name server, and point 3 lacks the first.
	for i := range 6 {
		clear(v.fail)
		switch i {
		case 2:
			// v.fail has the number of bytes after which a name server's backup fails.
			v.fail[other] = 0
		case 3:
			v.fail[one] = 0
		}
		r, err := v.run(t.Context(), 1000*day)
		if err != nil {
			t.Fatal(err)
		}
		points = append(points, r.Point)
		has[i] = v.state(one)
		v.change(one, 1+100*i, 50)
		v.now = v.now.Add(8 * day) // After more than a week, the next backup is a full one.
	}
	limit := v.now.Add(-20 * day) // Only the points 4 and 5 are newer than the limit.
	clear(v.fail)
	if _, err := v.run(t.Context(), 20*day); err != nil {
		t.Fatal(err)
	}

	// Only point 0 is removed. Point 1 is the newest complete one before the limit, and point 2 has
	// the first name server's newest backup before the limit.
	d := v.open()
	if n := len(d.Points()); n != 6 || !d.Points()[0].Time.Equal(points[1].Time) {
		t.Errorf("%d points in time are left, the first is %s", n, d.Points()[0].Time)
	}
	p, states, err := d.All(limit)
	if err != nil || !p.Time.Equal(points[1].Time) || v.restored(states[0]) != has[1] {
		t.Errorf("all name servers: %+v, %v", p, err)
	}
	if s, err := d.One(one, limit); err != nil || v.restored(s) != has[2] {
		t.Errorf("one name server: %s, %v", s.Time, err)
	}
}

// TestWrongClock makes backups with a clock that is years ahead, and then sets the clock back. It
// checks that no old backup is removed, and that the first run with the corrected clock reports
// that the time of its backup is wrong.
func TestWrongClock(t *testing.T) {
	t.Parallel()
	v := newVolume(t, 1)
	const keep = 30 * day
	// run makes a backup, which must remove nothing. wrong says whether it must report a wrong
	// clock.
	run := func(wrong bool) {
		t.Helper()
		r, err := v.run(t.Context(), keep)
		if err != nil || r.Removed > 0 || wrong != (r.Clock != nil) {
			t.Errorf("%s: %d backups were removed, clock: %v, %v", v.now, r.Removed, r.Clock, err)
		}
		v.change(v.desc.Names[0], 5, 5)
	}
	days := longtest.Size(t, 8, 20)
	for range days {
		run(false)
		v.now = v.now.Add(day)
	}
	right := v.now
	v.now = v.now.Add(3000 * day)
	run(false) // The run cannot know yet that the clock is wrong.
	v.now = v.now.Add(day)
	run(false)
	v.now = right
	run(true)
	if n := len(v.open().Points()); n != days+3 {
		t.Errorf("%d backups are left", n)
	}
	// If the clock that was years ahead turns out to be right, the old backups are removed as soon
	// as the new ones cover the retention period.
	v.now = right.Add(3000*day + keep + 2*day)
	if r, err := v.run(t.Context(), keep); err != nil || r.Removed < days {
		t.Errorf("%d backups were removed, %v", r.Removed, err)
	}
}

// TestFullFileSystem checks that a run on a full file system removes the expired backups and tries
// again. If no backup has expired, all stay, and the error says what to do.
func TestFullFileSystem(t *testing.T) {
	t.Parallel()
	v := newVolume(t, 1)
	for range 3 {
		v.mustRun()
		v.now = v.now.Add(8 * day) // After more than a week, the next backup is a full one.
	}
	before := v.open().Points()
	full := &fs.PathError{Op: "write", Path: "x", Err: syscall.ENOSPC}
	run := func(keep time.Duration) (Report, error) {
		return Run(t.Context(), v.path, Source{
			Volume: func() (discovery.Volume, error) { return v.desc, nil },
			Now:    func() time.Time { return v.now },
			Backup: func(ctx context.Context, id cluster.ServiceID, base nameserver.BackupID, w io.Writer) error {
				// The file system is full until a point has been removed.
				if len(v.open().Points()) == len(before) {
					return full
				}
				_, err := v.servers.Name(id).BackupSince(ctx, id, base, w)
				return err
			},
		}, v.now.Add(-keep), func(int) {})
	}

	// If backups are kept for 100 days, none has expired. If they are kept for 10 days, one can be
	// removed.
	_, err := run(100 * day)
	if !errors.Is(err, fault.NoSpace) || !strings.Contains(err.Error(), "--backup-keep") {
		t.Errorf("a full file system: %v", err)
	}
	if n := len(v.open().Points()); n != len(before) {
		t.Errorf("%d of %d backups are left", n, len(before))
	}
	if r, err := run(10 * day); err != nil || r.Removed != 1 || r.Point.Volume == nil {
		t.Errorf("%+v, %v", r, err)
	}
}

// TestDamagedFile damages or removes an incremental backup. It checks that a restore then lists the
// times that are still possible, and that the next run makes a full backup.
func TestDamagedFile(t *testing.T) {
	t.Parallel()
	v := newVolume(t, 1)
	id := v.desc.Names[0]
	var points []Point
	for range 4 {
		points = append(points, v.mustRun().Point)
		// Change 30 records, beginning at a random one.
		v.change(id, 1+v.rng.IntN(1900), 30)
		v.now = v.now.Add(time.Hour)
	}
	file := points[2].Files[0].Path
	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	text := func(i int) string { return points[i].Time.Format(time.RFC3339) }
	// wantPossible checks that err offers only the two points before the damaged one.
	wantPossible := func(what string, err error) {
		t.Helper()
		if !errors.Is(err, fault.Corrupt) {
			t.Errorf("%s: got %v, want fault.Corrupt", what, err)
			return
		}
		if !strings.Contains(err.Error(), "possible with --at: "+text(1)+", "+text(0)) {
			t.Errorf("%s: the error lacks the possible times: %v", what, err)
		}
		if strings.Contains(err.Error(), text(2)) || strings.Contains(err.Error(), text(3)) {
			t.Errorf("%s: the error offers a damaged point: %v", what, err)
		}
	}
	flipped := bytes.Clone(b)
	flipped[len(b)/2] ^= 1
	for what, bad := range map[string][]byte{"flipped": flipped, "cut": b[:len(b)-9], "empty": {}} {
		if err := os.WriteFile(file, bad, 0o600); err != nil {
			t.Fatal(err)
		}
		d := v.open()
		_, states, err := d.All(v.now)
		if err == nil { // Some damage shows only when the whole file is read.
			const allServers = 0
			_, err = d.Verify(t.Context(), &states[0], allServers, func(int) {})
		}
		wantPossible(what, err)
		if _, _, err := v.open().All(points[1].Time); err != nil {
			t.Errorf("%s: a time before the damage: %v", what, err)
		}
	}
	if err := os.Remove(file); err != nil {
		t.Fatal(err)
	}
	_, err = v.open().One(id, v.now)
	wantPossible("removed", err)
	// A full backup has no Base.
	if f := v.mustRun().Point.Files[0]; f.Base != (nameserver.BackupID{}) {
		t.Error("the next run continues a backup that cannot be restored")
	}
}

// TestRemovedFile removes the backup of one of two name servers. It checks that a restore of all
// name servers fails, instead of skipping that server.
func TestRemovedFile(t *testing.T) {
	t.Parallel()
	v := newVolume(t, 2)
	first := v.mustRun().Point
	v.now = v.now.Add(8 * day)
	last := v.mustRun().Point
	if err := os.Remove(last.Files[1].Path); err != nil {
		t.Fatal(err)
	}
	_, _, err := v.open().All(v.now.Add(day))
	if !errors.Is(err, fault.Corrupt) || !strings.HasSuffix(err.Error(), "--at: "+first.Time.Format(time.RFC3339)) {
		t.Errorf("got %v", err)
	}
	if f := v.open().Points()[1].Files; len(f) != 2 || f[0].Err != nil || f[1].Err == nil {
		t.Errorf("%+v", f)
	}
}

// TestMovedNames moves a slot during a run. It checks that the run leaves that point incomplete,
// because the point may have some names twice or not at all, and that it adds a second point. It
// also checks that a directory refuses the backups of another volume.
func TestMovedNames(t *testing.T) {
	t.Parallel()
	v := newVolume(t, 2)
	// From the second call on, the descriptor shows that slot 0 has moved to the other name server.
	asked := 0
	volume := func() (discovery.Volume, error) {
		asked++
		d := v.desc
		if asked > 1 {
			d.KeySlots = slices.Clone(d.KeySlots)
			d.KeySlots[0] = 1
		}
		return d, nil
	}
	backup := func(ctx context.Context, id cluster.ServiceID, base nameserver.BackupID, w io.Writer) error {
		_, err := v.servers.Name(id).BackupSince(ctx, id, base, w)
		return err
	}
	r, err := Run(t.Context(), v.path, Source{Volume: volume, Backup: backup}, time.Time{}, func(int) {})
	if err != nil || r.Point.Volume == nil || r.Point.Volume.KeySlots[0] != 1 {
		t.Fatalf("%+v, %v", r, err)
	}
	points := v.open().Points()
	if len(points) != 2 || points[0].Volume != nil || points[1].Files[0].Base != points[0].Files[0].ID {
		t.Errorf("%+v", points)
	}

	// The same directory must refuse another volume.
	other := v.desc
	other.ID++
	volume = func() (discovery.Volume, error) { return other, nil }
	_, err = Run(t.Context(), v.path, Source{Volume: volume, Backup: backup}, time.Time{}, func(int) {})
	if !errors.Is(err, fault.Invalid) {
		t.Errorf("backups of two volumes in one directory: %v", err)
	}
}

// TestKeysStay checks that the former cluster key is kept when another key gets the same file name.
func TestKeysStay(t *testing.T) {
	t.Parallel()
	v := newVolume(t, 1)
	v.mustRun()
	// Replace the key "one". The second backup after that must not keep another copy of it.
	v.keys["cluster.key"] = []byte("two")
	v.mustRun()
	v.mustRun()
	old, err := filepath.Glob(filepath.Join(v.path, replacedKeys, "cluster.key.*"))
	if err != nil || len(old) != 1 {
		t.Fatalf("%q, %v", old, err)
	}
	for name, want := range map[string]string{old[0]: "one", filepath.Join(v.path, "cluster.key"): "two"} {
		b, err := os.ReadFile(name)
		info, serr := os.Stat(name)
		if err != nil || serr != nil || string(b) != want || info.Mode() != 0o600 {
			t.Errorf("%s has %q: %v, %v", name, b, err, serr)
		}
	}
}

// TestOneRunAtATime checks that a run locks out other runs and restores, and that a restore locks
// out runs.
func TestOneRunAtATime(t *testing.T) {
	t.Parallel()
	v := newVolume(t, 1)
	// Try a second run and a restore from inside a running backup.
	_, err := Run(t.Context(), v.path, Source{
		Volume: func() (discovery.Volume, error) { return v.desc, nil },
		Backup: func(ctx context.Context, id cluster.ServiceID, base nameserver.BackupID, w io.Writer) error {
			if _, err := v.run(ctx, day); !errors.Is(err, fault.Busy) {
				t.Errorf("a second run: %v", err)
			}
			if _, err := Lock(v.path); !errors.Is(err, fault.Busy) {
				t.Errorf("a restore: %v", err)
			}
			_, err := v.servers.Name(id).BackupSince(ctx, id, base, w)
			return err
		},
	}, time.Time{}, func(int) {})
	if err != nil {
		t.Fatal(err)
	}

	// The lock must also work in a copy of the directory that lacks the lock file.
	if err := os.Remove(filepath.Join(v.path, lockName)); err != nil {
		t.Fatal(err)
	}
	release, err := Lock(v.path)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := v.run(t.Context(), day); !errors.Is(err, fault.Busy) {
		t.Errorf("a run during a restore: %v", err)
	}
	release()
	v.mustRun()
}
