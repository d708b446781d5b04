package serve

import (
	"archive/zip"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/aws/aws-sdk-go-v2/aws"

	"ostor"
	"ostor/cmd/internal/endpoint"
	"ostor/gateway/admin"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/storetest"
	"ostor/internal/testkit/testhttp"
	"ostor/migrate"
)

const rootKey, rootSecret = "minioadmin", "root-secret"

// startWithRootKey starts a store whose first user has the root key of MinIO.
func startWithRootKey(t *testing.T, buckets ...string) *ostor.Server {
	t.Helper()
	c := storetest.Config(t)
	c.RootUser = rootKey
	c.RootPassword = rootSecret
	c.DefaultBuckets = buckets
	s, err := ostor.Start(t.Context(), ostor.Options{Dir: filepath.Join(t.TempDir(), "data"), Config: &c})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() })
	return s
}

// TestMigrateWithRootKey migrates to an ostor that has the source's root key, while signing with
// the keys of another system account. Afterwards each imported key must reach the buckets, or else
// the command must have failed.
func TestMigrateWithRootKey(t *testing.T) {
	longtest.Only(t, "runs two stores and eight migrations")
	from := startWithRootKey(t, "photos", "texts")
	to := startWithRootKey(t)
	for name, value := range map[string]string{"HOME": t.TempDir(), "AWS_EC2_METADATA_DISABLED": "true",
		"SOURCE_ACCESS_KEY_ID": rootKey, "SOURCE_SECRET_ACCESS_KEY": rootSecret, "XDG_STATE_HOME": "",
		"AWS_ACCESS_KEY_ID": "migration", "AWS_SECRET_ACCESS_KEY": "migration-secret"} {
		t.Setenv(name, value)
	}
	export := filepath.Join(t.TempDir(), "iam.zip")
	f, err := os.Create(export)
	if err != nil {
		t.Fatal(err)
	}
	z := zip.NewWriter(f)
	if err := errors.Join(z.AddFS(os.DirFS("../../../migrate/iam/testdata/2025")), z.Close(), f.Close()); err != nil {
		t.Fatal(err)
	}
	e, err := endpoint.Find(t.Context(), to.Endpoint, "")
	if err != nil {
		t.Fatal(err)
	}

	// manage calls the target's management API with the root key.
	manage := func(method, path string, request any) admin.UserPage {
		t.Helper()
		send := e.As(aws.Credentials{AccessKeyID: rootKey, SecretAccessKey: rootSecret})
		page, _, err := admin.Call[admin.UserPage](t.Context(), send, method, path, "", request)
		if err != nil {
			t.Fatal(err)
		}
		return page
	}
	addUser := func(key string, system bool) {
		manage(http.MethodPost, "/users", admin.NewUser{Email: key + "@example.com", System: system,
			Keys: []admin.NewKey{{AccessKey: key, SecretKey: key + "-secret"}}})
	}
	userPath := func(key string) string {
		return "/users/" + manage(http.MethodGet, "/users?key="+key, nil).Users[0].ID
	}
	// migrate runs the command, and checks its success and a part of its output.
	migrate := func(succeeds bool, says string, args ...string) {
		t.Helper()
		var out strings.Builder
		cmd := migrateCommand()
		cmd.SetArgs(append(args, from.Endpoint, "--to", to.Endpoint))
		cmd.SetOut(&out)
		cmd.SetErr(io.Discard)
		if err := cmd.Execute(); (err == nil) != succeeds || !strings.Contains(out.String(), says) {
			t.Fatalf("%s: %v; want success: %t, and %q in\n%s", args, err, succeeds, says, &out)
		}
	}
	// sees checks which buckets a key can list in the target.
	sees := func(key, secret, want string) {
		t.Helper()
		client := &s3api.Client{Endpoint: to.Endpoint, Send: testhttp.Client.Do,
			Keys: s3client.Keys{AccessKey: key, SecretKey: secret}}
		got := ""
		const noPrefix, firstPage, limit = "", "", 100
		if list, err := client.ListBuckets(t.Context(), noPrefix, firstPage, limit); err == nil {
			for _, b := range list.Buckets {
				got += b.Name + " "
			}
		}
		if got != want {
			t.Errorf("%s sees %q, want %q", key, got, want)
		}
	}

	const succeeds, fails = true, false
	const systemAccount, customer = true, false

	// Without --iam, the account that runs the copy owns the bucket. A dry run and a comparison
	// with --iam change nothing.
	addUser("migration", systemAccount)
	migrate(succeeds, "1 buckets", "--bucket", "photos")
	migrate(succeeds, "photos: its owner changes", "--iam", export, "--dry-run")
	migrate(fails, "Nothing was changed", "--iam", export, "--compare", "--bucket", "photos")
	sees("migration", "migration-secret", "photos ")
	sees("alice", "alice-secret-1", "")

	// The export also has the access key "ops", so the import fails while a customer has that key.
	// Once that customer is deleted, the import succeeds: the buckets belong to the account with
	// the root key, and all imported keys see them.
	addUser("ops", customer)
	migrate(fails, "ops@example.com has the access key ops already", "--iam", export, "--bucket", "texts")
	manage(http.MethodDelete, userPath("ops"), nil)
	migrate(succeeds, "belong to admin@ostor.local", "--iam", export)
	migrate(succeeds, "both stores have the same", "--iam", export, "--compare")
	migrate(succeeds, "both stores have the same")
	for key, secret := range map[string]string{rootKey: rootSecret, "alice": "alice-secret-1",
		"AKROOT00000000000001": "secret-of-the-root-account"} {
		sees(key, secret, "photos texts ")
	}

	// A secret key that was changed in ostor makes the next import fail.
	manage(http.MethodPut, userPath("alice")+"/keys/alice", admin.KeyChange{SecretKey: "another-secret"})
	migrate(fails, "user alice: ostor has this access key with another secret key", "--iam", export)
}

// TestDryRunChecksUsers checks that a dry run finds users that cannot be imported, even without a
// target.
func TestDryRunChecksUsers(t *testing.T) {
	const format = `{"version":"1","format":"fs","fs":{"version":"2"}}`
	dir := t.TempDir()
	// The drive has the users bob and Bob, whose names ostor cannot tell apart.
	user := &fstest.MapFile{Data: []byte(`{"credentials":{"secretKey":"some-secret"}}`)}
	if err := os.CopyFS(dir, fstest.MapFS{
		".minio.sys/format.json":                        {Data: []byte(format)},
		".minio.sys/config/iam/users/bob/identity.json": user, ".minio.sys/config/iam/users/Bob/identity.json": user,
	}); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	o := &migrateOptions{dryRun: true}
	m := &migrate.Migration{}
	var err error
	m.From, err = o.openDrive(dir)
	if err != nil {
		t.Fatal(err)
	}
	failed, err := o.moveUsers(t.Context(), m, &out)
	if err != nil || failed != 1 || !strings.Contains(out.String(), "user bob: there is a user bob already") {
		t.Errorf("%d failed, %v:\n%s", failed, err, &out)
	}
}
