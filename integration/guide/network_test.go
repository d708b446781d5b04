//go:build linux

package guide

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
)

// TestHostWithoutNetwork takes the network of one host away, but not its mount: of host 2 with its
// link, and of host 1 behind a switch, so that the host still has a link. Clients write through the
// gateway of another host. The test prints how long they got no service, and then reads every
// object that was acknowledged.
func TestHostWithoutNetwork(t *testing.T) {
	slow(t)
	t.Parallel()
	s := newSite(t, 3)
	user := s.follow()
	for _, h := range s.hosts { // with the default level, a start writes few lines, which name their writers
		log := strings.Split(strings.TrimSpace(h.run("grep time= /var/lib/ostor/ostor-agentd.service.log")), "\n")
		for _, line := range log {
			if !strings.Contains(line, " process=") {
				t.Errorf("a line does not say who wrote it: %s", line)
			}
		}
		processes, err := strconv.Atoi(strings.TrimSpace(h.run("pgrep -c 'ostor-(ns|os|s3gw|agentd)'")))
		if s.must(err); len(log) > 5*processes {
			t.Errorf("%d processes wrote %d lines:\n%s", processes, len(log), strings.Join(log, "\n"))
		}
	}
	bucket := "network"
	clients := map[int]*awss3.Client{1: s.client(user, 1), 2: s.client(user, 2)} // by gateway; they run on host 3
	_, err := clients[1].CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &bucket})
	s.must(err)
	written, stored := 0, []string{}
	write := func(gateway int) error {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		written++
		key := fmt.Sprintf("dir%d/key%d", written%7, written)
		body := strings.Repeat(key+" ", 400) // too large to be stored with the name
		_, err := clients[gateway].PutObject(ctx, &awss3.PutObjectInput{Bucket: &bucket, Key: &key,
			Body: strings.NewReader(body)})
		if err == nil {
			stored = append(stored, key)
		}
		return err
	}
	for _, cut := range []struct {
		gateway       int // that the client uses
		name, off, on string
	}{
		{1, "no link", "ip link set h2 down", "ip link set h2 up"},
		{2, "a link, but no other host answers", "ip link set h1 nomaster", "ip link set h1 master br0"},
	} {
		if written > 0 {
			time.Sleep(40 * time.Second) // until the host of the first cut counts as reachable, after 8N
		}
		s.must(s.command(s.bridge, cut.off))
		begin, last, failed, before := time.Now(), time.Duration(0), 0, written
		for time.Since(begin) < 30*time.Second || time.Since(begin) < last+15*time.Second && last < 2*time.Minute {
			if err := write(cut.gateway); err != nil {
				failed++
				last = time.Since(begin)
			}
			time.Sleep(50 * time.Millisecond)
		}
		t.Logf("%s: %d of %d requests failed, the last one after %v", cut.name, failed, written-before,
			last.Round(time.Second/10))
		if last == 0 || last >= 2*time.Minute { // the cut had no effect, or no end
			t.Errorf("%s: requests failed for %v\n%s", cut.name, last, s.hosts[0].run("ostor-ctl agent-status"))
		}
		s.awaitServices(s.hosts[0], 11, "OS", "NS", "S3GW")
		if out := s.hosts[0].run("ostor-ctl status || true"); !strings.Contains(out, "is cut off from the network") {
			t.Errorf("%s: the status does not say what is wrong:\n%s", cut.name, out)
		}
		s.must(s.command(s.bridge, cut.on))
	}
	reader := s.client(user, 2)
	for _, key := range stored {
		got, err := reader.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
		if err != nil {
			t.Fatalf("acknowledged object %s: %v", key, err)
		}
		b, err := io.ReadAll(got.Body)
		if want := strings.Repeat(key+" ", 400); err != nil || string(b) != want {
			t.Fatalf("acknowledged object %s has %d bytes, %v", key, len(b), err)
		}
	}
	t.Logf("%d acknowledged objects are complete", len(stored))
}
