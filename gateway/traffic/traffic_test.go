package traffic

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/fault"
)

// open starts a Log with periods of an hour, which keeps its files for three hours. The parameter
// "on" says whether it counts.
func open(fsys fsbackend.FS, on func() bool) *Log {
	return Open(Options{FS: fsys, Gateway: 0x8000000000000001, Period: time.Hour, On: on,
		Keep: func() time.Duration { return 3 * time.Hour }, Logger: slog.New(slog.DiscardHandler)})
}

func yes() bool { return true }

// totals returns the counts of all periods together, and the number of periods.
func totals(t *testing.T, fsys fsbackend.FS) (sum map[Key]Counts, periods int) {
	t.Helper()
	sum = map[Key]Counts{}
	const noLimit, onlyOver = 0, false
	all, more, err := Periods{fsys}.List("", noLimit, onlyOver)
	if err != nil || more {
		t.Fatal(all, more, err)
	}
	for i := range all {
		p, err := Periods{fsys}.Read(all[i].Name())
		if err != nil {
			t.Fatal(err)
		}
		for _, item := range p.Items {
			c := sum[item.Key]
			c.Add(item.Counts)
			sum[item.Key] = c
		}
	}
	return sum, len(all)
}

// TestLog follows the counts of a gateway through two periods: when they are written, how periods
// are listed and deleted, and when old files go.
func TestLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		var off atomic.Bool
		l := open(fsys, func() bool { return !off.Load() })
		a := Key{Bucket: "a", Created: 5, User: 7}
		b := Key{Bucket: "b"}

		// A period lasts an hour. So after 100 minutes the first period is over, and the second
		// still grows.
		for i := range 5 {
			l.Count(a, Counts{Get: 1, Out: 10})
			l.Count(b, Counts{Put: 1, In: int64(i)})
			time.Sleep(20 * time.Minute)
		}
		want := map[Key]Counts{a: {Get: 5, Out: 50}, b: {Put: 5, In: 10}}
		got, periods := totals(t, fsys)
		if len(got) != 2 || got[a] != want[a] || got[b] != want[b] || periods != 2 {
			t.Errorf("%+v in %d periods", got, periods)
		}
		// The arguments of List are the name after which it begins, the limit (0 for none), and
		// whether it lists only the periods that are over.
		over, _, err := Periods{fsys}.List("", 0, true)
		if err != nil || len(over) != 1 || !over[0].Over {
			t.Errorf("these periods are over: %+v, %v", over, err)
		}
		both, _, err := Periods{fsys}.List("", 0, false)
		if err != nil || !both[0].Over || both[1].Over {
			t.Errorf("all periods: %+v, %v", both, err)
		}
		if err := (Periods{fsys}).Delete(both[1].Name()); !errors.Is(err, fault.Denied) {
			t.Errorf("delete a period that still grows: %v", err)
		}
		// A count is written only after FlushEvery, so it would be lost if the gateway died before.
		l.Count(a, Counts{Get: 1})
		time.Sleep(FlushEvery - time.Second)
		if got, _ := totals(t, fsys); got[a].Get != 5 {
			t.Errorf("too early: %+v", got)
		}
		time.Sleep(2 * time.Second)
		if got, _ := totals(t, fsys); got[a].Get != 6 {
			t.Errorf("after %v: %+v", FlushEvery, got)
		}

		// A request is not counted while counting is off. Close writes the last count.
		off.Store(true)
		l.Count(a, Counts{Get: 1})
		time.Sleep(time.Minute)
		off.Store(false)
		l.Count(a, Counts{List: 1})
		l.Close()
		if got, _ := totals(t, fsys); got[a] != (Counts{Get: 6, List: 1, Out: 50}) {
			t.Errorf("after the end: %+v", got)
		}

		// List the periods one at a time, and delete the first.
		all, more, err := Periods{fsys}.List("", 1, false)
		if err != nil || !more || len(all) != 1 {
			t.Fatal(all, more, err)
		}
		first := all[0].Name()
		all, more, err = (Periods{fsys}).List(first, 1, false)
		if err != nil || more || len(all) != 1 ||
			all[0].Name() <= first {
			t.Errorf("the second page: %+v, %t, %v", all, more, err)
		}
		if err := (Periods{fsys}).Delete(first); err != nil {
			t.Error(err)
		}
		// Delete finds no period that is already deleted, and none with a malformed name.
		for _, name := range []string{first, "x", "s3-usage-8000000000000001-../x-5"} {
			if err := (Periods{fsys}).Delete(name); !errors.Is(err, fault.NotFound) {
				t.Errorf("delete %s: %v", name, err)
			}
		}
		// The log keeps its files for three hours, so the two old periods are removed.
		time.Sleep(10 * time.Hour)
		l = open(fsys, yes)
		l.Count(b, Counts{Get: 1})
		l.Close()
		if got, periods := totals(t, fsys); periods != 1 || got[b].Get != 1 {
			t.Errorf("after ten hours: %+v in %d periods", got, periods)
		}
	})
}

// TestCrash simulates a power cut at every sync. No count that was durable before may be lost.
func TestCrash(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		var crashes []*memfs.FS
		fsys.OnSync(func(_, _ string) { crashes = append(crashes, fsys.CrashClone(memfs.Nothing)) })
		l := open(fsys, yes)
		k := Key{Bucket: "a"}
		for range 20 {
			l.Count(k, Counts{Get: 1})
			time.Sleep(FlushEvery + time.Second)
		}
		l.Close()
		fsys.OnSync(nil)

		// From one sync to the next, the count may only stay or grow by one request.
		last := int64(0)
		for i, c := range crashes {
			got, _ := totals(t, c)
			if got[k].Get < last || got[k].Get > last+1 {
				t.Errorf("crash %d: %d requests after %d", i, got[k].Get, last)
			}
			last = got[k].Get
		}
		if last != 20 {
			t.Errorf("%d requests at the end", last)
		}
	})
}

// TestEndOfPeriod counts requests just before and after the end of a period. A single flush must
// store each request in its own period.
func TestEndOfPeriod(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		fsys := memfs.New()
		l := open(fsys, yes)
		defer l.Close()
		// The periods last an hour. Count two requests a second before the first period ends, and
		// ten a second after it. Read joins the counts of the two owners into one item.
		begin := time.Now()
		time.Sleep(time.Hour - time.Second)
		l.Count(Key{Bucket: "a", Owner: 1}, Counts{Get: 1})
		l.Count(Key{Bucket: "a", Owner: 2}, Counts{Get: 1})
		time.Sleep(2 * time.Second)
		l.Count(Key{Bucket: "a", Owner: 2}, Counts{Get: 10})
		time.Sleep(time.Minute)
		// List all periods: from the first, without a limit, and including those that still grow.
		all, _, err := Periods{fsys}.List("", 0, false)
		if err != nil || len(all) != 2 {
			t.Fatal(all, err)
		}
		for i, want := range []int64{2, 10} {
			p, err := Periods{fsys}.Read(all[i].Name())
			end := begin.Add(time.Duration(i+1) * time.Hour)
			if err != nil || !p.Start.Add(p.Length).Equal(end) || len(p.Items) != 1 || p.Items[0].Get != want {
				t.Errorf("%+v, %v; want %d requests until %v", p, err, want, end)
			}
		}
	})
}
