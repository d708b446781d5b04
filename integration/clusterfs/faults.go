//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/workload"
)

const (
	pause    = 5 * time.Second // between the steps of a fault
	patience = 3 * time.Minute // limit for a repair
)

// fault does something to a host or to the file system. It returns when everything is repaired.
// victim is the host with most of the servers.
type fault struct {
	name     string
	run      func(c *cluster, victim, other *host) error
	balanced bool // it must not begin while servers move because of the last fault
	errors   bool // requests may fail
}

var faults = []fault{
	{name: "stall", run: stall, balanced: true},
	{name: "service", run: killServers},
	{name: "upgrade", run: upgrade},
	{name: "kill", run: kill},
	{name: "reader", run: func(c *cluster, victim, other *host) error {
		if err := c.under("all files are read", nil, func() error {
			defer time.Sleep(pause) // new data is then in places that the readers have in their caches
			return c.startReaders()
		}); err != nil {
			return err
		}
		return kill(c, victim, other)
	}},
	{name: "freeze", run: freeze},
	{name: "mount", run: loseMount},
	{name: "storage", run: loseStorage, errors: true},
	{name: "quota", run: fullQuota, balanced: true, errors: true},
}

// under takes a step of a fault while clients work, and adds a line to the table. The gateway of
// the victim, which may be nil, does not count.
func (c *cluster) under(what string, victim *host, step func() error) error {
	var doomed []int
	if victim != nil {
		doomed = []int{victim.number}
	}
	run := c.load.Start(context.Background(), c.result.fault.name+": "+what, doomed...)
	say("%s: %s", c.result.fault.name, what)
	err := step()
	if !errors.Is(err, errFileSystem) { // the program ends then, and its clients may hang
		c.result.reports = append(c.result.reports, run.Stop())
	}
	return err
}

// stall stops the metadata server of the file system for 60 s. No process of ostor may end, and no
// service may be claimed.
func stall(c *cluster, _, _ *host) error {
	if c.fs.name != "ceph" && c.fs.name != "moosefs" {
		say("stall: NOT TESTED: %s has no metadata server", c.fs.name)
		return nil
	}
	before, err := c.owners()
	if err != nil {
		return err
	}
	if err := c.under("the file system stands for 60 s", nil, func() error {
		if err := c.fs.script(time.Minute, "signal_metadata", "STOP"); err != nil {
			return err
		}
		time.Sleep(time.Minute)
		defer time.Sleep(pause)
		return c.fs.script(time.Minute, "signal_metadata", "CONT")
	}); err != nil {
		return err
	}
	after, err := c.owners()
	if err == nil && after != before {
		return fmt.Errorf("the processes and claims were\n%s\nand are after the stall\n%s", before, after)
	}
	return err
}

// owners describes the processes of all hosts, and the highest claim of each service.
func (c *cluster) owners() (string, error) {
	first := c.hosts[0]
	text, err := first.machine.run(hang, "sh", "-ec", "for d in $0/services/*/gen; do ls $d/*.claim | tail -n 1; done",
		first.dir)
	for _, h := range c.hosts {
		agents, services := h.processes()
		slices.Sort(services)
		text += fmt.Sprintf("\nhost %d: agent %v, services %v", h.number+1, agents, services)
	}
	return text, err
}

// killServers kills the name servers and object servers of a host. Its agent starts them again.
func killServers(c *cluster, victim, _ *host) error {
	return c.under("servers are killed", nil, func() error {
		_, pids := victim.processes()
		all := victim.machine.processes()
		victim.machine.send(slices.DeleteFunc(pids, func(pid int) bool {
			return strings.Contains(all[pid], "ostor-s3gw")
		}), syscall.SIGKILL)
		return nil
	})
}

// upgrade restarts the agent of one host after the other.
func upgrade(c *cluster, victim, other *host) error {
	for _, h := range []*host{victim, other} {
		if err := c.under(fmt.Sprintf("host %d restarts its agent", h.number+1), h, func() error {
			if err := h.stop(); err != nil {
				return err
			}
			h.start()
			return c.serves(h)
		}); err != nil {
			return err
		}
	}
	return nil
}

// kill kills a host and waits until the other one has its servers. Then it kills these too, and
// starts them again.
func kill(c *cluster, victim, other *host) error {
	err := c.under("a host is lost", victim, func() error {
		if err := victim.down(); err != nil {
			return err
		}
		return c.takeover(victim)
	})
	victim.start()
	if err := errors.Join(err, c.serves(victim)); err != nil {
		return err
	}
	return c.under("the other host restarts", other, func() error {
		other.signal(syscall.SIGKILL)
		return c.serves(other)
	})
}

// freeze stops all processes of a host, with the client of its mount, for 60 s. If the file system
// has given the client up meanwhile, the host mounts it again. When the host serves, freeze stops
// the processes of the other host until they have lost their servers. Their mount goes on, so their
// late writes reach the file system.
func freeze(c *cluster, victim, other *host) error {
	client, err := c.fs.client(victim.number)
	if err != nil {
		return err
	}
	if err := c.under("a host and its mount", victim, func() error {
		victim.signal(syscall.SIGSTOP)
		send([]int{client}, syscall.SIGSTOP)
		time.Sleep(time.Minute)
		send([]int{client}, syscall.SIGCONT)
		victim.signal(syscall.SIGCONT)
		time.Sleep(pause)
		if err := c.fs.writable(victim.number, 15*time.Second); err != nil {
			say("host %d has lost its mount, and mounts again: %v", victim.number+1, err)
			if err := c.fs.remount(victim.number); err != nil {
				return err
			}
		}
		return c.serves(victim)
	}); err != nil {
		return err
	}
	return c.under("the processes of a host", other, func() error {
		other.signal(syscall.SIGSTOP)
		err := c.takeover(other)
		other.signal(syscall.SIGCONT)
		time.Sleep(pause)
		return err
	})
}

// loseMount kills the client of a host's mount. When the other host has the servers, it mounts the
// file system again. The client of a virtual machine is the whole machine: it loses power.
func loseMount(c *cluster, victim, _ *host) error {
	client, err := c.fs.client(victim.number)
	if err != nil {
		return err
	}
	return c.under("a host loses its mount", victim, func() error {
		send([]int{client}, syscall.SIGKILL)
		err := c.takeover(victim)
		time.Sleep(pause)
		if err := c.fs.remount(victim.number); err != nil {
			return err
		}
		return errors.Join(err, c.serves(victim))
	})
}

// loseStorage kills a storage server of the file system for 20 s.
func loseStorage(c *cluster, _, _ *host) error {
	return c.under("a storage server is killed", nil, func() error {
		if err := c.fs.script(time.Minute, "lose_storage"); err != nil {
			return err
		}
		time.Sleep(4 * pause)
		if err := c.fs.script(time.Minute, "return_storage"); err != nil {
			return err
		}
		c.fs.remember()
		time.Sleep(pause)
		return nil
	})
}

// takeover waits until a host has no servers.
func (c *cluster) takeover(from *host) error {
	return c.await(fmt.Sprintf("the loss of host %d", from.number+1), func(all []service) bool {
		return !slices.ContainsFunc(all, func(s service) bool { return s.Host == from.id })
	})
}

// serves waits until the gateway of a host is ready. A gateway with a dead mount is not, although
// it can answer some requests.
func (c *cluster) serves(h *host) error {
	if err := harness.Within(patience).Every(200*time.Millisecond).Retry(context.Background(), func() error {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		defer cancel()
		reply, err := harness.Request{Method: http.MethodGet, URL: "http://" + h.address() + "/-/ready"}.
			Send(ctx, &http.Transport{DisableKeepAlives: true})
		if err == nil && reply.Status != http.StatusOK {
			return fmt.Errorf("its gateway is not ready: %s", reply.Body)
		}
		return err
	}); err != nil {
		return fmt.Errorf("host %d does not serve again within %v: %w", h.number+1, patience, err)
	}
	return nil
}

// victim waits until all servers are active. It returns the host with most of them, and the other
// one.
func (c *cluster) victim(f fault) (victim, other *host, err error) {
	first := c.hosts[0].id
	n, total := 0, 0
	if err := c.await("the last fault", func(all []service) bool {
		n, total = 0, len(all)
		for _, s := range all {
			if s.Host == first {
				n++
			}
		}
		return !f.balanced || min(n, total-n) == total/2
	}); err != nil {
		return nil, nil, err
	}
	if 2*n >= total {
		return c.hosts[0], c.hosts[1], nil
	}
	return c.hosts[1], c.hosts[0], nil
}

// startReaders lets each host read all files of all services again and again until the end of the
// run, as a backup does. So the files are in the page cache of each host. It returns when each host
// has read everything once.
//
// On ceph-fuse a read can hang for ever if another host opens the file for writing at the same
// time, because the client wants to drop a page that the read has locked. Kill such a reader after
// 5 s.
func (c *cluster) startReaders() error {
	next := "sleep 1"
	if c.fs.virtual() {
		next = "break" // the reader would take most of an emulated processor
	}
	loop := "while :; do find $0/services -type f -exec timeout -s KILL 5 cat {} \\;; touch $1; " + next +
		"; done >/dev/null 2>&1 &"
	for _, h := range c.hosts {
		if _, err := h.machine.run(hang, "sh", "-c", loop, h.dir, h.local+"/read"); err != nil {
			return err
		}
	}
	begin := time.Now()
	for _, h := range c.hosts {
		if !harness.Within(patience - time.Since(begin)).Every(c.rest()).Reached(func() bool {
			_, err := h.machine.run(hang, "test", "-e", h.local+"/read")
			return err == nil
		}) {
			return fmt.Errorf("%w: host %d cannot read all files within %v", errFileSystem, h.number+1, patience)
		}
	}
	say("all files were read once, in %.0f s", time.Since(begin).Seconds())
	return nil
}

// result is what a fault has led to.
type result struct {
	fault   fault
	reports []workload.Report // lines of the table
	trouble []error
}

// try causes a fault and checks every key. It returns errFileSystem if the file system failed, and
// other errors if the test cannot go on.
func (c *cluster) try(ctx context.Context, f fault) (*result, error) {
	r := &result{fault: f}
	c.result = r
	victim, other, err := c.victim(f)
	if err != nil {
		return r, errors.Join(err, c.fs.healthy())
	}
	say("%s: host %d", f.name, victim.number+1)
	unrepaired := f.run(c, victim, other)
	if errors.Is(unrepaired, errFileSystem) {
		return r, unrepaired
	}
	say("%s: the load has ended; checking", f.name)
	r.trouble = []error{unrepaired, c.load.Check(ctx, victim.number, other.number)}
	if !f.errors && !c.fs.virtual() { // on emulated processors a takeover can outlast the hold
		for _, report := range r.reports {
			r.trouble = append(r.trouble, report.Err())
		}
	}
	if unrepaired != nil { // the next fault needs hosts that work
		for _, h := range c.hosts {
			if err := h.down(); err != nil {
				return r, err
			}
			h.start()
		}
	}
	return r, c.fs.healthy()
}

func (r *result) failed() bool { return errors.Join(r.trouble...) != nil }
