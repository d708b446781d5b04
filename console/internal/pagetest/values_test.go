package pagetest

import (
	"net/url"
	"regexp"
	"strings"
	"testing"
)

// TestTypedValues checks that forms accept and refuse the same spellings of values as the flags of
// commands do.
func TestTypedValues(t *testing.T) {
	t.Parallel()
	admin := asAdmin(t)

	// An address may begin with a byte order mark, and a search for it ignores case.
	_, _ = newAccount(t, admin, "email", "\ufeffZoë@example.com")
	_, found := admin.get("/admin/accounts?find=" + url.QueryEscape("ZOË@example.com"))
	page := regexp.MustCompile(`/admin/accounts/[0-9a-f]{16}`).FindString(found)

	// Limits may have units. The form then shows them in the unit of the field.
	admin.must(`value="1500"`, page, "do", "limits", "quotaBytes", "1.5T")
	admin.must(`value="2048"`, page, "do", "limits", "bytesOut", "2 KiB/s")

	// Each of these forms is refused, with a message that contains the key of the map.
	for want, form := range map[string]url.Values{
		"too small":    {"do": {"limits"}, "quotaBytes": {"1e-12"}},
		"not a number": {"do": {"limits"}, "get": {"NaN"}},
		"line 3":       {"do": {"policy"}, "policy": {"{\r\n\r\n\"Statemint\": []}"}},
	} {
		if status, text := admin.post(page, form); status != 400 || !strings.Contains(text, want) {
			t.Errorf("%v: %d\n%s", form, status, text)
		}
	}
}
