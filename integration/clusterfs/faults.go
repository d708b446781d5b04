//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
)

// pause is the time under load before a fault, and between its steps.
const pause = 5 * time.Second

// fault does something to a host or to the file system while clients work. It returns when
// everything is repaired. victim is the host with most of the servers.
type fault struct {
	name  string
	run   func(c *cluster, victim, other *host) error
	reads time.Duration // longest time without reads that is acceptable; 0 = any
}

var faults = []fault{
	{name: "kill", run: kill},
	{name: "reader", run: func(c *cluster, victim, other *host) error {
		if err := c.startReaders(); err != nil {
			return err
		}
		time.Sleep(pause) // new data is now in places that the readers have in their caches
		return kill(c, victim, other)
	}},
	{name: "freeze", run: freeze},
	{name: "mount", run: loseMount},
	{name: "storage", run: func(c *cluster, _, _ *host) error {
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
	}},
	{name: "quota", run: fullQuota, reads: 10 * time.Second},
}

// kill kills a host and waits until the other one has its servers. Then it kills these too, and
// starts them again.
func kill(c *cluster, victim, other *host) error {
	if err := victim.down(); err != nil {
		return err
	}
	err := c.takeover(victim)
	time.Sleep(pause)
	victim.start()
	err = errors.Join(err, c.serves(victim))
	other.signal(syscall.SIGKILL)
	time.Sleep(pause)
	return err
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
	victim.signal(syscall.SIGSTOP)
	send([]int{client}, syscall.SIGSTOP)
	time.Sleep(60 * time.Second)
	send([]int{client}, syscall.SIGCONT)
	victim.signal(syscall.SIGCONT)
	time.Sleep(pause)
	if err := c.fs.writable(victim.number, 15*time.Second); err != nil {
		say("host %d has lost its mount, and mounts again: %v", victim.number+1, err)
		if err := c.fs.remount(victim.number); err != nil {
			return err
		}
	}
	if err := c.serves(victim); err != nil {
		return err
	}
	other.signal(syscall.SIGSTOP)
	err = c.takeover(other)
	other.signal(syscall.SIGCONT)
	time.Sleep(pause)
	return err
}

// loseMount kills the client of a host's mount. When the other host has the servers, it mounts the
// file system again. The client of a virtual machine is the whole machine: it loses power.
func loseMount(c *cluster, victim, _ *host) error {
	client, err := c.fs.client(victim.number)
	if err != nil {
		return err
	}
	send([]int{client}, syscall.SIGKILL)
	err = c.takeover(victim)
	time.Sleep(pause)
	if err := c.fs.remount(victim.number); err != nil {
		return err
	}
	time.Sleep(pause)
	return err
}

// takeover waits until a host has no servers.
func (c *cluster) takeover(from *host) error {
	return c.await(fmt.Sprintf("the loss of host %d", from.number+1), func(all []service) bool {
		return !slices.ContainsFunc(all, func(s service) bool { return s.Host == from.id })
	})
}

// serves waits until the gateway of a host answers.
func (c *cluster) serves(h *host) error {
	if err := harness.Within(patience).Every(200*time.Millisecond).Retry(context.Background(), func() error {
		ctx, cancel := context.WithTimeout(context.Background(), replyTimeout)
		defer cancel()
		_, err := c.gateways[h.number].HeadBucket(ctx, &awss3.HeadBucketInput{Bucket: &bucket})
		return err
	}); err != nil {
		return fmt.Errorf("host %d does not serve again within %v: %w", h.number+1, patience, brief(err))
	}
	return nil
}

// victim waits until all servers are active. It returns the host with most of them, and the other
// one. If f limits the time without reads, the hosts must also be balanced: a handover that the
// last fault has caused would count against f.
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
		return f.reads == 0 || min(n, total-n) == total/2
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
		if !harness.Within(patience - time.Since(begin)).Every(rest).Reached(func() bool {
			_, err := h.machine.run(hang, "test", "-e", h.local+"/read")
			return err == nil
		}) {
			return fmt.Errorf("%w: host %d cannot read all files within %v", errFileSystem, h.number+1, patience)
		}
	}
	say("all files were read once, in %.0f s", time.Since(begin).Seconds())
	return nil
}

// result is a line of the table.
type result struct {
	fault         string
	found         [verdicts]int
	writes, reads time.Duration // longest time without
	acked         int           // writes
	trouble       []error       // requests that never succeeded
	texts         []string
}

func (r *result) failed() bool {
	return r.found != [verdicts]int{} || len(r.trouble) > 0
}

// try causes a fault under load and checks every key through the gateways of both hosts. It returns
// errFileSystem if the file system failed, and other errors if the test cannot go on.
func (c *cluster) try(ctx context.Context, f fault, seed, round uint64) (*result, error) {
	r, l := &result{fault: f.name}, c.ledger
	victim, other, err := c.victim(f)
	if err != nil {
		return r, errors.Join(err, c.fs.healthy())
	}
	say("%s: host %d", f.name, victim.number+1)
	ld := startLoad(ctx, c.gateways, l, seed, round)
	time.Sleep(pause)
	note := func(err error) {
		if err != nil {
			r.trouble = append(r.trouble, err)
		}
	}
	err = f.run(c, victim, other)
	note(err)
	if errors.Is(err, errFileSystem) {
		return r, err
	}
	say("%s: repaired", f.name)
	ld.stop()
	r.writes, r.reads, r.acked = ld.writes.longest, ld.reads.longest, ld.writes.done
	note(ld.writes.failed)
	note(ld.reads.failed)
	if f.reads > 0 && r.reads > f.reads {
		note(fmt.Errorf("reads failed for %v, want no more than %v", r.reads, f.reads))
	}
	say("%s: the load has ended; checking", f.name)
	errs := make(chan error)
	for n, s3 := range c.gateways {
		go func() { errs <- check(ctx, s3, l, fmt.Sprintf("after %s, host %d", f.name, n+1)) }()
	}
	for range c.gateways {
		note(<-errs)
	}
	r.found, r.texts = l.take()
	if len(r.trouble) > 0 { // the next fault needs hosts that work
		for _, h := range c.hosts {
			if err := h.down(); err != nil {
				return r, err
			}
			h.start()
		}
	}
	return r, c.fs.healthy()
}
