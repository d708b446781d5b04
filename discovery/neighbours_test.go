package discovery

import (
	"bytes"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// neighbourhood is a gateway on host 1. The first two of three object servers run there too.
type neighbourhood struct {
	*Topology
	t       *testing.T
	mount   *faultfs.FS
	ids     []cluster.ServiceID
	servers []*fakeObject
	listed  atomic.Pointer[[]cluster.ServiceID] // what Options.Neighbours returns
}

// inNeighbourhood calls run in a synctest bubble, with a new neighbourhood: a gateway and two
// object servers on host 1, and a third object server on host 2.
func inNeighbourhood(t *testing.T, run func(h *neighbourhood)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		h := &neighbourhood{t: t, mount: faultfs.New(memfs.New(), 1)}
		h.ids = mustCreate(t, h.mount, 1, 3).Objects() // one name server and three object servers
		n := &network{objs: map[string]*fakeObject{}}
		for i, id := range h.ids {
			h.servers = append(h.servers, &fakeObject{readBody: true})
			n.objs[fmt.Sprint(i)] = h.servers[i]
			claim(t, h.mount, id, 1)
			host := cluster.HostID(1 + i/2) // hosts 1, 1 and 2
			owner := Owner{Service: id, Host: host, Generation: 1, Addresses: []string{fmt.Sprint(i)}}
			must.Succeed(t, PublishOwner(h.mount, ServiceDir(id), owner))
		}
		h.listed.Store(new(h.ids[:2]))
		opts := n.options(h.mount)
		opts.Host = 1
		opts.Neighbours = func() []cluster.ServiceID { return *h.listed.Load() }
		h.Topology = open(t, opts)
		run(h)
	})
}

// expect checks which servers PlaceNear chooses for the seeds 0 and 1.
func (h *neighbourhood) expect(when string, want ...cluster.ServiceID) {
	h.t.Helper()
	var got []cluster.ServiceID
	for seed := range uint64(2) {
		if id, found := h.PlaceNear(cluster.StandardClass, seed); found {
			got = append(got, id)
		}
	}
	if !slices.Equal(got, want) {
		h.t.Errorf("%s: uploads go to %v, want %v", when, got, want)
	}
}

// upload sends an object of one byte to a server.
func (h *neighbourhood) upload(to cluster.ServiceID) error {
	server := must.Get(h.ObjectServer(to))
	_, err := server.CreateObject(h.t.Context(), cluster.ObjectID{1}, 1, bytes.NewReader([]byte("x")))
	return err
}

// TestNeighboursTakeTurns checks that consecutive uploads alternate between the object servers on
// the gateway's host, and follow a change of that list.
func TestNeighboursTakeTurns(t *testing.T) {
	inNeighbourhood(t, func(h *neighbourhood) {
		h.expect("at the start", h.ids[0], h.ids[1])
		const (
			otherClass = 1
			seed       = 0
		)
		if id, found := h.PlaceNear(otherClass, seed); found {
			t.Errorf("server %s takes another storage class", id)
		}
		h.listed.Store(new(h.ids[1:2]))
		time.Sleep(2 * time.Second) // until a poll has seen the new list
		h.expect("after one has left", h.ids[1], h.ids[1])
	})
}

// TestFailedNeighbourIsAvoided lets the two object servers on the gateway's host fail one after the
// other. PlaceNear must first choose only the remaining one, and then none.
func TestFailedNeighbourIsAvoided(t *testing.T) {
	inNeighbourhood(t, func(h *neighbourhood) {
		// want has the servers that PlaceNear must choose for two seeds, after server i has failed.
		for i, want := range [][]cluster.ServiceID{{h.ids[1], h.ids[1]}, nil} {
			fail(&h.servers[i].err, fault.New(fault.Unavailable, "I/O error"))
			if h.upload(h.ids[i]) == nil {
				t.Fatal("the upload has succeeded")
			}
			h.expect(fmt.Sprint("after failure ", i+1), want...)
		}
	})
}

// TestSocketOfKilledServer lets Options.Neighbours list a server that another host has taken over.
// PlaceNear must not choose that server.
func TestSocketOfKilledServer(t *testing.T) {
	inNeighbourhood(t, func(h *neighbourhood) {
		// The third server is listed as a neighbour, as if it had left its socket on this host.
		// From the upload, the gateway learns that the server runs on host 2.
		h.listed.Store(new(h.ids[1:]))
		must.Succeed(t, h.upload(h.ids[2]))
		time.Sleep(2 * time.Second) // until a poll has seen the new list
		h.expect("with a dead socket", h.ids[1], h.ids[1])
	})
}

// TestNoNeighboursWhileMountFails checks that uploads do not prefer the object servers of the
// gateway's host while that host's mount fails.
func TestNoNeighboursWhileMountFails(t *testing.T) {
	inNeighbourhood(t, func(h *neighbourhood) {
		h.mount.Add(faultfs.Rule{}) // an empty rule lets every operation fail
		time.Sleep((silentMountPolls + 1) * time.Second)
		// With no servers given, expect demands that PlaceNear chooses none.
		h.expect("without the mount")
		h.mount.Clear()
		time.Sleep(2 * time.Second)
		h.expect("with the mount", h.ids[0], h.ids[1])
	})
}
