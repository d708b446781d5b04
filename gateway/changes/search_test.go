package changes

import (
	"testing"
	"time"

	"ostor/internal/cluster"
)

// TestSearchGoesOn lets the handler work for an hour on a key that the search has found. The next
// searches must find other keys meanwhile.
func TestSearchGoesOn(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, v *volume, _ *Reader) {
		first := true
		const idle = false
		v.set(idle, func(c *cluster.Change) ([]byte, error) {
			if c.Key == "large" && first {
				first = false
				v.mu.Unlock() // let other calls of Deliver run meanwhile
				time.Sleep(time.Hour)
				v.mu.Lock()
			}
			return nil, nil
		})
		v.write(t, "large", "1")
		// Let the search find the key "large", whose delivery then takes an hour.
		time.Sleep(3 * cluster.TakenFor)
		v.take()
		v.write(t, "small", "2")
		time.Sleep(2 * cluster.TakenFor)
		expect(t, "during the large one", v.take(), "photos/small 2")
	})
}

// TestSearchMissesNameServer checks that an unreachable name server shows in the job's status only
// if two searches in a row miss it. Otherwise ostor status would blame the targets for a takeover.
func TestSearchMissesNameServer(t *testing.T) {
	t.Parallel()
	run(t, func(t *testing.T, v *volume, r *Reader) {
		time.Sleep(time.Second) // so that each check below comes just after a search
		// In each round, "away" says whether the name server is unreachable, and "fails" whether
		// the job must report trouble afterwards.
		for i, round := range []struct{ away, fails bool }{{true, false}, {false, false}, {true, false}, {true, true},
			{false, false}} {
			v.away.Store(round.away)
			time.Sleep(cluster.TakenFor)
			if err := r.describe().Trouble; (err != nil) != round.fails {
				t.Errorf("search %d: %v", i, err)
			}
		}
	})
}
