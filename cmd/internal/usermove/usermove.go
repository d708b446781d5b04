// Package usermove is the step of a migration that precedes the copy: it decides which account
// of ostor owns the buckets, and imports the users of MinIO into that account. It can be
// repeated, and uses only the management API. It has no goroutines and no locks.
package usermove

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"

	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
	"ostor/migrate"
	"ostor/migrate/iam"
)

// Endpoint is the S3 endpoint of the ostor to which a migration copies.
type Endpoint interface {
	iam.SecretChecker
	As(aws.Credentials) admin.Sender
	Region() string
}

// Options are for Run.
type Options struct {
	Ostor  Endpoint
	Keys   aws.Credentials // the keys of a system account of ostor
	Export *iam.Export     // nil = import no users
	Update bool            // change users that were imported earlier
	DryRun bool            // change nothing
	Note   func(string)    // gets remarks, such as that another account owns the buckets
}

// Result says what was imported.
type Result struct {
	Report *iam.Report // nil without an export
	Failed int         // how many users, groups and service accounts could not be imported
}

// Run chooses the owner of the buckets of m, and imports the users. It may give m.To other keys.
func Run(ctx context.Context, m *migrate.Migration, o Options) (r Result, err error) {
	u := userMove{Options: o, m: m, send: o.Ostor.As(o.Keys)}
	u.source, err = m.From.Keys(ctx)
	if err != nil {
		return r, err
	}
	owner, err := u.ownerOf(ctx, o.Keys.AccessKeyID)
	switch {
	case owner == nil && o.Export == nil:
		// Without users to import, ignore errors of the management API. The copy does not need that
		// API, and reports any problem with its keys itself.
		return r, nil
	case err != nil:
		return r, err
	case owner == nil || m.To == nil:
		return r, fault.New(fault.Invalid, "--iam needs the endpoint of ostor, and a permanent key of a system account")
	}
	owner, err = u.chooseOwner(ctx, owner)
	if err != nil || o.Export == nil {
		return r, err
	}
	return u.importUsers(ctx, owner)
}

// Check is a dry run that needs no ostor. It says what Run would do in a new store, whose first
// user has the e-mail address in the argument owner.
func Check(ctx context.Context, m *migrate.Migration, e *iam.Export, owner string) (Result, error) {
	source, err := m.From.Keys(ctx)
	if err != nil || e == nil {
		return Result{}, err
	}
	r, err := iam.Check(ctx, e, withRoot(e, source), owner)
	if err != nil {
		return Result{}, err
	}
	return Result{Report: r, Failed: r.Failed()}, nil
}

// userMove is the state of Run.
type userMove struct {
	Options
	m      *migrate.Migration
	source migrate.Keys
	send   admin.Sender // sends requests to ostor's management API
}

// chooseOwner returns the account that owns the buckets. Normally that is self, the account with
// whose keys the migration runs.
//
// But another system account may have the source's access key, as when ostor runs with MinIO's root
// key. That key cannot be imported as a user of self. So with --iam, the other account becomes the
// owner, also of the buckets that self has already copied. Later runs, with or without --iam,
// choose that account because it owns the buckets.
func (u *userMove) chooseOwner(ctx context.Context, self *admin.User) (*admin.User, error) {
	// Find the account that has the source's access key in ostor.
	other, err := u.ownerOf(ctx, u.source.AccessKey)
	if err != nil || other == nil || other.ID == self.ID || !u.mayOwn(other) {
		return self, err
	}

	// Decide whether the account with the source's key takes the buckets over, or has done so in an
	// earlier run.
	owned, err := u.bucketsByOwner(ctx)
	if err != nil {
		return nil, err
	}
	// Look for any IAM user of the account self.
	userOfSelf, err := u.firstUser(ctx, "owner", self.ID)
	if err != nil {
		return nil, err
	}
	// The other account takes over only in a run that imports users (u.Export), and that does more
	// than compare. If the account self has IAM users, it keeps its buckets, because these users
	// would otherwise lose their access.
	takesOver := u.Export != nil && !u.m.CompareOnly && userOfSelf == nil
	hasTakenOver := len(owned[other.ID]) > 0 && len(owned[self.ID]) == 0
	if !takesOver && !hasTakenOver {
		return self, nil
	}

	// If that account's secret key in ostor is the same as in the source, go on with the source's
	// keys, and give the buckets to that account.
	if ok, err := u.Ostor.Accepts(ctx, u.source.AccessKey, u.source.SecretKey); !ok {
		return self, err
	}
	u.m.To = u.m.To.WithKeys(u.Ostor.Region(), u.m.From.Keys)
	u.send = u.Ostor.As(aws.Credentials{AccessKeyID: u.source.AccessKey, SecretAccessKey: u.source.SecretKey})
	u.note("the buckets belong to %s, who has the key of the source in ostor", other.Email)
	for _, b := range owned[self.ID] {
		u.note("%s: its owner changes from %s to %s", b, self.Email, other.Email)
		if u.DryRun {
			continue
		}
		const anyETag = ""
		_, _, err := admin.Call[admin.Bucket](ctx, u.send, http.MethodPatch, "/buckets/"+url.PathEscape(b), anyETag,
			admin.BucketChange{Owner: &other.ID})
		if err != nil {
			return nil, err
		}
	}
	return other, nil
}

// mayOwn reports whether user can own the buckets and be used for the copy: it must be an enabled
// system account, with the source's access key as one of its own keys.
func (u *userMove) mayOwn(user *admin.User) bool {
	return user.System && !user.Disabled && user.Owner == "" &&
		slices.ContainsFunc(user.Keys, func(k admin.Key) bool { return k.AccessKey == u.source.AccessKey })
}

// bucketsByOwner returns the buckets of the source that ostor already has, by the id of their
// owner. It includes buckets that --bucket does not name, because the imported users are meant for
// all buckets.
func (u *userMove) bucketsByOwner(ctx context.Context) (map[string][]string, error) {
	// If the source does not let us list its buckets, those from --bucket have to do.
	names, err := (&migrate.Migration{From: u.m.From}).BucketNames(ctx)
	if err != nil && len(u.m.Buckets) == 0 {
		return nil, err
	}
	owned := map[string][]string{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(append(names, u.m.Buckets...)))) {
		const anyETag = ""
		path := "/buckets/" + url.PathEscape(name)
		b, _, err := admin.Call[admin.Bucket](ctx, u.send, http.MethodGet, path, anyETag, nil)
		switch {
		case err == nil:
			owned[b.Owner] = append(owned[b.Owner], name)
		// Skip a bucket that ostor lacks, or whose name it does not accept. Return any other error.
		case !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Invalid):
			return nil, err
		}
	}
	return owned, nil
}

// ownerOf returns the user of ostor who has an access key, or nil if nobody has it.
func (u *userMove) ownerOf(ctx context.Context, accessKey string) (*admin.User, error) {
	return u.firstUser(ctx, "key", accessKey)
}

// firstUser returns the first user of ostor that matches a filter of the management API, such as
// "key" or "owner". It returns nil if none matches.
func (u *userMove) firstUser(ctx context.Context, filter, value string) (*admin.User, error) {
	query := url.Values{filter: {value}, "limit": {"1"}}
	const anyETag = ""
	page, _, err := admin.Call[admin.UserPage](ctx, u.send, http.MethodGet, "/users?"+query.Encode(), anyETag, nil)
	if err != nil || len(page.Users) == 0 {
		return nil, err
	}
	return &page.Users[0], nil
}

// importUsers imports the users of MinIO into an account.
func (u *userMove) importUsers(ctx context.Context, owner *admin.User) (Result, error) {
	options := withRoot(u.Export, u.source)
	options.Owner = owner.ID
	options.Update = u.Update
	options.Secrets = u.Ostor
	options.DryRun = u.DryRun || u.m.CompareOnly
	r, err := iam.Import(ctx, u.send, u.Export, options)
	if err != nil {
		return Result{}, err
	}
	if options.Root == "" {
		r.Notes = append(r.Notes, iam.Note{Subject: "root user", Text: "it is left out, because the key of the " +
			"source is another one. If applications use it, see import-minio-users --root"})
	}
	failed := r.Failed()
	// In a comparison, whatever an import would add counts as missing.
	if u.m.CompareOnly {
		failed += r.Groups.New + r.Users.New + r.Accounts.New
	}
	return Result{Report: r, Failed: failed}, nil
}

// withRoot returns the options of an import. If the source's access key seems to be MinIO's root
// key, the options name it as the root key. A key counts as the root key if it is permanent, is not
// in the export, and was not generated by an ostor. withRoot also records in the export that MinIO
// accepts the source's key.
func withRoot(e *iam.Export, source migrate.Keys) iam.Options {
	if source.SecretKey != "" {
		e.Accepted(source.AccessKey, source.SecretKey)
	}
	if e.Has(source.AccessKey) || source.SessionToken != "" || account.IsGenerated(source.AccessKey) {
		return iam.Options{}
	}
	return iam.Options{Root: source.AccessKey, RootSecret: source.SecretKey}
}

// note passes a remark to Options.Note, with control characters escaped.
func (u *userMove) note(format string, args ...any) { u.Note(escape.Sprintf(format, args...)) }
