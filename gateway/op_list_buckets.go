package gateway

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"ostor/gateway/access"
	"ostor/gateway/internal/listing"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

const maxListBuckets = 10000

// listBuckets answers ListBuckets with the caller's buckets from all name servers, sorted by name.
func (g *Gateway) listBuckets(c *call) error {
	all, next, err := c.ownBuckets(c.rights.decision.bucketScope())
	if err != nil {
		return err
	}
	result := s3.ListBucketsResult{Owner: c.shownUser(c.who.user), Prefix: c.query.get("prefix"), NextToken: next}
	for i := range all {
		result.Buckets = append(result.Buckets, s3.ListedBucket{
			Name: all[i].Name, Created: all[i].Created, Region: g.regionOf(all[i].Location),
		})
	}
	return c.replyXML(result.Write)
}

// ownBuckets returns the page of the caller's buckets that the parameters of the request select,
// and the token of the next page. scope says whether the caller may know of all buckets of their
// account.
func (c *call) ownBuckets(scope bucketScope) (all []cluster.OwnedBucket, next string, err error) {
	// query.count reduces a value above its limit to that limit. So pass a limit that is higher by
	// one, to notice and refuse a value that is too large.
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
		r.After, err = decodeToken(token)
		if err != nil {
			return nil, "", err
		}
	}
	all, after, err := c.selectBuckets(r, scope)
	if err != nil || after == "" {
		return all, "", err
	}
	return all, encodeToken(after), nil
}

// selectBuckets returns up to r.Limit buckets that the caller may know of, and that match the
// parameter bucket-region. When it leaves buckets out, it reads further ones to fill the page.
// The result "after" is the name after which the next page begins, or "" if none follows.
func (c *call) selectBuckets(r cluster.ListBucketsRequest, scope bucketScope) (
	all []cluster.OwnedBucket, after string, err error) {
	limit := r.Limit
	region := c.query.get("bucket-region")
	// With the scope usableBuckets, the list has only the buckets that the caller may use. A caller
	// who may use none gets AccessDenied in place of an empty first page. seesNone stays true until
	// such a bucket is found.
	seesNone := scope == usableBuckets && r.After == ""
	budget := c.listingBudget()
	for {
		page, err := c.g.bucketsOfAccount(c.r.Context(), r)
		if err != nil {
			return nil, "", err
		}
		for _, b := range page.Buckets {
			r.After = b.Name
			if scope == usableBuckets {
				sees, err := c.seesBucket(b.Name)
				if err != nil {
					return nil, "", err
				}
				if !sees {
					continue
				}
			}
			seesNone = false
			if region != "" && region != c.g.regionOf(b.Location) {
				continue
			}
			if len(all) == limit { // b no longer fits, so another page follows
				return all, all[limit-1].Name, nil
			}
			all = append(all, b)
		}

		// Read another page, unless the list has ended, the result is full, or the time is up.
		switch ended := !page.More || len(page.Buckets) == 0; {
		case ended && seesNone:
			return nil, "", c.refuseAccount(c.op.needs, c.rights.decision.why.Identity)
		case ended:
			return all, "", nil
		case len(all) == limit:
			return all, r.After, nil
		}
		pageIsEmpty := len(all) == 0
		goOn, err := budget.GoesOn(pageIsEmpty)
		if !goOn {
			return all, r.After, err
		}
		r.Limit = max(limit, listing.MaxItems) // buckets are being left out, so read more at a time
	}
}

// bucketsOfAccount returns the first r.Limit buckets from all name servers.
func (g *Gateway) bucketsOfAccount(ctx context.Context, r cluster.ListBucketsRequest) (cluster.OwnedPage, error) {
	var all cluster.OwnedPage
	servers, err := g.topology.RecordServers()
	if err != nil {
		return all, err
	}
	for _, ns := range servers {
		page, err := listBucketsOf(ctx, ns, r)
		if err != nil {
			return all, err
		}
		all.Buckets = append(all.Buckets, page.Buckets...)
		all.More = all.More || page.More
	}
	slices.SortFunc(all.Buckets, func(a, b cluster.OwnedBucket) int { return strings.Compare(a.Name, b.Name) })
	if len(all.Buckets) > r.Limit {
		all.Buckets = all.Buckets[:r.Limit]
		all.More = true
	}
	return all, nil
}

// getUsage answers GetUsage, an operation of Ceph, with what the caller's buckets store. Its
// parameters are the same as in ListBuckets. Buckets that the caller may not list have no sizes.
func (g *Gateway) getUsage(c *call) error {
	scope := c.rights.decision.bucketScope()
	all, next, err := c.ownBuckets(scope)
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
	// The quota is about the whole account, so show it only to a caller who sees all buckets.
	if scope == allBuckets && len(used) == len(all) {
		l, err := c.limitsOf(c.r.Context(), c.who.user)
		if err != nil {
			return err
		}
		result.Quota = l.User.Quota.Bytes
	}
	return c.replyXML(result.Write)
}

// usageOf returns the usage of each bucket that the caller may list, by the name of the bucket. If
// policies restrict the caller, the function "lists" decides which buckets these are.
func (c *call) usageOf(buckets []cluster.OwnedBucket, lists func(cluster.OwnedBucket) (bool, error)) (
	map[string]cluster.ClassUsage, error) {
	var ids []cluster.BucketID
	var names []string
	for _, b := range buckets {
		if c.who.identity != nil {
			listed, err := lists(b)
			if err != nil {
				return nil, err
			}
			if !listed {
				continue
			}
		}
		ids = append(ids, b.ID)
		names = append(names, b.Name)
	}
	used, err := cluster.ReadUsage(c.r.Context(), c.g.topology, ids)
	byName := make(map[string]cluster.ClassUsage, len(used))
	for i := range used {
		byName[names[i]] = used[i].Total()
	}
	return byName, err
}

// usageByBucket returns what is stored in the account's buckets that the caller may list. MinIO's
// command "mc admin info" shows it.
func (c *call) usageByBucket() (map[string]cluster.ClassUsage, error) {
	all := map[string]cluster.ClassUsage{}
	c.query = nil // policies must not see a prefix that the client has sent
	for {
		page, next, err := c.ownBuckets(allBuckets)
		if err != nil {
			return nil, err
		}
		used, err := c.usageOf(page, c.maySeeUsage)
		maps.Copy(all, used)
		if err != nil || next == "" {
			return all, err
		}
		c.query = query{{"continuation-token", next}} // ownBuckets reads the token from the query
	}
}

// maySeeUsage reports whether the caller may see the usage of a bucket in MinIO's "mc admin info".
// It decides as for a HeadBucket, with which "mc stat" begins, so the bucket's policy counts too.
func (c *call) maySeeUsage(own cluster.OwnedBucket) (bool, error) {
	b, err := c.g.bucket(c.r.Context(), own.Name)
	switch {
	case errors.Is(err, fault.NoBucket):
		return false, nil
	case err != nil:
		return false, err
	case b.ID != own.ID: // the bucket was deleted, and a new one has its name
		return false, nil
	}
	t := target{bucket: b}
	t.settings, err = c.g.settingsOf(b)
	if err != nil {
		return false, err
	}
	d, err := c.decide(&t, listKeys)
	return d.Effect == access.Allowed, err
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
