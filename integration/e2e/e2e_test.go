//go:build linux

// Package e2e tests real processes with real S3 clients: `ostor serve` on a directory, and separate
// services and gateways on a FUSE mount. `make e2e` runs it. contrib/install-e2e-deps.sh installs
// the clients.
package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"ostor/integration/conform"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

// TestMain runs the tests, and removes the programs that they have built.
func TestMain(m *testing.M) { rig.Main(m, 0) }

// needClients skips the test unless `make e2e` or a similar target runs it.
func needClients(t *testing.T) {
	t.Helper()
	if os.Getenv("OSTOR_E2E") == "" {
		t.Skip("needs Debian's S3 clients: run `make e2e`")
	}
}

// programs returns the programs of ostor, or skips the test as needClients does.
func programs(t *testing.T) rig.Programs {
	t.Helper()
	needClients(t)
	return rig.TodayWithFUSE(t)
}

// domains are the flags that give a gateway its domains for S3 and for websites. Clients can still
// use its IP address.
var domains = []string{"--domain", "s3.localhost", "--website-domain", conform.WebsiteDomain}

// onServe starts a store in the simplest way: as one process, `ostor serve`, on a local directory.
func onServe(t *testing.T) *remote {
	t.Helper()
	return serve(t, domains...)
}

// onFUSE starts a store on a FUSE mount. Its two name servers, three object servers and its gateway
// are separate processes.
func onFUSE(t *testing.T) *remote {
	t.Helper()
	store, _ := newStoreOnFUSE(t)
	store.Init("--ns", "2", "--os", "3")
	startServers(t, store)
	startGateway(t, store, domains...)
	return remoteOf(store)
}

// serve starts `ostor serve` with its console on a new store.
func serve(t *testing.T, flags ...string) *remote {
	t.Helper()
	store := programs(t).NewStore(t)
	store.Flags = []string{"--console", harness.FreeAddress(t)}
	store.Serve(flags...)
	stopAtEnd(t, store.Server)
	return remoteOf(store)
}

// newStoreOnFUSE mounts the file system simulator, and returns a store whose directory is on that
// mount. It starts no service.
func newStoreOnFUSE(t *testing.T) (*rig.Store, *rig.Simulator) {
	t.Helper()
	store := programs(t).NewStore(t, "OSTOR_PROFILE=safe")
	simulator := rig.MountSimulator(t, rig.SimulatorOptions{Program: store.Programs.Path("ostor-fuse"),
		Source: t.TempDir(), Mounts: []string{t.TempDir()}, Control: store.Path("fuse.sock")})
	store.Dir = filepath.Join(simulator.Mounts()[0], "ostor")
	return store, simulator
}

// startServers starts the name servers and object servers of a store, and checks that they can stop
// at the end of the test.
func startServers(t *testing.T, store *rig.Store) {
	t.Helper()
	store.StartServers()
	stopAtEnd(t, slices.Concat(store.ObjectServers, store.NameServers)...)
}

// startGateway starts one more gateway, and checks that it can stop at the end of the test.
func startGateway(t *testing.T, store *rig.Store, flags ...string) *rig.Gateway {
	t.Helper()
	gateway := store.StartGateway(flags...)
	stopAtEnd(t, gateway.Service)
	return gateway
}

// stopAtEnd stops the services in reverse order when the test ends. The test fails if a service
// hangs, for example because of something that a client has done.
func stopAtEnd(t *testing.T, services ...*rig.Service) {
	for _, service := range services {
		t.Cleanup(func() {
			if err := service.Process.Stop(syscall.SIGTERM, rig.Timeout); errors.Is(err, harness.ErrStuck) {
				t.Error(err)
			}
		})
	}
}

// startProgram starts a program of another vendor, and does not wait until it is ready.
func startProgram(t *testing.T, path string, args ...string) *harness.Process {
	t.Helper()
	return harness.Start(t, harness.EndWithParent(exec.Command(path, args...), syscall.SIGKILL), syscall.SIGTERM)
}
