package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"ostor/integration/internal/harness"
)

// This file prints the tables that measure full backups, which include the contents of objects.
// Each table has its own running store. The store, its backups and its copies are on one file
// system.

// backupConfig has the flags of the tables that -backup prints.
type backupConfig struct {
	parts, memory                          string
	mib, small, objects, changed, distinct int
	warm                                   bool
}

const (
	largeObject = 16 << 20
	smallObject = 4 << 10
	backupParts = "large,small,changes,memory,clients"
)

func (b *backupConfig) addFlags() {
	flag.StringVar(&b.parts, "backup", "", "print these `tables` of backups instead: all, or some of "+backupParts+
		"; or growth, which compares -backup-objects with -hashes")
	flag.IntVar(&b.mib, "backup-mib", 4096, "`MIB` in objects of 16 MiB, for the tables large and clients")
	flag.IntVar(&b.small, "backup-small", 100_000, "objects of 4 KiB, for the tables small and clients")
	flag.IntVar(&b.objects, "backup-objects", 1_000_000, "objects of 4 KiB, for the table changes")
	flag.IntVar(&b.changed, "backup-changed", 1000, "objects that are overwritten before a later backup")
	flag.StringVar(&b.memory, "backup-memory", "1000000,10000000", "`numbers` of objects, for the table memory")
	flag.IntVar(&b.distinct, "backup-distinct", 8_000_000, "in the table memory, only this many objects differ in "+
		"their bytes; each of them takes 4 KiB of the disk")
	flag.BoolVar(&b.warm, "backup-warm", false, "keep the page cache before each measured command")
}

// runBackup prints the tables that the flag -backup names. Each measurement gets a new store.
func runBackup(c config) error {
	if c.backup.parts == "growth" {
		return backupGrowth(c)
	}
	// large and small are numbers of objects.
	large := (c.backup.mib << 20) / largeObject
	small := c.backup.small
	type measurement = func(*backupStore) error
	parts := map[string][]measurement{
		"large":   {func(s *backupStore) error { return s.rates(large, largeObject) }},
		"small":   {func(s *backupStore) error { return s.rates(small, smallObject) }},
		"changes": {(*backupStore).changes},
		"memory":  {(*backupStore).memory},
		"clients": {func(s *backupStore) error { return s.clients(large, largeObject) },
			func(s *backupStore) error { return s.clients(small, smallObject) }},
	}
	if c.backup.parts == "all" {
		c.backup.parts = backupParts
	}
	names := strings.Split(c.backup.parts, ",")
	if i := slices.IndexFunc(names, func(name string) bool { return parts[name] == nil }); i >= 0 {
		return fmt.Errorf("-backup has no table %q: choose from %s", names[i], slices.Sorted(maps.Keys(parts)))
	}
	for _, name := range names {
		for _, m := range parts[name] {
			if err := withBackupStore(c, m); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			fmt.Println()
		}
	}
	return nil
}

// rates uploads n objects of one size, and compares the speed of first backups and of restores with
// that of cp -a and rclone. Each round runs all these commands once.
func (s *backupStore) rates(n, size int) error {
	if err := prepare(s.cl, "/bench/", randomBytes(size), n); err != nil {
		return err
	}
	const cp, download, upload = "cp -a", "rclone sync from S3", "rclone sync to S3"
	steps := []struct {
		// The field rclone names the step with which this one is compared: the run of rclone that
		// copies in the same direction.
		name, rclone string
		run          func() (cost, error)
	}{
		{cp, download, s.copyStore},
		{download, download, s.download},
		{upload, upload, s.upload},
		{"backup", download, func() (cost, error) { return s.firstBackup(unencrypted) }},
		{"restore", upload, func() (cost, error) { return s.restore(unencrypted, n) }},
		{"backup, encrypted", download, func() (cost, error) { return s.firstBackup(encrypted) }},
		{"restore, encrypted", upload, func() (cost, error) { return s.restore(encrypted, n) }},
	}

	// Run the steps, and collect their times by name.
	seconds := map[string][]float64{}
	cpu := map[string][]float64{}
	for range s.c.rounds {
		for _, step := range steps {
			c, err := step.run()
			if err != nil {
				return fmt.Errorf("%s: %w", step.name, err)
			}
			seconds[step.name] = append(seconds[step.name], c.took.Seconds())
			cpu[step.name] = append(cpu[step.name], c.cpu.Seconds())
		}
	}

	// Print a row for each step. Its last two columns are its speed relative to cp and to rclone.
	out := newTable(fmt.Sprintf("%8d objects of %s\tseconds\tleast\tmost\tCPU s\tMiB/s\tobjects/s\trate/cp\t"+
		"rate/rclone", n, bytesName(size)))
	for _, step := range steps {
		own := seconds[step.name]
		rate := float64(n) / median(own)
		out.row("%s\t%.2f\t%.2f\t%.2f\t%.2f\t%.0f\t%.0f\t%.2f\t%.2f", step.name, median(own), slices.Min(own),
			slices.Max(own), median(cpu[step.name]), rate*mib(int64(size)), rate, medianRatio(seconds[cp], own),
			medianRatio(seconds[step.rclone], own))
	}
	return nil
}

func mib(n int64) float64 { return float64(n) / (1 << 20) }

// copyStore measures cp -a of the whole store. It stops the server first, as an operator must for
// such a copy.
func (s *backupStore) copyStore() (cost, error) {
	s.stop()
	var noServer []int // the server is stopped, so only cp is measured
	c, err := s.measure(exec.Command("cp", "-a", "--reflink=never", s.path("store"), s.path("copy")), noServer)
	err = errors.Join(err, os.RemoveAll(s.path("copy")))
	s.start()
	return c, err
}

// download measures how rclone copies the bucket into the local directory "files".
func (s *backupStore) download() (cost, error) {
	return s.measure(s.rclone(s.c, "store:bench", s.path("files")), s.c.pids)
}

// upload measures how rclone copies the local files, which the method download has left, into a new
// store.
func (s *backupStore) upload() (c cost, err error) {
	err = inScope(s.c, func(inner config) (err error) {
		target := serve(inner, inner.tempDir(), inner.t.TempDir())
		c, err = s.measure(s.rclone(target.c, s.path("files"), "store:bench"), target.c.pids)
		return err
	})
	return c, errors.Join(err, os.RemoveAll(s.path("files")))
}

// changes compares the I/O of later backups with that of a first backup. Before one of the later
// backups the server restarts, which moves the changed names from the name server's memory into its
// tree.
func (s *backupStore) changes() error {
	n := s.c.backup.objects
	if err := s.fill(0, n, func(i int) []byte { return distinctBytes(i, smallObject) }); err != nil {
		return err
	}
	fmt.Println("MiB in system calls of the command and the server, also on sockets, and MiB of both on the disk")
	out := newTable(fmt.Sprintf("%10d objects of 4K\tseconds\tcommand reads\twrites\tserver reads\twrites\t"+
		"%% read\t%% written\tdisk reads\twrites\t%% read\t%% written", n))
	first, err := s.firstBackup(encrypted)
	if err != nil {
		return err
	}
	// show prints the I/O of one backup, in MiB and as a percentage of the first backup's.
	show := func(name string, c cost) {
		all := c.command.plus(c.server)
		base := first.command.plus(first.server)
		percent := func(k ioKind) float64 { return 100 * float64(all[k]) / float64(max(base[k], 1)) }
		out.row("%s"+strings.Repeat("\t%.2f", 11), name, c.took.Seconds(), mib(c.command[callReads]),
			mib(c.command[callWrites]), mib(c.server[callReads]), mib(c.server[callWrites]), percent(callReads),
			percent(callWrites), mib(all[diskReads]), mib(all[diskWrites]), percent(diskReads), percent(diskWrites))
	}
	show("first backup", first)
	changed := fmt.Sprint(s.c.backup.changed, " changed")
	for _, step := range []struct {
		name   string
		before func() error
	}{
		{changed, func() error { return s.overwrite(n) }},
		{changed + ", restart", func() error {
			if err := s.overwrite(n); err != nil {
				return err
			}
			s.restart(syscall.SIGTERM)
			return nil
		}},
		{"nothing changed", func() error { return nil }},
	} {
		if err := step.before(); err != nil {
			return err
		}
		c, err := s.measure(s.backup(encrypted), s.c.pids)
		if err != nil {
			return err
		}
		show(step.name, c)
	}
	return nil
}

// overwrite overwrites -backup-changed objects. It chooses them at random from the first n objects
// that fill has written.
func (s *backupStore) overwrite(n int) error {
	chosen := s.rng.Perm(n)[:min(n, s.c.backup.changed)]
	const conns = 16
	return parallel(conns, len(chosen), func(i int) error {
		const noQuery = ""
		_, err := s.cl.do(context.Background(), "PUT", "/bench/"+filledKey(chosen[i]), noQuery,
			distinctBytes(rand.Int(), smallObject), io.Discard)
		return err
	})
}

// memory prints the peak memory of the backup commands with very many objects. The objects are
// tiny, but too large to be embedded in the name server. A restore is measured only for stores with
// at most half of -backup-distinct objects, because the disk must hold them twice.
func (s *backupStore) memory() error {
	out := newTable(" objects\t             command\tseconds\tCPU s\tpeak MiB\tserver's peak MiB\tdisk GB")
	have := 0 // how many objects the store has
	// show runs a measured command, and prints its row.
	show := func(name string, run func() (cost, error)) error {
		c, err := run()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		used, err := diskUse(s.home)
		out.row("%d\t%s\t%.1f\t%.1f\t%d\t%d\t%.2f", have, name, c.took.Seconds(), c.cpu.Seconds(), c.peak>>20,
			c.serverPeak>>20, float64(used)/1e9)
		return err
	}
	// later overwrites some objects, and measures the backup that follows.
	later := func(flags ...string) (cost, error) {
		if err := s.overwrite(have); err != nil {
			return cost{}, err
		}
		return s.measure(s.backup(encrypted, flags...), s.c.pids)
	}

	// Grow the store to each number of objects in turn, and measure all commands there.
	for text := range strings.SplitSeq(s.c.backup.memory, ",") {
		n, err := strconv.Atoi(text)
		if err != nil || n <= have {
			return fmt.Errorf("-backup-memory wants ascending numbers of objects, not %q", s.c.backup.memory)
		}
		if err := s.fill(have, n, s.tinyContent); err != nil {
			return err
		}
		have = n
		if err := errors.Join(
			show("first backup", func() (cost, error) { return s.firstBackup(encrypted) }),
			show("later backup", func() (cost, error) { return later() }),
			show("backup that prunes", func() (cost, error) { return later("--backup-keep", "1s") }),
			show("backup that heals", func() (cost, error) { return s.heal(encrypted) }),
			show("verify", func() (cost, error) { return s.verify(encrypted) }),
		); err != nil {
			return err
		}
		if 2*n <= s.c.backup.distinct {
			if err := show("restore", func() (cost, error) { return s.restore(encrypted, n) }); err != nil {
				return err
			}
		}
	}
	return nil
}

// tinyContent returns the bytes of object i for the table of peak memory. The first
// -backup-distinct objects all differ. The later ones have only zeros, which take no space on the
// disk.
func (s *backupStore) tinyContent(i int) []byte {
	if i >= s.c.backup.distinct {
		return checkedContent(i)
	}
	return distinctBytes(i, checkedBytes)
}

// clients uploads n objects of one size. It then compares the rate of clients' requests with and
// without a running backup, in alternating rounds. The objects that a row writes stay in the store
// for the later rows.
func (s *backupStore) clients(n, size int) error {
	if err := prepare(s.cl, "/bench/", randomBytes(size), n); err != nil {
		return err
	}
	out := newTable(fmt.Sprintf("backup of %d objects of %s\talone op/s\tbeside op/s\tratio\tbackup MiB/s", n,
		bytesName(size)))
	for _, r := range []row{
		{op: "GET", size: smallObject, conns: 1}, {op: "GET", size: smallObject, conns: 16},
		{op: "PUT", size: smallObject, conns: 1}, {op: "PUT", size: smallObject, conns: 16},
		{op: "GET", size: largeObject, conns: 4}, {op: "PUT", size: largeObject, conns: 4},
	} {
		if !wanted(s.c.only, r.name()) {
			continue
		}
		r.time = s.c.time
		// alone and beside have the requests per second in each round, without and with a backup.
		// copied has the MiB per second of the backups.
		var alone, beside, copied []float64
		// load runs one round of requests, and appends their rate to rates.
		load := func(rates *[]float64) error {
			res, err := measure(s.c, s.cl, r)
			r.round++
			if err == nil {
				*rates = append(*rates, float64(res.ops)/res.elapsed.Seconds())
			}
			return err
		}
		for range s.c.rounds {
			if err := load(&alone); err != nil {
				return err
			}
			written, err := s.duringBackups(func() error { return load(&beside) })
			if err != nil {
				return err
			}
			copied = append(copied, mib(written)/r.time.Seconds())
		}
		out.row("%s\t%.0f\t%.0f\t%.2f\t%.1f", r.name(), median(alone), median(beside), medianRatio(beside, alone),
			median(copied))
	}
	return nil
}

// duringBackups runs f, and meanwhile makes full backups one after the other, each into an empty
// backend. It returns the bytes that these backups have stored.
func (s *backupStore) duringBackups(f func() error) (written int64, err error) {
	if err := s.emptyBackend(); err != nil {
		return 0, err
	}
	done := make(chan error, 1)
	go func() { done <- f() }()

	// Make backups until f has returned, which sets working to false. After an error, wait for f
	// too, so that f does not outlive this call.
	for working := true; working; {
		p, err := harness.Launch(s.backup(unencrypted))
		if err != nil {
			return 0, errors.Join(err, <-done)
		}
		select {
		case <-p.Ended():
			if err := p.Wait(); err != nil {
				return 0, errors.Join(fmt.Errorf("backup: %w: %s", err, p.Log()), <-done)
			}
		case err = <-done:
			working = false
			_ = p.Stop(syscall.SIGINT, stopTimeout) // an interrupted backup exits with an error
		}

		// Count the bytes that this backup has stored in the backend, which is the directory
		// "place". Then empty the backend for the next backup.
		used, usedErr := diskUse(s.path("place"))
		err = errors.Join(err, usedErr, s.emptyBackend())
		if err != nil {
			if working {
				err = errors.Join(err, <-done)
			}
			return 0, err
		}
		written += used
	}
	return written, s.sync()
}
