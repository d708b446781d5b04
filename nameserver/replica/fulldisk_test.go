package replica

import (
	"fmt"
	"testing"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
)

// TestLateStartOnFullDisk starts one name server long after the other, on a disk without room for
// the file that ends a term. The term must go on, so that the records are available once both name
// servers run.
func TestLateStartOnFullDisk(t *testing.T) {
	inBubble(t, func(t *testing.T, p *pair) {
		want := p.add()
		p.settle()
		for _, s := range p.sides {
			s.kill()
		}

		// From here on, the file that ends a term cannot be created.
		p.fs = faultfs.New(p.fs, 1, faultfs.Rule{Ops: faultfs.OpCreate | faultfs.OpMkdir, Name: "*.ended",
			Err: fault.NoSpace})

		// The backup starts first, and tries in vain to take over. The sleeps outlast all timeouts.
		p.sides[1].start()
		time.Sleep(5 * failoverTimeout)
		home := p.sides[0].start()
		time.Sleep(10 * failoverTimeout)
		if n, err := home.get(t.Context()); n != want || err != nil {
			t.Errorf("the counter is %d, want %d: %v", n, want, err)
		}
	})
}

// TestReturnOnFullDisk restarts a name server while the disk has few inodes or none. If the new
// term cannot begin, the name server that was alone must go on answering. Once there are inodes
// again, both name servers must have the records.
func TestReturnOnFullDisk(t *testing.T) {
	for down := range 2 {
		for inodes := range 4 {
			t.Run(fmt.Sprintf("side %d, %d inodes", down, inodes), func(t *testing.T) {
				inBubble(t, func(t *testing.T, p *pair) {
					// Restart both name servers on a mount to which faults can be added.
					p.stop()
					disk := faultfs.New(p.fs, 1)
					p.fs = disk
					for _, s := range p.sides {
						s.start()
					}
					p.settle()

					// One name server goes down, and misses a change. When it returns, the disk
					// lets only a few more of the files that mark terms be created.
					p.sides[down].kill()
					want := p.add()
					disk.Add(faultfs.Rule{Ops: faultfs.OpCreate | faultfs.OpMkdir, Name: Dir + "/*/*", Skip: inodes,
						Err: fault.NoSpace})
					p.sides[down].start()

					// Changes and reads must work throughout the attempts to begin a new term.
					for range 3 {
						time.Sleep(10 * failoverTimeout)
						want++
						if p.add() != want || p.get() != want {
							t.Fatalf("the counter is %d, want %d", p.get(), want)
						}
					}

					// Once the disk has free inodes again, the name server that came back gets the
					// records, and can serve them alone.
					disk.Clear()
					p.compare()
					p.sides[1-down].destroy()
					if n := p.get(); n != want {
						t.Errorf("the side that came back has %d, want %d", n, want)
					}
				})
			})
		}
	}
}
