package backups

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testcluster"
	"ostor/nameserver"
)

// The stages of a move of slots from one name server, the source, to another, the receiver. The
// tests take backups at each stage.
const (
	beforeMove = iota
	copying    // The receiver has a copy of the names, and the source has closed the slots.
	taken      // The receiver has taken the slots, but the source does not know that yet.
	ended      // The source has given the slots up, but the new descriptor is not published yet.
	swept      // The move is published, and the source has removed the names.
	moments    // the number of stages
)

const movedKeys = 16

// move has backups of two name servers from each stage of a move of slots, in which the first
// server (the source) gives all its slots to the second (the receiver). The fields before and after
// are the descriptors of the volume before and after the move. files has the backups by stage, and
// then by server.
type move struct {
	*testing.T
	before, after discovery.Volume
	files         [moments][2][]byte
}

// movedKey returns the bucket and the key of the i-th test object.
func movedKey(i int) (cluster.BucketID, string) { return cluster.BucketID(1 + i), "dir/key" }

// newMove runs a move between two name servers, and backs both up at each stage.
func newMove(t *testing.T) *move {
	m := &move{T: t}
	ctx := t.Context()
	var c *testcluster.Cluster
	backUp := func(moment int) {
		for i, s := range c.Names {
			var b bytes.Buffer
			if _, err := s.BackupSince(ctx, c.Volume.Names[i], nameserver.BackupID{}, &b); err != nil {
				t.Error(err)
			}
			m.files[moment][i] = b.Bytes()
		}
	}

	// The hooks take backups before and after the receiver takes the slots, and delay the
	// publication of the move.
	mayPublish := make(chan struct{})
	interrupt := func(o *nameserver.Options) {
		o.Partners = nil
		o.Moves.Send = func(_ context.Context, to cluster.ServiceID, msg cluster.SlotMessage) (
			cluster.SlotReply, error) {
			if msg.Step == cluster.SlotsTake {
				backUp(copying)
				defer backUp(taken)
			}
			return c.Topology.SendSlots(ctx, to, msg)
		}
		publish := o.Moves.Publish
		o.Moves.Publish = func(slots cluster.SlotSet, check func() error) error {
			select {
			case <-mayPublish:
			case <-ctx.Done():
			}
			return publish(slots, check)
		}
	}
	c = testcluster.Start(t, testcluster.Options{Names: 2, FakeObjects: clustertest.NewLinks(), Name: interrupt})
	v := c.Volume
	for i := range movedKeys {
		bucket, key := movedKey(i)
		keys, err := c.Topology.KeysFor(bucket, key)
		must.Succeed(t, err)
		_, err = keys.CreateEmbedded(ctx, cluster.CreateEntryRequest{Bucket: bucket,
			Entry: cluster.Entry{Key: key, Size: 1, ETag: "x"}}, []byte{byte(i)})
		must.Succeed(t, err)
	}

	// Run the move. Wait until the source has given the slots up, and then until both servers have
	// finished.
	backUp(beforeMove)
	must.Succeed(t, c.Names[0].MoveSlots(ctx, v.KeySlotsOf(v.Names[0]), v.Names[1]))
	for c.Names[0].SlotReport().Lacks.Empty() {
		time.Sleep(time.Millisecond)
	}
	backUp(ended)
	close(mayPublish)
	for !c.Names[0].SlotReport().Rest.Empty() || !c.Names[1].SlotReport().Unpublished.Empty() {
		time.Sleep(time.Millisecond)
	}
	backUp(swept)
	m.before = v
	m.after = c.Topology.Volume()
	return m
}

// run makes one backup of the volume in a new directory, and returns that directory and the report
// of the backup. The parameters source and receiver are stages of the move, such as beforeMove.
// They say from which stage the file of each of the two name servers is taken.
func (m *move) run(source, receiver int) (*Dir, Report) {
	m.Helper()
	path := m.TempDir()
	r, err := Run(m.Context(), path, Source{
		Volume: func() (discovery.Volume, error) { return m.before, nil },
		Backup: func(_ context.Context, id cluster.ServiceID, _ nameserver.BackupID, w io.Writer) error {
			b := m.files[source][0]
			if id == m.before.Names[1] {
				b = m.files[receiver][1]
			}
			_, err := w.Write(b)
			return err
		},
	}, time.Time{}, func(int) {})
	must.Succeed(m, err)
	d, err := Open(path)
	must.Succeed(m, err)
	return d, r
}

// restore restores the state s of a name server as a command does, starts the server in the volume
// v, and counts the test's keys that it has. lacks says whether the restore has reported missing
// slots.
func (m *move) restore(v *discovery.Volume, id cluster.ServiceID, s *State) (keys int, lacks bool) {
	m.Helper()
	ctx := m.Context()
	slots := v.KeySlotsOf(id)
	// The variable moves stays nil during the restore, as in the command ostor ctl restore. While
	// it is nil, the server is opened as a command-line tool opens it, and not as a service.
	var moves *nameserver.Moves
	c := testcluster.New(m, testcluster.Options{FakeObjects: clustertest.NewLinks(), Generation: 2,
		Name: func(o *nameserver.Options) {
			o.Moves = moves
			o.Tool = moves == nil
		}})
	o, err := c.NameOptions(ctx, 0)
	must.Succeed(m, err)
	r, err := nameserver.RestoreWith(ctx, o, id,
		func() (io.ReadCloser, error) { return s.Open(func(int) {}) }, &s.Moved)
	must.Succeed(m, err)
	// Start the restored server as a tool, build its links, and check it. Abandon stops it without
	// releasing its lease.
	must.Succeed(m, c.StartAll(ctx))
	must.Succeed(m, errors.Join(c.Names[0].BuildLinks(ctx), c.Names[0].Check(ctx), c.Abandon()))

	// Start the server again, with its slots, and read the keys.
	moves = &nameserver.Moves{Self: id, Placement: v.BucketSlots, Assigned: func() cluster.SlotSet { return slots }}
	must.Succeed(m, c.StartAll(ctx))
	for i := range movedKeys {
		bucket, key := movedKey(i)
		_, data, err := c.Names[0].ReadEntry(ctx, cluster.LookupRequest{Bucket: bucket, Key: key})
		if err == nil && slots.Has(v.BucketSlots.SlotOf(bucket, key)) && bytes.Equal(data, []byte{byte(i)}) {
			keys++
		}
	}
	return keys, r.Lacks.Overlaps(&slots)
}

// restoreAll restores all name servers to the newest point in time that the backups in d have, and
// returns the number of keys that the servers then have. lacks says whether any of them has
// reported missing slots.
func (m *move) restoreAll(d *Dir) (keys int, lacks bool) {
	m.Helper()
	// The limit lies in the future, so that All chooses the newest point.
	p, states, err := d.All(time.Now().Add(day))
	must.Succeed(m, err)
	for i, id := range p.Volume.Names {
		n, missing := m.restore(p.Volume, id, &states[i])
		keys += n
		lacks = lacks || missing
	}
	return keys, lacks
}

// TestBackupDuringMove combines the backups of two name servers from different stages of a move.
// Each point in time must have all keys, or be reported as incomplete.
func TestBackupDuringMove(t *testing.T) {
	t.Parallel()
	recorded := newMove(t)
	// Each pair has the stages at which the source and the receiver are backed up. The order of the
	// stages is: beforeMove, copying, taken, ended, swept.
	for _, at := range [][2]int{{beforeMove, beforeMove}, {beforeMove, copying}, {copying, copying}, {copying, ended},
		{ended, copying}, {ended, taken}, {swept, beforeMove}, {swept, copying}, {swept, ended}, {swept, swept}} {
		t.Run(fmt.Sprint(at), func(t *testing.T) {
			m := *recorded
			m.T = t
			source, receiver := at[0], at[1]
			d, r := m.run(source, receiver)
			// r.Point is the point in time that this backup has saved. It is complete if the source
			// still has the slots, or the receiver has them. Only a complete point has a Volume.
			complete := source < ended || receiver >= taken
			if (r.Point.Volume != nil) != complete || (len(r.Failed) == 0) != complete {
				t.Fatalf("the point is complete: %t, want %t; %v", r.Point.Volume != nil, complete, r.Failed)
			}
			if complete {
				// Restore only the receiver, Names[1], into the volume as it is after the move. The
				// receiver must get all keys.
				s, err := d.OneIn(t.Context(), &m.after, m.after.Names[1], r.Point.Time)
				must.Succeed(t, err)
				if keys, lacks := m.restore(&m.after, m.after.Names[1], &s); keys != movedKeys || lacks {
					t.Errorf("the receiver alone has %d keys after the move; it lacks slots: %t", keys, lacks)
				}
			}

			// Earlier releases stored the descriptor without adapting its slots to the files, even
			// for an incomplete point. A restore of such a point must report the slots that it
			// lacks.
			must.Succeed(t, os.WriteFile(filepath.Join(r.Point.dir, volumeName), m.before.Append(nil), 0o600))
			d, err := Open(d.path)
			must.Succeed(t, err)
			keys, lacks := m.restoreAll(d)
			// Keys are lost only if the source has removed them, and the receiver has no copy yet.
			wantLostKeys := source == swept && receiver == beforeMove
			wantLacks := !complete
			if (keys < movedKeys) != wantLostKeys || lacks != wantLacks {
				t.Errorf("%d of %d keys are restored; slots are reported as lacking: %t", keys, movedKeys, lacks)
			}
		})
	}
}

// TestRestoreAfterRemoval restores a backup of two name servers after one of them was removed from
// the volume. It checks that the remaining server gets all keys.
func TestRestoreAfterRemoval(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	// Back up both name servers at the stage before the move, when each has its own slots. d is the
	// directory with the backup, and r is the report of the backup.
	d, r := m.run(beforeMove, beforeMove)
	// The variable "now" is the descriptor of the volume at the time of the restore. It is the
	// descriptor from the time of the backup, without the first name server.
	now := m.before
	now.Names = now.Names[1:]
	// p is the point in time of the backup. Its descriptor must give the slots of the removed
	// server to the remaining one. states has the saved state of each of the two servers.
	p, states, err := d.AllIn(&now, r.Point.Time)
	must.Succeed(t, err)
	must.Succeed(t, now.CanRestoreSlots(p.Volume))
	// Restore the remaining server. It is the only one in now.Names, but was the second one in the
	// backup, so its state is states[1].
	if keys, lacks := m.restore(p.Volume, now.Names[0], &states[1]); keys != movedKeys || lacks {
		t.Errorf("the name server that stays has %d keys; it lacks slots: %t", keys, lacks)
	}
}
