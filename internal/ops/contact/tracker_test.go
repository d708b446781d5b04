package contact

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

const round = 500 * time.Millisecond

// network simulates the trackers of a cluster. Its calls take no time. The ids of the hosts begin
// at 1.
type network struct {
	now       time.Duration
	trackers  map[cluster.HostID]*Tracker
	reports   map[cluster.HostID]*Report
	reaches   func(from, to cluster.HostID) bool
	suspected []cluster.HostID // hosts that all others suspect because of missing heartbeats
	refuses   bool             // a failed call is a refused connection, and not a timeout
	calls     int
}

// newNetwork returns a working network of the given number of hosts, in which all hosts have heard
// each other.
func newNetwork(hosts cluster.HostID) *network {
	n := &network{now: round, trackers: map[cluster.HostID]*Tracker{}, reports: map[cluster.HostID]*Report{}}
	for id := cluster.HostID(1); id <= hosts; id++ {
		n.trackers[id] = NewTracker(id, round)
		n.reports[id] = &Report{Host: id, Quick: true, Heartbeat: 7, CanFence: true}
	}
	// Without arguments, isolate lets all hosts reach each other.
	n.isolate()
	n.run(int(hosts))
	return n
}

// isolate cuts some hosts off from all others, and repairs all other links. Without arguments it
// repairs the whole network.
func (n *network) isolate(off ...cluster.HostID) {
	n.reaches = func(from, to cluster.HostID) bool { return !slices.Contains(off, from) && !slices.Contains(off, to) }
}

// report returns the report that a host would send now.
func (n *network) report(id cluster.HostID) Report {
	r := *n.reports[id]
	r.Silent = n.trackers[id].Silences(n.now)
	return r
}

// run lets some rounds pass, in each of which all hosts make their calls.
func (n *network) run(rounds int) {
	for range rounds {
		n.now += round
		for id := cluster.HostID(1); n.trackers[id] != nil; id++ {
			n.callFrom(id)
		}
	}
}

// callFrom makes one round of calls for a host.
func (n *network) callFrom(id cluster.HostID) {
	// The map "others" says for each other host whether that host is not suspected.
	others := map[cluster.HostID]bool{}
	for other := range n.trackers {
		others[other] = !slices.Contains(n.suspected, other)
	}
	delete(others, id)
	t := n.trackers[id]
	for _, to := range t.BeginRound(n.now, others) {
		n.calls++
		if !n.reaches(id, to) {
			t.Failed(to, n.refuses)
			continue
		}
		n.trackers[to].Heard(n.now, n.report(id))
		t.Answered(to)
		t.Heard(n.now, n.report(to))
	}
}

// losses returns the hosts that are lost in the view of the host at.
func (n *network) losses(at cluster.HostID) []Loss { return n.trackers[at].Losses(n.now, n.report(at)) }

// wantNoLoss runs some rounds, in which no host may find another one lost.
func (n *network) wantNoLoss(t *testing.T, rounds int) {
	t.Helper()
	for i := range rounds {
		n.run(1)
		for id := range n.trackers {
			if losses := n.losses(id); len(losses) > 0 {
				t.Fatalf("after %d rounds, host %d has the losses %+v", i+1, id, losses)
			}
		}
	}
}

// TestMajorityFindsALostHost cuts host 1 off. All other hosts must find it lost, not too early, and
// must agree on who fences it. Host 1 itself must find nobody lost.
func TestMajorityFindsALostHost(t *testing.T) {
	t.Parallel()
	// rounds is the time that the loss may take beyond lostAfter. A large cluster needs longer,
	// because each round calls only a few hosts.
	for hosts, rounds := range map[cluster.HostID]int{3: 1, 5: 1, 40: 4} {
		n := newNetwork(hosts)
		n.isolate(1)
		n.wantNoLoss(t, lostAfter)
		n.run(rounds)
		// The last heartbeat of host 1 has the number 7, so two more would prove that it lives.
		want := []Loss{{Host: 1, ProofFrom: 9, Fencer: 2}}
		for id := cluster.HostID(2); id <= hosts; id++ {
			if got := n.losses(id); !reflect.DeepEqual(got, want) {
				t.Errorf("host %d of %d has the losses %+v, want %+v", id, hosts, got, want)
			}
		}
		if got := n.losses(1); len(got) > 0 {
			t.Errorf("the isolated host of %d has the losses %+v", hosts, got)
		}
	}
}

// TestNobodyIsLost has faults of the network after which no host may count as lost. In the names of
// the cases, "it" is host 1.
func TestNobodyIsLost(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name  string
		hosts cluster.HostID
		fault func(*network)
	}{
		{"one of two hosts", 2, func(n *network) { n.isolate(1) }},
		{"two of four hosts", 4, func(n *network) { n.isolate(1, 2) }},
		{"three of five hosts, which the others then suspect", 5, func(n *network) {
			n.isolate(3, 4, 5)
			n.run(lostAfter)
			n.suspected = []cluster.HostID{3, 4, 5}
		}},
		{"the whole network", 3, func(n *network) { n.isolate(1, 2, 3) }},
		{"one host still hears it", 5, func(n *network) {
			n.reaches = func(from, to cluster.HostID) bool {
				involves := func(h cluster.HostID) bool { return from == h || to == h }
				return !involves(1) || involves(5)
			}
		}},
		{"it can call, but cannot be called", 3, func(n *network) {
			n.reaches = func(_, to cluster.HostID) bool { return to != 1 }
		}},
		{"it has a slower profile", 3, func(n *network) {
			n.reports[1].Quick = false
			n.run(1)
			n.isolate(1)
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			n := newNetwork(test.hosts)
			test.fault(n)
			n.wantNoLoss(t, 2*excusedFor)
		})
	}
}

// TestLastHostAfterAnOutageGetsTime ends an outage of the whole network for all hosts but one. That
// host counts as lost only after excusedFor more rounds.
func TestLastHostAfterAnOutageGetsTime(t *testing.T) {
	t.Parallel()
	n := newNetwork(3)
	n.isolate(1, 2, 3)
	n.run(20)
	n.isolate(1)
	n.wantNoLoss(t, excusedFor-1)
	n.run(2)
	if len(n.losses(2)) != 1 {
		t.Error("the host that has not returned is never lost")
	}
}

// TestOldBrokenLink loses a host that one other host has not heard for a long time, because of a
// broken link. The loss must be found neither sooner nor later than usual.
func TestOldBrokenLink(t *testing.T) {
	t.Parallel()
	n := newNetwork(3)

	// Only the link between hosts 1 and 2 is broken.
	n.reaches = func(from, to cluster.HostID) bool { return from == 3 || to == 3 }
	n.wantNoLoss(t, forgetAfter+1)

	// Now host 3 loses host 1 too.
	n.isolate(1)
	n.wantNoLoss(t, voteAfter)
	n.run(lostAfter + 1 - voteAfter)
	if len(n.losses(2)) != 1 || len(n.losses(3)) != 1 {
		t.Errorf("the losses are %+v and %+v, want one for each", n.losses(2), n.losses(3))
	}
}

// TestOwnPauseIsNoSilence pauses all agents for a minute while host 1 is silent. The pause must not
// count towards that silence.
func TestOwnPauseIsNoSilence(t *testing.T) {
	t.Parallel()
	n := newNetwork(3)
	n.isolate(1)
	n.run(2)
	n.now += time.Minute
	n.wantNoLoss(t, lostAfter)
}

// TestWhoFences loses host 1, and checks which host is chosen to fence it. 0 means that nobody may.
func TestWhoFences(t *testing.T) {
	t.Parallel()
	client := CephClient{Cluster: "fsid", ID: 4121}
	for _, test := range []struct {
		name    string
		prepare func(*network)
		want    cluster.HostID
	}{
		// In the names of the cases, "it" is host 1.
		{"the first one that can", func(n *network) { n.reports[2].CanFence = false }, 3},
		{"nobody can", func(n *network) {
			n.reports[2].CanFence = false
			n.reports[3].CanFence = false
		}, 0},
		{"the first one has never heard it", func(n *network) {
			n.reaches = func(from, to cluster.HostID) bool { return from == 3 || to == 3 }
			n.trackers[2] = NewTracker(2, round)
		}, 3},
		{"its kernel refuses connections", func(n *network) { n.refuses = true }, 0},
		{"a living host has its client", func(n *network) {
			n.reports[1].Client = client
			n.reports[3].Client = client
		}, 0},
	} {
		n := newNetwork(3)
		test.prepare(n)
		// The three hosts hear each other for one round. Then host 1 is isolated until it counts as
		// lost. The view of host 3 is checked.
		n.run(1)
		n.isolate(1)
		n.run(lostAfter + 1)
		if got := n.losses(3); len(got) != 1 || got[0].Fencer != test.want {
			t.Errorf("%s: got %+v, want the fencer %d", test.name, got, test.want)
		}
	}
}

// TestStartingAgentIsNotFenced has a host whose agent was killed. Its next agent has opened the
// port, but does not answer yet. Nobody may fence that host.
func TestStartingAgentIsNotFenced(t *testing.T) {
	t.Parallel()
	n := newNetwork(3)
	n.run(1)
	n.isolate(1)

	// First the host refuses connections, and then the calls only time out.
	n.refuses = true
	n.run(lostAfter + 1)
	n.refuses = false
	n.run(lostAfter + 1)
	if got := n.losses(3); len(got) != 1 || got[0].Fencer != 0 {
		t.Errorf("got %+v, want a loss without a fencer", got)
	}
}

// TestSilenceNeedsOneProof checks that a host that hears nobody is asked for extra heartbeats only
// once, after proofAfter rounds.
func TestSilenceNeedsOneProof(t *testing.T) {
	t.Parallel()
	n := newNetwork(3)
	n.isolate(1)
	var at []int
	for i := range 20 {
		n.run(1)
		if n.trackers[1].NeedsProof(n.now) {
			at = append(at, i)
		}
	}
	if !slices.Equal(at, []int{proofAfter}) {
		t.Errorf("proofs are needed in the rounds %v, want only in round %d", at, proofAfter)
	}
}

// TestCallsDoNotGrowWithTheCluster checks that each host goes back to callsPerRound calls in a
// round once a silence has ended.
func TestCallsDoNotGrowWithTheCluster(t *testing.T) {
	t.Parallel()
	n := newNetwork(12)
	n.isolate(1)
	n.run(lostAfter)
	// Repair the network, and wait until the silence is forgotten. Then count the calls of the 12
	// hosts in 10 rounds.
	n.isolate()
	n.run(2 * freshFor)
	n.calls = 0
	n.run(10)
	if want := 10 * 12 * callsPerRound; n.calls != want {
		t.Errorf("%d calls in 10 rounds, want %d", n.calls, want)
	}
}

// TestReportTravels checks that a report survives encoding and decoding, and that Decode refuses
// other input.
func TestReportTravels(t *testing.T) {
	t.Parallel()
	want := Report{Host: 1, Quick: true, Heartbeat: 7, CanFence: true, Client: CephClient{"fsid", 4, "10.0.0.1:0/5"},
		Silent: []Silence{{Host: 2, Heartbeat: 3, Rounds: 4, Quick: true, Refused: true}}}
	b, err := want.Encode()
	must.Succeed(t, err)
	got, err := Decode(b)
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	for _, bad := range []string{"", "{}", "[1]"} {
		if _, err := Decode([]byte(bad)); err == nil {
			t.Errorf("%q is a report", bad)
		}
	}
}
