package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
)

// This file prints what the same backups cost in a store of a million objects, and in a larger one.

// grownBackups measures the backups of a store that the function hashStore has filled with tiny
// objects.
type grownBackups struct {
	*backupStore
	objects int
	out     table
	small   map[string]time.Duration // the CPU time of each row in the smaller store, as the base for the larger one
}

// backupGrowth prints what backups cost in a store with -backup-objects objects, and then in one
// with -hashes objects if that is larger.
func backupGrowth(c config) error {
	scratch := c.tempDir()
	fmt.Printf("backups after %d new objects; the CPU time includes the server\n", c.backup.changed)
	g := grownBackups{small: map[string]time.Duration{},
		out: newTable(fmt.Sprintf("objects\t%30s\t seconds\t   CPU s\tCPU/first\t MiB read\tpeak MiB", "backup"))}
	sizes := []int{c.backup.objects}
	if c.growth.objects > c.backup.objects {
		sizes = append(sizes, c.growth.objects)
	}
	c.backup.warm = true
	c.extra += quietServer
	// The loop assigns each size to g.objects in turn.
	for _, g.objects = range sizes {
		k, err := hashStore(c, cmp.Or(c.growth.keep, scratch), g.objects)
		if err != nil {
			return err
		}
		g.backupStore = &backupStore{home: k.home}
		if err := g.withRecords(c, k, g.rows); err != nil {
			return err
		}
	}
	return nil
}

// withRecords runs the store while it calls f. The store's repository stays for the next run of
// this table. The store's records of its backups are in place only during the call. Between calls
// they are kept in another directory, because other tables use the same store and expect one
// without backups.
func (g *grownBackups) withRecords(c config, k *keptStore, f func() error) error {
	records := g.path("store/control/backups")
	saved := g.path("backup-records")
	if err := os.Rename(saved, records); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	// The directory "place" is the backend of the backups.
	if err := os.MkdirAll(g.path("place"), 0o700); err != nil {
		return err
	}
	err := inScope(c, func(c config) error {
		g.served = k.serve(c)
		defer g.stop()
		return f()
	})

	// Remove the journals that the services have kept for the backups. Like the store's records of
	// its backups, they must not stay for other tables.
	journals, _ := filepath.Glob(g.path("store/services/*/journal")) // the pattern is valid
	for _, dir := range journals {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	return errors.Join(err, os.Rename(records, saved))
}

// rows measures each kind of backup on the running store, and prints a row for each.
func (g *grownBackups) rows() error {
	// backup adds some objects, and measures the backup that follows.
	backup := func(flags ...string) (cost, error) {
		if err := g.change(); err != nil {
			return cost{}, err
		}
		return g.measure(g.backup(unencrypted, flags...), g.c.pids)
	}
	first, err := backup()
	if err != nil {
		return err
	}
	g.show("that reads all names", first)
	if err := g.scheduledRows(); err != nil {
		return err
	}
	for _, r := range []struct {
		name   string
		rounds int
		run    func() (cost, error)
	}{
		{"in a new process", g.c.rounds, func() (cost, error) { return backup() }},
		{"that prunes", 1, func() (cost, error) { return backup("--backup-keep", "1s") }},
		{"verify", 1, func() (cost, error) { return g.verify(unencrypted) }},
		{"that heals a lost file", 1, func() (cost, error) { return g.heal(unencrypted) }},
	} {
		if err := g.row(r.name, r.rounds, r.run); err != nil {
			return err
		}
	}
	if 2*g.objects > g.c.backup.distinct {
		// Skip the restore. The disk has room for only -backup-distinct objects, and after a
		// restore it would hold each object of this store twice.
		return nil
	}
	const rounds, noPrefix = 1, ""
	return g.row("restore", rounds, func() (cost, error) {
		n, err := g.cl.listAll(context.Background(), "/bench", noPrefix)
		if err != nil {
			return cost{}, err
		}
		return g.restore(unencrypted, n)
	})
}

// change adds as many new objects as the flag -backup-changed says. They are too large for a backup
// to store their bytes together with their names.
func (g *grownBackups) change() error {
	const conns, size = 16, 600
	return parallel(conns, g.c.backup.changed, func(int) error {
		i := rand.Int()
		key, _ := hashedObject(i)
		const noQuery = ""
		_, err := g.cl.do(context.Background(), "PUT", "/bench/"+key, noQuery, distinctBytes(i, size), io.Discard)
		return err
	})
}

// row measures some rounds of a command, and prints their mean. The median would hide the
// occasional backup that merges sorted runs or lists a large directory.
func (g *grownBackups) row(name string, rounds int, run func() (cost, error)) error {
	if !wanted(g.c.only, name) {
		return nil
	}
	var mean cost
	for range rounds {
		c, err := run()
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		mean.took += c.took / time.Duration(rounds)
		mean.cpu += c.cpu / time.Duration(rounds)
		// The table has one column for all reads, so add the server's reads to the command's reads.
		mean.command[callReads] += c.command.plus(c.server)[callReads] / int64(rounds)
		mean.peak = max(mean.peak, c.peak)
	}
	g.show(name, mean)
	return nil
}

// show prints one row, with its CPU time relative to the same row of the smaller store.
func (g *grownBackups) show(name string, c cost) {
	// The smaller store is measured first, so the first CPU time under each name is the base.
	g.small[name] = cmp.Or(g.small[name], c.cpu)
	g.out.row("%s\t%s\t%.3f\t%.3f\t%.2f\t%.1f\t%d", countName(g.objects), name, c.took.Seconds(), c.cpu.Seconds(),
		c.cpu.Seconds()/g.small[name].Seconds(), mib(c.command.plus(c.server)[callReads]), c.peak>>20)
}

// scheduleEvery is the interval of the scheduled backups. It is longer than a backup of the changes
// takes.
const scheduleEvery = 3 * time.Second

// scheduledRows measures the backups of one process that runs on a schedule. The process is
// suspended between its backups.
func (g *grownBackups) scheduledRows() error {
	p, err := harness.Launch(g.backup(unencrypted, "--every", scheduleEvery.String()))
	if err != nil {
		return err
	}
	defer p.Kill()
	// The first backup of the process is not measured.
	if err := stopAfterBackup(p); err != nil {
		return err
	}
	for _, r := range []struct {
		name   string
		rounds int
		event  func() // happens before each measured backup
	}{
		{"scheduled", 4 * g.c.rounds, func() {}},
		{"scheduled, after a restart", g.c.rounds, func() { g.restart(syscall.SIGTERM) }},
		{"scheduled, after kill -9", g.c.rounds, func() { g.restart(syscall.SIGKILL) }},
	} {
		if err := g.row(r.name, r.rounds, func() (cost, error) { return g.nextBackup(p, r.event) }); err != nil {
			return err
		}
	}
	return nil
}

// nextBackup measures one scheduled backup. While the process p is suspended, nextBackup changes
// some objects and calls the function "event". It then resumes p for one backup.
func (g *grownBackups) nextBackup(p *harness.Process, event func()) (c cost, err error) {
	if err := g.change(); err != nil {
		return c, err
	}
	event()
	// Wait until the next backup is due, and the server has finished its own background work.
	time.Sleep(scheduleEvery)
	pids := append([]int{p.Pid()}, g.c.pids...)
	before, err := costSoFar(pids)
	if err != nil {
		return c, err
	}
	begun := time.Now()
	if err := stopAfterBackup(p); err != nil {
		return c, err
	}
	after, err := costSoFar(pids)
	if err != nil {
		return c, err
	}
	c = cost{took: time.Since(begun), cpu: after.cpu - before.cpu, server: after.server.minus(before.server)}
	c.peak, err = p.PeakMemory()
	return c, err
}

// stopAfterBackup resumes a process, waits until it reports a backup, and suspends it again.
func stopAfterBackup(p *harness.Process) error {
	printed := p.Printed()
	p.Signal(syscall.SIGCONT)
	// The process prints to its standard output after each backup.
	for p.Printed() == printed {
		if !p.Running() || strings.Contains(p.Log(), "backup failed") {
			return fmt.Errorf("%s: %s", p, p.Log())
		}
		time.Sleep(time.Millisecond)
	}
	p.Signal(syscall.SIGSTOP)
	return nil
}
