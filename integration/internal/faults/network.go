package faults

import (
	"net/http"
	"regexp"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/workload"
	"ostor/internal/testkit/must"
)

// checkCutOff checks that the victim's gateway answers load balancers and clients with 503, so that
// they go elsewhere. It lists the buckets of the workload in turn, which together need all name
// servers. These listings may succeed for some time, but the gateway must not hold them.
func (x *Trial) checkCutOff() {
	x.victim.AwaitReadiness(http.StatusServiceUnavailable)
	const halfOfHold = 90 * time.Second
	client := x.victim.Client().SDK(harness.NoRetries, harness.Over(rig.TransportOf(x.victim.Isolated.Pid), halfOfHold))
	tries := 0
	rig.Wait.Until(x.t, "a 503 from the gateway that is cut off", func() bool {
		tries++
		bucket := workload.Buckets[tries%len(workload.Buckets)]
		_, err := client.ListObjectsV2(x.t.Context(), &awss3.ListObjectsV2Input{Bucket: &bucket})
		if err != nil && harness.Status(err) != http.StatusServiceUnavailable {
			x.t.Errorf("the gateway of %s is cut off: got %v, want 503", x.victim.Name, err)
		}
		return err != nil
	})
}

// repairNetwork connects the victim again. Before that, it checks that the victim's gateway still
// runs, and that ostor status on the victim reports the lost network.
func (x *Trial) repairNetwork() {
	x.advised("repair its network")
	x.observer.AwaitActive(3 * len(x.Hosts)) // two servers and a gateway for each host
	x.victim.Await("{ ostor status --json || true; } | grep 'is cut off from the network'")
	x.victim.Isolated.Connect()
}

// breakLink drops the packets from the victim to the third host. The observer still reaches both
// hosts.
func (x *Trial) breakLink() {
	route := "blackhole " + x.third.Isolated.Address
	x.victim.Isolated.IP("route add " + route)
	x.undo = func() { x.victim.Isolated.IP("route del " + route) }
}

var nameServerPort = regexp.MustCompile(`(?m)^NS .*:(\d+)$`)

// blockReports keeps the victim's gateway from reporting a running download to the name servers. It
// starts the download, and then blocks the ports of all name servers on the victim. The client does
// not read the body, so the download stays open.
func (x *Trial) blockReports() {
	// Move the name servers off the victim first. Its agent would restart a name server that it
	// can't reach, and the new process would listen on a port that is not blocked.
	x.drain()
	x.watch.Well()
	client := x.victim.Client()
	client.Put("/long", "")
	client.Put("/long/download", string(make([]byte, 32<<20)))
	download, err := client.SDK().GetObject(x.t.Context(),
		&awss3.GetObjectInput{Bucket: new("long"), Key: new("download")})
	must.Succeed(x.t, err)
	for _, match := range nameServerPort.FindAllStringSubmatch(x.observer.Run("ostor ctl agent-status"), -1) {
		x.victim.Isolated.IP("rule add pref 50 ipproto tcp dport " + match[1] + " blackhole")
	}
	x.victim.Run("ip route flush cache")

	x.undo = func() {
		x.victim.Run("while ip rule del pref 50 2>/dev/null; do :; done")
		must.Succeed(x.t, download.Body.Close())
		x.observer.Run("ostor ctl undrain-host " + x.victim.Name)
	}
}
