package console

import (
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/admin"
	"ostor/internal/fault"
)

const clusterSettingsURL = "./admin/settings"

// clusterSettingsPage offers what the commands ostor config list, set and unset do.
type clusterSettingsPage struct {
	Rows    []settingRow
	Restart []string // the hosts that need a restart to apply all settings
	Silent  []string // the hosts that are stopped, or too old to take settings from the cluster
	Tabs    []navItem
	settingsFilter
}

// settingRow is a setting with its form.
type settingRow struct {
	admin.ConfigSetting
	Typed string // the text in the setting's input field
	Error string // why the management API has refused the typed value; "" = no error
}

// Options returns the values that the user can choose from. It is nil if the user types the value.
func (r settingRow) Options() []string {
	if r.Type == "switch" {
		return []string{"true", "false"}
	}
	return r.Choices
}

// Word returns a value of the setting as the page spells it, such as "on" for true.
func (r settingRow) Word(value string) string {
	switch {
	case value == "":
		return "none"
	case r.Type == "switch" && value == "true":
		return "on"
	case r.Type == "switch" && value == "false":
		return "off"
	}
	return value
}

// settingsFilter selects the rows of the settings page. After a change, the page comes back with
// the same filter.
type settingsFilter struct {
	Find        string // the search text, which is looked for in names and meanings
	OnlyChanged bool
}

func (req *request) settingsFilter() settingsFilter {
	q := req.r.URL.Query()
	return settingsFilter{Find: strings.TrimSpace(q.Get("find")), OnlyChanged: q.Has("changed")}
}

// URL returns the address of the page with this filter.
func (f settingsFilter) URL() string {
	if f.OnlyChanged {
		return withParams(clusterSettingsURL, "changed", "1", "find", f.Find)
	}
	return withParams(clusterSettingsURL, "find", f.Find)
}

// selects reports whether the page shows a setting. A setting counts as changed if the cluster or a
// host has a value for it, or if a host waits for a restart to apply it.
func (f settingsFilter) selects(s *admin.ConfigSetting) bool {
	isChanged := s.IsSet || len(s.Overrides) > 0 || len(s.Waiting) > 0
	if f.OnlyChanged && !isChanged {
		return false
	}
	return hasPart(s.Name, f.Find) || hasPart(s.Meaning, f.Find)
}

func (req *request) showClusterSettings() error {
	p, err := req.readClusterSettings()
	if err != nil {
		return err
	}
	if req.isPart() {
		return req.fragment("cluster-settings", "rows", p)
	}
	return req.show("cluster-settings", "settings", "Settings", p)
}

func (req *request) readClusterSettings() (*clusterSettingsPage, error) {
	var config admin.Config
	if err := req.manage("GET", "/config", nil, &config); err != nil {
		return nil, err
	}
	p := &clusterSettingsPage{Restart: config.Restart, Silent: config.Silent, settingsFilter: req.settingsFilter()}
	p.Tabs = []navItem{
		{Icon: "settings", Text: "All", URL: settingsFilter{}.URL(), On: !p.OnlyChanged},
		{Icon: "rename", Text: "Changed", URL: settingsFilter{OnlyChanged: true}.URL(), On: p.OnlyChanged}}
	for i := range config.Settings {
		if s := &config.Settings[i]; p.selects(s) {
			p.Rows = append(p.Rows, settingRow{ConfigSetting: *s, Typed: s.Value})
		}
	}
	return p, nil
}

// changeClusterSetting sets or unsets one setting.
func (req *request) changeClusterSetting() error {
	if err := req.readForm(); err != nil {
		return err
	}
	form := req.r.PostForm
	// Only the form of an earlier release lacks this field.
	if !form.Has("setting") {
		return req.changeNumberedSettings()
	}
	name := form.Get("setting")
	var value *string // nil unsets the setting
	switch form.Get("do") {
	case "set":
		value = new(strings.TrimSpace(form.Get("value")))
	case "unset":
	default:
		return errOldPage
	}
	var config admin.Config
	err := req.manage("PATCH", "/config", map[string]*string{name: value}, &config)
	if errors.Is(err, fault.Invalid) {
		return req.refuseSetting(name, err)
	}
	if err != nil {
		return err
	}
	return req.done(req.settingsFilter().URL(), settingResult(&config, name))
}

// refuseSetting shows the settings page again after a value was refused. The setting's field keeps
// what was typed, and has the reason beside it. If that is not possible, it returns the refusal.
func (req *request) refuseSetting(name string, refusal error) error {
	p, err := req.readClusterSettings()
	if err != nil {
		return refusal
	}
	at := slices.IndexFunc(p.Rows, func(r settingRow) bool { return r.Name == name })
	if at < 0 {
		return refusal
	}
	p.Rows[at].Typed = req.r.PostForm.Get("value")
	p.Rows[at].Error = problemOf(refusal).Detail
	return req.showWithStatus(http.StatusBadRequest, "cluster-settings", "settings", "Settings", p)
}

// settingResult returns the notice after a setting has changed: whether it is set, and when the
// change takes effect.
func settingResult(config *admin.Config, name string) string {
	at := slices.IndexFunc(config.Settings, func(s admin.ConfigSetting) bool { return s.Name == name })
	// The name may be missing from the list, because the management API also accepts other
	// spellings of a name.
	if at < 0 {
		return "Settings saved."
	}
	row := settingRow{ConfigSetting: config.Settings[at]}
	text := name + " has its default again."
	if row.IsSet {
		// Leave the value out, because it may be too long for the cookie that carries the notice.
		text = name + " is set."
	}
	if n := int64(len(row.Overrides)); n > 0 {
		text += " This does not change the own value of " + plural(n, "host") + "."
	}
	switch {
	case row.Reloads:
		return text + " The change applies within seconds."
	case len(row.Waiting) > 0:
		return text + " To apply the change, run ostor cluster restart on a host."
	}
	return text + " The change applies when ostor starts again."
}

// changeNumberedSettings handles the form of an earlier release, which has one field for each
// numeric setting.
func (req *request) changeNumberedSettings() error {
	var now admin.SettingList
	if err := req.manage("GET", "/settings", nil, &now); err != nil {
		return err
	}

	// Send only the values that differ from the current ones.
	changes := map[string]string{}
	for _, s := range now.Settings {
		text, given := req.r.PostForm[s.Name]
		if !given {
			continue
		}
		if value := strings.TrimSpace(text[len(text)-1]); value != strconv.Itoa(s.Value) {
			changes[s.Name] = value
		}
	}
	if len(changes) == 0 {
		return req.done(clusterSettingsURL, "Nothing has changed.")
	}
	if err := req.manage("PATCH", "/settings", changes, nil); err != nil {
		return err
	}
	return req.done(clusterSettingsURL, "Settings saved. Gateways apply them within 5 seconds.")
}
