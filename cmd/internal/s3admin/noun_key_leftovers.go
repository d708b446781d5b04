package s3admin

import (
	"cmp"
	"context"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
	"ostor/internal/cli"
	"ostor/internal/text/escape"
)

// leftover is a change that an access key has made and that is still in effect, with the commands
// that show and remove it.
type leftover struct {
	admin.Leftover
	Show   string `json:"show,omitempty"`
	Remove string `json:"remove,omitempty"`
}

// leftoverReport is the output of ostor key leftovers.
type leftoverReport struct {
	Items    []leftover `json:"items"`
	Keys     []string   `json:"keys"`
	Warnings []string   `json:"warnings"`
}

func keyLeftovers(open opener) *cobra.Command {
	v := newVerb(open, "leftovers KEY", "list what an access key has made or changed, and what still exists of it",
		`leftovers lists the keys, users, roles, policies, settings of buckets and other things that an
access key has made, changed or removed, and that nobody has put right since. It includes the work
of the key's temporary keys, and of all keys, users and roles that stem from it. The key may be
deleted. New buckets, and the ACLs and locks of objects, are found only through the access log.
Nothing is changed.

Each item has a command that shows it, or one that removes it. Check an item before you remove it,
because the key's rightful owner may have made it. The commands that begin with aws need a key of
the account that has the item.`,
		"ostor key leftovers "+exampleKey+" --since 7d", "ostor key leftovers "+exampleKey+" --json")
	since := v.Flags().String("since", "", "only what the key has done since this `TIME`: 24h, 7d or 2026-12-31")
	v.slow = true
	return v.do(func(ctx context.Context, c *client) error {
		from, err := cli.ParseTime("since", *since, time.Now())
		if err != nil {
			return err
		}
		key := v.names[0]
		path := "/keys/" + url.PathEscape(key) + "/leftovers"
		if !from.IsZero() {
			path += "?from=" + url.QueryEscape(from.Format(time.RFC3339))
		}
		found, err := call[admin.Leftovers](ctx, c, "GET", path, nil)
		if err != nil {
			return explainOldEndpoint(err)
		}
		report := leftoverReport{Items: []leftover{}, Keys: found.Keys, Warnings: found.Warnings}
		for i := range found.Items {
			report.Items = append(report.Items, withCommands(&found.Items[i]))
		}
		if *v.asJSON {
			return writeJSON(v.OutOrStdout(), report)
		}
		_, err = io.WriteString(v.OutOrStdout(), report.text(key))
		return err
	})
}

// text formats the report for people. key is the access key that the report is about.
func (r *leftoverReport) text(key string) string {
	var b strings.Builder
	for i := range r.Items {
		l := &r.Items[i]
		b.WriteString(timeText(&l.Time) + "  " + escape.Line(l.sentence(key)) + "\n")
		if l.Show != "" {
			b.WriteString("    show:    " + l.Show + "\n")
		}
		if l.Remove != "" {
			b.WriteString("    remove:  " + l.Remove + "\n")
		}
	}
	if len(r.Items) == 0 {
		b.WriteString("Nothing was found that the key has left behind.\n")
	}
	for _, warning := range r.Warnings {
		b.WriteString("Warning: " + escape.Line(warning) + "\n")
	}
	return b.String()
}

// nouns maps the API's names for a leftover's kind and part to the manual's words, where these
// differ.
var nouns = map[string]string{
	"oidc-provider": "identity provider", "target": "event target", "defaults": "default limits",
	"acl": "ACL", "abac": "ABAC setting", "cors": "CORS rules", "lifecycle": "lifecycle rules",
	"public-access-block": "Block Public Access settings", "trust": "trust policy", "membership": "membership in",
	"secret": "secret key", "own-keys": "right to manage own keys", "boundary": "permissions boundary",
}

// nounOf returns the words for the kind or the part of a leftover.
func nounOf(name string) string { return cmp.Or(nouns[name], strings.ReplaceAll(name, "-", " ")) }

// sentence describes a leftover in words, such as "made the user bob". If another access key than
// key has signed the change, it names that key too.
func (l *leftover) sentence(key string) string {
	// l.Kind and l.Name say what was changed, such as a user. l.Part is the part of it, such as a
	// policy, or "" for the whole.
	words := []string{l.Change, "the"}
	if l.Part != "" {
		words = append(words, nounOf(l.Part), l.Item, "of the")
	}
	if l.Part == "state" {
		// The API reports a disabled thing as one that has the part "state". So to make that part
		// means to disable, and to remove it means to enable.
		words = []string{map[string]string{"made": "disabled", "removed": "enabled"}[l.Change], "the"}
	}
	words = append(words, nounOf(l.Kind), l.Name)
	if l.Kind == "object" {
		words = append(words, "in", l.Owner)
	} else if l.Owner != "" {
		words = append(words, "of", l.Owner)
	}
	text := strings.Join(slices.DeleteFunc(words, func(w string) bool { return w == "" }), " ")
	if l.AccessKey != key {
		text += ", with " + signerText(&l.KeyEvent)
	}
	if l.ChangedSince {
		text += " (changed again since)"
	}
	if l.Disabled && l.Part != "state" {
		text += " (disabled)"
	}
	return text
}

// commands are the templates of the commands that show and remove a leftover. withCommands fills in
// their variables, such as NAME and ID.
type commands struct{ show, remove string }

// showAudit is the command that shows a leftover if there is no more specific command for its kind.
const showAudit = "ostor audit --access-key=SIGNER"

// commandsByPart has the commands that show and remove each kind of leftover. The key is "KIND", or
// "KIND PART" for a part such as a bucket's policy. The kind "entity" stands for accounts, users,
// roles and groups. A part that is not listed gets the show command of its kind.
var commandsByPart = map[string]commands{
	"key":            {"ostor key show NAME", "ostor key delete NAME"},
	"key secret":     {"", "ostor key replace NAME"},
	"account":        {"ostor account show ID", "ostor account delete ID"},
	"user":           {"ostor user show ID", "ostor user delete ID"},
	"role":           {"ostor user show ID", "ostor user delete ID"},
	"role trust":     {"aws iam get-role --role-name=NAME", ""},
	"group":          {"aws iam get-group --group-name=NAME", "aws iam delete-group --group-name=NAME"},
	"policy":         {"aws iam list-policy-versions --policy-arn=ARN", "aws iam delete-policy --policy-arn=ARN"},
	"operator-group": {"ostor admin query-policy --group=NAME", "ostor admin delete-group --group=NAME"},
	"target":         {"ostor admin list-targets", "ostor admin rm-target --name=NAME"},
	"setting":        {"ostor ctl get-settings", ""},
	"defaults":       {"ostor account limits --default", ""},
	"oidc-provider": {"aws iam get-open-id-connect-provider --open-id-connect-provider-arn=ARN",
		"aws iam delete-open-id-connect-provider --open-id-connect-provider-arn=ARN"},

	"entity operator-policy": {"ostor admin query-policy --who ID", "ostor admin rm-policy --who ID"},
	"account roles":          {"ostor account show ID", "ostor account role ID none"},
	"entity trusts":          {"ostor admin query-user-info --who ID", "ostor admin rm-trusts --who ID"},
	"entity inline-policy": {"aws iam get-KIND-policy --KIND-name=NAME --policy-name=ITEM",
		"aws iam delete-KIND-policy --KIND-name=NAME --policy-name=ITEM"},
	"entity attached-policy": {"aws iam list-attached-KIND-policies --KIND-name=NAME",
		"aws iam detach-KIND-policy --KIND-name=NAME --policy-arn=ITEM"},
	"entity boundary": {"aws iam get-KIND --KIND-name=NAME", ""},
	"entity tags":     {"aws iam list-KIND-tags --KIND-name=NAME", ""},
	"user membership": {"aws iam list-groups-for-user --user-name=NAME",
		"aws iam remove-user-from-group --user-name=NAME --group-name=ITEM"},

	"object acl":        {awsS3("get-object-acl"), awsS3("put-object-acl") + " --acl private"},
	"object retention":  {awsS3("get-object-retention"), ""},
	"object legal-hold": {awsS3("get-object-legal-hold"), awsS3("put-object-legal-hold") + " --legal-hold Status=OFF"},

	"bucket":     {"ostor bucket show NAME", "ostor bucket delete NAME"},
	"bucket acl": {awsS3("get-bucket-acl"), awsS3("put-bucket-acl") + " --acl private"},
	"bucket events": {awsS3("get-bucket-notification-configuration"),
		awsS3("put-bucket-notification-configuration") + " --notification-configuration '{}'"},
	"bucket logging": {awsS3("get-bucket-logging"), awsS3("put-bucket-logging") + " --bucket-logging-status '{}'"},

	"bucket abac":                {awsS3("get-bucket-abac"), ""},
	"bucket cors":                {awsS3("get-bucket-cors"), awsS3("delete-bucket-cors")},
	"bucket encryption":          {awsS3("get-bucket-encryption"), awsS3("delete-bucket-encryption")},
	"bucket inventory":           {awsS3("list-bucket-inventory-configurations"), ""},
	"bucket lifecycle":           {awsS3("get-bucket-lifecycle-configuration"), awsS3("delete-bucket-lifecycle")},
	"bucket object-lock":         {awsS3("get-object-lock-configuration"), ""},
	"bucket ownership":           {awsS3("get-bucket-ownership-controls"), ""},
	"bucket policy":              {awsS3("get-bucket-policy"), awsS3("delete-bucket-policy")},
	"bucket public-access-block": {awsS3("get-public-access-block"), ""},
	"bucket replication":         {awsS3("get-bucket-replication"), awsS3("delete-bucket-replication")},
	"bucket requester-pays":      {awsS3("get-bucket-request-payment"), ""},
	"bucket tags":                {awsS3("get-bucket-tagging"), awsS3("delete-bucket-tagging")},
	"bucket versioning":          {awsS3("get-bucket-versioning"), ""},
	"bucket website":             {awsS3("get-bucket-website"), awsS3("delete-bucket-website")},
	"bucket accelerate":          {awsS3("get-bucket-accelerate-configuration"), ""},
	"bucket analytics":           {awsS3("list-bucket-analytics-configurations"), ""},
	"bucket metrics":             {awsS3("list-bucket-metrics-configurations"), ""},
	"bucket intelligent-tiering": {awsS3("list-bucket-intelligent-tiering-configurations"), ""},
}

// awsS3 returns the template of an aws s3api command for the bucket NAME.
func awsS3(operation string) string { return "aws s3api " + operation + " --bucket NAME" }

// withCommands adds the commands that show and remove a leftover. Only what the key has made gets a
// command that removes it. What the key has changed must be corrected by hand, and what it has
// removed can be seen only in the audit log.
func withCommands(found *admin.Leftover) leftover {
	l := leftover{Leftover: *found}
	// Choose the templates. Accounts, users, roles and groups share those of "entity".
	c, ok := commandsByPart[strings.TrimSpace(l.Kind+" "+l.Part)]
	if !ok && !slices.Contains([]string{"key", "bucket", "policy", "oidc-provider"}, l.Kind) {
		c = commandsByPart["entity "+l.Part]
	}
	c.show = cmp.Or(c.show, commandsByPart[l.Kind].show)
	if l.Kind == "key" && l.Part == "" && !l.Disabled {
		// Advise disabling the key instead of deleting it, because its running transfers would go
		// on after a deletion.
		c.remove = "ostor key disable NAME"
	}
	if l.Change != "made" && l.Part != "secret" {
		// Offer no command to remove what the key has changed or removed. The exception is a secret
		// key: whatever was done to it, the key should be replaced.
		c.remove = ""
	}
	// A removed thing can be seen only in the audit log. But to remove the part "state" means to
	// enable the thing, which is still there.
	isGone := l.Change == "removed" && l.Part != "state"
	if isGone || c.show == "" {
		c.show = showAudit
	}

	// Fill in the variables. For an object, NAME stands for its bucket, key and version.
	name := cli.Quote(l.Name)
	if l.Kind == "key" && strings.HasPrefix(l.Name, "-") {
		// An intruder can choose a key that looks like a flag, so end the flags before it.
		name = "-- " + name
	}
	if l.Kind == "object" {
		name = cli.Quote(l.Owner) + " --key=" + name
	}
	if l.Version != "" {
		name += " --version-id=" + cli.Quote(l.Version)
	}
	variables := strings.NewReplacer("NAME", name, "ITEM", cli.Quote(l.Item), "ARN", cli.Quote(l.ARN),
		"KIND", cli.Quote(l.Kind), "ID", cli.Quote(l.ID), "SIGNER", cli.Quote(l.AccessKey))
	l.Show = cli.Hint(variables.Replace(c.show))
	l.Remove = cli.Hint(variables.Replace(c.remove))
	return l
}
