//go:build linux

package e2e

import (
	"testing"

	"github.com/chromedp/chromedp"
)

// TestConsoleParts checks how console/static/hx.js replaces parts of a page: in searches, links,
// forms and the history. The browser must never load a whole new document.
func TestConsoleParts(t *testing.T) {
	t.Parallel()
	s := onServe(t)
	for _, name := range []string{"one", "two"} {
		newSDK(s).makeBucket(t, name)
	}
	c := openConsole(t, s)
	// Remember the element with the list of uploads. Loading a whole new document would replace it.
	c.await("document.readyState == 'complete' && (window.uploadsBefore = document.querySelector('#uploads'), true)")
	const names = "[...document.querySelectorAll('#rows .name a')].map((a) => a.innerText.trim()).join()"

	// A search must keep the focus in its field, and must work with the Back and Forward buttons.
	c.do("search", chromedp.SendKeys(css("[name=find]"), "wo"))
	c.await(names + " == 'two' && location.search == '?find=wo' && document.activeElement.name == 'find'")
	c.await("history.back() || true")
	c.await(names + " == 'one,two'")
	c.await("history.forward() || true")
	c.await(names + " == 'two'")

	// Follow links to the bucket's settings, and choose an example of a policy. Typing in the
	// policy must replace its explanation, and must leave the focus in the editor.
	c.click("#rows .name a")
	c.await("document.title.startsWith('two') && document.activeElement.id == 'main'")
	c.click("main a[href$='/settings']")
	c.click("[hx-get$='example=public']")
	c.await("document.querySelector('#policy').value.includes('s3:GetObject')")
	explained := c.await("document.querySelector('#explained').innerText").(string)
	// Remember the element with the explanation. Once that element is replaced, its isConnected is
	// false.
	c.await("window.explained = document.querySelector('#explained'), true")
	c.do("type", chromedp.SendKeys(css("#policy"), "x"))
	c.await("!window.explained.isConnected && document.activeElement.id == 'policy'")
	if text := c.await("document.querySelector('#explained').innerText"); text == explained {
		t.Errorf("a broken policy is explained as %q", text)
	}

	// A double click must send only one request, and that request must carry the value of the
	// button.
	c.click("[hx-get$='example=https']")
	c.await("document.querySelector('#policy').value.includes('SecureTransport')")
	if sent := c.await(`(() => {
		let sent = 0;
		document.addEventListener('hx:request', () => sent++);
		const save = document.querySelector('button[value=policy]');
		save.click(), save.click();
		return sent;
	})()`); sent != 1.0 {
		t.Errorf("a double click sent %v requests", sent)
	}
	c.await("document.querySelector('.notice') && document.querySelector('#policy').value.includes('SecureTransport')")

	// The text of a search must be escaped in the page's address.
	c.click(".side a[href$='/admin/accounts']")
	c.do("find an account", chromedp.SendKeys(css("[name=find]"), "a+b@example.com"))
	c.await("location.search == '?find=a%2Bb%40example.com'")

	// After all these steps, the list of uploads must still be the same element.
	if kept := c.await("String(window.uploadsBefore === document.querySelector('#uploads'))"); kept != "true" {
		t.Error("the list of uploads did not outlive the pages")
	}
	c.checkNoProblems("the parts")
}
