package agent

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/lease"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
)

// other is a host whose agent does not run. The test writes its claims and heartbeats.
type other struct {
	t    *testing.T
	fs   fsbackend.FS
	beat discovery.Heartbeat
}

// claim makes the host the last owner of a service, without a release.
func (o *other) claim(id cluster.ServiceID) {
	o.t.Helper()
	l, err := lease.Acquire(o.t.Context(), lease.Options{FS: o.fs, Dir: discovery.ServiceDir(id),
		Host: uint64(o.beat.Host), Boot: 1, Local: memfs.New(), Profile: lease.Profile{N: unit}})
	if err == nil {
		err = l.Close()
	}
	if err != nil {
		o.t.Fatal(err)
	}
}

// publish writes the host's next heartbeat.
func (o *other) publish() {
	o.t.Helper()
	o.beat.Seq++
	o.beat.Since = 1 // All heartbeats of this host have the same content.
	if err := discovery.PublishHeartbeat(o.fs, o.beat); err != nil {
		o.t.Fatal(err)
	}
}

// newLogged returns an agent that does not run, and its log.
func newLogged(t *testing.T) (*Agent, *strings.Builder) {
	t.Helper()
	log := &strings.Builder{}
	a, err := New(Options{FS: memfs.New(), Host: 1, Boot: 1, Unit: unit, Runner: &slowRunner{},
		Logger: slog.New(slog.NewTextHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	return a, log
}

// TestLostMountIsLogged checks that the log of a host says once that its mount does not answer, and
// once that it answers again.
func TestLostMountIsLogged(t *testing.T) {
	t.Parallel()
	a, log := newLogged(t)
	// Element n of the list is the number of messages that the log must have n units after the last
	// poll.
	for n, want := range []int{0, 0, 0, 0, 1, 1, 1} {
		a.logMountLocked(time.Duration(n) * unit)
		if got := strings.Count(log.String(), "the mount does not answer"); got != want {
			t.Errorf("%d messages after %d units, want %d", got, n, want)
		}
	}

	// Now a poll succeeds.
	a.polledAt = 7 * unit
	a.logMountLocked(8 * unit)
	a.logMountLocked(9 * unit)
	if strings.Count(log.String(), "the mount answers again") != 1 {
		t.Errorf("want one message about the end:\n%s", log)
	}
}

// TestPollCost polls a cluster with 40 services on 2 other hosts, and a cluster with 2,000 services
// on 100 hosts. Both must need the same number of operations on the mount. When the hosts are gone,
// a poll must read the state of every service before the agent takes one.
func TestPollCost(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "simulates many hosts for a long time")
	// costOfPolls returns the number of operations on the mount for a series of polls.
	costOfPolls := func(hosts, services int) (cost int64) {
		synctest.Test(t, func(t *testing.T) {
			counted, c := fsbackend.Count(memfs.New())
			v, err := discovery.CreateVolume(counted, discovery.VolumeSpec{Names: services / 2, Objects: services / 2})
			if err != nil {
				t.Fatal(err)
			}

			// The agent is on host 1. The other hosts claim the services in turn.
			others := make([]other, hosts)
			for i := range others {
				others[i] = other{t, counted, discovery.Heartbeat{Host: cluster.HostID(i + 2), Boot: 1}}
			}
			for h := range hosts + 1 {
				if err := counted.MkdirAll(discovery.HostsDir + "/" + cluster.HostID(h+1).String()); err != nil {
					t.Fatal(err)
				}
			}
			for i, id := range append(v.Names, v.Objects()...) {
				o := &others[i%hosts]
				o.claim(id)
				o.beat.Running = append(o.beat.Running, discovery.Running{Service: id, Condition: discovery.Active})
			}
			a, err := New(Options{FS: counted, Host: 1, Boot: 1, Unit: unit, Runner: &simHost{}})
			if err != nil {
				t.Fatal(err)
			}
			p := newPoller(counted)
			var seq uint64
			countOperations := func() int64 {
				return c.Lists.Load() + c.Stats.Load() + c.Opens.Load() + c.Reads.Load()
			}
			poll := func() (operations int64, all []serviceState) {
				before := countOperations()
				all, err := p.poll(a, a.now())
				if err != nil || len(all) != services {
					t.Fatalf("%d services, %v", len(all), err)
				}
				return countOperations() - before, all
			}

			// The first poll does not count, because it reads everything.
			for i := range listEvery {
				for o := range others {
					others[o].publish()
				}
				if n, _ := poll(); i > 0 {
					cost += n
				}
				time.Sleep(2 * unit)
			}
			// The other hosts are silent from now on. The heartbeats of this host reach the mount.
			time.Sleep(suspectAfter * unit)
			const leaving = false
			if err := a.publish(&seq, leaving); err != nil {
				t.Fatal(err)
			}
			// The poll must make at least two operations for each service to read its claims, and
			// the services must not count as running any more.
			if n, all := poll(); n < int64(2*services) || all[0].running {
				t.Errorf("%d operations when the hosts of %d services are gone, want at least 2 for each", n, services)
			}
		})
		return cost
	}
	hosts := longtest.Size(t, 10, 100)
	small := costOfPolls(2, 40)
	large := costOfPolls(hosts, 20*hosts)
	// The cost must not depend on the size of the cluster, and must be at most about six operations
	// for each poll.
	if small != large || small > 6*listEvery {
		t.Errorf("%d polls need %d operations with 40 services, and %d with %d", listEvery-1, small, large, 20*hosts)
	}
}

// TestSignIsLost checks that a host with new heartbeats counts as living even when its sign of life
// is missing or old.
func TestSignIsLost(t *testing.T) {
	t.Parallel()
	const alive = "control/alive"
	// After each heartbeat, the test removes the host's sign of life and calls one of these
	// functions. The parameter "before" has the file name of the host's first sign of life.
	for name, lose := range map[string]func(fsys fsbackend.FS, before []string) error{
		"missing": func(fsys fsbackend.FS, _ []string) error { return nil },
		"old": func(fsys fsbackend.FS, before []string) error {
			f, err := fsys.Create(alive + "/" + before[0])
			if err == nil {
				err = f.Close()
			}
			return err
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				fsys := memfs.New()
				host := other{t, fsys, discovery.Heartbeat{Host: 2, Boot: 1}}
				if err := fsys.MkdirAll(discovery.HostsDir + "/" + host.beat.Host.String()); err != nil {
					t.Fatal(err)
				}
				a, err := New(Options{FS: fsys, Host: 1, Boot: 1, Unit: unit, Runner: &simHost{}})
				if err != nil {
					t.Fatal(err)
				}
				p := newPoller(fsys)
				host.publish()
				first, err := fsys.List(alive)
				if err != nil || len(first) != 1 {
					t.Fatalf("entries %q, %v", first, err)
				}
				// The agent polls every N/2, and the other host publishes a heartbeat every 2N.
				for i := range 40 {
					if _, err := p.poll(a, a.now()); err != nil {
						t.Fatal(err)
					}
					if !a.placement.isLiving(2, a.now()) {
						t.Fatalf("suspected after %d polls", i)
					}
					time.Sleep(unit / 2)
					if i%4 != 3 {
						continue
					}
					host.publish()
					names, err := fsys.List(alive)
					if err == nil {
						err = errors.Join(fsys.Remove(alive+"/"+names[0]), lose(fsys, first))
					}
					if err != nil || len(names) != 1 {
						t.Fatalf("entries %q, %v", names, err)
					}
				}
			})
		})
	}
}

// stuckProcess hangs in the mount, so that nobody can stop or kill it.
type stuckProcess struct{ slowProcess }

func (p *stuckProcess) Ping(context.Context) error { return fault.New(fault.Unavailable, "stuck") }
func (p *stuckProcess) Stop()                      {}
func (p *stuckProcess) Kill()                      {}

// TestStopWithStuckProcess checks that an agent does not wait long for a process that was killed
// and can't end.
func TestStopWithStuckProcess(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		a, err := New(Options{FS: memfs.New(), Host: 1, Boot: 1, Unit: unit, Runner: &slowRunner{}})
		if err != nil {
			t.Fatal(err)
		}
		p := &stuckProcess{slowProcess{r: &slowRunner{stopped: make(chan struct{})}}}
		j := &job{id: cluster.NewServiceID(cluster.TypeObject, 1), proc: p, serving: true}
		a.jobs[j.id] = j
		a.work.Go(func() { a.supervise(j, p) })
		time.Sleep(10 * unit) // Meanwhile the pings fail, and the agent kills the process in vain.
		begin := time.Now()
		err = a.stopAll()
		if took := time.Since(begin); took > 2*unit || !errors.Is(err, fault.Unavailable) || a.Stats().Kills != 1 {
			t.Errorf("stopped after %v with %d kills: %v", took, a.Stats().Kills, err)
		}

		// Let the process end, so that its goroutine ends too.
		close(p.r.stopped)
		a.work.Wait()
	})
}
