package main

import (
	"context"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

// This file starts ostor in its wirings: as one process, or as several.

// wiring starts the processes of a deployment, and waits until they serve.
type wiring func(*deployment) error

var wirings = map[string]wiring{
	"one":      (*deployment).serve,
	"separate": (*deployment).separate,
	"remote":   (*deployment).remote,
}

// deployment is the set of processes that together count as one server, of ostor or of another
// vendor.
type deployment struct {
	c       *config
	dir     string // the data directory, on the measured file system
	host    string // the directory for the local files of the host
	running []*harness.Process
	stops   []func() // one function for each of the processes, which stops it
}

// deploy runs a server on a new directory until the end of the scope. It stores the server's
// address, keys and processes in c.
func deploy(c *config, run wiring) (*deployment, error) {
	d := &deployment{c: c, dir: c.tempDir(), host: c.t.TempDir()}
	return d, d.boot(run)
}

// boot starts the processes, for the first time or after halt.
func (d *deployment) boot(run wiring) error {
	if err := run(d); err != nil {
		return err
	}
	// Record the store's directory and the ids of all its processes for the measurements.
	d.c.dir = d.dir
	d.c.pids = nil
	for _, p := range d.running {
		d.c.pids = append(d.c.pids, family(p.Pid())...)
	}
	return nil
}

// add records a process of the server. The function "end" stops that process. It is called by halt,
// or else at the end of the scope.
func (d *deployment) add(p *harness.Process, end func(*harness.Process)) {
	d.running = append(d.running, p)
	stop := func() { end(p) }
	d.stops = append(d.stops, stop)
	d.c.t.Cleanup(stop)
}

// halt ends the processes, and keeps their data.
func (d *deployment) halt() {
	// Stop all agents at once. Otherwise each would hand its servers over, and the last host would
	// get them all.
	for _, h := range d.c.hosts {
		h.agent.Signal(syscall.SIGINT)
	}
	for _, h := range d.c.hosts {
		<-h.agent.Ended()
	}
	for _, stop := range slices.Backward(d.stops) {
		stop()
	}
	d.running = nil
	d.stops = nil
}

// serve runs `ostor serve`.
func (d *deployment) serve() error {
	s := serve(*d.c, d.dir, d.host)
	*d.c = s.c // take over the address and the keys of the server
	d.add(s.store.Server.Process, end)
	return nil
}

// separate runs an agent with a gateway, name servers and object servers.
func (d *deployment) separate() error {
	address := d.initVolume()
	d.start("ostor-agentd", d.host, strings.Fields(d.c.extra), d.c.https.flags(), []string{"--gateway", address})
	return d.awaitS3()
}

// remote runs an agent with its services, and a gateway that seems to be on another host. The
// gateway gets all bytes over TCP with TLS, and reads no pool files.
func (d *deployment) remote() error {
	address := d.initVolume()
	secure, err := certify(d.host, "127.0.0.1")
	if err != nil {
		return err
	}
	d.start("ostor-agentd", d.host, secure, []string{"--rpc", "127.0.0.1:0"}, strings.Fields(d.c.extra))
	d.start("ostor-s3gw", d.host+"/other", secure, d.c.https.flags(), []string{"--listen", address})
	return d.awaitS3()
}

// initVolume creates the volume and its first user, unless this is a restart. It chooses an address
// for the gateway, points the clients at it, and returns it.
func (d *deployment) initVolume() string {
	// boot sets d.c.dir after the first start, so it differs from d.dir only before that.
	isNew := d.c.dir != d.dir
	if isNew {
		// A short run of `ostor serve` creates what is missing, and prints the keys of the first
		// user.
		s := serve(*d.c, d.dir, d.host)
		s.stop()
		*d.c = s.c
	}
	address := harness.FreeAddress(d.c.t)
	d.c.endpoint = d.c.https.url(address)
	d.c.metrics = "" // the separate processes serve no metrics
	return address
}

// start starts a service of ostor without metrics, on the host that has its files in hostDir.
func (d *deployment) start(program, hostDir string, flags ...[]string) {
	store := d.c.storeAt(d.dir, hostDir)
	// Let a gateway read pool files only for the servers of its own host. This is set with a
	// variable, because older releases refuse the flag.
	store.Env = []string{"OSTOR_MOUNT_READS=own-host"}
	args := append([]string{d.dir, "--log", "error"}, slices.Concat(flags...)...)
	service := rig.StartService(d.c.t, func() *exec.Cmd { return store.Command(program, args...) })
	d.add(service.Process, end)
}

// awaitS3 waits until the server can store an object, which shows that all its processes work.
func (d *deployment) awaitS3() error {
	ctx := context.Background()
	cl := newClient(*d.c)
	defer cl.http.CloseIdleConnections()
	put := func(path string, body []byte) error {
		return d.await(func() error {
			const noQuery = ""
			_, err := cl.do(ctx, "PUT", path, noQuery, body, io.Discard)
			return err
		})
	}
	// The time makes the name unique, also after a restart.
	bucket := fmt.Sprint("/ready", time.Now().UnixNano())
	err := put(bucket, nil)
	if err == nil {
		// The object is too large to be embedded, so it needs an object server.
		err = put(bucket+"/object", make([]byte, 64<<10))
	}
	if err != nil {
		return fmt.Errorf("the server does not serve: %w", err)
	}
	return nil
}

// await repeats try until it succeeds. It fails early if a process of the deployment exits.
func (d *deployment) await(try func() error) error { return d.awaitFor(rig.Wait, try) }

// awaitFor repeats try until it succeeds, with the timeout and the pauses of wait. It fails early
// if a process of the deployment exits.
func (d *deployment) awaitFor(wait harness.Wait, try func() error) error {
	return wait.Retry(context.Background(), func() error {
		for _, p := range d.running {
			if !p.Running() {
				return harness.Final(fmt.Errorf("%s has ended: %s", p, harness.Tail(p.Printed()+p.Log(), 2000)))
			}
		}
		return try()
	})
}
