package s3admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"ostor/gateway/limits"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// limitKind describes one of the two subcommands that show and set limits: quota or limits, as in
// ostor bucket quota.
type limitKind struct {
	// verb is the name of the subcommand, and the others are parts of its help.
	verb, short, long, example string
	flags                      []limitFlag
}

// limitFlag is the flag for one value of a quota or of the limits, such as --size or --get.
type limitFlag struct {
	name  string
	field string // the key of the value in a limits.Change
	help  string
	text  func(*limits.Values) string // formats the value; returns "" if there is no limit
}

// quotaKind describes the subcommand quota, which limits how much is stored.
var quotaKind = limitKind{verb: "quota", short: "show or set how much the %s may store", example: "--size 1.5TB",
	long: `All versions of objects and all unfinished uploads count towards the quota. An upload that would
exceed the quota fails with the error QuotaExceeded.`,
	flags: []limitFlag{
		{"size", "quotaBytes", "largest `SIZE`, such as 500MB or 1.5TiB",
			func(v *limits.Values) string { return bytesLimit(v.Bytes, "") }},
		{"objects", "quotaObjects", "largest `NUMBER` of objects",
			func(v *limits.Values) string { return countLimit(float64(v.Objects), "") }},
	}}

// rateKind describes the subcommand limits, which limits requests and bandwidth.
var rateKind = limitKind{verb: "limits", short: "show or set how fast the %s may be used",
	example: "--get 1000 --download 50MB/s",
	long: `A limit applies to all gateways together. Requests above a limit fail with the error SlowDown.
Transfers above --download or --upload do not fail, but are slowed down.`,
	flags: []limitFlag{
		{"get", "get", "`NUMBER` of reads a second", func(v *limits.Values) string { return countLimit(v.Get, "/s") }},
		{"put", "put", "`NUMBER` of writes a second", func(v *limits.Values) string { return countLimit(v.Put, "/s") }},
		{"list", "list", "`NUMBER` of listings a second",
			func(v *limits.Values) string { return countLimit(v.List, "/s") }},
		{"delete", "delete", "`NUMBER` of deletions a second",
			func(v *limits.Values) string { return countLimit(v.Delete, "/s") }},
		{"requests", "requests", "`NUMBER` of requests a second, for request types without their own limit",
			func(v *limits.Values) string { return countLimit(v.Default, "/s") }},
		{"download", "bytesOut", "highest `RATE` of downloads, such as 50MB/s",
			func(v *limits.Values) string { return bytesLimit(v.Out, "/s") }},
		{"upload", "bytesIn", "highest upload `RATE`", func(v *limits.Values) string { return bytesLimit(v.In, "/s") }},
	}}

// bytesLimit formats a limit in bytes, followed by per, which is "/s" or "". It returns "" for 0,
// which means no limit.
func bytesLimit(bytes int64, per string) string {
	if bytes == 0 {
		return ""
	}
	return limitText(bytes) + per
}

// countLimit formats a limit of objects or requests, followed by per, which is "/s" or "". It
// returns "" for 0, which means no limit.
func countLimit(n float64, per string) string {
	if n == 0 {
		return ""
	}
	return strconv.FormatFloat(n, 'f', -1, 64) + per
}

// quotaText formats a quota in bytes, or returns "none" for 0.
func quotaText(bytes int64) string { return cmp.Or(bytesLimit(bytes, ""), "none") }

// table returns a line for each of the kind's flags, with its value in v.
func (k *limitKind) table(v limits.Values) (t table) {
	for _, f := range k.flags {
		t.add(f.name, cmp.Or(f.text(&v), "no limit"))
	}
	return t
}

// addLimits adds a line for the quota, and one for the limits of requests and bandwidth.
func (t *table) addLimits(v limits.Values) {
	for _, k := range []limitKind{quotaKind, rateKind} {
		var set []string
		for _, f := range k.flags {
			if text := f.text(&v); text != "" {
				set = append(set, f.name+" "+text)
			}
		}
		t.add(k.verb, cmp.Or(strings.Join(set, ", "), "none"))
	}
}

// limitsJSON returns the limits in effect in the form of the management API, for --json.
func limitsJSON(v limits.Values) limits.Limits {
	return limits.Limits{QuotaBytes: &v.Bytes, QuotaObjects: &v.Objects, Requests: &v.Default, Get: &v.Get, Put: &v.Put,
		List: &v.List, Delete: &v.Delete, BytesOut: &v.Out, BytesIn: &v.In}
}

// limitsOf returns a handle for the limits of a bucket. If bucket is empty, it is for the account
// with the given id. It fills in the values that a command of ostor admin gets from the flags -e,
// -i, -b and -o, which a verb does not have.
func (v *verb) limitsOf(bucket, id string) limited {
	v.email = new("")
	v.id = &id
	noDefault := new("")
	return limited{v.subcommand, &bucket, noDefault}
}

// subject looks up the verb's first argument. It returns the name of a bucket if noun is "bucket",
// and otherwise the id of an account.
func (v *verb) subject(ctx context.Context, c *client, noun string) (bucket, id string, err error) {
	if noun == "bucket" {
		bucket, err = findBucket(ctx, c, v.names[0])
		return bucket, "", err
	}
	w, err := findAccount(ctx, c, v.names[0])
	return "", w.ID, err
}

// limitVerb returns the subcommand quota or limits, as k says, of ostor account or ostor bucket.
// noun is "account" or "bucket", and example is a name for the help.
func limitVerb(open opener, noun, example string, k limitKind) *cobra.Command {
	command := "ostor " + noun + " " + k.verb + " "
	v := newVerb(open, k.verb+" "+strings.ToUpper(noun), fmt.Sprintf(k.short, noun),
		fmt.Sprintf(`%s shows or sets %s.

%s

The command changes only the values that you give, and then prints all values that apply. Where the
%s has no value of its own, the default applies, which you set with --default. The value none, or
0, means no limit, even if there is a default. The value default returns to the default.`,
			k.verb, strings.TrimPrefix(fmt.Sprintf(k.short, noun), "show or set "), k.long, noun),
		command+example+" "+k.example, command+"./data "+example, command+"--default "+k.example)
	for _, f := range k.flags {
		v.Flags().String(f.name, "", f.help)
	}
	reset := v.Flags().Bool("reset", false, "return to the defaults, except for the values that you give")
	isDefault := v.Flags().Bool("default", false, "show or set the default for every "+noun+"; give no name")
	return v.do(func(ctx context.Context, c *client) error {
		change, err := k.change(v.Command, *reset)
		if err != nil {
			return err
		}

		// Begin with a handle that names no account and no bucket, and then fill in whose limits
		// are meant.
		l := v.limitsOf("", "")
		if *isDefault {
			// The management API calls an account a user.
			*l.defaultFor = strings.Replace(noun, "account", "user", 1)
		} else {
			*l.bucket, *l.id, err = v.subject(ctx, c, noun)
			if err != nil {
				return err
			}
		}

		// Without flags for values, the command only shows the limits.
		if len(change) > 0 {
			if err := l.change(ctx, c, change); err != nil {
				return err
			}
		}
		applied, err := l.values(ctx, c)
		if err != nil {
			return err
		}
		return v.print(limitsJSON(applied), k.table(applied))
	})
}

// change returns the change of limits that the flags of cmd ask for. With reset, each limit that no
// flag sets returns to its default.
func (k *limitKind) change(cmd *cobra.Command, reset bool) (limits.Change, error) {
	change := limits.Change{}
	for _, f := range k.flags {
		text := cmd.Flag(f.name).Value.String()
		if text == "" {
			if reset {
				change[f.field] = nil
			}
			continue
		}
		if err := setLimit(change, f.name, f.field, text); err != nil {
			return nil, err
		}
	}
	return change, nil
}

// setLimit parses text, the value of a flag, and stores it in change under field. It refuses a size
// without a unit as ambiguous: such a number means gigabytes in ostor admin set-quotas, and
// kilobytes in set-limits.
func setLimit(change limits.Change, flag, field, text string) error {
	isSize := strings.Contains(strings.ToLower(field), "bytes")
	n, numberErr := parse.Decimal(strings.TrimSuffix(text, "/s"))
	lacksUnit := numberErr == nil && n > 0
	if isSize && lacksUnit {
		return cli.Usage(fault.New(fault.Invalid, "--%s %s has no unit: write it as in 500MB or 1.5TB, or write "+
			"none for no limit", flag, text))
	}
	const defaultUnit = 1 // a number without a unit is not scaled
	err := change.SetText(field, text, defaultUnit)
	if err == nil {
		return nil
	}
	if errors.Is(err, parse.ErrNoSize) {
		// Replace the parser's advice, which would allow a number without a unit.
		err = fmt.Errorf("%.80q is not a size; write a size such as 500MB or 1.5GiB", text)
	}
	return cli.Usage(fault.New(fault.Invalid, "--%s: %s; none or 0 means no limit", flag, err))
}
