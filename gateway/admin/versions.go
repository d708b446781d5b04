package admin

import (
	"context"
	"errors"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"golang.org/x/sync/errgroup"

	"ostor/gateway/internal/listing"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// This file lets an operator empty a bucket without breaking its object lock. There is no index of
// the protected versions, so each request works on one page of the bucket.

// LockPage says which of up to 1000 versions object lock protects.
type LockPage struct {
	Searched int `json:"searched" doc:"Versions and delete markers in this page."`
	Locks
	Next string `json:"next,omitempty" doc:"If there are more: the value of after for the next page."`
}

// Locks counts protected versions. A version can have both a retention and a legal hold.
type Locks struct {
	Protected  int64     `json:"protected" doc:"Versions with a retention that has not ended, or a legal hold."`
	Governance int64     `json:"governance"`
	Compliance int64     `json:"compliance"`
	LegalHolds int64     `json:"legalHolds"`
	Until      time.Time `json:"until,omitzero" doc:"When the last retention ends."`
	FirstKey   string    `json:"firstKey,omitempty" doc:"The key of the first protected version."`
}

// Add adds the counts of a later page to l.
func (l *Locks) Add(o *Locks) {
	if l.Protected == 0 {
		l.FirstKey = o.FirstKey
	}
	l.Protected += o.Protected
	l.Governance += o.Governance
	l.Compliance += o.Compliance
	l.LegalHolds += o.LegalHolds
	if o.Until.After(l.Until) {
		l.Until = o.Until
	}
}

// DeletedPage is the result of deleting a page of versions.
type DeletedPage struct {
	Deleted   int64  `json:"deleted" doc:"Versions and delete markers."`
	Protected int64  `json:"protected" doc:"Versions that stay, because object lock protects them."`
	Next      string `json:"next,omitempty" doc:"If there are more: the value of after for the next page."`
}

// VersionsPath names a page of the versions in a bucket.
type VersionsPath struct {
	BucketPath
	After string `query:"after" doc:"The value of next in the page before."`
}

func (m *Manager) registerVersions(api huma.API) {
	operation(api, "list-locks", http.MethodGet, "/buckets/{bucket}/locks",
		"Count the versions in a page that object lock protects", http.StatusOK,
		func(ctx context.Context, in *VersionsPath) (*struct{ Body LockPage }, error) {
			page, err := m.findLocks(ctx, in)
			return &struct{ Body LockPage }{page}, err
		})
	operation(api, "delete-versions", http.MethodDelete, "/buckets/{bucket}/versions",
		"Delete a page of versions for good, except those that object lock protects", http.StatusOK,
		func(ctx context.Context, in *struct {
			VersionsPath
			Version
		}) (*struct{ Body DeletedPage }, error) {
			var page DeletedPage
			err := m.change(ctx, "delete-versions", in.Bucket, resultState(&page), func() (err error) {
				page, err = m.deleteVersions(ctx, &in.VersionsPath, in.IfMatch)
				return err
			})
			return &struct{ Body DeletedPage }{page}, err
		})
}

// findLocks counts the versions in one page of a bucket that object lock protects.
func (m *Manager) findLocks(ctx context.Context, in *VersionsPath) (page LockPage, err error) {
	b, err := m.readBucket(ctx, in.Bucket)
	if err != nil {
		return page, err
	}
	entries, next, err := m.listVersions(ctx, b.ID, in.After)
	if err != nil {
		return page, err
	}
	page = LockPage{Searched: len(entries), Next: next}
	for _, e := range entries {
		locks, err := locksOf(e, time.Now())
		if err != nil {
			return page, err
		}
		page.Add(&locks)
	}
	return page, nil
}

// locksOf returns the Locks of a single version, in which each count is 0 or 1.
func locksOf(e *cluster.Entry, now time.Time) (l Locks, _ error) {
	if value := cluster.GetAttribute(e.Attrs, cluster.AttrRetention); value != nil {
		r, err := cluster.ParseRetention(value)
		switch {
		case err != nil:
			return l, err
		case !now.Before(r.Until): // the retention has ended
		case r.Compliance:
			l = Locks{Compliance: 1, Until: r.Until}
		default:
			l = Locks{Governance: 1, Until: r.Until}
		}
	}
	if value := cluster.GetAttribute(e.Attrs, cluster.AttrLegalHold); value != nil {
		on, err := cluster.ParseLegalHold(value)
		if err != nil {
			return l, err
		}
		if on {
			l.LegalHolds = 1
		}
	}
	if l.Compliance+l.Governance+l.LegalHolds > 0 {
		l.Protected = 1
		l.FirstKey = e.Key
	}
	return l, nil
}

// deleteWorkers is how many versions are deleted concurrently, so that a name server can commit
// them with one sync.
const deleteWorkers = 32

// deleteVersions deletes a page of versions. The name server checks a version's object lock
// atomically with its removal, so a lock that is set after the listing still protects it. As with
// the deletion of a whole bucket, no event is sent and nothing is replicated.
func (m *Manager) deleteVersions(ctx context.Context, in *VersionsPath, expect string) (page DeletedPage, err error) {
	const withObjectLock = true // such a bucket is allowed, since the name server protects locked versions
	b, err := m.deletable(ctx, in.Bucket, expect, withObjectLock)
	if err != nil {
		return page, err
	}
	entries, next, err := m.listVersions(ctx, b.ID, in.After)
	if err != nil {
		return page, err
	}
	var deleted, protected atomic.Int64
	work, ctx := errgroup.WithContext(ctx)
	work.SetLimit(deleteWorkers)
	for _, e := range entries {
		work.Go(func() error {
			err := m.deleteVersion(ctx, &b, e)
			switch {
			case err == nil:
				deleted.Add(1)
			case errors.Is(err, fault.Denied): // object lock protects the version
				protected.Add(1)
			default:
				return err
			}
			return nil
		})
	}
	err = work.Wait()
	return DeletedPage{deleted.Load(), protected.Load(), next}, err
}

// deleteVersion deletes one version for good. It returns fault.Denied if object lock protects it.
func (m *Manager) deleteVersion(ctx context.Context, b *cluster.Bucket, e *cluster.Entry) error {
	ns, err := m.Topology.KeysFor(b.ID, e.Key)
	if err != nil {
		return err
	}
	_, err = ns.DeleteEntry(ctx, cluster.DeleteEntryRequest{Versioning: b.Versioning,
		LookupRequest: cluster.LookupRequest{Bucket: b.ID, Key: e.Key, Version: e.Version}})
	return err
}

// listVersions returns a page of versions, and where the next page begins. For a bucket that is
// being deleted, it returns an empty page.
func (m *Manager) listVersions(ctx context.Context, id cluster.BucketID, after string) (
	entries []*cluster.Entry, next string, err error) {
	r := cluster.ListVersionsRequest{Bucket: id, Limit: listing.MaxItems}
	if after != "" {
		r.KeyMarker, r.VersionMarker, err = listing.ParseCursor(after)
		if err != nil {
			return nil, "", err
		}
	}
	page, err := listing.Versions(ctx, m.Topology, r)
	if errors.Is(err, fault.NoBucket) {
		return nil, "", nil
	}
	if page.More {
		next = listing.Cursor(page.Last, page.LastVersion)
	}
	return page.Entries, next, err
}
