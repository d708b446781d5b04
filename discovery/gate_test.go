package discovery

import (
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/base/hold"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// download starts a download whose client reads nothing, so that it lasts until the test ends.
func (w *heldWorld) download(from cluster.ObjectServer, request hold.Request) {
	client, to := io.Pipe()
	w.t.Cleanup(func() { _ = client.Close() })
	const (
		offset = 0
		length = 1
	)
	go func() {
		_ = from.ReadObject(hold.With(w.t.Context(), request), cluster.ObjectID{1}, offset, length, to)
	}()
}

// wantHeldAfter sleeps for d, and then checks that want calls of w.request are held.
func (w *heldWorld) wantHeldAfter(d time.Duration, want int64) {
	w.t.Helper()
	time.Sleep(d)
	if got := w.request.Calls.Load(); got != want {
		w.t.Errorf("%d calls are held, want %d", got, want)
	}
}

// TestTransferIsNotHeldAfterMountAnswers checks that a long download counts as held during a short
// hang of the mount, but not afterwards.
func TestTransferIsNotHeldAfterMountAnswers(t *testing.T) {
	t.Parallel()
	for name, hangOf := range map[string]func(*simHost) *atomic.Bool{
		"the poll and the monitor notice it": func(mount *simHost) *atomic.Bool { return &mount.hangs },
		"only the monitor notices it":        func(mount *simHost) *atomic.Bool { return &mount.writesHang },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				w := newHeldWorld(t, 1) // with one object server
				mount := &simHost{FS: w.fs}
				s, _ := w.withBusyObject(mount)
				w.tp.MonitorConnectivity(ConnectivityOptions{Host: 1, NoRoute: func(string) bool { return false }})
				w.download(s, w.request)

				hangOf(mount).Store(true)
				// Wake the monitor, as the move of another server would.
				monitor := w.tp.connectivity.monitor.Load()
				monitor.note(&monitor.callsFail, true)
				w.wantHeldAfter(2500*time.Millisecond, 1)

				hangOf(mount).Store(false)
				w.wantHeldAfter(2500*time.Millisecond, 0)
			})
		})
	}
}

// TestTransferIsNotHeldAfterServerAnswers lets a download fail, and lets its server answer again
// before the download has begun to sleep. The download must not stay held.
func TestTransferIsNotHeldAfterServerAnswers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := newHeldWorld(t, 1) // with one object server
		s, fake := w.object(0)
		fake.sendAtMax = 0 // the download fails before its first byte
		fail(&fake.err, fault.New(fault.Unavailable, "the connection broke"))
		// After the failure, the download is delayed for a second before it begins to sleep.
		w.download(s, &slowRequest{Request: w.request, delay: time.Second})
		w.wantHeldAfter(time.Second/2, 1)

		// Meanwhile another call gets an answer, which opens the gate.
		fake.err.Store(nil)
		if err := s.ReadObject(t.Context(), cluster.ObjectID{1}, 0, 1, io.Discard); err != nil {
			t.Fatal(err)
		}
		w.wantHeldAfter(2*time.Second, 0)
	})
}
