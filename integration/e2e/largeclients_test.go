//go:build linux

package e2e

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

// installed returns the value of an environment variable, which names the directory of a client
// that `make clients` has installed. It skips the test if the variable is not set.
func installed(t *testing.T, variable string) string {
	t.Helper()
	dir := os.Getenv(variable)
	if dir == "" {
		t.Skip("needs large clients: run `make clients`")
	}
	return dir
}

// offline returns environment variables that keep a client from reaching other hosts. They send
// each request that is not for 127.0.0.1 to a proxy, which fails the test.
func offline(t *testing.T) []string {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("a client wants to leave this host: %s %s", r.Method, r.Host)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(proxy.Close)
	return []string{"HTTP_PROXY=" + proxy.URL, "HTTPS_PROXY=" + proxy.URL, "NO_PROXY=127.0.0.1",
		"http_proxy=" + proxy.URL, "https_proxy=" + proxy.URL, "no_proxy=127.0.0.1"}
}

// withTofu configures OpenTofu to use the AWS provider that conda-forge installs beside it. It
// returns the environment variables for OpenTofu.
func withTofu(t *testing.T, home string) []string {
	t.Helper()
	bin := installed(t, "OSTOR_CLIENTS")
	found, err := filepath.Glob(bin + "/../plugins/*/hashicorp/aws/*/*")
	if err != nil || len(found) != 1 {
		t.Fatalf("want one AWS provider in %s/../plugins, got %q, %v", bin, found, err)
	}

	// Make a local mirror of providers, with the layout REGISTRY/hashicorp/aws/VERSION/PLATFORM.
	provider := found[0]
	mirror := t.TempDir()
	version := filepath.Join(mirror, "registry.opentofu.org/hashicorp/aws", filepath.Base(filepath.Dir(provider)))
	platform := filepath.Join(version, filepath.Base(provider))
	if err := errors.Join(os.MkdirAll(version, 0o700), os.Symlink(provider, platform)); err != nil {
		t.Fatal(err)
	}
	// `tofu init` needs the filesystem_mirror. The dev_overrides save time: without them, every
	// other command would first hash the provider, which has more than a gigabyte.
	writeClientFile(t, filepath.Join(home, ".tofurc"), fmt.Sprintf(`provider_installation {
  dev_overrides { "hashicorp/aws" = %q }
  filesystem_mirror { path = %q }
}`, provider, mirror))
	// OpenTofu and its provider build large schemas at each start. With the default GOGC they would
	// spend most of their time collecting garbage.
	return append(offline(t), "PATH=/usr/bin:/bin:"+bin, "CHECKPOINT_DISABLE=1", "GOGC=400")
}

// withNPM lets npm install the package versions that the Makefile has chosen, offline from npm's
// cache. It copies the package files into the directory home, and returns the environment variables
// for npm.
func withNPM(t *testing.T, home string) []string {
	t.Helper()
	dir := installed(t, "OSTOR_NPM")
	for _, name := range []string{"package.json", "package-lock.json"} {
		b, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		writeClientFile(t, filepath.Join(home, name), string(b))
	}
	return append(offline(t), "npm_config_cache="+dir+"/cache", "npm_config_offline=true", "npm_config_audit=false",
		"npm_config_update_notifier=false")
}

// withArrow returns the environment variables that select the Python which has pyarrow and
// deltalake.
func withArrow(t *testing.T, _ string) []string {
	t.Helper()
	bin := installed(t, "OSTOR_ARROW")
	return append(offline(t), "PATH="+bin+":/usr/bin:/bin")
}
