package s3admin

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// copySearch is a command that searches a bucket for versions that have not been replicated.
type copySearch struct {
	*subcommand
	bucket *string
	query  admin.CopyQuery
}

// newCopySearch adds the flags that list-failed-copies and retry-failed-copies share to c.
func newCopySearch(open opener, c *cobra.Command) *copySearch {
	s := &copySearch{subcommand: newCommand(open, c)}
	s.slow = true
	s.bucket = s.withBucket()
	s.Flags().StringVar(&s.query.Prefix, "prefix", "", "only keys that begin with this `TEXT`")
	s.Flags().BoolVar(&s.query.Pending, "pending", false, "also versions that are PENDING")
	s.Flags().StringVar(&s.query.After, "after", "", "continue at the `POSITION` that an interrupted run has printed")
	return s
}

// eachPage calls page with the URL query for each page of the search, and updates the progress bar.
// page returns how many versions it has searched, and where the next page begins, or "" at the end.
// If a page after the first fails, the error says how to continue from there.
func (s *copySearch) eachPage(bar *progress.Bar, page func(query string) (searched int, next string, err error)) error {
	for after := s.query.After; ; {
		q := url.Values{"prefix": {s.query.Prefix}, "pending": {strconv.FormatBool(s.query.Pending)}, "after": {after}}
		searched, next, err := page(strings.ReplaceAll(q.Encode(), "+", "%20"))
		if err != nil && after != s.query.After {
			return fmt.Errorf("%w; continue with --after %s", err, after)
		}
		bar.Add(int64(searched))
		if err != nil || next == "" {
			return err
		}
		after = next
	}
}

func (s *copySearch) path() string { return "/buckets/" + url.PathEscape(*s.bucket) + "/failed-copies" }

func listFailedCopies(open opener) *cobra.Command {
	s := newCopySearch(open, &cobra.Command{
		Use:   "list-failed-copies -b BUCKET [--prefix TEXT] [--pending] [--after POSITION] [-V ID]",
		Short: "list the versions whose replication has failed",
		Long: `list-failed-copies lists the object versions of a bucket that could not be replicated, and so have
the replication status FAILED. To learn why, search the gateways' log for "cannot replicate a
version".

Each line has the status, version id, size in bytes, date, the destinations that lack the version,
and the key. A - in place of the destinations means that they have the version, but refused a later
change of its tags, locks or ACL.

The command reads every name in the bucket, unless you narrow it with --prefix. Lifecycle rules do
not touch these versions until retry-failed-copies has copied them.`,
		Example: `  ostor admin list-failed-copies -b photos
  ostor admin list-failed-copies -b photos --prefix 2026/ --pending --json`,
	})
	return s.run(func(ctx context.Context, c *client) error {
		bar := progress.Start(s.ErrOrStderr(), "searching versions", progress.Items)
		defer bar.Finish()
		w := bufio.NewWriter(bar.Above(s.OutOrStdout()))
		found := 0
		// each calls show for every failed copy in the bucket. Text is flushed after each page, so
		// that it appears during a long search.
		each := func(show func(*admin.FailedCopy) error) error {
			return s.eachPage(bar, func(query string) (int, string, error) {
				page, err := call[admin.FailedCopyPage](ctx, c, "GET", s.path()+"?"+query, nil)
				for i := 0; i < len(page.Copies) && err == nil; i++ {
					err = show(&page.Copies[i])
					found++
				}
				if !*s.asJSON {
					err = errors.Join(err, w.Flush())
				}
				return page.Searched, page.Next, err
			})
		}
		if *s.asJSON {
			err := writeList(w, "copies", func(add func(any) error) error {
				return each(func(f *admin.FailedCopy) error { return add(f) })
			})
			return errors.Join(err, w.Flush())
		}
		// Print the headings before the first line.
		if err := each(func(f *admin.FailedCopy) error { return writeFailedCopy(w, f, found == 0) }); err != nil {
			return err
		}
		if found == 0 {
			fmt.Fprintln(w, "No failed copies")
		}
		return w.Flush()
	})
}

// writeFailedCopy prints a line of list-failed-copies. If first is true, it prints the headings
// too.
func writeFailedCopy(w io.Writer, f *admin.FailedCopy, first bool) error {
	const form = "%-7s  %-32s  %13v  %-20s  %-20s  %s\n"
	if first {
		fmt.Fprintf(w, form, "STATUS", "VERSION", "SIZE", "MODIFIED", "LACKING", "KEY")
	}
	_, err := io.WriteString(w, escape.Sprintf(form, f.Status, f.VersionID, f.Size,
		f.Modified.UTC().Format(time.RFC3339), cmp.Or(strings.Join(f.Lacking, ","), "-"), f.Key))
	return err
}

func retryFailedCopies(open opener) *cobra.Command {
	s := newCopySearch(open, &cobra.Command{
		Use:   "retry-failed-copies -b BUCKET [--prefix TEXT] [--pending] [--after POSITION] [-V ID]",
		Short: "retry the versions whose replication has failed",
		Long: `retry-failed-copies replicates the versions that list-failed-copies shows. Fix the cause of the
failure first, such as a wrong key or policy. You can run the command again at any time.

The command sets the versions to PENDING, and does not wait for the gateways to copy them. To see
which copies have not arrived yet, run list-failed-copies --pending. The command fails if a version
stays FAILED because no enabled rule matches it.

If a destination already has a newer version of the key, that newer version is copied again, so that
it stays the current version.

With --pending, the command also retries versions that are PENDING. Use this if changes were dropped
because too many were waiting.`,
		Example: `  ostor admin retry-failed-copies -b photos
  ostor admin retry-failed-copies -b photos --prefix 2026/report.pdf --json`,
	})
	return s.run(func(ctx context.Context, c *client) error {
		bar := progress.Start(s.ErrOrStderr(), "searching versions", progress.Items)
		var total admin.RetryPage
		err := s.eachPage(bar, func(query string) (int, string, error) {
			page, err := call[admin.RetryPage](ctx, c, "POST", s.path()+"/retry?"+query, nil)
			total.Searched += page.Searched
			total.Retried += page.Retried
			total.NoRule += page.NoRule
			return page.Searched, page.Next, err
		})
		bar.Finish()
		if err != nil {
			return err
		}
		if *s.asJSON {
			err = writeJSON(s.OutOrStdout(), total)
		} else {
			_, err = fmt.Fprintf(s.OutOrStdout(), "%d of %d versions are copied again\n", total.Retried, total.Searched)
		}
		if err == nil && total.NoRule > 0 {
			err = fault.New(fault.Precondition, "%d versions stay FAILED, because no enabled rule of the bucket "+
				"matches them: add a rule and run the command again, or delete them", total.NoRule)
		}
		return err
	})
}
