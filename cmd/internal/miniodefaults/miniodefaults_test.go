package miniodefaults

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"ostor/internal/iam/minioapi/envelope"
	"ostor/internal/testkit/must"
	"ostor/migrate"
)

const day = 24 * time.Hour

// TestExpiryOf checks that MinIO's variable wins over its stored setting, that times are rounded up
// to seconds, and that a value which MinIO cannot use sets Expiry.Doubt.
func TestExpiryOf(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		variable, stored string
		want             time.Duration
		doubt            bool
	}{
		{"", "", day, false},
		{"", "36h", 36 * time.Hour, false},
		{"1h30m", "36h", 90 * time.Minute, false},
		// A time of 0 selects MinIO's default, which is a day.
		{"0s", "36h", day, false},
		{"1001ms", "", 2 * time.Second, false},
		{"1ns", "", time.Second, false},
		// MinIO knows no unit "d", and needs a unit. An invalid variable still hides the stored
		// setting.
		{"7d", "2s", day, true},
		{"3600", "", day, true},
		{"-1h", "", day, true},
		// With a time of more than ten years, uploads do not expire.
		{"", "876000h", 0, true},
	} {
		if got := ExpiryOf(c.variable, c.stored); got.After != c.want || (got.Doubt != "") != c.doubt {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
}

// TestOfServer checks against a fake server that OfServer recognises a MinIO and reads its expiry,
// and that no other server gets the admin call.
func TestOfServer(t *testing.T) {
	t.Parallel()
	const stored = "api requests_max=0 stale_uploads_cleanup_interval=6h stale_uploads_expiry=36h odirect=on \n"
	// server is the fake's header Server, and owner is its reply to ListBuckets. want is the
	// expected expiry, or 0 if the expiry stays unknown.
	for name, c := range map[string]struct {
		server, owner, settings string
		isMinIO                 bool
		want                    time.Duration
	}{
		"stored":           {"MinIO", "", stored, true, 36 * time.Hour},
		"variable":         {"MinIO", "", "# MINIO_API_STALE_UPLOADS_EXPIRY=8s\n" + stored, true, 8 * time.Second},
		"no such setting":  {"MinIO/RELEASE", "", "api requests_max=0", true, day},
		"behind a proxy":   {"nginx", minioOwner, stored, true, 36 * time.Hour},
		"no administrator": {"MinIO", "", "", true, 0},
		"another store":    {"AmazonS3", "<ID>1</ID>", stored, false, 0},
	} {
		var asked atomic.Bool
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Server", c.server)
			if r.URL.Path == "/" {
				_, _ = io.WriteString(w, c.owner)
				return
			}
			asked.Store(true)
			// A case without settings stands for a key that may not read them.
			if c.settings == "" {
				w.WriteHeader(http.StatusForbidden)
				return
			}
			_, _ = w.Write(must.Get(envelope.Seal("secret", []byte(c.settings))))
		}))
		t.Cleanup(server.Close)
		store := must.Get(migrate.NewStore(server.URL, "", func(context.Context) (migrate.Keys, error) {
			return migrate.Keys{AccessKey: "key", SecretKey: "secret"}, nil
		}))
		got, isMinIO := OfServer(t.Context(), store)
		if got.After != c.want || isMinIO != c.isMinIO || asked.Load() != c.isMinIO {
			t.Errorf("%s: got %+v, MinIO: %t, admin call: %t", name, got, isMinIO, asked.Load())
		}
	}
}

// TestOlderOstor checks the plan for a target whose ostor is too old to have the setting for
// abandoned uploads. The plan must change nothing, and advise an upgrade.
func TestOlderOstor(t *testing.T) {
	t.Parallel()
	older := func(*http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: http.StatusOK, Header: http.Header{"Content-Type": {"application/json"}},
			Body: io.NopCloser(strings.NewReader(`{"settings":[{"name":"OS.max_count","value":100}]}`))}, nil
	}
	plan := ForCopy(t.Context(), older, Expiry{After: day})
	if plan.Set != 0 || !strings.Contains(plan.Note, "needs an upgrade") {
		t.Errorf("got %+v", plan)
	}
}

func TestOthersAreDocumented(t *testing.T) {
	t.Parallel()
	page := string(must.Get(os.ReadFile("../../../docs/reference/minio.md")))
	for _, o := range others {
		if !strings.Contains(page, "\n| "+o.topic+" |") {
			t.Errorf("docs/reference/minio.md has no row for %q", o.topic)
		}
	}
}
