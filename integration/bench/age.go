package main

import (
	"cmp"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// ageConfig has the flags of -age.
type ageConfig struct {
	on                     bool // whether -age was given
	objects, mib, restarts int  // the values of -age-objects, -space and -restarts
}

func (a *ageConfig) addFlags() {
	flag.BoolVar(&a.on, "age", false, "print the tables of an ageing store; -only chooses among mixed, small, tiny, "+
		"rate and restarts")
	flag.IntVar(&a.objects, "age-objects", 2000, "with -age: objects of mixed sizes, and a 25th of the small ones")
	flag.IntVar(&a.mib, "space", 0, "`MIB` of large objects whose space comes back (4096); without -age, only that")
	flag.IntVar(&a.restarts, "restarts", 500, "with -age: number of restarts")
}

// runAge prints what becomes of the space and the files of a store over time.
func runAge(c config) error {
	if !c.age.on {
		// Only -space was given, which asks for just the table of how fast space comes back.
		c.only = "rate"
	}
	c.age.mib = cmp.Or(c.age.mib, 4096)
	// Keep the garbage delay below a second. With a longer one, a restarted server would first wait
	// for the gateways before it frees space.
	c.extra = "--garbage-delay 500ms " + c.extra
	for _, part := range []struct {
		name string
		run  func(config) error
	}{
		// The arguments of ageSpace are the number of objects, and their least and greatest size.
		{"mixed", func(c config) error { return ageSpace(c, c.age.objects, 1<<10, 8<<20) }},
		{"small", func(c config) error { return ageSpace(c, 25*c.age.objects, 4<<10, 4<<10) }},
		{"tiny", func(c config) error { return ageSpace(c, 25*c.age.objects, 1<<10, 1<<10) }},
		{"rate", ageRate},
		{"restarts", ageRestarts},
	} {
		// Measure the older version first, if -against names one.
		for _, bin := range []string{c.against, c.bin} {
			if bin == "" || !wanted(c.only, part.name) {
				continue
			}
			fmt.Printf("\n%s: %s\n", bin, part.name)
			one := c
			one.bin = bin
			if err := part.run(one); err != nil {
				return fmt.Errorf("%s: %w", part.name, err)
			}
		}
	}
	return nil
}

// sizeBetween returns a random size between least and most, with a log-uniform distribution.
func sizeBetween(least, most int) int {
	return int(float64(least) * math.Pow(float64(most)/float64(least), rand.Float64()))
}

// ageSpace takes a store through overwrites, restarts and deletions. Its objects have random sizes
// between least and most bytes. After each step it prints the space that the store takes, without
// its logs and reserves.
func ageSpace(c config, objects, least, most int) error {
	out := newTable("                          after\tlive MiB\tspace/live\treached in s\twritten MiB")
	return withAgedStore(c, objects, func(s *agedStore) error {
		write := func(keys []int) error { return s.put(keys, func(int) int { return sizeBetween(least, most) }) }
		// restarts returns a step that twice overwrites 25 % of the objects and restarts the
		// server.
		restarts := func(stop syscall.Signal) func() error {
			return func() error {
				for range 2 {
					if err := write(s.some(25)); err != nil {
						return err
					}
					s.restart(stop)
				}
				return nil
			}
		}
		// overwrite replaces 1 % of the objects a hundred times, and prints the highest ratio of
		// used space to live bytes.
		overwrite := func() error {
			peak := 0.0
			for range 100 {
				if err := write(s.some(1)); err != nil {
					return err
				}
				u, err := s.use()
				if err != nil {
					return err
				}
				peak = max(peak, float64(u.data)/float64(s.live()))
				time.Sleep(300 * time.Millisecond)
			}
			out.row("the peak of steady overwrites\t%d\t%.2f", s.live()>>20, peak)
			return nil
		}
		for _, step := range []struct {
			name string
			do   func() error
		}{
			{"filling", func() error { return write(rand.Perm(objects)) }},
			{"overwrites and 2 restarts", restarts(syscall.SIGTERM)},
			{"overwrites and 2 kills", restarts(syscall.SIGKILL)},
			{"steady overwrites", overwrite},
			{"deleting 40 %", func() error { return s.remove(s.some(40)) }},
			{"deleting 80 % of the rest", func() error { return s.remove(s.some(80)) }},
		} {
			if err := step.do(); err != nil {
				return err
			}
			// Leave the store idle until it has freed what it can.
			r, err := s.rest()
			if err != nil {
				return err
			}
			out.row("%s\t%d\t%.2f\t%.0f\t%.0f", step.name, s.live()>>20, float64(r.data)/float64(s.live()),
				r.reached.Seconds(), r.written/(1<<20))
		}
		return nil
	})
}

// ageRate measures how fast space comes back after two thirds of some large objects are deleted at
// random. It prints the MiB freed per second, from the deletion until nine tenths of the space are
// free. It also prints which share of their normal request rate the clients keep meanwhile.
func ageRate(c config) error {
	out := newTable("objects\t    clients\tfreed MiB\tMiB/s\tclients keep")
	for _, tc := range []struct {
		size    int // the size of the objects that are deleted
		clients row // the requests that clients send meanwhile; empty for none
	}{
		{16 << 20, row{}},
		{1 << 20, row{}},
		{16 << 20, row{op: "PUT", size: 4 << 10, conns: 16}},
		{16 << 20, row{op: "PUT", size: 1 << 20, conns: 4}},
		{16 << 20, row{op: "GET", size: 16 << 20, conns: 4, objects: 32}},
	} {
		n := (c.age.mib << 20) / tc.size
		err := withAgedStore(c, n, func(s *agedStore) error {
			if err := s.put(rand.Perm(n), func(int) int { return tc.size }); err != nil {
				return err
			}
			return s.rateRow(out, tc.size, &sideLoad{row: tc.clients})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// rateRow deletes two thirds of the objects, which all have the given size. It prints how fast
// their space comes back, and which share of their rate the clients keep meanwhile.
func (s *agedStore) rateRow(out table, size int, clients *sideLoad) error {
	// Measure the clients alone. The first round only warms up.
	for _, d := range []time.Duration{time.Second, 4 * time.Second} {
		clients.ops = 0
		clients.elapsed = 0
		if err := clients.run(s, d); err != nil {
			return err
		}
	}
	alone := clients.rate()

	const twoThirds = 67 // percent
	gone := s.some(twoThirds)
	full, err := s.use()
	if err != nil {
		return err
	}
	if err := s.remove(gone); err != nil {
		return err
	}

	// Measure the clients again until nine tenths of the space have come back, for at most 30 s.
	clients.stored = 0
	begin := time.Now()
	freed := int64(0)
	deleted := int64(len(gone)) * int64(size)
	for freed < deleted/10*9 && time.Since(begin) < 30*time.Second {
		if freed < deleted/20 {
			// The store has hardly begun to free space, so the requests so far don't count.
			clients.ops = 0
			clients.elapsed = 0
		}
		if err := clients.run(s, 250*time.Millisecond); err != nil {
			return err
		}
		now, err := s.use()
		if err != nil {
			return err
		}
		// The clients' uploads have taken new space meanwhile, so add their bytes to get the space
		// that was really freed.
		freed = full.data + clients.stored - now.data
	}
	name := "none"
	kept := "-"
	if clients.op != "" {
		name = clients.name()
		kept = fmt.Sprintf("%.2f", clients.rate()/alone)
	}
	out.row("%s\t%s\t%d\t%.0f\t%s", bytesName(size), name, freed>>20, float64(freed>>20)/time.Since(begin).Seconds(),
		kept)
	return nil
}

// sideLoad is a set of clients that send requests while the store frees space. If op is empty,
// there are no clients.
type sideLoad struct {
	row
	// the number of requests and of uploaded bytes, since the caller last reset these fields
	ops, stored int64
	elapsed     time.Duration // the time that these requests took
}

// run sends requests for the time d, and adds their counts to l. Without clients it only waits.
func (l *sideLoad) run(s *agedStore, d time.Duration) error {
	if l.op == "" {
		time.Sleep(d)
		return nil
	}
	l.time = d
	r, err := measure(s.c, s.cl, l.row)
	if err != nil {
		return err
	}

	// The next call uses new keys for its uploads, and needs no warm-up.
	l.round++
	l.warm = true
	l.ops += r.ops
	l.stored += r.stored
	l.elapsed += r.elapsed
	return nil
}

func (l *sideLoad) rate() float64 { return float64(l.ops) / l.elapsed.Seconds() }

// ageRestarts shows what many restarts leave behind. It compares a store that got four objects
// before each restart with a store that got the same objects without a restart.
func ageRestarts(c config) error {
	out := newTable("restarts\t   stop by\tfiles at once\tfiles when idle\tMiB\tstart ms\tits CPU ms")
	// Four objects are uploaded before each restart, and four more after the last one.
	sizes := make([]int, 4*(c.age.restarts+1))
	for i := range sizes {
		sizes[i] = sizeBetween(1<<10, 1<<20)
	}
	for _, stop := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		// lives is the number of times that the server is started. Each life uploads an equal share
		// of the objects.
		for _, lives := range []int{1, c.age.restarts + 1} {
			err := withAgedStore(c, len(sizes), func(s *agedStore) error {
				keys := rand.Perm(len(sizes))
				each := len(sizes) / lives
				for i := range lives {
					if i > 0 {
						s.restart(stop)
					}
					if err := s.put(keys[i*each:][:each], func(key int) int { return sizes[key] }); err != nil {
						return err
					}
				}
				return s.restartRow(out, lives-1, stop)
			})
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// restartRow prints one row of the table of restarts. The row has the number of the store's files,
// counted once immediately and once after an idle time. It also has the store's space, and the
// median cost of five more starts.
func (s *agedStore) restartRow(out table, restarts int, stop syscall.Signal) error {
	atOnce, err := s.use()
	if err != nil {
		return err
	}
	idle, err := s.rest()
	if err != nil {
		return err
	}
	var took, cpu []time.Duration
	for range 5 {
		took = append(took, s.restart(stop))
		// The process is new, so all its CPU time is the cost of the start.
		used, err := cpuOf(s.c.pids)
		if err != nil {
			return err
		}
		cpu = append(cpu, used)
	}
	out.row("%d\t%s\t%d\t%d\t%d\t%d\t%d", restarts, unix.SignalName(stop), atOnce.files, idle.files, idle.all>>20,
		median(took).Milliseconds(), median(cpu).Milliseconds())
	return nil
}
