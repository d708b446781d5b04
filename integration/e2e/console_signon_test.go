//go:build linux

package e2e

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/transcript"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testhttp"
)

// startProvider runs the OpenID Connect provider testdata/provider.mjs in dir, and writes the files
// cert.pem and client-secret there. The provider reads the claims of a person from the file
// SUBJECT.json in dir.
func startProvider(t *testing.T, dir, callback string) (issuer string) {
	t.Helper()
	cert, key, err := harness.LoopbackCertificate()
	must.Succeed(t, err)
	for name, b := range map[string][]byte{"cert.pem": cert, "key.pem": key, "client-secret": []byte("a+b/c:d%e")} {
		must.Succeed(t, os.WriteFile(filepath.Join(dir, name), b, 0o600))
	}
	l := harness.Listen(t, "127.0.0.1")
	socket, err := l.File()
	must.Succeed(t, err)
	t.Cleanup(func() { _ = socket.Close() })
	script, err := filepath.Abs("testdata/provider.mjs")
	must.Succeed(t, err)
	issuer = "https://" + l.Addr().String()
	cmd := exec.Command("node", script, installed(t, "OSTOR_PROVIDER"), issuer, callback)
	cmd.Dir = dir
	// The provider listens on the inherited socket, which is its file descriptor 3.
	cmd.ExtraFiles = []*os.File{socket}
	harness.Start(t, harness.EndWithParent(cmd, syscall.SIGKILL), syscall.SIGKILL).Ready(t, "listening", rig.Timeout)
	return issuer
}

// TestConsoleSignOn signs in to the console through a real OpenID Connect provider, with the
// configuration file of docs/sign-on.md. The provider and the console are different sites, and
// nginx serves the console below a path.
func TestConsoleSignOn(t *testing.T) {
	t.Parallel()
	// The section's third block begins with a command that writes the configuration file. Take the
	// file from that command's here-document.
	_, config, _ := strings.Cut(transcript.Read(t, "sign-on.md", "Set it up")[2][0].Command, "\n")
	config = strings.TrimSuffix(config, "END")
	for name, home := range map[string]string{"TLS and path": "https://tls-path.test:SECURE/tools/ostor",
		"path passed on": "http://passed.test:PLAIN/console"} {
		t.Run(name, func(t *testing.T) {
			needClients(t)
			dir := t.TempDir()
			address := harness.FreeAddress(t)
			plain, secure := startProxy(t, "http://"+address, "http://"+address)
			home := strings.NewReplacer("PLAIN", plain, "SECURE", secure).Replace(home)
			issuer := startProvider(t, dir, home+"/callback")
			file := filepath.Join(dir, "sign-on.yaml")
			writeClientFile(t, file, "ca-file: cert.pem\n"+strings.NewReplacer("https://console.example.com", home,
				"https://login.example.com/realms/staff", issuer, "it@example.com",
				"admin@ostor.local").Replace(config))
			s3 := harness.FreeAddress(t)
			s := serve(t, "--console", address, "--sign-on", file, "--listen", s3,
				"--public-url", "http://"+s3)
			newSDK(s).makeBucket(t, "team")
			_, err := newSDK(s).c.PutBucketVersioning(t.Context(), &awss3.PutBucketVersioningInput{Bucket: new("team"),
				VersioningConfiguration: &types.VersioningConfiguration{Status: "Enabled"}})
			must.Succeed(t, err)
			signOnJourney(openTab(t), home, dir)
		})
	}
}

// signOnJourney signs on to the console at the URL home three times. The identity provider makes
// different claims about the person each time, which must give different rights. dir is the
// directory of the provider.
func signOnJourney(c *tab, home, dir string) {
	t := c.t
	// signOn signs on as alice, whose subject at the provider is 4711, with additional claims in
	// JSON. The parameter "then" is the CSS selector of an element for which it waits afterwards.
	signOn := func(claims, then string) {
		t.Helper()
		writeClientFile(t, filepath.Join(dir, "4711.json"), `{"preferred_username": "alice", `+claims+"}")
		c.do("sign on", chromedp.Click(css("[data-sign-on]")), chromedp.SendKeys(css("[name=person]"), "4711"),
			chromedp.Click(css("#go")), chromedp.WaitVisible(css(then)))
	}
	says := c.awaitText

	// As a member of the group storage-admins, alice may upload, rename and make keys.
	folder := home + "/buckets/team?prefix=a%3Bb%20%27c%2F"
	c.open(folder)
	c.checkAccessible("the login page")
	signOn(`"groups": ["staff", "storage-admins"]`, ".who")
	if at := c.await("document.readyState == 'complete' && location.href"); at != folder {
		t.Errorf("the sign-in ends at %v", at)
	}
	says(".who", "alice")

	file := filepath.Join(dir, "a.svg")
	writeClientFile(t, file, drawing)
	c.do("upload", chromedp.SetUploadFiles(css("[data-files]"), []string{file}))
	workAsIAMUser(c)
	c.open(folder)
	c.click("#rows .name a")
	// The preview must show the uploaded drawing, which is 64 pixels wide.
	c.await("document.querySelector('.preview img')?.naturalWidth == 64")
	c.awaitFile("document.querySelector('.tools a.primary').href", drawing)

	// A share link must work during the session, and stop working when alice signs out.
	c.click("[data-open=share]")
	c.click("#share .primary")
	says("#link", "ends when you sign out")
	until := regexp.MustCompile(`until (.*) UTC`).FindStringSubmatch(c.await("link.innerText").(string))[1]
	if end, err := time.Parse("2 Jan 2006, 15:04", until); err != nil || time.Until(end) > 12*time.Hour {
		t.Errorf("a link for a day, of a session of 12 hours, is said to work until %s (%v)", until, err)
	}
	link := c.await("document.querySelector('#link input').value").(string)
	works := func() bool {
		reply, err := testhttp.Client.Get(link)
		must.Succeed(t, err)
		defer func() { _ = reply.Body.Close() }()
		body, err := io.ReadAll(reply.Body)
		return err == nil && string(body) == drawing
	}
	workedInSession := works()
	c.click("#share [data-close]")
	c.do("sign out", chromedp.Click(css(".who button")), chromedp.WaitVisible(css("[data-sign-on]")))
	if !workedInSession {
		t.Error("the link does not work during the session")
	}
	if works() {
		t.Error("the link still works after the session")
	}
	c.checkNoProblems("the session")

	// Without the group storage-admins, alice needs a verified email address to sign on, and may
	// only read.
	signOn(`"email": "alice@example.com", "email_verified": false`, ".problem:not([hidden])")
	says(".problem", "no rule gives you access")
	signOn(`"email": "alice@example.com", "email_verified": true`, ".who")
	c.click("[data-open=new-bucket]")
	c.do("name a bucket", chromedp.SendKeys(css("#new-bucket [name=name]"), "mine"))
	c.click("#new-bucket button.primary")
	says("#new-bucket [role=alert]", "You may not do this")
	if text := c.open(folder); !strings.Contains(text, markup+".svg") {
		t.Errorf("a reader sees\n%s", text)
	}
}

// markup is a name for objects and access keys that looks like HTML. The console must show it as
// plain text.
const markup = `<img src=x>"'&amp;`

// workAsIAMUser does the everyday work of a signed-in IAM user. It renames a.svg in the open
// folder, which is "a;b 'c" in the bucket team. It searches for the new name, and for the old name
// at an earlier time. Then it makes an access key and revokes it.
func workAsIAMUser(c *tab) {
	c.awaitNames("a.svg")
	before := time.Now().UTC().Format(time.RFC3339Nano)
	c.do("rename", chromedp.Click(css("#rows [data-move]")), chromedp.KeyEvent(markup+kb.Enter))
	c.awaitNames(markup + ".svg")
	c.press("a;b", ".crumbs [href$=team]")
	c.awaitNames("a;b 'c")
	c.awaitText(".access", "private")
	c.do("search", chromedp.SendKeys(css("[name=find]"), "SVG"))
	c.awaitNames("a;b 'c/" + markup + ".svg")
	c.open(fmt.Sprint(c.await("location.href"), "&at=", before))
	c.awaitNames("a;b 'c/a.svg")

	// The user may not list other users, so the page of users names the missing right. The user may
	// manage their own keys.
	c.press("iam:ListUsers", "nav [href$=users]")
	c.press("No keys yet", "nav [href$=keys]", "[value=team]")
	c.do("make a key", chromedp.SendKeys(css("[name=label]"), markup+kb.Enter))
	c.press("Read team/, until")
	c.press(markup, "a.primary")
	c.pressAndConfirm("Key revoked", "[value=revoke]")
}
