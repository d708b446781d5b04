package objserver

import (
	"context"
	"slices"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
)

// findNames asks one name server after the other for the names of the objects whose backups may
// have the damaged bytes (c.shares), except for the deleted ones. It returns errNamesUnreachable if
// a name is missing, and some name server did not answer.
func (c *copies) findNames(ctx context.Context) (failure error) {
	if c.s.opts.Names == nil {
		return nil
	}
	servers, err := c.s.opts.Names()
	if err != nil {
		return errNamesUnreachable
	}
	unnamed := map[cluster.ObjectID]*share{}
	for _, s := range c.shares {
		if !s.deleted {
			unnamed[s.ID] = s
		}
	}
	for _, ns := range servers {
		var ids []cluster.ObjectID
		for id := range unnamed {
			ids = append(ids, id)
		}
		if len(ids) == 0 {
			break
		}
		referrers, err := ns.FindLinks(ctx, c.s.opts.ID, ids)
		if err != nil {
			failure = errNamesUnreachable
		}
		for _, h := range referrers {
			if s := unnamed[h.Object]; s != nil {
				s.Names = append(s.Names, NameOf(ctx, ns, h))
				delete(unnamed, h.Object)
			}
		}
	}
	// A name server that did not answer is no failure if the others have supplied all names.
	if len(unnamed) == 0 {
		return nil
	}
	return failure
}

// NameOf returns the full name for a referrer, with details such as version and ETag from its name
// server. It leaves out the details that it cannot find.
func NameOf(ctx context.Context, ns cluster.Keys, h cluster.Referrer) cluster.ObjectName {
	name := cluster.ObjectName{LinkHolder: h}
	// fillFrom reports whether an entry or one of its parts links to the object. If so, it fills in
	// name.
	fillFrom := func(e *cluster.Entry, parts []cluster.Part) bool {
		for link, content := range cluster.Contents(e, parts) {
			if link.Object == h.Object {
				name.Version = e.Version
				name.Null = e.Null
				name.ETag = e.ETag
				name.Content = content
				name.Modified = e.Modified
				name.Encrypted = e.Encrypted
				return true
			}
		}
		return false
	}
	// First try the version that the referrer names.
	first, parts := versionWith(ctx, ns, h, h.Version)
	if fillFrom(first, parts) {
		return name
	}

	// The referrer of a part does not say which version or upload has the part, so search all
	// uploads and versions of the key.
	lister, canList := ns.(cluster.NameServer)
	if h.Part > 0 && canList && !inUploads(ctx, lister, h, fillFrom) {
		inVersions(ctx, lister, h, first.Version, fillFrom)
	}
	return name
}

// versionWith looks up version v of a referrer's key. For a multipart object, it also returns the
// page of parts that should contain the referrer's part. It ignores errors.
func versionWith(ctx context.Context, ns cluster.Keys, h cluster.Referrer, v cluster.VersionID) (
	_ *cluster.Entry, parts []cluster.Part) {
	e, err := ns.Lookup(ctx, cluster.LookupRequest{Bucket: h.Bucket, Key: h.Key, Version: v})
	// Page through the parts until a page reaches the number of the referrer's part.
	for offset := int64(0); err == nil && e.PartCount > 0 && offset < e.Size; {
		const defaultLimit = 0
		parts, err = ns.Parts(ctx, h.Bucket, h.Key, e.Table, offset, defaultLimit)
		if len(parts) == 0 || parts[len(parts)-1].Number >= h.Part {
			break
		}
		offset = parts[len(parts)-1].Offset + parts[len(parts)-1].Size
	}
	return &e, parts
}

// maxOfKey is how many uploads, and how many versions, of one key are searched for a part.
const maxOfKey = 1000

// inUploads reports whether isIn is true for one of the unfinished uploads of a referrer's key.
func inUploads(ctx context.Context, ns cluster.NameServer, h cluster.Referrer,
	isIn func(*cluster.Entry, []cluster.Part) bool) bool {
	// Errors are ignored here and below. An upload that cannot be read counts as not matching.
	page, _ := ns.ListUploads(ctx, cluster.ListUploadsRequest{Bucket: h.Bucket, Prefix: h.Key, Limit: maxOfKey})
	return slices.ContainsFunc(page.Uploads, func(listed cluster.Upload) bool {
		if listed.Key != h.Key {
			return false
		}
		u, err := ns.GetUpload(ctx, h.Bucket, h.Key, listed.ID)
		if err != nil {
			return false
		}
		const limit = 1 // list only the referrer's part, the first one after h.Part-1
		parts, _, _ := ns.ListParts(ctx, h.Bucket, h.Key, u.ID, h.Part-1, limit)
		return isIn(&cluster.Entry{Modified: u.Initiated, Encrypted: u.Template.Encrypted}, parts)
	})
}

// inVersions reports whether isIn is true for one of the versions of a referrer's key, other than
// except.
func inVersions(ctx context.Context, ns cluster.NameServer, h cluster.Referrer, except cluster.VersionID,
	isIn func(*cluster.Entry, []cluster.Part) bool) bool {
	// If the listing fails, the page is empty, and the result is false.
	page, _ := ns.ListVersions(ctx, cluster.ListVersionsRequest{Bucket: h.Bucket, Prefix: h.Key, Limit: maxOfKey})
	return slices.ContainsFunc(page.Entries, func(e cluster.Entry) bool {
		return e.Key == h.Key && !e.DeleteMarker && e.Version != except && isIn(versionWith(ctx, ns, h, e.Version))
	})
}

// names returns the names of the damaged object and of its clones. The log shows only the first
// name, so names for which a version or upload was found come first. The other names are typically
// those of the parts of a deleted object, which remain until the garbage is collected.
func (c *copies) names() []cluster.ObjectName {
	var found, others []cluster.ObjectName
	for _, s := range c.shares {
		for _, name := range s.Names {
			if name.Modified.IsZero() { // no version or upload was found for this name
				others = append(others, name)
			} else {
				found = append(found, name)
			}
		}
	}
	return append(found, others...)
}

// bucketsTime is the timeout for looking up the names of buckets. The lookup walks all buckets, and
// there can be millions.
const bucketsTime = 2 * time.Second

// nameBuckets fills in the bucket names in the Names of repairs, which have only bucket ids so far.
// It leaves out those that it does not find within bucketsTime.
func (r *repairer) nameBuckets(ctx context.Context, repairs []*Repair) {
	wanted := map[cluster.BucketID][]*cluster.ObjectName{}
	for _, repair := range repairs {
		for i := range repair.Names {
			n := &repair.Names[i]
			wanted[n.Bucket] = append(wanted[n.Bucket], n)
		}
	}
	if len(wanted) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(discovery.WithoutRetries(ctx), bucketsTime)
	defer cancel()
	servers, _ := r.s.opts.Names() // ignore an error, because this call has just succeeded in findNames
	for _, ns := range servers {
		// List all buckets of this name server, until all wanted ids are found. After an error, go
		// on with the next server.
		walk := cluster.WalkBucketsOf([]cluster.BucketLister{ns}, cluster.ListBucketsRequest{}, cluster.AllBuckets)
		for b, err := range walk.All(ctx) {
			if err != nil {
				break
			}
			for _, n := range wanted[b.ID] {
				n.BucketName = b.Name
			}
			delete(wanted, b.ID)
			if len(wanted) == 0 {
				return
			}
		}
	}
}
