//go:build linux

// Package kill kills `ostor serve` with SIGKILL under load, again and again. Every acknowledged
// write must be there afterwards, deleted objects must stay deleted, a restart must serve within
// two seconds, and fsck must find no problem. Other tests pause the server with SIGSTOP.
package kill

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"ostor/gateway/admin"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
)

func TestMain(m *testing.M) { rig.Main(m, 8) }

// newStore returns a store with two servers of each kind. Its settings make the servers write
// checkpoints and free deleted blocks often, so that a kill is likely to interrupt that work.
func newStore(t testing.TB) *rig.Store {
	t.Helper()
	return rig.NewSmallStore(t, "OSTOR_NS=2", "OSTOR_OS=2", "OSTOR_GARBAGE_DELAY=50ms", "OSTOR_CACHE=4",
		"OSTOR_MEMTABLE=2", "OSTOR_LOG=warn")
}

const versioningEnabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>"

// TestKillUnderLoad kills the server under load several times. Nothing acknowledged may be lost.
func TestKillUnderLoad(t *testing.T) {
	t.Parallel()
	rounds := 2
	if os.Getenv("OSTOR_CRASH") == "long" {
		rounds = 60
	} else if longtest.On(t) {
		rounds = 6
	}
	killUnderLoad(t, rounds)
}

// BenchmarkBoundRestart fails if a restart after kill -9 takes more than 2 s. A restart that waited
// for the lease of the dead process would take much longer.
func BenchmarkBoundRestart(b *testing.B) {
	for b.Loop() {
		slowest := killUnderLoad(b, 6)
		b.ReportMetric(slowest.Seconds(), "s/restart")
		if slowest > 2*time.Second {
			b.Errorf("a restart took %v, want at most 2 s", slowest)
		}
	}
}

// killUnderLoad kills the server and checks its data in each round. It returns the longest restart.
func killUnderLoad(t testing.TB, rounds int) (slowest time.Duration) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 1))
	s := newStore(t).Serve()
	l := newLoad(t, s)
	s.Put("/"+buckets[1]+"?versioning", versioningEnabled)
	for round := range rounds {
		// Kill the server at a random moment of the load.
		l.start()
		time.Sleep(time.Duration(rng.IntN(700)) * time.Millisecond)
		s.Kill()
		l.endAfterFault()

		// Restart the server, and compare its objects and counters with what the workers know.
		begun := time.Now()
		s.Serve()
		slowest = max(slowest, time.Since(begun))
		l.verify(s)
		for _, bucket := range buckets {
			checkUsage(t, s, bucket)
		}
		if t.Failed() {
			t.Fatalf("that was round %d", round)
		}
	}
	acked := 0
	for _, w := range l.workers {
		acked += w.acked
	}
	t.Logf("%d kills, %d acknowledged writes, restarts took up to %v", rounds, acked, slowest)
	if acked == 0 {
		t.Error("nothing was acknowledged: the test tried nothing")
	}
	s.Kill()
	checkFiles(t, s)
	return slowest
}

// checkUsage checks that the usage counters of a bucket agree with a listing of all its versions
// and uploads.
func checkUsage(t testing.TB, s *rig.Store, bucket string) {
	t.Helper()
	got := harness.Decode[admin.Bucket](t, s.Get("/-/admin/v1/buckets/"+bucket)).Usage
	const pageSize = 1000
	listing, err := harness.ListAll(t.Context(), s.SDK(harness.NoRetries), bucket, pageSize)
	must.Succeed(t, err)
	if want, _ := listing.Count(); got == nil || got.ClassUsage != want {
		t.Errorf("the counters of bucket %s say %+v, and it has %+v", bucket, got, want)
	}
}

// checkFiles runs fsck on a stopped store. fsck must print nothing but its summary.
func checkFiles(t testing.TB, s *rig.Store) {
	t.Helper()
	for line := range strings.Lines(s.Run("ostor-ctl", "fsck")) {
		if !strings.HasPrefix(line, "volume") {
			t.Errorf("fsck: %s", line)
		}
	}
}

// TestSecondServer starts a second server on a directory that is already served. The second server
// must name the pid of the first, and exit with code 1.
func TestSecondServer(t *testing.T) {
	t.Parallel()
	s := newStore(t).Serve()
	rig.Exits(t, 1, fmt.Sprint("pid ", s.Server.Pid()), s.ServeCommand("--listen", "127.0.0.1:0"))
	s.Get("/")
}
