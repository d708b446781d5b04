package admin

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"ostor/internal/fault"
)

// TestHangingMount lets the mount hang before the first description of the cluster, and later.
// Requests must get an answer soon, and the state must be unknown.
func TestHangingMount(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		reads := 0
		hang := make(chan struct{})
		var failure error
		m := New(Options{Cluster: func(context.Context) (Cluster, error) {
			reads++
			<-hang
			return Cluster{Time: time.Now(), State: "well", Hosts: []Host{{ID: "1"}}}, failure
		}})
		// ask gets a description of the cluster, and checks its state, its number of hosts, and
		// that it takes at most maxWait.
		ask := func(state string, hosts int, maxWait time.Duration) {
			t.Helper()
			begun := time.Now()
			c, err := m.DescribeCluster(t.Context())
			if err != nil || c.State != state || len(c.Hosts) != hosts || time.Since(begun) > maxWait {
				t.Errorf("%+v after %v, %v; want state %s after %v", c, time.Since(begun), err, state, maxWait)
			}
		}
		const noHosts, oneHost, atOnce = 0, 1, 0

		// The mount hangs from the start. Only the first request waits for it.
		ask(StateUnknown, noHosts, clusterFirst)
		ask(StateUnknown, noHosts, atOnce)
		close(hang)
		synctest.Wait()
		time.Sleep(clusterAge) // the age of a description counts from the start of its read
		ask("well", oneHost, atOnce)
		ask("well", oneHost, atOnce) // the answer comes from the cache
		if reads != 2 {
			t.Errorf("it was read %d times, want 2", reads)
		}

		// While the mount hangs again, requests get the last description until that is too old.
		hang = make(chan struct{})
		time.Sleep(clusterAge)
		ask("well", oneHost, clusterWait)
		time.Sleep(clusterUnknown)
		ask(StateUnknown, oneHost, atOnce)
		close(hang)
		synctest.Wait()

		// A mount that fails makes the state unknown at once.
		time.Sleep(clusterAge)
		failure = errors.New("input/output error")
		ask(StateUnknown, oneHost, atOnce)
		failure = nil
		ask("well", oneHost, atOnce)

		// Hanging reads use up the limit of readMount, until the mount answers.
		hang = make(chan struct{})
		for range maxMountReads {
			go func() {
				_, _ = readMount(t.Context(), m, func() (int, error) {
					<-hang
					return 0, nil
				})
			}()
		}
		synctest.Wait()
		_, err := readMount(t.Context(), m, func() (int, error) { return 0, nil })
		if !errors.Is(err, fault.Unavailable) {
			t.Errorf("a read besides %d that hang: %v", maxMountReads, err)
		}
		close(hang)
		synctest.Wait()
		if n, err := readMount(t.Context(), m, func() (int, error) { return 1, nil }); n != 1 || err != nil {
			t.Errorf("after that: %d, %v", n, err)
		}
	})
}
