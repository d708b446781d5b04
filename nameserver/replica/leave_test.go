package replica

import (
	"context"
	"fmt"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
)

// leave ends the process of a name server like a planned stop.
func (s *side) leave() {
	s.process.Load().Leave(context.Background())
	s.kill()
}

// atOnce sends a request to the process q, and checks that it returns want without waiting for any
// timeout.
func (p *pair) atOnce(q *process, request func(*process, context.Context) (uint64, error), want uint64) {
	p.t.Helper()
	began := time.Now()
	n, err := request(q, p.t.Context())
	if err != nil || n != want || time.Since(began) > failoverTimeout/20 {
		p.t.Errorf("got %d, %v after %s; want %d at once", n, err, time.Since(began), want)
	}
}

// TestLeave stops each member in a planned way. The first request at its partner must not wait for
// a timeout, whenever that request comes.
func TestLeave(t *testing.T) {
	for _, leaves := range []int{0, 1} {
		for _, after := range []time.Duration{0, failoverTimeout / 3, failoverTimeout} {
			for _, reads := range []bool{true, false} {
				t.Run(fmt.Sprintf("side %d, after %s, reads %t", leaves, after, reads), func(t *testing.T) {
					inBubble(t, func(t *testing.T, p *pair) {
						p.add()
						p.settle()
						p.sides[leaves].leave()
						time.Sleep(after)

						// The counter is 1. The first request is a read or an increment.
						stays := p.sides[1-leaves].process.Load()
						if reads {
							p.atOnce(stays, (*process).get, 1)
						}
						p.atOnce(stays, (*process).add, 2)
						p.sides[leaves].start()
						p.compare()
					})
				})
			}
		}
	}
}

// TestReturnDelaysNobody checks that changes are not delayed while the name server to which the
// records belong comes back from a planned stop, gets its copy, and becomes the primary again.
func TestReturnDelaysNobody(t *testing.T) {
	inBubble(t, func(t *testing.T, p *pair) {
		p.settle()
		p.sides[0].leave()
		want := p.add()
		home := p.sides[0].start()

		// The partner hands back the role after steadyFor failover timeouts. Make changes for much
		// longer than that.
		end := time.Now().Add(3 * steadyFor * failoverTimeout)
		for ; time.Now().Before(end); time.Sleep(failoverTimeout / 50) {
			began := time.Now()
			want++
			if p.add() != want || time.Since(began) > failoverTimeout/5 {
				t.Fatalf("change %d is wrong, or took %s", want, time.Since(began))
			}
		}
		if s := home.currentState(); s.role != primary {
			t.Errorf("the home is %s", s.role)
		}
	})
}

// TestLeaveKeepsTerm stops and restarts members while no request comes. The term must go on, so
// that both copies stay valid.
func TestLeaveKeepsTerm(t *testing.T) {
	// Each case lists the name servers that stop, and then start again, in that order.
	for _, order := range [][]int{{0}, {1}, {0, 1}, {1, 0}} {
		t.Run(fmt.Sprint(order), func(t *testing.T) {
			inBubble(t, func(t *testing.T, p *pair) {
				p.add()
				p.settle()
				term := p.sides[0].process.Load().currentState().term
				for _, i := range order {
					p.sides[i].leave()
				}
				for _, i := range order {
					p.sides[i].start()
				}
				time.Sleep(failoverTimeout)

				// Server 0 must still be the primary, server 1 the backup, and the term the same.
				p.atOnce(p.sides[0].process.Load(), (*process).add, 2)
				if _, err := p.sides[1].process.Load().get(t.Context()); err == nil {
					t.Error("the backup has taken over")
				}
				if now := p.sides[0].process.Load().currentState().term; now != term {
					t.Errorf("the term is %d, want %d", now, term)
				}
			})
		})
	}
}

// TestLeaveToOldFiles tells a member whose files are an old copy that its partner stops. The member
// must refuse that message, and must not answer with its old records.
func TestLeaveToOldFiles(t *testing.T) {
	for _, stays := range []int{0, 1} {
		inBubble(t, func(t *testing.T, p *pair) {
			p.add()
			p.settle()

			// Save the files, make a second change, and restart one name server with the saved
			// files.
			s := p.sides[stays]
			old := p.fs.(*memfs.FS).CrashClone(memfs.Everything)
			p.add()
			s.kill()
			s.removeFiles()
			copyTree(t, old, p.fs, s.dir())
			q := s.start()

			// Announce the stop of the other name server, which has the second change.
			other := s.other().process.Load().currentState()
			r, err := q.Handle(t.Context(),
				cluster.ReplicaMessage{Kind: cluster.ReplicaLeave, Term: other.term, Seq: other.seq})
			if err != nil || r.OK {
				t.Errorf("side %d answers %+v, %v", stays, r, err)
			}
			if n := p.get(); n != 2 {
				t.Errorf("the counter is %d, want 2", n)
			}
		})
	}
}
