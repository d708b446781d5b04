//go:build linux

package e2e

import (
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// cutOff is a script that returns the placeholders, options and hints that do not fit into their
// boxes. It opens each dialog and each <details> element to measure them, and closes them again.
const cutOff = `(() => {
	const found = [], pen = document.createElement('canvas').getContext('2d');
	const texts = '[placeholder], select, small, label, legend, summary, button, p, nav a';
	const look = (part, edge) => {
		for (const e of part.querySelectorAll(texts)) {
			if (!e.checkVisibility() || e.closest('.hidden')) continue;
			const style = getComputedStyle(e), box = e.getBoundingClientRect(), select = e.matches('select');
			const room = e.clientWidth - parseFloat(style.paddingLeft) - parseFloat(style.paddingRight) -
				(select || e.list || e.type == 'search' ? 20 : 0); // for the browser's arrow or cross
			pen.font = style.fontWeight + ' ' + style.fontSize + ' ' + style.fontFamily;
			const inside = select ? [...e.options].map((o) => o.text) : e.placeholder ? [e.placeholder] : [];
			found.push(...inside.filter((text) => pen.measureText(text).width > room));
			const overflows = !inside.length && e.clientWidth && e.scrollWidth > e.clientWidth + 1;
			if (overflows || box.left < 0 || box.right > edge + 1) found.push(e.outerHTML.slice(0, 150));
		}
	};
	const folds = [...document.querySelectorAll('details:not([open])')];
	folds.forEach((d) => d.open = true);
	look(document.body, document.documentElement.clientWidth);
	for (const d of document.querySelectorAll('dialog:not([open])')) {
		d.open = true;
		look(d, d.getBoundingClientRect().right);
		d.open = false;
	}
	folds.forEach((d) => d.open = false);
	return found;
})()`

// checkLegible fails the test if a text of the open page is cut off, on a phone or in a large
// window, in dark or light colours.
func (c *tab) checkLegible(where string) {
	c.t.Helper()
	for _, scheme := range []string{"dark", "light"} {
		c.preferColours(scheme)
		for _, width := range []int64{390, 1280} {
			c.do("another window", chromedp.EmulateViewport(width, 900))
			if cut, err := chromedp.Run(c.ctx, chromedp.Evaluate[[]string](cutOff)); err != nil || len(cut) > 0 {
				c.t.Errorf("%s, %s at a width of %d: cut off: %q, %v", where, scheme, width, cut, err)
			}
		}
	}
}

// TestConsoleOperator opens the operator's pages of the console: the users, groups and roles of a
// customer's account, the rules of a bucket, and the backups.
func TestConsoleOperator(t *testing.T) {
	t.Parallel()
	s := onServe(t)
	ada := s.customer(t, "ada@example.com")
	ada.aws(t, "iam", "create-user", "--user-name", "app.user@example.com")
	ada.aws(t, "iam", "create-group", "--group-name", "developers")
	s.aws(t, "s3api", "create-bucket", "--bucket", "site", "--object-lock-enabled-for-bucket")
	s.aws(t, "s3api", "put-object", "--bucket", "site", "--key", "index.html")
	c := openConsole(t, s)
	// open clicks on elements, waits for the text want, and checks that the new page is usable.
	open := func(want string, selectors ...string) {
		t.Helper()
		c.press(want, selectors...)
		c.checkUsable(want)
	}

	// Go through the customer's account. The list of accounts must not show IAM users.
	open("ada@example.com", ".side [href$=accounts]")
	if names := c.await("document.querySelector('#rows').innerText").(string); strings.Contains(names, "app.user") {
		t.Errorf("the accounts are %q", names)
	}
	open("Access keys of the root user", "#rows a")
	open("developers", ".tabs [href$=groups]")
	open("A role has policies", ".tabs [href$=roles]")
	c.do("name a role", chromedp.Click(css("[data-open=new-role]")), chromedp.SendKeys(css("[name=name]"), "deploy"))
	open("Role deploy created", "#new-role .primary")
	open("app.user@example.com", ".tabs [href$=users]")
	open("Attached policies", "#rows a")
	open("Operator settings of app.user@example.com", ".tools a.button")

	// Open a bucket to everybody. The page of its object must then show a public address.
	c.open(s.console + "/buckets/site/settings")
	open("Rule added", "#anonymous summary", "#anonymous .primary")
	c.checkNoProblems("the account")
	c.open(s.console + "/buckets/site/object?key=index.html")
	open("Public address")

	// Make three backups, and check the page after each. The third keeps old snapshots for only a
	// millisecond, so it removes the first two.
	repository := t.TempDir()
	for _, step := range []struct{ flag, want string }{
		{"--backup-keep=1d", "1 snapshot since"}, {"--backup-keep=1d", "2 snapshots since"},
		{"--backup-keep=1ms", "1 snapshot since"},
	} {
		s.store.Run("ostor-ctl", "backup", "--all", "--contents", s.store.Dir, "--backup-dir", repository, step.flag)
		if text := c.open(s.console + "/admin/backups"); !strings.Contains(text, step.want) ||
			!strings.Contains(text, repository) {
			t.Errorf("the page lacks %q:\n%s", step.want, text)
		}
	}
	c.checkUsable("the backups")
}
