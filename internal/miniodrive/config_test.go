package miniodrive

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"ostor/internal/iam/minioapi/envelope"
	"ostor/internal/testkit/must"
)

// wantConfigLeftovers checks what the import of d reports about MinIO's configuration. Each want
// has the endings of a leftover's What and Reason, with " | " between them. The tests use "hidden"
// for values that no report may show.
func wantConfigLeftovers(t *testing.T, d *Drive, want ...string) {
	t.Helper()
	got, err := d.configLeftovers()
	must.Succeed(t, err)
	if len(got) != len(want) || strings.Contains(fmt.Sprint(got), "hidden") {
		t.Fatalf("got %q, want %q", got, want)
	}
	for i, l := range got {
		what, reason, _ := strings.Cut(want[i], " | ")
		if !strings.HasSuffix(l.What, what) || !strings.HasSuffix(l.Reason, reason) {
			t.Errorf("got %q, want %q", l, want[i])
		}
	}
}

// driveWithConfig returns a drive of the format FS whose config.json has the given content.
func driveWithConfig(t *testing.T, o Options, config string) *Drive {
	t.Helper()
	dir := t.TempDir()
	write(t, dir+"/"+SystemDir, map[string]string{configFile: config,
		"format.json": `{"version":"1","format":"fs","fs":{"version":"2"}}`})
	return open(t, dir, o)
}

// TestConfigFilesOfReleases checks that the default configuration of real drives causes no report,
// once it can be decrypted, and that further files beside it are reported.
func TestConfigFilesOfReleases(t *testing.T) {
	t.Parallel()
	for _, release := range releases {
		dir := unpack(t, release)
		wantConfigLeftovers(t, open(t, dir, Options{}), "config.json | set MINIO_KMS_SECRET_KEY as it was for MinIO")
		d := open(t, dir, Options{KMSKey: testKey})
		wantConfigLeftovers(t, d)
		write(t, dir+"/"+SystemDir+"/config", map[string]string{"history/1.kv/xl.meta": "", "empty/": "", "stray": "",
			"site-replication/state.json/xl.meta": "", "tier-config.bin/xl.meta": "", "tier-config.bin/1/part.1": ""})
		wantConfigLeftovers(t, d, "state.json | get no changes", "stray | does not know this file",
			"tier-config.bin | tiers are not imported")
		must.Succeed(t, os.RemoveAll(dir+"/"+SystemDir+"/config"))
		wantConfigLeftovers(t, d)
	}
}

// TestSettingsThatDiffer checks that the settings that differ from MinIO's defaults are reported by
// name, and never with their values.
func TestSettingsThatDiffer(t *testing.T) {
	t.Parallel()
	// pairs turns "a=b c=d" into the list of keys and values that config.json has since 2019.
	pairs := func(text string) string {
		var all []string
		for pair := range strings.FieldsSeq(text) {
			key, value, _ := strings.Cut(pair, "=")
			all = append(all, fmt.Sprintf(`{"key":%q,"value":%q}`, key, value))
		}
		return "[" + strings.Join(all, ",") + "]"
	}
	config := `{"api":{"_":` + pairs("root_access=off cors_allow_origin=hidden replication_workers=7") + `},
		"credentials":{"_":` + pairs("access_key=hidden secret_key=hidden") + `},
		"heal":{"_":` + pairs("max_io=7") + `}, "kms_kes":{"_":null}, "crawler":{"_":[]},
		"identity_openid":{"_":` + pairs("enable= client_secret=hidden claim_name=policy") + `},
		"notify_webhook":{"_":` + pairs("enable=off endpoint=hidden") + `,
			"billing":` + pairs("enable=on endpoint=hidden queue_limit=0") + `},
		"unknown":{"_":` + pairs("a=hidden") + `}}`
	// Each expected leftover has the end of its subject and the end of its reason, with " | "
	// between them.
	others := []string{"api | : cors_allow_origin", "identity_openid | : client_secret",
		"notify_webhook:billing | : enable, endpoint", "unknown | : a"}
	wantConfigLeftovers(t, driveWithConfig(t, Options{}, config),
		append([]string{"api | so the root keys work"}, others...)...)
	wantConfigLeftovers(t, driveWithConfig(t, Options{NoRootAccess: true}, config),
		append([]string{"root user | are not imported"}, others...)...)

	// The first file has the layout from before 2019. The second file is no configuration at all.
	wantConfigLeftovers(t, driveWithConfig(t, Options{}, `{"version":"33","credential":{"secretKey":"hidden"},
		"region":"hidden","worm":"off","browser":"on","cache":{"drives":[],"expiry":90},
		"notify":{"amqp":{"1":{"enable":false,"url":"hidden"}},"redis":{"1":{"enable":true,"password":"hidden"}}},
		"logger":{"console":{"enabled":true}},"openid":{"jwks":{"url":null}}}`),
		"notify:redis:1 | : enable, password", "of the server | : region")
	wantConfigLeftovers(t, driveWithConfig(t, Options{}, `["hidden"]`), "config.json | not the JSON of MinIO")
}

// TestUnfinishedRotation checks that a configuration that is still encrypted with the former root
// keys can be read once these keys are given.
func TestUnfinishedRotation(t *testing.T) {
	t.Parallel()
	sealed, err := envelope.Seal("old:old-secret", []byte(`{"region":"hidden"}`))
	must.Succeed(t, err)
	o := Options{AccessKey: "new", SecretKey: "new-secret"}
	wantConfigLeftovers(t, driveWithConfig(t, o, string(sealed)), "config.json | to those of MinIO")
	o.OldAccessKey = "old"
	o.OldSecretKey = "old-secret"
	wantConfigLeftovers(t, driveWithConfig(t, o, string(sealed)), "of the server | region")
}
