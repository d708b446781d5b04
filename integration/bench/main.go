// Command bench starts `ostor serve` on an empty directory and prints the cost of each S3
// operation: rate, latency, CPU time of the server, fdatasyncs, preads and written bytes. On a busy
// machine trust the CPU time and the counters.
//
// The client runs on the same machine. The CPU time is the server's alone, from its CPU
// clock, and the counters are from its metrics. With -endpoint it measures a server that is already
// running, and -pid gives its CPU time.
//
// With -age it measures the space and the files of a store that grows older. With -transfers it
// measures uploads and downloads on one connection. With -peers it measures ostor beside MinIO,
// SeaweedFS, Garage and nginx, or with -fs on a cluster file system beside Ceph's gateway. With
// -backup it measures backups with contents. With -hashes and -buckets it compares a large store
// with a small one.
//
// With -against OLD it compares two versions of ostor. Both servers run, and each row measures them
// alternately, so a machine that is faster for some seconds favours neither. OLD can also be the
// URL of another S3 server that runs on this machine. With -processes it compares one process with
// separate processes in the same way.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ostor/fsbackend/btree"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

// config has the flags, and describes the server that is being measured. Functions pass it by
// value, and change their copy for the servers that they start.
type config struct {
	t rig.T // ends the processes and removes the directories that are made with this config; see inScope

	bin, endpoint, access, secret, metrics, only string
	pids                                         []int // the processes of the server
	time                                         time.Duration
	sign, mount, console                         string
	extra                                        string // additional flags for ostor
	randomETags                                  bool

	names int // if above 0, the table of large buckets is printed, with this many names in each bucket
	age   ageConfig
	idle  string // the numbers of services for the table of idle clusters; "" for no such table
	here  int    // the most services that run on the measured host of an idle cluster
	check string // the numbers of objects for the table of checks; "" for no such table
	dir   string // the data directory of the started server

	against string // the older program, or the URL of a server, with which bin is compared
	rounds  int    // how often a comparison measures each row

	slow      string // the delays of each read for the table of slow mounts; "" for no such table
	fuse      string // the command that provides a slow mount
	processes bool   // compare one process with separate processes

	transfers string // the delays of the mount for the table of transfers; "" for no such table
	wirings   string // the names of the wirings for the table of transfers, with commas between them

	peers              string // the names of the servers to compare, with commas between them
	minio, stores      string // the directories with the programs of the other vendors
	paced, keepServers bool
	keepCaches         bool
	fs                 clusterFS
	https              certDir
	hosts              []host          // the hosts of the started cluster; nil if the server is no cluster
	spread             bool            // clients use all gateways of the cluster; see clusterShape
	interrupted        <-chan struct{} // once it is closed, all requests fail
	backup             backupConfig
	growth             growthConfig
}

func main() {
	var c config
	flag.StringVar(&c.bin, "bin", "bin/ostor", "the ostor `command` to start")
	flag.StringVar(&c.endpoint, "endpoint", "", "drive this `URL` instead of starting a server")
	flag.StringVar(&c.access, "access", os.Getenv("AWS_ACCESS_KEY_ID"), "access key for -endpoint")
	pid := flag.Int("pid", 0, "server process for -endpoint: its CPU and memory are read")
	flag.StringVar(&c.metrics, "metrics", "", "Prometheus `URL` for -endpoint")
	flag.DurationVar(&c.time, "time", 2*time.Second, "duration of each row")
	flag.StringVar(&c.only, "only", "", "only rows whose name contains one of these words, separated by commas; "+
		"$ stands for the end of the name")
	flag.StringVar(&c.sign, "payload", "unsigned", "x-amz-content-sha256 of uploads: unsigned or signed")
	flag.StringVar(&c.mount, "dir", "", "parent `DIR` of the server's directory (default the system's temporary "+
		"directory)")
	flag.StringVar(&c.extra, "serve", "", "more arguments for ostor serve, separated by blanks")
	flag.BoolVar(&c.randomETags, "random-etags", false, "create the bucket with the tag ostor:etag=random")
	flag.IntVar(&c.names, "names", 0, "print the table of large buckets instead, with this many names in each")
	c.age.addFlags()
	flag.StringVar(&c.idle, "idle", "", "print the cost of an idle host in clusters with these `numbers` of services")
	flag.IntVar(&c.here, "here", 20, "with -idle: at most this many of the services run on the host")
	flag.StringVar(&c.check, "check", "", "print the cost of fsck and inspect check with these `numbers` of objects")
	flag.StringVar(&c.against, "against", "", "compare -bin with this older `command`, or with the server at this "+
		"URL, for which -access and -pid are")
	flag.IntVar(&c.rounds, "rounds", 11, "how often the servers or delays of a comparison take turns in each row")
	flag.StringVar(&c.slow, "slow", "", "print the table of slow mounts instead, with these `DELAYS` of each read "+
		"(0s,5ms,20ms) and -names names")
	flag.StringVar(&c.fuse, "fuse", "bin/ostor-fuse", "the ostor-fuse `command` for -slow and -transfers")
	flag.StringVar(&c.transfers, "transfers", "", "print the table of transfers on one connection instead, with these "+
		"`DELAYS` of each read, write and sync (0s,5ms,20ms); none runs directly in -dir")
	flag.StringVar(&c.wirings, "wirings", "one,separate,remote", "the `wirings` for -transfers")
	flag.BoolVar(&c.processes, "processes", false, "compare one process with separate processes on one host")
	flag.StringVar(&c.peers, "peers", "", "compare these `servers`: ostor,separate,cluster,spread,spread6,spread12,"+
		"detour,direct,no-md5,minio,seaweedfs,garage,nginx,radosgw,floor")
	flag.BoolVar(&c.paced, "paced", false, "for -peers: each host of a cluster gets the same rate of requests")
	flag.BoolVar(&c.keepServers, "keep-servers", false, "for -peers: all rows use the same servers, which saves "+
		"the slow starts of clusters")
	flag.BoolVar(&c.keepCaches, "keep-caches", false, "for -peers: a first read follows the uploads at once, "+
		"without a restart and with all caches")
	flag.StringVar((*string)(&c.fs), "fs", "", "for -peers: -dir is on the cluster file system of this `SCRIPT`")
	flag.StringVar(&c.minio, "minio", "bin/minio/bin", "the `DIR` with minio, for -peers")
	flag.StringVar(&c.stores, "stores", "bin/stores/bin", "the `DIR` with garage and weed, for -peers")
	c.backup.addFlags()
	c.growth.addFlags()
	echo := flag.String("echo", "", "only send back what arrives on this unix socket `FILE`; for -processes")
	flag.Parse()
	if *echo != "" {
		// echoCost has started this process as its echo server.
		if err := serveEcho(*echo); err != nil {
			fmt.Fprintln(os.Stderr, "bench:", err)
			os.Exit(1)
		}
		return
	}
	if *pid != 0 {
		c.pids = []int{*pid}
	}
	c.secret = os.Getenv("AWS_SECRET_ACCESS_KEY")
	if err := inScope(c, run); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// run prints the table that the flags choose. Without such a flag it prints the default table,
// which has a row for each operation, size and number of connections.
func run(c config) error {
	if c.rounds < 1 {
		return errors.New("-rounds must be at least 1")
	}
	if c.peers != "" {
		return interruptibly(c, runPeers)
	}
	if c.backup.parts != "" {
		return interruptibly(c, runBackup)
	}
	if c.growth.objects > 0 || c.growth.buckets > 0 {
		return interruptibly(c, runGrowth)
	}
	if c.transfers != "" {
		return interruptibly(c, runTransfers)
	}
	if c.age.on || c.age.mib > 0 {
		return interruptibly(c, runAge)
	}
	if c.processes {
		return compareProcesses(c)
	}
	if c.against != "" {
		return compare(c)
	}
	if c.slow != "" {
		return runSlow(c)
	}
	if c.idle != "" {
		return runIdle(c)
	}
	if c.check != "" {
		return runCheck(c)
	}

	// The remaining two tables use one server, which is started here unless -endpoint names one.
	if c.endpoint == "" {
		if _, err := deploy(&c, (*deployment).serve); err != nil {
			return err
		}
	}
	cl := newClient(c)
	if c.names > 0 {
		return runScale(c, cl)
	}
	if err := createBucket(cl); err != nil {
		return err
	}
	out := newTable("operation\tsize\tconns\tops\top/s\tp50 ms\tp99 ms\tCPU µs/op\tfdatasync/op\tpread/op\t" +
		"written/stored\tRSS MiB\t")
	for _, r := range rows(c.time) {
		if !wanted(c.only, r.name()) {
			continue
		}
		res, err := measure(c, cl, r)
		if err != nil {
			return fmt.Errorf("%s: %w", r.name(), err)
		}
		res.print(out, r)
	}
	return nil
}

// interruptibly calls f, and makes its requests fail when a signal arrives. So f returns as after
// any error, and its servers and their files are cleaned up.
func interruptibly(c config, f func(config) error) error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	c.interrupted = ctx.Done()
	err := inScope(c, f)
	if ctx.Err() != nil {
		return errInterrupted
	}
	return err
}

// errInterrupted says that a signal has arrived. It is marked as final, so that no wait retries
// after it.
var errInterrupted = harness.Final(errors.New("interrupted"))

// createBucket creates the bucket "bench". With -random-etags, the bucket gets the tag that turns
// MD5 off for its ETags.
func createBucket(cl *client) error {
	var conf []byte
	if cl.c.randomETags {
		conf = []byte("<CreateBucketConfiguration><Tags><Tag><Key>ostor:etag</Key><Value>random</Value></Tag></Tags>" +
			"</CreateBucketConfiguration>")
	}
	const noQuery = ""
	if _, err := cl.do(context.Background(), "PUT", "/bench", noQuery, conf, io.Discard); err != nil {
		return fmt.Errorf("create the bucket: %w", err)
	}
	return nil
}

// wanted reports whether the value of the flag -only selects the row with this name.
func wanted(only, name string) bool {
	if only == "" {
		return true
	}
	// Append "$" to the name, so that a word of -only that ends in "$" matches only at the end of
	// the name.
	return slices.ContainsFunc(strings.Split(only, ","), func(w string) bool { return strings.Contains(name+"$", w) })
}

// row describes the requests that one line of a table measures.
type row struct {
	op    string // PUT, GET, HEAD, DELETE, COPY, LIST, LISTALL
	size  int    // the size of each object, in bytes
	conns int
	time  time.Duration
	round int     // the current round of a comparison
	pace  float64 // requests per second for each host; 0 for as many as possible

	objects  int   // how many objects the row reads or deletes; with 0, objectsOf chooses
	uploads  int64 // if above 0, the row ends early after this many PUTs
	warm     bool  // the caller has uploaded the objects and warmed the server up, so measure does neither
	passes   int   // if above 0, the caches are emptied, and then each object is read this often
	pass     int   // the pass that is being measured, counted from 1
	random   bool  // the passes read random keys instead of each key once, and are reported as one
	https    bool
	followed bool // another client keeps reading the newest upload
	rests    bool // the memory is measured again restTime after the load has ended
}

// name returns the name by which -only selects the row, such as GET-4K-16.
func (r row) name() string {
	name := fmt.Sprintf("%s-%s-%d", r.op, bytesName(r.size), r.conns)
	if r.https {
		name += "-https"
	}
	if r.followed {
		return name + "-followed"
	}
	if r.random {
		return name + "-random"
	}
	if r.passes > 0 {
		name += fmt.Sprint("-pass", max(r.pass, 1))
	}
	return name
}

// prefix returns the path below which the row keeps its objects.
func (r row) prefix() string {
	r.pass = 0 // all passes read the same objects, so the path must not depend on the pass
	return "/bench/" + r.name() + "/"
}

func objectPath(prefix string, i int64) string { return fmt.Sprintf("%so%07d", prefix, i) }

// bytesName returns a size in whole MiB or KiB, such as 16M or 4K.
func bytesName(n int) string {
	if n >= 1<<20 {
		return fmt.Sprintf("%dM", n>>20)
	}
	return fmt.Sprintf("%dK", n>>10)
}

// rows returns the rows of the default table. Each takes the time d.
func rows(d time.Duration) (all []row) {
	for _, size := range []int{2 << 10, 4 << 10, 64 << 10, 1 << 20, 16 << 20} {
		for _, conns := range []int{1, 16, 64} {
			// The largest objects use only 1 and 4 connections.
			if size == 16<<20 && conns == 16 {
				conns = 4
			} else if size == 16<<20 && conns == 64 {
				continue
			}
			for _, op := range []string{"PUT", "GET", "HEAD", "DELETE", "COPY"} {
				if isMeasured(op, size, conns) {
					all = append(all, row{op: op, size: size, conns: conns, time: d})
				}
			}
		}
	}
	for _, conns := range []int{1, 16, 64} {
		all = append(all, row{op: "LIST", size: 4 << 10, conns: conns, time: d})
	}
	return append(all, row{op: "LISTALL", size: 4 << 10, conns: 1, time: d})
}

// isMeasured reports whether the default table has a row for an operation with this size and this
// number of connections. Operations that transfer no bytes have fewer rows.
func isMeasured(op string, size, conns int) bool {
	switch op {
	case "HEAD", "DELETE":
		return size <= 4<<10 || conns == 16
	case "COPY":
		return size == 1<<20 && conns == 16
	}
	return true
}

// result is the measurement of a row.
type result struct {
	ops           int64
	elapsed       time.Duration
	latency       []time.Duration
	cpu, client   time.Duration // the CPU time of the server, and of this process
	syncs, preads float64       // the server's calls of fdatasync and pread
	written       float64       // the bytes that the server has written to the mount
	stored        int64         // the bytes that the clients have uploaded
	keys          int64         // how many keys the complete listings have returned
	rss           int64         // the server's resident memory at the end, in bytes
	switches      int64         // how often a thread of the server had to wait
	fs            fsLoad
	hosts         hostsLoad
}

// print prints the result as a line of the default table.
func (r *result) print(out table, row row) {
	// at returns a quantile of the latency, in milliseconds.
	at := func(q float64) float64 { return float64(quantile(r.latency, q).Microseconds()) / 1000 }
	n := float64(max(r.ops, 1))
	perStored := "-"
	if r.stored > 0 {
		perStored = fmt.Sprintf("%.2f", r.written/float64(r.stored))
	}
	remark := ""
	if row.op == "LISTALL" {
		remark = fmt.Sprintf("%.0f keys/s", float64(r.keys)/r.elapsed.Seconds())
	}
	out.row("%s\t%s\t%d\t%d\t%.0f\t%.2f\t%.2f\t%.0f\t%.3f\t%.2f\t%s\t%d\t%s", row.op, bytesName(row.size),
		row.conns, r.ops, n/r.elapsed.Seconds(), at(.5), at(.99), float64(r.cpu.Microseconds())/n, r.syncs/n,
		r.preads/n, perStored, r.rss>>20, remark)
}

// quantile sorts v and returns the value below which the share q of the values lies. It returns 0
// if v is empty.
func quantile[T cmp.Ordered](v []T, q float64) (value T) {
	slices.Sort(v)
	if len(v) > 0 {
		value = v[int(q*float64(len(v)-1))]
	}
	return value
}

// median returns the median of v. Unlike quantile, it does not sort v.
func median[T cmp.Ordered](v []T) T { return quantile(slices.Clone(v), .5) }

// medianRatio returns the median of a[i]/b[i].
func medianRatio(a, b []float64) float64 {
	ratios := make([]float64, len(a))
	for i := range a {
		ratios[i] = a[i] / b[i]
	}
	return median(ratios)
}

// objectsOf returns how many objects must exist before a row can read, list or delete them.
func objectsOf(r row) int {
	if r.objects > 0 {
		return r.objects
	}
	switch r.op {
	case "LIST":
		// All these objects fit on one page of a listing.
		return 94
	case "LISTALL":
		return 20000
	case "DELETE":
		// The row should not run out of objects early, so allow 3,000 deletions a second on each of
		// up to four connections. Large objects take long to upload, so divide that number by their
		// size in units of 256 KiB.
		small := int(r.time.Seconds()*3000) * min(r.conns, 4)
		return max(64, small/max(1, r.size>>18))
	}
	// Other rows read about 256 MiB of objects, but between 8 and 2,000 of them.
	return max(8, min(2000, (256<<20)/r.size))
}

// measure runs a row. In its first round it uploads the objects that the row needs. Later rounds
// use them again, unless the row deletes them.
func measure(c config, cl *client, r row) (*result, error) {
	const noQuery = ""
	prefix := r.prefix()
	// Each connection has its own body, because makeUnique changes it before each upload.
	bodies := make([][]byte, c.connections(r))
	if r.op == "PUT" {
		for i := range bodies {
			bodies[i] = randomBytes(r.size)
		}
	}
	n := objectsOf(r)
	readsObjects := r.op != "PUT"
	// The objects exist already after the first round, or if the caller has uploaded them.
	isPrepared := r.round > 0 || r.warm
	if r.op == "DELETE" || (readsObjects && !isPrepared) {
		if err := prepare(cl, prefix, randomBytes(r.size), n); err != nil {
			return nil, err
		}
	}

	// next is the number of the last request that has begun. keys counts the keys in complete
	// listings.
	var next, uploads, bytesStored, keys atomic.Int64
	// If the row asks for it, the follower keeps reading the newest upload during the measurement.
	var reader follower
	// one sends request number i of the row.
	one := func(ctx context.Context, i int64, body []byte) error {
		key := objectPath(prefix, i%int64(n))
		switch r.op {
		case "PUT":
			if r.uploads > 0 && uploads.Add(1) > r.uploads {
				return errDone
			}
			bytesStored.Add(int64(r.size))
			path := fmt.Sprintf("%so%d-%09d", prefix, r.round, i)
			_, err := cl.do(ctx, "PUT", path, noQuery, makeUnique(body), io.Discard)
			if err == nil {
				reader.newest.Store(&path)
			}
			return err
		case "GET":
			return cl.get(ctx, key, r.size, io.Discard)
		case "HEAD":
			_, err := cl.do(ctx, "HEAD", key, noQuery, nil, io.Discard)
			return err
		case "DELETE":
			if i >= int64(n) {
				return errDone
			}
			_, err := cl.do(ctx, "DELETE", key, noQuery, nil, io.Discard)
			return err
		case "COPY":
			return cl.copyObject(ctx, key, fmt.Sprintf("%scopy%d-%09d", prefix, r.round, i))
		case "LIST":
			_, err := cl.do(ctx, "GET", "/bench", "list-type=2&prefix="+strings.ReplaceAll(prefix[len("/bench/"):], "/",
				"%2F"), nil, io.Discard)
			return err
		case "LISTALL":
			k, err := cl.listAll(ctx, "/bench", prefix[len("/bench/"):])
			keys.Add(int64(k))
			return err
		}
		return errors.New("unknown operation")
	}

	// Warm up the server and up to 8 connections, unless the caller has done so. A DELETE row has
	// no warm-up.
	for i := range int64(min(r.conns, 8)) {
		if r.op != "DELETE" && !r.warm {
			if err := one(context.Background(), i, bodies[0]); err != nil {
				return nil, err
			}
		}
	}

	// Number the measured requests after those of the warm-up, and forget what the warm-up has
	// counted.
	next.Store(int64(r.conns))
	if r.op == "DELETE" {
		next.Store(-1) // start with object 0, because the warm-up has deleted none
	}
	bytesStored.Store(0)
	keys.Store(0)

	// Send requests on all connections until the time is up.
	before, err := sample(c)
	if err != nil {
		return nil, err
	}
	// The client is this process. Its CPU time is measured too.
	client, err := cpuTime(os.Getpid())
	if err != nil {
		return nil, err
	}
	res := &result{}
	var mu sync.Mutex
	var wg sync.WaitGroup
	var failed error
	// r.pace is the rate for one host, so a cluster gets that rate for each of its hosts.
	pacer := &pacer{perSecond: r.pace * float64(max(1, len(c.hosts)))}
	stopReader := reader.start(cl, r)
	begin := time.Now()
	for _, body := range bodies {
		wg.Go(func() {
			var lat []time.Duration
			var ops int64
			// A connection tries at least one request, even if the time is up before it starts.
			for time.Since(begin) < r.time || ops == 0 {
				if !pacer.await(begin, r.time) {
					break
				}
				t := time.Now()
				err := one(context.Background(), next.Add(1), body)
				if errors.Is(err, errDone) {
					break
				}
				if err != nil {
					mu.Lock()
					failed = errors.Join(failed, err)
					mu.Unlock()
					return
				}
				lat = append(lat, time.Since(t))
				ops++
			}
			mu.Lock()
			res.ops += ops
			res.latency = append(res.latency, lat...)
			mu.Unlock()
		})
	}
	wg.Wait()
	res.elapsed = time.Since(begin)
	if err := errors.Join(failed, stopReader()); err != nil {
		return nil, err
	}

	// The result is the growth of all counters.
	clientAfter, err := cpuTime(os.Getpid())
	if err != nil {
		return nil, err
	}
	after, err := sample(c)
	if err != nil {
		return nil, err
	}
	res.client = clientAfter - client
	res.cpu = after.cpu - before.cpu
	res.syncs = after.syncs - before.syncs
	res.preads = after.preads - before.preads
	res.written = after.written - before.written
	res.stored = bytesStored.Load()
	res.keys = keys.Load()
	res.rss = after.rss
	res.switches = after.switches - before.switches
	return res, nil
}

// errDone ends a row early, because it has no more objects to upload or delete.
var errDone = errors.New("done")

// prepare uploads n objects below a prefix. Each has the bytes of body, with a few of them changed
// so that no two objects are equal.
func prepare(cl *client, prefix string, body []byte, n int) error {
	var next atomic.Int64
	var wg sync.WaitGroup
	const conns = 16
	errs := make(chan error, conns)
	for range min(conns, n) {
		wg.Go(func() {
			own := slices.Clone(body)
			// The goroutines share the counter next, from which each takes the number of its next
			// object.
			for i := next.Add(1) - 1; i < int64(n); i = next.Add(1) - 1 {
				const noQuery = ""
				if _, err := cl.do(context.Background(), "PUT", objectPath(prefix, i), noQuery, makeUnique(own),
					io.Discard); err != nil {
					errs <- err
					return
				}
			}
		})
	}
	wg.Wait()
	select {
	case err := <-errs:
		return fmt.Errorf("prepare: %w", err)
	default:
		return nil
	}
}

// counters are metrics of the server at one moment.
type counters struct {
	cpu                    time.Duration
	syncs, preads, written float64
	steps                  float64 // entries that name servers have read in listings
	// The field "checkpoints" counts the checkpoints that name servers have finished, and "frozen"
	// is the number of bytes in the unfinished ones.
	checkpoints, frozen float64
	treeWritten         float64 // bytes that name servers have written to their trees
	rss                 int64
	switches            int64 // how often a thread had to wait, and gave up its processor
}

// sample reads the counters of the server from /proc, and from its metrics if it has any.
func sample(c config) (s counters, err error) {
	pids := c.livePids()
	s.cpu, err = c.cpu(pids)
	if err != nil {
		return s, err
	}
	s.switches, err = switches(pids)
	if err != nil {
		return s, err
	}
	for _, pid := range pids {
		statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", pid))
		if err != nil {
			return s, err
		}
		// statm starts with the virtual and the resident size, both in pages.
		var size, rss int64
		if _, err := fmt.Sscan(string(statm), &size, &rss); err != nil {
			return s, err
		}
		s.rss += rss * int64(os.Getpagesize())
	}
	if c.metrics == "" {
		return s, nil
	}

	// Add each metric up over all its labels.
	resp, err := http.Get(c.metrics)
	if err != nil {
		return s, err
	}
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	if err != nil {
		return s, err
	}
	for line := range strings.Lines(string(text)) {
		name, value, ok := strings.Cut(strings.TrimSpace(line), " ")
		if !ok || strings.HasPrefix(name, "#") {
			continue
		}
		var v float64
		if _, err := fmt.Sscan(value, &v); err != nil {
			continue
		}
		name, _, _ = strings.Cut(name, "{")
		switch name {
		case "ostor_mount_datasyncs_total":
			s.syncs += v
		case "ostor_mount_reads_total":
			s.preads += v
		case "ostor_ns_store_steps_total":
			s.steps += v
		case "ostor_ns_store_checkpoints_total":
			s.checkpoints += v
		case "ostor_ns_store_frozen_bytes":
			s.frozen += v
		case "ostor_ns_store_tree_written_pages_total":
			s.treeWritten += v * btree.PageBytes
		case "ostor_mount_written_bytes_total":
			s.written += v
		}
	}
	return s, nil
}
