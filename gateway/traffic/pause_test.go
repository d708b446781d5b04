package traffic

import (
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend/fstest/memfs"
)

// TestRestarts checks that many restarts leave few files, and lose no count. Two gateways with the
// same id run at the same time.
func TestRestarts(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		key := Key{Bucket: "a"}
		for range 200 {
			a := open(fsys, yes)
			b := open(fsys, yes)
			a.Count(key, Counts{Get: 1})
			time.Sleep(time.Second)
			b.Count(key, Counts{Put: 1})
			time.Sleep(2 * FlushEvery)
			a.Close()
			b.Close()
		}
		last := open(fsys, yes)
		last.Count(key, Counts{List: 1})
		// In this hour, the last gateway ends the log that it has continued, and writes the totals
		// of the period.
		time.Sleep(time.Hour)
		last.Close()
		got, periods := totals(t, fsys)

		// The first restarts leave crowdedFiles periods. After that, the two gateways keep
		// continuing two logs.
		if want := (Counts{Get: 200, Put: 200, List: 1}); got[key] != want || periods != crowdedFiles+2 {
			t.Errorf("%+v in %d periods", got, periods)
		}
		var history Counts
		err := Periods{fsys}.Each(time.Time{}, time.Now(), func(p *Period) { history.Add(p.Items[0].Counts) })
		if history != got[key] || err != nil {
			t.Errorf("the history gets %+v, %v", history, err)
		}
	})
}
