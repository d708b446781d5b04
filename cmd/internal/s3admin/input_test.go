package s3admin

import (
	"bytes"
	"encoding/json"
	"encoding/xml"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"ostor/gateway/admin"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// outcome is a command with its expected result. If fail is empty, the command must succeed and
// print out. Otherwise its error must contain fail.
type outcome struct {
	args      []string
	out, fail string
}

// check runs the command with run, and fails the test unless it has the expected result.
func (o outcome) check(t *testing.T, run func(args ...string) (string, error)) {
	t.Helper()
	out, err := run(o.args...)
	asExpected := err == nil && strings.Contains(out, o.out)
	if o.fail != "" {
		asExpected = err != nil && strings.Contains(err.Error(), o.fail)
	}
	if !asExpected {
		t.Errorf("%q printed %q, %v; want %q", o.args, out, err, o.out+o.fail)
	}
}

// fileWith returns the path of a new temporary file that contains text.
func fileWith(t *testing.T, text string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "input")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// TestTypedValues checks how the commands read numbers, units, policies and addresses as people
// type them, and that their errors say what is wrong.
func TestTypedValues(t *testing.T) {
	t.Parallel()
	v := newVolume()
	quota := func(args ...string) []string { return append([]string{"set-quotas", "-o", "user"}, args...) }
	limit := func(kind, value string) []string {
		return []string{"set-limits", "-o", "user", "-t", kind, "-L", value}
	}
	policy := func(text string) []string {
		return []string{"set-policy", "-g", "g", "--json", "-f", fileWith(t, text)}
	}
	// head is the start of a policy with Windows line ends. What follows it is in line 6.
	const head = "{\r\n\"Statement\": [{\r\n\"Effect\": \"Allow\",\r\n\"Resource\": \"*\",\r\n\r\n"
	for _, o := range []outcome{
		{args: quota("--objects", "0100"), out: "objects: '100'\n"},
		{args: quota("-s", "010"), out: "size: '10'\n"},
		{args: quota("-s", "10 GiB"), out: "size: '10.73741824'\n"},
		{args: quota("-s", "1.5T"), out: "size: '1500'\n"},
		{args: quota("-s", "1e-12"), fail: "--size: \"1e-12\" is too small"},
		{args: quota("-s", "NaN"), fail: "--size"},
		{args: quota("-s", "1e30"), fail: "too large"},
		{args: quota("--objects", "-1"), fail: "--objects"},
		{args: limit("bandwidth", "out=0.5"), out: "out=0.5kbs/s\n"},
		{args: limit("bandwidth", "in=1.5MB/s"), out: "in=1500kbs/s\n"},
		{args: limit("bandwidth", "out=2kbs/s"), out: "out=2kbs/s\n"},
		{args: limit("bandwidth", "out=0.0001"), fail: "too small"},
		{args: limit("bandwidth", "out=100Mb/s"), fail: "may mean bits"},
		{args: limit("bandwidth", "out=0,5"), fail: "A comma separates"},
		{args: limit("ops", "get=0.001"), out: "get=0.001ops/s\nops:put=0.00ops/s\n"},
		{args: policy("\ufeff" + head + `"Action": "s3:GetObject"}]}`), out: "s3:GetObject"},
		{args: policy(head + `"Action": "s3:GetObject",}]}`), fail: "comma after the last item, at line 6, column 25"},
		{args: policy(head + `"Action": "s3:GetObjet"}]}`), fail: "line 6, column 11"},
		{args: policy("null"), fail: "rm-policy"},
		{args: []string{"create-user", "-e", "\ufeffÉmile@x.com"}, out: "UserEmail:Émile@x.com\n"},
		{args: []string{"create-user", "-e", "émile@x.com"}, fail: "already"},
		{args: []string{"gen-access-key", "-e", "émile@x.com", "--expires", "30"}, fail: "--expires"},
		{args: []string{"gen-access-key", "-e", "émile@x.com", "--expires", "30d"}, out: "Generate"},
		{args: []string{"query-user-info", "-e", "émile@x.com"}, out: "expires="},
		{args: []string{"add-trust", "-e", "émile@x.com", "--issuer", "https://a.example", "--audience", "a",
			"--claim", "sub=a", "--claim", "sub=b"}, fail: "twice"},
	} {
		o.check(t, func(args ...string) (string, error) { return v.run(t, args...) })
	}
}

// TestSecretsWithByteOrderMarks checks that secrets are read correctly with the byte order marks
// and the encodings with which Notepad and PowerShell save them.
func TestSecretsWithByteOrderMarks(t *testing.T) {
	t.Parallel()
	// The first text is in UTF-8, and the second in UTF-16.
	for _, text := range []string{"\ufeffsecret\r\n", "\xff\xfes\x00e\x00c\x00r\x00e\x00t\x00\r\x00\n\x00"} {
		s := &subcommand{Command: rootCommand(nil)}
		s.SetIn(strings.NewReader(text))
		if got, err := readSecret(s); got != "secret" || err != nil {
			t.Errorf("%q is the secret key %q, %v", text, got, err)
		}
		got, err := readInput(nil, fileWith(t, text), parse.SecretLimit)
		if string(got) != "secret\r\n" || err != nil {
			t.Errorf("the file %q has %q, %v", text, got, err)
		}
	}
}

// TestOtherServers runs commands against a server that is hostile, or is not ostor. Control
// characters in its replies must be escaped, and a foreign reply must give a clear error.
func TestOtherServers(t *testing.T) {
	const evil = "\x1b[31m\nforged\u009b\u202e"
	var status int
	var reply string
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		io.WriteString(w, reply)
	}))
	defer other.Close()
	t.Setenv("AWS_ACCESS_KEY_ID", "key")
	t.Setenv("AWS_SECRET_ACCESS_KEY", "secret")
	run := func(args ...string) (string, error) {
		return new(server).run(append(args, "--endpoint-url", other.URL)...)
	}
	text := func(v any) string {
		b, _ := json.Marshal(v)
		return string(b)
	}
	user := admin.User{ID: evil, Email: evil, Groups: []string{evil}, Keys: []admin.Key{{AccessKey: evil}},
		Accounts: []admin.Account{{Name: evil}}}
	escaped := escape.Line(evil)
	for _, c := range []struct {
		status              int
		reply, args, result string
	}{
		{200, text(admin.Explanation{Reason: evil}), "explain --user anonymous --action s3:GetObject", escaped},
		{200, text(user), "query-user-info -i 1", escaped},
		{200, text(user), "list-user-accounts -i 1", escaped},
		{200, text(admin.UserPage{Users: []admin.User{user}}), "query-users", escaped},
		{200, text(admin.BucketPage{Buckets: []admin.Bucket{{Name: evil}}}), "list-all-buckets", escaped},
		{200, text(admin.TargetList{Targets: []admin.Target{{URL: evil}}}), "list-targets", escaped},
		{400, text(map[string]string{"detail": evil}), "list-groups", escaped},
		{200, "<!doctype html>", "list-all-buckets", "this is no S3 endpoint"},
		{200, "", "disable-user -i 1", "this is no S3 endpoint"},
		{404, "not found", "list-all-buckets", "this is no S3 endpoint"},
	} {
		status = c.status
		reply = c.reply
		out, err := run(strings.Fields(c.args)...)
		if err != nil {
			out += err.Error()
		}
		if !strings.Contains(out, c.result) || strings.Contains(out, "\nforged") || escape.Text(out) != out {
			t.Errorf("%s printed %q, want %q", c.args, out, c.result)
		}
	}
}

// TestXMLKeepsHiddenCharacters checks that an invisible character does not appear in the XML output
// as it is, but that a parser still reads it.
func TestXMLKeepsHiddenCharacters(t *testing.T) {
	t.Parallel()
	const email = "a\u202eb@x.com"
	var out bytes.Buffer
	const showSecrets = false
	err := writeUsersXML(&out, showSecrets, func(f func([]admin.User) error) error {
		return f([]admin.User{{Email: email}})
	})
	var got struct {
		Email string `xml:"Users>User>Email"`
	}
	if err != nil || xml.Unmarshal(out.Bytes(), &got) != nil || got.Email != email ||
		strings.Contains(out.String(), email) {
		t.Errorf("%q, %v", out.String(), err)
	}
}
