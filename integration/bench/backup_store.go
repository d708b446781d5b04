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

// backupStore is a running store with one bucket, and a backend directory for its backups.
type backupStore struct {
	*served
	home   string // the directory with the store, the files of its host, and the backend
	bucket cluster.Bucket
	rng    *rand.Rand
}

// passphrase is the secret with which a backup is encrypted. With an empty one, the backup is not
// encrypted.
type passphrase string

const (
	unencrypted passphrase = ""
	encrypted   passphrase = "the passphrase of the benchmark"
)

// quietServer has flags that turn off the scrubber and the console, so that their work does not
// count as the backup's.
const quietServer = " --scrub-rate 0 --console none"

// withBackupStore calls f with a new running store that has the empty bucket "bench", and removes
// the store afterwards.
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

// fill adds the objects whose numbers are in the range [from, to). It stops the server and writes
// them directly, which is much faster than requests.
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

// distinctBytes returns different random bytes for each i. Equal objects would distort the result,
// because a backup stores them only once.
func distinctBytes(i, size int) []byte {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(i))
	b := make([]byte, size)
	_, _ = rand.NewChaCha8(seed).Read(b)
	return b
}

// emptyBackend deletes the repository, which is in the directory "place". It also deletes the
// store's records of its backups. The next backup would otherwise need a flag to start a new
// repository, and older versions lack that flag.
func (s *backupStore) emptyBackend() error {
	for _, dir := range []string{"store/control/backups", "place"} {
		if err := os.RemoveAll(s.path(dir)); err != nil {
			return err
		}
	}
	return os.Mkdir(s.path("place"), 0o700)
}

// firstBackup measures a backup into an empty backend.
func (s *backupStore) firstBackup(p passphrase) (cost, error) {
	if err := s.emptyBackend(); err != nil {
		return cost{}, err
	}
	return s.measure(s.backup(p), s.c.pids)
}

// backup returns the command that backs the running store up, with the contents of its objects.
func (s *backupStore) backup(p passphrase, flags ...string) *exec.Cmd {
	return s.ctl(p, "host",
		append([]string{"backup", s.path("store"), "--all", "--contents", "--running"}, flags...)...)
}

// verify measures the command that verifies the repository.
func (s *backupStore) verify(p passphrase) (cost, error) {
	var noServer []int // the command works without the server
	return s.measure(s.ctl(p, "host", "backup", "--verify"), noServer)
}

// heal deletes one file with contents from the repository, and measures the backup that has to
// replace it.
func (s *backupStore) heal(p passphrase) (cost, error) {
	packs, _ := filepath.Glob(s.path("place/contents/*/*")) // the pattern is valid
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
	dir := s.path("restored")
	host := s.path("host2")
	defer func() { err = errors.Join(err, os.RemoveAll(dir), os.RemoveAll(host)) }()
	var noServer []int // the command works without a server
	c, err = s.measure(s.ctl(p, "host2", "restore", dir, "--all"), noServer)
	if err != nil {
		return c, err
	}
	restored := serve(s.c, dir, host)
	defer restored.store.Kill()
	const noPrefix = ""
	listed, err := restored.cl.listAll(context.Background(), "/bench", noPrefix)
	if err == nil && listed != n {
		err = fmt.Errorf("the restored store has %d objects, want %d", listed, n)
	}
	return c, err
}

// ctl returns a command of ostor-ctl that uses the backend of the backups. host names the directory
// in s.home that has the local files of the host on which the command runs.
func (s *backupStore) ctl(p passphrase, host string, args ...string) *exec.Cmd {
	cmd := exec.Command(s.c.programs().Path("ostor-ctl"), append(args, "--backup-dir", s.path("place"),
		"--local-dir", s.path(host+"/local"), "--run-dir", s.path(host+"/run"))...)
	cmd.Env = []string{"HOME=" + s.home}
	if p != unencrypted {
		cmd.Env = append(cmd.Env, "OSTOR_BACKUP_PASSPHRASE="+string(p))
	}
	return harness.EndWithParent(cmd, syscall.SIGKILL)
}

// rclone returns a command that syncs from one location to another, with four times the default
// number of transfers. In these locations, "store:" stands for the S3 endpoint of server.
func (s *backupStore) rclone(server config, from, to string) *exec.Cmd {
	cmd := exec.Command("rclone", "sync", "--transfers", "16", "--checkers", "16", from, to)
	const remote = "RCLONE_CONFIG_STORE_"
	cmd.Env = []string{"HOME=" + s.home, "AWS_EC2_METADATA_DISABLED=true", remote + "TYPE=s3",
		remote + "PROVIDER=Other", remote + "ENDPOINT=" + server.endpoint,
		remote + "ACCESS_KEY_ID=" + server.access, remote + "SECRET_ACCESS_KEY=" + server.secret}
	return harness.EndWithParent(cmd, syscall.SIGKILL)
}

// sync writes all dirty pages of the store's file system to the disk.
func (s *backupStore) sync() error {
	_, err := harness.Output(exec.Command("sync", "-f", s.home))
	return err
}

// cost is the time, the I/O and the memory that a command has used.
type cost struct {
	took, cpu        time.Duration // cpu includes the CPU time of the server
	command, server  ioBytes
	peak, serverPeak int64 // the peak resident memory of the command and of the server, in bytes
}

// measure returns the cost of a command, including a sync of the file system after it. server has
// the ids of the processes that work for the command.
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

	// The cost is the growth of the counters, and what the kernel reports for the command that has
	// exited.
	took := time.Since(begin)
	c, err = costSoFar(server)
	c.took = took
	c.cpu = c.cpu - before.cpu + cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	c.command = c.command.minus(before.command)
	c.server = c.server.minus(before.server)
	if u, ok := cmd.ProcessState.SysUsage().(*syscall.Rusage); ok {
		c.peak = u.Maxrss << 10 // Linux reports Maxrss in KiB
	}
	return c, err
}

// settle keeps earlier work out of a measurement: it syncs, drops the page cache unless
// -backup-warm is set, and resets the server's peak memory. It resets the peak of this process too,
// because the measured command inherits that peak.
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

// costSoFar reads the counters of the server and of this process from /proc. The I/O of this
// process stands for that of the command, because Linux adds the I/O of a child that has exited to
// its parent.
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
	callReads  ioKind = iota // bytes read by system calls, from files and sockets
	callWrites               // bytes written by system calls
	diskReads                // bytes read from the disk
	diskWrites               // bytes written to the disk
	ioKinds                  // the number of kinds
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
