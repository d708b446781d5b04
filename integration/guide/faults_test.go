//go:build linux

package guide

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
)

// load is a number of clients on the last host that store objects and read them again, each in a
// directory of its own. Every answer is checked.
type load struct {
	t        *testing.T
	gateways []*awss3.Client
	stop     context.CancelFunc
	done     sync.WaitGroup

	mu      sync.Mutex
	stored  []string
	steps   [clientCount]int
	longest time.Duration // the longest time that an operation needed since the last fault
}

const (
	bucket       = "faults"
	clientCount  = 16
	answerWithin = 2 * time.Second  // after that a client asks another gateway
	hang         = 20 * time.Minute // limits waits whose length is not the subject of a test
)

func (s *site) load(user string) *load {
	s.t.Helper()
	ctx, stop := context.WithCancel(s.t.Context())
	l := &load{t: s.t, stop: stop, gateways: []*awss3.Client{s.client(user, 1), s.client(user, 2)}}
	name := bucket
	_, err := l.gateways[0].CreateBucket(ctx, &awss3.CreateBucketInput{Bucket: &name})
	s.must(err)
	for i := range clientCount {
		l.done.Go(func() {
			for n := 0; ctx.Err() == nil; n++ {
				l.step(ctx, i, n)
				time.Sleep(500 * time.Millisecond) // leave processor time to the servers and other tests
			}
		})
	}
	s.t.Cleanup(l.end)
	return l
}

func (l *load) end() {
	l.stop()
	l.done.Wait()
}

// check ends the load, reads all objects, and compares what the bucket uses with a count.
func (l *load) check(h *host) {
	l.t.Helper()
	l.end()
	for _, key := range l.stored {
		l.read(l.t.Context(), key)
	}
	type usage struct{ Objects, TotalBytes int64 }
	var shown struct{ Usage usage }
	name := bucket
	if err := json.Unmarshal([]byte(h.run("ostor-s3-admin query-bucket-info --json -b "+name)), &shown); err != nil {
		l.t.Fatal(err)
	}
	var counted usage
	listed, err := harness.Objects(l.t.Context(), l.gateways[0], &awss3.ListObjectsV2Input{Bucket: &name})
	harness.Must(l.t, err)
	for _, o := range listed {
		counted.Objects++
		counted.TotalBytes += *o.Size
	}
	if shown.Usage != counted {
		l.t.Errorf("ostor-s3-admin says that the bucket uses %+v, and it has %+v", shown.Usage, counted)
	}
	l.t.Logf("all %d objects are there", len(l.stored))
}

// step stores an object, and reads one that was stored before.
func (l *load) step(ctx context.Context, client, n int) {
	key := fmt.Sprintf("directory%d/object%d", client, n)
	stored := l.try(ctx, "PUT "+key, func(ctx context.Context, s3 *awss3.Client) error {
		name := bucket
		_, err := s3.PutObject(ctx,
			&awss3.PutObjectInput{Bucket: &name, Key: &key, Body: strings.NewReader(content(key))})
		return err
	})
	if !stored {
		return
	}
	l.mu.Lock()
	l.stored = append(l.stored, key)
	key = l.stored[rand.IntN(len(l.stored))]
	l.mu.Unlock()
	l.read(ctx, key)
	l.mu.Lock()
	l.steps[client]++
	l.mu.Unlock()
}

// work waits until each client has done five more steps.
func (l *load) work() {
	l.mu.Lock()
	before := l.steps
	l.mu.Unlock()
	for i := range before {
		harness.Within(hang).Until(l.t, "three steps of a client", func() bool {
			l.mu.Lock()
			defer l.mu.Unlock()
			return l.steps[i] >= before[i]+5 || l.t.Failed()
		})
	}
}

// content returns what the object of a key has. Name servers keep small objects themselves.
func content(key string) string { return strings.Repeat(key, 1+len(key)%2*1000) }

func (l *load) read(ctx context.Context, key string) {
	l.try(ctx, "GET "+key, func(ctx context.Context, s3 *awss3.Client) error {
		name := bucket
		got, err := s3.GetObject(ctx, &awss3.GetObjectInput{Bucket: &name, Key: &key})
		if err != nil {
			return err
		}
		defer got.Body.Close()
		b, err := io.ReadAll(got.Body)
		if err == nil && string(b) != content(key) {
			l.t.Errorf("GET %s: got %d bytes, %.50q", key, len(b), b)
		}
		return err
	})
}

// try repeats an operation, with the other gateway each time, until it succeeds.
func (l *load) try(ctx context.Context, what string, operation func(context.Context, *awss3.Client) error) bool {
	begin := time.Now()
	for i := rand.IntN(2); ctx.Err() == nil; i++ {
		attempt, cancel := context.WithTimeout(ctx, answerWithin)
		err := operation(attempt, l.gateways[i%2])
		cancel()
		took := time.Since(begin)
		switch {
		case err == nil:
			l.mu.Lock()
			l.longest = max(l.longest, took)
			l.mu.Unlock()
			return true
		case strings.Contains(err.Error(), "NoSuchKey"):
			l.t.Errorf("%s: an acknowledged object is lost: %v", what, err)
			return false
		case took > 2*time.Minute:
			l.t.Errorf("%s: not possible since %v: %v", what, took, err)
			return false
		}
		time.Sleep(100 * time.Millisecond)
	}
	return false
}

// reset returns the longest time that an operation needed since the last call.
func (l *load) reset() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	longest := l.longest
	l.longest = 0
	return longest
}

// ctl causes a fault in the simulated file system.
func (s *site) ctl(command string) {
	s.t.Helper()
	args := append([]string{"ctl", "--control", s.path("control")}, strings.Fields(command)...)
	harness.Run(s.t, exec.Command(filepath.Join(s.bin, "ostor-fuse"), args...))
}

// cut takes the power of a host away: its processes, its network, and what it has not synced.
func (h *host) cut() {
	h.site.ctl(fmt.Sprintf("power --host %d --keep some --seed 7", h.number-1))
	h.site.must(h.site.command(h.site.bridge, fmt.Sprintf("ip link set h%d down", h.number)))
	h.run("kill -9 -1")
}

func (h *host) boot() {
	h.site.ctl(fmt.Sprintf("boot --host %d", h.number-1))
	h.site.must(h.site.command(h.site.bridge, fmt.Sprintf("ip link set h%d up", h.number)))
	h.run("systemctl start ostor-cfgd.service; systemctl start ostor-agentd.service")
}

// awaitReady waits until the gateway of the host gives a load balancer this answer.
func (h *host) awaitReady(want int) {
	h.site.t.Helper()
	c := http.Client{Transport: &http.Transport{DialContext: h.dial}, Timeout: 5 * time.Second}
	defer c.CloseIdleConnections()
	var got string
	for range 20 {
		resp, err := c.Get(fmt.Sprintf("http://10.0.0.%d:9000/-/ready", h.number))
		if err == nil {
			_ = resp.Body.Close()
			if resp.StatusCode == want {
				return
			}
			got = resp.Status
		} else {
			got = err.Error()
		}
		time.Sleep(500 * time.Millisecond)
	}
	h.site.t.Errorf("the gateway of host %d answers %s, want %d", h.number, got, want)
}

// slow skips a test that takes minutes, unless make e2e runs it.
func slow(t *testing.T) {
	t.Helper()
	if os.Getenv("OSTOR_E2E") == "" {
		t.Skip("takes minutes: set OSTOR_E2E=1")
	}
}

// TestFaults stops hosts, a mount, and replicas of the configuration one after the other, and adds
// a host, while clients store and read objects.
func TestFaults(t *testing.T) {
	slow(t)
	t.Parallel()
	s := newSite(t, 4)
	l := s.load(s.follow())
	fault := func(name string, h *host, cause, repair func()) {
		t.Helper()
		had := h.services(h)
		if had == 0 {
			t.Errorf("host %d has no services to lose", h.number)
		}
		l.work()
		l.reset()
		cause()
		other := s.hosts[h.number%3]
		harness.Within(hang).Every(time.Second).Until(t, "the takeover", func() bool { return h.services(other) == 0 })
		s.awaitServices(other, 9, "OS", "NS")
		l.work()
		t.Logf("host %d with %d services %-16s longest wait %4.1f s", h.number, had, name, l.reset().Seconds())
		repair()
		s.awaitServices(h, 11, "OS", "NS", "S3GW")
	}
	for _, h := range s.hosts[:3] {
		fault("loses its power", h, h.cut, h.boot)
	}
	stopped := s.hosts[1] // TestUpgrade stops all of them
	fault("stops cleanly", stopped, func() { stopped.run("systemctl stop ostor-agentd.service") },
		func() { stopped.run("systemctl start ostor-agentd.service") })
	hung := s.hosts[0]
	fault("has a hung mount", hung, func() { s.ctl("freeze --host 0") }, func() {
		hung.awaitReady(http.StatusServiceUnavailable)
		s.ctl("heal --host 0")
		hung.awaitReady(http.StatusOK)
	})
	for _, h := range s.hosts[:3] {
		h.run("systemctl stop ostor-cfgd.service")
		s.hosts[h.number%3].run("ostor-ctl drain-host host1 && ostor-ctl undrain-host host1")
		h.run("systemctl start ostor-cfgd.service")
	}
	s.addHost(l)
	l.check(s.hosts[0])
}

// services returns how many name servers and object servers run on the host, as another one sees
// it.
func (h *host) services(seenBy *host) (n int) {
	h.site.t.Helper()
	id := strings.Fields(h.run("cat /var/lib/ostor/local/host-id"))[0]
	for line := range strings.Lines(seenBy.run("ostor-ctl agent-status")) {
		if strings.Contains(line, id) && !strings.HasPrefix(line, "S3GW") {
			n++
		}
	}
	return n
}

// addHost adds the fourth host, which gets its share of the services. Then it drains the first
// host.
func (s *site) addHost(l *load) {
	s.t.Helper()
	h, first := s.hosts[3], s.hosts[0]
	await := func(what string, done func() bool) {
		s.t.Helper()
		l.reset()
		begin := time.Now()
		if !harness.Within(3 * time.Minute).Every(time.Second).Reached(done) {
			s.t.Fatalf("not within 3 minutes: %s\n%s", what, h.run("ostor-ctl agent-status"))
		}
		l.work()
		s.t.Logf("%s after %.0f s, longest wait %.1f s", what, time.Since(begin).Seconds(), l.reset().Seconds())
	}
	h.run("ostor-ctl add-host --hostname host4 --roles OBJ")
	h.run("systemctl start ostor-agentd.service")
	await("the new host has 2 of 9 services", func() bool { return h.services(first) >= 2 })
	h.run("ostor-ctl drain-host host1")
	await("the drained host has none", func() bool { return first.services(h) == 0 })
}
