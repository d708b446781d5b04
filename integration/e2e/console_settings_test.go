//go:build linux

package e2e

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

// clusterConsole starts the hosts of a cluster with their agents, and signs in to the console of
// the first host. It returns the tab and the URL of the console.
func clusterConsole(t *testing.T, cluster *rig.Cluster) (c *tab, home string) {
	t.Helper()
	first := cluster.Hosts[0]
	address := harness.FreeAddress(t)
	// If the host has a network namespace of its own, its console listens on the address of its
	// gateway.
	if first.Isolated != nil {
		host, _, _ := strings.Cut(first.Gateway, ":")
		address = host + ":9001"
	}
	first.Set("console", address)
	const nameServers = 2
	cluster.Start(nameServers, len(cluster.Hosts))
	const asSystemAccount = "-S"
	keys := cluster.CreateUser("operator@example.com", asSystemAccount).Keys
	// The browser cannot reach hosts in other network namespaces, so it goes through a proxy in
	// this process.
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: address})
	proxy.Transport = &http.Transport{DialContext: cluster.Dial, DisableKeepAlives: true}
	front := httptest.NewServer(proxy)
	t.Cleanup(front.Close)
	c = openTab(t)
	c.signIn(front.URL, &remote{access: keys.AccessKey, secret: keys.SecretKey})
	return c, front.URL
}

// TestConsoleClusterSettings changes a cluster-wide setting in the console. One of the two hosts
// overrides that setting with its own value.
func TestConsoleClusterSettings(t *testing.T) {
	t.Parallel()
	needClients(t)
	cluster := rig.PlainCluster(t, rig.SharedDirectory(t, 2))
	cluster.Hosts[1].Set("hold-for", "33s")
	c, home := clusterConsole(t, cluster)
	c.open(home + "/admin/settings")
	c.do("find", chromedp.SendKeys(css("[name=find]"), "hold-for"))
	c.await("document.querySelectorAll('#rows tr').length == 1")
	c.awaitText("#rows", "has its own value, which wins: 33s")

	// enter replaces the text in the setting's field, and presses Enter.
	enter := func(text string) {
		c.await("document.querySelector('#value-hold-for').select() || true")
		c.do("enter "+text, chromedp.KeyEvent(text+kb.Enter))
	}

	// An invalid value must be refused, and must stay in the field.
	c.click("#value-hold-for")
	enter("soon")
	c.awaitText("#refusal", `"soon"`)
	c.await("document.activeElement.value == 'soon'")
	c.screenshot("settings-refused")
	c.checkAccessible("a refused value")

	// A valid value needs a restart, but only of the host that has no value of its own.
	enter("20s")
	c.awaitText("#alerts", "run ostor cluster restart")
	c.awaitText("#restart", "1 host")
	c.screenshot("settings-set")

	// Reset the setting to its default of 50s. After that, no host needs a restart.
	c.click("#unset-hold-for")
	c.awaitText("#alerts", "has its default again")
	c.await("!document.querySelector('#restart') && document.querySelector('#value-hold-for').value == '50s'")
}
