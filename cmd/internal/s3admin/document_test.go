package s3admin

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/internal/testkit/longtest"
)

var rewrite = flag.Bool("rewrite", false,
	"update the output in docs/reference/management.md and testdata/transcript.md")

// TestDocument runs the examples in the manual and in a transcript of the whole interface, and
// checks that they print what these documents show.
func TestDocument(t *testing.T) {
	longtest.Only(t, "waits for the end of periods")
	for _, file := range []string{"../../../docs/reference/management.md", "testdata/transcript.md"} {
		t.Run(filepath.Base(file), func(t *testing.T) { play(t, file) })
	}
}

// TestDeclaredAccounts applies the file customers.yaml of docs/reference/management.md.
func TestDeclaredAccounts(t *testing.T) {
	page, err := os.ReadFile("../../../docs/reference/management.md")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "customers.yaml")
	// The pattern matches the indented block of the page that begins with "customers:".
	if err := os.WriteFile(file, regexp.MustCompile(`    customers:(.*\n    )+.*`).Find(page), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("ROOT_SECRET", "secret-of-the-root-user")
	t.Setenv("WEB_SECRET", "secret-of-web")
	s := startServer(t)
	// Each step has a command line, and a part of its expected output.
	for _, step := range [][2]string{
		{"apply -f " + file, "5 created"},
		{"query-user-info -e customer@example.com", "secret-of-the-root-user"},
	} {
		out, err := s.run(append(strings.Fields(step[0]), "--mount", s.dir, "--run-dir", s.runDir)...)
		if err != nil || !strings.Contains(out, step[1]) {
			t.Fatalf("%s: got %q, %v, want %q", step[0], out, err, step[1])
		}
	}
}

// asAdmin rewrites each command in the documents as a command of ostor admin. It drops DIR, because
// play adds the flags for the store.
var asAdmin = strings.NewReplacer("$ ostor-s3-admin ", "$ ostor admin ",
	"$ ostor apply DIR ", "$ ostor admin apply -f ")

// play runs the commands and requests in the code blocks of a file on a new server, in their order,
// and compares their output with the file. The first line of a block is a command after "$ ", or an
// HTTP request. The rest is its output. With -rewrite, play updates the file instead of failing.
func play(t *testing.T, file string) {
	name, err := filepath.Abs(file)
	if err != nil {
		t.Fatal(err)
	}
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}

	// Create the files that the examples use. Two of them are taken from the document itself.
	export, err := os.ReadFile(minioExport(t, "2022"))
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir(t.TempDir())
	for name, content := range map[string][]byte{
		"myminio-iam-info.zip": export,
		"readers.json":         regexp.MustCompile(`\{"Statement":.*`).Find(b),
		"store.yaml":           regexp.MustCompile(`    buckets:(.*\n    )+.*`).Find(b),
		"web.secret":           []byte("a secret key\n"),
	} {
		if err := os.WriteFile(name, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// If a period of usage is about to end, wait, so that all traffic of the test falls into one
	// period.
	if left := time.Until(time.Now().Truncate(30 * time.Minute).Add(30 * time.Minute)); left < time.Minute {
		time.Sleep(left + time.Second)
	}
	s := startServer(t)
	s.useProfile(t)
	s.store(t, "bucket1", "bucket2")
	// Give the keys that exist from the start their example values first.
	e := examples{}
	e.replace(strings.Join([]string{s.AccessKey, s.SecretKey, s.admin.AccessKeyID, s.admin.SecretAccessKey}, " "))
	s.recordUsage(t)

	// Run each code block, and build the document as it would be with the output of this run.
	const maxLines = 40
	// renamed maps each id in the document to the id that this run shows in its place.
	renamed := map[string]string{}
	document := string(b)
	played := regexp.MustCompile("(?s)```\n(.*?)```").ReplaceAllStringFunc(document, func(block string) string {
		line, oldOutput, _ := strings.Cut(strings.TrimPrefix(block, "```\n"), "\n")
		line = variables.ReplaceAllStringFunc(line, func(v string) string { return cmp.Or(renamed[v], v) })
		var out string
		command, isCommand := strings.CutPrefix(asAdmin.Replace(line), "$ ostor admin ")
		if isCommand {
			out, err = s.run(append(strings.Fields(e.real(command)), "--mount", s.dir, "--run-dir", s.runDir)...)
			if err != nil {
				out += "Error: " + err.Error() + "\n"
			}
		} else {
			out = s.request(t, e.real(line))
		}
		out = readable(e.replace(out), strings.HasPrefix(command, "query-users"))
		if lines := strings.SplitAfter(out, "\n"); len(lines) > maxLines {
			out = strings.Join(lines[:maxLines-1], "") + "...\n"
		}
		// Match the ids of the old and the new output by position, for the commands of later
		// blocks.
		oldIDs := variables.FindAllString(oldOutput, -1)
		newIDs := variables.FindAllString(out, -1)
		for i := range min(len(oldIDs), len(newIDs)) {
			renamed[oldIDs[i]] = newIDs[i]
		}
		return "```\n" + line + "\n" + out + "```"
	})
	// Ignore fractions of seconds, because JSON has none for a time that happens to be a whole
	// second.
	if whole := strings.NewReplacer(":35.123Z", ":35Z"); whole.Replace(played) == whole.Replace(document) {
		return
	}
	if !*rewrite {
		t.Fatalf("%s has other output than this. Check it and run the test with -rewrite:\n%s", file, played)
	}
	if err := os.WriteFile(name, []byte(played), 0o644); err != nil { //nolint:gosec // everybody may read the document
		t.Fatal(err)
	}
}

// recordUsage records the usage of the current hour at once, with a clock that is past the end of
// the hour.
func (s *server) recordUsage(t *testing.T) {
	t.Helper()
	c := daemon.Defaults()
	c.Run = s.runDir
	c.Log = "error"
	running, err := daemon.FindRunning(c, s.dir)
	if err != nil {
		t.Fatal(err)
	}
	r := daemon.NewRecorder(&daemon.Env{Path: s.dir, FS: running.Store.FS, Log: running.Log}, running.Topology, "test",
		func() time.Time { return time.Now().Truncate(time.Hour).Add(time.Hour + 3*time.Minute) })
	if err := errors.Join(r.Record(t.Context()), running.Close()); err != nil {
		t.Fatal(err)
	}
}

// request sends an HTTP request that is signed with the keys of the profile "shop", and returns the
// status line and the body of the reply. line has the form "METHOD TARGET BODY".
func (s *server) request(t *testing.T, line string) string {
	t.Helper()
	method, rest, _ := strings.Cut(line, " ")
	target, body, _ := strings.Cut(rest, " ")
	if strings.HasPrefix(target, "/?ostor-usage") && !s.restarted {
		// A restart ends the current period of usage, so that the request finds its statistics.
		s.restart(t)
	}
	const urlOfProfile = ""
	c, err := openEndpoint(t.Context(), urlOfProfile, "shop")
	if err != nil {
		t.Fatal(err)
	}
	r, err := http.NewRequestWithContext(t.Context(), method, target, strings.NewReader(body))
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	reply, err := c.do(r)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	defer func() { _ = reply.Body.Close() }()
	text, err := io.ReadAll(reply.Body)
	if err != nil {
		t.Fatalf("%s: %v", line, err)
	}
	return reply.Status + "\n" + string(text)
}

// examples maps the stable ids and keys that the documents show to the real ones of this run.
type examples map[string]string

var (
	// variables matches the values that differ from run to run: names of usage objects, access
	// keys, ids and secret keys.
	variables = regexp.MustCompile(`s3-usage-[0-9a-f]{16}-\d{8}T\d{6}Z-\d+|` +
		`\b[0-9a-f]{16}[A-Z0-9]{4}\b|\b[0-9a-f]{16}\b|\b[A-Za-z0-9]{40}\b`)

	// times replaces times, counters and addresses with fixed values.
	times = []struct {
		form *regexp.Regexp
		text string
	}{
		{regexp.MustCompile(`20[2-8]\d-\d\d-\d\dT\d\d:\d\d:\d\d\.\d\d\dZ`), "2026-12-21T09:32:35.000Z"},
		{regexp.MustCompile(`20[2-8]\d-\d\d-\d\dT\d\d:\d\d:\d\d\.\d+Z`), "2026-12-21T09:32:35.123Z"},
		{regexp.MustCompile(`20[2-8]\d-\d\d-\d\dT\d\d:\d\d:\d\dZ`), "2026-12-21T09:32:35Z"},
		{regexp.MustCompile(`("epoch"|"start_ts"):[1-9]\d*`), "$1:1797845555"},
		{regexp.MustCompile(`("last_ts":|"LastTs":")\d+`), "${1}499401"},
		{regexp.MustCompile(`("period"|"seconds"):\d+`), "$1:1648"},
		{regexp.MustCompile(`<RequestId>.*</HostId>`), "..."},
		{regexp.MustCompile(`("h_integral"|"averageBytes"):\d+`), "$1:2"},
		{regexp.MustCompile(`("requests":)\d+,"bytesIn":\d+,"bytesOut":\d+`), `${1}12,"bytesIn":5,"bytesOut":17389`},
		{regexp.MustCompile(`T[\d:]*(Z,\d+,\d+),\d+,\d+,\d+`), `T00:00:00$1,12,5,17389`},
		{regexp.MustCompile(`("time":"[\d-]*T)[\d:]*(Z","bytes")`), `${1}00:00:00$2`},
		{regexp.MustCompile(`("until":"[\d-]*T)[\d:]*Z`), `${1}10:00:00Z`},
		{regexp.MustCompile(`"next":"eyJ.*?"`), `"next":"eyJoIjp7IjAwMDAwMDAw..."`},
		{regexp.MustCompile(`"id":"[0-9a-f]{32}"`), `"id":"01a29cc2a914cdb2309d554fe110f71b"`},
		{regexp.MustCompile(`("downloaded"|"bytesOut"):\d+`), "$1:17389"},
		{regexp.MustCompile(`"state":"\w+","problems":\[.*?\],"capacity":\{.*?\}`), `"state":"well","problems":[],` +
			`"capacity":{"totalBytes":96000000000000,"usedBytes":24000000000000,"freeBytes":72000000000000}`},
		{regexp.MustCompile(`"space":\{"totalBytes":\d+,"currentBytes":10,.*?\}`), `"space":"..."`},
		{regexp.MustCompile(`("address":"\w+:)[^"]*`), "${1}/run/ostor/..."},
		{regexp.MustCompile(`("address":")[\d.]+:\d+`), "${1}192.0.2.1:43210"},
		{regexp.MustCompile(`("name":"|"hostName":")` + hostname()), "${1}host1"},
		{regexp.MustCompile(`"uptime":\d+`), `"uptime":86400`},
	}
)

// hostname returns a regular expression for the name of this machine.
func hostname() string {
	name, _ := os.Hostname()
	return regexp.QuoteMeta(name) + `\b`
}

// replace replaces the ids, keys and times in a command's output with stable examples.
func (e examples) replace(out string) string {
	out = variables.ReplaceAllStringFunc(out, func(v string) string {
		// These ids are the same in each run: the zero id, and those of the volume and its servers.
		if regexp.MustCompile(`^(00|01|08|10)000000`).MatchString(v) {
			return v
		}
		// Reuse the example value that this real value has got before.
		for shown, is := range e {
			if is == v {
				return shown
			}
		}
		shown := e.invent(v)
		e[shown] = v
		return shown
	})
	for _, x := range times {
		out = x.form.ReplaceAllString(out, x.text)
	}
	return out
}

// invent returns a new example value for a real id, access key or secret key. Each example id is
// greater than the ones before it.
func (e examples) invent(v string) string {
	sum := sha256.Sum256(fmt.Append(nil, len(e)))
	if strings.HasPrefix(v, "s3-usage-") {
		// The name of a usage object has an id after this prefix.
		return "s3-usage-" + e.replace(v[9:25]) + "-20261221T093235Z-1648"
	}
	switch len(v) {
	case 40: // a secret key
		return strings.NewReplacer("+", "x", "/", "y", "=", "z").Replace(base64.StdEncoding.EncodeToString(sum[:30]))
	case 20: // an access key, which begins with the id of its user
		return e.replace(v[:16]) + strings.ToUpper(hex.EncodeToString(sum[:2]))
	}
	// This is an id. Its first byte grows with the number of examples.
	return fmt.Sprintf("%02x", 0x20+4*len(e)) + hex.EncodeToString(sum[:7])
}

// real replaces the example values in a command with the real values of this run.
func (e examples) real(command string) string {
	return variables.ReplaceAllStringFunc(command, func(v string) string {
		if is, ok := e[v]; ok {
			return is
		}
		return v
	})
}

// readable prepares output for a document. It sorts users by their example ids, so that the order
// is the same in each run, and indents long JSON. isTable says that out comes from query-users,
// which prints a user in each line unless it prints XML.
func readable(out string, isTable bool) string {
	if out == "" {
		return ""
	}
	out = strings.TrimSuffix(out, "\n") + "\n"
	if isTable && !strings.Contains(out, "<") {
		lines := strings.SplitAfter(out, "\n")
		slices.Sort(lines)
		return strings.Join(lines, "")
	}

	// In XML, sort the User elements.
	if m := regexp.MustCompile(`<User>.*?</User>`).FindAllString(out, -1); len(m) > 1 {
		before, _, _ := strings.Cut(out, m[0])
		_, after, _ := strings.Cut(out, m[len(m)-1])
		slices.Sort(m)
		return before + strings.Join(m, "") + after
	}

	// In JSON, sort the list "users" or "items".
	start := strings.Index(out, "{")
	if start < 0 || !json.Valid([]byte(out[start:])) {
		return out
	}
	text := []byte(out[start:])
	// The groups of the pattern are the text before the list, the list, and the text after the
	// list.
	if m := regexp.MustCompile(`(?s)^(.*"(?:[Uu]sers|items)":)(\[.*\])([^\]]*)$`).FindSubmatch(text); m != nil {
		var items []json.RawMessage
		if json.Unmarshal(m[2], &items) == nil {
			slices.SortFunc(items, func(a, b json.RawMessage) int { return bytes.Compare(a, b) })
			text = slices.Concat(m[1], []byte("["), slices.Concat(separated(items)...), []byte("]"), m[3])
		}
	}
	if len(text) > 100 {
		var b bytes.Buffer
		if json.Indent(&b, text, "", "  ") == nil {
			text = b.Bytes()
		}
	}
	return out[:start] + strings.TrimSuffix(string(text), "\n") + "\n"
}

// separated returns the items with a comma between each two.
func separated(items []json.RawMessage) (all [][]byte) {
	for i, item := range items {
		if i > 0 {
			all = append(all, []byte(","))
		}
		all = append(all, item)
	}
	return all
}
