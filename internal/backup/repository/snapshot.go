package repository

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"ostor/internal/backup/backend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Snapshot is the state of a store at one time.
type Snapshot struct {
	Name SnapshotName `json:"-"`

	Parent  string   `json:"parent,omitempty"`  // the id of the snapshot to which Tree.Added is relative
	Follows string   `json:"follows,omitempty"` // the id of the newest snapshot when this one was written; "" = unknown
	Volumes []Volume `json:"volumes"`
	Files   Tree     `json:"files"`

	Changed int64 `json:"changed"`        // counts the entries of the volumes that have changed
	Written int64 `json:"written"`        // counts the bytes that the backup has written
	Lost    int64 `json:"lost,omitempty"` // counts the entries whose contents the store could not read
}

// Volume is what a snapshot has of one volume of the store.
type Volume struct {
	ID            cluster.ServiceID `json:"id"`
	ObjectServers map[uint8]int     `json:"object_servers"` // the number of servers for each storage class
	Bytes         int64             `json:"bytes"`          // roughly the bytes in use on these servers
	Tree          Tree              `json:"tree"`

	// Positions has the position of the snapshot's cut in the journal of each name server.
	Positions map[cluster.ServiceID]cluster.CutPosition `json:"marks"`
}

// Volume returns a volume of a snapshot, or nil.
func (s *Snapshot) Volume(id cluster.ServiceID) *Volume {
	for i := range s.Volumes {
		if s.Volumes[i].ID == id {
			return &s.Volumes[i]
		}
	}
	return nil
}

// trees yields the tree of each volume with the volume's id, and then the tree of the files with
// the id 0.
func (s *Snapshot) trees(yield func(cluster.ServiceID, Tree) bool) {
	for _, v := range s.Volumes {
		if !yield(v.ID, v.Tree) {
			return
		}
	}
	yield(0, s.Files)
}

// runs yields the runs of a snapshot that are not empty. s may be nil.
func (s *Snapshot) runs(yield func(Run) bool) {
	if s == nil {
		return
	}
	for _, tree := range s.trees {
		for _, run := range append([]Run{tree.Added}, tree.Runs...) {
			if len(run.Pages) > 0 && !yield(run) {
				return
			}
		}
	}
}

// SnapshotName is what a listing says about a snapshot.
type SnapshotName struct {
	// ID is a serial followed by the time. Snapshots are ordered by the serial, because clocks can
	// be wrong.
	ID    string
	Time  time.Time
	files []file
}

const timeLayout = "2006-01-02T15-04-05.000Z" // some file systems allow no colons

// String returns the snapshot's time in the form that the flag --at accepts.
func (n SnapshotName) String() string { return n.Time.Format("2006-01-02T15:04:05.000Z") }

func (n SnapshotName) is(other SnapshotName) bool { return n.ID == other.ID }

// snapshotNames groups the copies of each snapshot into one SnapshotName. files must be sorted by
// name.
func snapshotNames(files []file) (snapshots []SnapshotName) {
	for _, f := range files {
		// The stem is the snapshot's ID: a serial, a hyphen and the time.
		_, text, _ := strings.Cut(f.stem, "-")
		t, err := time.Parse(timeLayout, text)
		if err != nil {
			continue
		}
		if len(snapshots) == 0 || snapshots[len(snapshots)-1].ID != f.stem {
			snapshots = append(snapshots, SnapshotName{ID: f.stem, Time: t})
		}
		name := &snapshots[len(snapshots)-1]
		name.files = append(name.files, f)
	}
	return snapshots
}

// Snapshots returns the snapshots of the last listing, the oldest first.
func (r *Repository) Snapshots() []SnapshotName {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return slices.Clone(r.snapshots)
}

// Snapshot reads a snapshot. It returns fault.Corrupt when no copy is intact.
func (r *Repository) Snapshot(ctx context.Context, name SnapshotName) (*Snapshot, error) {
	for _, f := range name.files {
		b, err := r.readSealed(ctx, f)
		if unlessDamage(err) != nil {
			return nil, err
		}
		if snap := (Snapshot{Name: name}); err == nil && json.Unmarshal(b, &snap) == nil {
			return &snap, nil
		}
	}
	// r.foreign is set if the backend also has backups that this passphrase does not open.
	if r.foreign {
		return nil, fault.New(fault.Corrupt, "the backup of %s is damaged, or needs another passphrase", name)
	}
	return nil, fault.New(fault.Corrupt, "the backup of %s is damaged: no copy of %s/%s is intact", name, snapshotsDir,
		name.ID)
}

// EachSnapshot reads the given snapshots, several at a time, and calls fn for each. i is the index
// in names. snap is nil for a damaged snapshot.
func (r *Repository) EachSnapshot(ctx context.Context, names []SnapshotName,
	fn func(i int, snap *Snapshot) error) error {
	return each(ctx, indexesBelow(len(names)), func(ctx context.Context, i int) error {
		snap, err := r.Snapshot(ctx, names[i])
		if unlessDamage(err) != nil {
			return err
		}
		return fn(i, snap)
	})
}

// indexesBelow returns the numbers from 0 to n-1.
func indexesBelow(n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = i
	}
	return all
}

// HasSnapshotBetween reports whether a backend may have a snapshot in the time range from the time
// "after" (exclusive) to upTo (inclusive). Snapshots behind delete markers count too. It returns
// true if the backend cannot be listed, and needs no passphrase.
func HasSnapshotBetween(ctx context.Context, be backend.Backend, after, upTo time.Time) bool {
	repo := newRepository(be)
	files, err := repo.list(ctx, snapshotsDir)
	if err != nil {
		return true
	}
	return slices.ContainsFunc(append(snapshotNames(files), repo.hiddenSnapshots(ctx)...), func(n SnapshotName) bool {
		return n.Time.After(after) && !n.Time.After(upTo)
	})
}

// CheckHidden returns fault.Corrupt if a delete marker hides a snapshot that is newer than the
// snapshot "after", and not later than the time upTo. A zero argument sets no limit. Older hidden
// snapshots are normal, because a prune hides them.
//
// Without this check, an attacker could hide the last snapshots, and a restore would silently take
// an old one.
func (r *Repository) CheckHidden(ctx context.Context, after SnapshotName, upTo time.Time) error {
	snapshots := r.Snapshots()
	for _, n := range slices.Backward(r.hiddenSnapshots(ctx)) {
		inRange := n.ID > after.ID && (upTo.IsZero() || !n.Time.After(upTo))
		// A snapshot is not hidden while one of its copies is still listed.
		if inRange && !slices.ContainsFunc(snapshots, n.is) {
			return fault.New(fault.Corrupt, "the backup of %s in %s is behind a delete marker", n, r)
		}
	}
	return nil
}

// hiddenSnapshots returns the snapshots that are behind delete markers. It returns none if the
// server cannot list them, because that must not stop a restore.
func (r *Repository) hiddenSnapshots(ctx context.Context) []SnapshotName {
	hidden, _ := backend.Hidden(ctx, r.backend, snapshotsDir)
	return snapshotNames(parseFiles(hidden))
}

// ListSnapshots asks the backend for the snapshots, the oldest first. [Repository.Snapshots]
// instead returns the last listing, which still has the snapshots that a Prune has removed since.
func (r *Repository) ListSnapshots(ctx context.Context) ([]SnapshotName, error) {
	files, err := r.list(ctx, snapshotsDir)
	return snapshotNames(files), err
}
