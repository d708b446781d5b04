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
	call := func(a declared.Account, dryRun bool) (declared.Report, error) {
		ctx, cancel := context.WithTimeout(ctx, requestTimeout)
		defer cancel()
		r, _, err := admin.Call[declared.Report](ctx, send, http.MethodPost, "/apply", "",
			declared.Request{Account: a, DryRun: dryRun, CreateFirstUser: o.CreateFirstUser})
		return r, err
	}
	report := Report{DryRun: o.DryRun, Changes: []declared.Change{}, Kept: []declared.Item{}}

	// First a dry run of every account, so that a mistake anywhere in the file changes nothing.
	var plans [][]declared.Change
	bar := progress.Start(o.Progress, "comparing accounts", progress.Items)
	defer func() { bar.Finish() }()
	bar.SetTotal(int64(len(f.accounts)), true)
	for _, a := range f.accounts {
		plan, err := call(a, true)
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

	// Then the changes. The store makes a batch of them in each request, and says whether more
	// remain.
	bar.Finish()
	bar = progress.Start(o.Progress, "applying changes", progress.Items)
	bar.SetTotal(int64(len(planned)), true)
	for i, a := range f.accounts {
		// Far more changes than were planned mean that somebody undoes them, and the loop would
		// never end.
		maxChanges := 2*len(plans[i]) + declared.Batch
		done := 0
		for more := len(plans[i]) > 0; more; {
			if done > maxChanges {
				return report, fault.New(fault.Busy, "%s: somebody undoes the changes: is another file being applied?",
					f.name)
			}
			r, err := call(a, false)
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
	line := func(sign string, i declared.Item) {
		if i.Account != account {
			account = i.Account
			escape.Printf(&b, "%s:\n", account)
		}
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
	format := "%d created, %d changed, %d deleted.\n"
	if r.DryRun {
		format = "Dry run: %d to create, %d to change, %d to delete.\n"
	}
	if len(r.Changes) == 0 {
		return b.String() + "Nothing to change.\n"
	}
	return b.String() + fmt.Sprintf(format, counts[declared.Create], counts[declared.Update], counts[declared.Delete])
}
