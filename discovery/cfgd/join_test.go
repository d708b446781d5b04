package cfgd

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"ostor/discovery/configuration"
	"ostor/internal/fault"
)

// TestJoinBeforeElection asks a follower to admit a replica with the follower's own id or address.
// The follower must refuse at once, because it may win an election before it changes the members.
func TestJoinBeforeElection(t *testing.T) {
	t.Parallel()
	self := configuration.Replica{Host: 1, Address: "127.0.0.1:1"}
	// The store has no members, so the replica starts no election and stays a follower.
	store := raft.NewInmemStore()
	_, transport := raft.NewInmemTransport("")
	follower, err := raft.NewRaft(raftConfig(self, nil), &raft.MockFSM{}, store, store,
		raft.NewInmemSnapshotStore(), transport)
	if err != nil {
		t.Fatal(err)
	}
	defer follower.Shutdown()
	s := &session{replica: &Replica{self: member{Replica: self}, raft: follower}, loggedIn: true}
	for _, other := range []configuration.Replica{{Host: 9, Address: self.Address}, {Host: 1, Address: "127.0.0.1:2"}} {
		if _, err := s.join(&request{Replica: &other}); !errors.Is(err, fault.Exists) {
			t.Errorf("%v joins: %v", other, err)
		}
	}
}
