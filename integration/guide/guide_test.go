//go:build linux

// Package guide runs the commands of docs/reference/cluster.md and of other pages about setting up
// ostor, on simulated hosts.
package guide

import (
	"encoding/json"
	"io"
	"os"
	"strings"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// follow runs the commands of the manual's section about a new cluster. The first two hosts
// get a gateway, and the clients get the keys of the first account.
func (s *site) follow() {
	s.t.Helper()
	all := steps(s.t, "reference/cluster-by-hand.md", "Set up a cluster by hand")
	// Guard against a change of the manual after which most of its commands are not found.
	if len(all) < 23 {
		s.t.Fatalf("the manual has only %d commands", len(all))
	}
	for _, st := range all {
		if strings.HasPrefix(st.Command, "ostor account") {
			const services = 11 // nine servers and two gateways
			s.Hosts[0].AwaitActive(services)
		}
		if strings.Contains(st.Command, "nginx") && !has(s.t, "nginx", "nginx") {
			continue
		}
		out := s.do(st)
		if strings.HasPrefix(st.Command, "ostor account") {
			s.Keys = harness.UserIn(s.t, out).Keys
		}
	}
	// Record that the third host has no gateway.
	s.Hosts[2].Gateway = ""
}

// TestGuide sets up a cluster as the manual says, stores an object through one gateway, and reads
// it through another one. It then follows the manual's sections about maintenance.
func TestGuide(t *testing.T) {
	t.Parallel()
	s := newSiteWithCopies(t, 3)
	s.follow()
	bucket := "guide"
	key := "step"
	content := "by step"
	one := s.Hosts[0].Client().SDK()
	two := s.Hosts[1].Client().SDK()
	_, err := one.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &bucket})
	must.Succeed(t, err)
	_, err = one.PutObject(
		t.Context(),
		&awss3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader(content)},
	)
	must.Succeed(t, err)
	got, err := two.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
	must.Succeed(t, err)
	b, err := io.ReadAll(got.Body)
	if err != nil || string(b) != content {
		t.Errorf("got %q, %v", b, err)
	}
	s.checkTrace(one, two, bucket)

	// Add a storage class, which brings two more object servers.
	s.do(steps(t, "reference/cluster.md", "Storage classes")...)
	// The 13 services are eleven servers and two gateways.
	services := 13
	s.Hosts[0].AwaitActive(services)
	s.checkClass(one, two, bucket)

	// Removing a server takes more than a minute, so only the end-to-end run does it. The removal
	// must come before servers are added. Adding them moves slots, and after that the removal would
	// take 20 minutes.
	if os.Getenv("OSTOR_E2E") != "" {
		s.removeServer(two, bucket)
		services--
	}

	// The manual adds four servers.
	s.do(steps(t, "reference/cluster.md", "Add servers")...)
	s.Hosts[0].AwaitActive(services + 4)
	s.loseReplicas()
	s.readThroughNginx(bucket, key, content)

	// All files must belong to the user ostor, and be known to `inspect check`.
	checkOwners(s.Hosts[0], "/mnt/cluster/ostor /var/lib/ostor ! -name '*.log' ! -name '*.pid'")
	if out := s.Hosts[2].Run("ostor-ctl inspect check /mnt/cluster/ostor"); strings.Contains(out, "unknown file") {
		t.Errorf("inspect does not know all files:\n%s", out)
	}
	s.do(steps(t, "reference/cluster-by-hand.md", "Drain or remove a host")...)
	if out := s.Hosts[0].Run("ostor-ctl get-config"); strings.Contains(out, "host3") {
		t.Errorf("the removed host is still there:\n%s", out)
	}
}

// checkClass stores an object in class 1 through one gateway, and reads it through another one.
// Only object servers of this class may have its bytes. checkClass also checks how many copies the
// file system keeps of each file.
func (s *site) checkClass(one, two *awss3.Client, bucket string) {
	s.t.Helper()
	key := "cheap"
	content := strings.Repeat("cheap", 100_000)
	_, err := one.PutObject(s.t.Context(), &awss3.PutObjectInput{Bucket: &bucket, Key: &key,
		Body: strings.NewReader(content), StorageClass: types.StorageClassStandardIa})
	must.Succeed(s.t, err)
	got, err := two.GetObject(s.t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
	must.Succeed(s.t, err)
	b, err := io.ReadAll(got.Body)
	if err != nil || string(b) != content || got.StorageClass != types.StorageClassStandardIa {
		s.t.Errorf("got %d bytes of class %q, %v", len(b), got.StorageClass, err)
	}
	s.uploadParts(one, bucket, "parts")
	if !has(s.t, "getfattr", "attr") {
		return
	}

	// The ids of name servers begin with 0, those of the first object servers with 10000000, and
	// those of the object servers of class 1 with 10000001.
	for services, want := range map[string]string{"0*": "3\n", "10000000*": "3\n", "10000001*": copiesOfClass1()} {
		if copies := s.copiesOf(services); copies != want {
			s.t.Errorf("files of the services %s have %q copies, want %q", services, copies, want)
		}
	}
	// Pools are the files with the bytes of objects. Only the two object servers of class 1 may
	// have any.
	pools := strings.Fields(s.Hosts[2].Run("ls /mnt/cluster/ostor/services/*/gen/*/pool-*"))
	for _, name := range pools {
		if !strings.Contains(name, "/1000000100000000/") && !strings.Contains(name, "/1000000100000001/") {
			s.t.Errorf("%s has bytes of the object", name)
		}
	}
	if len(pools) == 0 {
		s.t.Error("no object server has the bytes")
	}
}

// loseReplicas stops two of the three replicas of the configuration service, and recreates the
// service from the third, as the manual says.
func (s *site) loseReplicas() {
	s.t.Helper()
	for _, h := range s.Hosts[1:] {
		h.Run("systemctl stop ostor-cfgd.service")
	}
	s.do(steps(s.t, "reference/cluster.md", "Most replicas are lost")...)
	var configuration struct{ Replicas []any }
	must.Succeed(s.t, json.Unmarshal([]byte(s.Hosts[0].Run("ostor-ctl get-config --json")), &configuration))
	if n := len(configuration.Replicas); n != 1 {
		s.t.Errorf("the configuration has %d replicas, want 1", n)
	}
}

// removeServer removes one of the two object servers of class 1. The objects that checkClass has
// stored must still be readable.
func (s *site) removeServer(c *awss3.Client, bucket string) {
	s.t.Helper()
	const id = "1000000100000000"
	s.t.Log(s.Hosts[1].Run("ostor-ctl remove-service " + id))
	if out := s.Hosts[2].Run("ostor-ctl get-config; ls /mnt/cluster/ostor/services"); strings.Contains(out, id) {
		s.t.Errorf("the object server is still there:\n%s", out)
	}
	for key, size := range map[string]int{"cheap": 500_000, "parts": 400_000} {
		got, err := c.GetObject(s.t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
		must.Succeed(s.t, err)
		b, err := io.ReadAll(got.Body)
		if err != nil || len(b) != size {
			s.t.Errorf("%s has %d bytes, want %d, %v", key, len(b), size, err)
		}
	}
	const services = 12 // the services that remain after the removal of one server
	s.Hosts[0].AwaitActive(services)
}

// uploadParts creates an object of storage class 1 with a multipart upload of one part.
func (s *site) uploadParts(c *awss3.Client, bucket, key string) {
	s.t.Helper()
	up, err := c.CreateMultipartUpload(s.t.Context(), &awss3.CreateMultipartUploadInput{Bucket: &bucket, Key: &key,
		StorageClass: types.StorageClassStandardIa})
	must.Succeed(s.t, err)
	number := int32(1)
	part, err := c.UploadPart(s.t.Context(), &awss3.UploadPartInput{Bucket: &bucket, Key: &key, UploadId: up.UploadId,
		PartNumber: &number, Body: strings.NewReader(strings.Repeat("part", 100_000))})
	must.Succeed(s.t, err)
	_, err = c.CompleteMultipartUpload(s.t.Context(), &awss3.CompleteMultipartUploadInput{Bucket: &bucket, Key: &key,
		UploadId: up.UploadId, MultipartUpload: &types.CompletedMultipartUpload{
			Parts: []types.CompletedPart{{PartNumber: &number, ETag: part.ETag}}}})
	must.Succeed(s.t, err)
	got, err := c.HeadObject(s.t.Context(), &awss3.HeadObjectInput{Bucket: &bucket, Key: &key})
	if err != nil || got.StorageClass != types.StorageClassStandardIa {
		s.t.Errorf("an object of parts: class %v, %v", got, err)
	}
}

// checkStartLog checks that the start of a host logs only a few lines at the default log level, and
// that each line names its process.
func (s *site) checkStartLog(h *rig.Host) {
	s.t.Helper()
	log := h.Run("grep time= /var/lib/ostor/ostor-agentd.service.log")
	for line := range strings.Lines(log) {
		if !strings.Contains(line, " process=") {
			s.t.Errorf("a line does not say who wrote it: %s", line)
		}
	}
	processes := 1 + len(h.ServicePids()) // the agent and its services
	if lines := strings.Count(log, "\n"); lines > 5*processes {
		s.t.Errorf("%d processes wrote %d lines, want at most 5 each:\n%s", processes, lines, log)
	}
}
