package pagetest

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"ostor/gateway/account"
	"ostor/internal/testkit/must"
)

// TestOverviewOfOneServer checks the overview of a store that runs in one process.
func TestOverviewOfOneServer(t *testing.T) {
	t.Parallel()
	_, operator := startStore(t, t.TempDir())
	host, err := os.Hostname()
	must.Succeed(t, err)
	// Wait until the servers have counted their space, and have measured their load once.
	operator.awaits("/", "in this store")
	operator.awaits("/", `data-label="Memory"`)
	operator.shows("/", "Healthy", "1 host ", host, "1 gateway", "1 name server", "object server", "a second",
		"No backup of the whole store")
	operator.hides("/", `class="problem`)
}

// TestFirstPage checks where each kind of user lands, and which parts they see there.
func TestFirstPage(t *testing.T) {
	t.Parallel()
	withRole := func(role string) *browser {
		access, secret := newAccount(t, asAdmin(t), "email", "first-"+role+"@example.com", "role", role)
		return signedIn(t, access, secret)
	}
	withAction := func(action string) *browser {
		u, err := accounts.Create(t.Context(), account.CreateOptions{Email: "first-" + action + "@example.com",
			System: true,
			Policy: json.RawMessage(`{"Statement":{"Effect":"Allow","Action":"admin:` + action + `","Resource":"*"}}`)})
		must.Succeed(t, err)
		return signedIn(t, u.Keys[0].AccessKey, u.Keys[0].Secret)
	}
	access, secret := newAccount(t, asAdmin(t), "email", "first-customer@example.com")

	// Each part has a sign: a text that the page contains only if it has that part. "harts" matches
	// "Charts" and "charts".
	parts := []struct{ name, sign string }{{"buckets", "<h1>Buckets"}, {"health", "health-title"},
		{"hosts", "list hosts"}, {"backup", "Last backup"}, {"charts", "harts"}}
	for _, test := range []struct {
		name string
		user *browser
		want string
	}{
		{"operator", asAdmin(t), "health hosts backup charts"},
		{"read-only", withRole("read-only"), "health hosts backup charts"},
		{"customers", withRole("customers"), "charts"},
		{"GetCluster", withAction("GetCluster"), "health hosts backup"},
		{"ListBackups", withAction("ListBackups"), "backup"},
		{"ListAccounts", withAction("ListAccounts"), "buckets"},
		{"customer", signedIn(t, access, secret), "buckets"},
	} {
		page := test.user.shows("/", "Sign out")
		var got []string
		for _, part := range parts {
			if strings.Contains(page, part.sign) {
				got = append(got, part.name)
			}
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s sees %q, want %q", test.name, got, test.want)
		}
	}
}
