//go:build linux

package e2e

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"ostor/gateway/admin"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/base/pause"
)

// TestConsoleOverviewAboveTheFold checks that the console's overview shows health, requests, space,
// the last backup and the hosts without scrolling, in a window of a laptop's size.
func TestConsoleOverviewAboveTheFold(t *testing.T) {
	t.Parallel()
	overdue := admin.Problem{ID: "backup-overdue", What: "the last good backup is 2 days old",
		Advice: "run ostor jobs to see why the backups fail"}
	planned := admin.Note{ID: "host-maintenance", What: "host node2 is in maintenance for another hour"}
	for name, test := range map[string]struct {
		scene
		hosts int // the number of hosts that must be visible without scrolling
	}{
		"healthy":  {scene{hosts: 4, hostName: "node%d", scale: 1}, 4},
		"degraded": {scene{hosts: 5, hostName: "node%d", scale: 1, problems: []admin.Problem{overdue}}, 5},
		"planned":  {scene{hosts: 5, hostName: "node%d", scale: 1, notes: []admin.Note{planned}}, 5},
		"crowded":  {crowded, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := onStage(t, test.scene)
			c := openTab(t)
			c.signIn(s.console, s)
			c.do("a laptop", chromedp.EmulateViewport(1280, 800))
			c.awaitStagedLoad()
			c.screenshot("overview-" + name)
			inView := c.await(`[...document.querySelectorAll('.health, .glance .card, .hosts tbody tr')]
				.filter((e) => e.getBoundingClientRect().bottom <= innerHeight).map((e) => e.innerText)`).([]any)
			text := fmt.Sprint(inView...)
			for _, want := range []string{"hosts", "a second", "in this store", "12 minutes ago"} {
				if !strings.Contains(text, want) {
					t.Errorf("%q is not in view:\n%s", want, text)
				}
			}
			// Each made-up host has two object servers, so this text is in the row of each host.
			if hosts := strings.Count(text, "2 object servers"); hosts < test.hosts {
				t.Errorf("%d hosts are in view, want %d:\n%s", hosts, test.hosts, text)
			}
			for _, scheme := range []string{"dark", "light"} {
				c.preferColours(scheme)
				c.checkAccessible(scheme)
			}
			c.checkNoProblems(name)
		})
	}
}

// awaitStagedLoad waits until the overview shows the made-up load of the hosts, and a chart. On a
// busy machine, these may appear only after the page has refreshed itself.
func (c *tab) awaitStagedLoad() {
	c.t.Helper()
	c.await("document.querySelector('[data-label=Memory]') && document.querySelector('.chart')")
}

// TestConsoleOverviewRenews checks that the open overview refreshes itself: while a client sends
// requests, and while the server restarts.
func TestConsoleOverviewRenews(t *testing.T) {
	t.Parallel()
	s := serve(t)
	c := openTab(t)
	c.signIn(s.console, s)
	const requests = "parseFloat(document.querySelector('.glance .big').innerText)"
	// The requests with which the page refreshes itself must not count as load.
	c.await(requests + " === 0")
	c.awaitText(".hosts", "1 gateway")
	c.screenshot("overview-serve")
	keepBusy(t, s.store.Client)
	c.await(requests + " > 0")

	// While the server is down, the page must say so. After the restart it must recover by itself.
	s.store.Kill()
	c.awaitText("#alerts", "cannot be reached")
	s.store.Server.Start()
	stopAtEnd(t, s.store.Server)
	c.await("!document.querySelector('#alerts .problem') && document.querySelector('.health.well')")
}

// keepBusy sends requests until the test ends, so that no measurement of the load is zero.
func keepBusy(t *testing.T, client rig.Client) {
	var sending sync.WaitGroup
	t.Cleanup(sending.Wait)
	sending.Go(func() {
		for pause.For(t.Context(), 200*time.Millisecond) == nil {
			// Errors are expected, because the tests also kill the server.
			_, _ = client.Send(harness.Request{Method: "GET", URL: "/"})
		}
	})
}

// TestConsoleOverviewOfCluster checks the overview of three hosts with agents. Only one host gets
// requests. Then that host dies, and the operator announces its maintenance.
func TestConsoleOverviewOfCluster(t *testing.T) {
	t.Parallel()
	needClients(t)
	cluster := rig.IsolatedCluster(t, rig.Simulate(t, 3), 3)
	c, _ := clusterConsole(t, cluster)
	count := func(selector string) string { return fmt.Sprintf("document.querySelectorAll(%q).length", selector) }
	c.await(count(".hosts [data-label=Memory]") + " == 3")
	c.awaitText(".health", "3 hosts · 8 services")

	// Send requests to one host. Its load bar must be full, and those of the two others empty.
	busy := cluster.Hosts[2]
	keepBusy(t, busy.Client())
	c.await(count(".hosts progress[value='100']") + " == 1 && " + count(".hosts progress[value='0']") + " == 2")
	c.screenshot("overview-cluster")

	// The dead host must be reported as a problem, and must come first in the table.
	busy.Kill()
	c.awaitText(".health .problem:not(.note) code", "host-")
	c.await("document.querySelector('.hosts tbody tr:first-child .state:not(.active)')")
	c.awaitText(".hosts tbody tr", "load unknown")
	c.screenshot("overview-cluster-trouble")

	// During a maintenance, the dead host is only mentioned, and the cluster counts as healthy.
	cluster.Hosts[0].Run("ostor cluster maintenance " + busy.Name + " --for 1h")
	c.awaitText(".health.well .note", "maintenance")
	c.awaitText(".hosts .maintained", "maintenance")
	c.screenshot("overview-cluster-maintenance")
}

// TestLoadOfGatewayWithoutAgent checks that a gateway which runs without an agent reports its own
// load. Each service is a separate process here, so no other process knows of the gateway.
func TestLoadOfGatewayWithoutAgent(t *testing.T) {
	t.Parallel()
	store := programs(t).NewStore(t)
	store.Init()
	startServers(t, store)
	startGateway(t, store)
	const asSystemAccount = "-S"
	operator := store.As(store.CreateUser("operator@example.com", asSystemAccount).Keys)
	store.Put("/load", "")
	rig.Wait.For(t, "the load of the gateway", func() error {
		store.Put("/load/key", "content")
		load := harness.Decode[admin.ClusterLoad](t, operator.Get(admin.Prefix+"/load"))
		if len(load.Hosts) != 1 || load.Total.Requests == 0 || load.Total.BytesIn == 0 {
			return fmt.Errorf("the load is %+v", load)
		}
		return nil
	})
}
