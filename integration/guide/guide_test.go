//go:build linux

// Package guide runs the commands of docs/reference/cluster.md and of other pages about setting up
// ostor, on simulated hosts.
package guide

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/internal/harness"
)

// follow runs the commands of the manual's section about a new cluster, and returns what
// create-user has printed.
func (s *site) follow() (user string) {
	s.t.Helper()
	all := steps(s.t, "reference/cluster-by-hand.md", "Set up a cluster by hand")
	if len(all) < 23 {
		s.t.Fatalf("the manual has only %d commands", len(all))
	}
	for _, st := range all {
		if strings.HasPrefix(st.Command, "ostor account") {
			s.awaitServices(s.hosts[0], 11, "OS", "NS", "S3GW")
		}
		if strings.Contains(st.Command, "nginx") && !has(s.t, "nginx", "nginx") {
			continue
		}
		out := s.do(st)
		if strings.HasPrefix(st.Command, "ostor account") {
			user = out
		}
	}
	return user
}

// TestGuide follows the manual, stores an object through one gateway, and reads it through another
// one.
func TestGuide(t *testing.T) {
	t.Parallel()
	s := makeSite(t, 3, true)
	user := s.follow()
	bucket, key, content := "guide", "step", "by step"
	one, two := s.client(user, 1), s.client(user, 2)
	_, err := one.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &bucket})
	s.must(err)
	_, err = one.PutObject(
		t.Context(),
		&awss3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(content)},
	)
	s.must(err)
	got, err := two.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
	s.must(err)
	b, err := io.ReadAll(got.Body)
	if err != nil || string(b) != content {
		t.Errorf("got %q, %v", b, err)
	}
	s.checkTrace(one, two, bucket)
	s.do(steps(t, "reference/cluster.md", "Storage classes")...)
	services := 13
	s.awaitServices(s.hosts[0], services, "OS", "NS", "S3GW")
	s.checkClass(one, two, bucket)
	if os.Getenv("OSTOR_E2E") != "" { // takes more than a minute, and 20 minutes after names have moved
		s.removeServer(two, bucket)
		services--
	}
	s.do(steps(t, "reference/cluster.md", "Add servers")...)
	s.awaitServices(s.hosts[0], services+4, "OS", "NS", "S3GW")
	s.loseReplicas()
	s.readThroughNginx(user, bucket, key, content)
	s.hosts[0].checkOwners("/mnt/cluster/ostor /var/lib/ostor ! -name '*.log' ! -name '*.pid'")
	if out := s.hosts[2].run("ostor-ctl inspect check /mnt/cluster/ostor"); strings.Contains(out, "unknown file") {
		t.Errorf("inspect does not know all files:\n%s", out)
	}
	s.do(steps(t, "reference/cluster-by-hand.md", "Drain or remove a host")...)
	if out := s.hosts[0].run("ostor-ctl get-config"); strings.Contains(out, "host3") {
		t.Errorf("the removed host is still there:\n%s", out)
	}
}

// checkClass stores an object in class 1 through one gateway, and reads it through another one.
// Only object servers of this class may have its bytes. It also checks how many copies all files
// have.
func (s *site) checkClass(one, two *awss3.Client, bucket string) {
	s.t.Helper()
	key, content := "cheap", strings.Repeat("cheap", 100_000)
	_, err := one.PutObject(s.t.Context(), &awss3.PutObjectInput{Bucket: &bucket, Key: &key,
		Body: strings.NewReader(content), StorageClass: types.StorageClassStandardIa})
	s.must(err)
	got, err := two.GetObject(s.t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
	s.must(err)
	b, err := io.ReadAll(got.Body)
	if err != nil || string(b) != content || got.StorageClass != types.StorageClassStandardIa {
		s.t.Errorf("got %d bytes of class %q, %v", len(b), got.StorageClass, err)
	}
	s.uploadParts(one, bucket, "parts")
	if !has(s.t, "getfattr", "attr") {
		return
	}
	for services, want := range map[string]string{"0*": "3\n", "10000000*": "3\n", "10000001*": copiesOfClass1()} {
		if copies := s.copiesOf(services); copies != want {
			s.t.Errorf("files of the services %s have %q copies, want %q", services, copies, want)
		}
	}
	pools := strings.Fields(s.hosts[2].run("ls /mnt/cluster/ostor/services/*/gen/*/pool-*"))
	for _, name := range pools {
		if !strings.Contains(name, "/1000000100000000/") && !strings.Contains(name, "/1000000100000001/") {
			s.t.Errorf("%s has bytes of the object", name)
		}
	}
	if len(pools) == 0 {
		s.t.Error("no object server has the bytes")
	}
}

// loseReplicas stops two of the three replicas of the configuration, and makes the service again.
func (s *site) loseReplicas() {
	s.t.Helper()
	for _, h := range s.hosts[1:] {
		h.run("systemctl stop ostor-cfgd.service")
	}
	s.do(steps(s.t, "reference/cluster.md", "Most replicas are lost")...)
	var configuration struct{ Replicas []any }
	s.must(json.Unmarshal([]byte(s.hosts[0].run("ostor-ctl get-config --json")), &configuration))
	if n := len(configuration.Replicas); n != 1 {
		s.t.Errorf("the configuration has %d replicas, want 1", n)
	}
}

// removeServer removes one of the two object servers of class 1. The objects of checkClass must
// stay.
func (s *site) removeServer(c *awss3.Client, bucket string) {
	s.t.Helper()
	const id = "1000000100000000"
	s.t.Log(s.hosts[1].run("ostor-ctl remove-service " + id))
	if out := s.hosts[2].run("ostor-ctl get-config; ls /mnt/cluster/ostor/services"); strings.Contains(out, id) {
		s.t.Errorf("the object server is still there:\n%s", out)
	}
	for key, size := range map[string]int{"cheap": 500_000, "parts": 400_000} {
		got, err := c.GetObject(s.t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
		s.must(err)
		b, err := io.ReadAll(got.Body)
		if err != nil || len(b) != size {
			s.t.Errorf("%s has %d bytes, want %d, %v", key, len(b), size, err)
		}
	}
	s.awaitServices(s.hosts[0], 12, "OS", "NS", "S3GW")
}

// uploadParts makes an object of class 1 from one part.
func (s *site) uploadParts(c *awss3.Client, bucket, key string) {
	s.t.Helper()
	up, err := c.CreateMultipartUpload(s.t.Context(), &awss3.CreateMultipartUploadInput{Bucket: &bucket, Key: &key,
		StorageClass: types.StorageClassStandardIa})
	s.must(err)
	number := int32(1)
	part, err := c.UploadPart(s.t.Context(), &awss3.UploadPartInput{Bucket: &bucket, Key: &key, UploadId: up.UploadId,
		PartNumber: &number, Body: strings.NewReader(strings.Repeat("part", 100_000))})
	s.must(err)
	_, err = c.CompleteMultipartUpload(s.t.Context(), &awss3.CompleteMultipartUploadInput{Bucket: &bucket, Key: &key,
		UploadId: up.UploadId, MultipartUpload: &types.CompletedMultipartUpload{
			Parts: []types.CompletedPart{{PartNumber: &number, ETag: part.ETag}}}})
	s.must(err)
	got, err := c.HeadObject(s.t.Context(), &awss3.HeadObjectInput{Bucket: &bucket, Key: &key})
	if err != nil || got.StorageClass != types.StorageClassStandardIa {
		s.t.Errorf("an object of parts: class %v, %v", got, err)
	}
}

// awaitServices waits until a host sees that n services of some types are active.
func (s *site) awaitServices(h *host, n int, types ...string) {
	s.t.Helper()
	status := ""
	if !harness.Within(2 * time.Minute).Every(2 * time.Second).Reached(func() bool {
		status = h.run("ostor-ctl agent-status /mnt/cluster/ostor || true") // a busy mount may not answer
		active := 0
		for line := range strings.Lines(status) {
			f := strings.Fields(line)
			if len(f) > 2 && f[2] == "ACTIVE" && slices.Contains(types, f[0]) {
				active++
			}
		}
		return active == n
	}) {
		s.t.Fatalf("want %d active services:\n%s\n%s", n, status, h.run("tail -n 30 /var/lib/ostor/*.log || true"))
	}
}

// client returns an S3 client of the gateway of a host, for the user that create-user has printed.
func (s *site) client(user string, number int) *awss3.Client {
	s.t.Helper()
	return harness.SDK("http://10.0.0."+strconv.Itoa(number)+":9000", harness.UserIn(s.t, user).Keys,
		harness.Over(&http.Transport{DialContext: s.hosts[len(s.hosts)-1].dial}, 0))
}
