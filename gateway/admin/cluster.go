package admin

import (
	"context"
	"encoding/json"
	"net/http"

	"github.com/danielgtaylor/huma/v2"

	"ostor/discovery"
	"ostor/gateway/limits"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Info identifies the volume behind an endpoint.
type Info struct {
	Volume string `json:"volume" doc:"Id of the volume that this endpoint serves."`
}

// Setting is a setting of the cluster.
type Setting struct {
	Name    string `json:"name"`
	Value   int    `json:"value"`
	Minimum int    `json:"minimum"`
	Maximum int    `json:"maximum"`
	Meaning string `json:"meaning"`
	IsSet   bool   `json:"isSet,omitempty" doc:"Somebody has chosen the value, even if it is the default."`
}

// SettingList has all settings.
type SettingList struct {
	Settings []Setting `json:"settings"`
}

// settingText is the new value of a setting: a number, or a string as ostor-ctl put-settings takes
// it, such as "off".
type settingText string

// UnmarshalJSON implements json.Unmarshaler.
func (t *settingText) UnmarshalJSON(b []byte) error {
	*t = settingText(b)
	if b[0] != '"' { // a number keeps its text, and a string loses its quotes below
		return nil
	}
	return json.Unmarshal(b, (*string)(t))
}

// Schema implements huma.SchemaProvider. It declares an integer, so that generated clients send
// numbers.
func (settingText) Schema(huma.Registry) *huma.Schema {
	return &huma.Schema{Type: huma.TypeInteger, Format: "int64"}
}

// ListSettings returns all settings that this program knows.
func (m *Manager) ListSettings() (list SettingList, err error) {
	s, err := m.Settings.LoadSettings()
	if err != nil {
		return list, err
	}
	for _, k := range discovery.KnownSettings {
		list.Settings = append(list.Settings, Setting{Name: k.Key, Value: s.Number(k.Key), Minimum: k.Min,
			Maximum: k.Max, Meaning: k.Meaning, IsSet: s.IsSet(k.Key)})
	}
	return list, nil
}

// registerCluster adds the operations for the volume's id, the settings, the default limits, and
// the usage of a user.
func (m *Manager) registerCluster(api huma.API) {
	operation(api, "get-info", http.MethodGet, "/info", "What answers here", http.StatusOK,
		func(context.Context, *empty) (*struct{ Body Info }, error) {
			return &struct{ Body Info }{Info{m.Volume.String()}}, nil
		})
	type settingsReply struct{ Body SettingList }
	operation(api, "list-settings", http.MethodGet, "/settings", "Settings of the cluster", http.StatusOK,
		func(context.Context, *empty) (*settingsReply, error) {
			list, err := m.ListSettings()
			return &settingsReply{list}, err
		})
	operation(api, "change-settings", http.MethodPatch, "/settings",
		"Change settings. Gateways adopt them within 5 seconds.", http.StatusOK,
		func(ctx context.Context, in *struct {
			Body map[string]settingText `doc:"New values by name. Other settings stay as they are."`
		}) (*settingsReply, error) {
			var changes []discovery.Setting
			for name, value := range in.Body {
				changes = append(changes, discovery.Setting{Key: name, Value: string(value)})
			}
			if len(changes) == 0 {
				return nil, fault.New(fault.Invalid, "name at least one setting")
			}
			if err := m.ChangeSettings(ctx, changes...); err != nil {
				return nil, err
			}
			list, err := m.ListSettings()
			return &settingsReply{list}, err
		}, func(o *huma.Operation) { o.SkipValidateBody = true }) // ChangeSettings checks the values
	m.registerConfig(api)
	type defaults struct {
		ETag string `header:"ETag"`
		Body limits.Defaults
	}
	operation(api, "get-defaults", http.MethodGet, "/defaults", "Limits of users and buckets without their own",
		http.StatusOK, func(ctx context.Context, _ *empty) (*defaults, error) {
			d, epoch, err := m.Accounts.Defaults(ctx)
			return &defaults{etag(epoch), d}, err
		})
	operation(api, "change-defaults", http.MethodPatch, "/defaults", "Change these limits", http.StatusOK,
		func(ctx context.Context, in *struct {
			Version
			Body DefaultsChange
		}) (*defaults, error) {
			expect, err := in.epoch()
			if err != nil {
				return nil, err
			}
			d, epoch, err := m.ChangeDefaults(ctx, expect, &in.Body)
			return &defaults{etag(epoch), d}, err
		})
	type usageReply struct{ Body UserUsage }
	operation(api, "get-usage", http.MethodGet, "/users/{user}/usage", "What all buckets of a user use", http.StatusOK,
		func(ctx context.Context, in *UserPath) (*usageReply, error) {
			id, err := in.id()
			if err != nil {
				return nil, err
			}
			u, err := m.UserUsage(ctx, id)
			return &usageReply{u}, err
		})
}

// DefaultsChange describes a change of the default limits.
type DefaultsChange struct {
	User   limits.Change `json:"user,omitempty" doc:"New limits by name. null removes one."`
	Bucket limits.Change `json:"bucket,omitempty" doc:"New limits by name. null removes one."`
}

// UserUsage says what all buckets of a user use.
type UserUsage struct {
	Buckets int64 `json:"buckets"`
	Usage
}

// UserUsage returns what all buckets of a user use.
func (m *Manager) UserUsage(ctx context.Context, id cluster.UserID) (UserUsage, error) {
	// Refuse an unknown user, whose usage would otherwise be billed as 0.
	if _, err := m.Accounts.Describe(ctx, id); err != nil {
		return UserUsage{}, err
	}
	total, n, err := cluster.ReadUserUsage(ctx, m.Topology, id)
	return UserUsage{n, *usageOf(&total)}, err
}
