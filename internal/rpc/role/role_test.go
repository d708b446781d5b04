package role

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"net/url"
	"strings"
	"testing"

	"ostor/internal/fault"
)

// TestOf checks that only a URI such as ostor:host gives a certificate a role, and that Check
// agrees with Of.
func TestOf(t *testing.T) {
	t.Parallel()
	uris := func(all ...string) (parsed []*url.URL) {
		for _, text := range all {
			u, err := url.Parse(text)
			if err != nil {
				t.Fatal(err)
			}
			parsed = append(parsed, u)
		}
		return parsed
	}
	for _, tc := range []struct {
		name string
		cert x509.Certificate
		want Role
	}{
		{"a host", x509.Certificate{URIs: uris("ostor:host")}, Host},
		{"a replica", x509.Certificate{URIs: uris("spiffe://company/x", "ostor:replica")}, Replica},
		{"nothing", x509.Certificate{}, ""},
		{"an unknown role", x509.Certificate{URIs: uris("ostor:admin")}, ""},
		{"another form", x509.Certificate{URIs: uris("ostor://host", "https://ostor/host")}, ""},
		{"a department", x509.Certificate{Subject: pkix.Name{OrganizationalUnit: []string{"host"}}}, ""},
	} {
		if got := Of(&tc.cert); got != tc.want {
			t.Errorf("%s: got %q, want %q", tc.name, got, tc.want)
		}
		err := Check(&tc.cert, Host)
		if tc.want == Host && err != nil {
			t.Errorf("%s: %v", tc.name, err)
		}
		if tc.want != Host && !errors.Is(err, fault.Denied) {
			t.Errorf("%s: got %v, want fault.Denied", tc.name, err)
		}
		if err != nil && !strings.Contains(err.Error(), "URI:ostor:host") {
			t.Errorf("%s: the error does not say what is missing: %v", tc.name, err)
		}
	}
}
