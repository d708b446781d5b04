//go:build linux

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"ostor/daemon"
	"ostor/integration/internal/transcript"
	"ostor/internal/testkit/must"
)

// TestCustomersPage runs the commands of docs/customers.md, and then those of
// docs/reference/iam.md.
func TestCustomersPage(t *testing.T) {
	t.Parallel()
	s := onServe(t).customer(t, "customer@example.com")
	r := accountReader(t, s).Fill("YOUR_ACCESS_KEY", s.access).Fill("YOUR_SECRET_KEY", s.secret).
		MayFail("aws s3 rm", "aws s3 ls")
	r.FollowPage("customers.md")
	r.FollowPage("reference/iam.md")
}

// TestUsageForABill follows the section of docs/administration.md about usage for a bill. That
// section shows figures only after a full hour has passed, so the test records the usage itself,
// with a clock that is ahead. integration/packages follows the other sections.
func TestUsageForABill(t *testing.T) {
	t.Parallel()
	s := serve(t)
	r := accountReader(t, s)
	r.Follow("administration.md", "Create an account for a customer")
	r.Follow("administration.md", "Add a user for one bucket")

	// Record the usage as a gateway would do three minutes after the next full hour.
	c := daemon.Defaults()
	c.Run = s.store.RunDir
	c.Log = "error"
	running, err := daemon.FindRunning(c, s.store.Dir)
	must.Succeed(t, err)
	afterTheHour := func() time.Time { return time.Now().Truncate(time.Hour).Add(time.Hour + 3*time.Minute) }
	env := &daemon.Env{Path: s.store.Dir, FS: running.Store.FS, Log: running.Log}
	must.Succeed(t, daemon.NewRecorder(env, running.Topology, "test", afterTheHour).Record(t.Context()))
	must.Succeed(t, running.Close())

	// Replace the page's dates with a period around today. The columns of figures may differ from
	// the page, but must count the one object that the earlier sections have stored.
	day := func(n int) string { return time.Now().UTC().AddDate(0, 0, n).Format(time.DateOnly) }
	printed := r.Fill("--from 2027-01-01 --to 2027-02-01", "--from "+day(-20)+" --to "+day(10)).
		// The pattern matches the columns of figures, which Vary allows to differ.
		Vary(`\d+ B \d+ \d+ \d+ B [\d.]+ k?B`).Follow("administration.md", "Get the usage for a bill")
	if !regexp.MustCompile(`\d +6 B +1 `).MatchString(printed) {
		t.Errorf("want one object of 6 bytes, got\n%s", printed)
	}
}

// accountReader returns a reader that follows pages of the manual. It runs all commands on this
// machine, whether a page means them for the server or for the user's own computer.
func accountReader(t *testing.T, s *remote) *transcript.Reader {
	home := t.TempDir()
	env := append(clientEnvironment(t, home), "OSTOR_MOUNT="+s.store.Dir, "OSTOR_LOCAL_DIR="+s.store.LocalDir,
		"OSTOR_RUN_DIR="+s.store.RunDir)
	return transcript.NewReader(t, func(step transcript.Step) (string, error) {
		shell := exec.CommandContext(t.Context(), "bash", "-ec", transcript.InSession(home+"/.session", step.Command))
		shell.Dir = home
		shell.Env = env
		out, err := shell.CombinedOutput()
		return string(out), err
	}).Fill("127.0.0.1:9000", s.host(t))
}

// TestClientTerraformIAM checks that Terraform's AWS provider can create, change and destroy the
// resources of testdata/terraform-iam. After each apply, a plan must show no changes. The new
// access key must have the rights that it was given.
func TestClientTerraformIAM(t *testing.T) {
	t.Parallel()
	home := t.TempDir()
	env := withTofu(t, home)
	s := onServe(t).customer(t, "customer@example.com")
	config, err := os.ReadFile("testdata/terraform-iam/main.tf")
	must.Succeed(t, err)
	writeClientFile(t, filepath.Join(home, "main.tf"), string(config))
	const flags = " -no-color -input=false -parallelism=40"
	const apply, plan = "tofu apply -auto-approve" + flags, "tofu plan -detailed-exitcode" + flags
	const aws = "aws --region us-east-1 --endpoint-url $AWS_ENDPOINT_URL "

	// With second=true, the configuration has other names, tags and policies. The new key may write
	// to one folder, but not outside of it. After the resources are destroyed, the last command
	// must count no IAM entities.
	pageCommands{
		commands: []string{
			apply + " -var second=false\n",
			plan + " -var second=false\n",
			apply + " -var second=true\n",
			plan + " -var second=true\n",
			"(export $(tofu output -raw keys); " + aws + "s3 cp main.tf 's3://app/a b+ü/' && ! " + aws +
				"s3 cp main.tf s3://app/)\n",
			apply + " -var second=true -destroy\n",
			aws + "iam get-account-summary --query 'sum(SummaryMap.[Users,Groups,Roles,Policies,Providers])'\n",
		},
		// Only the output of the last command, which has the index 6, is compared.
		shown: map[int]string{6: "0\n"},
	}.run(t, home, append(env, "AWS_ACCESS_KEY_ID="+s.access, "AWS_SECRET_ACCESS_KEY="+s.secret,
		"AWS_ENDPOINT_URL="+s.endpoint, "TF_VAR_endpoint="+s.endpoint))
}
