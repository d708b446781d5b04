//go:build linux

package guide

import (
	"fmt"
	"io"
	"strings"
	"testing"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
)

// TestTwoStorages makes one cluster with two storages, like the example of the original manual: the
// hosts 1 and 2 mount stor1, and host 3 mounts stor2. Each storage has a volume with a gateway.
func TestTwoStorages(t *testing.T) {
	slow(t)
	t.Parallel()
	s := newSite(t, 3)
	first, third := s.hosts[0], s.hosts[2]
	third.run("mkdir /mnt/cluster/stor2 && mount --bind /mnt/cluster/stor2 /mnt/cluster")
	first.run("ostor-ctl create -r /var/lib/ostor/configuration -n 10.0.0.1")
	first.run("systemctl start ostor-cfgd.service")
	first.run("ostor-ctl init-storage -n 10.0.0.1 -s /mnt/cluster --cluster-name stor1")
	third.run("ostor-ctl init-storage -n 10.0.0.1 -s /mnt/cluster --cluster-name stor2")
	for _, h := range s.hosts {
		h.run(fmt.Sprintf("ostor-ctl add-host --hostname host%d --roles OBJ", h.number))
	}
	for _, h := range []*host{first, third} {
		volume := h.run("ostor-ctl add-vol -s /mnt/cluster --os-count 1 --ns-count 1")
		h.run(fmt.Sprintf("ostor-ctl add-s3gw -a 10.0.0.%d:9000 -V %s", h.number, volume))
	}
	s.checkTwoStorages()
	for _, h := range s.hosts {
		h.run("echo 'profile: fast' >/etc/ostor/ostor.yaml; systemctl start ostor-agentd.service")
	}

	bucket, key := "storages", "key"
	for _, h := range []*host{first, third} {
		s.awaitServices(h, 3, "OS", "NS", "S3GW")
		h.run("ostor-ctl status") // fails when anything is wrong
		c := s.client(h.run("ostor-s3-admin create-user -e user@example.com"), h.number)
		_, err := c.CreateBucket(t.Context(), &awss3.CreateBucketInput{Bucket: &bucket}) // one in each volume
		s.must(err)
		content := strings.Repeat(fmt.Sprint("host", h.number), 1000)
		_, err = c.PutObject(t.Context(), &awss3.PutObjectInput{Bucket: &bucket, Key: &key,
			Body: strings.NewReader(content)})
		s.must(err)
		got, err := c.GetObject(t.Context(), &awss3.GetObjectInput{Bucket: &bucket, Key: &key})
		s.must(err)
		if b, err := io.ReadAll(got.Body); err != nil || string(b) != content {
			t.Errorf("the gateway of host %d returns %d bytes, %v", h.number, len(b), err)
		}
	}
}

// checkTwoStorages checks that all hosts know the services of both storages, and that a host can
// only get services and gateways of its own storage.
func (s *site) checkTwoStorages() {
	s.t.Helper()
	for _, h := range s.hosts {
		out := h.run("ostor-ctl get-config")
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
				s.t.Errorf("get-config on host %d lacks %q:\n%s", h.number, want, out)
			}
		}
	}
	for _, c := range []struct{ command, want string }{
		{"ostor-ctl bind -H host3 -S 1000000000000000",
			"service 1000000000000000 is on file://stor1/ostor, which host"},
		{"ostor-ctl bind -H host1 -S 1000000000000001",
			"service 1000000000000001 is on file://stor2/ostor, which host"},
		{"ostor-ctl add-s3gw -a 10.0.0.1:9001 -V 0100000000000002",
			"host host1 does not mount file://stor2/ostor"},
	} {
		if out := s.hosts[0].run("! " + c.command + " 2>&1"); !strings.Contains(out, c.want) {
			s.t.Errorf("%s: got %swant %q", c.command, out, c.want)
		}
	}
	s.hosts[0].run("ostor-ctl bind -H host1 -S 1000000000000000")
}
