package pagetest

import (
	"html"
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// TestSetAndUnset sets one setting that needs a restart and one that does not, and then returns
// both to their defaults.
func TestSetAndUnset(t *testing.T) {
	t.Parallel()
	_, operator := startStore(t, t.TempDir())
	const changed = "/admin/settings?changed=1"
	operator.shows(changed, "All settings have their defaults")
	operator.shows("/admin/settings?find=trash-for", "Default: 7d", "applies at restart")
	operator.hides("/admin/settings?find=trash-for", "ostor.sigv2.enabled")

	operator.must("hold-for is set. The change applies when ostor starts again", changed,
		"setting", "hold-for", "do", "set", "value", " 20s ")
	operator.must("applies within seconds", changed, "setting", "ostor.sigv2.enabled", "do", "set", "value", "false")
	operator.shows(changed, `value="20s"`, `<option value="false" selected>off`)
	operator.shows("/admin/audit", "Change settings", "20s")

	for _, name := range []string{"hold-for", "ostor.sigv2.enabled"} {
		operator.must(name+" has its default again", changed, "setting", name, "do", "unset")
	}
	operator.shows(changed, "All settings have their defaults")
}

// TestRefusedSetting checks that the page shows the reason for a refusal in the setting's row, and
// keeps the typed text in its field.
func TestRefusedSetting(t *testing.T) {
	t.Parallel()
	operator := asAdmin(t)
	set := func(name, value string) (int, string) {
		return operator.post("/admin/settings", url.Values{"setting": {name}, "do": {"set"}, "value": {value}})
	}
	status, page := set("hold-for", "<b>soon")
	_, row, _ := strings.Cut(page, `id="value-hold-for"`)
	row, _, _ = strings.Cut(row, "</tr>")
	if status != http.StatusBadRequest || strings.Contains(row, "<b>") ||
		!strings.Contains(row, `value="&lt;b&gt;soon"`) || !strings.Contains(row, `role="alert">hold-for: `) {
		t.Errorf("got %d with the row\n%s", status, row)
	}

	// A misspelt name is refused, and so is a setting that only a command on a host may change.
	for _, test := range []struct {
		name   string
		status int
		says   string
	}{
		{"hold-fro", http.StatusBadRequest, "did you mean hold-for?"},
		{"backup-dir", http.StatusConflict, "run ostor config set on a host"},
	} {
		status, page := set(test.name, "/backup")
		if status != test.status || !strings.Contains(html.UnescapeString(page), test.says) {
			t.Errorf("%s: got %d\n%s", test.name, status, page)
		}
	}
	operator.hides("/admin/settings", `id="value-backup-dir"`)
}

func TestReadOnlyAdministratorOnlySeesSettings(t *testing.T) {
	t.Parallel()
	access, secret := newAccount(t, asAdmin(t), "email", "sees-settings@example.com", "role", "read-only")
	b := signedIn(t, access, secret)
	b.shows("/admin/settings", "hold-for", "50s")
	b.hides("/admin/settings", `name="value"`)
	b.refuses(http.StatusForbidden, "admin:SetSettings", "/admin/settings", "setting", "hold-for", "do", "unset")
}
