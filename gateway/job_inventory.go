package gateway

import (
	"context"
	"net/http"
	"slices"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/listing"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/inventory"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/fault"
)

// This file connects package inventory with the gateway.

// inventorySource reads buckets for package inventory, and writes the inventories.
type inventorySource struct{ g *Gateway }

func (g *Gateway) newInventories() *inventory.Runner {
	s := inventorySource{g}
	return inventory.New(inventory.Options{
		Topology: g.topology, Name: g.ids.host, Configurations: bucketconf.Inventories,
		Lister: s, Writer: s, Day: g.settings.lifecycleDay, Clock: g.clock, Logger: g.log,
	})
}

// checkInventory refuses an inventory that this cluster can never write. As at Amazon, the
// destination bucket, its policy and the KMS key need not exist yet.
func (g *Gateway) checkInventory(c *inventory.Configuration) error {
	if !*c.Enabled {
		return nil
	}
	to := &c.Destination
	// Accept the id of an account only in the spelling that replies use.
	id, err := cluster.ParseID(to.Account)
	isAccountID := err == nil && cluster.UserID(id).String() == to.Account
	if to.Account != "" && !isAccountID {
		return badArgument("AccountId", to.Account, "An account has an id of 16 hex digits. Give the id of the "+
			"owner of the destination bucket, or leave out AccountId.")
	}
	if e := to.Encryption; e != nil && e.KMS != nil {
		return g.keys.CheckKMSKey("KeyId", e.KMS.KeyID)
	}
	return nil
}

// Objects implements [inventory.Lister]. It returns the page that follows the entry "after", or the
// first page if that is nil. If "all" is set, the page includes old versions and delete markers.
func (s inventorySource) Objects(
	ctx context.Context, bucket cluster.BucketID, prefix string, after *cluster.Entry, all bool,
) ([]*cluster.Entry, error) {
	var key string
	var version cluster.VersionID
	if after != nil {
		key = after.Key
		version = after.Version
	}
	if all {
		page, err := listing.Versions(ctx, s.g.topology, cluster.ListVersionsRequest{Bucket: bucket, Prefix: prefix,
			KeyMarker: key, VersionMarker: version, Limit: listing.MaxItems})
		return page.Entries, err
	}
	r := cluster.ListRequest{Bucket: bucket, Prefix: prefix, After: key, Limit: listing.MaxItems}
	page, err := listing.Objects(ctx, s.g.topology, r, listing.Endless)
	return page.Entries, err
}

// Expires implements [inventory.Lister]. It returns when a lifecycle rule will remove the current
// object e, or the zero time for never.
func (s inventorySource) Expires(ctx context.Context, b *cluster.Bucket, e *cluster.Entry) (time.Time, error) {
	conf, err := s.g.lifecycleOf(ctx, b)
	if conf == nil || err != nil {
		return time.Time{}, err
	}
	filtersByTags := func(r lifecycle.Rule) bool { return len(r.Conditions().Tags) > 0 }
	if slices.ContainsFunc(conf.Rules, filtersByTags) { // listed entries have no tags, so look them up
		ns, err := s.g.topology.KeysFor(b.ID, e.Key)
		if err != nil {
			return time.Time{}, err
		}
		found, err := ns.Lookup(ctx, cluster.LookupRequest{Bucket: b.ID, Key: e.Key, Version: e.Version})
		if fault.KindOf(err) == fault.NotFound { // the version was deleted since it was listed
			return time.Time{}, nil
		}
		if err != nil {
			return time.Time{}, err
		}
		e = &found
	}
	at, _ := conf.Expiration(lifecycleVersion(e), s.g.settings.lifecycleDay())
	return at, nil
}

// Put implements [inventory.Writer]. It stores a file of the inventory of source in the destination
// bucket that the configuration c names.
func (s inventorySource) Put(
	ctx context.Context, source *cluster.Bucket, c *inventory.Configuration, key, contentType string, body []byte,
) error {
	h := http.Header{"Content-Type": {contentType}, "X-Amz-Acl": {"bucket-owner-full-control"}}
	to := &c.Destination
	b, err := s.g.freshBucket(ctx, c.Target())
	switch {
	case fault.KindOf(err) == fault.NoBucket:
		return s3.ErrNoSuchBucket
	case err != nil:
		return err
	case to.Account != "" && to.Account != b.Owner.String(): // the bucket has another owner than expected
		return s3.ErrNoSuchBucket
	}
	if e := to.Encryption; e != nil && e.KMS != nil {
		h["X-Amz-Server-Side-Encryption"] = []string{"aws:kms"}
		h["X-Amz-Server-Side-Encryption-Aws-Kms-Key-Id"] = []string{e.KMS.KeyID}
	} else if e != nil {
		h["X-Amz-Server-Side-Encryption"] = []string{objectkey.MethodName(sse.Managed)}
	}
	return s.g.putAs(ctx, &service{name: access.Inventories, source: source}, c.Target(), key, h, body)
}
