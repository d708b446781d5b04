//go:build linux

package nginx

import (
	"testing"

	"ostor/integration/conform"
)

// TestConformance runs the tables of package conform through nginx.
func TestConformance(t *testing.T) {
	t.Parallel()
	for name, flags := range map[string][]string{"HTTP": nil, "FastCGI": {"--fastcgi"}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const withTLS = true
			p := startProxy(t, withTLS, append(flags, "--website-domain", conform.WebsiteDomain))
			(&conform.Site{Proxy: conform.Nginx, Endpoint: "http://" + p.addHTTP(), Secure: "https://" + p.address(),
				Main: p.user("main@example.com"), Alt: p.user("alt@example.com"),
				Other: p.user("other@example.com")}).Run(t)
		})
	}
}
