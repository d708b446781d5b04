package cfgd

import (
	"errors"
	"io"
	"sync"

	"github.com/hashicorp/raft"

	"ostor/discovery/cfgd/raftlog"
	"ostor/discovery/configuration"
	"ostor/internal/base/pause"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// machine is the state machine of Raft: it applies the changes that the replicas have agreed on.
type machine struct {
	store *raftlog.Store
	fail  func(error) // stops the replica; called if a change cannot be decoded

	// changed signals a new state. Element 0 wakes Replica.maintain, and element 1 wakes
	// Replica.publishAlways. Each has the capacity 1.
	changed [2]chan struct{}

	mu    sync.Mutex
	state *configuration.State // nil before the first change
	// last is the state from before the replica's last stop. Raft replays the log after a start,
	// but only once there is a leader. Until then, this state is used instead of the field state.
	last *configuration.State
}

var _ raft.FSM = (*machine)(nil)

func newMachine(store *raftlog.Store, fail func(error)) *machine {
	return &machine{store: store, changed: [2]chan struct{}{make(chan struct{}, 1), make(chan struct{}, 1)}, fail: fail}
}

// State returns the newest known state, or nil if there is none. Until Raft has replayed the log
// after a start, that is the state from before the last stop.
func (m *machine) State() *configuration.State {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.last == nil {
		return m.state
	}
	if m.state == nil || m.state.Epoch < m.last.Epoch {
		return m.last
	}
	return m.state
}

// loadLast sets m.last to the state from before the replica's last stop: the newest snapshot, and
// all later changes up to the given index. Raft's option RestoreCommittedLogs is meant for this,
// but in version 1.8.0 it makes a restarted replica forget the other replicas.
func (m *machine) loadLast(snapshots raft.SnapshotStore, last uint64) error {
	// Replay the changes in a separate machine, because Raft will apply them to m itself.
	past := newMachine(m.store, m.fail)
	at, err := past.readSnapshot(snapshots)
	if err != nil {
		return err
	}
	first, err := m.store.FirstIndex()
	if err != nil {
		return err
	}
	// Continue behind the snapshot. Index 0 is no entry.
	for at = max(at+1, first); at > 0 && at <= last; at++ {
		var l raft.Log
		err := m.store.GetLog(at, &l)
		if errors.Is(err, raft.ErrLogNotFound) {
			break
		}
		if err != nil {
			return err
		}
		if l.Type == raft.LogCommand {
			past.adopt(&l)
		}
	}
	m.last = past.state
	return nil
}

// readSnapshot loads the newest snapshot into m, and returns the index of its last entry. The index
// is 0 if there is no snapshot.
func (m *machine) readSnapshot(snapshots raft.SnapshotStore) (index uint64, err error) {
	list, err := snapshots.List()
	if err != nil || len(list) == 0 {
		return 0, err
	}
	meta, r, err := snapshots.Open(list[0].ID)
	if err != nil {
		return 0, err
	}
	return meta.Index, m.Restore(r)
}

// set replaces the state, and wakes the goroutines that wait for a change.
func (m *machine) set(s *configuration.State) {
	m.mu.Lock()
	m.state = s
	m.mu.Unlock()
	for _, c := range m.changed {
		pause.Wake(c)
	}
}

// outcome is the result of a change.
type outcome struct {
	state *configuration.State
	err   error
}

// Apply implements raft.FSM.
func (m *machine) Apply(l *raft.Log) any {
	m.store.NoteCommitted(l.Index)
	return m.adopt(l)
}

// adopt applies the change in a log entry to the state.
func (m *machine) adopt(l *raft.Log) outcome {
	c, err := configuration.DecodeChange(l.Data)
	if err != nil {
		// Stop this replica. Other replicas may be able to decode the change, and then the state of
		// this one would diverge from theirs.
		m.fail(err)
		return outcome{err: err}
	}
	after, err := configuration.Apply(m.state, c) // needs no lock: only this goroutine writes m.state
	if err == nil {
		m.set(after)
	}
	return outcome{after, err}
}

// Snapshot implements raft.FSM.
func (m *machine) Snapshot() (raft.FSMSnapshot, error) {
	if m.state == nil {
		return nil, fault.New(fault.Unavailable, "cfgd: there is no configuration yet")
	}
	return snapshot{m.state}, nil
}

// Restore implements raft.FSM.
func (m *machine) Restore(r io.ReadCloser) error {
	// Read one byte more than a control file may have, so that a snapshot that is too large is not
	// cut to a valid size.
	b, err := io.ReadAll(io.LimitReader(r, control.MaxBytes+1))
	if cerr := r.Close(); err == nil {
		err = cerr
	}
	if err != nil {
		return err
	}
	s, err := configuration.Decode(b)
	if err != nil {
		return fault.Wrap(fault.KindOf(err), err, "cfgd: snapshot")
	}
	m.set(s)
	return nil
}

// snapshot is a snapshot of Raft. It is stored in the format of a configuration file.
type snapshot struct{ *configuration.State }

func (s snapshot) Persist(sink raft.SnapshotSink) error {
	if _, err := sink.Write(s.Append(nil)); err != nil {
		_ = sink.Cancel()
		return err
	}
	return sink.Close()
}

func (snapshot) Release() {}
