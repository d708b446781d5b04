package admin

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/access"
	"ostor/gateway/acl"
	"ostor/gateway/limits"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Bucket is a bucket in the API.
type Bucket struct {
	Name       string        `json:"name"`
	ID         string        `json:"id" doc:"A bucket that is deleted and created again gets a new id."`
	Owner      string        `json:"owner" doc:"Id of a user."`
	Created    time.Time     `json:"created"`
	Versioning string        `json:"versioning" enum:"none,enabled,suspended"`
	ObjectLock bool          `json:"objectLock" doc:"Objects can be protected against deletion."`
	Limits     limits.Limits `json:"limits"`
	Usage      *Usage        `json:"usage,omitempty" doc:"Missing while a name server cannot say it."`
	ACL        []Grant       `json:"acl,omitempty" doc:"Only in the reply about a single bucket."`
}

// Grant is a grant of an ACL.
type Grant struct {
	Grantee    string `json:"grantee" doc:"Id of a user, or the URI of a group."`
	Permission string `json:"permission" enum:"READ,WRITE,READ_ACP,WRITE_ACP,FULL_CONTROL"`
}

// ClassUsage says what is used in one storage class.
type ClassUsage struct {
	Objects       int64 `json:"objects" doc:"Current versions, without delete markers."`
	Bytes         int64 `json:"bytes"`
	OldVersions   int64 `json:"oldVersions"`
	OldBytes      int64 `json:"oldBytes"`
	DeleteMarkers int64 `json:"deleteMarkers"`
	Uploads       int64 `json:"uploads" doc:"Unfinished multipart uploads."`
	UploadBytes   int64 `json:"uploadBytes"`
}

// Usage says what a user or a bucket uses.
type Usage struct {
	ClassUsage
	TotalBytes int64                 `json:"totalBytes" doc:"Bytes of all versions and unfinished uploads."`
	Classes    map[string]ClassUsage `json:"classes" doc:"By storage class."`
	LastHour   HourUsage             `json:"lastHour"`
}

// HourUsage says how many bytes were used during an hour.
type HourUsage struct {
	Begin        time.Time `json:"begin,omitzero"`
	AverageBytes int64     `json:"averageBytes"`
	PeakBytes    int64     `json:"peakBytes" doc:"Not less than the true peak, but it can be more."`
}

func classUsage(u cluster.ClassUsage) ClassUsage {
	return ClassUsage{u.Objects, u.Bytes, u.OldVersions, u.OldBytes, u.DeleteMarkers, u.Uploads, u.UploadBytes}
}

// usageOf converts the usage of a bucket or user to the form of the API.
func usageOf(u *cluster.Usage) *Usage {
	total := u.Total()
	out := &Usage{ClassUsage: classUsage(total), TotalBytes: total.TotalBytes(), Classes: map[string]ClassUsage{},
		LastHour: HourUsage{AverageBytes: u.ByteHours, PeakBytes: u.PeakBytes}}
	if u.Hour != 0 { // Hour counts the hours since 1970
		out.LastHour.Begin = time.Unix(u.Hour*3600, 0).UTC()
	}
	for i, c := range u.Classes {
		if c != (cluster.ClassUsage{}) {
			out.Classes[s3.StorageClasses[i]] = classUsage(c)
		}
	}
	return out
}

// BucketPage is a page of buckets.
type BucketPage struct {
	Buckets []Bucket `json:"buckets"`
	Next    string   `json:"next,omitempty" doc:"If there are more: the value of after for the next page."`
	Total   *int64   `json:"total,omitempty" doc:"All buckets that fit owner and prefix, if asked for."`
}

// ListBucketsInput is the request of list-buckets.
type ListBucketsInput struct {
	Owner  string `query:"owner" doc:"Only buckets of this user."`
	Prefix string `query:"prefix" doc:"Only buckets whose names begin with it."`
	After  string `query:"after" doc:"Name of a bucket: only later ones are listed."`
	Limit  int    `query:"limit" default:"100" minimum:"1" maximum:"1000"`
	Total  bool   `query:"total" doc:"Count all buckets. This takes longer when there are many."`
}

// ListBuckets returns a page of buckets, with what they use.
func (m *Manager) ListBuckets(ctx context.Context, in *ListBucketsInput) (page BucketPage, err error) {
	const anyName = ""
	return m.findBuckets(ctx, in, anyName)
}

// maxSearched bounds the number of buckets that one call of findBuckets examines.
const maxSearched = 10_000

// findBuckets is like ListBuckets, but returns only the buckets whose names contain the text part,
// ignoring case.
func (m *Manager) findBuckets(ctx context.Context, in *ListBucketsInput, part string) (page BucketPage, err error) {
	r := cluster.ListBucketsRequest{Prefix: in.Prefix, After: in.After}
	if in.Owner != "" {
		r.Owner, err = userID(in.Owner)
		if err != nil {
			return page, err
		}
	}
	if in.Total {
		n, err := m.countBuckets(ctx, r)
		if err != nil {
			return page, err
		}
		page.Total = &n
	}

	// A search may skip many buckets, so it lets the walk read large pages.
	needed := in.Limit
	part = strings.ToLower(part)
	if part != "" {
		needed = cluster.AllBuckets
	}
	walk, err := cluster.WalkBuckets(m.Topology, r, needed)
	if err != nil {
		return page, err
	}

	// Collect matching buckets until the page is full, or the search has examined maxSearched.
	page.Buckets = []Bucket{}
	var ids []cluster.BucketID
	last := "" // the name of the last bucket that was examined
	for searched := 0; ; searched++ {
		b, err := walk.Next(ctx)
		if err != nil {
			return page, err
		}
		if b == nil {
			break
		}
		isPageFull := len(ids) == in.Limit
		hasSearchedEnough := part != "" && searched == maxSearched
		if isPageFull || hasSearchedEnough {
			page.Next = last
			break
		}
		last = b.Name
		if !strings.Contains(strings.ToLower(b.Name), part) {
			continue
		}
		out, err := bucketOf(b)
		if err != nil {
			return page, err
		}
		page.Buckets = append(page.Buckets, out)
		ids = append(ids, b.ID)
	}
	// Add the usage of the buckets on the page.
	used, err := m.readUsage(ctx, ids)
	for i := range used {
		page.Buckets[i].Usage = usageOf(&used[i])
	}
	return page, err
}

// readUsage returns the usage of buckets. While a name server cannot report it, readUsage returns
// nil and no error, so that the buckets can still be listed and managed.
func (m *Manager) readUsage(ctx context.Context, ids []cluster.BucketID) ([]cluster.Usage, error) {
	used, err := cluster.ReadUsage(ctx, m.Topology, ids)
	switch fault.KindOf(err) {
	case fault.Busy, fault.Unavailable, fault.NotSupported:
		return nil, nil
	}
	return used, err
}

// countBuckets returns how many buckets have the owner and the prefix in r. It ignores r.After.
func (m *Manager) countBuckets(ctx context.Context, r cluster.ListBucketsRequest) (n int64, err error) {
	r.After = ""
	const expected = 1 << 20 // only a hint, which lets the walk read large pages
	walk, err := cluster.WalkBuckets(m.Topology, r, expected)
	for err == nil {
		var b *cluster.Bucket
		b, err = walk.Next(ctx)
		if b == nil {
			break
		}
		n++
	}
	return n, err
}

var versioningNames = [...]string{"none", "enabled", "suspended"}

// bucketOf converts a bucket to the form of the API, without its usage and its ACL.
func bucketOf(b *cluster.Bucket) (out Bucket, err error) {
	out = Bucket{Name: b.Name, ID: b.ID.String(), Owner: b.Owner.String(), Created: b.Created,
		Versioning: versioningNames[b.Versioning]}
	for _, a := range b.Attrs {
		switch a.ID {
		case cluster.AttrLock:
			out.ObjectLock = true
		case cluster.AttrLimits:
			out.Limits, err = limits.Decode(a.Value)
			if err != nil {
				return out, fault.Wrap(fault.Corrupt, err, "bucket %s", b.Name)
			}
		}
	}
	return out, nil
}

// GetBucket returns a bucket with its ACL and what it uses.
func (m *Manager) GetBucket(ctx context.Context, name string) (out Bucket, etag string, err error) {
	b, err := m.readBucket(ctx, name)
	if err != nil {
		return out, "", err
	}
	out, err = bucketOf(&b)
	if err != nil {
		return out, "", err
	}
	settings, err := access.ParseSettings(&b)
	if err != nil {
		return out, "", err
	}

	// Without an ACL, or if ACLs are disabled, only the owner has access.
	grants := settings.ACL
	if grants == nil || settings.Ownership == access.BucketOwnerEnforced {
		grants = acl.Private(uint64(b.Owner))
	}
	out.ACL = []Grant{}
	for _, g := range grants {
		grantee := g.Grantee.Kind.URI()
		if grantee == "" { // the grantee is a user, not a group
			grantee = cluster.UserID(g.Grantee.User).String()
		}
		out.ACL = append(out.ACL, Grant{grantee, g.Permission.String()})
	}
	used, err := m.readUsage(ctx, []cluster.BucketID{b.ID})
	if err != nil {
		return out, "", err
	}
	if len(used) > 0 {
		out.Usage = usageOf(&used[0])
	}
	return out, bucketETag(&b), nil
}

// readBucket reads the record of a bucket. It returns fault.NoBucket if there is no such bucket, or
// if the name is invalid.
func (m *Manager) readBucket(ctx context.Context, name string) (b cluster.Bucket, err error) {
	if err := s3.CheckExistingBucketName(name); err != nil {
		return b, fault.New(fault.NoBucket, "there is no bucket %q", name)
	}
	ns, err := m.Topology.NameServerOfBucket(name)
	if err != nil {
		return b, err
	}
	b, err = ns.GetBucket(ctx, name)
	if errors.Is(err, fault.NoBucket) {
		err = fault.New(fault.NoBucket, "there is no bucket %q", name)
	}
	return b, err
}

// BucketChange describes a change of a bucket. What is missing stays as it is.
type BucketChange struct {
	Owner  *string       `json:"owner,omitempty" doc:"Id of the new owner. The objects go with the bucket."`
	Limits limits.Change `json:"limits,omitempty" doc:"New limits by name. null brings the default back."`
}

// changeTries bounds how often a change starts over because the record has changed.
const changeTries = 20

// bucketETag returns the ETag of a bucket. It includes the id, so that it never matches a bucket
// that was deleted and created again under the same name.
func bucketETag(b *cluster.Bucket) string {
	return `"` + b.ID.String() + "-" + strconv.FormatUint(uint64(b.Epoch), 10) + `"`
}

// ChangeBucket changes the owner or the limits of a bucket. expect is the ETag that the bucket must
// have, or "" for any.
func (m *Manager) ChangeBucket(ctx context.Context, name, expect string, c *BucketChange) error {
	if err := m.permitBucketChange(ctx, name, c); err != nil {
		return err
	}
	return m.change(ctx, "change-bucket", name, m.bucketState(name), func() error {
		return m.changeBucket(ctx, name, expect, c)
	})
}

// changeBucket does the work of ChangeBucket, without the check of rights and the audit log.
func (m *Manager) changeBucket(ctx context.Context, name, expect string, c *BucketChange) error {
	// A new owner must be an account that is enabled.
	var owner cluster.UserID
	if c.Owner != nil {
		var err error
		owner, err = userID(*c.Owner)
		if err != nil {
			return err
		}
		u, err := m.Accounts.Describe(ctx, owner)
		if err == nil && u.Disabled { // a user is also disabled while being deleted
			err = fault.New(fault.Denied, "user %s is disabled and cannot get a bucket", owner)
		}
		if err == nil && u.Owner != 0 {
			err = fault.New(fault.Denied, "user %s is a member of user %s and cannot own a bucket", owner, u.Owner)
		}
		if err != nil {
			return err
		}
	}
	return m.updateBucket(ctx, name, func(b *cluster.Bucket) error {
		if err := checkBucket(b, expect); err != nil {
			return err
		}
		if c.Limits != nil {
			// Damaged limits are no error, so that this change can replace them.
			info, err := bucketOf(b)
			if err != nil && !errors.Is(err, fault.Corrupt) {
				return err
			}
			info.Limits, err = info.Limits.Changed(c.Limits)
			if err != nil {
				return err
			}
			b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrLimits, info.Limits.Encode())
		}
		if c.Owner == nil || owner == b.Owner {
			return nil
		}
		// The new owner gets the bucket without the former owner's ACL, policy and replication.
		attrs, err := withOwner(b, owner)
		if err == nil {
			b.Attrs = attrs
			b.Owner = owner
		}
		return err
	})
}

// updateBucket reads a bucket, applies change to it, and stores it. It retries when somebody else
// has changed the bucket meanwhile.
func (m *Manager) updateBucket(ctx context.Context, name string, change func(b *cluster.Bucket) error) error {
	ns, err := m.Topology.NameServerOfBucket(name)
	if err != nil {
		return err
	}
	for range changeTries {
		b, err := m.readBucket(ctx, name)
		if err != nil {
			return err
		}
		if err := change(&b); err != nil {
			return err
		}
		_, err = ns.UpdateBucket(ctx, b)
		if !errors.Is(err, fault.Stale) {
			return err
		}
	}
	return errBucketBusy(name)
}

// checkBucket returns fault.Precondition when a bucket does not have the ETag expect. Both "" and
// "*" match every bucket.
func checkBucket(b *cluster.Bucket, expect string) error {
	if expect == "" || expect == "*" || expect == bucketETag(b) {
		return nil
	}
	return fault.New(fault.Precondition, "bucket %s was changed meanwhile: read it again", b.Name)
}

// withOwner returns the attributes that a bucket gets with a new owner. It records the former
// owner, whose objects then belong to the new one (see access.Settings). It removes the ACL, the
// policy and the replication, because they say whom the former owner trusted.
func withOwner(b *cluster.Bucket, owner cluster.UserID) ([]cluster.Attribute, error) {
	s, err := access.ParseSettings(b)
	if err != nil {
		return nil, err
	}

	// Each former owner is listed once, and the new owner not at all.
	former := slices.DeleteFunc(slices.Clone(s.FormerOwners),
		func(f access.FormerOwner) bool { return f.User == owner || f.User == b.Owner })
	former = append(former, access.FormerOwner{User: b.Owner, Until: time.Now().Add(access.OwnerMargin)})

	// Setting an attribute to nil removes it.
	attrs := cluster.SetAttribute(b.Attrs, cluster.AttrPolicy, nil)
	attrs = cluster.SetAttribute(attrs, cluster.AttrPrincipals, nil)
	attrs = cluster.SetAttribute(attrs, cluster.AttrACL, nil)
	attrs = cluster.SetAttribute(attrs, cluster.AttrReplication, nil)
	return cluster.SetAttribute(attrs, cluster.AttrOwners, access.EncodeOwners(former)), nil
}

// DeleteBucket deletes a bucket with all versions and uploads. expect is the ETag that the bucket
// must have, or "" for any. A bucket with object lock is refused unless locked is set. When
// DeleteBucket returns, clients do not see the bucket any more. Garbage collection frees the space
// later.
func (m *Manager) DeleteBucket(ctx context.Context, name, expect string, locked bool) error {
	const onlyEmpty = false
	return m.deleteBucket(ctx, name, expect, locked, onlyEmpty)
}

// deleteBucket implements DeleteBucket. If onlyEmpty is set, it returns fault.NotEmpty for a bucket
// with objects. It then deletes no object, so object lock does not matter.
func (m *Manager) deleteBucket(ctx context.Context, name, expect string, locked, onlyEmpty bool) error {
	// The argument "locked" permits the deletion of objects that object lock protects.
	bypassesLock := locked && !onlyEmpty
	if err := m.permitBucketDeletion(ctx, name, bypassesLock); err != nil {
		return err
	}
	return m.change(ctx, "delete-bucket", name, m.bucketState(name), func() error {
		for range changeTries {
			mayHaveLock := locked || onlyEmpty
			b, err := m.deletable(ctx, name, expect, mayHaveLock)
			if err != nil {
				return err
			}
			ns, err := m.Topology.NameServerOfBucket(name)
			if err != nil {
				return err
			}
			// Store the bucket unchanged. That fails if the customer has changed the bucket since
			// it was read, for example by enabling object lock.
			b, err = ns.UpdateBucket(ctx, b)
			if errors.Is(err, fault.Stale) {
				continue
			} else if err != nil {
				return err
			}
			withContent := !onlyEmpty
			err = m.Options.DeleteBucket(ctx, b, withContent)
			if fault.KindOf(err) == fault.Unavailable {
				err = fault.Wrap(fault.Unavailable, err,
					"if the deletion of bucket %s has begun, a gateway finishes it", name)
			}
			return err
		}
		return errBucketBusy(name)
	})
}

// deletable reads a bucket, and checks that it may be deleted: it must have the expected ETag, and
// may have object lock only if locked is set.
func (m *Manager) deletable(ctx context.Context, name, expect string, locked bool) (cluster.Bucket, error) {
	b, err := m.readBucket(ctx, name)
	if err == nil {
		err = checkBucket(&b, expect)
	}
	if err != nil {
		return b, err
	}
	hasLock := slices.ContainsFunc(b.Attrs, func(a cluster.Attribute) bool { return a.ID == cluster.AttrLock })
	if hasLock && !locked {
		return b, fault.New(fault.Denied, "bucket %s has object lock: some objects may be protected. "+
			"Add locked=true to delete them too", name)
	}
	return b, nil
}

func errBucketBusy(name string) error {
	return fault.New(fault.Unavailable, "bucket %s is being changed by others: try again", name)
}

// BucketPath names a bucket in a path.
type BucketPath struct {
	Bucket string `path:"bucket"`
}

type bucketReply struct {
	ETag string `header:"ETag"`
	Body Bucket
}

// bucketReply reads a bucket, and returns it as a reply with its ETag.
func (m *Manager) bucketReply(ctx context.Context, name string) (*bucketReply, error) {
	b, etag, err := m.GetBucket(ctx, name)
	return &bucketReply{etag, b}, err
}

func (m *Manager) registerBuckets(api huma.API) {
	operation(api, "list-buckets", http.MethodGet, "/buckets", "List buckets of all users", http.StatusOK,
		func(ctx context.Context, in *struct {
			ListBucketsInput
			Find string `query:"find" doc:"A part of the name. With it, a page can be empty although there are more."`
		}) (*struct{ Body BucketPage }, error) {
			page, err := m.findBuckets(ctx, &in.ListBucketsInput, in.Find)
			return &struct{ Body BucketPage }{page}, err
		})
	operation(api, "get-bucket", http.MethodGet, "/buckets/{bucket}", "Get a bucket", http.StatusOK,
		func(ctx context.Context, in *BucketPath) (*bucketReply, error) { return m.bucketReply(ctx, in.Bucket) })
	operation(api, "change-bucket", http.MethodPatch, "/buckets/{bucket}", "Change owner or limits of a bucket",
		http.StatusOK, func(ctx context.Context, in *struct {
			BucketPath
			Version
			Body BucketChange
		}) (*bucketReply, error) {
			if err := m.ChangeBucket(ctx, in.Bucket, in.IfMatch, &in.Body); err != nil {
				return nil, err
			}
			return m.bucketReply(ctx, in.Bucket)
		})
	action(api, "delete-bucket", http.MethodDelete, "/buckets/{bucket}",
		"Delete a bucket with all objects, versions and uploads",
		func(ctx context.Context, in *struct {
			BucketPath
			Version
			Locked bool `query:"locked" doc:"Delete objects even if object lock protects them."`
			Empty  bool `query:"empty" doc:"Delete the bucket only if it has no objects. Otherwise: status 409."`
		}) error {
			return m.deleteBucket(ctx, in.Bucket, in.IfMatch, in.Locked, in.Empty)
		})
}
