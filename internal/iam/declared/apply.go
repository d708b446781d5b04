package declared

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"

	"ostor/gateway/account"
	"ostor/gateway/limits"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam"
	"ostor/internal/text/parse"
)

// Operator makes the changes that only the operator may make, and writes them to the audit log.
// Accounts, quotas and buckets are no entities, so they are changed outside the transaction of
// package iam.
type Operator interface {
	// Session returns the operator's session in an account.
	Session(ctx context.Context, account cluster.UserID) *iam.Session
	// CreateAccount makes an account without keys, or returns fault.Exists.
	CreateAccount(ctx context.Context, email string, system bool) error
	// SetQuota limits the bytes of an account. 0 means no limit.
	SetQuota(ctx context.Context, account cluster.UserID, bytes int64) error
	// Bucket returns a bucket, or fault.NoBucket.
	Bucket(ctx context.Context, name string) (cluster.Bucket, error)
	// CreateBucket makes a bucket, or returns fault.Exists.
	CreateBucket(ctx context.Context, b cluster.Bucket) error
	// UpdateBucket lets change modify a bucket, and stores the result. It may call change several
	// times.
	UpdateBucket(ctx context.Context, name string, change func(*cluster.Bucket) error) error
}

// Batch bounds the work of one request. After this many changes, the remaining entries of the
// description wait for the next request. That keeps requests short, and transactions below the size
// that a name server accepts.
const Batch = 50

// Apply makes an account agree with the description in a request, and reports the changes. Only a
// dry run finds all conflicts before the first change. A conflict is fault.Exists, and a missing
// first user is fault.NotFound.
func Apply(ctx context.Context, service *iam.Service, p Operator, q *Request) (Report, error) {
	// Only commands set OnlyNew, and their description of the account comes from no file.
	if mistakes := (&checker{noFile: q.OnlyNew}).check(q.Account); mistakes != nil {
		return Report{}, mistakes[0]
	}
	r := run{ctx: ctx, service: service, operator: p, Request: q}
	report, err := r.apply()
	// Repeat a failed dry run if the account has appeared meanwhile. A dry run that has found no
	// account treats each bucket or key that exists as somebody else's. But a concurrent run may
	// just have made the account, and these things in it.
	sawNoAccount := q.DryRun && r.root.ID == 0
	if sawNoAccount && err != nil && r.findAccount() == nil {
		return r.apply()
	}
	return report, err
}

// apply applies the account, then its buckets, and then its entities. It may be called again, and
// then starts a new report.
func (r *run) apply() (Report, error) {
	r.Report = Report{Changes: []Change{}, Kept: []Item{}}
	a := &r.Account
	if err := r.applyAccount(); err != nil {
		return Report{}, a.wrap("owner", a.Address(), err)
	}
	for _, b := range a.Buckets {
		if r.full() {
			return r.Report, nil
		}
		if err := r.applyBucket(b); err != nil {
			return Report{}, b.wrap("bucket", b.Name, err)
		}
	}
	err := r.applyEntities()
	return r.Report, err
}

// run is the work on one request.
type run struct {
	*Request
	Report
	ctx      context.Context
	service  *iam.Service
	operator Operator
	root     account.User // the account's root user; zero in a dry run, if the account does not exist yet
}

// full reports whether the request has made a whole [Batch] of changes, so that the other entries
// must wait for the next request. It also sets More in the report.
func (r *run) full() bool {
	r.More = !r.DryRun && len(r.Changes) >= Batch
	return r.More
}

// item names something in the account for the report. The parameter "of" is the user or group that
// has the key or inline policy, and "" for other kinds.
func (r *run) item(kind, name, of string) Item { return Item{r.Account.Address(), kind, name, of} }

// note adds a change to the report, unless it is an update in which no field differs.
func (r *run) note(a Action, i Item, d diff) {
	if a != Update || len(d) > 0 {
		r.Changes = append(r.Changes, Change{a, i, d})
	}
}

// applyAccount finds or makes the account, and sets its quota. An account without an e-mail address
// stands for the store's first user.
func (r *run) applyAccount() error {
	first := r.Account.Email == "" // the description is of the store's first user
	action := Update
	err := r.findAccount()
	if errors.Is(err, fault.NotFound) && !r.OnlyNew {
		if first && !r.CreateFirstUser {
			return fault.New(fault.NotFound, "the store has no first user: add --create-first-user, or move the "+
				"entries to one of customers")
		}
		action, err = r.createAccount(first)
	}
	switch {
	case err != nil:
		return err
	// Only an IAM user or role has an owner, which is its account.
	case r.root.Owner != 0:
		return conflict("this is a user in account %s, not an account", r.root.Owner)
	// A description of the store's first user must not be applied to a customer's account.
	case first && action == Update && !r.root.System:
		return conflict("this address belongs to a customer, not to the first user")
	}
	// d.quota records in d how the wanted quota differs from the present one, and reports whether
	// it does.
	var d diff
	if d.quota(r.root.Limits.QuotaBytes, r.Account.Quota) && !r.DryRun {
		err = r.operator.SetQuota(r.ctx, r.root.ID, *r.Account.Quota)
	}
	r.note(action, r.item("owner", r.Account.Address(), ""), d)
	return err
}

// findAccount looks up the account by its address, and sets r.root.
func (r *run) findAccount() error {
	id, err := r.service.Accounts.FindEmailID(r.ctx, r.Account.Address())
	if err == nil {
		r.root, err = r.service.Accounts.Describe(r.ctx, id)
	}
	return err
}

// createAccount makes the account and sets r.root, except in a dry run. It returns the action for
// the report.
func (r *run) createAccount(system bool) (Action, error) {
	if r.DryRun {
		return Create, nil
	}
	switch err := r.operator.CreateAccount(r.ctx, r.Account.Address(), system); {
	case errors.Is(err, fault.Exists): // a concurrent run has made the account
		return Update, r.findAccount()
	case err != nil:
		return Create, err
	}
	return Create, r.findAccount()
}

// errDisabled refuses new things for an account that may be about to be deleted.
var errDisabled = conflict("its account is disabled: run enable-user first")

// errNotNew refuses a thing that exists already, if the request has OnlyNew.
var errNotNew = conflict("it exists already: choose another name")

// applyBucket makes a bucket or changes its settings.
func (r *run) applyBucket(want Bucket) error {
	b, err := r.operator.Bucket(r.ctx, want.Name)
	if errors.Is(err, fault.NoBucket) {
		if r.root.Disabled {
			return errDisabled
		}
		if err := r.createBucket(want); !errors.Is(err, fault.Exists) {
			return err
		}
		b, err = r.operator.Bucket(r.ctx, want.Name) // somebody has made the bucket meanwhile
	}
	if err != nil {
		return err
	}
	// A request with OnlyNew may only create things, and the bucket exists already.
	if r.OnlyNew {
		return errNotNew
	}

	// Find the differences. The update compares again, with the bucket's latest record, so that a
	// concurrent change of the bucket is not lost.
	d, err := r.configure(&b, want)
	if err == nil && len(d) > 0 && !r.DryRun {
		err = r.operator.UpdateBucket(r.ctx, want.Name, func(b *cluster.Bucket) (err error) {
			d, err = r.configure(b, want)
			return err
		})
	}
	r.note(Update, r.item("bucket", want.Name, ""), d)
	return err
}

func (r *run) createBucket(want Bucket) error {
	b := cluster.Bucket{Name: want.Name, ID: cluster.BucketID(cluster.RandomID()), Owner: r.root.ID,
		Created: stored(r.service.Clock())}
	d, err := r.configure(&b, want)
	if err == nil && !r.DryRun {
		err = r.operator.CreateBucket(r.ctx, b)
	}
	if err == nil {
		r.note(Create, r.item("bucket", want.Name, ""), d)
	}
	return err
}

// configure gives the record of a bucket the wanted settings, and returns the differences.
func (r *run) configure(b *cluster.Bucket, want Bucket) (d diff, err error) {
	if b.Owner != r.root.ID {
		return nil, conflict("it belongs to user %s: choose another name, or run change-bucket-owner", b.Owner)
	}
	if d.flag("versioning", b.Versioning == cluster.VersioningEnabled, want.Versioning) {
		if !*want.Versioning {
			return nil, conflict("it keeps versions, and apply never ends that: suspend versioning with an S3 client")
		}
		b.Versioning = cluster.VersioningEnabled
	}
	var l limits.Limits
	if value := cluster.GetAttribute(b.Attrs, cluster.AttrLimits); value != nil {
		l, err = limits.Decode(value)
		if err != nil {
			return nil, err
		}
	}
	if d.quota(l.QuotaBytes, want.Quota) {
		l.QuotaBytes = want.Quota
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrLimits, l.Encode())
	}
	return d, nil
}

// checkPaths refuses rights to a bucket that the account neither has nor declares, because such
// rights would allow nothing.
func (r *run) checkPaths(rights *Rights) error {
	for _, path := range slices.Concat(rights.Read, rights.ReadWrite) {
		name, _, _ := strings.Cut(path, "/")
		if slices.ContainsFunc(r.Account.Buckets, func(b Bucket) bool { return b.Name == name }) {
			continue
		}
		b, err := r.operator.Bucket(r.ctx, name)
		ofOtherAccount := err == nil && b.Owner != r.root.ID
		if errors.Is(err, fault.NoBucket) || ofOtherAccount {
			return invalid("the account has no bucket %s: create it first, or declare it in a file", name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func conflict(format string, args ...any) error { return fault.New(fault.Exists, format, args...) }

// diff collects the fields that change. Each of its methods compares an old value with a wanted
// one, adds a field if they differ, and reports whether they do. A nil pointer wants no change.
type diff []Field

// text adds the field name to d if its value changes, and reports whether it does.
func (d *diff) text(name, from, to string) bool {
	if from != to {
		*d = append(*d, Field{name, from, to})
	}
	return from != to
}

func (d *diff) flag(name string, from bool, to *bool) bool {
	return to != nil && d.text(name, strconv.FormatBool(from), strconv.FormatBool(*to))
}

// quota records a difference between the present quota and the wanted one, and reports whether
// there is one. If no quota is wanted, the present one stays.
func (d *diff) quota(from, to *int64) bool {
	old := ""
	if from != nil {
		old = parse.FormatSize(*from)
	}
	return to != nil && d.text("quota", old, parse.FormatSize(*to))
}
