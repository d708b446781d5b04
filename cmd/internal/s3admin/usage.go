package s3admin

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
	"ostor/internal/cli"
)

func queryUsage(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "query-usage [-e ADDRESS | -i ID | -b BUCKET] [--from TIME] [--to TIME] [--csv] [-V ID]",
		Short: "show stored bytes, requests and traffic over time",
		Long: `query-usage shows what an account, a bucket or the whole volume has used over time, for example for
a bill. It prints a line for each hour, or for each day if the period is longer than 7 days. Days
begin at midnight UTC.

BYTES and OBJECTS are measured at the end of each hour or day. The other columns count what happened
during it. For the whole volume, --csv also prints the size of the file system.

The line for an hour appears a few minutes after that hour has ended. ostor keeps hourly figures for
14 days, and daily figures for 400 days.

TIME is a duration before now (24h, 7d), a day (2026-12-31), or a moment (2026-12-31T08:00:00Z). The
output includes --from and excludes --to, so you can use the --to of one bill as the --from of the
next.`,
		Example: `  ostor admin query-usage
  ostor admin query-usage -e user@email.com --from 7d
  ostor admin query-usage -b bucket1 --from 2026-12-01 --to 2027-01-01 --csv >december.csv`,
	})
	s.addUser()
	bucket := s.Flags().StringP("bucket", "b", "", "`NAME` of the bucket")
	report := s.withUsageFlags()
	s.MarkFlagsMutuallyExclusive("bucket", "email")
	s.MarkFlagsMutuallyExclusive("bucket", "id")
	return s.run(func(ctx context.Context, c *client) (err error) {
		id := ""
		if *s.email != "" || *s.id != "" {
			id, err = s.userIDOrDeleted(ctx, c)
			if err != nil {
				return err
			}
		}
		// People get sizes with units, and scripts get plain numbers.
		report.units = s.forPeople()
		return report.show(ctx, c, *bucket, id)
	})
}

// userIDOrDeleted is like userID, but also finds a deleted account, which still has a usage
// history.
func (s *subcommand) userIDOrDeleted(ctx context.Context, c *client) (string, error) {
	id, err := s.userID(ctx, c)
	if !isMissing(err) {
		return id, err
	}

	// Search again, including deleted accounts. If that finds nothing, or an account that still
	// exists, the first error stands.
	w, findErr := admin.FindWhoOrDeleted(ctx, c.do, cmp.Or(*s.email, *s.id))
	isLiving := findErr == nil && w.Deleted.IsZero()
	if isMissing(findErr) || isLiving {
		return "", err
	}
	return w.ID, findErr
}

// historyOwner returns the id of the account, existing or deleted, that a text names. It accepts an
// unknown id too, because release 0.5.0 kept no record of the accounts that it deleted.
func historyOwner(ctx context.Context, c *client, text string) (string, error) {
	w, err := findAccountOrDeleted(ctx, c, text)
	if isMissing(err) && isID(text) {
		return text, nil
	}
	return w.ID, err
}

// usageVerb returns the subcommand usage of ostor account or ostor bucket. noun is "account" or
// "bucket", and example is a name for the help.
func usageVerb(open opener, noun, example string) *cobra.Command {
	v := newVerb(open, "usage "+strings.ToUpper(noun), "show stored bytes, requests and traffic over time",
		`usage shows the stored bytes, requests and traffic over time, for example for a bill. It prints a
line for each hour, or for each day if the period is longer than 7 days. The line for an hour
appears a few minutes after that hour has ended. A deleted account keeps its history, but a deleted
bucket does not.

TIME is a duration before now (24h, 7d), a day (2026-12-31), or a moment (2026-12-31T08:00:00Z).`,
		"ostor "+noun+" usage "+example+" --from 7d")
	report := v.withUsageFlags()
	report.units = true
	return v.do(func(ctx context.Context, c *client) error {
		const noBucket, noAccount = "", ""
		if noun == "bucket" {
			bucket, err := findBucket(ctx, c, v.names[0])
			if err != nil {
				return err
			}
			return report.show(ctx, c, bucket, noAccount)
		}
		id, err := historyOwner(ctx, c, v.names[0])
		if err != nil {
			return err
		}
		return report.show(ctx, c, noBucket, id)
	})
}

// usageReport is a command that prints the usage over time.
type usageReport struct {
	*subcommand
	from, to *string
	asCSV    *bool
	units    bool // true to print sizes with units, and not in bytes
}

// withUsageFlags adds the flags --from, --to and --csv, and returns the report that obeys them.
func (s *subcommand) withUsageFlags() *usageReport {
	r := &usageReport{subcommand: s, from: s.Flags().String("from", "30d", "`TIME` at which the period begins"),
		to:    s.Flags().String("to", "", "`TIME` at which the period ends (default: now)"),
		asCSV: s.Flags().Bool("csv", false, "print CSV, with all columns")}
	s.MarkFlagsMutuallyExclusive("csv", "json")
	return r
}

// show prints the usage history of a bucket, or of the account whose id is given. If bucket and id
// are both empty, it prints the history of the whole volume.
func (r *usageReport) show(ctx context.Context, c *client, bucket, id string) error {
	query := url.Values{}
	for _, f := range []struct{ name, text string }{{"from", *r.from}, {"to", *r.to}} {
		// Read a date as UTC, because the days of the usage history begin at midnight UTC.
		t, err := cli.ParseTime(f.name, f.text, time.Now().UTC())
		if err != nil {
			return err
		}
		if !t.IsZero() {
			query.Set(f.name, t.UTC().Format(time.RFC3339))
		}
	}
	if bucket != "" {
		query.Set("bucket", bucket)
	}
	if id != "" {
		query.Set("user", id)
	}
	h, err := call[admin.UsageHistory](ctx, c, "GET", "/usage-history?"+query.Encode(), nil)
	switch {
	case err != nil:
		return err
	case *r.asJSON:
		return writeJSON(r.OutOrStdout(), h)
	case *r.asCSV:
		isWholeVolume := bucket == "" && id == ""
		return h.WriteCSV(r.OutOrStdout(), isWholeVolume)
	case len(h.Points) == 0:
		_, err := fmt.Fprintln(r.ErrOrStderr(), "nothing is recorded for this time. The usage of an hour is known "+
			"some minutes after its end")
		return err
	}

	// Print a table with one line for each hour or day.
	form := time.DateOnly
	if h.Step == "hour" {
		form = "2006-01-02T15:04Z"
	}
	// Print sizes as plain numbers of bytes, unless units are wanted.
	size := numberText
	heads := "TIME\tBYTES\tOBJECTS\tREQUESTS\tBYTES IN\tBYTES OUT\t"
	if r.units {
		size = sizeText
		heads = "TIME\tSIZE\tOBJECTS\tREQUESTS\tUPLOADED\tDOWNLOADED\t"
	}
	t := tabwriter.NewWriter(r.OutOrStdout(), 0, 8, 2, ' ', tabwriter.AlignRight)
	_, _ = fmt.Fprintln(t, heads) // Flush returns the first error
	for _, p := range h.Points {
		_, _ = fmt.Fprintf(t, "%s\t%s\t%d\t%d\t%s\t%s\t\n", p.Time.Format(form), size(p.Bytes), p.Objects, p.Requests,
			size(p.BytesIn), size(p.BytesOut))
	}
	return t.Flush()
}
