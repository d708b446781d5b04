package serve

import (
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/cmd/internal/endpoint"
	"ostor/cmd/internal/miniodefaults"
	"ostor/discovery"
	"ostor/gateway/admin"
	"ostor/internal/testkit/must"
)

// copyTarget is a new store, into which a test copies.
type copyTarget struct {
	*testing.T
	url  string
	send admin.Sender
}

// newCopyTarget starts a new store, and sets the environment for ostor migrate. MinIO's variable
// for the expiry of uploads says 90 minutes.
func newCopyTarget(t *testing.T) *copyTarget {
	for name, value := range map[string]string{"HOME": t.TempDir(), "AWS_EC2_METADATA_DISABLED": "true",
		"XDG_STATE_HOME": "", "AWS_ACCESS_KEY_ID": rootKey, "AWS_SECRET_ACCESS_KEY": rootSecret,
		"MINIO_API_STALE_UPLOADS_EXPIRY": "90m"} {
		t.Setenv(name, value)
	}
	s := startWithRootKey(t, "empty")
	e := must.Get(endpoint.Find(t.Context(), s.Endpoint, ""))
	return &copyTarget{T: t, url: s.Endpoint, send: e.As(e.Keys)}
}

// source returns a folder with one object. With isDrive, the folder is a drive of MinIO.
func (c *copyTarget) source(isDrive bool) string {
	dir := c.TempDir()
	files := map[string]string{"photos/cat": "meow"}
	if isDrive {
		files[".minio.sys/format.json"] = `{"version":"1","format":"fs","fs":{"version":"2"}}`
	}
	for name, content := range files {
		must.Succeed(c, os.MkdirAll(filepath.Dir(dir+"/"+name), 0o700))
		must.Succeed(c, os.WriteFile(dir+"/"+name, []byte(content), 0o600))
	}
	return dir
}

// migrate runs ostor migrate into the target, and returns its output.
func (c *copyTarget) migrate(args ...string) string {
	var out strings.Builder
	cmd := migrateCommand()
	cmd.SetArgs(append(args, "--to", c.url))
	cmd.SetOut(&out)
	cmd.SetErr(io.Discard)
	must.Succeed(c, cmd.Execute())
	return out.String()
}

// call sends a request to the target's management API, and decodes the reply as a list of settings.
func (c *copyTarget) call(method, path string, request any) admin.SettingList {
	const anyETag = ""
	list, _, err := admin.Call[admin.SettingList](c.Context(), c.send, method, path, anyETag, request)
	must.Succeed(c, err)
	return list
}

// choose sets the expiry of abandoned uploads, as an operator would.
func (c *copyTarget) choose(seconds int) {
	c.call(http.MethodPatch, "/settings", map[string]int{discovery.SettingAbandonedUploads: seconds})
}

// expiry returns the target's expiry of abandoned uploads in seconds, or -1 if it has no such
// setting.
func (c *copyTarget) expiry() int {
	for _, s := range c.call(http.MethodGet, "/settings", nil).Settings {
		if s.Name == discovery.SettingAbandonedUploads {
			return s.Value
		}
	}
	return -1
}

// TestMigrateTakesExpiryOfUploads checks that ostor migrate gives only an unused store MinIO's
// expiry of uploads. Any other store keeps its value, and the output says how to change it.
func TestMigrateTakesExpiryOfUploads(t *testing.T) {
	const command = "ostor ctl put-settings DIR ostor.abandoned_uploads.seconds=1h30m"
	for name, test := range map[string]struct {
		prepare func(*copyTarget)
		flags   []string
		seconds int
		says    string
	}{
		"new store":     {seconds: 5400, says: "setting ostor.abandoned_uploads.seconds=1h30m"},
		"dry run":       {flags: []string{"--dry-run"}, says: "sets ostor.abandoned_uploads.seconds=1h30m"},
		"turned off":    {prepare: func(c *copyTarget) { c.choose(0) }, says: command},
		"another value": {prepare: func(c *copyTarget) { c.choose(600) }, seconds: 600, says: "keeps its value 10m"},
		"objects": {says: command, prepare: func(c *copyTarget) {
			const isDrive = false
			c.migrate(c.source(isDrive), "--into", "other")
		}},
		"customer": {says: command, prepare: func(c *copyTarget) {
			c.call(http.MethodPost, "/users", admin.NewUser{Email: "customer@example.com"})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCopyTarget(t)
			if test.prepare != nil {
				test.prepare(c)
			}
			const isDrive = true
			out := c.migrate(append(test.flags, c.source(isDrive))...)
			// The output must also name the defaults of MinIO that ostor does not have. Look for
			// the first of them.
			if got := c.expiry(); got != test.seconds || !strings.Contains(out, test.says) ||
				!strings.Contains(out, miniodefaults.Others()[0].String()) {
				t.Errorf("the setting is %d, want %d and %q in\n%s", got, test.seconds, test.says, out)
			}
		})
	}
}

// TestShortExpiryFollowsCopy checks that a short expiry of uploads is raised to a day during a
// copy, and that the end of the copy keeps a value that the operator has set meanwhile.
func TestShortExpiryFollowsCopy(t *testing.T) {
	c := newCopyTarget(t)
	plan := miniodefaults.ForNewStore(miniodefaults.ExpiryOf("1m", ""))
	must.Succeed(t, plan.BeginCopy(t.Context(), c.send))
	const secondsPerDay = 86400
	if got := c.expiry(); got != secondsPerDay {
		t.Errorf("during the copy, the setting is %d", got)
	}
	c.choose(0)
	must.Succeed(t, plan.EndCopy(t.Context(), c.send))
	if got := c.expiry(); got != 0 {
		t.Errorf("the operator's choice was replaced by %d", got)
	}
}
