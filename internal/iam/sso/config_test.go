package sso

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"
)

const sample = `issuer: https://login.example.com/
client-id: 012345
console-url: https://Console.example.com:443/ostor/
rules:
  - when: {groups: [0123, no]}
    account: it@example.com
    policies: readers
`

func load(t *testing.T, content string) (*Config, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "sign-on.yaml")
	if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return Load(file)
}

// TestLoad checks that the sample gives the same configuration in various spellings, and with the
// marks that editors and web pages add.
func TestLoad(t *testing.T) {
	t.Parallel()
	want := &Config{Name: "your company account", Issuer: "https://login.example.com", ClientID: "012345",
		ConsoleURL: "https://console.example.com/ostor", Scopes: []string{"openid", "profile", "email"},
		NameClaim: "preferred_username", SessionTime: 12 * time.Hour,
		Rules: []Rule{{When: map[string][]string{"groups": {"0123", "no"}}, Account: "it@example.com",
			Grant: Grant{Policies: []string{"readers"}}}}}
	// The variants are: a byte order mark with CRLF, defaults that are written out, YAML's document
	// markers, other spellings of fields and lists, URLs with a well-known path at their end, and
	// no-break spaces.
	for _, content := range []string{sample, "\ufeff" + strings.ReplaceAll(sample, "\n", "\r\n"),
		sample + "session-time: 12h\n",
		"---\n" + sample + "---\n", sample + "Create_Users: off\nscopes: openid, profile email\n",
		strings.Replace(sample, "com/", "com/.well-known/openid-configuration", 1),
		strings.Replace(sample, "ostor/", "ostor/callback", 1), strings.ReplaceAll(sample, " ", "\u00a0"),
	} {
		if got, err := load(t, content); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v", content, got, err)
		}
	}
}

// TestMistakes replaces one text in the sample at a time, and checks the error. No error may quote
// the secret hunter2.
func TestMistakes(t *testing.T) {
	t.Parallel()
	const when = "{groups: [0123, no]}"
	// An empty "from" inserts the text at the beginning of the file.
	for _, c := range []struct{ from, to, want string }{
		{sample, "# nothing", "is empty"},
		{"https://login", "http://login", "line 1: the issuer must be an https URL"},
		{"https://Console", "Console", "line 3: console-url must be"},
		{"client-id: 012345", "", "client-id is missing"},
		{"012345", "“ostor”", "curly quotes"},
		{"rules:", "---\nrules:", "second YAML document"},
		{"", "```yaml\n", "line 1 is neither"},
		{"when", "if", `line 5: unknown field "if"`},
		{when, "[groups, a]", "when needs claims"},
		{when, "{groups: null}", "has no value"},
		{when, "{groups: ''}", "value is missing"},
		{when, "{groups: {not: a}}", "want one value"},
		{"com/", "com/?a", "the issuer must be"},
		{"com/", "com/%", "the issuer must be"},
		{"https://Console", "ftp://Console", "console-url must be"},
		{"https://Console", "https://a@Console", "console-url must be"},
		{"ostor/", "ostor/?a", "console-url must be"},
		{"", "session-time: 4m\n", "want 5m to 36h"},
		{when, "{}", "when needs claims"},
		{when, "{groups: []}", "has no value"},
		{when, "{groups: }", "has no value"},
		{when, "{groups: !not guests}", "begins with !"},
		{when, "{groups: a, groups: b}", "twice"},
		{when, "{email: *@example.com}", "in quotes"},
		{when, "{email: a@example.com}\n    member: a", "must name one person"},
		{when, "{sub: 'a*'}\n    member: a", "must name one person"},
		{"", "client-id: b\n", "twice"},
		{"", "Client_ID: b\n", "line 3: client-id is there twice"},
		{"", "session-time: 2d\n", "want 5m to 36h"},
		{"", "client-secret: hunter2\n", "client-secret-file"},
		{"", "client-secret-file: missing\n", "no such file"},
		{"", "ca-file: sign-on.yaml\n", "has no certificate"},
	} {
		_, err := load(t, strings.Replace(sample, c.from, c.to, 1))
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got %v, want %q", c.to, err, c.want)
		}
	}
}
