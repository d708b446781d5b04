package admin

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"ostor/internal/fault"
	"ostor/internal/settings"
	"ostor/internal/settings/stored"
)

// Config has all settings that can be made for the whole cluster.
type Config struct {
	Settings []ConfigSetting `json:"settings"`
	Restart  []string        `json:"restart" doc:"Hosts that need a restart to apply all settings."`
	Silent   []string        `json:"silent" doc:"Hosts that are stopped, or too old to take settings from the cluster."`
}

// ConfigSetting is a setting of the cluster itself, or a setting of hosts for which the cluster can
// give a value.
type ConfigSetting struct {
	Name    string   `json:"name"`
	Value   string   `json:"value" doc:"The cluster's value, or else the default. Secrets in a URL are hidden."`
	IsSet   bool     `json:"isSet" doc:"Somebody has chosen the value, even if it is the default."`
	Default string   `json:"default" doc:"Empty if there is none, or if the meaning says it."`
	Type    string   `json:"type" enum:"text,path,address,url,rate,list,switch,number,size,duration"`
	Allowed string   `json:"allowed,omitempty" doc:"The range or the choices, for people."`
	Choices []string `json:"choices,omitempty"`
	Meaning string   `json:"meaning"`

	Reloads   bool `json:"reloads" doc:"A change applies without a restart."`
	ByCommand bool `json:"byCommand" doc:"Only ostor config set, run on a host, can change it."`

	Overrides []HostValue `json:"overrides,omitempty" doc:"Hosts whose own value wins."`
	Waiting   []string    `json:"waiting,omitempty" doc:"Hosts that get the value at their next restart."`
}

// HostValue is the value that one host has for a setting.
type HostValue struct {
	Host  string `json:"host"`
	Value string `json:"value"`
}

// configText is the new value of a setting as text. In JSON it can be a string, a number or a
// boolean.
type configText string

// UnmarshalJSON implements json.Unmarshaler.
func (t *configText) UnmarshalJSON(b []byte) error {
	switch b[0] {
	case '"':
		return json.Unmarshal(b, (*string)(t))
	case '[', '{':
		return fault.New(fault.Invalid, "write a value as a string, with commas between the items of a list")
	}
	*t = configText(b) // a number or a boolean keeps its text
	return nil
}

// Schema implements huma.SchemaProvider.
func (configText) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{Type: huma.TypeString, Nullable: true}
}

func (m *Manager) registerConfig(api huma.API) {
	type reply struct{ Body Config }
	operation(api, "get-config", http.MethodGet, "/config",
		"All settings of the cluster, with those that it makes for its hosts", http.StatusOK,
		func(ctx context.Context, _ *empty) (*reply, error) {
			config, err := m.ReadConfig(ctx)
			return &reply{config}, err
		})
	operation(api, "change-config", http.MethodPatch, "/config", "Set or unset these settings", http.StatusOK,
		func(ctx context.Context, in *struct {
			Body map[string]*configText `doc:"New values by name. null unsets one. Others stay as they are."`
		}) (*reply, error) {
			change := stored.Change{Set: map[string]string{}}
			for name, value := range in.Body {
				if value == nil {
					change.Unset = append(change.Unset, name)
				} else {
					change.Set[name] = string(*value)
				}
			}
			if err := m.ChangeConfig(ctx, change); err != nil {
				return nil, err
			}
			config, err := m.ReadConfig(ctx)
			return &reply{config}, err
		}, func(o *huma.Operation) { o.SkipValidateBody = true }) // ChangeConfig checks the values
}

var errNoConfig = fault.New(fault.NotSupported, "this endpoint does not have the settings of hosts")

// ReadConfig returns all settings that can be made for the whole cluster.
func (m *Manager) ReadConfig(ctx context.Context) (Config, error) {
	if m.Config == nil {
		return Config{}, errNoConfig
	}
	state, err := readMount(ctx, m, func() (*stored.State, error) { return stored.Read(m.Config.FS) })
	if err != nil {
		return Config{}, err
	}
	config := Config{Restart: state.Restart().Hosts.Names(), Silent: append([]string{}, state.Silent...)}
	for _, row := range settings.Where((*settings.Setting).OfCluster) {
		config.Settings = append(config.Settings, describeSetting(row, state))
	}
	return config, nil
}

// describeSetting returns a setting as the API shows it. The definition comes from the argument
// "row". The current value, and the hosts that have another value, come from the argument "state".
func describeSetting(row *settings.Setting, state *stored.State) ConfigSetting {
	value, isSet := state.Value(row)
	s := ConfigSetting{
		Name:      row.Name,
		Value:     row.Shown(value),
		IsSet:     isSet,
		Default:   row.DefaultValue().Text,
		Type:      row.Type.Name,
		Allowed:   row.Allowed(),
		Choices:   row.Choices,
		Meaning:   row.Meaning(),
		Reloads:   row.Reloads,
		ByCommand: row.Scope == settings.SharedByCommand,
		Waiting:   state.Waiting(row).Names(),
	}
	for _, own := range state.Overrides(row) {
		s.Overrides = append(s.Overrides, HostValue(own))
	}
	return s
}

// ChangeConfig checks a change of settings, makes all of it or nothing, and records it in the audit
// log.
func (m *Manager) ChangeConfig(ctx context.Context, c stored.Change) error {
	if m.Config == nil {
		return errNoConfig
	}
	var names []string
	for name := range c.Set {
		names = append(names, name)
	}
	names = append(names, c.Unset...)
	// The audit log needs the canonical names, however the caller has spelt them.
	for i, name := range names {
		if row, err := stored.Find(name); err == nil {
			names[i] = row.Name
		}
	}
	const noSubject = ""
	return m.change(ctx, "change-settings", noSubject, m.settingsState(names...), func() error {
		checked, err := m.Config.Check(c)
		if err != nil {
			return err
		}
		_, err = checked.Publish(m.Config.FS)
		return err
	})
}
