package replica

import (
	"testing"
	"time"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
)

// TestLateStartOnFullDisk starts the two sides one long after the other, on a disk without room for
// the file that ends a term. Then the term must go on.
func TestLateStartOnFullDisk(t *testing.T) {
	inBubble(t, func(t *testing.T, p *pair) {
		want := p.add()
		p.settle()
		for _, s := range p.sides {
			s.kill()
		}
		p.fs = faultfs.New(p.fs, 1, faultfs.Rule{Ops: faultfs.OpCreate | faultfs.OpMkdir, Name: "*.ended",
			Err: fault.NoSpace})
		p.sides[1].start()
		time.Sleep(5 * patience)
		home := p.sides[0].start()
		time.Sleep(10 * patience)
		if n, err := home.get(t.Context()); n != want || err != nil {
			t.Errorf("the counter is %d, want %d: %v", n, want, err)
		}
	})
}
