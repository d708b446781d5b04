package s3admin

import (
	"bufio"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"ostor"
	"ostor/cmd/internal/apply"
	"ostor/cmd/internal/endpoint"
	"ostor/discovery"
	"ostor/internal/fault"
	"ostor/internal/iam/declared"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// applyFixture is the fixture for tests of ostor apply: a running server, and a directory with the
// sample file from the package apply.
type applyFixture struct {
	*testing.T
	*server
	file, sample string // the path of the file to apply, and its original text
	endpoint     *endpoint.Endpoint
	via          []string // the flags that name the store
}

func startApplyFixture(t *testing.T) *applyFixture {
	dir := t.TempDir()
	d := &applyFixture{T: t, server: startServer(t), file: filepath.Join(dir, "store.yaml")}
	must.Succeed(d, os.CopyFS(dir, os.DirFS("../apply/testdata")))
	sample, err := os.ReadFile(d.file)
	must.Succeed(d, err)
	d.useProfile(t)
	const urlOfProfile = ""
	d.endpoint, err = endpoint.Find(t.Context(), urlOfProfile, "shop")
	must.Succeed(d, err)
	d.sample = string(sample)
	d.via = []string{"--profile", "shop"}
	return d
}

// onMount returns the flags with which a command reaches the store through its directory.
func (d *applyFixture) onMount() []string { return []string{"--mount", d.dir, "--run-dir", d.runDir} }

// write replaces the content of the file that the tests apply.
func (d *applyFixture) write(text string) { must.Succeed(d, os.WriteFile(d.file, []byte(text), 0o600)) }

// command runs a command line of ostor admin on the store, and returns its output. It stops the
// test if the command fails.
func (d *applyFixture) command(line string) string {
	d.Helper()
	out, err := d.run(append(strings.Fields(line), d.via...)...)
	must.Succeed(d, err)
	return out
}

// apply writes text to the file, applies it, and checks that the output has the lines in want. A
// dry run must predict the changes, and a second run must find nothing to change.
func (d *applyFixture) apply(text string, want ...string) {
	d.Helper()
	d.write(text)
	// unchanged runs apply with flags, and checks that the run adds nothing to the audit log.
	unchanged := func(flags string) string {
		before := d.audit()
		out := d.command("apply -f " + d.file + flags)
		if d.audit() != before {
			d.Errorf("this run is in the audit log:\n%s", out)
		}
		return out
	}

	// The real run prints the same changes as the dry run, and one line of summary.
	plan, _, _ := strings.Cut(unchanged(" --dry-run"), "Dry run:")
	out := d.command("apply -f " + d.file)
	if !strings.HasPrefix(out, plan) || strings.Count(out[len(plan):], "\n") > 1 {
		d.Errorf("planned:\n%s\ndone:\n%s", plan, out)
	}
	if again := unchanged(""); !strings.HasSuffix(again, "Nothing to change.\n") {
		d.Errorf("the second run:\n%s", again)
	}
	for _, line := range want {
		if !strings.Contains(out, line+"\n") {
			d.Errorf("no %q in:\n%s", line, out)
		}
	}
	// All secrets of the sample begin with "hush".
	if all := out + d.audit(); strings.Contains(all, "hush") {
		d.Errorf("a secret is in:\n%s", all)
	}
}

// audit returns the store's audit log. It stops the test if the reply lacks the creation of the
// fixture's own user.
func (d *applyFixture) audit() string {
	log := d.request(d.T, "GET /-/admin/v1/audit?limit=1000")
	if !strings.Contains(log, "create-user") {
		d.Fatal(log)
	}
	return log
}

// expect sends S3 requests that are signed with secret, and checks their status. Each line has the
// form "ACCESS-KEY METHOD TARGET STATUS".
func (d *applyFixture) expect(secret string, lines ...string) {
	d.Helper()
	for _, line := range lines {
		f := strings.Fields(line)
		accessKey, method, target, status := f[0], f[1], f[2], f[3]
		r, err := http.NewRequestWithContext(d.Context(), method, target, strings.NewReader(""))
		must.Succeed(d, err)
		reply, err := d.endpoint.As(aws.Credentials{AccessKeyID: accessKey, SecretAccessKey: secret})(r)
		must.Succeed(d, err)
		reply.Body.Close()
		if !strings.HasPrefix(reply.Status, status) {
			d.Errorf("%s: got %s", line, reply.Status)
		}
	}
}

// These are the secret keys in the sample: that of the key "web", and that of all other keys.
const webSecret, otherSecret = "hush-of-web", "hush-of-others"

// TestApply applies the sample file and several edited versions of it. After each, it checks with
// S3 requests what the keys may do.
func TestApply(t *testing.T) {
	d := startApplyFixture(t)
	profile := d.via
	d.via = d.onMount()
	d.apply(d.sample, "15 created, 0 changed, 0 deleted.")
	d.expect(otherSecret, "ann PUT /reports/public/a 200", "ann PUT /reports/public-not 200", "ann GET /photos 200",
		"ann DELETE /reports/public/a 403", "ann PUT /photos/a 403", "boss GET /-/admin/v1/users 200",
		"acme PUT /acme/a 200", "acme-web GET /acme/a 200", "acme-web GET /photos 403", "ann GET /acme/a 403")
	// The user may watch the events of a bucket only below the folder that they may read.
	const watch = "web GET /reports?events=s3%3AObjectCreated%3APut"
	d.expect(webSecret, watch+"&prefix=public/ 200", watch+" 403")
	d.expect(webSecret, "web PUT /photos/a 200", "web GET /photos/a 200", "web GET /photos 200",
		"web POST /photos/b?uploads 200", "web DELETE /photos/b 204", "web GET /reports/public/a 200",
		"web GET /reports?prefix=public/ 200", "web GET /reports 403", "web GET /reports/public-not 403",
		"web PUT /reports/public/a 403", "web DELETE /photos 403", "web PUT /photos/a?acl 403",
		"web PUT /photos 200", "web PUT /another 403")

	// Apply through the endpoint from here on, so that the gateway sees each change at once.
	d.via = profile
	// A different order of the fields in a policy does not count as a change.
	d.apply(strings.NewReplacer("Effect: Allow", "Action: s3:*", "Action: s3:*", "Effect: Allow").Replace(d.sample),
		"Nothing to change.")

	// Edit many values at once. The arguments are pairs of old and new text.
	d.apply(strings.NewReplacer("secrets/web", "secrets/other", "[photos]", "[photos/new/]", "10GB", "20GB",
		"1TB", "0", "2099-12-31", "never", "[auditors]", "[]", "groups: [all]", "disabled: true",
		"boss,", "boss, disabled: true,", "- photos", "- {name: photos, versioning: true}",
		"policyFile: no-delete.json",
		"policy: {Statement: {Effect: Deny, Action: 's3:PutObject', Resource: '*'}}").Replace(d.sample),
		"readWrite: photos -> photos/new", "quota: 10GB -> 20GB", "groups: auditors -> (none)",
		"0 created, 9 changed, 0 deleted.")
	d.expect(webSecret, "web PUT /photos/new/a 403")
	d.expect(otherSecret, "web PUT /photos/new/a 200", "web PUT /photos/a 403", "ann GET /photos 403",
		"ann PUT /reports/a 403", "ann DELETE /reports/a 204", "boss GET / 403")

	// The sample does not say that anybody is enabled, so the disabled user and key stay disabled.
	d.apply(d.sample)
	d.expect(otherSecret, "acme-web GET /acme/a 403", "boss GET / 403")

	// Entries that are left out of the file stay. Only "delete: true" deletes.
	d.apply("buckets: [photos]", "not in the file: user web", "Nothing to change.")
	d.apply(`
policies: [{name: no-delete, delete: true}]
groups: [{name: auditors, delete: true}]
users:
  - {name: site, read: photos, keys: [{accessKey: web, secretFile: secrets/web}]}
  - {name: web, delete: true}
  - {name: ann, read: photos, keys: [{accessKey: ann, delete: true}]}`, "2 created, 1 changed, 5 deleted.")
	d.expect(webSecret, "web GET /photos/a 200", "web PUT /photos/a 403")
	d.expect(otherSecret, "ann GET /photos/a 403")
}

// TestApplyIAM checks that root keys from the file may create users through the IAM API, and that a
// later apply leaves these users alone.
func TestApplyIAM(t *testing.T) {
	d := startApplyFixture(t)
	d.apply(d.sample)
	const form = "Action=CreateUser&Version=2010-05-08&UserName=mine"
	for _, key := range []string{"acme", "boss"} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodPost, d.Endpoint+"/", strings.NewReader(form))
		must.Succeed(d, err)
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		keys := aws.Credentials{AccessKeyID: key, SecretAccessKey: otherSecret}
		must.Succeed(d, v4.NewSigner().SignHTTP(t.Context(), keys, r,
			fmt.Sprintf("%x", sha256.Sum256([]byte(form))), "iam", "us-east-1", time.Now()))
		reply, err := testhttp.Client.Do(r)
		must.Succeed(d, err)
		reply.Body.Close()
		if reply.StatusCode != http.StatusOK {
			t.Errorf("%s: %s", key, reply.Status)
		}
	}
	d.apply(d.sample, "Nothing to change.")
}

// TestApplyConflicts checks that apply refuses a file with a conflict before it changes anything,
// even if the conflict is in the last account of the file.
func TestApplyConflicts(t *testing.T) {
	d := startApplyFixture(t)
	d.apply(d.sample)
	// Prepare the conflicts: a user and a key that apply has not made, a disabled account, and a
	// limit of two users in each account.
	d.command("create-user -e bob --owner acme@example.com")
	d.command("gen-access-key -e acme@example.com --key by-hand")
	d.apply("customers: [{email: off, buckets: [{name: versions, versioning: true}]}]")
	d.command("disable-user -e off")
	d.request(t, `PATCH /-/admin/v1/settings {"`+discovery.SettingMaxUsers+`":2}`)
	d.via = d.onMount()
	const acme, secret = "acme@example.com, ", ", secretFile: secrets/web}]"
	before := d.audit()

	// Each case has the YAML that follows "email: " in the entry of a customer, and a pattern of
	// the expected error.
	for _, tc := range [][2]string{
		{acme + "buckets: [photos]", "belongs to user"},
		{"new, buckets: [photos]", "belongs to user"},
		{acme + "ownerKeys: [{accessKey: web, adopt: true" + secret, "belongs to another user"},
		{acme + "ownerKeys: [{accessKey: acme-web, delete: true}]", "belongs to another user"},
		{"new, ownerKeys: [{accessKey: web" + secret, "belongs to another user"},
		{"new, ownerKeys: [{accessKey: old, expires: 2020-01-01" + secret, "expired already"},
		{acme + "ownerKeys: [{accessKey: by-hand" + secret, "adopt: true"},
		{acme + "ownerKeys: [{accessKey: by-hand, delete: true}]", "does not delete it"},
		{acme + "users: [{name: web, keys: [{accessKey: acme-web, iam: true" + secret + "}]", "cannot get iam"},
		{acme + "users: [{name: bob}]", "adopt: true"},
		{acme + "users: [{name: bob, adopt: true, delete: true}]", "does not delete it"},
		{acme + "users: [{name: web, read: photos}]", "no bucket photos"},
		{acme + "users: [{name: web, policies: no-delete}]", "no policy no-delete"},
		{"new, users: [{name: web, groups: all}]", "no group all"},
		{acme + "groups: [{name: all, delete: true}]", "remove its users"},
		{acme + "groups: [{name: all, delete: true}], users: [{name: web, groups: all}]", "which line 2 deletes"},
		{acme + "users: [{name: third}]", "limit of 2"},
		{"new, users: [{name: a}, {name: b}, {name: c}]", "limit of 2"},
		{"bob", "is a user in account"},
		{"off, buckets: [more]", "account is disabled"},
		{"off, users: [{name: a}]", "account is disabled"},
		{"off, buckets: [{name: versions, versioning: false}]", "keeps versions"},
	} {
		d.write("buckets: [first]\ncustomers: [{email: " + tc[0] + "}]")
		_, err := d.run(append([]string{"apply", "-f", d.file}, d.via...)...)
		if err == nil || !regexp.MustCompile("store.yaml: line 2: .*"+tc[1]).MatchString(err.Error()) {
			t.Errorf("%s: got %v, want %s", tc[0], err, tc[1])
		}
	}
	if d.audit() != before {
		t.Error("a refused file has changed something")
	}

	// With "adopt: true", apply may change the user that it has not made.
	d.apply("customers: [{email: "+acme+"users: [{name: bob, adopt: true, read: acme, keys: [{accessKey: bob"+secret+
		"}]}]", "1 created, 1 changed, 0 deleted.")
	d.expect(webSecret, "bob GET /acme 200", "bob PUT /acme/a 403")
}

// TestApplyTruncated applies the sample cut off at and within each line, as after an incomplete
// write. No such file may delete anything.
func TestApplyTruncated(t *testing.T) {
	d := startApplyFixture(t)
	d.apply(d.sample)
	text := ""
	accepted := 0
	for line := range strings.Lines(d.sample) {
		// Cut the line before its last character and its line feed, and then after the line feed.
		for _, end := range []string{line[:len(line)-2], line} {
			d.write(text + end)
			out, err := d.run("apply", "-f", d.file, "--profile", "shop", "--json")
			if err == nil {
				accepted++
			}
			if strings.Contains(out, `"delete"`) {
				t.Errorf("%s\n%s", text+end, out)
			}
		}
		text += line
	}

	// Enough of the truncated files must have been valid for the test to mean something.
	if out := d.command("apply -f " + d.file); accepted < 10 || strings.Contains(d.audit(), "iam:DeleteAccessKey") {
		t.Errorf("%d parts were accepted, or a key was deleted:\n%s", accepted, out)
	}
	d.expect(webSecret, "web PUT /photos/a 200")
}

// TestApplyTogether interrupts an apply by losing the reply to its first changes. Then it checks
// that four concurrent runs make each of the remaining changes exactly once.
func TestApplyTogether(t *testing.T) {
	d := startApplyFixture(t)

	// Add so many users to the sample that apply needs several requests.
	users := "\nusers:\n"
	for i := range 2 * declared.Batch {
		users += fmt.Sprintf("  - {name: u%d, read: photos, keys: [{accessKey: key%[1]d, secretFile: secrets/web}]}\n",
			i)
	}
	text := strings.Replace(d.sample, "\nusers:\n", users, 1)
	d.write(text)
	file, err := apply.Read(d.file, nil)
	must.Succeed(d, err)

	// Drop the reply to the first request that changes something, as the audit log shows.
	before := d.audit()
	_, err = file.Apply(t.Context(), func(r *http.Request) (*http.Response, error) {
		reply, err := d.endpoint.As(d.admin)(r)
		if err == nil && d.audit() != before {
			reply.Body.Close()
			return nil, fault.Unavailable
		}
		return reply, err
	}, apply.Options{Progress: io.Discard})
	if err == nil || !strings.Contains(err.Error(), "another run does the rest") {
		t.Fatal(err)
	}

	// A dry run says which changes are left. Four concurrent runs must together print each of these
	// changes once, with a "+".
	var plan apply.Report
	must.Succeed(d, json.Unmarshal([]byte(d.command("apply --json --dry-run -f "+d.file)), &plan))
	var runs sync.WaitGroup
	var outs [4]string
	for i, via := range [][]string{d.via, d.onMount(), d.onMount(), d.onMount()} {
		runs.Go(func() {
			var err error
			outs[i], err = d.run(append([]string{"apply", "-f", d.file}, via...)...)
			if err != nil {
				t.Error(err)
			}
		})
	}
	runs.Wait()
	if made := strings.Count(fmt.Sprint(outs), "  + "); made != len(plan.Changes) || made < 2*declared.Batch {
		t.Errorf("the runs have made %d things, want %d", made, len(plan.Changes))
	}
	d.apply(text, "Nothing to change.")
	d.expect(webSecret, "key0 GET /photos 200", "key99 GET /photos 200")
}

// TestApplyWatch checks that apply --watch waits for the store, and applies a changed secret. After
// a mistake in the file it exits, except in a pod, where it goes on and applies the corrected file.
func TestApplyWatch(t *testing.T) {
	t.Run("in a shell", func(t *testing.T) { watchFile(t, "") })
	t.Run("in a pod", func(t *testing.T) { watchFile(t, "127.0.0.1") })
}

// watchFile is the body of TestApplyWatch. kubernetes is the value of KUBERNETES_SERVICE_HOST,
// which is set only in a pod.
func watchFile(t *testing.T, kubernetes string) {
	t.Setenv("KUBERNETES_SERVICE_HOST", kubernetes)
	d := startApplyFixture(t)
	// The command is started on a path at which the store appears only later.
	later := filepath.Join(t.TempDir(), "later")
	r, w := io.Pipe()
	cmd := rootCommand(open)
	cmd.SilenceUsage = true
	cmd.SetOut(w)
	cmd.SetErr(w)
	cmd.SetArgs([]string{"apply", "-f", d.file, "--wait", "5m", "--watch", "--mount", later, "--run-dir", d.runDir})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { w.CloseWithError(cmd.ExecuteContext(ctx)) })
	defer func() {
		cancel()
		r.Close()
		running.Wait()
	}()
	lines := bufio.NewScanner(r)
	// await reads the command's output up to a line that contains want.
	await := func(want string) {
		t.Helper()
		for !strings.Contains(lines.Text(), want) {
			if !lines.Scan() {
				t.Fatalf("no line has %q: %v", want, lines.Err())
			}
		}
	}
	// The command waits for the store, and applies the file once the store appears.
	await("waiting:")
	must.Succeed(d, os.Symlink(d.dir, later))
	await("15 created")
	// A change to a secret's file is applied too.
	must.Succeed(d, os.WriteFile(filepath.Join(filepath.Dir(d.file), "secrets/web"), []byte("a-new-secret"), 0o600))
	await("0 created, 1 changed")
	d.expect("a-new-secret", "web GET /photos 200")

	// Make a mistake in the file. Outside a pod, the output then ends with the command's error.
	d.write("bucket: [photos]")
	await("line 1: unknown field")
	if kubernetes != "" {
		d.write(d.sample)
		await("Nothing to change.")
	} else if _, err := io.Copy(io.Discard, r); err == nil {
		t.Error("the command ends without an error")
	}
}

// TestApplyFirstUser checks that apply needs --create-first-user in a store without the first
// account, as in a new cluster.
func TestApplyFirstUser(t *testing.T) {
	d := startApplyFixture(t)
	d.command("delete-user -e " + ostor.FirstUser)
	_, err := d.run("apply", "-f", d.file, "--profile", "shop")
	if err == nil || !strings.Contains(err.Error(), "--create-first-user") {
		t.Errorf("without the flag: %v", err)
	}
	d.via = append(d.via, "--create-first-user")
	d.apply(d.sample, "+ owner "+ostor.FirstUser)
	d.expect(otherSecret, "boss GET /-/admin/v1/users 200", "acme GET /-/admin/v1/users 403",
		"ann GET /-/admin/v1/users 403")
}
