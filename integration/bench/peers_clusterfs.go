package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// This file lets -peers run on a cluster file system that the command clusterfs has started.

var clusterRows = []row{
	{op: "PUT", size: 4 << 10, conns: 1},
	{op: "PUT", size: 4 << 10, conns: 16},
	{op: "PUT", size: 64 << 10, conns: 16},
	{op: "PUT", size: 256 << 10, conns: 16},
	{op: "PUT", size: 1 << 20, conns: 8},
	{op: "PUT", size: 16 << 20, conns: 4},
	{op: "PUT", size: 128 << 20, conns: 1},
	{op: "PUT", size: 1 << 20, conns: 8, followed: true},
	{op: "PUT", size: 16 << 20, conns: 4, followed: true},
	{op: "LIST", size: 4 << 10, conns: 16},
	{op: "GET", size: 4 << 10, conns: 16, objects: 200},
	{op: "GET", size: 4 << 10, conns: 16, objects: 1000, passes: 1},
	{op: "GET", size: 256 << 10, conns: 16, objects: 200},
	{op: "GET", size: 256 << 10, conns: 16, objects: 1024, passes: 2},
	{op: "GET", size: 1 << 20, conns: 8, objects: 512, passes: 2},
	{op: "GET", size: 16 << 20, conns: 4, objects: 40, passes: 2},
	{op: "GET", size: 128 << 20, conns: 1, objects: 8, passes: 1},
	{op: "PUT", size: 4 << 10, conns: 16, https: true},
	{op: "PUT", size: 16 << 20, conns: 4, https: true},
	{op: "GET", size: 4 << 10, conns: 16, objects: 200, https: true},
	{op: "GET", size: 16 << 20, conns: 4, objects: 32, passes: 1, https: true},
}

// clusterFS is the path of the script that has started a cluster file system, or "" for a local
// disk. The configuration of the file system is in the same directory as the script.
type clusterFS string

func (fs clusterFS) file(name string) string { return filepath.Join(filepath.Dir(string(fs)), name) }

// fsLoad is the work of a cluster file system.
type fsLoad struct {
	cpu        time.Duration // the CPU time of the file system's mounts and servers
	ops, bytes int64         // the operations and bytes that Ceph's OSDs have served to clients
}

// during returns the work that the file system does while f runs. It first waits until the file
// system has finished earlier work, such as freeing the files of the last row.
func (fs clusterFS) during(f func() error) (fsLoad, error) {
	if fs == "" {
		return fsLoad{}, f()
	}
	pids, err := fsDaemons()
	if err != nil {
		return fsLoad{}, err
	}
	if err := awaitQuiet(pids); err != nil {
		return fsLoad{}, err
	}
	before, err := fs.load(pids)
	if err != nil {
		return fsLoad{}, err
	}
	if err := f(); err != nil {
		return fsLoad{}, err
	}
	after, err := fs.load(pids)
	return fsLoad{after.cpu - before.cpu, after.ops - before.ops, after.bytes - before.bytes}, err
}

// fsDaemons returns the processes of the cluster file system. Their names are enough to find them,
// because no other file system runs in the namespace of this process.
func fsDaemons() (pids []int, err error) {
	out, err := exec.Command("pgrep", "^(ceph-|mfs|gluster)").Output()
	if err != nil {
		return nil, fmt.Errorf("find the processes of the file system: %w", err)
	}
	for word := range strings.FieldsSeq(string(out)) {
		pid, err := strconv.Atoi(word)
		if err != nil {
			return nil, err
		}
		pids = append(pids, pid)
	}
	return pids, nil
}

// awaitQuiet waits for up to 10 s until the processes use less than a third of a processor. The
// heartbeats of an idle cluster take up to a fifth.
func awaitQuiet(pids []int) error {
	const step = 100 * time.Millisecond
	var last time.Duration
	// The first iteration compares the CPU time with zero, so it normally only records the time
	// that was used so far.
	for range 100 {
		cpu, err := cpuOf(pids)
		if err != nil || cpu-last < step/3 {
			return err
		}
		last = cpu
		time.Sleep(step)
	}
	return nil
}

// load returns the CPU time of the file system's processes so far, and on Ceph what all its OSDs
// have served.
func (fs clusterFS) load(pids []int) (sum fsLoad, err error) {
	sum.cpu, err = cpuOf(pids)
	if err != nil {
		return sum, err
	}
	sockets, err := filepath.Glob(fs.file("run/osd.*.asok"))
	if err != nil {
		return sum, err
	}
	for _, socket := range sockets {
		load, err := loadOfOSD(socket)
		if err != nil {
			return sum, fmt.Errorf("%s: %w", socket, err)
		}
		sum.add(load)
	}
	return sum, nil
}

func (l *fsLoad) add(more fsLoad) {
	l.cpu += more.cpu
	l.ops += more.ops
	l.bytes += more.bytes
}

// loadOfOSD reads the counters of one OSD from its admin socket. It does not use the command ceph,
// which takes longer than a whole trial.
func loadOfOSD(socket string) (fsLoad, error) {
	conn, err := net.Dial("unix", socket)
	if err != nil {
		return fsLoad{}, err
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, `{"prefix": "perf dump", "logger": "osd"}`+"\x00"); err != nil {
		return fsLoad{}, err
	}
	if _, err := io.CopyN(io.Discard, conn, 4); err != nil { // skip the length of the reply
		return fsLoad{}, err
	}
	var reply struct {
		OSD struct {
			Ops int64 `json:"op"`
			In  int64 `json:"op_in_bytes"`
			Out int64 `json:"op_out_bytes"`
		} `json:"osd"`
	}
	err = json.NewDecoder(conn).Decode(&reply)
	return fsLoad{ops: reply.OSD.Ops, bytes: reply.OSD.In + reply.OSD.Out}, err
}

// restartCold stops the servers, empties the caches of the mount and of the file system's servers,
// and starts the servers again.
func (fs clusterFS) restartCold(mount string, servers []*contestant) error {
	for _, s := range servers {
		s.cl.http.CloseIdleConnections()
		s.server.halt()
	}

	// Drop the caches of the given mount, and of the mounts that were added for further hosts.
	further, err := filepath.Glob(fs.file(furtherMount + "*"))
	if err != nil {
		return err
	}
	for _, mount := range append(further, mount) {
		if _, err := harness.Output(exec.Command("bash", string(fs), "drop_caches", mount)); err != nil {
			return err
		}
	}
	return parallel(len(servers), len(servers), func(i int) error {
		s := servers[i]
		err := s.server.scope.Do(func(t rig.T) { must.Succeed(t, s.server.boot(s.run)) })
		if err != nil {
			return fmt.Errorf("restart %s: %w", s.name, err)
		}
		s.connect()
		return nil
	})
}

// radosGW runs Ceph's S3 gateway on the same Ceph cluster that has the file system.
func (d *deployment) radosGW() error {
	site := d.site()
	// These flags connect Ceph's commands to the cluster.
	client := []string{"-c", d.c.fs.file("ceph.conf"), "--id", "admin", "--pid-file", "", "--ms-mon-client-mode", "crc"}
	admin := func(args ...string) error {
		_, err := harness.Output(exec.Command("radosgw-admin", append(args, client...)...))
		return err
	}

	// Create the benchmark's user, unless an earlier start has done that.
	if admin("user", "info", "--uid", "bench") != nil {
		if err := admin("user", "create", "--uid", "bench", "--display-name", "bench", "--access-key", d.c.access,
			"--secret", d.c.secret); err != nil {
			return err
		}
	}
	// Ignore a failure to remove the bucket: the next row then fills the same bucket.
	d.c.t.Cleanup(func() { _ = admin("bucket", "rm", "--bucket", "bench", "--purge-objects", "--bypass-gc") })
	frontend := "beast tcp_nodelay=1 endpoint=" + site.Address
	if d.c.https != "" {
		frontend = fmt.Sprintf("beast tcp_nodelay=1 ssl_endpoint=%s ssl_certificate=%s ssl_private_key=%s",
			site.Address, d.c.https.cert(), d.c.https.key())
	}
	d.launchStore(exec.Command(d.c.bin, append(client, "-f", "--debug-rgw", "0/0", "--rgw-frontends",
		frontend)...))
	return d.awaitS3()
}
