//go:build linux

package guide

import (
	"fmt"
	"io"
	"strings"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestTwoStorages makes one cluster with two storages, which are separate shared file systems. As
// in the example of the original product's manual, the hosts 1 and 2 mount stor1, and host 3 mounts
// stor2. Each storage has a volume with a gateway.
func TestTwoStorages(t *testing.T) {
	slow(t)
	t.Parallel()
	s := newSite(t, 3)
	first := s.Hosts[0]
	third := s.Hosts[2]

	// The third host sees a subdirectory as its whole mount. That subdirectory stands in for a
	// second file system.
	third.Run("mkdir /mnt/cluster/stor2 && mount --bind /mnt/cluster/stor2 /mnt/cluster")
	first.Run("ostor-ctl create -r /var/lib/ostor/configuration -n 10.0.0.1")
	first.Run("systemctl start ostor-cfgd.service")
	first.Run("ostor-ctl init-storage -n 10.0.0.1 -s /mnt/cluster --cluster-name stor1")
	third.Run("ostor-ctl init-storage -n 10.0.0.1 -s /mnt/cluster --cluster-name stor2")
	for _, h := range s.Hosts {
		h.Run(fmt.Sprintf("ostor-ctl add-host --hostname host%d --roles OBJ", h.Number))
	}
	for _, h := range []*rig.Host{first, third} {
		volume := h.Run("ostor-ctl add-vol -s /mnt/cluster --os-count 1 --ns-count 1")
		h.Run(fmt.Sprintf("ostor-ctl add-s3gw -a 10.0.0.%d:9000 -V %s", h.Number, volume))
	}
	s.checkTwoStorages()
	for _, h := range s.Hosts {
		h.Run("echo 'profile: fast' >/etc/ostor/ostor.yaml; systemctl start ostor-agentd.service")
	}

	bucket := "storages"
	key := "key"
	for _, h := range []*rig.Host{first, third} {
		const services = 3 // a name server, an object server and a gateway
		h.AwaitActive(services)
		h.Await("ostor-ctl status") // The command fails while anything is wrong.
		user := harness.UserIn(t, h.Run("ostor-s3-admin create-user -e user@example.com"))
		c := h.Client().As(user.Keys).SDK()
		// Each volume has its own buckets, so both can use the same name.
		_, err := c.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &bucket})
		must.Succeed(t, err)
		content := strings.Repeat(fmt.Sprint("host", h.Number), 1000)
		_, err = c.PutObject(t.Context(), &awss3.PutObjectInput{Bucket: &bucket, Key: &key,
			Body: strings.NewReader(content)})
		must.Succeed(t, err)
		got, err := c.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
		must.Succeed(t, err)
		if b, err := io.ReadAll(got.Body); err != nil || string(b) != content {
			t.Errorf("the gateway of host %d returns %d bytes, %v", h.Number, len(b), err)
		}
	}
}

// checkTwoStorages checks that all hosts know the services of both storages, and that a host can
// only get services and gateways of its own storage.
func (s *site) checkTwoStorages() {
	s.t.Helper()
	for _, h := range s.Hosts {
		out := h.Run("ostor-ctl get-config")
		for _, want := range []string{
			"\n0800000000000000     NS  file://stor1/ostor/services/0800000000000000\n",
			"\n1000000000000000     OS  file://stor1/ostor/services/1000000000000000\n",
			"\n0800000000000001     NS  file://stor2/ostor/services/0800000000000001\n",
			"\n1000000000000001     OS  file://stor2/ostor/services/1000000000000001\n",
			"  host1:2530  file://stor1/ostor\n",
			"  host2:2530  file://stor1/ostor\n",
			"  host3:2530  file://stor2/ostor\n",
		} {
			if !strings.Contains(out, want) {
				s.t.Errorf("get-config on host %d lacks %q:\n%s", h.Number, want, out)
			}
		}
	}

	// Each of these commands must fail, because it pairs a host with the wrong storage.
	for _, c := range []struct{ command, want string }{
		{"ostor-ctl bind -H host3 -S 1000000000000000",
			"service 1000000000000000 is on file://stor1/ostor, which host"},
		{"ostor-ctl bind -H host1 -S 1000000000000001",
			"service 1000000000000001 is on file://stor2/ostor, which host"},
		{"ostor-ctl add-s3gw -a 10.0.0.1:9001 -V 0100000000000002",
			"host host1 does not mount file://stor2/ostor"},
	} {
		if out := s.Hosts[0].Run("! " + c.command + " 2>&1"); !strings.Contains(out, c.want) {
			s.t.Errorf("%s: got %swant %q", c.command, out, c.want)
		}
	}
	s.Hosts[0].Run("ostor-ctl bind -H host1 -S 1000000000000000")
}
