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

// cliSession runs command lines with the programs of one version, and records what they print. In a
// command line, $NAME stands for vars[NAME]. A session of a release skips the lines whose command
// or flags that release does not have.
type cliSession struct {
	t        *testing.T
	version  *version
	commands cliCommands
	store    *rig.Store
	vars     map[string]string
	stdin    string
	// pipes has the lines of text that each command line has printed. It is nil in a session that
	// records JSON. Otherwise the session runs its commands without --json.
	pipes map[string][]string

	// results has the result of each command line. The key of a repeated line ends in " #2", " #3"
	// and so on.
	results map[string]cliResult

	// printedJSON has the commands whose output with --json the session has seen.
	printedJSON map[string]bool
}

// cliResult has the exit code of a command, and the parts of its output that a user's script can
// rely on.
type cliResult struct {
	Code   int      `yaml:",omitempty"`
	Lines  []string `yaml:",omitempty"` // the lines of the output, if it is text and not JSON
	Fields textSets `yaml:",omitempty"` // the types of the JSON fields, by path, such as ".users[].id"
	Values textSets `yaml:",omitempty"` // the values of those JSON fields that must not change, by path

	output string // the whole output, for the messages of a failed test
}

type cliOutput struct {
	stdout, stderr string
	code           int
}

// newCLISession returns a session on a new, empty store. Its variables $VOLUME, $NS, $NS1 and $OS
// are the ids that a new store gives its volume, its first two name servers and its first object
// server.
func newCLISession(t *testing.T, v *version) *cliSession {
	store := v.newStore(t, "USER=tester")
	// Limit PATH to the test's own files and programs, so that the output does not depend on what
	// is installed on this machine.
	store.Env = append(store.Env, "PATH="+store.Home+":"+string(store.Programs))
	return &cliSession{t: t, version: v, commands: cliHelpOf(t, v).commands, store: store,
		vars: map[string]string{"TMP": store.Home, "DIR": store.Dir, "VOLUME": "0100000000000001",
			"NS": "0800000000000000", "NS1": "0800000000000001", "OS": "1000000000000000"},
		results: map[string]cliResult{}, printedJSON: map[string]bool{}}
}

// expand replaces each $NAME in text with the session's variable of that name.
func (s *cliSession) expand(text string) string {
	return os.Expand(text, func(name string) string { return s.vars[name] })
}

// write creates a file in $TMP. The file is executable, so it can be a fake program.
func (s *cliSession) write(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.vars["TMP"], name), []byte(text), 0o700); err != nil {
		s.t.Fatal(err)
	}
}

// has reports whether the session's version has the command and the flags of a command line.
func (s *cliSession) has(line string) bool {
	return s.version.name == todayName || s.commands.commandOf(strings.Fields(line)) != ""
}

// command returns the process for a command line, with its variables expanded. It will run in $TMP.
func (s *cliSession) command(line string) *exec.Cmd {
	words := strings.Fields(s.expand(line))
	cmd := s.store.Command(words[0], words[1:]...)
	cmd.Dir = s.store.Home
	cmd.Stdin = strings.NewReader(s.stdin)
	return cmd
}

// run runs a command line and returns its output and exit code, without recording them.
func (s *cliSession) run(line string) cliOutput {
	s.t.Helper()
	var stdout, stderr strings.Builder
	cmd := s.command(line)
	cmd.Stdout = &stdout
	cmd.Stderr = &stderr
	// An exit code other than 0 is a result. Only a program that did not start is fatal.
	if err := cmd.Run(); cmd.ProcessState == nil {
		s.t.Fatalf("%s: %v", line, err)
	}
	return cliOutput{stdout.String(), stderr.String(), cmd.ProcessState.ExitCode()}
}

// output runs a command line that must succeed, and returns its standard output without recording
// it.
func (s *cliSession) output(line string) string {
	s.t.Helper()
	out := s.run(line)
	if out.code != 0 {
		s.t.Fatalf("%s: exit code %d\n%s%s", line, out.code, out.stdout, out.stderr)
	}
	return out.stdout
}

// allFields can be passed to cliSession.shape as the name of a field. shape then records the values
// of all fields.
const allFields = ""

// shape runs a command line with --json, and records the names and types of its fields. For the
// fields named in values, it also records their values. Later versions must keep all that is
// recorded. In a session that records text, shape runs the line without --json and returns no
// output.
func (s *cliSession) shape(line string, values ...string) cliOutput {
	s.t.Helper()
	if s.pipes != nil {
		s.text(line)
		return cliOutput{}
	}
	line += " --json"
	// Skip the line if this version lacks its command or one of its flags.
	if !s.has(line) {
		return cliOutput{}
	}
	out := cliOutput{stdout: s.output(line)}
	s.recordJSON(line, out, values)
	return out
}

// read runs a command line whose output the script needs. It is like exact, but adds --json even in
// a session that records text.
func (s *cliSession) read(line string) cliOutput { return s.withJSON().exact(line) }

// withJSON returns a copy of the session that runs commands with --json, even if s records text. It
// works on the same store.
func (s *cliSession) withJSON() *cliSession {
	other := *s
	other.pipes = nil // only a session with pipes records text
	return &other
}

// exact runs a command line with --json, and records its fields with all their values. Ids, keys
// and times are masked.
func (s *cliSession) exact(line string) cliOutput {
	s.t.Helper()
	return s.shape(line, allFields)
}

// text runs a command line and records the lines that it prints, with ids, keys and times masked.
// Later versions must keep these lines, but may append to them.
func (s *cliSession) text(line string) {
	s.t.Helper()
	// An old release skips the line if it lacks the command or one of the flags.
	if s.has(line) {
		s.recordText(line, s.output(line))
	}
}

// fails runs a command line that must fail, and records its exit code. If the line has --json, it
// also records the fields of the output.
func (s *cliSession) fails(line string) {
	s.t.Helper()
	// One line passes --no-such-flag on purpose, and must not be skipped for lacking that flag.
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

	// Without --json, only the exit code goes into the result.
	if !strings.Contains(line, "--json") {
		out.stdout = ""
	}
	s.recordJSON(line, out, nil)
}

// await repeats a command line until its output contains text exactly the given number of times.
func (s *cliSession) await(line, text string, times int) {
	s.t.Helper()
	rig.Wait.Every(time.Second).For(s.t, line, func() error {
		if out := s.run(line); strings.Count(out.stdout, text) != times {
			return fmt.Errorf("it does not print %s %d times:\n%s%s", text, times, out.stdout, out.stderr)
		}
		return nil
	})
}

// start starts the server with this command line, and records and returns the first line that it
// prints. stop stops the server and returns its log. The end of the test stops it too.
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
	const anyLine = ".*"
	first.stdout = service.Ready(s.t, anyLine, rig.Timeout)[0] + "\n"
	if strings.Contains(line, "--json") {
		s.recordJSON(line, first, nil)
	} else {
		s.recordText(line, first.stdout)
	}
	return first, stop
}

// serve starts ostor serve, and sets $ENDPOINT, $ACCESS and $SECRET. The returned function stops
// the server and returns its log.
func (s *cliSession) serve() (stop func() string) {
	s.t.Helper()
	first, stop := s.start("ostor serve $DIR --listen 127.0.0.1:0 --json")
	s.vars["ENDPOINT"] = first.field("endpoint")
	s.vars["ACCESS"] = first.field("accessKey")
	// Keep the secret key of an earlier start if the server does not print one.
	if secret := first.field("secretKey"); secret != "" {
		s.vars["SECRET"] = secret
	}
	return stop
}

// field returns the value of the first JSON string field with this name in the output, or "".
func (o cliOutput) field(name string) string {
	if m := regexp.MustCompile(`"` + name + `": ?"([^"]*)"`).FindStringSubmatch(o.stdout); m != nil {
		return m[1]
	}
	return ""
}

// record stores the result of a command line. A repeated line gets a numbered key.
func (s *cliSession) record(line string, r cliResult) { s.results[numbered(line, s.results)] = r }

// numbered returns an unused key under which a command line can be stored in the map recorded. That
// is the line itself, or the line followed by " #2", " #3" and so on.
func numbered[T any](line string, recorded map[string]T) string {
	key := line
	for n := 2; ; n++ {
		if _, taken := recorded[key]; !taken {
			return key
		}
		key = fmt.Sprintf("%s #%d", line, n)
	}
}

// recordText records the text that a command line has printed, as a sorted set of lines. It masks
// ids, keys and times, and collapses white space.
func (s *cliSession) recordText(line, output string) {
	s.recordPipe(line, output)
	var lines []string
	for text := range strings.Lines(output) {
		lines = append(lines, strings.Join(strings.Fields(s.mask(text)), " "))
	}
	s.record(line, cliResult{Lines: sortedSet(lines), output: output})
}

// recordJSON records the exit code of a command line, and the path and type of each JSON field in
// its output. For the fields that the argument "values" names, it also records the values. In keys
// and values, it masks what differs between runs, such as times and ids.
func (s *cliSession) recordJSON(line string, out cliOutput, values []string) {
	s.t.Helper()
	result := cliResult{Code: out.code, Fields: textSets{}, Values: textSets{}, output: out.stdout}
	keepsAll := slices.Contains(values, allFields)

	// walk records a JSON value and everything in it. The path of a whole document is "", and is
	// recorded as ".".
	var walk func(path string, v any)
	walk = func(path string, v any) {
		kind := fmt.Sprintf("%T", v)
		switch v := v.(type) {
		case nil:
			return // null says nothing about the type of the field
		case map[string]any:
			kind = "object"
			// A command can print several kinds of documents. Begin the path with the document's
			// kind, to keep their fields apart.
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
			name := path[strings.LastIndex(path, ".")+1:]
			if keepsAll || slices.Contains(values, name) {
				result.Values.add(cmp.Or(path, "."), s.mask(fmt.Sprint(v)))
			}
		}
		result.Fields.add(cmp.Or(path, "."), strings.Replace(kind, "float64", "number", 1))

		// The output can have several JSON documents.
	}
	decoder := json.NewDecoder(strings.NewReader(out.stdout))
	for {
		var v any
		if err := decoder.Decode(&v); err == io.EOF {
			break
		} else if err != nil {
			s.t.Fatalf("%s: %v\n%s", line, err, out.stdout)
		}
		walk("", v)
	}

	// Remember that a script has seen this command's JSON output. If all values are recorded, an
	// empty output counts too, because that may be what the command must print.
	covered := len(result.Fields) > 0 || keepsAll
	if out.code == 0 && covered {
		s.printedJSON[s.commands.commandOf(strings.Fields(line))] = true
	}
	s.record(line, result)
}

// cliMasks replace the parts of an output that differ between runs, such as times and ids.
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

// mask replaces the parts of text that differ between runs, such as the temporary directory, times
// and ids, with fixed words.
func (s *cliSession) mask(text string) string {
	text = strings.ReplaceAll(text, s.vars["TMP"], "TMP")
	for _, m := range cliMasks {
		text = m.pattern.ReplaceAllString(text, m.name)
	}
	return text
}

// lacks describes the lines, fields and values of an old result that are missing from r. A line
// that has only grown at its end is not missing.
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

// send sends a request to $ENDPOINT, signed with signature version 2, and returns the status and
// the body of the reply.
func (s *cliSession) send(method, resource, body string) (int, string) {
	s.t.Helper()
	date := time.Now().UTC().Format(http.TimeFormat)
	mac := hmac.New(sha1.New, []byte(s.vars["SECRET"]))
	// The two empty lines stand for Content-MD5 and Content-Type.
	fmt.Fprintf(mac, "%s\n\n\n%s\n%s", method, date, resource)
	return s.request(method, resource, body, http.Header{"Date": {date},
		"Authorization": {"AWS " + s.vars["ACCESS"] + ":" + base64.StdEncoding.EncodeToString(mac.Sum(nil))}})
}

// request sends a request with these headers to $ENDPOINT, without signing it. It returns the
// status and the body of the reply.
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

// put sends a PUT that must succeed, to create a bucket, an object or a configuration.
func (s *cliSession) put(resource, body string) {
	s.t.Helper()
	if status, reply := s.send(http.MethodPut, resource, body); status != http.StatusOK {
		s.t.Fatalf("PUT %s: %d %s", resource, status, reply)
	}
}
