package replica

import (
	"fmt"
	"sync"
	"testing"
	"time"
)

// hangMount makes the checks of the lease wait for some time, as a hanging mount does. The process
// goes on running, and still reaches its partner.
func (p *process) hangMount(d time.Duration) {
	p.leaseWaitsUntil.Store(new(time.Now().Add(d)))
}

// awaitLease runs in each check of the lease, and waits until the time that hangMount has set.
func (p *process) awaitLease() {
	if until := p.leaseWaitsUntil.Load(); until != nil {
		time.Sleep(time.Until(*until))
	}
}

// TestBackupReplacesPrimaryWithoutLease hangs the mount of the primary. The primary cannot answer
// requests then, so its messages must not keep the backup from taking over. A gateway on its host
// may go on sending reads to it.
func TestBackupReplacesPrimaryWithoutLease(t *testing.T) {
	const hang = 20 * failoverTimeout
	for _, reads := range []int{0, 40} {
		t.Run(fmt.Sprintf("%d reads", reads), func(t *testing.T) {
			inBubble(t, func(t *testing.T, p *pair) {
				p.add()
				p.settle()

				// Hang the primary's mount, and send it a read every quarter of a failover timeout.
				hung := p.sides[0].process.Load()
				begin := time.Now()
				hung.hangMount(hang)
				var readers sync.WaitGroup
				for i := range reads {
					readers.Go(func() {
						time.Sleep(time.Duration(i) * failoverTimeout / 4)
						_, _ = hung.get(t.Context()) // the read is made only so that the primary asks its backup
					})
				}

				// The backup must take over in time, and accept the second increment.
				if n := p.callUntilOK(p.sides[1].process.Load(), (*process).add); n != 2 {
					t.Errorf("the counter is %d, want 2", n)
				}
				if waited := time.Since(begin); waited > 2*failoverTimeout {
					t.Errorf("the backup has taken a change after %v, want at most %v", waited, 2*failoverTimeout)
				}

				// When the hang is over, both name servers must have that change.
				readers.Wait()
				time.Sleep(hang)
				p.compare()
				if n := p.get(); n != 2 {
					t.Errorf("the counter is %d after the return of the mount, want 2", n)
				}
			})
		})
	}
}

// TestTermOutlastsStall hangs the mounts of both members. The backup gets its mount back first, and
// must not count the stall as a silence of the primary.
func TestTermOutlastsStall(t *testing.T) {
	const stall = 60 * failoverTimeout
	inBubble(t, func(t *testing.T, p *pair) {
		p.add()
		p.settle()
		time.Sleep(failoverTimeout + failoverTimeout/8) // the stall begins between two regular messages
		home := p.sides[0].process.Load()
		term := home.currentState().term

		// Hang both mounts, the primary's a little longer, and wait until both have long recovered.
		home.hangMount(stall + failoverTimeout/8)
		p.sides[1].process.Load().hangMount(stall)
		time.Sleep(2 * stall)

		p.compare()
		if now := home.currentState().term; now != term {
			t.Errorf("the term is %d, want %d", now, term)
		}
	})
}
