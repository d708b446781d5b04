package ostor

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/daemon"
	"ostor/gateway/account"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
	"ostor/internal/testkit/testhttp"
)

// TestRootKey restarts a store with different values of root-user and root-password, and checks
// each time which keys work.
func TestRootKey(t *testing.T) {
	t.Parallel()
	c, dir := smallStore(t)
	c.Region = "eu-central-1"
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte("second-secret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	// works checks that a key pair is accepted if want is true, and refused otherwise. An accepted
	// pair must see the default buckets.
	works := func(s *Server, key, secret string, want bool) {
		t.Helper()
		client := &s3api.Client{Endpoint: s.Endpoint, Region: c.Region, Send: testhttp.Client.Do,
			Keys: s3client.Keys{AccessKey: key, SecretKey: secret}}
		const limit = 100
		// List the first page of the buckets, without a prefix.
		got, err := client.ListBuckets(t.Context(), "", "", limit)
		if (err == nil) != want {
			t.Errorf("%s, %s: %v, want success: %t", key, secret, err, want)
		}
		if !want || err != nil {
			return
		}
		if len(got.Buckets) != 2 || got.Buckets[0].Name != "pictures" {
			t.Errorf("buckets %v", got.Buckets)
		}
	}
	// start calls change to modify the settings, starts the store, calls use, and stops the store.
	start := func(change func(), use func(s *Server)) {
		t.Helper()
		change()
		s, err := Start(t.Context(), Options{Dir: dir, Config: &c})
		if err != nil {
			t.Fatal(err)
		}
		use(s)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}

	// The first start gives the new user exactly the chosen key. The test then adds a generated
	// one.
	var generated account.KeyPair
	start(func() {
		c.RootUser = "root"
		c.RootPassword = "first-secret"
		c.DefaultBuckets = []string{"pictures", " texts", ""}
	}, func(s *Server) {
		if !s.NewUser || s.AccessKey != "root" || s.SecretKey != "first-secret" {
			t.Errorf("new user %t, keys %s %s", s.NewUser, s.AccessKey, s.SecretKey)
		}
		works(s, "root", "first-secret", true)
		users, err := daemon.OpenAccounts(s.env.FS, c, s.topology)
		if err != nil {
			t.Fatal(err)
		}
		u, err := users.FindEmail(t.Context(), FirstUser)
		if err != nil || !u.System || len(u.Keys) != 1 {
			t.Fatalf("%+v, %v", u, err)
		}
		generated, err = users.GenerateKey(t.Context(), u.ID)
		if err != nil {
			t.Fatal(err)
		}
	})

	// A new password or a new access key replaces the former one. A generated key stays.
	start(func() {
		c.RootPassword = ""
		c.RootPasswordFile = file
	}, func(s *Server) {
		works(s, "root", "first-secret", false)
		works(s, "root", "second-secret", true)
	})
	start(func() { c.RootUser = "other" }, func(s *Server) {
		works(s, "root", "second-secret", false)
		works(s, "other", "second-secret", true)
		works(s, generated.AccessKey, generated.Secret, true)
	})

	// A restart does not enable a key that the operator has disabled. The first round finds the key
	// working and disables it. The second round finds it disabled and enables it.
	for _, disabled := range []bool{true, false} {
		start(func() {}, func(s *Server) {
			works(s, "other", "second-secret", disabled)
			users, err := daemon.OpenAccounts(s.env.FS, c, s.topology)
			if err != nil {
				t.Fatal(err)
			}
			id, err := users.FindKey(t.Context(), "other")
			if err != nil {
				t.Fatal(err)
			}
			if err := users.SetKeyDisabled(t.Context(), id, "other", disabled); err != nil {
				t.Fatal(err)
			}
		})
	}

	// The key stays when the settings are removed.
	start(func() {
		c.RootUser = ""
		c.RootPasswordFile = ""
	}, func(s *Server) {
		works(s, "other", "second-secret", true)
	})
}

// TestGuessableRootPassword checks that a password that looks like an unexpanded variable causes a
// warning, and that the log never shows the password.
func TestGuessableRootPassword(t *testing.T) {
	t.Parallel()
	for password, warns := range map[string]bool{"${ROOT_PASSWORD}": true, "$upersecret": false} {
		c, dir := smallStore(t)
		c.RootUser = "root"
		c.RootPassword = password
		var log strings.Builder
		s, err := Start(t.Context(), Options{Dir: dir, Config: &c, Log: slog.New(slog.NewTextHandler(&log, nil))})
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
		if text := log.String(); strings.Contains(text, "can guess") != warns || strings.Contains(text, password) {
			t.Errorf("%s: the log is\n%s", password, text)
		}
	}
}
