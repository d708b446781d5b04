package survey

import (
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

const lostHost cluster.HostID = 7

// publishHeartbeat writes a complete heartbeat of lostHost.
func publishHeartbeat(t *testing.T, fsys fsbackend.FS, seq uint64) {
	t.Helper()
	beat := discovery.Heartbeat{Host: lostHost, Boot: 1, Seq: seq, Wall: time.Now(), Hostname: "lost"}
	must.Succeed(t, discovery.PublishHeartbeat(fsys, beat))
}

// interruptHeartbeat leaves an incomplete heartbeat file of lostHost, as a power cut does.
func interruptHeartbeat(t *testing.T, fsys fsbackend.FS, seq uint64, content []byte) {
	t.Helper()
	f, err := fsys.Create(discovery.HostsDir + "/" + lostHost.String() + "/" + fsbackend.GenerationName(seq))
	must.Succeed(t, err)
	_, err = f.WriteAt(content, 0)
	must.Succeed(t, err)
	must.Succeed(t, f.Close())
}

// surveyLostHost returns what an inquiry finds out about lostHost.
func surveyLostHost(t *testing.T, fsys fsbackend.FS) *Host {
	t.Helper()
	hosts, err := ReadHosts(fsys, time.Now())
	must.Succeed(t, err)
	if len(hosts) != 1 {
		t.Fatalf("found %d hosts, want 1", len(hosts))
	}
	const wait = 10 * time.Second
	must.Succeed(t, ConfirmSilence(t.Context(), fsys, hosts, time.Now(), wait))
	return hosts[0]
}

// TestInterruptedHeartbeat has a host that loses its power while it writes a heartbeat. The
// incomplete file must not count as a sign of life.
func TestInterruptedHeartbeat(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name  string
		files map[uint64][]byte // the incomplete files by number; the complete heartbeat is 10
	}{
		{"none", nil},
		{"empty", map[uint64][]byte{11: nil}},
		{"zeroes", map[uint64][]byte{11: make([]byte, 200)}},
		{"empty again after a boot", map[uint64][]byte{11: nil, 12: nil}},
		{"empty after failed ones", map[uint64][]byte{15: nil}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				fsys := memfs.New()
				publishHeartbeat(t, fsys, 10)
				for seq, content := range tc.files {
					interruptHeartbeat(t, fsys, seq, content)
				}
				must.Succeed(t, discovery.PublishFenced(fsys, lostHost))
				time.Sleep(SilentFor)

				h := surveyLostHost(t, fsys)
				if !h.Silent || !h.fenced || h.Seq != 10 {
					t.Errorf("silent: %t, fenced: %t, heartbeat %d; want true, true, 10", h.Silent, h.fenced, h.Seq)
				}

				// A complete heartbeat that arrives during the wait ends the silence.
				time.AfterFunc(time.Second, func() { publishHeartbeat(t, fsys, 16) })
				if surveyLostHost(t, fsys).Silent {
					t.Error("the host is silent after a new heartbeat")
				}
			})
		})
	}
}
