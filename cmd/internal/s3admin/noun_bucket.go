package s3admin

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
	"ostor/gateway/limits"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/declared"
)

// bucketNoun returns the command ostor bucket. The name "photos" is the example in the help of its
// subcommands.
func bucketNoun(open opener) *cobra.Command {
	return newNoun("bucket", "list and manage the buckets of all accounts",
		`These commands manage the buckets of all accounts. Each bucket belongs to one account. To upload or
download objects, use an S3 client such as the AWS CLI.

Write BUCKET as NAME, as s3://NAME, as its ARN, or as its id.`,
		bucketList(open), bucketShow(open), bucketCreate(open), bucketDelete(open),
		limitVerb(open, "bucket", "photos", quotaKind), limitVerb(open, "bucket", "photos", rateKind),
		usageVerb(open, "bucket", "photos"))
}

// bucketARN is the start of a bucket's ARN, which the bucket's name completes.
const bucketARN = "arn:aws:s3:::"

// bucketName returns the bucket's name from s3://NAME, NAME/ or an ARN. It never cuts a key off, so
// the URL of a folder or an object is not taken for its bucket.
func bucketName(text string) string {
	rest := strings.TrimPrefix(strings.TrimPrefix(text, "s3://"), bucketARN)
	return cmp.Or(strings.TrimSuffix(rest, "/"), text)
}

// findBucket returns the name of the bucket that text names, by name or by id. If text is both, the
// name wins. The bucket need not exist: the caller's next request then reports that.
func findBucket(ctx context.Context, c *client, text string) (string, error) {
	name := bucketName(text)
	if !isID(text) {
		return name, nil
	}
	_, err := call[admin.Bucket](ctx, c, "GET", "/buckets/"+name, nil)
	if !isMissing(err) {
		return name, err
	}

	// No bucket has this name, so search all buckets for the id.
	const anyOwner, withTotal = "", false
	err = eachBucket(ctx, c, anyOwner, withTotal, func(page *admin.BucketPage) error {
		for i := range page.Buckets {
			if page.Buckets[i].ID == text {
				name = page.Buckets[i].Name
			}
		}
		return nil
	})
	return name, err
}

// isID reports whether a text is the id of a bucket or a user, as ostor prints it.
func isID(text string) bool {
	id, err := cluster.ParseID(text)
	return err == nil && cluster.BucketID(id).String() == text
}

// isMissing reports whether an error says that something does not exist. It compares the HTTP
// status and not the kind of the error, because a missing bucket is fault.NoBucket for a client in
// this process, but fault.NotFound for the client of an endpoint.
func isMissing(err error) bool { return err != nil && admin.StatusOf(err) == http.StatusNotFound }

// ownedBucket is a bucket with the e-mail address of its account, and the limits in effect.
type ownedBucket struct {
	admin.Bucket
	Account string              `json:"account"`
	Access  *admin.BucketAccess `json:"access,omitempty"` // set only by bucket show
	applied limits.Values

	SlowListings *slowListings `json:"slowListings,omitempty"` // set only by bucket show
}

// withOwners adds to each bucket the e-mail address of its account, and the limits in effect.
func withOwners(ctx context.Context, c *client, buckets ...admin.Bucket) ([]ownedBucket, error) {
	defaults, err := call[limits.Defaults](ctx, c, "GET", "/defaults", nil)
	if err != nil {
		return nil, err
	}
	names := ownerNames(ctx, c, buckets)
	all := []ownedBucket{}
	for i := range buckets {
		b := ownedBucket{Bucket: buckets[i], Account: names.Of(buckets[i].Owner),
			applied: buckets[i].Limits.Values(&defaults.Bucket)}
		b.Limits = limitsJSON(b.applied)
		all = append(all, b)
	}
	return all, nil
}

// ownerNames looks up the names of the accounts that own the buckets.
func ownerNames(ctx context.Context, c *client, buckets []admin.Bucket) admin.Names {
	var owners []string
	for i := range buckets {
		owners = append(owners, buckets[i].Owner)
	}
	return c.namesOf(ctx, owners...)
}

// bucketList returns the command ostor bucket list.
func bucketList(open opener) *cobra.Command {
	v := newVerb(open, "list", "list the buckets, the largest first",
		`list shows the buckets with their accounts and sizes, the largest first. A size includes all
versions of all objects, and unfinished uploads.`,
		"ostor bucket list ./data", "ostor bucket list --account "+exampleAccount+" --sort name")
	only := v.Flags().String("account", "", "list only the buckets of this `ACCOUNT`")
	order := v.sortFlag()
	v.slow = true
	return v.do(func(ctx context.Context, c *client) error {
		bySize, err := order()
		if err != nil {
			return err
		}
		account, err := accountFilter(ctx, c, *only)
		if err != nil {
			return err
		}
		return v.printBuckets(ctx, c, account.ID, bySize)
	})
}

// printBuckets prints the table of the buckets, sorted by size or else by name. If owner is not
// empty, it lists only the buckets of the account with that id.
func (s *subcommand) printBuckets(ctx context.Context, c *client, owner string, bySize bool) error {
	var buckets []admin.Bucket
	const withTotal = false
	if err := eachBucket(ctx, c, owner, withTotal, func(page *admin.BucketPage) error {
		buckets = append(buckets, page.Buckets...)
		return nil
	}); err != nil {
		return err
	}
	all, err := withOwners(ctx, c, buckets...)
	if err != nil {
		return err
	}
	if bySize {
		largestFirst(all, func(b *ownedBucket) int64 {
			if b.Usage == nil {
				return 0
			}
			return b.Usage.TotalBytes
		})
	}
	t := table{{"BUCKET", "ACCOUNT", "SIZE", "QUOTA", "OBJECTS", "VERSIONING", "CREATED"}}
	for i := range all {
		b := &all[i]
		size := "unknown"
		objects := "unknown"
		if b.Usage != nil {
			size = sizeText(b.Usage.TotalBytes)
			objects = numberText(b.Usage.Objects)
		}
		t.add(b.Name, b.Account, size, quotaText(b.applied.Bytes), objects, b.Versioning, timeText(&b.Created))
	}
	return s.print(map[string]any{"buckets": all}, t)
}

func bucketShow(open opener) *cobra.Command {
	v := newVerb(open, "show BUCKET", "show a bucket with its account, usage, limits and access",
		`show prints a bucket's account, usage and limits, and who has access: whether it is public, its
policy, its ACL and Block Public Access. It also prints its object lock, encryption, website, CORS,
replication, events, access logs, inventories and lifecycle rules, if it has them.

If so many delete markers have piled up that they slow the bucket's listings, show says so, and
prints the lifecycle rule that removes them.`,
		"ostor bucket show s3://photos", "ostor bucket show ./data photos --json")
	return v.do(func(ctx context.Context, c *client) error {
		name, err := findBucket(ctx, c, v.names[0])
		if err != nil {
			return err
		}
		b, t, err := describeBucket(ctx, c, name)
		if err != nil {
			return err
		}
		b.Access = readAccess[admin.BucketAccess](ctx, v.subcommand, c, "/buckets/"+url.PathEscape(name))
		t.addBucketAccess(&b.Bucket, b.Access)
		b.SlowListings = slowListingsOf(b.Usage)
		t.addSlowListings(b)
		return v.print(b, t)
	})
}

func (s *subcommand) printBucket(ctx context.Context, c *client, name string) error {
	b, t, err := describeBucket(ctx, c, name)
	if err != nil {
		return err
	}
	return s.print(b, t)
}

// describeBucket returns a bucket, and the lines about its size, its limits and its ACL.
func describeBucket(ctx context.Context, c *client, name string) (*ownedBucket, table, error) {
	got, err := call[admin.Bucket](ctx, c, "GET", "/buckets/"+url.PathEscape(name), nil)
	if err != nil {
		return nil, nil, err
	}
	all, err := withOwners(ctx, c, got)
	if err != nil {
		return nil, nil, err
	}
	b := &all[0]
	t := table{{"bucket", b.Name}, {"account", b.Account}, {"created", timeText(&b.Created)},
		{"stores", contentText(b.Usage)}, {"versioning", b.Versioning}}
	if b.ObjectLock {
		t.add("object lock", "enabled")
	}
	t.addLimits(b.applied)
	for _, g := range b.ACL {
		t.add("ACL", g.Permission+" for "+c.namesOf(ctx, g.Grantee).Of(g.Grantee))
	}
	return b, t, nil
}

func bucketCreate(open opener) *cobra.Command {
	v := newVerb(open, "create BUCKET", "create a bucket for an account",
		`create makes an empty bucket. The bucket belongs to the first account, admin@ostor.local, unless you
name another account with --account.`,
		"ostor bucket create photos --account "+exampleAccount, "ostor bucket create ./data logs --quota 100GB")
	owner := v.Flags().String("account", "", ownerHelp)
	versioning := v.Flags().Bool("versioning", false, "keep old versions of objects")
	quota := v.quotaFlag()
	return v.do(func(ctx context.Context, c *client) (err error) {
		b := declared.Bucket{Name: bucketName(v.names[0]), Versioning: versioning}
		b.Quota, err = quota()
		if err != nil {
			return err
		}
		if _, err := createIn(ctx, c, *owner, declared.Account{Buckets: []declared.Bucket{b}}); err != nil {
			return err
		}
		return v.printBucket(ctx, c, b.Name)
	})
}

func bucketDelete(open opener) *cobra.Command {
	v := newVerb(open, "delete BUCKET", "delete an empty bucket, or with --force a bucket and its objects",
		`delete removes an empty bucket. If the bucket is not empty, the command refuses and says what the
bucket holds.

With --force, it permanently deletes the bucket with all its objects, versions and unfinished
uploads. Their space is freed in the background.`,
		"ostor bucket delete photos", "ostor bucket delete ./data s3://photos --force")
	force := v.Flags().Bool("force", false, "delete everything in the bucket too")
	locked := v.Flags().Bool("locked", false, "with --force: delete objects even if object lock protects them")
	return v.do(func(ctx context.Context, c *client) error {
		name, err := findBucket(ctx, c, v.names[0])
		if err != nil {
			return err
		}
		path := "/buckets/" + url.PathEscape(name)
		b, err := call[admin.Bucket](ctx, c, "GET", path, nil)
		if err != nil {
			return err
		}
		isKnownEmpty := b.Usage != nil && b.Usage.ClassUsage == admin.ClassUsage{}
		switch {
		case !*force && !isKnownEmpty:
			return fault.New(fault.NotEmpty, "the bucket %s is not deleted. Its content is %s. Add --force to delete "+
				"all of it", name, contentText(b.Usage))
		case *force && b.ObjectLock && !*locked:
			return fault.New(fault.Denied, "the bucket %s has object lock, so some objects may be protected. Add "+
				"--locked to delete them too", name)
		}
		// Without --force, ask the API to delete the bucket only if it is empty, because an object
		// may have arrived since its usage was read.
		query := fmt.Sprintf("?empty=%t&locked=%t", !*force, *locked)
		if _, err := call[struct{}](ctx, c, "DELETE", path+query, nil); err != nil {
			return err
		}
		return v.done("bucket", name, "deleted")
	})
}
