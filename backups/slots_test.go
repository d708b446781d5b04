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
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/nameserver"
)

// The moments of a move.
const (
	beforeMove = iota
	copying    // the receiver has a copy, and the source has closed the slots
	taken      // the source does not know that yet
	ended      // the move is not published
	swept
	moments
)

const movedKeys = 16

// move has backups of both name servers from each moment of a move. The source gives all its slots
// to the receiver.
type move struct {
	*testing.T
	before, after discovery.Volume
	files         [moments][2][]byte
}

func (m *move) must(err error) {
	m.Helper()
	if err != nil {
		m.Fatal(err)
	}
}

func movedKey(i int) (cluster.BucketID, string) { return cluster.BucketID(1 + i), "dir/key" }

type laterOwner struct {
	owner
	generation uint64
}

func (o laterOwner) Generation() uint64 { return o.generation }

func nameOptions(fsys *memfs.FS, id cluster.ServiceID, generation uint64) nameserver.Options {
	return nameserver.Options{FS: fsys, Dir: discovery.ServiceDir(id), Owner: laterOwner{generation: generation},
		Objects: clustertest.NewLinks(), SegmentBytes: 256 << 10, LogBytes: 1 << 20}
}

func newMove(t *testing.T) *move {
	m, fsys, ctx := &move{T: t}, memfs.New(), t.Context()
	v, err := discovery.CreateVolume(fsys, discovery.VolumeSpec{Names: 2, Objects: 1})
	m.must(err)
	top, err := discovery.New(discovery.Options{FS: fsys, Volume: v.ID})
	m.must(err)
	defer top.Close()
	var servers [2]*nameserver.Server
	backUp := func(moment int) {
		for i, s := range servers {
			var b bytes.Buffer
			if _, err := s.BackupSince(ctx, v.Names[i], nameserver.BackupID{}, &b); err != nil {
				t.Error(err)
			}
			m.files[moment][i] = b.Bytes()
		}
	}
	room := make(chan struct{})
	for i, id := range v.Names {
		o := nameOptions(fsys, id, 1)
		o.Moves = nameserver.MovesOf(top, id)
		o.Moves.Send = func(_ context.Context, to cluster.ServiceID, msg cluster.SlotMessage) (
			cluster.SlotReply, error) {
			if msg.Step == cluster.SlotsTake {
				backUp(copying)
				defer backUp(taken)
			}
			return top.SendSlots(ctx, to, msg)
		}
		o.Moves.Publish = func(slots cluster.SlotSet, check func() error) error {
			select {
			case <-room:
			case <-ctx.Done():
			}
			return top.AssignSlots(slots, id, check)
		}
		s, err := nameserver.Open(ctx, o)
		m.must(err)
		t.Cleanup(func() { _ = s.Close(context.Background()) })
		servers[i] = s
		top.SetLocalName(id, s)
	}
	for i := range movedKeys {
		bucket, key := movedKey(i)
		keys, err := top.KeysFor(bucket, key)
		m.must(err)
		_, err = keys.CreateEmbedded(ctx, cluster.CreateEntryRequest{Bucket: bucket,
			Entry: cluster.Entry{Key: key, Size: 1, ETag: "x"}}, []byte{byte(i)})
		m.must(err)
	}
	backUp(beforeMove)
	m.must(servers[0].MoveSlots(ctx, v.KeySlotsOf(v.Names[0]), v.Names[1]))
	for servers[0].SlotReport().Lacks.Empty() {
		time.Sleep(time.Millisecond)
	}
	backUp(ended)
	close(room)
	for !servers[0].SlotReport().Rest.Empty() || !servers[1].SlotReport().Unpublished.Empty() {
		time.Sleep(time.Millisecond)
	}
	backUp(swept)
	m.before, m.after = v, top.Volume()
	return m
}

// run makes a point in time whose two files are of these moments.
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
	m.must(err)
	d, err := Open(path)
	m.must(err)
	return d, r
}

// restore restores a name server as a command does, starts it in a volume, and counts its keys.
func (m *move) restore(v *discovery.Volume, id cluster.ServiceID, s *State) (keys int, lacks bool) {
	m.Helper()
	fsys, ctx, slots := memfs.New(), m.Context(), v.KeySlotsOf(id)
	m.must(fsys.MkdirAll(discovery.ServiceDir(id)))
	r, err := nameserver.RestoreWith(ctx, nameOptions(fsys, id, 2), id,
		func() (io.ReadCloser, error) { return s.Open(func(int) {}) }, &s.Moved)
	m.must(err)
	o := nameOptions(fsys, id, 3)
	o.Tool = true
	tool, err := nameserver.Open(ctx, o)
	m.must(err)
	m.must(errors.Join(tool.BuildLinks(ctx), tool.Check(ctx), tool.Close(ctx)))

	o = nameOptions(fsys, id, 4)
	o.Moves = &nameserver.Moves{Self: id, Placement: v.BucketSlots, Assigned: func() cluster.SlotSet { return slots }}
	srv, err := nameserver.Open(ctx, o)
	m.must(err)
	for i := range movedKeys {
		bucket, key := movedKey(i)
		_, data, err := srv.ReadEntry(ctx, cluster.LookupRequest{Bucket: bucket, Key: key})
		if err == nil && slots.Has(v.BucketSlots.SlotOf(bucket, key)) && bytes.Equal(data, []byte{byte(i)}) {
			keys++
		}
	}
	m.must(errors.Join(srv.SweepSlots(ctx), srv.Check(ctx), srv.Close(ctx)))
	return keys, r.Lacks.Overlaps(&slots)
}

// restoreAll returns the number of keys after a restore of all name servers.
func (m *move) restoreAll(d *Dir) (keys int, lacks bool) {
	m.Helper()
	p, states, err := d.All(time.Now().Add(day))
	m.must(err)
	for i, id := range p.Volume.Names {
		n, missing := m.restore(p.Volume, id, &states[i])
		keys, lacks = keys+n, lacks || missing
	}
	return keys, lacks
}

// TestBackupDuringMove combines the backups of two name servers from different moments of a move.
// Each point in time must have all keys, or be reported as incomplete.
func TestBackupDuringMove(t *testing.T) {
	t.Parallel()
	recorded := newMove(t)
	for _, at := range [][2]int{{beforeMove, beforeMove}, {beforeMove, copying}, {copying, copying}, {copying, ended},
		{ended, copying}, {ended, taken}, {swept, beforeMove}, {swept, copying}, {swept, ended}, {swept, swept}} {
		t.Run(fmt.Sprint(at), func(t *testing.T) {
			m := *recorded
			m.T = t
			d, r := m.run(at[0], at[1])
			complete := at[0] < ended || at[1] >= taken
			if (r.Point.Volume != nil) != complete || (len(r.Failed) == 0) != complete {
				t.Fatalf("the point is complete: %t, want %t; %v", r.Point.Volume != nil, complete, r.Failed)
			}
			if complete {
				s, err := d.OneIn(t.Context(), &m.after, m.after.Names[1], r.Point.Time)
				m.must(err)
				if keys, lacks := m.restore(&m.after, m.after.Names[1], &s); keys != movedKeys || lacks {
					t.Errorf("the receiver alone has %d keys after the move; it lacks slots: %t", keys, lacks)
				}
			}
			// Releases have stored the descriptor as it was, and called such a point complete.
			m.must(os.WriteFile(filepath.Join(r.Point.dir, volumeName), m.before.Append(nil), 0o600))
			d, err := Open(d.path)
			m.must(err)
			keys, lacks := m.restoreAll(d)
			if lost := at == [2]int{swept, beforeMove}; (keys < movedKeys) != lost || lacks == complete {
				t.Errorf("%d of %d keys are restored; slots are reported as lacking: %t", keys, movedKeys, lacks)
			}
		})
	}
}

// TestRestoreAfterRemoval returns to a time at which a name server had names that is gone since.
func TestRestoreAfterRemoval(t *testing.T) {
	t.Parallel()
	m := newMove(t)
	d, r := m.run(beforeMove, beforeMove)
	now := m.before
	now.Names = now.Names[1:]
	p, states, err := d.AllIn(&now, r.Point.Time)
	m.must(err)
	m.must(now.CanRestoreSlots(p.Volume))
	if keys, lacks := m.restore(p.Volume, now.Names[0], &states[1]); keys != movedKeys || lacks {
		t.Errorf("the name server that stays has %d keys; it lacks slots: %t", keys, lacks)
	}
}
