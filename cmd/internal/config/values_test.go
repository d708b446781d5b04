package config

import (
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/spf13/cobra"

	"ostor/daemon"
	"ostor/internal/fault"
	"ostor/internal/settings"
)

// load returns the settings of a command that has all flags, and what it logs.
func load(args ...string) (daemon.Config, string, error) {
	cmd := &cobra.Command{}
	read := Add(cmd, hostNames...)
	var log strings.Builder
	cmd.SetErr(&log)
	if err := cmd.ParseFlags(args); err != nil {
		return daemon.Config{}, "", err
	}
	c, err := read()
	return c, log.String(), err
}

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// expect loads the settings with args, and checks that the setting name has the value want. If want
// begins with "!", it expects an error instead, which must contain each part of want that follows a
// "!". what names the case in failures.
func expect(t *testing.T, what, name, want string, args ...string) {
	t.Helper()
	c, _, err := load(args...)
	if parts, refused := strings.CutPrefix(want, "!"); refused {
		for part := range strings.SplitSeq(parts, "!") {
			if !errors.Is(err, fault.Invalid) || !strings.Contains(err.Error(), part) ||
				// An error must not pass on the raw message of package strconv.
				strings.Contains(err.Error(), "strconv") {
				t.Errorf("%s: got %v, want an error with %q", what, err, part)
			}
		}
	} else if got := fieldOf(c, name); err != nil || got != want {
		t.Errorf("%s: got %q, %v; want %q", what, got, err, want)
	}
}

// fieldOf formats the field of a setting with package fmt, so that the test does not depend on how
// the table of settings spells values.
func fieldOf(c daemon.Config, name string) string {
	for field, value := range reflect.ValueOf(c).Fields() {
		if field.Tag.Get("mapstructure") == name {
			return fmt.Sprint(reflect.Indirect(value))
		}
	}
	return "there is no field for " + name
}

// TestValues checks that a text means the same in a flag, a variable and a file of each format.
func TestValues(t *testing.T) {
	t.Setenv("HOME", "/home/somebody")
	// In the field "want", a leading "!" means that an error is expected. The texts that the error
	// must contain follow, separated by "!".
	for _, tc := range []struct{ name, text, want string }{
		{"garbage-delay", "3600", "!has no unit; write 3600s"},
		{"garbage-delay", "0", "0s"},
		{"garbage-delay", "1.5", "!has no unit"},
		{"garbage-delay", "-1h", "!negative"},
		{"garbage-delay", "true", "!not a duration"},
		{"trash-for", "7d", "168h0m0s"},
		{"trash-for", "1M", "!months"},
		{"root-user", "012345", "012345"},
		{"root-user", "1e10", "1e10"},
		{"root-user", "true", "true"},
		{"audit-token", "0x1F", "0x1F"},
		{"region", "no", "no"},
		{"region", "2026-12-01", "2026-12-01"},
		{"volume", "0100000000000001", "0100000000000001"},
		{"service", "1000000000000e01", "1000000000000e01"},
		{"memory", "512", "512"},
		{"memory", "0512", "512"},
		{"memory", "2GiB", "2048"},
		{"memory", "2GB", "1907"},
		{"memory", "1.5", "!whole number of MiB"},
		{"memory", "-1", "!negative"},
		{"memory", "18446744073709551617", "!too large"},
		{"cache", "true", "!not a size"},
		{"scrub-rate", "16MiB/s", "16"},
		{"scrub-rate", "false", "0"},
		{"ns", "010", "10"},
		{"ns", "2.5", "!whole number"},
		{"over", "-1", "!negative"},
		{"access-log", "false", ""},
		{"access-log", "off", ""},
		{"access-log", "true", "!not a switch!access.log"},
		{"console", "false", daemon.NoConsole},
		{"metrics", "9100", "127.0.0.1:9100"},
		{"listen", "9000", "!only a port!127.0.0.1:9000"},
		{"listen", "http://127.0.0.1:9000", "!is a URL"},
		{"cluster-key", "false", "!not a switch"},
		{"backup-dir", "~/backups", "/home/somebody/backups"},
		{"backup-keep", "false", ""},
		{"backup-keep", "30d", "30d"},
		{"backup-keep", "0", "!write never"},
		{"backup-keep", "-30d", "!negative"},
		{"backup-keep", "30", "!with its unit"},
		{"audit-webhook", "logs.example.com/x", "!not a URL"},
		{"domain", "a.example, b.example,", "[a.example b.example]"},
		{"domain", "*.s3.example.com", `!wildcard!"s3.example.com"`},
		{"website-domain", "bücher.example", "!xn--"},
	} {
		t.Run(tc.name+"="+tc.text, func(t *testing.T) {
			// at returns the expected result. An error must also say where the value was set.
			at := func(location string) string {
				if strings.HasPrefix(tc.want, "!") {
					return tc.want + "!" + location
				}
				return tc.want
			}
			if settings.Get(tc.name).HasFlag() {
				expect(t, "flag", tc.name, at("--"+tc.name), "--"+tc.name+"="+tc.text)
			}

			// Try each file format, with and without quotes. A pair has a file's name and its text.
			files := [][2]string{{"c.env", settings.Capitals(tc.name) + "='" + tc.text + "'"}}
			for _, text := range []string{tc.text, strconv.Quote(tc.text)} {
				files = append(files, [2]string{"c.yaml", tc.name + ": " + text},
					[2]string{"c.toml", tc.name + " = " + text},
					[2]string{"c.json", `{"` + tc.name + `": ` + text + "}"})
			}
			for _, f := range files {
				_, err := parseFile(filepath.Ext(f[0]), []byte(f[1]))
				if err != nil && !strings.Contains(f[1], `"`+tc.text) {
					continue // In this format, the text is not valid without quotes.
				}
				file := writeFile(t, f[0], f[1])
				expect(t, f[1], tc.name, at(tc.name+" in "+file), "--config", file)
			}

			// Try the text as an environment variable, with a stray carriage return. If an error is
			// expected, check only those of its parts that come before the first part in quotes.
			t.Setenv(prefix+settings.Capitals(tc.name), tc.text+"\r")
			want, _, _ := strings.Cut(at(prefix+settings.Capitals(tc.name)), `!"`)
			expect(t, "variable", tc.name, want)
		})
	}
}

// TestFiles checks how the syntax of each file format is read, and how its mistakes are reported.
// name is the setting to look at. A want that begins with "!" lists the parts of an error.
func TestFiles(t *testing.T) {
	t.Parallel()
	// wide is a file in UTF-16 with a byte order mark, as Windows writes it.
	wide, _ := binary.Append(nil, binary.LittleEndian, utf16.Encode([]rune("\ufeffregion = 'eu'\r\n")))
	for _, tc := range []struct{ file, text, name, want string }{
		{"c.json", "\ufeff{\"region\": \"eu\"}", "region", "eu"},
		{"c.toml", string(wide), "region", "eu"},
		{"c.conf", "region: eu", "region", "eu"},
		{"c.conf", "region = 'eu'", "region", "eu"},
		{"c.YAML", "Region: eu", "region", "eu"},
		{"c", `{"region": "eu"}`, "region", "eu"},
		{"c.ini", "[ostor]\nregion=eu", "", "!name it .yaml"},
		{"c.env", "export OSTOR_LOG_JSON=on\r\n", "log-json", "true"},
		{"c.yaml", "log_json: yes", "log-json", "true"},
		{"c.yaml", "log-json: 2", "", "!true or false"},
		{"c.yaml", "scrub-rate:\nlisten: ~", "listen", "127.0.0.1:9000"},
		{"c.json", `{"scrub-rate": "", "region": null}`, "scrub-rate", "8"},
		{"c.json", `{"garbage-delay": 3600000000000}`, "garbage-delay", "1h0m0s"},
		{"c.json", `{"garbage-delay": 1000000000}`, "garbage-delay", "1s"},
		{"c.json", `{"garbage-delay": 2592000000}`, "", "!has no unit"},
		{"c.yaml", "tls-cert: &pem /a.pem\ntls-key: *pem", "tls-key", "/a.pem"},
		{"c.yaml", "<<: {region: eu}", "region", "eu"},
		{"c.yaml", "---\nregion: eu\n---\n# more\n", "region", "eu"},
		{"c.yaml", "region: eu\n---\ntrash-for: 30d", "", "!line 2!second YAML document"},
		{"c.yaml", "region: eu\nregion: us", "", "!line 2!region"},
		{"c.yaml", "region: eu\nREGION: us", "", "!line 2 is set again!line 1"},
		{"c.json", "{\"region\": \"eu\",\n\"region\": \"us\"}", "", "!line 2 is set again"},
		{"c.json", `{"region": "eu", "region": "eu"}`, "region", "eu"},
		{"c.toml", "ns = 1\nns = 2", "", "!line 2"},
		{"c.yaml", "listen: [a, b]", "", "!listen in!is a list"},
		{"c.toml", "domain = ['a.example', # one\n 'b.example']", "domain", "[a.example b.example]"},
		{"c.yaml", "default-buckets: [007, 1e3]", "default-buckets", "[007 1e3]"},
		{"c.yaml", "domain: [[a]]", "", "!not nested"},
		{"c.yaml", "log:\n  level: debug", "", "!not nested"},
		{"c.toml", "[ostor]\nregion = 'eu'", "", `!line 1: unknown key "ostor"`},
		{"c.yaml", "audit-token: !secret", "", "!in quotes"},
		{"c.yaml", "audit-token: &secret", "", "!in quotes"},
		{"c.yaml", "region:eu", "", "!space after the colon"},
		{"c.json", "{\n\"ns\": 1,\n}", "", "!line 3!comma"},
		{"c.json", "[]", "", "!JSON object"},
		{"c.toml", "\ntrash-for = 7d", "", "!line 2!quotes"},
		{"c.toml", "ns = 99999999999999999999", "", "!line 1"},
		{"c.yaml", "garbage-dealy: 1h", "", "!did you mean garbage-delay?"},
		{"c.yaml", "encryption: true", "", "!config set ostor.encryption.enabled="},
		{"c.yaml", "region\u00a0: eu", "region", "eu"},
		{"c.env", "OSTOR_LISTEN=", "listen", "127.0.0.1:9000"},
		{"c.yaml", "listen: ''", "listen", ""},
		{"c.toml", "ns = 1\nos =\u00a02", "", "!line 2 has a no-break space"},
		{"c.json", "", "", "!line 1"},
		{"c.yaml", "", "listen", "127.0.0.1:9000"},
	} {
		expect(t, tc.file+" with "+tc.text, tc.name, tc.want, "--config", writeFile(t, tc.file, tc.text))
	}
}

// TestSettingsOfOthers checks that a bad value for a server's setting does not stop a command that
// does not use the setting.
func TestSettingsOfOthers(t *testing.T) {
	t.Parallel()
	if _, err := parseArgs(t, "--config",
		writeFile(t, "c.yaml", "access-log: true\nwebsite-domain: '*.a'")); err != nil {
		t.Error(err)
	}
}

// TestWarnings checks the warnings about values that work but are probably mistakes. want has the
// level and a word of the warning, separated by ".*", or is empty for no warning.
func TestWarnings(t *testing.T) {
	for _, tc := range []struct{ variable, text, want string }{
		{"OSTOR_TRASH_FOR", "1m", "WARN.*minutes"},
		{"OSTOR_TRASH_FOR", "0", "WARN.*default"},
		{"OSTOR_BACKUP_KEEP", "6m", "WARN.*minutes"},
		{"OSTOR_GARBAGE_DELAY", "3600ns", "WARN.*too short"},
		{"OSTOR_ROOT_PASSWORD", `"hidden"`, "WARN.*quotes"},
		{"OSTOR_REGION", "eu", ""},
	} {
		t.Run(tc.variable, func(t *testing.T) {
			t.Setenv(tc.variable, tc.text)
			_, log, err := load()
			about := ""
			for line := range strings.Lines(log) {
				if strings.Contains(line, tc.variable) {
					about += line
				}
			}
			level, advice, _ := strings.Cut(tc.want, ".*")
			if err != nil || !strings.Contains(about, level) || !strings.Contains(about, advice) {
				t.Errorf("got %q, %v; want %q", log, err, tc.want)
			}
			if tc.want == "" && about != "" {
				t.Errorf("got %q, want no warning", about)
			}
			if strings.Contains(log, "hidden") {
				t.Errorf("the log shows the value: %q", log)
			}
		})
	}
}

// TestGatewaySwitches checks the settings with which one gateway refuses what the cluster allows.
func TestGatewaySwitches(t *testing.T) {
	// A nil pointer stands for the default, which is on.
	if c, _, err := load(); err != nil || c.SigV2 != nil || c.DefaultCORS != nil {
		t.Errorf("by default: %v, %v, %v", c.SigV2, c.DefaultCORS, err)
	}
	const off = "false"
	expect(t, "flag", "default-cors", off, "--default-cors=false")
	expect(t, "file", "sigv2", off, "--config", writeFile(t, "c.yaml", "sigv2: false"))
	expect(t, "empty text", "sigv2", off, "--config", writeFile(t, "c.yaml", "sigv2: ''"))
	t.Setenv("OSTOR_SIGV2", "enabled")
	expect(t, "variable", "sigv2", "true")
	t.Setenv("OSTOR_SIGV2", "false")
	expect(t, "variable", "sigv2", off)
}

// TestRootPassword checks that the password is the text that its author sees in an editor: without
// a byte order mark or a line end, and also if the file is in UTF-16.
func TestRootPassword(t *testing.T) {
	t.Setenv("OSTOR_ROOT_USER", "\ufeffroot\r")
	for _, tc := range []struct{ variable, file, want string }{
		{variable: "\ufeff with spaces \r", want: " with spaces "},
		{file: "\ufeffcorrect-horse\r\n", want: "correct-horse"},
		{file: "\xff\xfel\x00o\x00n\x00g\x00 \x00o\x00n\x00e\x00\r\x00\n\x00", want: "long one"},
		{file: "root\ncorrect-horse\n"}, // This file is refused, because it has two lines.
	} {
		t.Setenv("OSTOR_ROOT_PASSWORD", tc.variable)
		if tc.file != "" {
			t.Setenv("OSTOR_ROOT_PASSWORD_FILE", writeFile(t, "password", tc.file))
		}
		c, _, err := load()
		if err != nil {
			t.Fatal(err)
		}
		k, err := c.RootKey()
		if k.AccessKey != "root" {
			t.Errorf("%+q: got the access key %q, want root", tc, k.AccessKey)
		}
		if tc.want == "" {
			if err == nil || !strings.Contains(err.Error(), "several lines") {
				t.Errorf("%+q: got %v, want an error about several lines", tc, err)
			}
		} else if err != nil || k.Secret != tc.want {
			t.Errorf("%+q: got %q, %v", tc, k.Secret, err)
		}
	}
}

// FuzzFile checks that no file makes a parser panic.
func FuzzFile(f *testing.F) {
	for _, text := range []string{"a: &x [1, *x]", "null", `{"a": [{}]}`, "a.b = {c = [1]}\n[[d]]", "A=$B",
		"? [a]\n: b"} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		for _, extension := range []string{".yaml", ".json", ".toml", ".env"} {
			entries, _ := parseFile(extension, text)
			for _, e := range entries {
				if e.isList && e.text != "" {
					t.Errorf("%q is a list and a text", e.key)
				}
			}
		}
	})
}
