package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/stores"
	"ostor/internal/testkit/must"
)

// This file finds and starts the servers that -peers compares.

// peer is one of the servers that -peers can compare: ostor in some wiring, or another vendor's
// server.
type peer struct {
	name, program string
	run           wiring
	versionArg    string
	settings      string         // describes the server's settings, and what it syncs, for the report
	missing       string         // the advice if the program is not installed
	static        bool           // the server only serves files, and takes no uploads
	only          func(row) bool // selects the rows in which the server takes part; nil for all
	randomETags   bool
	settles       time.Duration // how long the server needs between its start and the first upload
}

// choosePeers returns the servers that -peers and -against name. The ratios in the report refer to
// the first server. The older version of -against runs as a cluster if -peers includes "cluster",
// and otherwise as one process.
func choosePeers(c config) (chosen []peer, err error) {
	const syncs = "; syncs data and metadata before the reply"
	// These two texts say how to get a program that is missing.
	const build, conda = "run make build", "make bench-peers installs it"
	// onHosts returns a peer that is a cluster of ostor.
	onHosts := func(name string, shape clusterShape, clients string) peer {
		return peer{name: name, program: c.bin, run: shape.run, versionArg: "--version", missing: build,
			settings: fmt.Sprintf("%d hosts with TLS between them; %s%s", shape.hosts, clients, syncs)}
	}
	known := []peer{
		{name: "ostor", program: c.bin, run: (*deployment).serve, versionArg: "--version", missing: build,
			settings: "one process" + syncs},
		{name: "separate", program: c.bin, run: (*deployment).separate, versionArg: "--version", missing: build,
			settings: "agent, gateway, name server and object server" + syncs},
		onHosts("cluster", clusterShape{hosts: 3}, "clients write through one gateway, and read through another"),
		onHosts("detour", clusterShape{hosts: 3, mountReads: "own-host"}, "as cluster, but servers send all bytes"),
		onHosts("direct", clusterShape{hosts: 3, mountReads: "all-hosts"}, "as cluster, but gateways read the mount"),
		onHosts("spread", clusterShape{hosts: 3, spread: true}, "clients use all gateways"),
		onHosts("spread6", clusterShape{hosts: 6, spread: true}, "twice as many clients use all gateways"),
		onHosts("spread12", clusterShape{hosts: 12, spread: true}, "four times as many clients use all gateways"),
		{name: "no-md5", program: c.bin, run: (*deployment).serve, versionArg: "--version", missing: build,
			randomETags: true, only: func(r row) bool { return r.op == "PUT" && isLarge(r) },
			settings: "one process with random ETags" + syncs},
		{name: "radosgw", program: "radosgw", run: (*deployment).radosGW, versionArg: "--version",
			missing: "install it (apt install radosgw)", settings: "on the same OSDs, with tcp_nodelay" + syncs},
		{name: "floor", program: filepath.Join(filepath.Dir(c.bin), "floor"), run: (*deployment).floor,
			versionArg: "-version", missing: "make bench-fs builds it", only: isLarge,
			settings: "only moves bytes between HTTP and the mount; syncs them before the reply"},
		{name: "minio", program: filepath.Join(c.minio, "minio"), run: (*deployment).minIO, versionArg: "--version",
			missing: conda, settings: "one drive; syncs files before the reply, but not their directories"},
		{name: "seaweedfs", program: filepath.Join(c.stores, "weed"), run: (*deployment).seaweedFS,
			versionArg: "version", missing: conda,
			settles:  15 * time.Second, // in its first 15 s, SeaweedFS's master fails concurrent uploads
			settings: "weed server -s3; does not sync before the reply"},
		{name: "garage", program: filepath.Join(c.stores, "garage"), run: (*deployment).garage,
			versionArg: "--version", missing: conda,
			settings: "one node, LMDB, data_fsync and metadata_fsync off by default; does not sync before the reply"},
		{name: "nginx", program: findNginx(), run: (*deployment).nginx, versionArg: "-v", static: true,
			only:     isPlainRead,
			missing:  "install it (apt install nginx-light)",
			settings: "static files with sendfile, a worker for each processor; checks no signatures"},
	}

	// Pick the named servers. ostor comes first, so that the ratios refer to it.
	for name := range strings.SplitSeq(c.peers, ",") {
		i := slices.IndexFunc(known, func(p peer) bool { return p.name == name })
		if i < 0 {
			return nil, fmt.Errorf("-peers: there is no server %q: see -help", name)
		}
		if name == "ostor" {
			chosen = slices.Insert(chosen, 0, known[i])
		} else {
			chosen = append(chosen, known[i])
		}
	}
	if c.against != "" {
		old := known[0] // ostor as one process
		if i := slices.IndexFunc(chosen, func(p peer) bool { return p.name == "cluster" }); i >= 0 {
			old = chosen[i]
		}
		old.name = "old"
		old.program = c.against
		old.missing = "correct -against"
		chosen = append(chosen, old)
	}

	// Check that all programs are installed, and make their paths absolute.
	for i, p := range chosen {
		path, err := exec.LookPath(p.program)
		if err != nil {
			return nil, fmt.Errorf("%s is missing: %s, or leave it out: %w", p.name, p.missing, err)
		}
		chosen[i].program, err = filepath.Abs(path)
		if err != nil {
			return nil, err
		}
	}
	return chosen, nil
}

func isLarge(r row) bool { return r.size >= 256<<10 }

// isPlainRead reports whether a row only reads objects, without HTTPS.
func isPlainRead(r row) bool {
	isRead := r.op == "GET" || r.op == "HEAD"
	return isRead && !r.https
}

func findNginx() string {
	if path, err := exec.LookPath("nginx"); err == nil {
		return path
	}
	return "/usr/sbin/nginx" // /usr/sbin is only in root's PATH
}

// version returns the version of the peer's program, for the report.
func (p peer) version() (string, error) {
	// Prefer the version of the conda package, because the Garage of conda-forge prints only a
	// commit.
	records, _ := filepath.Glob(filepath.Join(p.program, "../../conda-meta", p.name+"-[0-9]*.json"))
	if records != nil {
		return strings.TrimSuffix(filepath.Base(records[0]), ".json"), nil
	}
	out, err := exec.Command(p.program, p.versionArg).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("ask %s for its version: %w: %s", p.program, err, out)
	}
	line, _, _ := strings.Cut(string(out), "\n")
	return line, nil
}

// minIO starts MinIO, and waits until it serves.
func (d *deployment) minIO() error {
	site := d.site()
	// MinIO serves HTTPS if it finds a certificate in this directory. d.host has none.
	certs := cmp.Or(string(d.c.https), d.host)
	d.launchStore(site.MinIO(context.Background(), d.c.bin, "--certs-dir", certs))
	return d.awaitS3()
}

// floor starts the command floor, which only moves bytes between HTTP and the mount, and waits
// until it serves.
func (d *deployment) floor() error {
	site := d.site()
	d.launch(append(d.c.https.flags(), "-dir", site.Dir, "-listen", site.Address)...)
	return d.awaitS3()
}

// seaweedFS starts SeaweedFS, and waits until it lists buckets.
func (d *deployment) seaweedFS() error {
	site := d.site()
	// Tell SeaweedFS that it has no other masters, so that it does not wait for an election.
	cmd, clean, err := site.SeaweedFS(context.Background(), d.c.bin, "-master.peers=none")
	if err != nil {
		return err
	}
	d.c.t.Cleanup(clean)
	d.launchStore(cmd)
	cl := newClient(*d.c)
	return d.await(func() error {
		const noQuery = ""
		_, err := cl.do(context.Background(), "GET", "/", noQuery, nil, io.Discard)
		return err
	})
}

// garage starts and sets up one node of Garage, and waits until it serves.
func (d *deployment) garage() error {
	site := d.site()
	cmd, err := site.Garage(context.Background(), d.c.bin, "us-east-1", "lmdb")
	if err != nil {
		return err
	}
	server := d.launchStore(cmd)
	if err := site.SetUpGarage(context.Background(), server); err != nil {
		return err
	}
	return d.awaitS3()
}

const nginxConfig = `daemon off;
pid nginx.pid;
worker_processes %d;
events {}
http {
	access_log off;
	sendfile on;
	tcp_nopush on;
	keepalive_requests 1000000000;
	client_body_temp_path temp;
	proxy_temp_path temp;
	fastcgi_temp_path temp;
	uwsgi_temp_path temp;
	scgi_temp_path temp;
	server {
		listen %s reuseport;
		root %q;
	}
}
`

// nginx starts nginx as a server of static files, and waits until it has a worker for each
// processor.
func (d *deployment) nginx() error {
	site := d.site()
	conf := fmt.Appendf(nil, nginxConfig, runtime.NumCPU(), site.Address, site.Dir)
	if os.Geteuid() == 0 {
		// If root starts nginx, its workers would by default run as another user, who can't read
		// the directory.
		conf = append(conf, "user root;\n"...)
	}
	if err := os.WriteFile(d.host+"/nginx.conf", conf, 0o600); err != nil {
		return err
	}
	master := d.launch("-p", d.host, "-c", "nginx.conf", "-e", "stderr")
	return d.await(func() error {
		if n := len(harness.Children(master.Pid())); n < runtime.NumCPU() {
			return fmt.Errorf("nginx has only %d workers", n)
		}
		return nil
	})
}

// site chooses the address and the keys of another vendor's server, and points the clients of d.c
// at it.
func (d *deployment) site() stores.Site {
	dir, err := filepath.Abs(d.dir)
	must.Succeed(d.c.t, err)
	keys := stores.GarageKeys // only Garage demands a format; the other servers accept any keys
	address := harness.FreeAddress(d.c.t)
	d.c.endpoint = d.c.https.url(address)
	d.c.access = keys.AccessKey
	d.c.secret = keys.SecretKey
	return stores.Site{Dir: dir, Address: address, Keys: keys}
}

// launch starts the program d.c.bin with these arguments, and stops it cleanly at the end. It is
// for servers that stop quickly.
func (d *deployment) launch(args ...string) *harness.Process {
	cmd := exec.Command(d.c.bin, args...)
	detach(cmd)
	p := harness.Start(d.c.t, cmd, syscall.SIGINT)
	d.add(p, end)
	return p
}

// launchStore starts another vendor's store. It is killed at the end, because a clean stop can take
// long.
func (d *deployment) launchStore(cmd *exec.Cmd) *harness.Process {
	p := harness.Start(d.c.t, cmd, syscall.SIGKILL)
	d.add(p, (*harness.Process).Kill)
	return p
}
