package s3admin

import (
	"bufio"
	"context"
	"fmt"
	"net/url"

	"github.com/spf13/cobra"

	"ostor/gateway/admin"
	"ostor/gateway/limits"
	"ostor/internal/cli"
	"ostor/internal/fault"
	"ostor/internal/text/escape"
)

// eachBucket calls f for each page of the list of buckets. If owner is not empty, it lists only the
// buckets of the account with that id. If total is true, the first page also has the number of all
// buckets.
func eachBucket(ctx context.Context, c *client, owner string, total bool, f func(page *admin.BucketPage) error) error {
	filter := url.Values{}
	if owner != "" {
		filter.Set("owner", owner)
	}
	if total {
		filter.Set("total", "true")
	}
	return eachPage(ctx, c, "/buckets", filter, func(page *admin.BucketPage) (next string, err error) {
		// Only the first page needs the total.
		filter.Del("total")
		return page.Next, f(page)
	})
}

// listBuckets returns ostor admin list-all-buckets.
func listBuckets(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "list-all-buckets [-i ID | -e ADDRESS] [-X] [-V ID]",
		Short: "list the buckets of all accounts, or of one",
		Long: `list-all-buckets prints the name, owner, creation date, versioning and size of each bucket, and the
owner's address. The size is in bytes. It counts all versions of all objects, and unfinished multipart
uploads.`,
		Example: `  ostor admin list-all-buckets
  ostor admin list-all-buckets -i d7c53fc1f931661f
  ostor admin list-all-buckets -X`,
	})
	s.addUser()
	asXML := s.Flags().BoolP("xml", "X", false, "print XML")
	s.MarkFlagsMutuallyExclusive("xml", "json")
	// A long list takes time, so the usual timeout does not apply.
	s.slow = true
	return s.run(func(ctx context.Context, c *client) error {
		owner := ""
		if *s.email != "" || *s.id != "" {
			var err error
			owner, err = s.userID(ctx, c)
			if err != nil {
				return err
			}
		}

		const withTotal, bySize = false, false
		w := bufio.NewWriter(s.OutOrStdout())
		var err error
		switch {
		case *s.asJSON:
			err = writeList(w, "Buckets", func(add func(any) error) error {
				return eachBucket(ctx, c, owner, withTotal, func(page *admin.BucketPage) error {
					for i := range page.Buckets {
						if err := add(&page.Buckets[i]); err != nil {
							return err
						}
					}
					return nil
				})
			})
		case *asXML:
			err = writeBucketsXML(w, func(f func([]admin.Bucket) error) error {
				return eachBucket(ctx, c, owner, withTotal, func(page *admin.BucketPage) error {
					return f(page.Buckets)
				})
			})
		case s.forPeople():
			return s.printBuckets(ctx, c, owner, bySize)
		default:
			// This is the text for scripts. A list of all buckets begins with their number.
			listsAll := owner == ""
			err = eachBucket(ctx, c, owner, listsAll, func(page *admin.BucketPage) error {
				if page.Total != nil {
					escape.Printf(w, "Total %d buckets\n", *page.Total)
				}
				return writeBuckets(w, page.Buckets, ownerNames(ctx, c, page.Buckets))
			})
		}
		if err != nil {
			return err
		}
		return w.Flush()
	})
}

// withBucket adds the required flag --bucket, and returns its value.
func (s *subcommand) withBucket() (name *string) {
	name = s.Flags().StringP("bucket", "b", "", "`NAME` of the bucket")
	s.require("bucket")
	return name
}

func queryBucket(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:     "query-bucket-info -b BUCKET [-V ID]",
		Short:   "show a bucket with its ACL",
		Example: "  ostor admin query-bucket-info -b bucket1",
	})
	name := s.withBucket()
	return s.run(func(ctx context.Context, c *client) error {
		if s.forPeople() {
			return s.printBucket(ctx, c, *name)
		}
		b, err := call[admin.Bucket](ctx, c, "GET", "/buckets/"+url.PathEscape(*name), nil)
		if err != nil {
			return err
		}
		if *s.asJSON {
			return writeJSON(s.OutOrStdout(), b)
		}
		return writeBucketInfo(s.OutOrStdout(), &b)
	})
}

func changeOwner(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "change-bucket-owner -b BUCKET -i ID [-V ID]",
		Short: "give a bucket to another account",
		Long: `change-bucket-owner gives a bucket to another account. The new owner also gets the objects that the
former owner has written.

It removes the bucket's policy, ACL and replication, because the former owner chose them.`,
		Example: "  ostor admin change-bucket-owner -b bucket1 -i bf0b3b15eb7c9019",
	}).withUser()
	name := s.withBucket()
	return s.run(func(ctx context.Context, c *client) error {
		id, err := s.userID(ctx, c)
		if err != nil {
			return err
		}
		b, err := call[admin.Bucket](ctx, c, "PATCH", "/buckets/"+url.PathEscape(*name), admin.BucketChange{Owner: &id})
		if err != nil {
			return err
		}
		if *s.asJSON {
			return writeJSON(s.OutOrStdout(), b)
		}
		return s.printf("Changed owner of the bucket %s. New owner %s\n", *name, s.shown(ctx, c, id))
	})
}

func deleteBucket(open opener) *cobra.Command {
	s := newCommand(open, &cobra.Command{
		Use:   "delete-bucket -b BUCKET [-V ID]",
		Short: "delete a bucket with all objects, versions and unfinished uploads",
		Long: `delete-bucket permanently deletes a bucket with everything in it, and does not ask first. The bucket
disappears at once, even if it has many objects. Its space is freed in the background, and the
console shows how many objects are left.

If the command is interrupted after the deletion has begun, a gateway finishes the deletion within a
minute.`,
		Example: "  ostor admin delete-bucket -b bucket1",
	})
	name := s.withBucket()
	locked := s.Flags().Bool("locked", false, "delete objects even if object lock protects them")
	return s.run(func(ctx context.Context, c *client) error {
		path := "/buckets/" + url.PathEscape(*name)
		b, err := call[admin.Bucket](ctx, c, "GET", path, nil)
		if err != nil {
			return err
		}
		if b.ObjectLock && !*locked {
			return fault.New(fault.Denied,
				"bucket %s has object lock, so some objects may be protected. Give --locked to delete them too",
				*name)
		}
		if !*s.asJSON && b.Usage != nil {
			escape.Printf(s.ErrOrStderr(), "Deleting bucket %s: %d objects, %d old versions, %d unfinished uploads\n",
				*name, b.Usage.Objects, b.Usage.OldVersions, b.Usage.Uploads)
		}
		if _, err := call[struct{}](ctx, c, "DELETE", path+fmt.Sprintf("?locked=%t", *locked), nil); err != nil {
			return err
		}
		if *s.asJSON {
			return writeJSON(s.OutOrStdout(), struct{ Name, State string }{*name, "deleted"})
		}
		return nil
	})
}

// limited is a command that works on quotas or limits. Its flags say whose: those of an account,
// those of a bucket, or the defaults for all accounts or all buckets.
type limited struct {
	*subcommand
	bucket *string
	// defaultFor is the value of --default. "user" selects the default limits of users, and
	// "bucket" those of buckets. It is "" without the flag.
	defaultFor *string
}

// withLimited adds the flags that name a user, a bucket, or the default for all users or buckets.
func (s *subcommand) withLimited() limited {
	s.addUser()
	l := limited{subcommand: s, bucket: s.Flags().StringP("bucket", "b", "", "`NAME` of a bucket")}
	l.defaultFor = s.Flags().StringP("default", "o", "",
		"use the default for this `KIND`: user (all accounts) or bucket (all buckets)")
	s.MarkFlagsMutuallyExclusive("email", "id", "bucket", "default")
	s.MarkFlagsOneRequired("email", "id", "bucket", "default")
	return l
}

// kind returns whether the limits are for a "user" or for a "bucket".
func (l limited) kind() string {
	if *l.defaultFor != "" {
		return *l.defaultFor
	}
	if *l.bucket != "" {
		return "bucket"
	}
	return "user"
}

// path returns the path of the management API that has these limits.
func (l limited) path(ctx context.Context, c *client) (string, error) {
	switch {
	case *l.defaultFor != "" && *l.defaultFor != "user" && *l.defaultFor != "bucket":
		return "", cli.Usage(fault.New(fault.Invalid, "--default is %q, want user or bucket", *l.defaultFor))
	case *l.defaultFor != "":
		return "/defaults", nil
	case *l.bucket != "":
		return "/buckets/" + url.PathEscape(*l.bucket), nil
	}
	id, err := l.userID(ctx, c)
	return "/users/" + id, err
}

// change applies a change to the limits. Limits that the change does not name keep their values.
func (l limited) change(ctx context.Context, c *client, change limits.Change) error {
	path, err := l.path(ctx, c)
	if err != nil {
		return err
	}

	// A user or a bucket has its limits in the field "limits". The defaults have them in "user" and
	// "bucket".
	field := "limits"
	if *l.defaultFor != "" {
		field = *l.defaultFor
	}
	_, err = call[any](ctx, c, "PATCH", path, map[string]limits.Change{field: change})
	return err
}

// values returns the limits in effect for the account or bucket: its own values, and the defaults
// for the rest. With --default, it returns the defaults themselves.
func (l limited) values(ctx context.Context, c *client) (v limits.Values, err error) {
	path, err := l.path(ctx, c)
	if err != nil {
		return v, err
	}
	d, err := call[limits.Defaults](ctx, c, "GET", "/defaults", nil)
	if err != nil {
		return v, err
	}
	defaults := &d.User
	if l.kind() == "bucket" {
		defaults = &d.Bucket
	}
	if *l.defaultFor != "" {
		return defaults.Values(&limits.Limits{}), nil
	}
	own, err := call[struct{ Limits limits.Limits }](ctx, c, "GET", path, nil)
	return own.Limits.Values(defaults), err
}
