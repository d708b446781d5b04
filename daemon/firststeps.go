package daemon

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"ostor/discovery"
	"ostor/gateway/account"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/miniodrive/bucketdirs"
	"ostor/internal/text/parse"
)

// RootKey returns the key pair that the settings choose for the first user. Without such settings,
// the AccessKey of the result is empty.
func (c *Config) RootKey() (k account.NewKey, err error) {
	k.AccessKey, err = textOrFile("root-user", c.RootUser, c.RootUserFile)
	if err != nil {
		return k, err
	}
	k.Secret, err = textOrFile("root-password", c.RootPassword, c.RootPasswordFile)
	if err != nil {
		return k, err
	}
	if (k.AccessKey == "") != (k.Secret == "") {
		return k, fault.New(fault.Invalid, "the first user needs both root-user and root-password "+
			"(OSTOR_ROOT_USER and OSTOR_ROOT_PASSWORD), or none of them")
	}
	return k, fault.Wrap(fault.Invalid, k.Check(time.Now()), "root-user and root-password")
}

// textOrFile returns the value of the setting name, which is given either as text or in a file.
// Giving both is an error.
func textOrFile(name, text, file string) (string, error) {
	switch {
	case file == "":
		return text, nil
	case text != "":
		return "", fault.New(fault.Invalid, "set %s or %s-file, not both", name, name)
	}
	text, err := parse.SecretFile(file)
	if err == nil && strings.ContainsAny(text, "\r\n") {
		err = fault.New(fault.Invalid, "%s has several lines; write only the value into it", file)
	}
	return text, fault.Wrap(fault.Invalid, err, "read %s-file", name)
}

// MakeBuckets makes the default buckets that do not exist yet. They belong to owner. A name in the
// setting may end with :download, :upload or :public, which gives the new bucket a policy for
// anonymous clients. A bucket that exists keeps its policy.
func (c *Config) MakeBuckets(ctx context.Context, t *discovery.Topology, owner cluster.UserID) error {
	buckets, err := c.defaultBuckets()
	if err != nil {
		return err
	}
	for _, b := range buckets {
		ns, err := t.NameServerOfBucket(b.Name)
		if err != nil {
			return err
		}
		b.ID = cluster.BucketID(cluster.RandomID())
		b.Owner = owner
		b.Created = time.Now().UTC().Truncate(time.Millisecond)
		if _, err := ns.CreateBucket(ctx, b); err != nil && fault.KindOf(err) != fault.Exists {
			return fmt.Errorf("make the bucket %s: %w", b.Name, err)
		}
	}
	return nil
}

// defaultBuckets parses the setting default-buckets.
func (c *Config) defaultBuckets() (all []cluster.Bucket, _ error) {
	// Semicolons separate names too, as in Bitnami's image.
	for item := range strings.SplitSeq(strings.Join(c.DefaultBuckets, ";"), ";") {
		item = strings.TrimSpace(item)
		if item == "" { // An item is empty after a trailing comma, for example.
			continue
		}
		name, anonymous, _ := strings.Cut(item, ":")
		if s3.CheckMinIOBucketName(name) != nil {
			return nil, fault.New(fault.Invalid, "default-buckets: %q is not a name for a bucket: want 3 to 63 "+
				"lower-case letters, digits, hyphens and periods", name)
		}
		attrs, err := anonymousPolicy(name, anonymous)
		if err != nil {
			return nil, err
		}
		all = append(all, cluster.Bucket{Name: name, Location: c.Region, Attrs: attrs})
	}
	return all, nil
}

// anonymousPolicy returns the bucket policy that `mc anonymous set` writes for a word such as
// "download" or "public".
func anonymousPolicy(bucket, word string) ([]cluster.Attribute, error) {
	const (
		list        = `"s3:ListBucket"`
		listUploads = `"s3:ListBucketMultipartUploads"`
		read        = `"s3:GetObject"`
		write       = `"s3:AbortMultipartUpload","s3:DeleteObject","s3:ListMultipartUploadParts","s3:PutObject"`
		statement   = `{"Effect":"Allow","Principal":{"AWS":["*"]},"Action":[%s],"Resource":["arn:aws:s3:::%s"]}`
	)
	var onBucket, onObjects string
	switch word {
	case "", "none", "private":
		return nil, nil
	case "download":
		onBucket = list
		onObjects = read
	case "upload":
		onBucket = listUploads
		onObjects = write
	case "public":
		onBucket = list + "," + listUploads
		onObjects = read + "," + write
	default:
		return nil, fault.New(fault.Invalid, "default-buckets: %s has the policy %q: want none, download, upload or "+
			"public", bucket, word)
	}
	// The policy has one statement for the bucket, and one for its objects.
	doc := fmt.Appendf(nil, `{"Version":"2012-10-17","Statement":[`+statement+","+statement+`]}`,
		`"s3:GetBucketLocation",`+onBucket, bucket, onObjects, bucket+"/*")
	return []cluster.Attribute{{ID: cluster.AttrPolicy, Value: doc}}, nil
}

// WatchBucketDirs creates a bucket for each empty directory in the store, or in the MinIO drive
// that contains the store. It returns after the first scan, and then scans four times a second
// until stop is called. The buckets belong to the user with the e-mail address owner.
func (e *Env) WatchBucketDirs(ctx context.Context, t *discovery.Topology, accounts *account.Accounts,
	owner string) (stop func()) {
	o := bucketdirs.Options{Store: e.Path, FS: e.FS, Log: e.Log}
	o.MakeBucket = func(ctx context.Context, name string) error {
		u, err := accounts.FindEmail(ctx, owner)
		if err != nil {
			return err
		}
		// Make the bucket as if it were the only default bucket.
		c := Config{Region: e.Config.Region, DefaultBuckets: []string{name}}
		return c.MakeBuckets(ctx, t, u.ID)
	}
	o.IsDeleted = func(ctx context.Context, name string) bool {
		ns, err := t.NameServerOfBucket(name)
		if err == nil {
			_, err = ns.GetBucket(ctx, name)
		}
		return fault.KindOf(err) == fault.NoBucket
	}
	// A directory is in use if one of ostor's own paths is in it.
	o.IsInUse = func(dir string) bool {
		c := &e.Config
		paths := []string{c.Local, c.Run, c.BackupDir, c.accessLogPath(e.Path)}
		return slices.ContainsFunc(paths, func(own string) bool {
			_, below := NameBelow(dir, own)
			return below
		})
	}
	return bucketdirs.Watch(ctx, e.processJobs(), o)
}
