package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ostor/integration/internal/harness"
)

// This file starts ostor in its wirings: as one process, or as several.

// starter runs a server on a new directory in c.mount, and stores its address, keys and processes
// in c. stop ends the server and removes the directory.
type starter func(c *config) (stop func(), err error)

var wirings = map[string]starter{"one": start, "separate": startSeparate, "remote": startRemote}

// start runs `ostor serve`.
func start(c *config) (stop func(), err error) { return deploy(c, (*deployment).serve) }

// startSeparate runs an agent with a gateway, name servers and object servers.
func startSeparate(c *config) (stop func(), err error) { return deploy(c, (*deployment).separate) }

// startRemote runs an agent with its services, and a gateway that seems to be on another host. The
// gateway gets all bytes over TCP with TLS, and reads no pool files.
func startRemote(c *config) (stop func(), err error) { return deploy(c, (*deployment).remote) }

// deployment is the directories and processes of one server.
type deployment struct {
	c        *config
	dir      string // on the measured file system
	host     string // for files that belong to this host
	running  []*harness.Process
	cleanups []func() // run in reverse order
	purge    func()   // removes objects that are not in dir; may be nil
}

func deploy(c *config, run func(*deployment) error) (stop func(), err error) {
	d, err := newDeployment(c, run)
	if err != nil {
		return nil, err
	}
	return d.stop, nil
}

func newDeployment(c *config, run func(*deployment) error) (_ *deployment, err error) {
	d := &deployment{c: c}
	defer func() {
		if err != nil {
			d.stop()
		}
	}()
	if d.dir, err = os.MkdirTemp(c.mount, "ostor-bench-"); err != nil {
		return nil, err
	}
	if d.host, err = os.MkdirTemp("", "ostor-host-"); err != nil {
		return nil, err
	}
	return d, d.boot(run)
}

// boot starts the processes, for the first time or after halt.
func (d *deployment) boot(run func(*deployment) error) error {
	if err := run(d); err != nil {
		return err
	}
	d.c.dir, d.c.pids = d.dir, nil
	for _, p := range d.running {
		d.c.pids = append(d.c.pids, family(p.Pid())...)
	}
	return nil
}

// add notes a process of the server, and how to end it.
func (d *deployment) add(p *harness.Process, end func(*harness.Process)) {
	d.running = append(d.running, p)
	d.cleanups = append(d.cleanups, func() { end(p) })
}

// halt ends the processes, and keeps their data.
func (d *deployment) halt() {
	for _, clean := range slices.Backward(d.cleanups) {
		clean()
	}
	d.running, d.cleanups = nil, nil
}

func (d *deployment) stop() {
	d.halt()
	if d.purge != nil {
		d.purge()
	}
	_ = os.RemoveAll(d.dir)
	_ = os.RemoveAll(d.host)
}

func (d *deployment) serve() error {
	server, err := startIn(d.c, d.dir, d.host)
	if err == nil {
		d.add(server, end)
	}
	return err
}

func (d *deployment) separate() error {
	address, err := d.initVolume()
	if err != nil {
		return err
	}
	if err := d.launch("ostor-agentd", d.host,
		slices.Concat(strings.Fields(d.c.extra), d.c.https.flags(), []string{"--gateway", address})); err != nil {
		return err
	}
	return d.awaitS3()
}

func (d *deployment) remote() error {
	address, err := d.initVolume()
	if err != nil {
		return err
	}
	cert, key := d.host+"/cert.pem", d.host+"/key.pem"
	if err := harness.SelfSigned(cert, key, "IP:127.0.0.1,URI:ostor:host"); err != nil {
		return err
	}
	secure := []string{"--tls-cert", cert, "--tls-key", key, "--tls-ca", cert}
	if err := d.launch("ostor-agentd", d.host,
		slices.Concat(secure, []string{"--rpc", "127.0.0.1:0"}, strings.Fields(d.c.extra))); err != nil {
		return err
	}
	if err := d.launch("ostor-s3gw", d.host+"/other",
		slices.Concat(secure, d.c.https.flags(), []string{"--listen", address})); err != nil {
		return err
	}
	return d.awaitS3()
}

// initVolume makes the volume and its first user, and chooses the address of the gateway.
func (d *deployment) initVolume() (address string, err error) {
	if d.c.dir != d.dir { // or this is a restart
		server, err := startIn(d.c, d.dir, d.host)
		if err != nil {
			return "", err
		}
		end(server)
	}
	port, err := harness.FindPort()
	address = harness.Loopback(port)
	d.c.endpoint, d.c.metrics = d.c.https.url(address), ""
	return address, err
}

// launch starts a command of ostor on the host that has its files in the directory host.
func (d *deployment) launch(command, host string, args []string) error {
	p, err := launch(filepath.Join(filepath.Dir(d.c.bin), command),
		append([]string{d.dir, "--local-dir", host + "/local", "--run-dir", host + "/run", "--log", "error"},
			args...)...)
	if err != nil {
		return err
	}
	d.add(p, end)
	_, err = p.WaitLine("ready", patience)
	return err
}

// awaitS3 waits until the server stores an object, for which it needs all its processes.
func (d *deployment) awaitS3() error {
	ctx, cl := context.Background(), newClient(*d.c)
	defer cl.http.CloseIdleConnections()
	put := func(path string, body []byte) error {
		return d.await(func() error {
			_, err := cl.do(ctx, "PUT", path, "", body, io.Discard)
			return err
		})
	}
	bucket := fmt.Sprint("/ready", time.Now().UnixNano()) // new also after a restart
	err := put(bucket, nil)
	if err == nil {
		err = put(bucket+"/object", make([]byte, 64<<10))
	}
	if err != nil {
		return fmt.Errorf("the server does not serve: %w", err)
	}
	return nil
}

// await repeats try until it succeeds, or a process ends.
func (d *deployment) await(try func() error) error {
	return harness.Within(time.Minute).Retry(context.Background(), func() error {
		for _, p := range d.running {
			if !p.Running() {
				return harness.Final(fmt.Errorf("%s has ended: %s", p, harness.Tail(p.Printed()+p.Log(), 2000)))
			}
		}
		return try()
	})
}
