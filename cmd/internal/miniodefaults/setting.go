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
	Note string        // a remark for the user; may be empty
}

// ForImport returns the plan for the store that an import creates inside a drive of MinIO. That
// store contains only what MinIO had.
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

// ForNewStore returns the plan for a store without settings, customers and contents.
func ForNewStore(e Expiry) Plan {
	if e.After == 0 {
		return leaveOff(e.Doubt, e)
	}
	return Plan{Set: e.After, Note: e.Doubt}
}

// ForCopy returns the plan for a store that may be in use. Call it before anything is copied. If
// ostor's management API fails, the plan only gets a remark about that, because the copy itself
// does not need that API.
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

// keep returns the plan that keeps present, the value that the operator has set. If MinIO had
// another value, the plan's Note says so.
func keep(present time.Duration, e Expiry) Plan {
	// If MinIO's expiry is unknown, any value that turns the clean-up on needs no note.
	isUnknown := e.After == 0
	if present == e.After || (isUnknown && present > 0) {
		return Plan{}
	}
	if present == 0 {
		return leaveOff(setting+" is set to 0", e)
	}
	return Plan{Note: fmt.Sprintf("%s keeps its value %s. For MinIO's value, run: %s", setting,
		parse.FormatDuration(present), command(e))}
}

// leaveOff returns the plan that leaves the clean-up of uploads off. Its Note gives the reason why,
// and says how to turn it on.
func leaveOff(why string, e Expiry) Plan {
	return Plan{Note: fmt.Sprintf("MinIO removes abandoned uploads, but here they stay: %s. Give the buckets a "+
		"lifecycle rule with AbortIncompleteMultipartUpload, or run: %s", why, command(e))}
}

// command returns the command line that gives a store the expiry e, or MinIO's default if e is
// unknown.
func command(e Expiry) string {
	if e.After == 0 {
		e.After = usualExpiry
	}
	return fmt.Sprintf("ostor ctl put-settings %s %s=%s", cli.Quote(cmp.Or(e.Store, "DIR")), setting,
		parse.FormatDuration(e.After))
}

// Effect returns a text for the user with the setting, its new value, and what that value does.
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

// BeginCopy turns the setting on before a copy begins, so that it is on even if the copy is
// interrupted. Until EndCopy, the value is at least a day. A shorter one could abort the copy's own
// uploads while it waits for a slow source.
func (p Plan) BeginCopy(ctx context.Context, ostor admin.Sender) error {
	if p.Set == 0 {
		return nil
	}
	return writeSetting(ctx, ostor, max(p.Set, usualExpiry))
}

// EndCopy lowers the expiry of uploads to the planned value, if that is shorter than the one day
// that BeginCopy has set. It does nothing if the operator has changed the setting meanwhile.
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

// readSetting returns the store's setting for abandoned uploads, whose value is in seconds.
func readSetting(ctx context.Context, ostor admin.Sender) (admin.Setting, error) {
	const anyETag = ""
	list, _, err := admin.Call[admin.SettingList](ctx, ostor, http.MethodGet, "/settings", anyETag, nil)
	if err != nil {
		return admin.Setting{}, fmt.Errorf("cannot read ostor's settings: %w", err)
	}
	at := slices.IndexFunc(list.Settings, func(s admin.Setting) bool { return s.Name == setting })
	if at < 0 {
		return admin.Setting{}, fault.New(fault.NotSupported, "this ostor needs an upgrade to have the setting")
	}
	return list.Settings[at], nil
}

// writeSetting sets the store's expiry of abandoned uploads to d.
func writeSetting(ctx context.Context, ostor admin.Sender, d time.Duration) error {
	const anyETag = ""
	_, _, err := admin.Call[admin.SettingList](ctx, ostor, http.MethodPatch, "/settings", anyETag,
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

// hasNames reports whether a bucket of the store has contents. A bucket whose usage is unknown
// counts as having some.
func hasNames(ctx context.Context, ostor admin.Sender) (bool, error) {
	const anyETag = ""
	for after := ""; ; {
		page, _, err := admin.Call[admin.BucketPage](ctx, ostor, http.MethodGet,
			"/buckets?after="+url.QueryEscape(after), anyETag, nil)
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

// hasCustomers reports whether the store has an account that is not a system account.
func hasCustomers(ctx context.Context, ostor admin.Sender) (bool, error) {
	const anyETag = ""
	for query := ""; ; {
		page, _, err := admin.Call[admin.UserPage](ctx, ostor, http.MethodGet, "/users"+query, anyETag, nil)
		if err != nil {
			return false, err
		}
		// A user without an Owner is an account, and not an IAM user in one.
		if slices.ContainsFunc(page.Users, func(u admin.User) bool { return u.Owner == "" && !u.System }) {
			return true, nil
		}
		if page.Next == "" {
			return false, nil
		}
		query = "?after=" + url.QueryEscape(page.Next)
	}
}

// hasBytes reports whether the store holds any data. Unlike hasNames, it also sees the store's
// other volumes, which share the setting for abandoned uploads.
func hasBytes(ctx context.Context, ostor admin.Sender) (bool, error) {
	const anyETag = ""
	c, _, err := admin.Call[admin.Cluster](ctx, ostor, http.MethodGet, "/cluster", anyETag, nil)
	if err != nil {
		return false, err
	}
	s := c.Space
	if s == nil || s.Current == nil || s.Old == nil || s.Uploads == nil {
		return false, fault.New(fault.Unavailable, "not all servers have said where their space is")
	}
	return *s.Current+*s.Old+*s.Uploads > 0, nil
}
