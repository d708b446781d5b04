package s3admin

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"
	"golang.org/x/term"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/base/pause"
	"ostor/internal/cli"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
	"ostor/internal/text/parse"
)

// ostor account purge is made of ordinary requests of the management API, and keeps no state. These
// rules make it safe.
//
//  1. Nothing is deleted until the account has been disabled for account.MaxTTL, and a search after
//     that time has found no protected version. Until then, the customer could still add a lock.
//  2. A bucket with object lock is emptied version by version, and deleted only if it is empty.
//     Another account may be allowed to write to it, and could add a lock after the search.
//  3. Each deletion in a bucket carries the ETag that the bucket had when it still belonged to the
//     account. So it fails if the operator has given the bucket to another account meanwhile.
//  4. The account is deleted last, so that an interrupted run can be repeated.

func accountPurge(open opener) *cobra.Command {
	v := newVerb(open, "purge ACCOUNT", "delete an account with all its users, buckets and objects",
		`purge removes a customer for good: the account with its users, roles, groups, policies and keys, and
its buckets with all versions and unfinished uploads. The history of its usage stays.

The command first shows what would go. On a terminal it then asks for the account's address. A
script must give --yes. If object lock protects a version, the command fails and deletes nothing.

It disables the account before it deletes anything. If you interrupt the command, the account stays
disabled. Run the command again to finish.`,
		"ostor account purge "+exampleAccount+" --dry-run", "ostor account purge ./data "+exampleAccount,
		"ostor account purge "+exampleAccount+" --yes --json")
	dryRun := v.Flags().Bool("dry-run", false, "only show what would be deleted")
	yes := v.Flags().Bool("yes", false, "delete without asking")
	v.slow = true
	return v.do(func(ctx context.Context, c *client) error {
		w, err := findAccountOrDeleted(ctx, c, v.names[0])
		if err != nil {
			return err
		}
		p := &purge{verb: v, c: c, who: w}
		if !w.Deleted.IsZero() {
			return p.repeat(ctx, *dryRun)
		}
		return p.run(ctx, *dryRun, *yes)
	})
}

// purge is a run of ostor account purge.
type purge struct {
	*verb
	c   *client
	who admin.Who
}

// path returns the path of the management API for the account that is purged.
func (p *purge) path() string { return "/users/" + p.who.ID }

// run purges an account that still exists. It lists what the account has, asks for a confirmation
// unless yes is true, disables the account, and deletes everything. With dryRun it only prints the
// list.
func (p *purge) run(ctx context.Context, dryRun, yes bool) error {
	root, err := call[admin.User](ctx, p.c, "GET", p.path(), nil)
	if err != nil {
		return err
	}
	if err := p.checkSystem(ctx, &root); err != nil {
		return err
	}
	has, err := p.survey(ctx)
	if err != nil {
		return err
	}
	if has.administrators && p.c.mount == "" {
		// Through an endpoint, the command could disable the very keys that sign its requests.
		return fault.New(fault.Denied, "%s can manage the store: purge it on a host that has the store's directory",
			root.Email)
	}
	if has.isProtected() {
		return errors.Join(p.report(has, "protected"), has.refusal())
	}
	if dryRun {
		return p.report(has, "unchanged")
	}
	if err := p.confirm(has, yes); err != nil {
		return err
	}
	has, err = p.lockOut(ctx, root.Disabled)
	if err != nil {
		return err
	}
	if err := p.deleteAll(ctx, has); err != nil {
		return fmt.Errorf("%w. A part of the account may be deleted: run the command again to finish", err)
	}
	return p.finished(has)
}

// repeat finishes the purge of an account that is already deleted. It sends the request to delete
// the account again, because an earlier run may have been interrupted before the account's groups
// and policies were removed.
func (p *purge) repeat(ctx context.Context, dryRun bool) error {
	if !dryRun {
		if _, err := call[struct{}](ctx, p.c, "DELETE", p.path(), nil); err != nil && !isMissing(err) {
			return err
		}
	}
	return p.finished(newHoldings(p.who))
}

// finished prints that the account is deleted.
func (p *purge) finished(has *holdings) error {
	if *p.asJSON {
		return p.report(has, "deleted")
	}
	return p.done("account", p.who.Account, "deleted")
}

// report prints what the account has. state is the outcome for --json: unchanged, protected or
// deleted.
func (p *purge) report(has *holdings, state string) error {
	has.State = state
	return p.print(has, has.table())
}

// checkSystem refuses to remove a system account, unless somebody can manage the store afterwards.
func (p *purge) checkSystem(ctx context.Context, root *admin.User) error {
	if !root.System {
		return nil
	}
	hasOther := false
	err := eachPage(ctx, p.c, "/accounts", url.Values{}, func(page *admin.UserPage) (string, error) {
		for i := range page.Users {
			u := &page.Users[i]
			canManageAll := u.System && len(u.Roles) == 0 && !u.Disabled
			if canManageAll && u.ID != root.ID {
				hasOther = true
			}
		}
		return page.Next, nil
	})
	if err != nil || hasOther {
		return err
	}
	return fault.New(fault.Denied, "%s is the last system account that works: first make another one with ostor "+
		"account create --system", root.Email)
}

// confirm shows what the purge would delete. It returns nil if yes is true, or if the operator
// types the account's e-mail address.
func (p *purge) confirm(has *holdings, yes bool) error {
	if !*p.asJSON {
		if err := p.report(has, "unchanged"); err != nil {
			return err
		}
	}
	if yes {
		return nil
	}
	if !isTerminal(p.InOrStdin()) {
		return cli.Usage(fault.New(fault.Invalid, "nothing is deleted: add --yes to delete the account for good, or "+
			"--dry-run to see only what would go"))
	}
	if *p.asJSON || !progress.IsTerminal(p.OutOrStdout()) {
		// The operator has not seen the preview on the standard output, so show the preview on the
		// standard error.
		if err := has.table().write(p.ErrOrStderr()); err != nil {
			return err
		}
	}
	fmt.Fprint(p.ErrOrStderr(), "\nThis cannot be undone. To delete all of it, type the account's address: ")
	answer, err := parse.NewLines(p.InOrStdin()).Next()
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	if !strings.EqualFold(parse.Trim(answer), p.who.Account) {
		return fault.New(fault.Precondition, "nothing is deleted, because the answer is not %s", p.who.Account)
	}
	return nil
}

func isTerminal(in io.Reader) bool {
	f, ok := in.(*os.File)
	return ok && term.IsTerminal(int(f.Fd()))
}

// lockOut disables the account, and waits until no gateway accepts its keys any more. Then it
// returns what the account has. If object lock protects a version by then, lockOut restores the
// account's former state, and returns an error.
func (p *purge) lockOut(ctx context.Context, wasDisabled bool) (*holdings, error) {
	if err := p.setDisabled(ctx, true); err != nil {
		return nil, err
	}
	if progress.IsTerminal(p.ErrOrStderr()) {
		escape.Printf(p.ErrOrStderr(), "The account is disabled. Waiting %v until all gateways know it.\n",
			account.MaxTTL)
	}
	if err := pause.For(ctx, account.MaxTTL); err != nil {
		return nil, p.errOnlyDisabled(err)
	}
	has, err := p.survey(ctx)
	if err != nil {
		return nil, p.errOnlyDisabled(err)
	}
	if !has.isProtected() {
		return has, nil
	}
	if !wasDisabled {
		if err := p.setDisabled(ctx, false); err != nil {
			return nil, errors.Join(has.refusal(), p.errOnlyDisabled(err))
		}
	}
	return nil, errors.Join(p.report(has, "protected"), has.refusal())
}

// errOnlyDisabled adds to an error that the purge has disabled the account, but has deleted
// nothing.
func (p *purge) errOnlyDisabled(cause error) error {
	return fmt.Errorf("%w. The account is disabled, and this run has deleted nothing. Run the command again, or "+
		"ostor account enable %s", cause, cli.Quote(p.who.Account))
}

func (p *purge) setDisabled(ctx context.Context, disabled bool) error {
	_, err := call[any](ctx, p.c, "PATCH", p.path(), admin.UserChange{Disabled: &disabled})
	return err
}

// checkDisabled returns an error if the account is enabled. So another operator can stop a purge by
// enabling the account.
func (p *purge) checkDisabled(ctx context.Context) error {
	root, err := call[admin.User](ctx, p.c, "GET", p.path(), nil)
	if err == nil && !root.Disabled {
		return fault.New(fault.Precondition, "somebody has enabled the account meanwhile")
	}
	return err
}

// deleteAll deletes the account's buckets, then its users and roles, and last the account itself.
func (p *purge) deleteAll(ctx context.Context, has *holdings) error {
	if err := p.deleteBuckets(ctx, has); err != nil {
		return err
	}
	if err := p.deletePrincipals(ctx, has.principalIDs); err != nil {
		return err
	}
	if err := p.checkDisabled(ctx); err != nil {
		return err
	}
	// The deletion of the account also removes its keys, groups and policies.
	_, err := call[struct{}](ctx, p.c, "DELETE", p.path(), nil)
	return err
}

// deleteBuckets deletes all buckets of the account with their contents, and shows the progress.
func (p *purge) deleteBuckets(ctx context.Context, has *holdings) error {
	bar := progress.Start(p.ErrOrStderr(), "deleting versions", progress.Items)
	defer bar.Finish()
	const isFinal = true // the total is not just a lower bound, so the bar may estimate the end
	bar.SetTotal(has.versions(), isFinal)
	// Delete the buckets with object lock first. Only they can still turn out to be protected,
	// which stops the purge.
	for _, withLock := range []bool{true, false} {
		for i := range has.Buckets {
			b := &has.Buckets[i]
			if b.ObjectLock != withLock {
				continue
			}
			if err := p.deleteBucket(ctx, b, bar); err != nil {
				return fault.Wrap(fault.KindOf(err), err, "bucket %s", b.Name)
			}
		}
	}
	return nil
}

// bucketTries is how often a purge tries to delete a bucket that others keep changing.
const bucketTries = 5

// deleteBucket deletes a bucket with its contents. If somebody changes the bucket meanwhile, it
// tries again, up to bucketTries times in all.
func (p *purge) deleteBucket(ctx context.Context, b *bucketToPurge, bar *progress.Bar) (err error) {
	for range bucketTries {
		if err := p.checkDisabled(ctx); err != nil {
			return err
		}
		err = p.tryDeleteBucket(ctx, b, bar)
		if err == nil || isMissing(err) {
			return nil
		}
		kind := fault.KindOf(err)
		hasChanged := kind == fault.Precondition || kind == fault.NotEmpty || kind == fault.Exists
		if !hasChanged {
			return err
		}
	}
	return err
}

// tryDeleteBucket makes one attempt to delete a bucket with its contents. It does nothing if the
// bucket has been given to another account. Each deletion carries the bucket's ETag, so the
// deletion fails if the owner changes meanwhile.
func (p *purge) tryDeleteBucket(ctx context.Context, b *bucketToPurge, bar *progress.Bar) error {
	path := "/buckets/" + url.PathEscape(b.Name)
	const anyETag = ""
	current, etag, err := callIf[admin.Bucket](ctx, p.c, "GET", path, anyETag, nil)
	if err != nil || current.Owner != p.who.ID {
		return err
	}
	if !current.ObjectLock {
		if _, _, err := callIf[struct{}](ctx, p.c, "DELETE", path, etag, nil); err != nil {
			return err
		}
		bar.Add(b.versions())
		return nil
	}

	// With object lock, a version can become protected at any time. So delete the versions page by
	// page, and then delete the bucket only if it is empty. The variable "after" is the cursor that
	// the previous reply has given for the next page. The cursor has only URL-safe characters, so
	// it goes into the query unescaped.
	for after, more := "", true; more; more = after != "" {
		page, _, err := callIf[admin.DeletedPage](ctx, p.c, "DELETE", path+"/versions?after="+after, etag, nil)
		if err != nil {
			return err
		}
		if page.Protected > 0 {
			return fault.New(fault.Denied, "somebody has just protected %s", countText(page.Protected, "version"))
		}
		bar.Add(page.Deleted)
		after = page.Next
	}
	_, _, err = callIf[struct{}](ctx, p.c, "DELETE", path+"?empty=true", etag, nil)
	return err
}

// principalsAtOnce is how many users and roles a purge deletes in parallel. The deletion of a user
// that the operator has created takes seconds.
const principalsAtOnce = 16

// deletePrincipals deletes the users and roles with the given ids, several at a time.
func (p *purge) deletePrincipals(ctx context.Context, ids []string) error {
	if err := p.checkDisabled(ctx); err != nil {
		return err
	}
	bar := progress.Start(p.ErrOrStderr(), "deleting users", progress.Items)
	defer bar.Finish()
	const isFinal = true // the total is not just a lower bound, so the bar may estimate the end
	bar.SetTotal(int64(len(ids)), isFinal)
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(principalsAtOnce)
	for _, id := range ids {
		work.Go(func() error {
			if _, err := call[struct{}](ctx, p.c, "DELETE", "/users/"+id, nil); err != nil && !isMissing(err) {
				return err
			}
			bar.Add(1)
			return nil
		})
	}
	return work.Wait()
}
