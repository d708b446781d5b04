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

// customerTab returns a tab in which a customer with the buckets photos and reports is signed in.
// The tab uses the loopback address, because aws and rclone must reach the endpoint that the pages
// show.
func customerTab(t *testing.T) (*tab, *remote) {
	t.Helper()
	s := onServe(t).customer(t, "ada@example.com")
	newSDK(s).makeBucket(t, "photos")
	newSDK(s).makeBucket(t, "reports")
	c := openTab(t)
	c.signIn(s.console, s)
	return c, s
}

// press clicks on elements, one after the other, and waits for a text.
func (c *tab) press(want string, selectors ...string) {
	c.t.Helper()
	for _, selector := range selectors {
		c.do(selector, chromedp.Click(css(selector)))
	}
	c.await(fmt.Sprintf("document.querySelector('main').innerText.includes(%q)", want))
}

func (c *tab) valueOf(selector string) string {
	c.t.Helper()
	return c.await(fmt.Sprintf("document.querySelector(%q)?.value", selector)).(string)
}

// pastedClients is a home directory for aws and rclone. It has no settings but those that the test
// has copied from the console.
type pastedClients struct {
	t                 *testing.T
	home              string
	tryAWS, tryRclone string // the example commands that the page shows
	aws, remote       string // the parts of these commands that choose the access key
}

// paste copies the settings that the open page shows into the files that the page names.
func (p *pastedClients) paste(c *tab) {
	p.t.Helper()
	for _, card := range []string{"[data-client=aws-cli]", "[data-client=rclone]"} {
		file := c.await("document.querySelector('" + card + " code').textContent")
		p.run(true, "", fmt.Sprintf("mkdir -p $(dirname %s) && cat >>%[1]s <<'END'\n%sEND", file,
			c.valueOf(card+" textarea")))
	}
	p.tryAWS = c.valueOf("[data-client=aws-cli] input")
	p.tryRclone = c.valueOf("[data-client=rclone] input")
	p.aws, _, _ = strings.Cut(p.tryAWS, " s3 ls")
	p.remote = regexp.MustCompile(`ostor-\w+:`).FindString(p.tryRclone)
}

func (p *pastedClients) run(succeeds bool, want, script string) {
	p.t.Helper()
	cmd := exec.CommandContext(p.t.Context(), "sh")
	cmd.Dir = p.home
	cmd.Stdin = strings.NewReader(script + "\n")
	cmd.Env = []string{"PATH=/usr/bin:/bin", "LANG=C.UTF-8", "HOME=" + p.home, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_PAGER=", "RCLONE_RETRIES=1"}
	if out, err := cmd.CombinedOutput(); (err == nil) != succeeds || !strings.Contains(string(out), want) {
		p.t.Errorf("%s: %v, want success %v with %q:\n%s", script, err, succeeds, want, out)
	}
}

// TestConsoleKeyInThreeClicks makes restricted keys, and uses them with aws and rclone.
func TestConsoleKeyInThreeClicks(t *testing.T) {
	t.Parallel()
	c, s := customerTab(t)
	const folder = "Ada's $HOME*"
	for _, key := range []string{folder + "/q1.txt", folder + "-secret/pay.txt"} {
		if _, err := newSDK(s).c.PutObject(t.Context(), &awss3.PutObjectInput{Bucket: aws.String("reports"), Key: &key,
			Body: strings.NewReader("figures")}); err != nil {
			t.Fatal(err)
		}
	}
	const shown, denied = "Copy the secret key now", "AccessDenied"
	c.await("(window.clicks = 0, addEventListener('mousedown', () => clicks++, true), true)")
	earliest := time.Now().Truncate(time.Minute)
	c.press("Your keys", "nav [href$=keys]", "[value=reports]")
	c.do("type the folder", chromedp.KeyEvent(kb.Tab+folder))
	c.press(shown, "button[value=key]")
	if clicks := c.await("clicks"); clicks != 3.0 {
		t.Errorf("the key took %v clicks from the first page", clicks)
	}
	text := c.await("document.querySelector('.meaning').textContent").(string)
	until, err := time.Parse("2 Jan 2006, 15:04 UTC.", strings.TrimPrefix(text, "Read reports/"+folder+"/, until "))
	if made := until.AddDate(0, 0, -30); err != nil || made.Before(earliest) || made.After(time.Now()) {
		t.Errorf("the page says %q (%v)", text, err)
	}
	c.usable("new key")
	c.await("navigator.clipboard.writeText = (text) => { window.copied = text }, true")
	c.press(shown, "[data-client=rclone] textarea + button")
	if copied := c.await("window.copied"); copied != c.valueOf("[data-client=rclone] textarea") {
		t.Errorf("the button copies %q", copied)
	}

	p := &pastedClients{t: t, home: t.TempDir()}
	// This file is large enough for an upload in two parts.
	if err := os.WriteFile(filepath.Join(p.home, "large"), make([]byte, 9<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	p.paste(c)
	const quoted = `"reports/Ada's \$HOME*"`
	p.run(true, "q1.txt", p.tryAWS)
	p.run(true, "q1.txt", p.tryRclone)
	p.run(true, "figures", "rclone cat "+p.remote+quoted+"/q1.txt")
	p.run(false, denied, p.aws+" s3 rm s3://"+quoted+"/q1.txt")
	p.run(false, denied, "rclone copy large "+p.remote+quoted)
	p.run(false, denied, "rclone cat "+p.remote+quoted+"-secret/pay.txt")
	p.run(false, denied, "rclone lsf "+p.remote+"photos")

	c.press("Your keys", "a.primary", "[value=photos]", "[value=write]", "[value=never]")
	c.do("type", chromedp.SendKeys(css("[name=folder]"), "phone"), chromedp.SendKeys(css("[name=label]"), "Camera"))
	c.press(shown, "button[value=key]")
	p.paste(c)
	p.run(true, "upload:", p.aws+" s3 cp large s3://photos/phone/first")
	p.run(true, "", "rclone copy large "+p.remote+"photos/phone")
	p.run(true, "", "rclone moveto "+p.remote+"photos/phone/first "+p.remote+"photos/phone/moved")
	p.run(true, "large\nmoved\n", p.tryRclone)
	p.run(false, denied, p.aws+" s3api put-object-acl --bucket photos --key phone/large --acl public-read")
	p.run(false, denied, p.aws+" s3api delete-bucket-policy --bucket photos")

	c.press("Create bucket", ".brand")
	c.await("history.back() || true") // Go back to the page that has shown the secret.
	c.press("Your keys")
	c.usable("keys")
	c.confirmed("Key revoked", "[value=revoke]")
	p.run(false, "InvalidAccessKeyId", p.tryRclone)
	c.press("does not expire", "[data-open=new-personal-key]", "#new-personal-key summary")
	c.do("choose a key", chromedp.SendKeys(css("#new-personal-key [name=access-key]"), "ada:laptop"),
		chromedp.SendKeys(css("#new-personal-key [name=secret-key]"), "correct horse"))
	c.press(shown, "[value=personal-key]")
	p.paste(c)
	p.run(true, "photos", p.tryAWS)
	p.run(true, "photos", p.tryRclone)
	c.check("the keys")
}

// confirmed clicks a button that asks for a confirmation. It declines the first time, and accepts
// the second time.
func (c *tab) confirmed(want, button string) {
	c.t.Helper()
	c.await(`(window.asked = window.sent = 0, window.confirm = () => ++asked > 1,
		document.addEventListener('hx:request', () => sent++, {once: true}), true)`)
	c.press("", button)
	if got := c.await("`${asked} question, ${sent} requests`"); got != "1 question, 0 requests" {
		c.t.Fatalf("%s: %v", button, got)
	}
	c.press(want, button)
}

// TestConsoleUsers makes a policy, a group and a user, and removes them.
func TestConsoleUsers(t *testing.T) {
	t.Parallel()
	c, _ := customerTab(t)
	write := func(selector, text string) {
		t.Helper()
		c.do("type "+text, chromedp.SendKeys(css(selector), text))
	}
	c.press("What does the policy allow", "nav [href$=policies]", "[data-open=new-policy]", "[value=photos]")
	c.usable("policies")
	c.press("New policy", "[value=draft]")
	write("[name=name]", "read-photos")
	c.usable("editor")
	write("#policy", "x")
	typed := c.valueOf("#policy")
	c.press("Line ")
	c.press("The policy is not valid", "[value=create]")
	if c.valueOf("#policy") != typed || c.valueOf("[name=name]") != "read-photos" {
		t.Error("the form has lost its text")
	}
	write("#policy", kb.Backspace)
	c.press("may download objects")
	c.mu.Lock()
	c.problems = slices.DeleteFunc(c.problems, func(p string) bool { return strings.Contains(p, "status of 400") })
	c.mu.Unlock()
	c.press("Policy read-photos created", "[value=create]")
	c.press("Version 2", "[value=save]")
	c.usable("policy")
	c.confirmed("Version deleted", "[value=delete-version]")

	c.press("Create a group", "nav [href$=groups]", "[data-open=new-group]")
	write("[name=name]", "designers"+kb.Enter)
	c.press("Group designers created")
	write("select[name=attached]", "read")
	c.press("Policy attached", "[value=attach]")

	c.press("Create a user", "nav [href$=users]", "[data-open=new-user]")
	c.usable("users")
	write("[name=name]", "bob"+kb.Enter)
	c.press("New key of bob")
	c.press("Attached policies", "a.primary")
	write("select[name=other]", "designers")
	c.press("bob added to designers", "[value=join]")
	c.press("New policy", "[data-open=new-policy]", "[value=draft]")
	write("[name=name]", "read-all"+kb.Enter)
	c.press("Policy saved")
	c.press("Expires after", "[data-open=new-key]")
	c.usable("key dialog")
	c.press("Read all buckets, until", "button[value=key]")
	c.press("Attached policies", "a.primary")
	c.confirmed("Key deactivated", "[value=deactivate]")
	c.usable("user")
	c.confirmed("Policy deleted", "[value=delete-inline]")
	c.confirmed("bob is disabled", "[value=disable]")
	c.press("Add a user", "[href$=designers]")
	c.usable("group")
	c.confirmed("bob removed", "[value=leave]")
	c.confirmed("Policy detached", "[value=detach]")
	c.confirmed("Group designers deleted", "[value=delete]")

	c.press("The account has 1 of", "nav [href$=users]")
	write("[name=find]", "OBx")
	c.press("No name matches")
	write("[name=find]", kb.Backspace)
	c.press("Attached policies", "[href$=bob]")
	c.confirmed("User bob deleted", "[value=delete]")
	c.press("Versions", "nav [href$=policies]", "[href$=read-photos]")
	c.confirmed("Policy read-photos deleted", "[value=delete]")
	c.check("the end")
}
