package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// This file measures ostor beside other servers. By default each row gets new servers, so that it
// pays for neither the memory nor the background work of another row.

var peerRows = []row{
	{op: "PUT", size: 4 << 10, conns: 1},
	{op: "GET", size: 4 << 10, conns: 1, objects: 500},
	{op: "PUT", size: 4 << 10, conns: 16},
	{op: "GET", size: 4 << 10, conns: 16, objects: 500},
	{op: "HEAD", size: 4 << 10, conns: 16, objects: 500},
	{op: "DELETE", size: 4 << 10, conns: 16, objects: 1000},
	{op: "LIST", size: 4 << 10, conns: 16},
	{op: "PUT", size: 64 << 10, conns: 16},
	{op: "GET", size: 64 << 10, conns: 16, objects: 500},
	{op: "PUT", size: 256 << 10, conns: 16},
	{op: "GET", size: 256 << 10, conns: 16, objects: 500},
	{op: "PUT", size: 1 << 20, conns: 8},
	{op: "GET", size: 1 << 20, conns: 8, objects: 256},
	{op: "PUT", size: 16 << 20, conns: 4},
	{op: "PUT", size: 16 << 20, conns: 16, rests: true},
	{op: "GET", size: 16 << 20, conns: 4, objects: 16, rests: true},
	{op: "PUT", size: 256 << 20, conns: 1},
	{op: "GET", size: 256 << 20, conns: 1, objects: 2},
	{op: "GET", size: 1 << 20, conns: 8, objects: 2048, passes: 3},
	{op: "GET", size: 16 << 20, conns: 4, objects: 128, passes: 3},
	{op: "GET", size: 16 << 20, conns: 4, objects: 64, passes: 3, random: true},
	{op: "GET", size: 256 << 20, conns: 1, objects: 8, passes: 3},
}

const (
	trialSpace = 512 << 20 // the most bytes that one server gets in one round of a row
	// peersSpace is how many bytes all servers together may receive before they are replaced by
	// new, empty servers.
	peersSpace = 16 << 30
	restTime   = 20 * time.Second // how long servers are idle before their memory is measured again
)

// runPeers prints the table that compares the servers which -peers names. Each row has several
// rounds, and in each round every server is measured once, which is called a trial.
func runPeers(c config) error {
	peers, err := choosePeers(c)
	if err != nil {
		return err
	}
	report, err := newPeerReport(peers, c.fs != "")
	if err != nil {
		return err
	}
	all := make([]*contestant, len(peers))
	for i, p := range peers {
		all[i] = &contestant{peer: p}
		// At the end, stop the peer's servers that outlive a row: one that was started in advance,
		// and one that serves all rows.
		defer all[i].stopSpareAndKept()
	}
	certs := newCertDir(c.t)

	// Choose the rows, and how many bytes a trial may upload.
	rows := peerRows
	perTrial := trialSpace
	if c.fs != "" {
		rows = clusterRows
		perTrial = trialSpace / 2 // the file system keeps two copies
	}
	if c.paced {
		rows = pacedRows
	}
	for _, r := range rows {
		if !wanted(c.only, r.name()) {
			continue
		}
		r.time = c.time
		// Each server gets its own warm-up before the rounds, so the function "measure" needs to do
		// none.
		r.warm = true
		c.https = ""
		if r.https {
			c.https = certs
		}

		// Collect the servers that take part in this row. The scores of the others stay empty.
		scores := make([]score, len(peers))
		var servers []*contestant
		for i, s := range all {
			if s.only == nil || s.only(r) {
				s.score = &scores[i]
				servers = append(servers, s)
			}
		}
		if servers == nil {
			continue
		}

		// A row that reads all its objects in several passes gets a line for each pass.
		if r.passes > 0 {
			if err := measurePasses(c, servers, r, func(r row) {
				report.add(r, slices.Clone(scores))
				clear(scores)
			}); err != nil {
				return fmt.Errorf("%s: %w", r.name(), err)
			}
			continue
		}

		// Run the rounds in batches, each on new servers, so that uploads do not fill the disk.
		batch := c.rounds
		if r.op == "PUT" {
			if !c.paced {
				r.uploads = int64(perTrial / r.size)
			}
			batch = max(1, peersSpace/trialSpace/len(servers)-1) // the warm-up takes the space of one trial
		}
		for from := 0; from < c.rounds; from += batch {
			if err := measurePeers(c, servers, r, from, min(from+batch, c.rounds)); err != nil {
				return fmt.Errorf("%s: %w", r.name(), err)
			}
		}
		report.add(r, scores)
	}
	report.printMarkdown(os.Stdout)
	return nil
}

// measurePeers starts the servers, and runs the rounds of a row whose numbers are in the range
// [from, to).
func measurePeers(c config, servers []*contestant, r row, from, to int) error {
	stop, err := startFilled(c, servers, r)
	defer stop()
	if err != nil {
		return err
	}
	for _, s := range servers {
		if err := s.warmUp(r); err != nil {
			return fmt.Errorf("warm up %s: %w", s.name, err)
		}
	}
	for round := from; round < to; round++ {
		r.round = round + 1 // the warm-up has used the names of round 0
		// A different server goes first in each round, because the order may matter.
		for trial := range servers {
			s := servers[(trial+round)%len(servers)]
			if err := s.measureTrial(r); err != nil {
				return fmt.Errorf("%s: %w", s.name, err)
			}
		}
	}
	// Measure the memory of the idle servers only after the row's last round.
	if r.rests && to == c.rounds {
		return measureRest(c, servers)
	}
	return nil
}

// startFilled starts the servers, and uploads the objects that a row reads. The returned function
// stops the servers, and must be called even after an error.
func startFilled(c config, servers []*contestant, r row) (stop func(), err error) {
	stops := make([]func(), len(servers))
	stop = func() {
		for _, stop := range stops {
			if stop != nil {
				stop()
			}
		}
	}
	atOnce := len(servers)
	if c.fs != "" {
		atOnce = 2 // more servers that start at once would overload the mount, and renew their leases too late
	}
	return stop, parallel(atOnce, len(servers), func(i int) (err error) {
		s := servers[i]
		stops[i], err = s.start(c)
		if err != nil {
			return fmt.Errorf("start %s: %w", s.name, err)
		}
		if err := s.fill(r); err != nil {
			return fmt.Errorf("fill %s: %w", s.name, err)
		}
		return nil
	})
}

// measureRest waits for restTime, and records how much memory the idle servers still use.
func measureRest(c config, servers []*contestant) error {
	select {
	case <-time.After(restTime):
	case <-c.interrupted:
		return errInterrupted
	}
	for _, s := range servers {
		var err error
		s.score.rested, err = s.cl.c.memory("VmRSS")
		if err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	return nil
}

// contestant is one of the compared servers, with its running instance and its score in the current
// row.
type contestant struct {
	peer
	server *instance
	cl     *client
	score  *score
	spare  *instance // an instance for the next row, started early because it needs time before it takes uploads
	kept   *instance // the one instance that serves all rows if -keep-servers is set
}

// instance is a running server. Its processes and directories belong to a scope of its own, so it
// can be removed without the other servers.
type instance struct {
	*deployment
	scope     *rig.Scope
	settled   time.Time // the time from which the server can take uploads
	hasBucket bool
}

func (i *instance) stop() {
	i.halt()
	if err := i.scope.Close(); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
	}
}

// start connects s.cl to a new, empty server, and returns the function that stops that server. With
// -keep-servers it uses the same server for all rows instead.
func (s *contestant) start(c config) (stop func(), err error) {
	if c.keepServers {
		return func() {}, s.startOnce(c)
	}
	// Use the server that the previous call has started in advance, if there is one.
	server := s.spare
	if server == nil {
		server, err = s.newInstance(c)
		if err != nil {
			return nil, err
		}
	}
	// If the server needs time before it takes uploads, start the next one in advance.
	if s.settles > 0 {
		s.spare, err = s.newInstance(c)
		if err != nil {
			server.stop()
			return nil, err
		}
	}
	select {
	case <-time.After(time.Until(server.settled)):
	case <-c.interrupted: // stop waiting; the next request reports the interruption
	}
	s.server = server
	s.connect()
	return server.stop, nil
}

// startOnce starts one server for all rows, unless it is running. It replaces the server when the
// rows switch between HTTP and HTTPS.
func (s *contestant) startOnce(c config) (err error) {
	if s.kept != nil && s.kept.c.https == c.https {
		return nil
	}
	s.stopSpareAndKept()
	s.kept, err = s.newInstance(c)
	if err != nil {
		return err
	}
	s.server = s.kept
	s.connect()
	return nil
}

// connect makes a new client for the contestant's current server.
func (s *contestant) connect() {
	// Do not read the metrics. Only ostor has them, so only ostor would pay for serving them.
	s.server.c.metrics = ""
	s.cl = newClient(*s.server.c)
}

// newInstance starts the contestant's server on a new directory.
func (s *contestant) newInstance(c config) (*instance, error) {
	c.bin = s.program
	c.randomETags = c.randomETags || s.randomETags
	server := &instance{scope: rig.NewScope(context.Background())}
	err := server.scope.Do(func(t rig.T) {
		c.t = t
		d, err := deploy(&c, s.run)
		must.Succeed(t, err)
		server.deployment = d
	})
	if err != nil {
		return nil, server.scope.Close() // Close cleans up, and returns the same failure as err
	}
	server.settled = time.Now().Add(s.settles)
	return server, nil
}

// stopSpareAndKept stops the server that was started in advance, and the one that serves all rows,
// if there are any.
func (s *contestant) stopSpareAndKept() {
	for _, server := range []*instance{s.spare, s.kept} {
		if server != nil {
			server.stop()
		}
	}
	s.spare = nil
	s.kept = nil
}

// fill creates the bucket, and the objects that a row reads.
func (s *contestant) fill(r row) error {
	if s.static {
		return writeFiles(s.cl.c.dir, r)
	}
	if !s.server.hasBucket {
		if err := createBucket(s.cl); err != nil {
			return err
		}
		s.server.hasBucket = true
	}
	// A row of PUTs needs no objects. For a row of DELETEs, the function measure uploads the
	// objects anew in each round.
	if r.op == "PUT" || r.op == "DELETE" {
		return nil
	}
	return prepare(s.cl, r.prefix(), randomBytes(r.size), objectsOf(r))
}

// writeFiles writes the objects of a row as plain files, for a server of static files.
func writeFiles(dir string, r row) error {
	if err := os.MkdirAll(filepath.Join(dir, r.prefix()), 0o700); err != nil {
		return err
	}
	body := randomBytes(r.size)
	for i := range int64(objectsOf(r)) {
		if err := os.WriteFile(filepath.Join(dir, objectPath(r.prefix(), i)), makeUnique(body), 0o600); err != nil {
			return err
		}
	}
	return nil
}

// warmUp fills the server's caches, opens the connections, and then resets the peak memory of the
// server's processes.
func (s *contestant) warmUp(r row) error {
	if r.op == "GET" {
		// Read each object twice, because an object server of ostor caches an object only at its
		// second read.
		for range 2 {
			if err := parallel(r.conns, objectsOf(r), func(i int) error {
				return s.cl.get(context.Background(), objectPath(r.prefix(), int64(i)), r.size, io.Discard)
			}); err != nil {
				return err
			}
		}
	}
	// Run the row for half of its time, and drop the result.
	r.time /= 2
	if _, err := measure(s.cl.c, s.cl, r); err != nil {
		return err
	}
	return s.resetPeak()
}

func (s *contestant) resetPeak() error {
	for _, pid := range s.cl.c.livePids() {
		if err := harness.ResetPeakMemory(pid); err != nil {
			return err
		}
	}
	return nil
}

// measureTrial runs one round of a row against the server, and adds the result to its score.
func (s *contestant) measureTrial(r row) error {
	// Sync first, or this server would wait for the dirty pages that the previous server has left.
	syscall.Sync()
	var res *result
	fs, hosts, err := s.during(func() (err error) {
		res, err = measure(s.cl.c, s.cl, r)
		return err
	})
	if err != nil {
		return err
	}
	res.fs = fs
	res.hosts = hosts
	return s.record(res)
}

// during returns the work that the file system and the hosts of a cluster do while f runs.
func (s *contestant) during(f func() error) (fs fsLoad, hosts hostsLoad, err error) {
	hosts, err = s.cl.c.duringOnHosts(func() (err error) {
		fs, err = s.cl.c.fs.during(f)
		return err
	})
	return fs, hosts, err
}

// record adds a result to the score, with the peak of memory so far.
func (s *contestant) record(res *result) error {
	const peakField = "VmHWM"
	memory, err := s.cl.c.memory(peakField)
	if err != nil {
		return err
	}
	s.score.add(res, memory)
	return nil
}

// memoryOf returns the sum of a field of /proc/PID/status over some processes, in bytes. The
// processes run the same program, so the pages of its file count only once.
func memoryOf(pids []int, field string) (int64, error) {
	// own adds up the memory that is not mapped from files. program is the most that any process
	// has mapped from files. Both are in KiB.
	var own, program int64
	for _, pid := range pids {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
		if err != nil {
			return 0, err
		}
		var kib [2]int64
		for i, name := range []string{field, "RssFile"} {
			_, rest, _ := strings.Cut(string(status), name+":")
			if _, err := fmt.Sscan(rest, &kib[i]); err != nil {
				return 0, fmt.Errorf("%s of process %d: %w", name, pid, err)
			}
		}
		total, ofFiles := kib[0], kib[1]
		own += total - ofFiles
		program = max(program, ofFiles)
	}
	return (own + program) << 10, nil
}
