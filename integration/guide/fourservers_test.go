//go:build linux

package guide

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
)

// mooseFiles is a script that gives a host its own configuration and state of MooseFS and HAProxy,
// and a directory that serves as its disk.
const mooseFiles = `
for d in /etc/mfs /etc/haproxy; do mount -t tmpfs none $d; done
mkdir /srv/disk
cp /var/lib/mfs/metadata.mfs.empty /run/
mount -t tmpfs none /var/lib/mfs && chown mfs: /var/lib/mfs && mv /run/metadata.mfs.empty /var/lib/mfs/`

// TestFourServers follows the recipe of docs/moosefs.md with a real MooseFS. Then one host
// loses its power, and after that the metadata server of MooseFS is lost with its files.
func TestFourServers(t *testing.T) {
	if os.Getenv("OSTOR_MOOSEFS") == "" {
		t.Skip("needs MooseFS: run `make guide`")
	}
	t.Parallel()
	s := newPlainServers(t, 4)
	for _, h := range s.Hosts {
		h.Run(mooseFiles)
		h.Run("echo 'profile: fast' >/etc/ostor/ostor.yaml") // With this, a takeover takes 15 s instead of 35 s.
	}
	s.do(steps(t, "moosefs.md", "Start the metadata server")...)
	s.do(steps(t, "moosefs.md", "Start the other services")...)
	s.do(steps(t, "moosefs.md", "Create the cluster")...)
	const services = 12 // eight servers and four gateways
	s.Hosts[0].AwaitActive(services)
	s.do(steps(t, "proxy.md", "Prepare the gateways")...)
	s.Hosts[0].AwaitActive(services)

	// Set up HAProxy on each host, and add the fourth gateway to the manual's three.
	const lastServer = "  server host3 10.0.0.3:9000\n"
	for _, st := range steps(t, "proxy.md", "Set up HAProxy") {
		// The prompt "each#" makes the command run on every host.
		st.Prompt = "each#"
		st.Command = strings.Replace(st.Command, lastServer, lastServer+"  server host4 10.0.0.4:9000\n", 1)
		s.do(st)
	}
	s.Keys = s.CreateUser("user@example.com").Keys
	s.Hosts[0].Await("ostor-ctl status")
	c := s.Hosts[1].Client().SDK(func(o *awss3.Options) { // This client uses the HAProxy on host2.
		o.BaseEndpoint = aws.String("http://10.0.0.2")
		o.HTTPClient = &http.Client{Transport: &http.Transport{DialContext: s.Hosts[1].Dial}, Timeout: 10 * time.Second}
		o.RetryMaxAttempts = 1
	})
	d := &steadyClient{site: s, c: c}
	d.use("everything works")

	// The fourth host loses its power.
	lost := s.Hosts[3]
	lost.Isolated.Disconnect()
	lost.Signal(syscall.SIGKILL)
	d.use("host4 is lost")
	// Poll the status, because clients can succeed again before it counts the host as lost.
	harness.Within(2*time.Minute).Every(time.Second).For(t, "the status to miss a host", func() error {
		out := s.Hosts[0].Run("ostor-ctl status || true")
		if strings.Contains(out, "3 of 4 work") {
			return nil
		}
		return errors.New(out)
	})

	// Destroy only the metadata server on host1, and remove its address. The host's disks must
	// stay, because MooseFS has not yet replaced the copies that host4 had.
	s.Hosts[0].Run("kill -9 $(cat /run/moosefs-master.pid); rm -r /var/lib/mfs/*; " +
		"ip address delete 10.0.0.10/24 dev eth0")
	s.do(steps(t, "moosefs.md", "Fail over the metadata server")...)
	d.use("host2 has the metadata server")
}

// steadyClient stores objects in each phase of a test, and reads back all that it has ever stored.
type steadyClient struct {
	*site
	c      *awss3.Client
	stored int
}

// use stores 20 more objects, and reads all objects. It retries each request until it succeeds.
// when names the phase of the test.
func (d *steadyClient) use(when string) {
	d.t.Helper()
	begin := time.Now()
	bucket := "recipe"

	// try repeats a request until it succeeds. The whole phase may take four minutes.
	try := func(what string, f func() error) {
		wait := harness.Within(4*time.Minute - time.Since(begin)).Every(200 * time.Millisecond)
		if err := wait.Retry(d.t.Context(), f); err != nil {
			d.t.Fatalf("%s: %s: %v\n%s", when, what, err, d.Hosts[1].Run("ostor-ctl agent-status"))
		}
	}
	if d.stored == 0 {
		try("make the bucket", func() error {
			_, err := d.c.CreateBucket(d.t.Context(), &awss3.CreateBucketInput{Bucket: &bucket})
			return err
		})
	}

	// Every other object is large.
	body := func(i int) string { return strings.Repeat(fmt.Sprint("object", i), 1+i%2*30_000) }
	for range 20 {
		key := fmt.Sprintf("directory%d/object%d", d.stored%5, d.stored)
		try("store "+key, func() error {
			_, err := d.c.PutObject(d.t.Context(), &awss3.PutObjectInput{Bucket: &bucket, Key: &key,
				Body: strings.NewReader(body(d.stored))})
			return err
		})
		d.stored++
	}
	for i := range d.stored {
		key := fmt.Sprintf("directory%d/object%d", i%5, i)
		try("read "+key, func() error {
			got, err := d.c.GetObject(d.t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
			if err != nil {
				return err
			}
			defer got.Body.Close()
			b, err := io.ReadAll(got.Body)
			if err == nil && string(b) != body(i) {
				d.t.Errorf("%s: %s has %d bytes", when, key, len(b))
			}
			return err
		})
	}
	d.t.Logf("%s: stored 20 objects and read %d after %v", when, d.stored, time.Since(begin).Round(time.Second))
}
