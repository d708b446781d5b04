package s3

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// changedReply describes a reply that has changed on purpose since a release. It excuses the
// failures that the change causes in the conformance table of that release.
type changedReply struct {
	version string // the releases that answered differently, separated by spaces
	// failure is a regular expression for the excused failures. The text of a failure is
	// "SECTION/CASE: message".
	failure string
	reason  string
}

var changedReplies = []changedReply{
	{"0.1.0", `^bucket/location: .*got 200`, "without --region, a bucket may have every LocationConstraint"},
	{"0.2.0", `^bucket/location: .*got 200`, "without --region, a bucket may have every LocationConstraint"},
	{"0.2.0", `^notifications/targets: .*got 200`, "without --region, an ARN may name every region"},
	{"0.1.0", `list-type=1 .*got 200`, "Amazon answers every list-type but 2 with version 1"},
	{"0.2.0", `list-type=1 .*got 200`, "likewise"},
	{"0.1.0", `, want 501`, "the operation or its option is implemented"},
	{"0.1.0", `^(condition_keys/s3:(x-amz-acl|x-amz-grant-|RequestObjectTag)|policy/lists_of_new_objects)`,
		"s3:PutObject alone let a writer publish an object, or give it the tags that policies trust"},
	{"0.1.0", `^actions/GetObject(Version)?Attributes_GET: .*got 403`,
		"GetObjectAttributes answered callers who may not read the object"},
	{"0.1.0", `^checksum/attributes: .*the reply has "<Checksum>"`, "every object has a checksum, as at Amazon"},
	{"0.1.0", `^multipart/copied_as_a_whole: .*(the reply has "-2|partNumber=2 )`,
		"a copy shares the parts of its source since 0.2.0, whose table asks for that"},
	{"0.1.0", `x-amz-meta-m is "=\?UTF-8`, "metadata outside of ASCII comes in encoded words, as at Amazon"},
	{"0.2.0", `x-amz-meta-m is "=\?UTF-8`, "metadata outside of ASCII comes in encoded words, as at Amazon"},
	{"0.2.0", `^policy/tags_and_ACLs_of_new_objects: .*x-amz-(acl|grant).*, want 403`,
		"an upload needs s3:PutObjectAcl only to share the object with others, as at Amazon"},
	{"0.2.0", `^acl/.*, want 405 MethodNotAllowed`, "grants to e-mail addresses work"},
	{"0.2.0", `^acl/bad_documents: GET .*: the reply lacks`, "one of its bad documents is a grant to an address"},
	{"0.1.0", `^(lock/retention|policy/bad_documents): .*got 400 Malformed(XML|Policy), want 400 (InvalidArg|Missing)`,
		"Amazon's codes for a retention whose date is none, and for an empty policy"},
	{"0.2.0", `^(lock/retention|policy/bad_documents): .*got 400 Malformed(XML|Policy), want 400 (InvalidArg|Missing)`,
		"likewise"},
	{"0.1.0", `^delete/bad: .*got 400 MalformedXML, want 200`, "Amazon refuses a DeleteObjects that lacks a key"},
	{"0.2.0", `^delete/bad_documents: .*got 400 (MalformedXML|UserKeyMustBeSpecified), want 200`, "likewise"},
	{"0.2.0", `^tagging/copies: .*"x-amz-tagging: a=b"\]: got 200`, "Amazon ignores tags without their directive"},
	{"0.1.0 0.2.0 0.3.0",
		`^(condition_keys/s3:(locationconstraint|x-amz-object-ownership)|policy/existing_tag_s3:DeleteObject):`,
		"a condition key exists only for the actions that have it at Amazon"},
	{"0.1.0 0.2.0 0.3.0",
		`^access/public-read-write_.*: POST \S+\?uploads .*got 403|^acl/anonymous_writes: \w+ \S+\?\S*upload`,
		"anonymous clients cannot begin multipart uploads, as at Amazon"},
	{"0.1.0 0.2.0 0.3.0", `^multipart/.*got 400 InvalidRange, want 416`,
		"Amazon's status for a part beyond its source"},
	{"0.2.0 0.3.0", `^logging/target.*got 200 , want 400 InvalidTargetBucketForLogging`,
		"Amazon stores logging before the target admits the service"},
	{"0.2.0 0.3.0", `^version/null_version: .*got 400 InvalidArgument, want 404`,
		"Amazon refuses a version id in a bucket that never had versioning"},
	{"0.3.0", `^acl/grants_(by_header|to_addresses): GET \S+\?acl .*the reply (lacks|must not contain)`,
		"s3cmd revokes a grant by address only if the ACL shows the address"},
	{"0.1.0 0.2.0 0.3.0 0.4.0", `(?s)^checksum/\w+_composite: (POST .*missing for part 1|HEAD .*"Range: bytes=0-"\])`,
		"Amazon and MinIO need the parts' checksums to complete a composite one; the HEAD reads that object"},
	{"0.2.0 0.3.0 0.4.0", `^tagging/header: .*"x-amz-tagging: =1"\]: got 400 InvalidArgument`,
		"Amazon's code for a header that is no list of tags"},
	{"0.3.0 0.4.0", `^unsupported/sub-resources: GET \S+\?annotation .*got 200`, "an object lists no annotations"},
	{"0.2.0 0.3.0 0.4.0 0.5.0", `^configurations/limits: .*got 204 , want 400 TooManyConfigurations`,
		"a bucket takes 1,000 configurations of a kind, as at Amazon"},
	{"0.1.0 0.2.0 0.3.0 0.4.0 0.5.0",
		`^policy/bad_documents: (PUT .*got 204 , want 400 MalformedPolicy|GET .*got 200 , want 404)`,
		"one of its bad documents has 20 KB of spaces, which Amazon does not count"},
}

// TestConformanceOfReleases runs the conformance table of each release on today's gateway. Each
// failure needs an excuse in changedReplies. A case that is the same in the next release runs only
// once, and its result counts for both.
func TestConformanceOfReleases(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "builds and runs the table of each release")
	// Go from the newest release to the oldest, so that next has the results of the following one.
	next := tableRun{cases: t.TempDir()}
	for _, r := range slices.Backward(releases.All(t)) {
		run := tableRun{cases: t.TempDir()}
		t.Run(r.Version, func(t *testing.T) {
			run.failures = runTableOf(t, r, run.cases, next)
			next = run
			failures := slices.Concat(slices.Collect(maps.Values(run.failures))...)
			slices.Sort(failures)

			// Remove the excused failures. Each excuse for this release must be needed.
			for _, c := range changedReplies {
				if !slices.Contains(strings.Fields(c.version), r.Version) {
					continue
				}
				before := len(failures)
				failures = slices.DeleteFunc(failures, regexp.MustCompile(c.failure).MatchString)
				if len(failures) == before {
					t.Errorf("the row %q of changedReplies excuses nothing: remove it", c.reason)
				}
			}
			for _, f := range failures {
				t.Errorf("%s answered otherwise. Bring its reply back, or add a row to changedReplies if it was "+
					"wrong.\n%s", r.Version, f)
			}
		})
	}
}

// tableRun is the result of running the conformance table of one release.
type tableRun struct {
	cases    string              // a directory with an empty file for each case, named by its hash
	failures map[string][]string // by the name of the case
}

// tableEdits returns the replacements to make in the source code of a release's conformance table.
// They let a case continue after a failure, so that an intended change does not hide the case's
// later steps. They also make the table call the functions in testdata/release_test.go.
func tableEdits(t *testing.T, r releases.Release) *strings.Replacer {
	edits := []string{"if t.Failed() {", "if false {", "s.runCase(t, c)", "s.runChangedCase(t, c)"}
	if !r.AtLeast(t, "0.3.0") {
		edits = append(edits, "strings.Contains(got.body, part)", "replyContains(got.body, part)")
	}
	return strings.NewReplacer(edits...)
}

// runTableOf runs the conformance table of a release against a new site, and returns the failures
// by case. It creates a file for each case in the directory that the argument cases names. The
// parameter "next" is the run of the following release. A case that is unchanged there is skipped,
// and gets its result from next.
func runTableOf(t *testing.T, r releases.Release, cases string, next tableRun) map[string][]string {
	s := newSite(t, 1, 1)
	sources, err := filepath.Glob(filepath.Join(r.Source(t), "integration/conform/*.go"))
	must.Succeed(t, err)
	scratch := t.TempDir()

	// Copy the edited table and its runner to a scratch directory, and name the files in the
	// arguments of go test. The compiler's optimisations would take longer than they save.
	args := []string{"test", "-json", "-count=1", "-vet=off", "-gcflags=-N -l", "-run", "^TestRelease$"}
	args = append(args, "-timeout=0") // the timeout of the outer test applies instead
	add := func(name, text string) {
		args = append(args, filepath.Join(scratch, name))
		must.Succeed(t, os.WriteFile(filepath.Join(scratch, name), []byte(text), 0o600))
	}
	runner, err := os.ReadFile("testdata/release_test.go")
	must.Succeed(t, err)
	add("release_test.go", string(runner))
	for _, path := range sources {
		text, err := os.ReadFile(path)
		must.Succeed(t, err)
		add(filepath.Base(path), tableEdits(t, r).Replace(string(text)))
	}
	site, err := json.Marshal(s.conformSite(t))
	must.Succeed(t, err)

	// Run the table inside today's module, so that it finds its dependencies in Go's cache.
	test := exec.CommandContext(t.Context(), "go", args...)
	test.Env = append(os.Environ(), "CONFORM_SITE="+string(site), "CONFORM_CASES="+cases,
		"CONFORM_NEXT_CASES="+next.cases)
	out, err := test.CombinedOutput()

	// Collect the failures of each case from the JSON events of go test. The messages of a test are
	// the indented lines of its output.
	failures := map[string][]string{}
	printed := map[string]string{}
	var passed, unchanged int
	ended := false
	for line := range bytes.Lines(out) {
		var e struct{ Action, Test, Output string }
		if json.Unmarshal(line, &e) != nil {
			continue // this line is a message of the go command
		}
		switch name := strings.TrimPrefix(e.Test, "TestRelease/tables/"); {
		case e.Action == "output" && strings.HasPrefix(e.Output, "    "):
			printed[name] += e.Output
		case e.Test == "TestRelease":
			// "ended" records that the whole test has reported its result.
			ended = ended || e.Action == "pass" || e.Action == "fail"
		case e.Action == "pass":
			passed++
		case e.Action == "skip":
			// The runner skips a case that is the same in the following release.
			unchanged++
			failures[name] = next.failures[name]
		case e.Action == "fail":
			// Each message begins with a file name and a line number. The text before the first
			// message is dropped.
			for _, report := range reportStart.Split(printed[name], -1)[1:] {
				failures[name] = append(failures[name], name+": "+report)
			}
		}
	}
	if !ended || passed == 0 || bytes.Contains(out, []byte("panic: ")) {
		t.Fatalf("the table of %s did not run to its end: %v\n%s", r.Version, err, out[max(len(out)-4000, 0):])
	}
	t.Logf("%d cases have passed, and %d are the same as in the next release", passed, unchanged)
	return failures
}

// reportStart matches the file name and line number with which package testing begins a message.
var reportStart = regexp.MustCompile(`(?m)^    \w+\.go:\d+: `)
