package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime/debug"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/cluster"
)

// backupStore is a running store with one bucket, and a place for its backups.
type backupStore struct {
	*served
	home   string // has all files
	bucket cluster.Bucket
	rng    *rand.Rand
}

// passphrase encrypts a backup, unless it is empty.
type passphrase string

const (
	unencrypted passphrase = ""
	encrypted   passphrase = "the passphrase of the benchmark"
)

// quietServer keeps the reads of the scrubber from counting as the backup's.
const quietServer = " --scrub-rate 0 --console none"

func withBackupStore(c config, f func(*backupStore) error) error {
	return inScope(c, func(c config) (err error) {
		s := &backupStore{home: c.tempDir(), rng: rand.New(rand.NewPCG(1, 2))}
		c.extra += quietServer
		s.served = serve(c, s.path("store"), s.path("host"))
		s.bucket, err = s.createBucket("bench")
		if err != nil {
			return err
		}
		return f(s)
	})
}

func (s *backupStore) path(name string) string { return filepath.Join(s.home, name) }

// fill adds objects while the server is stopped, which is much faster than requests.
func (s *backupStore) fill(from, to int, content func(i int) []byte) error {
	s.stop()
	if err := fillVolume(s.path("store"), s.path("host"), s.bucket, from, to, content); err != nil {
		return err
	}
	if err := s.sync(); err != nil {
		return err
	}
	s.start()
	return nil
}

// distinctBytes returns other random bytes for each i, because a backup stores equal contents once.
func distinctBytes(i, size int) []byte {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(i))
	b := make([]byte, size)
	_, _ = rand.NewChaCha8(seed).Read(b)
	return b
}

// emptyBackend also lets the store forget its backups, so that older programs need no other flags.
func (s *backupStore) emptyBackend() error {
	for _, dir := range []string{"store/control/backups", "place"} {
		if err := os.RemoveAll(s.path(dir)); err != nil {
			return err
		}
	}
	return os.Mkdir(s.path("place"), 0o700)
}

func (s *backupStore) firstBackup(p passphrase) (cost, error) {
	if err := s.emptyBackend(); err != nil {
		return cost{}, err
	}
	return s.measure(s.backup(p), s.c.pids)
}

func (s *backupStore) backup(p passphrase, flags ...string) *exec.Cmd {
	return s.ctl(p, "host",
		append([]string{"backup", s.path("store"), "--all", "--contents", "--running"}, flags...)...)
}

func (s *backupStore) verify(p passphrase) (cost, error) {
	return s.measure(s.ctl(p, "host", "backup", "--verify"), nil)
}

// heal measures a backup after the loss of a pack.
func (s *backupStore) heal(p passphrase) (cost, error) {
	packs, _ := filepath.Glob(s.path("place/contents/*/*")) // the pattern is right
	if len(packs) == 0 {
		return cost{}, errors.New("the repository has no contents")
	}
	if err := os.Remove(packs[0]); err != nil {
		return cost{}, err
	}
	return s.measure(s.backup(p), s.c.pids)
}

// restore measures a restore on a new host. Then it checks that the new store lists n objects.
func (s *backupStore) restore(p passphrase, n int) (c cost, err error) {
	dir, host := s.path("restored"), s.path("host2")
	defer func() { err = errors.Join(err, os.RemoveAll(dir), os.RemoveAll(host)) }()
	c, err = s.measure(s.ctl(p, "host2", "restore", dir, "--all"), nil)
	if err != nil {
		return c, err
	}
	restored := serve(s.c, dir, host)
	defer restored.store.Kill()
	listed, err := restored.cl.listAll(context.Background(), "/bench", "")
	if err == nil && listed != n {
		err = fmt.Errorf("the restored store has %d objects, want %d", listed, n)
	}
	return c, err
}

func (s *backupStore) ctl(p passphrase, host string, args ...string) *exec.Cmd {
	cmd := exec.Command(s.c.programs().Path("ostor-ctl"), append(args, "--backup-dir", s.path("place"),
		"--local-dir", s.path(host+"/local"), "--run-dir", s.path(host+"/run"))...)
	cmd.Env = []string{"HOME=" + s.home}
	if p != unencrypted {
		cmd.Env = append(cmd.Env, "OSTOR_BACKUP_PASSPHRASE="+string(p))
	}
	return harness.EndWithParent(cmd, syscall.SIGKILL)
}

// rclone has four times its default number of transfers. The server is the remote "store".
func (s *backupStore) rclone(server config, from, to string) *exec.Cmd {
	cmd := exec.Command("rclone", "sync", "--transfers", "16", "--checkers", "16", from, to)
	const remote = "RCLONE_CONFIG_STORE_"
	cmd.Env = []string{"HOME=" + s.home, "AWS_EC2_METADATA_DISABLED=true", remote + "TYPE=s3",
		remote + "PROVIDER=Other", remote + "ENDPOINT=" + server.endpoint,
		remote + "ACCESS_KEY_ID=" + server.access, remote + "SECRET_ACCESS_KEY=" + server.secret}
	return harness.EndWithParent(cmd, syscall.SIGKILL)
}

func (s *backupStore) sync() error {
	_, err := harness.Output(exec.Command("sync", "-f", s.home))
	return err
}

// cost is what a command has cost.
type cost struct {
	took, cpu        time.Duration // cpu includes the server
	command, server  ioBytes
	peak, serverPeak int64 // resident bytes
}

// measure runs a command and a sync. server has the processes that work for the command.
func (s *backupStore) measure(cmd *exec.Cmd, server []int) (c cost, err error) {
	if err := s.settle(server); err != nil {
		return c, err
	}
	before, err := costSoFar(server)
	if err != nil {
		return c, err
	}
	begin := time.Now()
	p, err := harness.Launch(cmd)
	if err != nil {
		return c, err
	}
	select {
	case <-p.Ended():
	case <-s.c.interrupted:
		p.Kill()
	}
	if err := errors.Join(p.Wait(), s.sync()); err != nil {
		return c, fmt.Errorf("%s: %w: %s", cmd, err, harness.Tail(p.Printed()+p.Log(), 2000))
	}
	took := time.Since(begin)
	c, err = costSoFar(server)
	c.took = took
	c.cpu = c.cpu - before.cpu + cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	c.command, c.server = c.command.minus(before.command), c.server.minus(before.server)
	if u, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		c.peak = u.Maxrss << 10 // KiB on Linux
	}
	return c, err
}

// settle keeps earlier work out of a measurement. A child inherits the peak memory of this process.
func (s *backupStore) settle(server []int) error {
	err := s.sync()
	if !s.c.backup.warm {
		err = errors.Join(err, dropCachedPages(s.home))
	}
	debug.FreeOSMemory()
	for _, pid := range append([]int{os.Getpid()}, server...) {
		err = errors.Join(err, harness.ResetPeakMemory(pid))
	}
	return err
}

// costSoFar reads the counters in /proc. Linux adds the I/O of an ended command to its parent.
func costSoFar(server []int) (c cost, err error) {
	for _, pid := range server {
		own, ioErr := ioOf(pid)
		peak, err := harness.PeakMemory(pid)
		if err := errors.Join(ioErr, err); err != nil {
			return c, err
		}
		c.server = c.server.plus(own)
		c.serverPeak += peak
	}
	c.cpu, err = cpuOf(server)
	if err == nil {
		c.command, err = ioOf(os.Getpid())
	}
	return c, err
}

// ioBytes has the bytes of each kind of I/O.
type ioBytes [ioKinds]int64

type ioKind int

const (
	callReads ioKind = iota
	callWrites
	diskReads
	diskWrites
	ioKinds
)

func ioOf(pid int) (ioBytes, error) {
	counters, err := harness.IOOf(pid)
	return ioBytes{counters.Read, counters.Written, counters.DiskRead, counters.DiskWritten}, err
}

func (a ioBytes) plus(b ioBytes) ioBytes {
	for kind := range a {
		a[kind] += b[kind]
	}
	return a
}

func (a ioBytes) minus(b ioBytes) ioBytes {
	for kind := range a {
		a[kind] -= b[kind]
	}
	return a
}
