package objserver

import (
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
)

// TestNarrowMount uploads and downloads an object over a mount with 10 MiB/s. The backlog must keep
// the mount's queue so short that every read and write ends well within a gateway's timeout.
func TestNarrowMount(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "uploads 72 MiB")
	synctest.Test(t, func(t *testing.T) {
		// Each read or write holds the channel "link" as a lock for 100 ms. With pieces of 1 MiB,
		// that makes 10 MiB/s. The rule's Delay of 1 ns only keeps the rule from failing the call.
		link := make(chan struct{}, 1)
		longest := time.Duration(0)
		opts := testOptions(faultfs.New(newFS(t), 1, faultfs.Rule{
			Ops: faultfs.OpRead | faultfs.OpWrite, Name: "pool-*", Delay: 1, Then: func() {
				begin := time.Now()
				link <- struct{}{}
				time.Sleep(100 * time.Millisecond)
				longest = max(longest, time.Since(begin))
				<-link
			}}), &fake.Owner{Gen: 1})
		opts.BufferBytes = 128 << 20
		s := openChecked(t, opts)
		data := content(1, 72<<20)
		wantBytes(t, s, create(t, s, data), data)
		// Calls must have queued up, but none may have come close to the timeout.
		if longest < time.Second || longest >= mountTimeout-time.Second/2 {
			t.Errorf("the longest wait was %v", longest)
		}
	})
}
