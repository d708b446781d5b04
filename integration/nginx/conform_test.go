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
			s := newSite(t, true, append(flags, "--website-domain", conform.WebsiteDomain))
			(&conform.Site{Proxy: conform.Nginx, Endpoint: "http://" + s.addHTTP(), Secure: "https://" + s.address(),
				Main: s.user("main@example.com"), Alt: s.user("alt@example.com"),
				Other: s.user("other@example.com")}).Run(t)
		})
	}
}
