package apply

import (
	"encoding/json"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// read writes text to the file f, in a directory that also has some secrets and policies, and reads
// that file.
func read(t *testing.T, text string) (*File, error) {
	t.Helper()
	dir := t.TempDir()
	// The files "s" and "windows" have the same secret, the latter in UTF-16. The file "id" has an
	// access key. The others are mistakes that the tests refer to by name.
	for name, content := range map[string]string{"f": text, "s": "hush-hush", "id": "web\n", "empty": "\n",
		"windows": "\xff\xfeh\x00u\x00s\x00h\x00-\x00h\x00u\x00s\x00h\x00\r\x00\n\x00", "short": "hush",
		"template": "${hush_hush}\n", "policy.json": `{"Statement": {"Effect": "Allow", "Action": "s3:*",` + "\n" +
			`"Resource": "arn:aws:s3:::${APP_UNSET}"}}`,
		"two": "hush-hush\nhush-hush", "bad.json": "{\"Statement\":\n{\"Effect\":\"Alow\"}}"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Read(filepath.Join(dir, "f"), nil)
}

// TestSpellings checks that many ways to write the same declarations give the same result.
func TestSpellings(t *testing.T) {
	t.Parallel()
	const want = `[{"users":[{"name":"007","read":["box"],"policy":{"Version":"2012-10-17","Statement":` +
		`{"Effect":"Deny","Action":"*","Resource":"*","Condition":{"Bool":{"aws:SecureTransport":"false"}}}},` +
		`"keys":[{"name":"web","secretKey":"hush-hush"}]}]}]`
	const policy = `{"Version": "2012-10-17", "Statement": {"Effect": "Deny", "Action": "*", "Resource": "*", ` +
		`"Condition": {"Bool": {"aws:SecureTransport": "false"}}}}`
	plain := "users:\n- name: 007\n  read: [box]\n  policy: " + policy + "\n  keys: [{accessKey: web, secretFile: s}]\n"
	// with returns the plain text after replacing pairs of old and new strings.
	with := func(pairs ...string) string { return strings.NewReplacer(pairs...).Replace(plain) }
	// The spellings are: plain; with document markers; as Windows writes text; one value in place
	// of a list; the access key in a file; the policy as a string; without double quotes; with a
	// merge key; with an alias; and all in JSON.
	for _, text := range []string{
		plain, "---\n" + plain + "---\n", "\ufeff" + with("\n", "\r\n", "File: s", "File: windows"),
		with("[box]", "box"), with("accessKey: web", "accessKeyFile: id"), with("policy: ", "policy: |\n    "),
		with(`"*"`, `'*'`, `"`, ""), with("read: [box]", "<<: {name: other, read: [box]}"),
		with(`"Action": "*"`, `Action: &all "*"`, `"Resource": "*"`, "Resource: *all"),
		"{\n\t\"users\":[{\"name\":\"007\",\"read\":[\"box\"],\n\t\t\"policy\":" + policy +
			`,"keys":[{"accessKey":"web","secretFile":".\/s"}]}]}`,
	} {
		f, err := read(t, text)
		if err != nil {
			t.Errorf("%s\n%v", text, err)
			continue
		}
		got, err := json.Marshal(f.accounts)
		// The line numbers depend on the spelling, so remove them.
		got = regexp.MustCompile(`"line":\d+,`).ReplaceAll(got, nil)
		if string(got) != want {
			t.Errorf("%s\ngot %s, %v", text, got, err)
		}
	}
}

// TestMistakes checks that each kind of mistake is refused with its line and a helpful message.
func TestMistakes(t *testing.T) {
	t.Parallel()
	const user, key = "users:\n- name: a\n", "ownerKeys:\n- accessKey: abc\n"
	// Each case has the text of a file, and a pattern for its error.
	for _, tc := range [][2]string{
		{"", "it declares nothing"},
		{"users: []", "it declares nothing"},
		{"hush-hush", "line 1: want fields"},
		{"\nbucket: [box]\nuser: []", `line 2: unknown field "bucket".*\n.*line 3: unknown field "user"`},
		{"buckets: [box]\nbuckets: [other]", "line 2: .*twice, also in line 1"},
		{"buckets: [box]\n---\nbuckets: [other]", "line 2: a second"},
		{"buckets:\n\t- box", "line 2: .*indent with spaces"},
		{"buckets: [box]\n# caf\xe9", "line 2 is not UTF-8"},
		{"```yaml\nbuckets: [box]\n```", "line 1 is neither"},
		{"users:\n- name:\u00a0a\n  read: box", "line 2 has a no-break space"},
		{"buckets: &a [*a]", ".*contains itself"},
		{"buckets: [Box]", "line 1: .*no name for a bucket"},
		{"buckets: [{name: box, delete: true}]", `line 1: unknown field "delete"`},
		{"buckets: [{name: box, quota: 10}]", "line 1: .*has no unit"},
		{"buckets: [box]\ncustomers: [{email: a@b.c, buckets: [box]}]", "line 2: .*also in line 1"},
		{"customers:\n- email: a@b.c\n- email: A@b.c", "line 3: .*also in line 2"},
		{"customers:\n- buckets: [box]", "line 2: a customer needs an email"},
		{"customers:\n- email: Admin@ostor.local", "line 2: .*no customer"},
		{"policies: [{name: p}]", "line 1: .*needs policy"},
		{user + "- name: A", "line 3: .*also in line 2"},
		{user + "  policies:", "line 3: the list is missing"},
		{user + "  delete:", "line 3: the value is missing"},
		{user + "  groups: [g, G]", "line 2: .*twice"},
		{user + "  read: [box/*]", "line 2: .*need a policy"},
		{user + "keys: []", `line 3: unknown field "keys"`},
		{user + "  keys:\n  - accessKey: abc\n  delete: true", "line 2: .*delete: true is for the whole user"},
		{user + "  policy: readwrite", "line 3: .*names belong in policies"},
		{user + "  policy:\n    Statement:\n    - Action: '*'\n\n      Effect: Alow", `line 7: Statement\[0\].Effect`},
		{user + "  policy: |\n    {\"Statement\":\n    {\"Effect\":\"Alow\"}}", "line 5: Statement.*Effect"},
		{user + "  policyFile: bad.json", "line 3: .*bad.json: line 2: Statement.*Effect"},
		{user + "  policyFile: s", "line 3: .*s: line 1"},
		{key, "line 2: .*name a secretFile"},
		{key + "  secretKey: hush-hush", "line 3: secretKey takes only a variable.*secretFile"},
		{key + "  secret: hush-hush", "line 3: unknown field.*secretFile"},
		{"ownerKeys: [{secret:hush-hush}]", "line 1: write a space"},
		{"ownerKeys: [{accessKeyFile: s, secretFile: s}]", "line 1: .*must differ"},
		{key + "  accessKeyFile: id", "line 2: .*not both"},
		{key + "  secretFile: none", "line 3: .*no such file"},
		{key + "  secretFile: empty", "line 3: .*is empty"},
		{key + "  secretFile: two", "line 3: .*several lines"},
		{key + "  secretFile: short", "line 2: .*8 to 128"},
		{key + "  secretFile: s\n  iam: true", "line 2: .*remove iam"},
		{key + "  expires: 30d", "line 3: .*not a time"},
		{key + "  secretFile: s\n" + user + "  keys: [{accessKey: abc, secretFile: s}]", "line 6: .*also in line 2"},
	} {
		checkMistake(t, tc[0], tc[1])
	}
}

// TestVariables checks that ${NAME} is replaced from the environment, and that unset variables and
// the placeholders of other tools are refused.
func TestVariables(t *testing.T) {
	for name, value := range map[string]string{"APP": "web", "APP_SECRET": "hush-${A}\r\n", "APP_FILE": "s",
		"APP_EMPTY": " ", "APP_LINES": "hush\nhush", "APP_AGAIN": "$(hush_hush)", "APP_QUOTE": `a"b`} {
		t.Setenv(name, value)
	}

	// Variables are expanded in names, policies and secrets. The variables of IAM policies, and a
	// ${A} inside the value of an environment variable, stay as they are.
	f, err := read(t, `users:
- name: ${APP}
  read: ["box/${APP}-1"]
  policy: {Version: 2012-10-17, Statement: {Effect: Allow, Action: "s3:GetObject",
    Resource: "arn:aws:s3:::${APP}/${aws:username}/${$}{APP}${APP_QUOTE}"}}
  keys:
  - accessKey: ${APP}
    secretKey: ${APP_SECRET}
  - {accessKey: a$b, secretFile: "${APP_FILE}"}
  - {accessKeyFile: template, delete: true}`)
	if err != nil {
		t.Fatal(err)
	}
	const want = `[{"users":[{"name":"web","read":["box/web-1"],"policy":{"Version":"2012-10-17","Statement":` +
		`{"Effect":"Allow","Action":"s3:GetObject","Resource":"arn:aws:s3:::web/${aws:username}/${$}{APP}a\"b"}},` +
		`"keys":[{"name":"web","secretKey":"hush-${A}"},{"name":"a$b","secretKey":"hush-hush"},` +
		`{"name":"${hush_hush}","delete":true}]}]}]`
	got, err := json.Marshal(f.accounts)
	// Remove the line numbers, which this test does not compare.
	got = regexp.MustCompile(`"line":\d+,`).ReplaceAll(got, nil)
	if string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}

	// A dollar sign in the middle of a name is no placeholder.
	if _, err := read(t, "customers:\n- email: a$BC@x.y\n  ownerKeys:\n  - accessKey: ab$CD1\n"+
		"    secretFile: s"); err != nil {
		t.Errorf("a $ amid a name: %v", err)
	}

	// Each mistake has the text of a file, and a pattern for its error.
	const user, key = "users:\n- name: a\n", "ownerKeys:\n- accessKey: abc\n"
	mistakes := [][2]string{
		{key + "  secretKey: ${APP_UNSET}", "line 3: the variable APP_UNSET is not set"},
		{key + "  secretKey: ${APP_EMPTY}", "line 3: the variable APP_EMPTY is not set, or is empty"},
		{key + "  secretKey: ${APP_LINES}", "line 3: .*several lines"},
		{key + "  secretKey: ${APP_UNSET:-hush-hush}", "line 3: .*no default"},
		{key + "  secretKey: hush-${APP}", "line 3: .*only a variable"},
		{key + "  secretKey: $APP_SECRET", "line 3: .*only a variable"},
		{key + "  secretKey: ${APP_AGAIN}", "line 2: .*everybody can guess"},
		{key + "  secretFile: template", "line 2: .*everybody can guess"},
		{key + "  secretFile: ${APP_SECRET}", `line 3: open .*/\$\{APP_SECRET\}: no such file`},
		{key + "  secretFile: s\n  secretKey: ${APP_SECRET}", "line 2: .*not both"},
		{"ownerKeys:\n- {accessKey: ${APP}, secretFile: s}", "line 2: .*with a variable in quotes"},
		{"buckets:\n- ${APP_UNSET}", "line 2: the variable APP_UNSET"},
		{user + "  read: box/${aws:username}", "line 2: .*need a policy"},
		{user + "  read: box/{{ app }}", "line 3: nothing has filled in"},
		{user + "  policy:\n    Statement:\n      Resource: ${APP_UNSET}", "line 5: the variable APP_UNSET"},
		{user + "  policyFile: policy.json", "line 3: .*policy.json: line 2: the variable APP_UNSET"},
	}
	// The placeholders of other tools are refused as access keys.
	for _, text := range []string{"$APP", "$app", "key-$APP_KEY", "${APP", "${APP:-x}", "${APP-x}", "${env:APP}",
		"$(APP)", "${{APP}}", "{{app}}", "%APP%", "$env:APP", "<access-key>"} {
		mistakes = append(mistakes, [2]string{"ownerKeys:\n- secretFile: s\n  accessKey: '" + text + "'",
			"line 3: (nothing has filled in|a variable has no default)"})
	}
	for _, tc := range mistakes {
		checkMistake(t, tc[0], tc[1])
	}
}

// checkMistake checks that a text is refused with an error that matches want. The error must not
// contain "hush", which is a part of every secret in these tests.
func checkMistake(t *testing.T, text, want string) {
	t.Helper()
	_, err := read(t, text)
	// The function read names the file "f", and each mistake follows the file's path.
	if err == nil || !regexp.MustCompile("/f: "+want).MatchString(err.Error()) ||
		strings.Contains(err.Error(), "hush") {
		t.Errorf("%s\ngot %v, want %s", text, err, want)
	}
}
