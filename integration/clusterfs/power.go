//go:build linux

package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"strings"
	"syscall"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/workload"
	"ostor/internal/testkit/must"
)

// powerTest cuts the power of all hosts and all disks of the storage, again and again.
type powerTest struct {
	fs      *filesystem
	cluster *rig.Cluster
	clients *rig.Load
	rack    *rack
	rng     *mathrand.Rand
	cuts    int     // the number of power cuts that count, because they have dropped all unsynced data
	spoiled int     // how many power cuts did not count, because unsynced data survived them
	audited bool    // all keys were read after the last load, so the field lost is up to date
	lost    []error // has an error for each key that was lost when all keys were last read
}

// mostSpoiled is how many power cuts may fail to drop the unsynced data. Each such cut is repeated.
// If there are more than mostSpoiled of them, the run fails.
const mostSpoiled = 3

// errDamage says that the store has not survived a power cut whole. The test accepts that on a file
// system of which the manual warns. All other errors are about the test itself, or break a promise
// that holds on every file system.
var errDamage = errors.New("the store is damaged")

// damage marks an error as errDamage. It returns nil for nil.
func damage(what string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %s: %w", errDamage, what, err)
}

// runPowerCuts runs the test, prints its table, and returns the exit code.
func (c *config) runPowerCuts() int {
	err := rig.Run(context.Background(), func(t rig.T) { must.Succeed(t, c.cutPower(t)) })
	if err != nil {
		fmt.Println("FAILED:", err)
		return exitFailed
	}
	return exitPassed
}

// cutPower runs the test of power cuts, and prints its table. Damage to the store is an error,
// unless the manual warns of it for this file system.
func (c *config) cutPower(owner rig.T) error {
	t, err := c.startPowerTest(owner)
	if err != nil {
		return err
	}
	err = t.run(c.cuts)
	t.printTable()
	if err == nil && len(t.lost) > 0 {
		err = fmt.Errorf("%w: acknowledged changes are lost", errDamage)
	}
	if errors.Is(err, errDamage) && !t.fs.durable() {
		fmt.Printf("The manual warns of this on %s: %v\n", c.fs, err)
		// Remove the mounts by force, because servers may hang on chunks that are lost.
		return t.releaseMounts()
	}
	return err
}

// printTable prints the first five losses, and then the counts of the whole test.
func (t *powerTest) printTable() {
	for _, err := range t.lost[:min(len(t.lost), 5)] {
		fmt.Println("lost:", err)
	}
	lost := fmt.Sprint(len(t.lost))
	if !t.audited {
		lost = "unknown"
	}
	writes, deletions := t.clients.Acknowledged()
	const row = "%-12v %10v %21v %23v %13v\n"
	fmt.Printf(row, "file system", "power cuts", "objects acknowledged", "deletions acknowledged", "objects lost")
	fmt.Printf(row, t.fs.name, t.cuts, writes, deletions, lost)
}

// startPowerTest starts the file system on disks of its own, and makes a store on it.
func (c *config) startPowerTest(owner rig.T) (*powerTest, error) {
	if err := c.prepare(); err != nil {
		return nil, err
	}
	// Empty the log, because the test searches it for a warning.
	if err := os.WriteFile(c.log, nil, 0o600); err != nil {
		return nil, err
	}
	fs, err := newFilesystem(c.fs, c.base, fewHosts)
	if err != nil {
		return nil, err
	}
	if fs.local() || fs.virtual() { // a second virtual machine would double the time of a run
		fs.hosts = 1
	}
	// The script of the file system prints the disks that it needs, one on each line.
	disks, err := command(hangTimeout, "bash", fs.scriptFile(), "disks")
	if err != nil {
		return nil, err
	}
	// Give each host a local disk. For virtual machines, nfs.sh has listed these disks already.
	if !fs.virtual() {
		for n := range fs.hosts {
			disks += fmt.Sprintf("\nlocal%d ext4", n+1)
		}
	}

	// Make the disks, and start the file system on them.
	t := &powerTest{fs: fs, rng: mathrand.New(mathrand.NewPCG(c.seed, 0))}
	t.rack, err = newRack(c.base, disks)
	if err != nil {
		return nil, err
	}
	say("%s starts", c.fs)
	if err := fs.start("up"); err != nil {
		return nil, err
	}
	// Sync the disks, so that a power cut cannot undo the setup.
	if err := t.rack.settle(); err != nil {
		return nil, err
	}
	say("ostor starts")
	t.cluster = c.newCluster(owner, fs)
	t.cluster.Set("profile", c.profile)
	// The manual advises a longer time for holding requests on these file systems.
	if fs.name == "ceph" || fs.name == "moosefs" {
		t.cluster.Set("hold-for", "3m")
	}
	// Use a short delay and small sizes. With the defaults, the load would cause no checkpoints,
	// and would reuse no freed block.
	t.cluster.Set("garbage-delay", "1s")
	t.cluster.Set("memtable", "1")
	t.cluster.Set("log-size", "16")
	const nameServers, objectServers = 2, 2
	t.cluster.Start(nameServers, objectServers)
	t.clients = t.cluster.LoadWith(workload.Options{Seed: c.seed})
	// ostor must have warned about the mount if, and only if, a power cut can harm a store on it.
	var logs strings.Builder
	for _, h := range t.cluster.Hosts {
		logs.WriteString(h.Log())
	}
	return t, checkWarning(fs, logs.String())
}

// checkWarning checks that ostor has logged a warning about the mount if a power cut can harm the
// store, and that it has not otherwise.
func checkWarning(fs *filesystem, log string) error {
	const warning = `level=WARN msg="the mount is not safe"`
	warned := strings.Contains(log, warning)
	if fs.durable() && warned {
		return fmt.Errorf("%s is set up as the manual says, but ostor's log has %s", fs.name, warning)
	}
	if !fs.durable() && !warned {
		return fmt.Errorf("%s can lose objects, but ostor's log lacks %s", fs.name, warning)
	}
	return nil
}

// run cuts the power the given number of times. Short and long loads alternate.
//
// A short load has one client for each host, and begins as soon as the store serves. Its cut comes
// before the file system writes back the files that the servers have made at their start, and there
// are few other syncs that could hide a missing one. A long load has many clients, and lasts long
// enough for checkpoints and the reuse of freed blocks.
func (t *powerTest) run(cuts int) error {
	for t.cuts < cuts {
		short := t.cuts%2 == 0
		clients := 1                 // the number of clients for each host
		changes := 1 + t.rng.IntN(8) // the acknowledged changes after which the power is cut
		if !short {
			clients = 8 / len(t.cluster.Hosts)
			changes = 300 + t.rng.IntN(600)
		}
		if t.fs.virtual() { // the virtual machines are slow
			changes = min(changes, 150)
		}
		if err := t.load(clients, changes); err != nil {
			return err
		}
		say("cut %d, after %d changes", t.cuts+1, changes)
		if err := t.boot(); err != nil {
			return err
		}
		if !short && t.cuts < cuts {
			// Skip the check, so that the next load begins as soon as the store serves. The check
			// after the next cut covers this one too.
			continue
		}
		if err := t.check(); err != nil {
			return err
		}
	}
	return t.cutStopped()
}

// load lets clients write, and cuts the power as soon as the given number of changes is
// acknowledged.
func (t *powerTest) load(clients, changes int) error {
	t.audited = false
	var cutErr error
	err := t.clients.Write(context.Background(), clients, changes, func() { cutErr = t.cut() })
	if err != nil && t.cuts > 0 {
		// The power has been cut before, so a failed request shows that the earlier cut has damaged
		// the store.
		return damage("a request has failed", err)
	}
	return errors.Join(err, cutErr)
}

// cut cuts the power. It first suspends all processes with a single call, so that none of them
// acknowledges or syncs anything afterwards. It then makes the unsynced changes that must get lost,
// cuts the disks off, and kills the processes.
func (t *powerTest) cut() error {
	if err := signalAll(syscall.SIGSTOP); err != nil {
		return err
	}
	if err := t.rack.writeControls(); err != nil {
		return err
	}
	return errors.Join(t.rack.cut(), signalAll(syscall.SIGKILL))
}

// signalAll sends a signal to all other processes in the namespace of the run, if there are any.
func signalAll(sig syscall.Signal) error {
	// A signal to process -1 reaches all processes. That is safe only for the first process of a
	// PID namespace.
	if os.Getpid() != 1 {
		return errors.New("the run is not in a namespace of its own")
	}
	err := syscall.Kill(-1, sig)
	// ESRCH means that there is no other process.
	if errors.Is(err, syscall.ESRCH) {
		return nil
	}
	return err
}

// boot starts the disks, the file system and ostor after a power cut, and waits until the store
// serves.
func (t *powerTest) boot() error {
	if err := t.bootStorage(); err != nil {
		return err
	}
	for _, h := range t.cluster.Hosts {
		h.Start()
	}
	wait := harness.Within(timeout).Every(t.cluster.Poll.Pause / 2)
	return damage("it does not start", wait.Retry(context.Background(), t.cluster.CheckServing))
}

// bootStorage starts the disks and the file system after a power cut. It also checks whether that
// cut has really dropped the unsynced data, and counts it if so.
func (t *powerTest) bootStorage() error {
	if err := t.releaseMounts(); err != nil {
		return err
	}
	if !harness.Within(hangTimeout).Reached(func() bool {
		// Repeat the signal, because the script that supervises an agent may just have restarted
		// it.
		return signalAll(syscall.SIGKILL) == nil && len(processes()) == 0
	}) {
		return fmt.Errorf("processes have survived the cut: %v", processes())
	}
	if err := t.rack.restore(); err != nil {
		return err
	}
	if err := t.countCut(); err != nil {
		return err
	}
	if err := newBoot(); err != nil {
		return err
	}
	return t.fs.start("boot")
}

func (t *powerTest) releaseMounts() error {
	for n := range t.fs.hosts {
		if err := t.fs.release(n); err != nil {
			return fmt.Errorf("unmount: %w", err)
		}
	}
	return nil
}

// countCut counts the last cut if it has dropped the unsynced control files. They survive if the
// kernel has written its caches just before the power cut, by itself or because another program on
// this machine has called sync(2).
func (t *powerTest) countCut() error {
	dropped, err := t.rack.checkControls()
	if err != nil {
		return err
	}
	if dropped {
		t.cuts++
		return nil
	}
	t.spoiled++
	if t.spoiled > mostSpoiled {
		return fmt.Errorf("%d cuts have not dropped the changes that were not synced", t.spoiled)
	}
	say("that cut does not count, because a change that was not synced has survived it")
	return nil
}

// newBoot simulates a reboot for the processes that start next: they get an empty /run and a new
// boot id.
func newBoot() error {
	if err := syscall.Mount("tmpfs", "/run", "tmpfs", 0, "mode=755"); err != nil {
		return fmt.Errorf("mount /run: %w", err)
	}
	if err := os.WriteFile("/run/boot_id", []byte(rand.Text()+"\n"), 0o444); err != nil {
		return err
	}
	if err := syscall.Mount("/run/boot_id", "/proc/sys/kernel/random/boot_id", "", syscall.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount the boot id: %w", err)
	}
	return nil
}

// check reads every key through a random gateway, and records which keys are lost. It then lets
// fsck verify the running store at full speed.
func (t *powerTest) check() error {
	lost, err := t.clients.Audit(context.Background(), t.rng.IntN(len(t.cluster.Hosts)))
	if errors.Is(err, workload.ErrInvented) {
		// Wrong bytes are not accepted on any file system, so this error is not marked as damage.
		return err
	}
	if err != nil {
		return damage("it cannot be read", err)
	}
	t.lost = lost
	t.audited = true
	say("all keys were read, and %d are lost", len(lost))
	return t.fsck("--running", "--share", "100")
}

// cutStopped stops the store, and cuts the power once more while the storage is quiet. Then it lets
// fsck verify the files of the store.
func (t *powerTest) cutStopped() error {
	for _, h := range t.cluster.Hosts {
		h.StopAgent()
	}
	// Repeat the power cut until one has really dropped the unsynced data. Each power cut also
	// tests whether synced names survive.
	before := t.cuts
	for t.cuts == before {
		if err := t.fs.changeNames(); err != nil {
			return err
		}
		if err := t.cut(); err != nil {
			return err
		}
		say("cut %d, after ostor has stopped", t.cuts+1)
		if err := t.bootStorage(); err != nil {
			return err
		}
		if err := t.fs.checkNames(); err != nil {
			return err
		}
	}
	return t.fsck()
}

// fsck runs `ostor-ctl fsck --payloads` with more flags on the first host. A failure counts as
// damage to the store.
func (t *powerTest) fsck(flags ...string) error {
	_, err := t.cluster.Hosts[0].Try("ostor-ctl fsck --payloads " + rig.Quote(flags...))
	return damage("fsck fails", err)
}
