// Package apply reads a file of declared buckets, users, policies and keys, and sends it to the
// management API. Package declared says what the store does with it. Nothing changes until the
// whole file has passed a dry run. The package has no goroutines or locks.
package apply

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
	"ostor/internal/iam/declared"
	"ostor/internal/text/escape"
)

// Options of [File.Apply].
type Options struct {
	DryRun          bool
	CreateFirstUser bool
	Progress        io.Writer // shows a progress bar if it is a terminal
}

// Report says what has changed, or would change.
type Report struct {
	DryRun  bool              `json:"dryRun"`
	Changes []declared.Change `json:"changes"`
	Kept    []declared.Item   `json:"kept"`
}

// requestTimeout is the longest that one request may take.
const requestTimeout = 5 * time.Minute

// Apply makes a store agree with the file. With an error, the report has the changes that the store
// has confirmed.
func (f *File) Apply(ctx context.Context, send admin.Sender, o Options) (Report, error) {
	// call sends one account to the store, and returns the changes that were made or would be made.
	call := func(a declared.Account, dryRun bool) (declared.Report, error) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		const anyETag = ""
		r, _, err := admin.Call[declared.Report](ctx, send, http.MethodPost, "/apply", anyETag,
			declared.Request{Account: a, DryRun: dryRun, CreateFirstUser: o.CreateFirstUser})
		return r, err
	}
	report := Report{DryRun: o.DryRun, Changes: []declared.Change{}, Kept: []declared.Item{}}

	// Make a dry run of every account first, so that a mistake anywhere in the file changes
	// nothing.
	var plans [][]declared.Change // the planned changes of each account
	bar := progress.Start(o.Progress, "comparing accounts", progress.Items)
	defer func() { bar.Finish() }()
	const totalIsFinal = true
	bar.SetTotal(int64(len(f.accounts)), totalIsFinal)
	for _, a := range f.accounts {
		const dryRun = true
		plan, err := call(a, dryRun)
		if err != nil {
			return report, fmt.Errorf("%s: %w", f.name, err)
		}
		plans = append(plans, plan.Changes)
		report.Kept = append(report.Kept, plan.Kept...)
		bar.Add(1)
	}
	planned := slices.Concat(plans...)
	if o.DryRun {
		report.Changes = append(report.Changes, planned...)
		return report, nil
	}

	// Make the changes. The store makes a batch of them in each request, and says whether more
	// remain.
	bar.Finish()
	bar = progress.Start(o.Progress, "applying changes", progress.Items)
	bar.SetTotal(int64(len(planned)), totalIsFinal)
	for i, a := range f.accounts {
		// Limit the changes of an account. Far more than were planned mean that somebody else
		// undoes them, and the loop would then never end.
		maxChanges := 2*len(plans[i]) + declared.Batch
		done := 0
		for more := len(plans[i]) > 0; more; {
			if done > maxChanges {
				return report, fault.New(fault.Busy, "%s: somebody undoes the changes: is another file being applied?",
					f.name)
			}
			const dryRun = false
			r, err := call(a, dryRun)
			if err != nil {
				return report, fmt.Errorf("%s: %w; a part may be applied, and another run does the rest", f.name, err)
			}
			report.Changes = append(report.Changes, r.Changes...)
			done += len(r.Changes)
			more = r.More
			bar.Add(int64(len(r.Changes)))
		}
	}
	return report, nil
}

var signs = map[declared.Action]string{declared.Create: "+", declared.Update: "~", declared.Delete: "-"}

// String returns the report for people.
func (r *Report) String() string {
	var b strings.Builder
	account := ""
	// line prints an item, after a heading if its account differs from that of the previous line.
	line := func(sign string, i declared.Item) {
		if i.Account != account {
			account = i.Account
			escape.Printf(&b, "%s:\n", account)
		}
		// The field Of names the holder of a key or of an inline policy.
		if i.Of != "" {
			i.Name += " of " + i.Of
		}
		escape.Printf(&b, "  %s %s %s\n", sign, i.Kind, i.Name)
	}
	counts := map[declared.Action]int{}
	for _, c := range r.Changes {
		counts[c.Action]++
		line(signs[c.Action], c.Item)
		for _, f := range c.Fields {
			if c.Action == declared.Update {
				f.To = cmp.Or(f.From, "(none)") + " -> " + cmp.Or(f.To, "(none)")
			}
			escape.Printf(&b, "      %s: %s\n", f.Name, f.To)
		}
	}
	for _, i := range r.Kept {
		line("? kept, but not in the file:", i)
	}

	// End with a summary.
	format := "%d created, %d changed, %d deleted.\n"
	if r.DryRun {
		format = "Dry run: %d to create, %d to change, %d to delete.\n"
	}
	if len(r.Changes) == 0 {
		return b.String() + "Nothing to change.\n"
	}
	return b.String() + fmt.Sprintf(format, counts[declared.Create], counts[declared.Update], counts[declared.Delete])
}
