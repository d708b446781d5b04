//go:build linux

package e2e

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/stores"
	"ostor/internal/s3client"
	"ostor/internal/testkit/must"
)

// otherStore is an S3 store of another vendor, whose servers run as separate processes.
type otherStore struct {
	remote
	dir     string
	t       *testing.T
	region  string
	servers []*harness.Process

	// reader has the keys of a user who may only read the bucket "shared". It is nil if the store
	// has no such user.
	reader *remote
}

// newOtherStore chooses an address and a directory for a store, but does not start it. The
// directory is in memory if possible.
func newOtherStore(t *testing.T) *otherStore {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "store")
	if err != nil {
		dir = t.TempDir()
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	return &otherStore{t: t, region: "us-east-1", dir: dir, remote: remote{
		endpoint: "http://" + harness.FreeAddress(t), access: "store-root", secret: "store-secret"}}
}

// command returns a command that runs a program in the store's directory.
func (s *otherStore) command(program string, args ...string) *exec.Cmd {
	return s.site().Command(s.t.Context(), nil, program, args...)
}

// site returns the store's directory, address and keys in the form that package stores takes.
func (s *otherStore) site() stores.Site {
	return stores.Site{Dir: s.dir, Address: s.host(s.t), Keys: s.keys()}
}

// serve starts a server, which is killed at the end of the test.
func (s *otherStore) serve(cmd *exec.Cmd) *harness.Process {
	s.t.Helper()
	p := harness.Start(s.t, cmd, syscall.SIGKILL)
	s.servers = append(s.servers, p)
	s.t.Cleanup(func() {
		p.Kill()
		s.t.Logf("%s: %s of processor time", p, cmd.ProcessState.UserTime()+cmd.ProcessState.SystemTime())
		if s.t.Failed() {
			s.t.Logf("the output of %s:\n%s", p, harness.Tail(p.Printed(), 2000))
		}
	})
	return p
}

// run runs a program to its end, and returns its output.
func (s *otherStore) run(program string, args ...string) string {
	s.t.Helper()
	return strings.TrimSpace(harness.Run(s.t, s.command(program, args...)))
}

// write writes a file in the store's directory.
func (s *otherStore) write(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// await repeats try until it succeeds. It fails the test as soon as one of the store's servers has
// exited.
func (s *otherStore) await(try func() error) {
	s.t.Helper()
	rig.Wait.Every(200*time.Millisecond).For(s.t, "the store", func() error {
		err := try()
		for _, p := range s.servers {
			if err != nil && !p.Running() {
				return harness.Final(fmt.Errorf("%s has ended: %w", p, err))
			}
		}
		return err
	})
}

// awaitS3 waits until the store answers a request that is signed with its keys.
func (s *otherStore) awaitS3() {
	s.t.Helper()
	s.await(func() error {
		// With an empty path, query and body, this request lists the buckets.
		_, _, err := s.request(s.t, s.region, "GET", "", "", "")
		return err
	})
}

// sign signs a request with the keys of a store.
func (s *remote) sign(r *http.Request, region string) error {
	r.URL.RawPath = escapePath(r.URL.Path)
	return s3client.Sign(r, s.keys(), "UNSIGNED-PAYLOAD", region, time.Now())
}

// escapePath escapes a path as signature version 4 requires.
func escapePath(path string) string {
	return strings.NewReplacer("+", "%20", "%2F", "/").Replace(url.QueryEscape(path))
}

var storeTransport = &http.Transport{MaxIdleConnsPerHost: 8}

// errServer marks the error of a reply with a 5xx status.
var errServer = errors.New("the server has failed")

// request sends a signed request without the SDK's newer features, so that old stores understand it
// too. Each header has the form "Name: value". A status other than 2xx is an error.
func (s *remote) request(t *testing.T, region, method, path, query, body string, headers ...string) (
	http.Header, string, error) {
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	// Send a Content-MD5 with each XML document, because some operations require that header.
	if strings.HasPrefix(body, "<") {
		headers = append(slices.Clone(headers), harness.ContentMD5(body))
	}
	reply, err := harness.Request{Method: method, URL: s.endpoint + "/" + escapePath(path) + "?" + query,
		Header: headers, Body: body, Keys: s.keys(), Region: region}.Send(ctx, storeTransport)
	if err == nil && reply.Status/100 != 2 {
		err = fmt.Errorf("%s %q?%s: status %d: %s", method, path, query, reply.Status, reply.Body)
	}
	if reply.Status >= http.StatusInternalServerError {
		err = errors.Join(err, errServer)
	}
	return reply.Header, reply.Body, err
}

// startMinIO starts the MinIO in the directory bin, and waits until it answers.
func (s *otherStore) startMinIO(bin string, flags ...string) {
	cmd := s.site().MinIO(s.t.Context(), filepath.Join(bin, "minio"), flags...)
	cmd.Env = append(cmd.Env, "MINIO_CI_CD=on")
	s.serve(cmd)
	s.await(func() error {
		_, _, err := s.request(s.t, s.region, "GET", "minio/health/cluster", "", "")
		return err
	})
	s.awaitS3()
}

// startGarage starts the Garage in the directory bin, and waits until it answers. Garage has its
// own region, and its own format of keys.
func (s *otherStore) startGarage(bin string) {
	s.region = "garage"
	s.access = stores.GarageKeys.AccessKey
	s.secret = stores.GarageKeys.SecretKey
	cmd, err := s.site().Garage(s.t.Context(), filepath.Join(bin, "garage"), s.region, "sqlite")
	must.Succeed(s.t, err)
	must.Succeed(s.t, s.site().SetUpGarage(s.t.Context(), s.serve(cmd)))
	s.awaitS3()
}

// startSeaweedFS starts the SeaweedFS in the directory bin, and waits until it answers. It limits
// the size and the number of the storage volumes that SeaweedFS makes for a bucket.
func (s *otherStore) startSeaweedFS(bin string) {
	reader := stores.SeaweedFSReader
	s.reader = &remote{endpoint: s.endpoint, access: reader.AccessKey, secret: reader.SecretKey}
	cmd, clean, err := s.site().SeaweedFS(s.t.Context(), filepath.Join(bin, "weed"), "-master.volumeSizeLimitMB=64")
	must.Succeed(s.t, err)
	s.t.Cleanup(clean)
	cmd.Env = append(cmd.Env, "WEED_MASTER_VOLUME_GROWTH_COPY_1=1")
	s.serve(cmd)
	s.awaitS3()
}

// startCeph starts a Ceph monitor, an OSD that keeps its data in memory, and radosgw.
func (s *otherStore) startCeph() {
	// Ceph needs a UUID for the cluster, and one for the OSD.
	const cluster, osd = "00000000-0000-4000-8000-000000000001", "00000000-0000-4000-8000-000000000002"
	s.reader = &remote{endpoint: s.endpoint, access: "reader", secret: "reader-secret"}
	monitor := "[v2:" + harness.FreeAddress(s.t) + "]"
	s.write("ceph.conf", fmt.Sprintf(`[global]
fsid = %s
mon host = %s
public addr = 127.0.0.1
cluster addr = 127.0.0.1
ms bind msgr1 = false
ms mon client mode = crc
auth cluster required = none
auth service required = none
auth client required = none
keyring = %[3]s/keyring
run dir = %[3]s
crash dir = %[3]s
admin socket =
log file =
mon cluster log file = %[3]s/cluster.log
mon data = %[3]s/mon
mon data avail crit = 0
mon allow pool size one = true
paxos propose interval = 0.05
osd data = %[3]s/osd
osd objectstore = memstore
osd crush chooseleaf type = 0
osd pool default size = 1
osd pool default pg num = 1
osd pool default pgp num = 1
osd pool default pg autoscale mode = off
rgw data = %[3]s
rgw frontends = beast endpoint=%s
rgw thread pool size = 16
rgw enable gc threads = false
rgw enable lc threads = false
rgw run sync thread = false
rgw dynamic resharding = false
debug rgw = 0
`, cluster, monitor, s.dir, s.host(s.t)))
	run := func(line string) {
		words := strings.Fields(line)
		s.run("/usr/bin/"+words[0], words[1:]...)
	}

	// Set up and start the monitor, and then the OSD.
	run("mkdir mon osd")
	run("ceph-authtool --create-keyring keyring --gen-key -n mon.")
	run("monmaptool --create --addv a " + monitor + " --fsid " + cluster + " monmap")
	run("ceph-mon -c ceph.conf -i a --mkfs --monmap monmap --keyring keyring")
	s.serve(s.command("/usr/bin/ceph-mon", "-c", "ceph.conf", "-i", "a", "-f"))
	run("ceph -c ceph.conf osd new " + osd) // This command waits until the monitor is up.
	run("ceph-osd -c ceph.conf -i 0 --mkfs --osd-uuid " + osd)
	s.serve(s.command("/usr/bin/ceph-osd", "-c", "ceph.conf", "-i", "0", "-f"))

	// Create both users, and start radosgw, which serves S3.
	for _, u := range []*remote{&s.remote, s.reader} {
		run(fmt.Sprintf("radosgw-admin -c ceph.conf user create --uid %s --display-name %[1]s --access-key %[1]s "+
			"--secret %s", u.access, u.secret))
	}
	s.serve(s.command("/usr/bin/radosgw", "-c", "ceph.conf", "-n", "client.rgw", "-f"))
	s.awaitS3()
}
