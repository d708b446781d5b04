package miniodefaults

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/gateway/admin"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

const setting = discovery.SettingAbandonedUploads

// Plan is what an import does with the setting for abandoned uploads.
type Plan struct {
	Set  time.Duration // the new value; 0 = the setting stays as it is
	Note string        // what the user should know besides; may be empty
}

// ForImport plans for the new store in a drive, which has nothing but what MinIO had.
func ForImport(ctx context.Context, ostor admin.Sender, e Expiry) (Plan, error) {
	present, err := readSetting(ctx, ostor)
	if err != nil {
		return Plan{}, err
	}
	if present.IsSet {
		return keep(time.Duration(present.Value)*time.Second, e), nil
	}
	return ForNewStore(e), nil
}

// ForNewStore plans for a store without settings, customers and contents.
func ForNewStore(e Expiry) Plan {
	if e.After == 0 {
		return leaveOff(e.Doubt, e)
	}
	return Plan{Set: e.After, Note: e.Doubt}
}

// ForCopy plans for a store that may be in use. Call it before anything is copied. If ostor cannot
// be asked, the note says so, because the copy itself needs no management API.
func ForCopy(ctx context.Context, ostor admin.Sender, e Expiry) Plan {
	present, err := readSetting(ctx, ostor)
	if err != nil {
		return leaveOff(err.Error(), e)
	}
	if present.IsSet {
		return keep(time.Duration(present.Value)*time.Second, e)
	}
	inUse, err := isInUse(ctx, ostor)
	switch {
	case err != nil:
		return leaveOff(err.Error(), e)
	case inUse:
		return leaveOff("this store already has customers or objects, and the setting applies to all buckets", e)
	}
	return ForNewStore(e)
}

// keep leaves the operator's value, and mentions it if MinIO had another one.
func keep(present time.Duration, e Expiry) Plan {
	if present == e.After || e.After == 0 && present > 0 {
		return Plan{}
	}
	if present == 0 {
		return leaveOff(setting+" is set to 0", e)
	}
	return Plan{Note: fmt.Sprintf("%s keeps its value %s. For MinIO's value, run: %s", setting,
		parse.FormatDuration(present), command(e))}
}

func leaveOff(why string, e Expiry) Plan {
	return Plan{Note: fmt.Sprintf("MinIO removes abandoned uploads, but here they stay: %s. Give the buckets a "+
		"lifecycle rule with AbortIncompleteMultipartUpload, or run: %s", why, command(e))}
}

// command returns the command that gives a store an expiry, or else MinIO's default.
func command(e Expiry) string {
	if e.After == 0 {
		e.After = usualExpiry
	}
	return fmt.Sprintf("ostor ctl put-settings %s %s=%s", cli.Quote(cmp.Or(e.Store, "DIR")), setting,
		parse.FormatDuration(e.After))
}

// Effect describes the new value.
func (p Plan) Effect() string {
	return fmt.Sprintf("%s=%s: as in MinIO, an upload without a new part for that long is aborted", setting,
		parse.FormatDuration(p.Set))
}

// Apply changes the setting, if the plan has a new value.
func (p Plan) Apply(ctx context.Context, ostor admin.Sender) error {
	if p.Set == 0 {
		return nil
	}
	return writeSetting(ctx, ostor, p.Set)
}

// BeginCopy is Apply before a copy, so that a copy that is interrupted has turned the setting on.
// The value is at least a day until EndCopy. A shorter one could abort the copy's own uploads while
// it waits for a slow source.
func (p Plan) BeginCopy(ctx context.Context, ostor admin.Sender) error {
	if p.Set == 0 {
		return nil
	}
	return writeSetting(ctx, ostor, max(p.Set, usualExpiry))
}

// EndCopy sets a value below a day, unless the operator has chosen another one since BeginCopy.
func (p Plan) EndCopy(ctx context.Context, ostor admin.Sender) error {
	if p.Set == 0 || p.Set >= usualExpiry {
		return nil
	}
	present, err := readSetting(ctx, ostor)
	if err != nil || time.Duration(present.Value)*time.Second != usualExpiry {
		return err
	}
	return writeSetting(ctx, ostor, p.Set)
}

func readSetting(ctx context.Context, ostor admin.Sender) (admin.Setting, error) {
	list, _, err := admin.Call[admin.SettingList](ctx, ostor, http.MethodGet, "/settings", "", nil)
	if err != nil {
		return admin.Setting{}, fmt.Errorf("cannot read ostor's settings: %w", err)
	}
	at := slices.IndexFunc(list.Settings, func(s admin.Setting) bool { return s.Name == setting })
	if at < 0 {
		return admin.Setting{}, fault.New(fault.NotSupported, "this ostor needs an upgrade to have the setting")
	}
	return list.Settings[at], nil
}

func writeSetting(ctx context.Context, ostor admin.Sender, d time.Duration) error {
	_, _, err := admin.Call[admin.SettingList](ctx, ostor, http.MethodPatch, "/settings", "",
		map[string]int64{setting: int64(d / time.Second)})
	if err != nil {
		return fmt.Errorf("set %s: %w", setting, err)
	}
	return nil
}

// isInUse reports whether a store has a customer, an object or an upload.
func isInUse(ctx context.Context, ostor admin.Sender) (bool, error) {
	for _, has := range []func(context.Context, admin.Sender) (bool, error){hasNames, hasCustomers, hasBytes} {
		if found, err := has(ctx, ostor); found || err != nil {
			return found, fault.Wrap(fault.Unavailable, err, "cannot see whether this store is in use")
		}
	}
	return false, nil
}

func hasNames(ctx context.Context, ostor admin.Sender) (bool, error) {
	for after := ""; ; {
		page, _, err := admin.Call[admin.BucketPage](ctx, ostor, http.MethodGet,
			"/buckets?after="+url.QueryEscape(after), "", nil)
		if err != nil {
			return false, err
		}
		for _, b := range page.Buckets {
			if b.Usage == nil || b.Usage.ClassUsage != (admin.ClassUsage{}) {
				return true, nil
			}
		}
		if page.Next == "" {
			return false, nil
		}
		after = page.Next
	}
}

func hasCustomers(ctx context.Context, ostor admin.Sender) (bool, error) {
	for query := ""; ; {
		page, _, err := admin.Call[admin.UserPage](ctx, ostor, http.MethodGet, "/users"+query, "", nil)
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(page.Users, func(u admin.User) bool { return u.Owner == "" && !u.System }) {
			return true, nil
		}
		if page.Next == "" {
			return false, nil
		}
		query = "?after=" + url.QueryEscape(page.Next)
	}
}

// hasBytes also sees the other volumes of the store, which share the setting.
func hasBytes(ctx context.Context, ostor admin.Sender) (bool, error) {
	c, _, err := admin.Call[admin.Cluster](ctx, ostor, http.MethodGet, "/cluster", "", nil)
	if err != nil {
		return false, err
	}
	s := c.Space
	if s == nil || s.Current == nil || s.Old == nil || s.Uploads == nil {
		return false, fault.New(fault.Unavailable, "not all servers have said where their space is")
	}
	return *s.Current+*s.Old+*s.Uploads > 0, nil
}
