package settings

import (
	"errors"
	"strings"
	"testing"

	"ostor/internal/fault"
)

// TestRows checks that each row of the table is complete and consistent, and says what a new row
// lacks.
func TestRows(t *testing.T) {
	t.Parallel()
	for i, s := range sorted {
		mistake := func(text string) { t.Errorf("the row %s: %s", s.Name, text) }
		if i > 0 && sorted[i-1].Name == s.Name {
			mistake("its name is taken")
		}
		if s.Type == nil || s.Help == "" {
			mistake("it needs a Type and a Help")
			continue
		}
		preset := s.DefaultValue()
		if again, err := s.Parse(preset.Text); err != nil || again.Text != preset.Text || !s.Allows(preset) {
			mistake("its default is not allowed")
		}
		namesSomething := s.Type.Form == FormText && s.Type != Text && s.Type != Password
		if namesSomething && s.Example == "" {
			mistake("it names something, so it needs an Example")
		}
		staysOnHost := s.Scope == Host && s.NoFlag
		if s.Hide == HideValue && !staysOnHost {
			mistake("a secret needs the scope Host, and NoFlag")
		}
		isFileOrReceiver := s.Type == Path || s.Type == SidePath || s.Type == Webhook
		if isFileOrReceiver && s.Scope == Shared {
			// The management API, which needs only an access key, can change a setting with the
			// scope Shared.
			mistake("a key must not choose a file or a receiver for the hosts: use SharedByCommand")
		}
		if s.Scope == Cluster && !s.Reloads {
			mistake("the scope Cluster needs Reloads")
		}
		isBounded := s.Type.Form == FormSwitch || s.Range != Range{}
		if s.Scope == Cluster && !isBounded {
			mistake("the scope Cluster needs a switch, or a number with a Range")
		}
		isUsedByChildren := s.UsedBy&(S3GW|NS|OS) != 0
		isUsedByAgent := s.UsedBy&Agentd != 0
		if s.IsShared() && isUsedByChildren && !isUsedByAgent {
			mistake("a cluster would ignore it, because only what Agentd uses reaches its children")
		}
		for _, other := range []string{s.Needs, s.SecretFor, s.EqualIf} {
			if other != "" && Find(other) == nil {
				mistake("it refers to a setting that does not exist")
			}
		}
	}
}

// TestStored checks which values a cluster accepts for all its hosts, and in which form it stores
// them. If want begins with "!", the value must be refused, and the rest of want is a part of the
// error.
func TestStored(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct{ name, text, want string }{
		{"profile", " fast\r\n", "fast"},
		{"profile", "quick", "!want auto, test, fast, default or safe"},
		{"profile", "", "!unset"},
		{"cache", "1GiB", "1024MiB"},
		{"cache", "0", "!want 1 to 1048576 MiB"},
		{"hold-for", "90s", "1m30s"},
		{"hold-for", "1h", "!want 0 to 10m"},
		{"hold-for", "50", "!no unit"},
		{"backup-every", "off", "0s"},
		{"backup-every", "1ms", "!want 1s or more"},
		{"backup-keep", "never", "off"},
		{"backup-keep", "0", "!write never"},
		{"log-json", "yes", "true"},
		{"domain", "a.example, b.example,", "a.example,b.example"},
		{"domain", "*.example", "!wildcard"},
		{"domain", strings.Repeat("a.example,", 500), "!want at most 4096"},
		{"region", "a\nb", "!line break"},
		{"region", "a\x00b", "!cannot be printed"},

		// Addresses must work on every host.
		{"metrics", "09110", "9110"},
		{"metrics", ":9110", ":9110"},
		{"metrics", "127.0.0.1:9110", "127.0.0.1:9110"},
		{"metrics", "[::]:9110", "[::]:9110"},
		{"metrics", "none", "off"},
		{"metrics", "10.0.0.1:9110", "!write only the port, 9110"},
		{"metrics", "host1:9110", "!address of one host"},
		{"metrics", "unix:/run/ostor/metrics", "!no port"},
		{"metrics", "99999", "!no port"},
		{"metrics", "443", "!from 1024 on"},

		// Paths must be absolute. Secrets are refused ("hush" stands for a secret), and so are
		// settings that each host must set itself.
		{"backup-dir", "/backup/ostor", "/backup/ostor"},
		{"backup-dir", "s3://backups/ostor", "s3://backups/ostor"},
		{"backup-dir", "backups", "!whole path"},
		{"backup-dir", "~/backups", "!whole path"},
		{"backup-dir", "off", "!whole path"},
		{"backup-dir", "s3://key:hush@backups", "!secrets stay on each host"},
		{"audit-webhook", "https://logs.example/?token=hush", "!secrets stay on each host"},
		{"backup-key-file", "hush", "!whole path"},
		{"access-log", "-", "-"},
		{"backup-passphrase", "hush", "!a secret stays on each host"},
		{"local-dir", "/var/lib/ostor", "!each host has its own"},
		{"listen", "9000", "!each host has its own"},

		// Settings with the scope Cluster are stored as plain numbers.
		{"ostor.sigv2.enabled", "off", "0"},
		{"OS.max_size", "2TB", "2000"},
		{"ostor.usage.days", "36h", "!want a whole number from 1 to 3660 days"},
	} {
		got, err := Get(tc.name).Stored(tc.text)
		part, refused := strings.CutPrefix(tc.want, "!")
		switch {
		case !refused:
			if err != nil || got != tc.want {
				t.Errorf("%s=%.40q: got %q, %v; want %q", tc.name, tc.text, got, err, tc.want)
			}
		case !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), part):
			t.Errorf("%s=%.40q: got %q, %v; want an error with %q", tc.name, tc.text, got, err, part)
		case strings.Contains(err.Error(), "hush"):
			t.Errorf("%s: the error shows the secret: %v", tc.name, err)
		}
	}
}
