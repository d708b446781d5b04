package ostor_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"ostor"
	"ostor/daemon"
	"ostor/internal/testkit/storetest"
)

// TestMistakesInFiles checks that a setting which names an unusable file ends a server with the
// exit code 2, after which systemd does not restart it. A missing file must not get that code.
func TestMistakesInFiles(t *testing.T) {
	t.Parallel()
	wrong := filepath.Join(t.TempDir(), "wrong")
	if err := os.WriteFile(wrong, []byte("isuer: a\nb\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	// Each file maps to whether it is a wrong setting, which gets the exit code 2.
	files := map[string]bool{wrong: true, "/dev/zero": true, t.TempDir(): true, wrong + ".missing": false}
	for flag, set := range map[string]func(c *daemon.Config, file string){
		"--sign-on": func(c *daemon.Config, file string) { c.SignOn = file },
		"--https-cert": func(c *daemon.Config, file string) {
			c.HTTPSCert = file
			c.HTTPSKey = file
		},
		"--tls-cert": func(c *daemon.Config, file string) {
			c.TLSCert = file
			c.TLSKey = file
			c.TLSCA = file
		},
		"--kms":         func(c *daemon.Config, file string) { c.KMS = file },
		"--cluster-key": func(c *daemon.Config, file string) { c.Key = file },
		"--oidc-issuer": func(c *daemon.Config, file string) {
			c.OIDCIssuer = "https://127.0.0.1:1"
			c.OIDCCA = file
		},
	} {
		for file, wantCode2 := range files {
			c := storetest.Config(t)
			c.Console = "127.0.0.1:0"
			set(&c, file)
			// A start ignores some of these files if reading them takes 2 s. Simulated time does
			// not advance during a read, so that timeout cannot occur here, however busy the
			// machine is.
			var err error
			synctest.Test(t, func(t *testing.T) {
				_, err = ostor.Start(t.Context(), ostor.Options{Dir: t.TempDir(), Config: &c})
			})
			if err == nil {
				t.Errorf("%s %s: the server starts", flag, file)
				continue
			}
			if !strings.Contains(err.Error(), flag) || strings.Contains(err.Error(), "closed") {
				t.Errorf("%s %s: got %v; want an error that names the flag, and nothing closed", flag, file, err)
			}
			var coded interface{ ExitCode() int }
			hasCode2 := errors.As(err, &coded) && coded.ExitCode() == 2
			if hasCode2 != wantCode2 {
				t.Errorf("%s %s: got %v and %v; want the exit code 2: %t", flag, file, err, coded, wantCode2)
			}
		}
	}
}
