package s3admin

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/gateway/limits"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// This file builds the lines in which the show commands say who has access. For an account or a
// user, these lines come before the keys, because scripts take the secret key from the last line.

// readAccess returns the access settings of the user or bucket at an API path. On an error it
// prints a warning and returns nil, because the rest of a show command is useful without these
// settings.
func readAccess[A any](ctx context.Context, s *subcommand, c *client, path string) *A {
	access, err := call[A](ctx, c, "GET", path+"/access", nil)
	if err != nil {
		escape.Printf(s.ErrOrStderr(), "warning: policies and other settings are left out: %v\n", explainOld(c, err))
		return nil
	}
	return &access
}

// explainOld adds a hint to a "not found" error from an endpoint: it may run an older release,
// which lacks the route. Use it only for requests about something that is known to exist.
func explainOld(c *client, err error) error {
	if c.mount == "" && isMissing(err) {
		return fault.Wrap(fault.NotFound, err, "the endpoint may run a release before 0.6.0")
	}
	return err
}

// addUserAccess adds the lines about the access of an account, a user or a role, such as their
// groups and policies. It adds nothing if a is nil.
func (t *table) addUserAccess(ctx context.Context, c *client, w admin.Who, a *admin.UserAccess) {
	if a == nil {
		return
	}
	t.add("ARN", a.ARN)
	if a.DisabledBy != "" {
		t.add("disabled by", "the "+a.DisabledBy)
	}
	if w.User != "" && a.Limits != (limits.Limits{}) {
		// Show a user's own limits, without the defaults. For an account, the caller shows the
		// limits.
		t.addLimits(a.Limits.Values(&limits.Limits{}))
	}
	if a.SingleSignOn {
		t.add("single sign-on", "each sign-in replaces the groups and the attached policies")
	}
	if a.OwnKeys {
		t.add("own keys", "may manage their application keys")
	}
	if a.SessionSeconds > 0 {
		t.add("longest session", parse.FormatDuration(time.Duration(a.SessionSeconds)*time.Second))
	}
	t.addTags(a.Tags)
	for _, g := range a.Groups {
		t.add("group", notes(g.Name, when(g.Disabled, "disabled"), labelled("with", strings.Join(g.Policies, ", "))))
	}
	t.addEach("managed policy", a.ManagedPolicies)
	t.addEach("identity provider", a.IdentityProviders)
	for i := range a.Trusts {
		t.add("trusts", trustText(ctx, c, &a.Trusts[i]))
	}
	for i := range a.Policies {
		p := &a.Policies[i]
		t.addPolicy(policyLabels[p.Kind], notes(p.Name, labelled("through the group", p.Group),
			when(p.Whole, "limits the whole account")), p.Policy)
	}
	if len(a.Policies) == 0 {
		t.add("policies", "none")
	}
}

// policyLabels has the label of a policy's line in the output, by the kind of the policy.
var policyLabels = map[string]string{"inline": "inline policy", "attached": "attached policy", "boundary": "boundary",
	"trust": "trust policy", "key": "policy of key", "operator": "operator policy", "operator-group": "operator group"}

// trustText says who may assume a role: a user, or the holder of a token from an identity provider.
func trustText(ctx context.Context, c *client, trust *account.Trust) string {
	if trust.User != "" {
		return c.namesOf(ctx, trust.User).Of(trust.User)
	}
	return notes(trust.Issuer, labelled("audience", trust.Audience), labelled("claims", pairsText(trust.Claims)))
}

// addBucketAccess adds the lines about the access to a bucket, and about its other settings. It
// adds nothing if a is nil.
func (t *table) addBucketAccess(b *admin.Bucket, a *admin.BucketAccess) {
	if a == nil {
		return
	}
	t.add() // a blank line
	t.add("ARN", bucketARN+b.Name)
	if a.Public {
		t.add("access", "public: the policy or the ACL allows something to everybody")
	} else {
		t.add("access", "private (the ACLs of single objects are not checked)")
	}
	// The functions "when" and "labelled" give an empty text for a false condition or an empty
	// value. The function "notes" joins the texts that are not empty.
	blocks := strings.Join(a.BlockPublicAccess, ", ")
	t.add("block public access", cmp.Or(when(a.BlockedByCluster, "all, by a setting of the cluster"), blocks, "off"))
	t.add("ownership", notes(a.Ownership, when(a.Ownership == "BucketOwnerEnforced", "so ACLs do not count")))
	if a.RequesterPays {
		t.add("requester pays", "enabled")
	}
	if b.ObjectLock {
		t.add("default retention", retentionText(a.Retention))
	}
	e := a.Encryption
	t.add("encryption", notes(e.Method, labelled("key", e.KeyID), when(e.ByCluster, "by a setting of the cluster"),
		when(e.RefusesSSEC, "SSE-C is refused")))
	if a.ABAC {
		t.add("ABAC", "policies can ask about the tags")
	}
	t.addTags(a.Tags)
	t.addExports(a)
	for _, rule := range a.Lifecycle {
		t.add("lifecycle", compact(rule))
	}
	if a.Policy == nil {
		t.add("policy", "none")
	} else {
		t.addPolicy("policy", "", a.Policy)
	}
}

// addExports adds a line for each feature through which objects or their names can leave a bucket,
// such as its website, replication, events and access logs.
func (t *table) addExports(a *admin.BucketAccess) {
	// The function "notes" joins its texts with commas, and skips the empty ones. "labelled" gives
	// an empty text for an empty value, and "when" for a false condition.
	if w := a.Website; w != nil {
		t.add("website", notes(labelled("index", w.Index), labelled("error page", w.Error),
			labelled("redirects to", w.RedirectTo), when(w.Rules > 0, countText(int64(w.Rules), "routing rule"))))
	}
	for _, r := range a.CORS {
		t.add("CORS", strings.Join(r.Methods, ", ")+" from "+strings.Join(r.Origins, ", "))
	}
	for _, r := range a.Replication {
		t.add("replication", notes("to s3://"+r.Bucket, labelled("at", r.Endpoint), labelled("prefix", r.Prefix),
			when(!r.Enabled, "disabled")))
	}
	for _, r := range a.Events {
		t.add("events", notes(strings.Join(r.Events, ", ")+" to "+r.Target, labelled("prefix", r.Prefix),
			labelled("suffix", r.Suffix)))
	}
	if a.Logging != "" {
		t.add("access logs", "to s3://"+a.Logging)
	}
	for _, i := range a.Inventories {
		t.add("inventory", notes(i.ID+" to s3://"+bucketName(i.Bucket), when(!i.Enabled, "disabled")))
	}
}

// retentionText describes the default retention of a bucket's object lock. r may be nil.
func retentionText(r *admin.DefaultRetention) string {
	switch {
	case r != nil && r.Days != nil:
		return r.Mode + " for " + countText(*r.Days, "day")
	case r != nil && r.Years != nil:
		return r.Mode + " for " + countText(*r.Years, "year")
	}
	return "none"
}

// addPolicy adds a line with the title of a policy, if it has one, and a line for each statement.
func (t *table) addPolicy(label, title string, doc json.RawMessage) {
	var lines []string
	if title != "" {
		lines = append(lines, title)
	}
	var p struct{ Statement []json.RawMessage }
	if json.Unmarshal(doc, &p) != nil || len(p.Statement) == 0 {
		// Statement can be a single object instead of a list. Print the whole policy then.
		p.Statement = []json.RawMessage{doc}
	}
	for _, statement := range p.Statement {
		lines = append(lines, compact(statement))
	}
	for _, line := range lines {
		t.add(label, line)
		label = " " // only the first line shows the label
	}
}

// compact returns a JSON document in one line. It returns invalid JSON unchanged.
func compact(doc json.RawMessage) string {
	var line bytes.Buffer
	if json.Compact(&line, doc) != nil {
		return string(doc)
	}
	return line.String()
}

// addEach adds a line for each text, all with the same label.
func (t *table) addEach(label string, texts []string) {
	for _, text := range texts {
		t.add(label, text)
	}
}

func (t *table) addTags(tags map[string]string) {
	if len(tags) > 0 {
		t.add("tags", pairsText(tags))
	}
}

// pairsText returns "KEY=VALUE, KEY=VALUE", sorted by key.
func pairsText(pairs map[string]string) string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		all = append(all, fmt.Sprintf("%s=%s", name, pairs[name]))
	}
	return strings.Join(all, ", ")
}

// notes joins texts with commas, and skips the empty ones.
func notes(texts ...string) string {
	return strings.Join(slices.DeleteFunc(texts, func(text string) bool { return text == "" }), ", ")
}

// labelled returns "LABEL VALUE", or "" if the value is empty.
func labelled(label, value string) string { return when(value != "", label+" "+value) }

// when returns text if condition is true, and otherwise "".
func when(condition bool, text string) string {
	if !condition {
		return ""
	}
	return text
}
