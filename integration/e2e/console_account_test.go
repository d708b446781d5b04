//go:build linux

package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// customerTab opens a tab, and signs in as a customer who has the buckets photos and reports.
// Unlike openConsole, it uses the loopback address, because aws and rclone must reach the endpoint
// that the pages show.
func customerTab(t *testing.T) (*tab, *remote) {
	t.Helper()
	s := onServe(t).customer(t, "ada@example.com")
	newSDK(s).makeBucket(t, "photos")
	newSDK(s).makeBucket(t, "reports")
	c := openTab(t)
	c.signIn(s.console, s)
	return c, s
}

// press clicks on the elements that the CSS selectors name, one after the other, and waits until
// the page shows the text want. Without selectors, it only waits.
func (c *tab) press(want string, selectors ...string) {
	c.t.Helper()
	for _, selector := range selectors {
		c.do(selector, chromedp.Click(css(selector)))
	}
	c.await(fmt.Sprintf("document.querySelector('main').innerText.includes(%q)", want))
}

// valueOf waits until a form field has a value, and returns the value.
func (c *tab) valueOf(selector string) string {
	c.t.Helper()
	return c.await(fmt.Sprintf("document.querySelector(%q)?.value", selector)).(string)
}

// pastedClients runs aws and rclone in a home directory that has only the settings which the
// console has shown for a new key.
type pastedClients struct {
	t    *testing.T
	home string

	// tryAWS and tryRclone are the commands that the page suggests for trying the key.
	tryAWS, tryRclone string

	// The field aws has the start of the command in tryAWS, including the options that select the
	// access key. The field remote has the name of rclone's remote for that key, followed by a
	// colon.
	aws, remote string
}

// paste copies the settings for aws and rclone from the console's open page into the configuration
// files that the page names. It also remembers the commands that the page suggests.
func (p *pastedClients) paste(c *tab) {
	p.t.Helper()
	for _, card := range []string{"[data-client=aws-cli]", "[data-client=rclone]"} {
		file := c.await("document.querySelector('" + card + " code').textContent")
		p.succeeds("", fmt.Sprintf("mkdir -p $(dirname %s) && cat >>%[1]s <<'END'\n%sEND", file,
			c.valueOf(card+" textarea")))
	}
	p.tryAWS = c.valueOf("[data-client=aws-cli] input")
	p.tryRclone = c.valueOf("[data-client=rclone] input")
	// Keep the parts of the suggested commands that other commands need too: aws with its flags,
	// and the name of rclone's remote.
	p.aws, _, _ = strings.Cut(p.tryAWS, " s3 ls")
	p.remote = regexp.MustCompile(`ostor-\w+:`).FindString(p.tryRclone)
}

// succeeds runs a shell script, which must succeed and print want.
func (p *pastedClients) succeeds(want, script string) {
	p.t.Helper()
	if out, err := p.run(script); err != nil || !strings.Contains(out, want) {
		p.t.Errorf("%s: %v, want success with %q:\n%s", script, err, want, out)
	}
}

// fails runs a shell script, which must fail and print want.
func (p *pastedClients) fails(want, script string) {
	p.t.Helper()
	if out, err := p.run(script); err == nil || !strings.Contains(out, want) {
		p.t.Errorf("%s: %v, want a failure with %q:\n%s", script, err, want, out)
	}
}

// run runs a shell script in the clients' home directory, and returns its standard output mixed
// with its standard error.
func (p *pastedClients) run(script string) (string, error) {
	cmd := exec.CommandContext(p.t.Context(), "sh")
	cmd.Dir = p.home
	cmd.Stdin = strings.NewReader(script + "\n")
	cmd.Env = []string{"PATH=/usr/bin:/bin", "LANG=C.UTF-8", "HOME=" + p.home, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_PAGER=", "RCLONE_RETRIES=1"}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// TestConsoleKeyInThreeClicks makes restricted keys in the console, and checks with aws and rclone
// what each key may do. The first key must take only three clicks.
func TestConsoleKeyInThreeClicks(t *testing.T) {
	t.Parallel()
	c, s := customerTab(t)
	const folder = "Ada's $HOME*"
	// The objects are in two folders, and the name of the first folder is a prefix of the second
	// one's. An access key for the first folder must not be able to read the second object.
	for _, key := range []string{folder + "/q1.txt", folder + "-secret/pay.txt"} {
		if _, err := newSDK(s).c.PutObject(t.Context(), &awss3.PutObjectInput{Bucket: aws.String("reports"), Key: &key,
			Body: strings.NewReader("figures")}); err != nil {
			t.Fatal(err)
		}
	}
	const shown, denied = "Copy the secret key now", "AccessDenied"

	// Make a key that may read one folder, and count the clicks.
	c.await("(window.clicks = 0, addEventListener('mousedown', () => clicks++, true), true)")
	earliest := time.Now().Truncate(time.Minute)
	c.press("Your keys", "nav [href$=keys]", "[value=reports]")
	c.do("type the folder", chromedp.KeyEvent(kb.Tab+folder))
	c.press(shown, "button[value=key]")
	if clicks := c.await("clicks"); clicks != 3.0 {
		t.Errorf("the key took %v clicks from the first page", clicks)
	}
	// The page must describe the key, with an expiry that is 30 days after the minute in which the
	// key was made.
	text := c.await("document.querySelector('.meaning').textContent").(string)
	until, err := time.Parse("2 Jan 2006, 15:04 UTC.", strings.TrimPrefix(text, "Read reports/"+folder+"/, until "))
	const defaultLifetimeDays = 30
	made := until.AddDate(0, 0, -defaultLifetimeDays)
	if err != nil || made.Before(earliest) || made.After(time.Now()) {
		t.Errorf("the page says %q (%v)", text, err)
	}
	c.checkUsable("new key")

	// The copy button must copy the settings. Replace the clipboard, to see what it gets.
	c.await("navigator.clipboard.writeText = (text) => { window.copied = text }, true")
	c.press(shown, "[data-client=rclone] textarea + button")
	if copied := c.await("window.copied"); copied != c.valueOf("[data-client=rclone] textarea") {
		t.Errorf("the button copies %q", copied)
	}

	// With the pasted settings, the clients may read the folder, and nothing else.
	p := &pastedClients{t: t, home: t.TempDir()}
	// The clients upload a file of this size in two parts.
	if err := os.WriteFile(filepath.Join(p.home, "large"), make([]byte, 9<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	p.paste(c)
	const quoted = `"reports/Ada's \$HOME*"`
	p.succeeds("q1.txt", p.tryAWS)
	p.succeeds("q1.txt", p.tryRclone)
	p.succeeds("figures", "rclone cat "+p.remote+quoted+"/q1.txt")
	p.fails(denied, p.aws+" s3 rm s3://"+quoted+"/q1.txt")
	p.fails(denied, "rclone copy large "+p.remote+quoted)
	p.fails(denied, "rclone cat "+p.remote+quoted+"-secret/pay.txt")
	p.fails(denied, "rclone lsf "+p.remote+"photos")

	// Make a key that may write to one folder. It must not be able to change who has access.
	c.press("Your keys", "a.primary", "[value=photos]", "[value=write]", "[value=never]")
	c.do("type", chromedp.SendKeys(css("[name=folder]"), "phone"), chromedp.SendKeys(css("[name=label]"), "Camera"))
	c.press(shown, "button[value=key]")
	p.paste(c)
	p.succeeds("upload:", p.aws+" s3 cp large s3://photos/phone/first")
	p.succeeds("", "rclone copy large "+p.remote+"photos/phone")
	p.succeeds("", "rclone moveto "+p.remote+"photos/phone/first "+p.remote+"photos/phone/moved")
	p.succeeds("large\nmoved\n", p.tryRclone)
	p.fails(denied, p.aws+" s3api put-object-acl --bucket photos --key phone/large --acl public-read")
	p.fails(denied, p.aws+" s3api delete-bucket-policy --bucket photos")

	// Revoke the key that may write. Then make a personal key, whose access key and secret key the
	// user chooses.
	c.press("Create bucket", ".brand")
	// Go back to the address of the page that has shown the secret key.
	c.await("history.back() || true")
	c.press("Your keys")
	c.checkUsable("keys")
	c.pressAndConfirm("Key revoked", "[value=revoke]")
	p.fails("InvalidAccessKeyId", p.tryRclone)
	c.press("does not expire", "[data-open=new-personal-key]", "#new-personal-key summary")
	c.do("choose a key", chromedp.SendKeys(css("#new-personal-key [name=access-key]"), "ada:laptop"),
		chromedp.SendKeys(css("#new-personal-key [name=secret-key]"), "correct horse"))
	c.press(shown, "[value=personal-key]")
	p.paste(c)
	p.succeeds("photos", p.tryAWS)
	p.succeeds("photos", p.tryRclone)
	c.checkNoProblems("the keys")
}

// pressAndConfirm tests a button that asks for confirmation. It clicks the button and answers no,
// which must send no request. Then it clicks again, answers yes, and waits for the text want.
func (c *tab) pressAndConfirm(want, button string) {
	c.t.Helper()
	// Replace the browser's confirm dialog with a function that says no the first time and yes
	// afterwards. Also notice if a request is sent.
	c.await(`(window.asked = window.sent = 0, window.confirm = () => ++asked > 1,
		document.addEventListener('hx:request', () => sent++, {once: true}), true)`)
	const anyText = ""
	c.press(anyText, button)
	if got := c.await("`${asked} question, ${sent} requests`"); got != "1 question, 0 requests" {
		c.t.Fatalf("%s: %v", button, got)
	}
	c.press(want, button)
}

// TestConsoleUsers makes a policy, a group and a user in the console, and removes them again.
func TestConsoleUsers(t *testing.T) {
	t.Parallel()
	c, _ := customerTab(t)
	write := func(selector, text string) {
		t.Helper()
		c.do("type "+text, chromedp.SendKeys(css(selector), text))
	}

	// Make a policy. An extra "x" makes its JSON invalid. The editor must refuse that text, and
	// keep it.
	c.press("What does the policy allow", "nav [href$=policies]", "[data-open=new-policy]", "[value=photos]")
	c.checkUsable("policies")
	c.press("New policy", "[value=draft]")
	write("[name=name]", "read-photos")
	c.checkUsable("editor")
	write("#policy", "x")
	typed := c.valueOf("#policy")
	// The editor must name the line that has the error, even before the form is sent.
	c.press("Line ")
	c.press("The policy is not valid", "[value=create]")
	if c.valueOf("#policy") != typed || c.valueOf("[name=name]") != "read-photos" {
		t.Error("the form has lost its text")
	}
	write("#policy", kb.Backspace)
	c.press("may download objects")
	// The browser has logged the refusal as an error, which is expected.
	c.mu.Lock()
	c.problems = slices.DeleteFunc(c.problems, func(p string) bool { return strings.Contains(p, "status of 400") })
	c.mu.Unlock()
	c.press("Policy read-photos created", "[value=create]")
	c.press("Version 2", "[value=save]")
	c.checkUsable("policy")
	c.pressAndConfirm("Version deleted", "[value=delete-version]")

	// Make a group, and attach the policy.
	c.press("Create a group", "nav [href$=groups]", "[data-open=new-group]")
	write("[name=name]", "designers"+kb.Enter)
	c.press("Group designers created")
	write("select[name=attached]", "read")
	c.press("Policy attached", "[value=attach]")

	// Make a user with a group, an inline policy and a key. Then take these away again.
	c.press("Create a user", "nav [href$=users]", "[data-open=new-user]")
	c.checkUsable("users")
	write("[name=name]", "bob"+kb.Enter)
	c.press("New key of bob")
	c.press("Attached policies", "a.primary")
	write("select[name=other]", "designers")
	c.press("bob added to designers", "[value=join]")
	c.press("New policy", "[data-open=new-policy]", "[value=draft]")
	write("[name=name]", "read-all"+kb.Enter)
	c.press("Policy saved")
	c.press("Expires after", "[data-open=new-key]")
	c.checkUsable("key dialog")
	c.press("Read all buckets, until", "button[value=key]")
	c.press("Attached policies", "a.primary")
	c.pressAndConfirm("Key deactivated", "[value=deactivate]")
	c.checkUsable("user")
	c.pressAndConfirm("Policy deleted", "[value=delete-inline]")
	c.pressAndConfirm("bob is disabled", "[value=disable]")
	c.press("Add a user", "[href$=designers]")
	c.checkUsable("group")
	c.pressAndConfirm("bob removed", "[value=leave]")
	c.pressAndConfirm("Policy detached", "[value=detach]")
	c.pressAndConfirm("Group designers deleted", "[value=delete]")

	// Search for the user bob, by a part of the name in capitals. Then delete the user and the
	// policy.
	c.press("The account has 1 of", "nav [href$=users]")
	write("[name=find]", "OBx")
	c.press("No name matches")
	write("[name=find]", kb.Backspace)
	c.press("Attached policies", "[href$=bob]")
	c.pressAndConfirm("User bob deleted", "[value=delete]")
	c.press("Versions", "nav [href$=policies]", "[href$=read-photos]")
	c.pressAndConfirm("Policy read-photos deleted", "[value=delete]")
	c.checkNoProblems("the end")
}
