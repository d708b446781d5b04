package daemon

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/lease"
	"ostor/fsck"
	"ostor/internal/cluster"
	"ostor/internal/rpc"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/shortdir"
	"ostor/nameserver"
	"ostor/objserver"
)

// stoppedService is a service that has served on host 1, and was released.
type stoppedService struct {
	*testing.T
	env    Env
	fsys   *memfs.FS
	id     cluster.ServiceID
	object cluster.ObjectID // the newest object, if the service is an object server
}

// newStoppedService creates a volume in memory, and runs its server of the given type once on host
// 1.
func newStoppedService(t *testing.T, kind cluster.ServiceType) *stoppedService {
	e, v := volumeInMemory(t)
	run := shortdir.New(t)
	e.Boot = 1
	e.Config = Config{Profile: "safe", RPC: "unix", Local: t.TempDir(), Run: run}
	s := &stoppedService{T: t, env: *e, fsys: e.FS.(*memfs.FS), id: v.Names[0]}
	if kind == cluster.TypeObject {
		s.id = v.Objects()[0]
	}
	s.serve(s.on(1, s.fsys))
	return s
}

// on returns the environment of a host that uses fsys. Its host-local directory is new, so it
// cannot prove the exit of any earlier process.
func (s *stoppedService) on(host cluster.HostID, fsys fsbackend.FS) *Env {
	e := s.env
	e.FS = fsys
	e.Host = &Host{ID: host, Local: memfs.New(), Run: e.Config.Run}
	return &e
}

// start starts the service in e, with small buffers and an RPC handler that does nothing.
func (s *stoppedService) start(ctx context.Context, e *Env) (*Service, error) {
	return e.start(ctx, s.id, s.id.Type(), func(service *Service, _ string) (rpc.Handler, error) {
		return func(context.Context, *rpc.Call) error { return nil }, openSmall(ctx, e.FS, service)
	})
}

// serve starts the service, uses it, and stops it. It permits no takeover, so it fails unless every
// owner since the last manifest was written has released the service.
func (s *stoppedService) serve(e *Env) {
	s.Helper()
	service, err := s.start(s.Context(), e)
	if err != nil {
		s.Fatal(err)
	}
	if service.Bytes != nil {
		s.object = readAndCreate(s.T, service.Bytes, s.object)
	}
	if err := service.Stop(s.Context()); err != nil {
		s.Fatal(err)
	}
}

// wantQuickRestart checks that the service was released, and that the same host or another one can
// start it at once, also after a power cut.
func (s stoppedService) wantQuickRestart(fsys *memfs.FS, host cluster.HostID, when string) {
	s.Helper()
	if status, err := lease.ReadStatus(fsys, discovery.ServiceDir(s.id), lease.Status{}); !status.Released {
		s.Fatalf("%s, generation %d has no release (%v)", when, status.Generation, err)
	}
	// serve remembers the newest object in its receiver. So s is passed by value, and the start
	// after the first power cut uses a further copy of s.
	const otherHost = 9
	other := s
	other.serve(s.on(otherHost, fsys.CrashClone(memfs.Nothing)))
	s.serve(s.on(host, fsys))
	s.serve(s.on(otherHost, fsys.CrashClone(memfs.Nothing)))
}

// eachStart runs test for both types of server, each on the host that served last and on another
// host.
func eachStart(t *testing.T, test func(s *stoppedService, host cluster.HostID)) {
	t.Parallel()
	for _, kind := range []cluster.ServiceType{cluster.TypeName, cluster.TypeObject} {
		for _, host := range []cluster.HostID{1, 2} { // Only host 1 inherits the files.
			t.Run(fmt.Sprint(kind, " on host ", host), func(t *testing.T) {
				t.Parallel()
				test(newStoppedService(t, kind), host)
			})
		}
	}
}

// stopAtEachOperation calls run again and again, and cancels its context at a later operation on
// the mount each time. After each call, the service must be able to start at once. A quick test
// tries only some of the operations.
func (s *stoppedService) stopAtEachOperation(host cluster.HostID, run func(context.Context, *Env) error) {
	// A quick test cancels at every 23rd operation, and a long test at every operation.
	step := 23
	if longtest.On(s.T) {
		step = 1
	}
	for n := 0; ; n += step {
		fsys := s.fsys.CrashClone(memfs.Nothing)
		ctx, stop := context.WithCancel(s.Context())
		// The rule cancels ctx after n operations. Its delay of 1 ns only keeps it from failing an
		// operation, which a rule does by default.
		mount := faultfs.New(fsys, 1, faultfs.Rule{Skip: n, Count: 1, Delay: 1, Then: stop})
		err := run(ctx, s.on(host, mount))
		stop()
		if mount.Fired() == 0 { // The run has ended before operation n.
			return
		}
		if err != nil && !errors.Is(err, context.Canceled) {
			s.Fatalf("a stop at operation %d: %v", n, err)
		}
		s.wantQuickRestart(fsys, host, fmt.Sprint("after a stop at operation ", n))
	}
}

// TestStopAtEachStepOfAStart checks that a service whose start is cancelled at any point can start
// again at once.
func TestStopAtEachStepOfAStart(t *testing.T) {
	eachStart(t, func(s *stoppedService, host cluster.HostID) {
		s.stopAtEachOperation(host, func(ctx context.Context, e *Env) error {
			service, err := s.start(ctx, e)
			if err != nil {
				return err
			}
			return service.Stop(s.Context())
		})
	})
}

// TestStopAtEachStepOfACommand checks that a service can start at once after a command that had
// opened it was cancelled at any point.
func TestStopAtEachStepOfACommand(t *testing.T) {
	longtest.Only(t, "opens services with their full sizes some thousand times")
	eachStart(t, func(s *stoppedService, host cluster.HostID) {
		s.stopAtEachOperation(host, s.command)
	})
}

// TestStopWhileFsckOpens cancels fsck when it has just claimed a service, and checks that fsck
// releases the service.
func TestStopWhileFsckOpens(t *testing.T) {
	eachStart(t, func(s *stoppedService, host cluster.HostID) {
		v, err := FindVolume(s.fsys, "")
		if err != nil {
			s.Fatal(err)
		}
		ctx, stop := context.WithCancel(s.Context())
		defer stop()
		e := s.on(host, s.fsys)
		_, err = fsck.Run(ctx, fsck.Options{FS: s.fsys, Volume: v,
			Own: func(ctx context.Context, id cluster.ServiceID) (fsck.Owner, error) {
				if id == s.id {
					defer stop()
				}
				return e.Own(ctx, id)
			}}, func(p fsck.Problem) { s.Log(p) })
		if !errors.Is(err, context.Canceled) {
			s.Errorf("the check returns %v", err)
		}
		s.wantQuickRestart(s.fsys, host, "after the check")
	})
}

// command opens the service as a tool does, and fails if ctx has ended.
func (s *stoppedService) command(ctx context.Context, e *Env) error {
	if s.id.Type() == cluster.TypeName {
		return e.WithName(ctx, s.id, func(*nameserver.Server) error { return ctx.Err() })
	}
	return e.WithObject(ctx, s.id, func(*objserver.Server) error { return ctx.Err() })
}

// TestFailedStartReleases checks that a start or a command that fails still releases the service,
// so that the next start need not wait.
func TestFailedStartReleases(t *testing.T) {
	eachStart(t, func(s *stoppedService, host cluster.HostID) {
		for name, fail := range map[string]func(*Env) error{
			"without an address": func(e *Env) error {
				e.Config.RPC = "no address"
				_, err := s.start(s.Context(), e)
				return err
			},
			"with an unreadable log": func(e *Env) error {
				e.FS = faultfs.New(e.FS, 1, faultfs.Rule{Ops: faultfs.OpRead, Name: "*log*"})
				_, err := s.start(s.Context(), e)
				return err
			},
			"of a command": func(e *Env) error {
				// errNothingMissing stands for any error of a command.
				return e.withLease(s.Context(), s.id, func(*lease.Lease, uint64) error { return errNothingMissing })
			},
		} {
			fsys := s.fsys.CrashClone(memfs.Nothing)
			if fail(s.on(host, fsys)) == nil {
				s.Fatalf("a start %s succeeds", name)
			}
			s.wantQuickRestart(fsys, host, "after a start "+name)
		}
	})
}

// TestFailedWriteOfAStartLeavesNoRelease checks that a start leaves no release if it cannot write
// its manifest. With a release, the next owner would inherit a torn manifest.
func TestFailedWriteOfAStartLeavesNoRelease(t *testing.T) {
	eachStart(t, func(s *stoppedService, host cluster.HostID) {
		for _, cause := range []error{syscall.EIO, syscall.ENOSPC} {
			fsys := s.fsys.CrashClone(memfs.Nothing)
			rule := faultfs.Rule{Ops: faultfs.OpWrite, Name: fsbackend.ManifestName, Err: cause}
			_, err := s.start(s.Context(), s.on(host, faultfs.New(fsys, 1, rule)))
			// The status must show no release. After an error of ReadStatus, the status is empty.
			status, _ := lease.ReadStatus(fsys, discovery.ServiceDir(s.id), lease.Status{})
			if err == nil || status.Released {
				s.Errorf("after %v, the start returns %v, and leaves %+v", cause, err, status)
			}
		}
	})
}
