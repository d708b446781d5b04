package gateway

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"ostor/gateway/admin"
	"ostor/gateway/internal/listing"
	"ostor/gateway/replication"
	"ostor/internal/cluster"
)

// This file finds the versions whose replication has failed, and lets them be copied again. There
// is no index of them: a search lists the bucket, one page for each request.

// failedCopies implements [admin.Options.FailedCopies]. It searches one page of the bucket's
// versions for those whose replication has failed, and for pending ones if q asks for them.
func (g *Gateway) failedCopies(ctx context.Context, b *cluster.Bucket, q *admin.CopyQuery) (
	p admin.FailedCopyPage, err error) {
	r := cluster.ListVersionsRequest{Bucket: b.ID, Prefix: q.Prefix, Limit: listing.MaxItems}
	if q.After != "" {
		r.KeyMarker, r.VersionMarker, err = listing.ParseCursor(q.After)
		if err != nil {
			return p, err
		}
	}
	page, err := listing.Versions(ctx, g.topology, r)
	if err != nil {
		return p, err
	}
	entries := page.Entries
	if page.More && len(entries) > 0 {
		// When failed versions are queued again, their order is kept only within one page, so do
		// not split a key between pages. Leave the last key to the next page, unless it fills this
		// whole page.
		lastKey := entries[len(entries)-1].Key
		if n := slices.IndexFunc(entries, func(e *cluster.Entry) bool { return e.Key == lastKey }); n > 0 {
			entries = entries[:n]
		}
		last := entries[len(entries)-1]
		p.Next = listing.Cursor(last.Key, last.Version)
	}
	p.Searched = len(entries)
	p.Copies = []admin.FailedCopy{}
	for _, e := range entries {
		listsPending := q.Pending && cluster.CopyPending(e.Attrs)
		if cluster.CopyFailed(e.Attrs) || listsPending {
			value := attr(e.Attrs, cluster.AttrReplica)
			p.Copies = append(p.Copies, admin.FailedCopy{Key: e.Key, VersionID: versionID(e), Version: e.Version,
				Status: replication.StatusOf(value).String(), Size: e.Size, Modified: e.Modified, Current: e.Latest,
				Lacking: replication.Lacking(value)})
		}
	}
	return p, nil
}

// retryWorkers is how many keys retryCopies queues in parallel. Parallel changes share the disk
// syncs of the name servers.
const retryWorkers = 16

// retryCopies implements [admin.Options.RetryCopies]. It queues the given versions for replication
// again. Different keys are queued in parallel.
func (g *Gateway) retryCopies(ctx context.Context, b *cluster.Bucket, found []admin.FailedCopy) (
	p admin.RetryPage, err error) {
	conf, err := g.replicationOf(ctx, b)
	if err != nil {
		return p, err
	}
	if conf == nil {
		conf = new(replication.Configuration)
	}
	var mu sync.Mutex
	workers, ctx := errgroup.WithContext(ctx)
	workers.SetLimit(retryWorkers)
	for len(found) > 0 {
		// Give all versions of the next key to one worker, so that they keep their order.
		n := slices.IndexFunc(found, func(c admin.FailedCopy) bool { return c.Key != found[0].Key })
		if n < 0 {
			n = len(found)
		}
		versions := found[:n]
		found = found[n:]
		workers.Go(func() error {
			retried, noRule, err := g.retryKey(ctx, b, conf, versions)
			mu.Lock()
			defer mu.Unlock()
			p.Retried += retried
			p.NoRule += noRule
			return err
		})
	}
	err = workers.Wait()
	return p, err
}

// retryKey queues versions of one key for replication again, the oldest first. It returns how many
// it has queued, and how many no rule selects.
func (g *Gateway) retryKey(
	ctx context.Context, b *cluster.Bucket, conf *replication.Configuration, versions []admin.FailedCopy,
) (retried, noRule int, err error) {
	for _, v := range slices.Backward(versions) {
		switch result, err := g.replicateEntry(ctx, b, conf, v.Key, v.Version); {
		case err != nil:
			return retried, noRule, err
		case result == copyQueued:
			retried++
		case result == copyUnwanted:
			noRule++
		}
	}
	// Wake the replication job only if it runs in this process. A short-lived command would exit
	// while the versions are being copied.
	if retried > 0 && g.jobs.replication.reader.Started() {
		g.jobs.replication.reader.Add(b.ID, versions[0].Key)
	}
	return retried, noRule, nil
}
