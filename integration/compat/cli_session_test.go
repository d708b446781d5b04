package compat

import (
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/testhttp"
)

// cliSession runs command lines with the programs of one version, and keeps what they print. In a
// line, $NAME stands for an entry of vars. A release leaves out the lines whose command or flags it
// does not have.
type cliSession struct {
	t       *testing.T
	version *cliVersion
	vars    map[string]string
	env     []string
	stdin   string
	records []cliRecord
}

// cliRecord is what a script can rely on in the output of a line.
type cliRecord struct {
	Line    string // with its number among equal lines
	Command string // that has printed JSON, or ""
	Code    int
	Facts   map[string]bool // such as "the field .users[].id (string)"
	Output  string
}

type cliOutput struct {
	stdout, stderr string
	code           int
}

func newCLISession(t *testing.T, v *cliVersion) *cliSession {
	tmp := harness.ShortDir(t)
	return &cliSession{t: t, version: v,
		vars: map[string]string{"TMP": tmp, "DIR": tmp + "/store", "VOLUME": "0100000000000001",
			"NS": "0800000000000000", "NS1": "0800000000000001", "OS": "1000000000000000"},
		env: []string{"PATH=" + tmp + ":" + filepath.Dir(v.programs["ostor"]), // as installed, for their hints
			"HOME=" + tmp, "USER=tester", "OSTOR_MOUNT=" + tmp + "/store",
			"OSTOR_LOCAL_DIR=" + tmp + "/local", "OSTOR_RUN_DIR=" + tmp + "/run", "OSTOR_PROFILE=safe",
			"AWS_EC2_METADATA_DISABLED=true"}}
}

func (s *cliSession) expand(text string) string {
	return os.Expand(text, func(name string) string { return s.vars[name] })
}

func (s *cliSession) write(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.vars["TMP"], name), []byte(text), 0o700); err != nil {
		s.t.Fatal(err)
	}
}

// has reports whether the session runs a line.
func (s *cliSession) has(line string) bool {
	return s.version.name == cliToday || s.version.commandOf(strings.Fields(line)) != ""
}

func (s *cliSession) command(line string) *exec.Cmd {
	words := strings.Fields(s.expand(line))
	cmd := exec.Command(s.version.programs[words[0]], words[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdin = s.vars["TMP"], s.env, strings.NewReader(s.stdin)
	return cmd
}

// run runs a line, and records nothing.
func (s *cliSession) run(line string) cliOutput {
	s.t.Helper()
	var stdout, stderr strings.Builder
	cmd := s.command(line)
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		s.t.Fatalf("%s: %v", line, err)
	}
	return cliOutput{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

func (s *cliSession) must(line string) string {
	s.t.Helper()
	out := s.run(line)
	if out.code != 0 {
		s.t.Fatalf("%s: exit code %d\n%s%s", line, out.code, out.stdout, out.stderr)
	}
	return out.stdout
}

// shape runs a line with --json. Its fields and their types must stay, and so must the values of
// the named fields.
func (s *cliSession) shape(line string, values ...string) cliOutput {
	s.t.Helper()
	if line += " --json"; !s.has(line) {
		return cliOutput{}
	}
	out := cliOutput{stdout: s.must(line)}
	s.recordJSON(line, out, values)
	return out
}

// exact is shape for a line whose values must all stay, except ids, keys and times.
func (s *cliSession) exact(line string) cliOutput {
	s.t.Helper()
	return s.shape(line, "")
}

// text runs a line whose lines of text must stay, except ids, keys and times. They may grow.
func (s *cliSession) text(line string) {
	s.t.Helper()
	if s.has(line) {
		s.recordText(line, s.must(line))
	}
}

// fails runs a line whose exit code must stay, and with --json also its fields.
func (s *cliSession) fails(line string) {
	s.t.Helper()
	if !s.has(strings.ReplaceAll(line, "--no-such-flag", "")) {
		return
	}
	out := s.run(line)
	if out.code == 0 {
		s.t.Errorf("%s succeeds:\n%s", line, out.stdout)
	}
	if !strings.Contains(line, "--json") {
		out.stdout = ""
	}
	s.recordJSON(line, out, nil)
}

// await runs a line until its output has a text so many times.
func (s *cliSession) await(line, text string, times int) {
	s.t.Helper()
	harness.Within(3*time.Minute).Every(time.Second).For(s.t, line, func() error {
		if out := s.run(line); strings.Count(out.stdout, text) != times {
			return fmt.Errorf("it does not print %s %d times:\n%s%s", text, times, out.stdout, out.stderr)
		}
		return nil
	})
}

// start starts a server, and returns its first line. stop ends it, and returns its log.
func (s *cliSession) start(line string) (first cliOutput, stop func() string) {
	s.t.Helper()
	const patience = 10 * time.Minute
	p := harness.Start(s.t, s.command(line), syscall.SIGTERM)
	stop = sync.OnceValue(func() string {
		if err := p.Stop(syscall.SIGTERM, patience); err != nil {
			s.t.Errorf("%s: %v", line, err)
		}
		return p.Log()
	})
	s.t.Cleanup(func() { stop() })
	first.stdout = p.Ready(s.t, ".*", patience)[0] + "\n"
	if strings.Contains(line, "--json") {
		s.recordJSON(line, first, nil)
	} else {
		s.recordText(line, first.stdout)
	}
	return first, stop
}

// serve starts ostor serve, and sets $ENDPOINT, $ACCESS and $SECRET.
func (s *cliSession) serve(flags string) (stop func() string) {
	s.t.Helper()
	first, stop := s.start("ostor serve $DIR --listen 127.0.0.1:0 --json " + flags)
	s.vars["ENDPOINT"], s.vars["ACCESS"] = first.field("endpoint"), first.field("accessKey")
	if secret := first.field("secretKey"); secret != "" {
		s.vars["SECRET"] = secret
	}
	return stop
}

// field returns the first text with a name in JSON.
func (o cliOutput) field(name string) string {
	if m := regexp.MustCompile(`"` + name + `": ?"([^"]*)"`).FindStringSubmatch(o.stdout); m != nil {
		return m[1]
	}
	return ""
}

func (s *cliSession) record(r cliRecord) {
	equal := 1
	for _, earlier := range s.records {
		if earlier.Line == r.Line || strings.HasPrefix(earlier.Line, r.Line+" #") {
			equal++
		}
	}
	if equal > 1 {
		r.Line += fmt.Sprintf(" #%d", equal)
	}
	s.records = append(s.records, r)
}

const cliLineFact = "the line "

func (s *cliSession) recordText(line, output string) {
	r := cliRecord{Line: line, Facts: map[string]bool{}, Output: output}
	for text := range strings.Lines(output) {
		r.Facts[cliLineFact+strings.Join(strings.Fields(s.mask(text)), " ")] = true
	}
	s.record(r)
}

func (s *cliSession) recordJSON(line string, out cliOutput, values []string) {
	s.t.Helper()
	r := cliRecord{Line: line, Code: out.code, Facts: map[string]bool{}, Output: out.stdout}
	var walk func(path string, v any)
	walk = func(path string, v any) {
		kind := fmt.Sprintf("%T", v)
		switch v := v.(type) {
		case nil:
			return // it says nothing about the type
		case map[string]any:
			kind = "object"
			if name, ok := v["kind"].(string); ok && path == "" {
				path = name
			}
			for key, value := range v {
				walk(path+"."+s.mask(key), value)
			}
		case []any:
			kind = "array"
			for _, value := range v {
				walk(path+"[]", value)
			}
		default:
			if slices.Contains(values, "") || slices.Contains(values, path[strings.LastIndex(path, ".")+1:]) {
				r.Facts[fmt.Sprintf("the value %s = %s", path, s.mask(fmt.Sprint(v)))] = true
			}
		}
		r.Facts[fmt.Sprintf("the field %s (%s)", path, strings.Replace(kind, "float64", "number", 1))] = true
	}
	for d := json.NewDecoder(strings.NewReader(out.stdout)); ; {
		var v any
		if err := d.Decode(&v); err == io.EOF {
			break
		} else if err != nil {
			s.t.Fatalf("%s: %v\n%s", line, err, out.stdout)
		}
		walk("", v)
	}
	if out.code == 0 && (len(r.Facts) > 0 || slices.Contains(values, "")) { // exact may expect silence
		r.Command = s.version.commandOf(strings.Fields(line))
	}
	s.record(r)
}

// cliMasks match what differs from one run to the next.
var cliMasks = []struct {
	pattern *regexp.Regexp
	name    string
}{
	{regexp.MustCompile(`\d{4}-\d\d-\d\d[T ][\d:.]+( ?Z| \+0000 UTC)?`), "TIME"},
	{regexp.MustCompile(`\b[0-9a-f]{16}\b`), "ID"},
	{regexp.MustCompile(`\b[0-9A-Za-z]{20}\b`), "KEY"},
	{regexp.MustCompile(`\b[0-9A-Za-z]{32,}\b`), "LONG"},
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "ADDRESS"},
	{regexp.MustCompile(`unix:\S+`), "SOCKET"},
	{regexp.MustCompile(`[\d.]+ (bytes|B|[kKM]i?B|entries)\b`), "N $1"},
}

func (s *cliSession) mask(text string) string {
	text = strings.ReplaceAll(text, s.vars["TMP"], "TMP")
	for _, m := range cliMasks {
		text = m.pattern.ReplaceAllString(text, m.name)
	}
	return text
}

// lacks returns the facts of an old record that r does not have.
func (r cliRecord) lacks(old cliRecord) (facts []string) {
	now := slices.Collect(maps.Keys(r.Facts))
	for _, fact := range slices.Sorted(maps.Keys(old.Facts)) {
		grown := func(line string) bool { return strings.HasPrefix(line, fact) }
		if !r.Facts[fact] && (!strings.HasPrefix(fact, cliLineFact) || !slices.ContainsFunc(now, grown)) {
			facts = append(facts, fact)
		}
	}
	return facts
}

// send sends a request with signature version 2 to $ENDPOINT, and returns its status and its body.
func (s *cliSession) send(method, resource, body string) (int, string) {
	s.t.Helper()
	date := time.Now().UTC().Format(http.TimeFormat)
	mac := hmac.New(sha1.New, []byte(s.vars["SECRET"]))
	fmt.Fprintf(mac, "%s\n\n\n%s\n%s", method, date, resource)
	return s.request(method, resource, body, http.Header{"Date": {date},
		"Authorization": {"AWS " + s.vars["ACCESS"] + ":" + base64.StdEncoding.EncodeToString(mac.Sum(nil))}})
}

func (s *cliSession) request(method, resource, body string, header http.Header) (int, string) {
	s.t.Helper()
	r, err := http.NewRequest(method, s.vars["ENDPOINT"]+resource, strings.NewReader(body))
	harness.Must(s.t, err)
	r.Header, r.Close = header, true
	reply, err := harness.Exchange(testhttp.Transport, r)
	harness.Must(s.t, err)
	return reply.Status, reply.Body
}

// put makes a bucket, an object or a configuration.
func (s *cliSession) put(resource, body string) {
	s.t.Helper()
	if status, reply := s.send(http.MethodPut, resource, body); status != http.StatusOK {
		s.t.Fatalf("PUT %s: %d %s", resource, status, reply)
	}
}
