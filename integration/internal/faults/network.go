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
// servers, until a listing fails. The listings may succeed for some time, but the gateway must not
// keep them waiting.
func (x *Trial) checkCutOff() {
	x.victim.AwaitReadiness(http.StatusServiceUnavailable)

	// The gateways of a site may hold a request for 3 minutes. The client gives up after half of
	// that time, so a held request shows as a timeout instead of a 503.
	const halfOfHold = 90 * time.Second
	// Connect from the victim's own network, because the fault may have cut it off from all others.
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
	const servicesPerHost = 3 // two servers and a gateway
	x.observer.AwaitActive(servicesPerHost * len(x.Hosts))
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

// nameServerPort finds the port of each name server in the output of `ostor ctl agent-status`.
var nameServerPort = regexp.MustCompile(`(?m)^NS .*:(\d+)$`)

// blockReports keeps the victim's gateway from reporting a running download to the name servers. It
// starts the download, and then makes the victim drop its packets to all name servers. The client
// does not read the body, so the download stays open.
func (x *Trial) blockReports() {
	// Move the name servers off the victim first. Otherwise the victim's agent would restart a name
	// server that it can't reach, and the new process would listen on a port that is not blocked.
	x.drain()
	x.watch.Well()

	// Start a download that is too large for the buffers of the sockets.
	client := x.victim.Client()
	client.Put("/long", "")
	client.Put("/long/download", string(make([]byte, 32<<20)))
	download, err := client.SDK().GetObject(x.t.Context(),
		&awss3.GetObjectInput{Bucket: new("long"), Key: new("download")})
	must.Succeed(x.t, err)

	// Drop the victim's packets to the name servers. All these rules get the priority 50, by which
	// the repair finds and deletes them.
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
