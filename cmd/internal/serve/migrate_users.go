package serve

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"

	"ostor/cmd/internal/endpoint"
	"ostor/gateway/account"
	"ostor/gateway/admin"
	"ostor/internal/command"
	"ostor/internal/fault"
	"ostor/internal/plain"
	"ostor/migrate"
	"ostor/migrate/iam"
)

// userMove decides who owns the buckets of a migration, and imports the users of --iam.
type userMove struct {
	*migrateOptions
	m      *migrate.Migration
	out    io.Writer
	ostor  *endpoint.Endpoint
	source migrate.Keys
	send   admin.Sender // with the keys of the owner
}

// moveUsers returns how many users, groups and service accounts could not be imported. It may give
// m.To other keys.
func (o *migrateOptions) moveUsers(ctx context.Context, m *migrate.Migration, out io.Writer) (failed int, err error) {
	var export *iam.Export
	if o.iam != "" {
		b, err := os.ReadFile(o.iam)
		if err != nil {
			return 0, command.Usage(fault.Wrap(fault.Invalid, err, "--iam"))
		}
		if export, err = iam.Read(bytes.NewReader(b), int64(len(b))); err != nil {
			return 0, err
		}
	}
	if m.To == nil && export == nil { // a dry run needs no ostor
		return 0, nil
	}
	u := userMove{migrateOptions: o, m: m, out: out}
	if u.ostor, err = endpoint.Find(ctx, o.to, o.profile); err != nil {
		return 0, command.Usage(err)
	}
	u.send = u.ostor.As(u.ostor.Keys)
	if u.source, err = m.From.Keys(ctx); err != nil {
		return 0, err
	}
	owner, err := u.holderOf(ctx, u.ostor.Keys.AccessKeyID)
	switch {
	case owner == nil && export == nil:
		return 0, nil // the copy needs no management API, and says what is wrong with its keys
	case err != nil:
		return 0, err
	case owner == nil || m.To == nil:
		return 0, fault.New(fault.Invalid, "--iam needs the endpoint of ostor, and a permanent key of a system user")
	}
	if owner, err = u.chooseOwner(ctx, owner); err != nil || export == nil {
		return 0, err
	}
	return u.importUsers(ctx, export, owner)
}

// holderOf returns the user of ostor who has an access key, nil if nobody has.
func (u *userMove) holderOf(ctx context.Context, accessKey string) (*admin.User, error) {
	return u.firstUser(ctx, "key", accessKey)
}

func (u *userMove) firstUser(ctx context.Context, filter, value string) (*admin.User, error) {
	query := url.Values{filter: {value}, "limit": {"1"}}
	page, _, err := admin.Call[admin.UserPage](ctx, u.send, http.MethodGet, "/users?"+query.Encode(), "", nil)
	if err != nil || len(page.Users) == 0 {
		return nil, err
	}
	return &page.Users[0], nil
}

// chooseOwner returns who owns the buckets. That is self, unless another system user has the key of
// the source, as when ostor runs with the root key of MinIO. This key cannot become a member of
// self, so with --iam its user takes the place of self, also for buckets that self has copied
// already. Later runs find that user by the buckets, with or without --iam.
func (u *userMove) chooseOwner(ctx context.Context, self *admin.User) (*admin.User, error) {
	root, err := u.holderOf(ctx, u.source.AccessKey)
	if err != nil || root == nil || root.ID == self.ID || !u.mayOwn(root) {
		return self, err
	}
	owned, err := u.bucketsByOwner(ctx)
	if err != nil {
		return nil, err
	}
	member, err := u.firstUser(ctx, "owner", self.ID)
	if err != nil {
		return nil, err
	}
	takesOver := u.iam != "" && !u.compare && member == nil // members of self would lose the buckets
	if !takesOver && (len(owned[root.ID]) == 0 || len(owned[self.ID]) > 0) {
		return self, nil
	}
	if ok, err := u.ostor.Accepts(ctx, u.source.AccessKey, u.source.SecretKey); !ok {
		return self, err
	}
	if u.m.To, err = migrate.NewStore(u.m.To.String(), u.ostor.Region(), u.m.From.Keys); err != nil {
		return nil, err
	}
	u.send = u.ostor.As(aws.Credentials{AccessKeyID: u.source.AccessKey, SecretAccessKey: u.source.SecretKey})
	u.note("the buckets belong to %s, who has the key of the source in ostor", root.Email)
	for _, b := range owned[self.ID] {
		if u.note("%s: its owner changes from %s to %s", b, self.Email, root.Email); u.dryRun {
			continue
		}
		_, _, err := admin.Call[admin.Bucket](ctx, u.send, http.MethodPatch, "/buckets/"+url.PathEscape(b), "",
			admin.BucketChange{Owner: &root.ID})
		if err != nil {
			return nil, err
		}
	}
	return root, nil
}

// mayOwn reports whether the key of the source can import into buckets of its user.
func (u *userMove) mayOwn(user *admin.User) bool {
	return user.System && !user.Disabled && user.Owner == "" &&
		slices.ContainsFunc(user.Keys, func(k admin.Key) bool { return k.AccessKey == u.source.AccessKey })
}

// bucketsByOwner returns the buckets of the source that ostor has, by the id of their owner. It
// looks beyond --bucket, because the users are imported for all buckets.
func (u *userMove) bucketsByOwner(ctx context.Context) (map[string][]string, error) {
	names, err := (&migrate.Migration{From: u.m.From}).BucketNames(ctx)
	if err != nil && len(u.buckets) == 0 {
		return nil, err
	}
	owned := map[string][]string{}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(append(names, u.buckets...)))) {
		b, _, err := admin.Call[admin.Bucket](ctx, u.send, http.MethodGet, "/buckets/"+url.PathEscape(name), "", nil)
		switch {
		case err == nil:
			owned[b.Owner] = append(owned[b.Owner], name)
		case !errors.Is(err, fault.NotFound) && !errors.Is(err, fault.Invalid):
			return nil, err
		}
	}
	return owned, nil
}

func (u *userMove) note(format string, args ...any) {
	text := plain.Sprintf(format, args...)
	printLine(u.out, u.json, "note", text, text)
}

// importUsers makes the users of MinIO members of the owner. A permanent key of the source that is
// not in the export belongs to MinIO's root user, unless an ostor has made it.
func (u *userMove) importUsers(ctx context.Context, export *iam.Export, owner *admin.User) (failed int, err error) {
	options := iam.Options{Owner: owner.ID, Update: u.follow, DryRun: u.dryRun || u.compare, Secrets: u.ostor}
	if key := u.source.AccessKey; !export.Has(key) && u.source.SessionToken == "" && !account.IsGenerated(key) {
		options.Root, options.RootSecret = u.source.AccessKey, u.source.SecretKey
	}
	r, err := iam.Import(ctx, u.send, export, options)
	if err != nil {
		return 0, err
	}
	if options.Root == "" {
		r.Notes = append(r.Notes, iam.Note{Subject: "root user", Text: "it is left out, because the key of the " +
			"source is another one. If applications use it, see import-minio-users --root"})
	}
	if failed = r.Failed(); u.compare { // what an import would add is missing
		failed += r.Groups.New + r.Users.New + r.Accounts.New
	}
	if u.json {
		printLine(u.out, true, "users", r, "")
		return failed, nil
	}
	return failed, r.Print(u.out, options.DryRun)
}
