package compat

import (
	"cmp"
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
	"testing"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// cliSession runs command lines with the programs of one version, and keeps what they print. In a
// line, $NAME stands for an entry of vars. A release leaves out the lines whose command or flags it
// does not have.
type cliSession struct {
	t        *testing.T
	version  *version
	commands cliCommands
	store    *rig.Store
	vars     map[string]string
	stdin    string
	// pipes has the lines of text that each command line prints, if the session leaves out --json.
	pipes map[string][]string

	results     map[string]cliResult // by the line, with its number among equal lines
	printedJSON map[string]bool      // by command
}

// cliResult is what a script can rely on in the output of a line.
type cliResult struct {
	Code   int      `yaml:",omitempty"`
	Lines  []string `yaml:",omitempty"` // of text
	Fields textSets `yaml:",omitempty"` // the types in JSON by their paths, such as ".users[].id"
	Values textSets `yaml:",omitempty"` // of some of these fields

	output string
}

type cliOutput struct {
	stdout, stderr string
	code           int
}

func newCLISession(t *testing.T, v *version) *cliSession {
	store := v.newStore(t, "USER=tester")
	// The output must not depend on the other programs of this machine.
	store.Env = append(store.Env, "PATH="+store.Home+":"+string(store.Programs))
	return &cliSession{t: t, version: v, commands: cliHelpOf(t, v).commands, store: store,
		vars: map[string]string{"TMP": store.Home, "DIR": store.Dir, "VOLUME": "0100000000000001",
			"NS": "0800000000000000", "NS1": "0800000000000001", "OS": "1000000000000000"},
		results: map[string]cliResult{}, printedJSON: map[string]bool{}}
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
	return s.version.name == todayName || s.commands.commandOf(strings.Fields(line)) != ""
}

func (s *cliSession) command(line string) *exec.Cmd {
	words := strings.Fields(s.expand(line))
	cmd := s.store.Command(words[0], words[1:]...)
	cmd.Dir = s.store.Home
	cmd.Stdin = strings.NewReader(s.stdin)
	return cmd
}

// run runs a line, and records nothing.
func (s *cliSession) run(line string) cliOutput {
	s.t.Helper()
	var stdout, stderr strings.Builder
	cmd := s.command(line)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	if err := cmd.Run(); cmd.ProcessState == nil {
		s.t.Fatalf("%s: %v", line, err)
	}
	return cliOutput{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// output returns what a line prints, and records nothing. The line must succeed.
func (s *cliSession) output(line string) string {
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
	if s.pipes != nil {
		s.text(line)
		return cliOutput{}
	}
	line += " --json"
	if !s.has(line) {
		return cliOutput{}
	}
	out := cliOutput{stdout: s.output(line)}
	s.recordJSON(line, out, values)
	return out
}

// read is exact for a line whose values the script needs, so it always has --json.
func (s *cliSession) read(line string) cliOutput { return s.withJSON().exact(line) }

// withJSON returns a session on the same store that never leaves out --json.
func (s *cliSession) withJSON() *cliSession {
	other := *s
	other.pipes = nil
	return &other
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
		s.recordText(line, s.output(line))
	}
}

// fails runs a line whose exit code must stay, and with --json also its fields.
func (s *cliSession) fails(line string) {
	s.t.Helper()
	if !s.has(strings.ReplaceAll(line, "--no-such-flag", "")) {
		return
	}
	if s.pipes != nil {
		line = strings.TrimSuffix(line, " --json")
	}
	out := s.run(line)
	if out.code == 0 {
		s.t.Errorf("%s succeeds:\n%s", line, out.stdout)
	}
	s.recordPipe(line, out.stdout)
	if !strings.Contains(line, "--json") {
		out.stdout = ""
	}
	s.recordJSON(line, out, nil)
}

// await runs a line until its output has a text so many times.
func (s *cliSession) await(line, text string, times int) {
	s.t.Helper()
	rig.Wait.Every(time.Second).For(s.t, line, func() error {
		if out := s.run(line); strings.Count(out.stdout, text) != times {
			return fmt.Errorf("it does not print %s %d times:\n%s%s", text, times, out.stdout, out.stderr)
		}
		return nil
	})
}

// start starts a server, and returns its first line. stop ends it, and returns its log.
func (s *cliSession) start(line string) (first cliOutput, stop func() string) {
	s.t.Helper()
	service := rig.StartService(s.t, func() *exec.Cmd { return s.command(line) })
	stopped := false
	stop = func() string {
		if !stopped {
			stopped = true
			service.Stop()
		}
		return service.Log()
	}
	s.t.Cleanup(func() { stop() })
	first.stdout = service.Ready(s.t, ".*", rig.Timeout)[0] + "\n"
	if strings.Contains(line, "--json") {
		s.recordJSON(line, first, nil)
	} else {
		s.recordText(line, first.stdout)
	}
	return first, stop
}

// serve starts ostor serve, and sets $ENDPOINT, $ACCESS and $SECRET.
func (s *cliSession) serve() (stop func() string) {
	s.t.Helper()
	first, stop := s.start("ostor serve $DIR --listen 127.0.0.1:0 --json")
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

func (s *cliSession) record(line string, r cliResult) { s.results[numbered(line, s.results)] = r }

// numbered returns a line with its number among the equal lines that are recorded.
func numbered[T any](line string, recorded map[string]T) string {
	key := line
	for n := 2; ; n++ {
		if _, taken := recorded[key]; !taken {
			return key
		}
		key = fmt.Sprintf("%s #%d", line, n)
	}
}

func (s *cliSession) recordText(line, output string) {
	s.recordPipe(line, output)
	var lines []string
	for text := range strings.Lines(output) {
		lines = append(lines, strings.Join(strings.Fields(s.mask(text)), " "))
	}
	s.record(line, cliResult{Lines: sortedSet(lines), output: output})
}

func (s *cliSession) recordJSON(line string, out cliOutput, values []string) {
	s.t.Helper()
	r := cliResult{Code: out.code, Fields: textSets{}, Values: textSets{}, output: out.stdout}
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
				r.Values.add(cmp.Or(path, "."), s.mask(fmt.Sprint(v)))
			}
		}
		r.Fields.add(cmp.Or(path, "."), strings.Replace(kind, "float64", "number", 1))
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
	if out.code == 0 && (len(r.Fields) > 0 || slices.Contains(values, "")) { // exact may expect silence
		s.printedJSON[s.commands.commandOf(strings.Fields(line))] = true
	}
	s.record(line, r)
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

// lacks describes what an old result has, and r does not. A line of text may have grown.
func (r cliResult) lacks(old cliResult) (facts []string) {
	for _, was := range old.Lines {
		if !slices.ContainsFunc(r.Lines, func(is string) bool { return strings.HasPrefix(is, was) }) {
			facts = append(facts, "the line "+was)
		}
	}
	compare := func(format string, was, is textSets) {
		for _, path := range slices.Sorted(maps.Keys(was)) {
			for _, item := range was[path] {
				if !slices.Contains(is[path], item) {
					facts = append(facts, fmt.Sprintf(format, path, item))
				}
			}
		}
	}
	compare("the field %s (%s)", old.Fields, r.Fields)
	compare("the value %s = %s", old.Values, r.Values)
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
	must.Succeed(s.t, err)
	r.Header = header
	r.Close = true
	reply, err := harness.Exchange(testhttp.Transport, r)
	must.Succeed(s.t, err)
	return reply.Status, reply.Body
}

// put makes a bucket, an object or a configuration.
func (s *cliSession) put(resource, body string) {
	s.t.Helper()
	if status, reply := s.send(http.MethodPut, resource, body); status != http.StatusOK {
		s.t.Fatalf("PUT %s: %d %s", resource, status, reply)
	}
}
