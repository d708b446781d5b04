package gateway

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/content"
	"ostor/gateway/internal/controlplane"
	"ostor/gateway/internal/footprint"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

const maxListBuckets = 10000

// listBuckets answers ListBuckets with the caller's buckets from all name servers, sorted by name.
func (g *Gateway) listBuckets(c *call) error {
	all, next, err := c.ownBuckets()
	if err != nil {
		return err
	}
	region := c.query.get("bucket-region")
	result := s3.ListBucketsResult{Owner: c.shownUser(c.who.user), Prefix: c.query.get("prefix"), NextToken: next}
	for i := range all {
		if loc := g.regionOf(all[i].Location); region == "" || region == loc {
			result.Buckets = append(result.Buckets, s3.ListedBucket{
				Name: all[i].Name, Created: all[i].Created, Region: loc,
			})
		}
	}
	return c.replyXML(result.Write)
}

// ownBuckets returns the page of the caller's buckets that the parameters of the request select,
// and the token of the next page.
func (c *call) ownBuckets() (all []cluster.OwnedBucket, next string, err error) {
	limit, err := c.query.count("max-buckets", maxListBuckets, maxListBuckets+1)
	if err != nil {
		return nil, "", err
	}
	if limit == 0 || limit > maxListBuckets {
		return nil, "", badArgument(
			"max-buckets", c.query.get("max-buckets"), "Argument max-buckets must be an integer between 1 and 10000")
	}
	r := cluster.ListBucketsRequest{Owner: c.who.user, Prefix: c.query.get("prefix"), Limit: limit}
	if token := c.query.get("continuation-token"); token != "" {
		if r.After, err = decodeToken(token); err != nil {
			return nil, "", err
		}
	}
	servers, err := c.g.topology.RecordServers()
	if err != nil {
		return nil, "", err
	}
	more := false
	for _, ns := range servers {
		page, err := listBucketsOf(c.r.Context(), ns, r)
		if err != nil {
			return nil, "", err
		}
		all = append(all, page.Buckets...)
		more = more || page.More
	}
	slices.SortFunc(all, func(a, b cluster.OwnedBucket) int { return strings.Compare(a.Name, b.Name) })
	if len(all) > limit {
		all, more = all[:limit], true
	}
	if more && len(all) > 0 {
		next = encodeToken(all[len(all)-1].Name)
	}
	if c.fewBuckets {
		if all, err = c.usableBuckets(all); err != nil {
			return nil, "", err
		}
		if len(all) == 0 && !more && r.After == "" {
			return nil, "", c.refuseAccount(c.op.needs, c.decision.why.Identity)
		}
	}
	return all, next, nil
}

// getUsage answers GetUsage, an operation of Ceph, with what the caller's buckets store. Its
// parameters are the same as in ListBuckets. Buckets that the caller may not list have no sizes.
func (g *Gateway) getUsage(c *call) error {
	all, next, err := c.ownBuckets()
	if err != nil {
		return err
	}
	used, err := c.usageOf(all, func(b cluster.OwnedBucket) (bool, error) { return c.listsBucket(b.Name) })
	if err != nil {
		return err
	}
	result := s3.UsageResult{NextToken: next}
	for i := range all {
		u, listed := used[all[i].Name]
		result.Buckets = append(result.Buckets, s3.BucketUsage{Name: all[i].Name, Created: all[i].Created,
			Hidden: !listed, Bytes: u.TotalBytes(), Objects: u.Objects + u.OldVersions, OldVersions: u.OldVersions,
			Uploads: u.Uploads, UploadBytes: u.UploadBytes})
	}
	if !c.fewBuckets && len(used) == len(all) { // otherwise it says more than the caller may know
		l, err := c.limitsOf(c.r.Context(), c.who.user)
		if err != nil {
			return err
		}
		result.Quota = l.User.Quota.Bytes
	}
	return c.replyXML(result.Write)
}

// usageOf returns what is stored in those of the buckets that the caller may list, by name.
// lists decides that for a caller with policies.
func (c *call) usageOf(buckets []cluster.OwnedBucket, lists func(cluster.OwnedBucket) (bool, error)) (
	map[string]cluster.ClassUsage, error) {
	var ids []cluster.BucketID
	var names []string
	for _, b := range buckets {
		if c.who.identity != nil {
			if listed, err := lists(b); err != nil {
				return nil, err
			} else if !listed {
				continue
			}
		}
		ids, names = append(ids, b.ID), append(names, b.Name)
	}
	used, err := cluster.ReadUsage(c.r.Context(), c.g.topology, ids)
	byName := make(map[string]cluster.ClassUsage, len(used))
	for i := range used {
		byName[names[i]] = used[i].Total()
	}
	return byName, err
}

// usageByBucket returns what is stored in the account's buckets that the caller may list, for
// mc admin info.
func (c *call) usageByBucket() (map[string]cluster.ClassUsage, error) {
	all := map[string]cluster.ClassUsage{}
	c.query = nil // a prefix would count in policies
	for {
		page, next, err := c.ownBuckets()
		if err != nil {
			return nil, err
		}
		used, err := c.usageOf(page, c.mayCount)
		if maps.Copy(all, used); err != nil || next == "" {
			return all, err
		}
		c.query = query{{"continuation-token", next}}
	}
}

// mayCount decides as for the HeadBucket with which mc stat begins, so also by the bucket's policy.
func (c *call) mayCount(own cluster.OwnedBucket) (bool, error) {
	b, err := c.g.bucket(c.r.Context(), own.Name)
	if errors.Is(err, fault.NoBucket) || err == nil && b.ID != own.ID {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	t := target{bucket: b}
	if t.settings, err = c.g.settingsOf(b); err != nil {
		return false, err
	}
	d, err := c.decide(&t, listKeys)
	return d.Effect == access.Allowed, err
}

// usableBuckets returns the buckets that the caller may know of.
func (c *call) usableBuckets(all []cluster.OwnedBucket) (usable []cluster.OwnedBucket, err error) {
	for i := range all {
		sees, err := c.seesBucket(all[i].Name)
		if err != nil {
			return nil, err
		}
		if sees {
			usable = append(usable, all[i])
		}
	}
	return usable, nil
}

// listBucketsOf returns up to r.Limit buckets of one name server, which sends them in pages.
func listBucketsOf(
	ctx context.Context, ns cluster.NameServer, r cluster.ListBucketsRequest,
) (cluster.OwnedPage, error) {
	var out cluster.OwnedPage
	limit := r.Limit
	for {
		r.Limit = limit - len(out.Buckets)
		page, err := ns.ListOwned(ctx, r)
		if err != nil {
			return out, err
		}
		out.Buckets = append(out.Buckets, page.Buckets...)
		out.More = page.More
		if !page.More || len(page.Buckets) == 0 || len(out.Buckets) >= limit {
			return out, nil
		}
		r.After = page.Buckets[len(page.Buckets)-1].Name
	}
}

// createBucket answers CreateBucket.
func (g *Gateway) createBucket(c *call) error {
	if err := controlplane.RequireFresh(c.sig); err != nil {
		return err
	}
	if err := c.checkNewBucketName(); err != nil {
		return err
	}
	location, tags, err := g.bucketConfiguration(c)
	if err != nil {
		return err
	}
	if err := c.authorizeNewBucket(tags != nil); err != nil {
		return err
	}
	if c.r.Header[s3.ImportHeader] != nil { // it has the time at which the bucket was created
		if err := c.authorizeImport(); err != nil {
			return err
		}
	}
	attrs, err := c.newBucketAttrs()
	if err != nil {
		return err
	}
	b := cluster.Bucket{
		Name: c.bucket, ID: cluster.BucketID(cluster.RandomID()), Owner: c.who.user,
		Created: c.modified(), Location: location, Attrs: attrs,
	}
	if c.asksLockedBucket() {
		b.Versioning = cluster.VersioningEnabled
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrLock, bucketconf.EncodeLock(nil))
	}
	if tags != nil {
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrTags, tags)
	}
	// Programs make buckets by the thousand, so the audit log has only those that outlast a revoked
	// key: others can use them, or their objects cannot be deleted.
	if c.sharesBucket() || c.asksLockedBucket() {
		err = g.auditedChange(c, func() ([]footprint.Effect, error) {
			return footprint.Effects(nil, footprint.OfBucket(&b)), g.storeNewBucket(c, b)
		})
	} else {
		err = g.storeNewBucket(c, b)
	}
	if err != nil {
		return err
	}
	g.buckets.forget(c.bucket)
	c.set("Location", "/"+c.bucket)
	c.showBucketARN()
	return c.replyEmpty(http.StatusOK)
}

func (g *Gateway) storeNewBucket(c *call, b cluster.Bucket) error {
	ns, err := g.topology.NameServerOfBucket(c.bucket)
	if err != nil {
		return err
	}
	ctx, cancel := content.Committing(c.r.Context())
	defer cancel()
	existing, err := ns.CreateBucket(ctx, b)
	if fault.KindOf(err) == fault.Exists {
		return g.createAgain(&b, &existing)
	}
	if err == nil && c.held.KeptWaiting() {
		return g.checkOwner(ctx, existing)
	}
	return err
}

// checkNewBucketName lets an import keep each name that MinIO has. authorizeImport checks who may
// import.
func (c *call) checkNewBucketName() error {
	switch {
	case c.r.Header[s3.ImportHeader] != nil:
		return s3.CheckExistingBucketName(c.bucket)
	case c.g.minioNames:
		return s3.CheckMinIOBucketName(c.bucket)
	}
	return s3.CheckBucketName(c.bucket)
}

// checkOwner takes a new bucket back if its account was disabled while the request was held. The
// deletion of an account waits only seconds for running requests, and must leave no bucket.
func (g *Gateway) checkOwner(ctx context.Context, b cluster.Bucket) error {
	owner, err := g.accounts.Describe(ctx, b.Owner)
	if fault.KindOf(err) != fault.NotFound && !owner.Disabled {
		return err
	}
	if err := g.intents.DeleteBucket(ctx, b, false); err != nil {
		return err
	}
	return s3.ErrInvalidAccessKeyID
}

// asksLockedBucket reports whether a CreateBucket enables object lock.
func (c *call) asksLockedBucket() bool {
	return strings.EqualFold(c.header("X-Amz-Bucket-Object-Lock-Enabled"), "true")
}

// authorizeNewBucket authorizes what a CreateBucket does besides making the bucket.
func (c *call) authorizeNewBucket(tags bool) error {
	if tags {
		if err := c.authorizeFirstTags(); err != nil {
			return err
		}
	}
	if c.isOfMinIO() {
		if err := c.dropBucketAccess(); err != nil {
			return err
		}
	}
	for _, implied := range [...]struct {
		given bool
		name  string
	}{
		{c.sharesBucket(), "s3:PutBucketAcl"},
		{c.header("X-Amz-Object-Ownership") != "", "s3:PutBucketOwnershipControls"},
		{c.asksLockedBucket(), "s3:PutBucketObjectLockConfiguration"},
		{c.asksLockedBucket(), "s3:PutBucketVersioning"},
	} {
		if implied.given {
			if err := c.authorizeAccount(only(implied.name)); err != nil {
				return err
			}
		}
	}
	return nil
}

// createAgain decides about a CreateBucket when the bucket exists already. It changes nothing. As
// in S3, the owner may create the same bucket again in us-east-1, but not in other regions.
func (g *Gateway) createAgain(b, existing *cluster.Bucket) error {
	sameACL := bytes.Equal(attr(b.Attrs, cluster.AttrACL), attr(existing.Attrs, cluster.AttrACL))
	if existing.Owner != b.Owner || !sameACL {
		return s3.ErrBucketAlreadyExists
	}
	if b.Location != defaultRegion || g.locationOf(existing.Location) != defaultRegion || asksMore(b, existing) {
		return s3.ErrBucketAlreadyOwnedByYou
	}
	return nil
}

// asksMore reports whether b has ownership controls, tags or an object lock that existing does not
// have.
func asksMore(b, existing *cluster.Bucket) bool {
	ownership := attr(b.Attrs, cluster.AttrOwnership)
	tags := attr(b.Attrs, cluster.AttrTags)
	return ownership != nil && !bytes.Equal(ownership, attr(existing.Attrs, cluster.AttrOwnership)) ||
		tags != nil && !bytes.Equal(tags, attr(existing.Attrs, cluster.AttrTags)) ||
		attr(b.Attrs, cluster.AttrLock) != nil && attr(existing.Attrs, cluster.AttrLock) == nil
}

// bucketConfiguration reads the body of CreateBucket. It returns the location of the bucket and the
// encoded tags, nil for none.
func (g *Gateway) bucketConfiguration(c *call) (location string, tags []byte, err error) {
	conf, err := c.bucketDocument()
	if err != nil {
		return "", nil, err
	}
	if conf.Location != nil || conf.Bucket != nil {
		return "", nil, notImplemented("This element of CreateBucketConfiguration")
	}
	if conf.Tags != nil {
		if err := bucketconf.CheckTags(conf.Tags.Tags); err != nil {
			return "", nil, err
		}
		tags = bucketconf.EncodeTags(conf.Tags.Tags)
	}
	location, err = g.newLocation(conf.LocationConstraint)
	return location, tags, err
}

// headBucket answers HeadBucket. The record was read from the name server for this request.
func (g *Gateway) headBucket(c *call) error {
	c.showRegion()
	c.showBucketARN()
	c.set("x-amz-access-point-alias", "false")
	c.set("Content-Type", "application/xml")
	return c.replyEmpty(http.StatusOK)
}

func (c *call) showBucketARN() { c.set("x-amz-bucket-arn", "arn:aws:s3:::"+c.bucket) }

func (g *Gateway) getBucketLocation(c *call) error {
	return c.replyXML(func(x *s3.XML) { s3.WriteLocation(x, g.locationOf(c.bkt.Location)) })
}

func (g *Gateway) getBucketVersioning(c *call) error {
	status := ""
	switch c.bkt.Versioning {
	case cluster.VersioningEnabled:
		status = "Enabled"
	case cluster.VersioningSuspended:
		status = "Suspended"
	}
	return c.replyXML(func(x *s3.XML) { s3.WriteVersioning(x, status) })
}

// deleteBucket answers DeleteBucket. When this gateway dies during the deletion, another one
// finishes it (package intent).
func (g *Gateway) deleteBucket(c *call) error {
	ctx, cancel := content.Committing(c.r.Context())
	defer cancel()
	err := g.intents.DeleteBucket(ctx, *c.bkt, false)
	g.buckets.forget(c.bucket)
	if err != nil {
		return err
	}
	return c.replyEmpty(http.StatusNoContent)
}
