package serve

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/daemon"
)

// inFakeImage gives a test the variables of the image, and a working directory with a drive and
// further files. Each item is NAME=VALUE: a variable if NAME is in capitals, and else a file.
func inFakeImage(t *testing.T, items ...string) {
	t.Helper()
	t.Chdir(t.TempDir())
	for _, name := range []string{"ROOT_USER", "ROOT_PASSWORD", "ROOT_USER_FILE", "ROOT_PASSWORD_FILE",
		"API_ROOT_ACCESS"} {
		// The code under test sets these when it reads config.env. Setenv makes the test restore
		// them.
		t.Setenv("MINIO_"+name, "")
	}
	for _, item := range append([]string{"HOME=.", "OSTOR_MOUNT=" + imageDir, "OSTOR_LOCAL_DIR=" + imageLocal,
		`drive/.minio.sys/format.json={"version":"1","format":"fs","fs":{"version":"2"}}`}, items...) {
		name, value, _ := strings.Cut(item, "=")
		if name == strings.ToUpper(name) {
			t.Setenv(name, value)
		} else if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		} else if err := os.WriteFile(name, []byte(value), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

const (
	storedConfig = "drive/.minio.sys/config/config.json="
	rootIsOff    = storedConfig + `{"api":{"_":[{"key":"root_access","value":"off"}]}}`
)

// TestRootKeysOfImage checks which of the many sources of MinIO's root keys wins in the container
// image. want has the form "ACCESS:SECRET BOOL", where BOOL is the option NoRootAccess, or is a
// part of the error.
func TestRootKeysOfImage(t *testing.T) {
	const (
		env     = "MINIO_ROOT_USER=env MINIO_ROOT_PASSWORD=env-secret "
		files   = "access_key=file secret_key=file-secret "
		envFile = "config.env=MINIO_ROOT_USER=config\nMINIO_ROOT_PASSWORD=config-secret "
		home    = `.minio/config.json={"credential":{"accessKey":"home","secretKey":"home-secret"}} `
		stored  = storedConfig + `{"credential":{"accessKey":"stored","secretKey":"stored-secret"}} `
	)
	// The field items has the variables and files for inFakeImage, separated by spaces. The keys of
	// each source are named after that source, so want shows which source has won.
	for _, c := range []struct{ items, want string }{
		{"", "minioadmin:minioadmin false"},
		{home, "home:home-secret false"},
		{home + storedConfig + "{}", "minioadmin:minioadmin false"},
		{home + stored, "stored:stored-secret false"},
		{stored + env, "env:env-secret false"},
		{env + "MINIO_ROOT_USER_FILE=access_key MINIO_KMS_SECRET_KEY_FILE=kms_master_key", "env:env-secret false"},
		{env + "secret_key=file-secret", "env:file-secret false"},
		{env + "MINIO_SECRET_KEY_FILE=own own=own-secret", "env:own-secret false"},
		{env + files, "file:file-secret false"},
		{env + files + envFile, "config:config-secret false"},
		{files + envFile + "OSTOR_ROOT_USER=own OSTOR_ROOT_PASSWORD=own-secret", "own:own-secret false"},
		{"MINIO_ACCESS_KEY=older MINIO_SECRET_KEY=older-secret", "older:older-secret false"},
		{"MINIO_ACCESS_KEY=older", ": false"},
		{"MINIO_CONFIG=minio.yaml", ": false"},
		{"MINIO_CONFIG_ENV_FILE=missing", ": false"},
		{"secret_key=file-secret", "needs both"},
		{"config.env=words", "is not NAME=VALUE"},
		{"config.env/file=", "MINIO_CONFIG_ENV_FILE"},
		{".minio/config.json=words", "may have MinIO's keys"},
		{storedConfig + "encrypted", "without MINIO_ROOT_USER"},
		{env + storedConfig + "encrypted", "env:env-secret false"},
		{env + rootIsOff, "env: true"},
		{env + "MINIO_API_ROOT_ACCESS=true", "env: true"},
		{env + "MINIO_API_ROOT_ACCESS=on " + rootIsOff, "env:env-secret false"},
	} {
		t.Run("", func(t *testing.T) {
			inFakeImage(t, strings.FieldsFunc(c.items, func(r rune) bool { return r == ' ' })...)
			o, err := (&migrateOptions{dryRun: true}).driveOptions("drive")
			if err != nil {
				if !strings.Contains(err.Error(), c.want) {
					t.Errorf("%q: got %v, want %s", c.items, err, c.want)
				}
				return
			}
			if got := fmt.Sprintf("%s:%s %t", o.AccessKey, o.SecretKey, o.NoRootAccess); got != c.want {
				t.Errorf("%q: got %s, want %s", c.items, got, c.want)
			}
		})
	}
}

// TestCopyTakesOnlyKeysOfMinIO checks that a copy from a drive does not take ostor's own root keys,
// or MinIO's default keys, for those of the drive.
func TestCopyTakesOnlyKeysOfMinIO(t *testing.T) {
	inFakeImage(t, "OSTOR_ROOT_USER=target", "OSTOR_ROOT_PASSWORD=target-secret")
	if o, err := new(migrateOptions).driveOptions("drive"); err != nil || o.AccessKey+o.SecretKey != "" {
		t.Errorf("got %+v, %v", o, err)
	}
}

// TestSecretsLeaveOlderStoresAlone checks that the secret files of MinIO's image give the root keys
// to an existing store only if it began with them, as its marker file minio-secrets shows.
func TestSecretsLeaveOlderStoresAlone(t *testing.T) {
	// The image has both secret files. Of the two local directories, only "newer" has the marker
	// file.
	inFakeImage(t, "access_key=file", "secret_key=file-secret", "newer/minio-secrets=")
	for local, want := range map[string]string{"older": "env", "newer": "file"} {
		s := start{config: daemon.Config{Local: local, RootUser: "env", RootPassword: "env-secret"}}
		const isNew, noConfigDir = false, ""
		if err := s.chooseKeys(isNew, noConfigDir); err != nil {
			t.Fatal(err)
		}
		if got, err := s.config.RootKey(); err != nil || got.AccessKey != want {
			t.Errorf("%s: got %s, %v", local, got.AccessKey, err)
		}
	}
}

// TestRootAccessStaysOff checks that later starts ignore MinIO's root keys if the import found its
// root access off, and that MINIO_API_ROOT_ACCESS overrides this in both directions.
func TestRootAccessStaysOff(t *testing.T) {
	inFakeImage(t, "drive/.ostor.sys/"+daemon.ImportDir+"/file=")
	for _, c := range []struct {
		variable, want string
		wasOff         bool
	}{{"", "", true}, {"on", "root", true}, {"", "root", false}, {"off", "", false}} {
		t.Setenv("MINIO_API_ROOT_ACCESS", c.variable)
		if err := noteRootAccess("drive/.ostor.sys", c.wasOff); err != nil {
			t.Fatal(err)
		}
		s := start{dir: "drive", asMinIO: true, config: daemon.Config{RootUser: "root"}}
		s.obeyRootAccess(slog.New(slog.DiscardHandler))
		if s.config.RootUser != c.want {
			t.Errorf("%+v: got %q", c, s.config.RootUser)
		}
	}
}

// TestCertificateAtHome checks that ostor server finds MinIO's certificate in ~/.minio/certs.
func TestCertificateAtHome(t *testing.T) {
	inFakeImage(t, ".minio/certs/public.crt=")
	var c daemon.Config
	if err := new(minioFlags).apply(&c); err != nil || !strings.HasSuffix(c.HTTPSCert, ".minio/certs/public.crt") {
		t.Errorf("got %q, %v", c.HTTPSCert, err)
	}
}
