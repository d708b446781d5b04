//go:build linux

package guide

import (
	"encoding/json"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
)

// TestGrowth adds object servers and name servers while clients store and read objects. It also
// kills one add-services command, and lets two commands finish its work at the same time.
func TestGrowth(t *testing.T) {
	slow(t)
	t.Parallel()
	s := newSite(t, 3)
	s.follow()
	for _, h := range s.Hosts {
		s.checkStartLog(h)
	}
	l := s.RetryingLoad(bucket)
	l.Work()
	l.LongestWait() // This call resets the measurement.
	begin := time.Now()

	// Double the number of name servers, so that about half of the 4096 slots must move.
	out := s.Hosts[0].Run("ostor-ctl add-services --os-count 3 --ns-count 3 --json")
	var added struct {
		Services []string
		Balance  struct {
			Moves, Slots int
			Closed       int `json:"closed_ms"`
		}
	}
	must.Succeed(t, json.Unmarshal([]byte(out), &added))
	if b := added.Balance; len(added.Services) != 6 || b.Moves < 3 || b.Slots < 2000 {
		t.Errorf("add-services printed %s", out)
	}
	l.Work()
	t.Logf("6 servers after %.1f s: %d slots moved, closed for at most %d ms, longest wait %.1f s",
		time.Since(begin).Seconds(), added.Balance.Slots, added.Balance.Closed, l.LongestWait().Seconds())

	// Add two more name servers, and kill the command as soon as the first of them is in the file
	// that describes the volume. Two commands that run at the same time must then be able to
	// balance the slots.
	s.Hosts[1].Run(`ostor-ctl add-services --ns-count 2 & command=$!
		until grep -q 0800000100000004 /mnt/cluster/ostor/volumes/*/*; do kill -0 $command; sleep 0.05; done
		kill -KILL $command || true`)
	s.Hosts[1].Run("ostor-ctl slots balance & ostor-ctl slots balance --volume 0100000000000001; wait")
	list := s.Hosts[2].Run("ostor-ctl slots list --json")
	shares := regexp.MustCompile(`"slots":(\d+)`).FindAllStringSubmatch(list, -1)
	for _, m := range shares {
		if n, err := strconv.Atoi(m[1]); err != nil || n < 480 || n > 544 { // An even share is 512; allow a sixteenth.
			t.Errorf("a name server has %s slots:\n%s", m[1], list)
		}
	}
	if len(shares) != 8 {
		t.Errorf("want 8 name servers:\n%s", list)
	}
	const services = 19 // eight name servers, nine object servers and two gateways
	s.Hosts[0].AwaitActive(services)
	l.Work()
	t.Logf("after two more name servers: longest wait %.1f s", l.LongestWait().Seconds())
	l.End()

	// A gateway spreads objects above 1 MiB round-robin over the object servers of its own host. So
	// each new object server on a host with a gateway must get some.
	name := bucket
	large := strings.Repeat("x", 1<<20+1)
	before := newServersBesideGateways(s.Cluster)
	for i := range 30 {
		key := "large" + strconv.Itoa(i)
		_, err := l.Gateways[i%2].PutObject(t.Context(), &awss3.PutObjectInput{Bucket: &name, Key: &key,
			Body: strings.NewReader(large)})
		must.Succeed(t, err)
	}
	l.Verify()

	// The ids of the added object servers begin with 10000001. Servers can move, so check only the
	// added servers that ran on a host with a gateway both before and after the writes.
	used := strings.Fields(s.Hosts[0].Run(
		"ls /mnt/cluster/ostor/services/10000001*/gen/*/pool-* | cut -d/ -f6 | sort -u"))
	stayed := slices.DeleteFunc(newServersBesideGateways(s.Cluster), func(id string) bool {
		return !slices.Contains(before, id)
	})
	isEmpty := func(id string) bool { return !slices.Contains(used, id) }
	if len(stayed) == 0 || slices.ContainsFunc(stayed, isEmpty) {
		t.Errorf("the new object servers %v have objects, want those beside the gateways, %v", used, stayed)
	}
}

// newServersBesideGateways returns the added object servers that run on a host with a gateway.
func newServersBesideGateways(c *rig.Cluster) (ids []string) {
	for _, h := range c.Gateways() {
		for _, server := range h.Services().OfType("OS").On(h) {
			// The ids of the added object servers begin with 10000001, and those of the first ones
			// with 10000000.
			if strings.HasPrefix(server.ID, "10000001") {
				ids = append(ids, server.ID)
			}
		}
	}
	return ids
}
