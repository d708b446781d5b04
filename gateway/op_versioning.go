package gateway

import (
	"net/http"

	"ostor/gateway/internal/listing"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// putBucketVersioning answers PutBucketVersioning. Once enabled, versioning can only be suspended.
// Other gateways see the change within bucketTTL, whereas Amazon asks users to wait fifteen
// minutes.
func (g *Gateway) putBucketVersioning(c *call) error {
	if c.header("X-Amz-Mfa") != "" {
		return notImplemented("MFA delete")
	}
	var doc s3.VersioningConfiguration
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	if doc.MFADelete == "Enabled" {
		return notImplemented("MFA delete")
	}
	state := cluster.VersioningEnabled
	switch {
	case doc.MFADelete != "" && doc.MFADelete != "Disabled",
		doc.Status != "" && doc.Status != "Enabled" && doc.Status != "Suspended":
		return s3.ErrMalformedXML
	case doc.Status == "":
		return s3.ErrIllegalVersioningConfiguration
	case doc.Status == "Suspended":
		state = cluster.VersioningSuspended
	}
	err := g.updateBucket(c, func(b *cluster.Bucket) error {
		if state != cluster.VersioningEnabled && attr(b.Attrs, cluster.AttrLock) != nil {
			return s3.ErrInvalidBucketState.With(
				"An Object Lock configuration is present on this bucket, so the versioning state cannot be changed.")
		}
		conf, err := g.replicationOf(c.r.Context(), b)
		if err != nil {
			return err
		}
		if state != cluster.VersioningEnabled && conf != nil && len(conf.Rules) > 0 {
			return s3.ErrInvalidBucketState.With(
				"A replication configuration is present on this bucket, so the versioning state cannot be changed.")
		}
		b.Versioning = state
		return nil
	})
	if err != nil {
		return err
	}
	return c.replyEmpty(http.StatusOK)
}

// listObjectVersions answers ListObjectVersions with versions and delete markers, ordered by key
// and then from new to old.
//
// If a page ends with a null version, NextVersionIdMarker has the internal id of that version, and
// not "null". So the listing continues at the right position even if the version is replaced in
// between. A client may still send "null" as the marker.
func (g *Gateway) listObjectVersions(c *call) error {
	q := c.query
	r := cluster.ListVersionsRequest{
		Bucket: c.bkt.ID, Prefix: q.get("prefix"), Delimiter: q.get("delimiter"), KeyMarker: q.get("key-marker"),
	}
	head := s3.VersionsHead{
		Bucket: c.bucket, Prefix: r.Prefix, Delimiter: r.Delimiter, KeyMarker: r.KeyMarker,
		VersionMarker: q.get("version-id-marker"),
	}
	var err error
	head.URLEncode, err = q.encodingURL()
	if err != nil {
		return err
	}
	// MaxItems is both the default and the upper limit.
	head.MaxKeys, err = q.count("max-keys", listing.MaxItems, listing.MaxItems)
	if err != nil {
		return err
	}
	if v := c.header("X-Amz-Optional-Object-Attributes"); v != "" && v != "RestoreStatus" {
		return badArgument("x-amz-optional-object-attributes", v, "The only optional attribute is RestoreStatus.")
	}
	if q.has("version-id-marker") {
		r.VersionMarker, err = g.versionMarker(c, r.KeyMarker, head.VersionMarker)
		if err != nil {
			return err
		}
	}

	// Account for the memory of the page, fetch it, and say where the next one begins.
	if err := c.keepPage(head.MaxKeys); err != nil {
		return err
	}
	var page listing.Page
	r.Limit = head.MaxKeys
	if r.Limit > 0 {
		page, err = listing.Versions(c.r.Context(), g.topology, r)
		if err != nil {
			return err
		}
	}
	head.Truncated = page.More
	if page.More {
		head.NextKeyMarker = page.Last
		if !page.LastVersion.IsZero() {
			head.NextVersionMarker = page.LastVersion.String()
		}
	}
	details, err := c.detailsOfPage(page.Entries)
	if err != nil {
		return err
	}

	// Write the reply.
	return c.replyXML(func(x *s3.XML) {
		head.Begin(x)
		var owner s3.Owner
		var ownerID cluster.UserID
		for i, e := range page.Entries {
			// Most versions have the same owner, so describe an owner only when it changes.
			if id := c.ownerOf(e.Owner, e.Begun()); owner.ID == "" || ownerID != id {
				ownerID = id
				owner = c.shownUser(id)
			}
			v := s3.ListedVersion{
				ListedObject: s3.ListedObject{
					Key: e.Key, Modified: e.Modified, ETag: e.ETag, Size: e.Size,
					StorageClass: storageClass(e.StorageClass), Details: details.at(i), Owner: &owner,
				},
				VersionID: versionID(e), Latest: e.Latest, DeleteMarker: e.DeleteMarker,
			}
			if e.Checksum.Algorithm != cluster.ChecksumNone {
				v.Checksum = algorithmName(e.Checksum.Algorithm)
				v.ChecksumType = checksumType(e.Checksum)
			}
			x.Version(&v, head.URLEncode)
		}
		for _, p := range page.Prefixes {
			x.CommonPrefix(p, head.URLEncode)
		}
		x.Close("ListVersionsResult")
	})
}

// versionMarker parses version-id-marker, and returns the position after which the page begins. If
// the marker names a null or imported version that is gone, its position is unknown. Then the page
// begins with the newest version of the key, and repeats some versions.
func (g *Gateway) versionMarker(c *call, key, marker string) (cluster.VersionID, error) {
	switch {
	case key == "":
		return cluster.VersionID{}, badArgument(
			"version-id-marker", marker, "A version-id marker cannot be specified without a key marker.")
	case marker == "":
		return cluster.VersionID{}, badArgument("version-id-marker", marker, "A version-id marker cannot be empty.")
	}

	// An ordinary version id of ostor is itself a position in the listing, even if its version is
	// gone.
	id, err := cluster.ParseVersionID(marker)
	if err == nil && !id.IsZero() && id.Generation <= cluster.MaxVersionGeneration {
		return id, nil
	}

	// The position of the null version, or of an id from another store, must be looked up.
	r := cluster.LookupRequest{Bucket: c.bkt.ID, Key: key}
	if parseVersion(marker, &r) != nil {
		return cluster.VersionID{}, badArgument("version-id-marker", marker, "Invalid version id specified")
	}
	if err := s3.CheckKey(key); err != nil {
		return cluster.VersionID{}, err
	}
	ns, err := g.topology.KeysFor(c.bkt.ID, key)
	if err != nil {
		return cluster.VersionID{}, err
	}
	e, err := ns.Lookup(c.r.Context(), r)
	if fault.KindOf(err) == fault.NotFound {
		return cluster.NoVersion, nil // this position comes before all versions of the key
	}
	return e.Version, err
}
