//go:build linux

package e2e

import (
	"encoding/xml"
	"maps"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/manualtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// mcStep is one line of a test script for MinIO's client mc. The comment at the top of
// testdata/mc-admin.txt explains the format.
type mcStep struct {
	line string // the arguments of mc
	sign string // the kind of check, such as "=>", or ""
	text string // what the output must contain
}

// stepForm matches a line of a script for mc. Its groups are the fields of an mcStep.
var stepForm = regexp.MustCompile(`(?m)^([a-z].*?)(?: (.>) (.*))?$`)

// readScript reads a script for mc from testdata, and returns its parts. A line "--" separates the
// parts.
func readScript(t *testing.T, name string) (parts [][]mcStep) {
	t.Helper()
	script, err := os.ReadFile("testdata/" + name)
	must.Succeed(t, err)
	for part := range strings.SplitSeq(string(script), "\n--\n") {
		var steps []mcStep
		for _, m := range stepForm.FindAllStringSubmatch(part, -1) {
			steps = append(steps, mcStep{m[1], m[2], m[3]})
		}
		parts = append(parts, steps)
	}
	return parts
}

// scriptKeys are the access keys that the script testdata/mc-admin.txt makes.
var scriptKeys = strings.Fields("app home readonly writeonly deputy usual athome ofapp brief")

// scripted is a MinIO or an ostor against which the script mc-admin.txt runs.
type scripted struct {
	*twin
	remote  *remote
	version string // the version id of the object box/key
	keys    map[string]harness.Keys
}

// newScripted starts "minio" or "ostor", and prepares what the script mc-admin.txt needs: objects,
// a file for each policy, and an alias of mc for each access key that the script will make.
func newScripted(t *testing.T, program string) *scripted {
	t.Helper()
	w := newTwin(t).start(program)
	s := &scripted{twin: w, keys: map[string]harness.Keys{},
		remote: &remote{endpoint: "http://" + w.Address, access: w.Keys.AccessKey, secret: w.Keys.SecretKey}}
	s.version = fillForUsers(t, newSDK(s.remote))
	for name, statements := range minioPolicies {
		must.Succeed(t, os.WriteFile(w.Dir+"/"+name+".json", policyOf(statements...), 0o600))
	}
	for _, key := range scriptKeys {
		s.keys[key] = harness.Keys{AccessKey: key, SecretKey: secretOf(key)}
		w.aliases = append(w.aliases, "MC_HOST_"+key+"=http://"+key+":"+secretOf(key)+"@"+w.Address)
	}
	return s
}

// TestMinIOAdmin manages users with mc, in a real MinIO and in ostor. No access key may have more
// rights in ostor. A key may have fewer rights only where the manual says so.
func TestMinIOAdmin(t *testing.T) {
	t.Parallel()
	theirs := newScripted(t, "minio")
	ours := newScripted(t, "ostor")
	parts := readScript(t, "mc-admin.txt")
	parts[0] = slices.Repeat(parts[0], 2) // The set-up must be idempotent.
	for i, part := range parts {
		// Run each step on both servers at the same time. The sign "+>" or "!>" marks a step that
		// only ostor runs. With no sign or with "=>", both outputs must be equal.
		for _, step := range part {
			var want string
			var wg sync.WaitGroup
			if onlyForOstor := step.sign == "+>" || step.sign == "!>"; !onlyForOstor {
				wg.Go(func() { want = theirs.run(step) })
			}
			got := ours.run(step)
			wg.Wait()
			mustBeEqual := step.sign == "" || step.sign == "=>"
			if mustBeEqual && got != want {
				t.Errorf("mc %s\nostor:\n%s\nMinIO:\n%s", step.line, got, want)
			}
		}

		// After each part, get temporary keys too, and compare what each key may do.
		for _, s := range []*scripted{theirs, ours} {
			s.keys["session"] = assumeAsAtMinIO(t, s.remote, s.keys["app"], "")
			s.keys["session-usual"] = assumeAsAtMinIO(t, s.remote, s.keys["app"], "&Policy="+
				url.QueryEscape(string(policyOf(minioPolicies["usual"]...))))
		}
		compareKeys(t, i, theirs, ours)
	}
}

// queryTime matches a duration that mc prints, which differs from run to run.
var queryTime = regexp.MustCompile(`Query time.*`)

// run runs one step of the script, and checks its exit status and its text. It returns the output
// in a form that can be compared between servers.
func (s *scripted) run(step mcStep) string {
	// The sign "?>" expects an error code, which mc prints only in its JSON output. "!>" expects an
	// error text.
	if step.sign == "?>" {
		step.line += " --json"
	}
	out, err := s.mc(step.line).CombinedOutput()
	mustFail := step.sign == "?>" || step.sign == "!>"
	failed := err != nil
	if failed != mustFail || !strings.Contains(string(out), step.text) {
		s.t.Errorf("%s: mc %s: got %v, %s; want %s %s", s.server, step.line, err, out, step.sign, step.text)
	}
	return s.normalise(queryTime.ReplaceAllString(string(out), ""))
}

// assumeAsAtMinIO gets temporary keys with AssumeRole, using the dummy RoleArn from MinIO's manual.
// The parameter "more" is appended to the parameters.
func assumeAsAtMinIO(t *testing.T, s *remote, user harness.Keys, more string) harness.Keys {
	t.Helper()
	r, err := harness.Request{Method: "POST", URL: s.endpoint + "/", Keys: user,
		Header: []string{"Content-Type: application/x-www-form-urlencoded"},
		Body:   "Action=AssumeRole&Version=2011-06-15&RoleArn=arn:xxx:xxx:xxx:xxxx&RoleSessionName=anything" + more,
	}.SignedForSTS(t.Context())
	must.Succeed(t, err)
	reply, err := harness.Exchange(testhttp.Transport, r)
	var keys struct {
		AccessKey    string `xml:"AssumeRoleResult>Credentials>AccessKeyId"`
		SecretKey    string `xml:"AssumeRoleResult>Credentials>SecretAccessKey"`
		SessionToken string `xml:"AssumeRoleResult>Credentials>SessionToken"`
	}
	if err != nil || xml.Unmarshal([]byte(reply.Body), &keys) != nil || keys.SessionToken == "" {
		t.Fatalf("%s: AssumeRole: %v, %s", s.endpoint, err, reply.Body)
	}
	return harness.Keys(keys)
}

// compareKeys sends each of minioRequests with each access key to MinIO (theirs) and to ostor
// (ours), and compares which requests they allow. round is only used in messages.
func compareKeys(t *testing.T, round int, theirs, ours *scripted) {
	t.Helper()
	allowed := 0
	for key := range theirs.keys {
		for _, r := range minioRequests {
			may := func(s *scripted) bool {
				return keysMayDo(t, s.remote, s.keys[key], strings.ReplaceAll(r, "$V", s.version))
			}
			want := may(theirs)
			got := may(ours)
			// A lost right is accepted if ostor is known to be stricter than MinIO for this request
			// and key.
			knownLoss := want && !got && isStricter(r, key)
			if got != want && !knownLoss {
				t.Errorf("round %d: %s: %.70s: allowed in MinIO: %v, in ostor: %v", round, key, r, want, got)
			}
			if want {
				allowed++
			}
		}
	}

	// The comparison would prove little if MinIO allowed nearly all requests, or nearly none.
	all := len(theirs.keys) * len(minioRequests)
	t.Logf("round %d: %d requests, %d allowed", round, all, allowed)
	if allowed < all/10 || allowed > all*3/4 {
		t.Error("the answers of MinIO hardly depend on the policies")
	}
}

// testedElsewhere has the commands of mc that run until they are stopped, with their tests. Such
// commands cannot be in a script.
var testedElsewhere = map[string]func(*testing.T){"watch": TestMinIOWatch, "mirror --watch": TestMinIOMirror,
	"admin trace": TestMinIOTrace}

// TestManualOfMC checks that the table of mc's commands in docs/reference/minio.md matches the
// scripts that the tests run.
func TestManualOfMC(t *testing.T) {
	t.Parallel()
	steps := slices.Concat(slices.Concat(readScript(t, "mc-commands.txt"), readScript(t, "mc-admin.txt"))...)
	for line := range testedElsewhere {
		steps = append(steps, mcStep{line: line})
	}

	// Sort the commands into the table's columns. The sign "!>" marks a command that ostor refuses.
	// "?>" marks one that fails on both servers, which belongs in neither column.
	works := map[string][]string{}
	refused := map[string][]string{}
	for _, step := range steps {
		family, command, flags := step.command()
		if step.sign == "!>" {
			refused[family] = append(refused[family], command+flags)
		} else if step.sign != "?>" {
			works[family] = append(works[family], command)
		}
	}
	cell := func(commands []string) string {
		if len(commands) == 0 {
			return ""
		}
		return "`" + strings.Join(slices.Compact(slices.Sorted(slices.Values(commands))), "`, `") + "`"
	}
	rows := [][]string{{"after", "works", "is refused"}}
	for _, family := range slices.Sorted(maps.Keys(works)) {
		rows = append(rows, []string{"`" + family + "`", cell(works[family]), cell(refused[family])})
	}
	manualtest.Table(t, "../../docs/reference/minio.md", "mc", rows)
}

var (
	// familyForm matches the words of a command that select its row in the manual's table.
	familyForm = regexp.MustCompile(`^mc( admin( (user svcacct|user|group|policy|accesskey))?)?`)
	// operandForm matches the rest of a command line of mc, beginning with its first operand. That
	// is the alias s, the local directory src, or the alias of an access key.
	operandForm = regexp.MustCompile(` (s|src|` + strings.Join(scriptKeys, "|") + `)\b.*`)
)

// command splits a step's line into three: the words that select its row in the manual's table
// (such as "mc admin user"), the remaining words of the command, and the flags before its first
// operand.
func (s mcStep) command() (family, command, flags string) {
	line := "mc " + operandForm.ReplaceAllString(s.line, "")
	family = familyForm.FindString(line)
	rest := line[len(family)+1:]
	// "mirror --watch" has its own entry in the table, so its flag counts as a part of the command.
	if testedElsewhere[rest] != nil {
		return family, rest, ""
	}
	command, _, _ = strings.Cut(rest, " -")
	return family, command, rest[len(command):]
}
