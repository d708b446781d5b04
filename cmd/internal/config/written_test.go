package config

import (
	"strings"
	"testing"
)

// TestPassphraseInFiles checks the value of a backup passphrase in each file format. If the parser
// may have misread it, the literal text of the line must be kept as another reading.
func TestPassphraseInFiles(t *testing.T) {
	t.Setenv("SECRET", "from outside")
	// If a case has "(clear)" in its field literal, the parser's value must be the only reading.
	const variable, key, clear = "OSTOR_BACKUP_PASSPHRASE=", "backup-passphrase: ", "(clear)"
	for _, tc := range []struct{ file, text, value, literal string }{
		{"c.env", variable + "two words\r\n", "two words", clear},
		{"c.env", variable + `'a#b $C \d"'`, `a#b $C \d"`, clear},
		{"c.env", "\ufeffexport " + variable + `"a#b\\ pa$$word"`, `a#b\ pa$$word`, clear},
		{"c.env", variable + "${SECRET}", "from outside", clear},
		{"c.env", variable + "a#b\n" + variable + "last", "last", clear},
		{"c.env", variable + " # fill this in", "", clear},
		{"c.env", variable + "winter#2026\r\nOSTOR_NS=1", "winter", "winter#2026"},
		{"c.env", variable + "winter #2026", "winter", "winter #2026"},
		{"c.env", variable + "Tr0ub$HORSE9", "Tr0ub", "Tr0ub$HORSE9"},
		{"c.env", variable + `"Tr0ub$1x"`, "Tr0ubx", "Tr0ub$1x"},
		{"c.env", variable + "a$SECRET", "afrom outside", "a$SECRET"},
		{"c.env", variable + "#winter", "", "#winter"},
		{"c.env", variable + "${MISSING}", "", "${MISSING}"},
		{"c.env", variable + `back\slash`, `back\slash`, `back\slash`},
		{"c.env", variable + `"back\slash"`, "backslash", `back\slash`},
		{"c.env", variable + `"a"b`, `"a"b`, `"a"b`},
		{"c.yaml", key + "a#b$C", "a#b$C", clear},
		{"c.yaml", key + "'a #b' # comment", "a #b", clear},
		{"c.yaml", key + "0x1F", "0x1F", clear},
		{"c.yaml", key + "007", "007", clear},
		{"c.yaml", key + "1e3", "1e3", clear},
		{"c.yaml", key + "True", "True", clear},
		{"c.yaml", key + "# fill this in", "", clear},
		{"c.yaml", "ns: 1\r\n" + key + "wïnter #2026\r\n", "wïnter", "wïnter #2026"},
		{"c.yaml", key + "#winter\nns: 1", "", "#winter"},
		{"c.yaml", key + "&more words", "words", "&more words"},
		{"c.yaml", key + "~", "", ""},
		{"c.toml", "backup-passphrase = 1_000", "1_000", clear},
		{"c.toml", "backup-passphrase = 'a #b' # comment", "a #b", clear},
		{"c.toml", "backup-passphrase = 2026#winter", "2026", "2026#winter"},
		{"c.json", `{"backup-passphrase": 1.50}`, "1.50", clear},
	} {
		c, _, err := load("--config", writeFile(t, tc.file, tc.text))
		literal := clear
		if c.UnclearPassphrase != nil {
			literal = c.UnclearPassphrase.Readings[0]
		}
		if err != nil || c.BackupPassphrase != tc.value || literal != tc.literal {
			t.Errorf("%q is %q, literally %q, %v; want %q and %q", tc.text, c.BackupPassphrase, literal, err, tc.value,
				tc.literal)
		}
	}
}

// TestCutValues checks that a value which the parser cuts at # or $ causes a warning, or is kept
// whole as the audit token is.
func TestCutValues(t *testing.T) {
	t.Setenv("SECRET", "outside")
	for _, tc := range []struct {
		file, text, name, want string
		warns                  bool
	}{
		{"c.env", "OSTOR_AUDIT_TOKEN=ab#cd$EF # comment", "audit-token", "ab#cd$EF", false},
		{"c.env", "OSTOR_AUDIT_TOKEN=#abcd", "audit-token", "#abcd", false},
		{"c.env", "OSTOR_AUDIT_TOKEN=abcd # comment", "audit-token", "abcd", false},
		{"c.env", "OSTOR_AUDIT_TOKEN=$SECRET", "audit-token", "outside", false},
		{"c.env", "OSTOR_AUDIT_TOKEN=$MISSING", "audit-token", "", true},
		{"c.yaml", "audit-token: #abcd", "audit-token", "#abcd", false},
		{"c.env", "OSTOR_ROOT_USER=admin#1", "root-user", "admin", true},
		{"c.env", "OSTOR_ROOT_PASSWORD=#abcd", "root-password", "", true},
		{"c.env", "OSTOR_ROOT_PASSWORD=$ABCD", "root-password", "", true},
		{"c.env", "OSTOR_AUDIT_WEBHOOK=https://h/ab$CD", "audit-webhook", "https://h/ab", true},
		{"c.env", "OSTOR_BACKUP_DIR=/b/${SECRET} # comment", "backup-dir", "/b/outside", false},
		{"c.env", "OSTOR_LISTEN=${MISSING}", "listen", "127.0.0.1:9000", false},
		{"c.yaml", "listen: #0.0.0.0:9000", "listen", "127.0.0.1:9000", false},
	} {
		c, log, err := load("--config", writeFile(t, tc.file, tc.text))
		if got := spell(&c, tc.name); err != nil || got != tc.want || strings.Contains(log, "is cut") != tc.warns {
			t.Errorf("%q is %q, %v; want %q\n%s", tc.text, got, err, tc.want, log)
		}
	}

	// The parser cuts this root password to "a". It is still refused, because a configuration file
	// must not contain the root password.
	expect(t, "a password", "", "!root-password-file", "--config", writeFile(t, "c.env", "OSTOR_ROOT_PASSWORD=a#b"))
}

// TestAsSystemdReads checks the rules of EnvironmentFile= for comments, quotes and backslashes.
func TestAsSystemdReads(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"a#b $C # d\nNEXT=1": "a#b $C # d",
		`a\b\\c`:             `ab\c`,
		` 'a\b' "c\d\"\$"`:   `a\bc\d"$`,
		`it's "so"`:          `it's "so"`,
		"a\\\nb":             "ab",
	} {
		if got := asSystemdReads(text); got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
}
