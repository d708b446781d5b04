package admin

import (
	"context"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/health/maintenance"
	"ostor/internal/settings/stored"
	"ostor/internal/testkit/must"
)

// expectReply sends a request to a Manager, and checks the status and a part of the reply.
func expectReply(t *testing.T, m *Manager, method, path, body string, status int, part string) {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), method, Prefix+path, strings.NewReader(body))
	r.Header.Set("Content-Type", "application/json")
	w := httptest.NewRecorder()
	m.Handler().ServeHTTP(w, r)
	if w.Code != status || !strings.Contains(w.Body.String(), part) {
		t.Errorf("%s %s %s: got %d %.300s; want %d with %s", method, path, body, w.Code, w.Body, status, part)
	}
}

// TestConfigRoutes sets, unsets and reads settings through the API. A change with one bad setting
// must store none of its settings.
func TestConfigRoutes(t *testing.T) {
	t.Parallel()
	m := New(Options{Config: &stored.Store{FS: must.Get(fsbackend.NewOS(t.TempDir()))}})
	change := func(body string, status int, part string) {
		t.Helper()
		expectReply(t, m, "PATCH", "/config", body, status, part)
	}
	change(`{"metrics":9110,"log-json":true,"cache":"1GiB"}`, 200, `"name":"metrics","value":"9110","isSet":true`)
	change(`{"cache":null}`, 200, `"name":"cache","value":"32MiB","isSet":false`)
	change(`{"region":"eu","profile":"quick"}`, 400, "want auto, test, fast, default or safe")
	change(`{"region":"eu","kms":"https://vault.example"}`, 409, "run ostor config set on a host")
	change(`{}`, 400, "at least one setting")

	// Neither refused change has set the region, and the first change is still in effect.
	expectReply(t, m, "GET", "/config", "", 200, `"name":"region","value":"","isSet":false`)
	expectReply(t, m, "GET", "/config", "", 200, `"name":"log-json","value":"true","isSet":true`)
}

// TestMaintenanceRoutes announces the maintenance of a host by its name, and ends it by its id.
func TestMaintenanceRoutes(t *testing.T) {
	t.Parallel()
	const host = cluster.HostID(7)
	fsys := must.Get(fsbackend.NewOS(t.TempDir()))
	m := New(Options{Mount: fsys, Cluster: func(context.Context) (Cluster, error) {
		return Cluster{Time: time.Now(), Hosts: []Host{{ID: host.String(), Name: "host7"}}}, nil
	}})
	isAnnounced := func() bool { return !must.Get(maintenance.Read(fsys, time.Now()))[host].IsZero() }

	expectReply(t, m, "PUT", "/hosts/host8/maintenance", `{"seconds":3600}`, 404, "no host")
	expectReply(t, m, "PUT", "/hosts/host7/maintenance", `{"seconds":3600}`, 200, `"hostName":"host7"`)
	if !isAnnounced() {
		t.Error("the store lacks the announcement")
	}
	expectReply(t, m, "DELETE", "/hosts/"+host.String()+"/maintenance", "", 204, "")
	if isAnnounced() {
		t.Error("the maintenance has not ended")
	}
}
