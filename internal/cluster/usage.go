package cluster

import (
	"context"
	"slices"
	"sync"
	"time"

	"ostor/internal/fault"

	"golang.org/x/sync/errgroup"
)

// ClassUsage says what a bucket uses in one storage class.
type ClassUsage struct {
	Objects, Bytes        int64 // the number and size of current versions, without delete markers
	OldVersions, OldBytes int64 // noncurrent versions
	DeleteMarkers         int64 // both current and noncurrent delete markers
	Uploads, UploadBytes  int64 // running multipart uploads, and the bytes of their parts
}

// TotalBytes returns the bytes of all versions and parts.
func (u *ClassUsage) TotalBytes() int64 { return u.Bytes + u.OldBytes + u.UploadBytes }

// Add adds the figures of o to u.
func (u *ClassUsage) Add(o *ClassUsage) {
	u.Objects += o.Objects
	u.Bytes += o.Bytes
	u.OldVersions += o.OldVersions
	u.OldBytes += o.OldBytes
	u.DeleteMarkers += o.DeleteMarkers
	u.Uploads += o.Uploads
	u.UploadBytes += o.UploadBytes
}

// Usage says what a bucket uses.
type Usage struct {
	Classes [MaxStorageClass + 1]ClassUsage
	// Hour is the last whole hour, counted from 1970 UTC. ByteHours is the average number of bytes
	// during that hour. PeakBytes is the largest number of bytes during that hour, or in rare cases
	// more: it is the sum of the peaks of all name servers, which may have been at different times.
	Hour                 int64
	ByteHours, PeakBytes int64
	Closing              Closing // the usage at the end of the hour UsageRequest.EndOf; zero without EndOf
}

// Closing says what a bucket had at the end of an hour.
type Closing struct {
	Bytes, Objects int64 // counted like ClassUsage.TotalBytes and ClassUsage.Objects
	// Changed is the hour, counted from 1970 UTC, since whose end Bytes and Objects have had these
	// values.
	Changed int64
}

// AtMost estimates the figures at the end of an hour from the later figures in c. peak is the
// largest number of bytes during that hour, which the estimate must not exceed.
func (c Closing) AtMost(peak int64) Closing {
	// A bucket that had no bytes in that hour is taken to have had no objects either.
	if peak == 0 && c.Bytes > 0 {
		c.Objects = 0
	}
	c.Bytes = min(c.Bytes, peak)
	return c
}

// Total returns what is used in all storage classes.
func (u *Usage) Total() (t ClassUsage) {
	for i := range u.Classes {
		t.Add(&u.Classes[i])
	}
	return t
}

// Add adds o to u. o is what another bucket uses, or what the same bucket uses on another name
// server.
func (u *Usage) Add(o *Usage) {
	for i := range u.Classes {
		u.Classes[i].Add(&o.Classes[i])
	}
	u.Hour = max(u.Hour, o.Hour)
	u.ByteHours += o.ByteHours
	u.PeakBytes += o.PeakBytes
	u.Closing.Bytes += o.Closing.Bytes
	u.Closing.Objects += o.Closing.Objects
	u.Closing.Changed = max(u.Closing.Changed, o.Closing.Changed)
}

// MaxUsageBuckets is the largest number of buckets in a UsageRequest.
const MaxUsageBuckets = 1000

// UsageRequest is the request of NameServer.Usage.
type UsageRequest struct {
	Buckets []BucketID
	Slots   *SlotSet // the slots that the caller expects the server to have; see [Share]
	// Counted asks a server that is still counting its names to answer with what it has counted so
	// far.
	Counted bool
	// EndOf is an hour, counted from 1970 UTC. It asks for the usage at the end of that hour, in
	// Usage.Closing. A server knows the ends of the last two hours. For earlier hours it answers
	// with what the buckets have now.
	EndOf int64
}

// ReadUsage returns what each of the buckets uses in the whole volume.
func ReadUsage(ctx context.Context, t Topology, buckets []BucketID) ([]Usage, error) {
	return readUsage(ctx, t, UsageRequest{Buckets: buckets})
}

// ReadClosingUsage is ReadUsage with what the buckets had at the end of an hour.
func ReadClosingUsage(ctx context.Context, t Topology, buckets []BucketID, hour int64) ([]Usage, error) {
	return readUsage(ctx, t, UsageRequest{Buckets: buckets, EndOf: hour})
}

// ReadLeastUsage returns a lower bound of the result of ReadUsage. It leaves out the name servers
// that do not answer, and the names that a server has not counted yet.
func ReadLeastUsage(ctx context.Context, t Topology, buckets []BucketID) ([]Usage, error) {
	return readUsage(ctx, t, UsageRequest{Buckets: buckets, Counted: true})
}

// readUsage returns what each of r.Buckets uses in the whole volume. It asks for the buckets in
// batches, and repeats a batch if slots have moved meanwhile.
func readUsage(ctx context.Context, t Topology, r UsageRequest) ([]Usage, error) {
	var all []Usage
	for page := range slices.Chunk(r.Buckets, MaxUsageBuckets) {
		for attempt := 0; ; attempt++ {
			found, err := askUsage(ctx, t, page, r.Counted, r.EndOf)
			if err == nil {
				all = append(all, found...)
				break
			}
			if !t.RetryMoved(ctx, attempt, err) {
				return nil, err
			}
		}
	}
	return all, nil
}

// leastTimeout is how long the functions that need only a lower bound of the usage wait for each
// answer.
const leastTimeout = time.Second

// askUsage asks each name server once for all its buckets, and adds up the answers. If lowerBound
// is true, it skips servers that fail, and accepts incomplete counts. endOf is as in UsageRequest.
func askUsage(ctx context.Context, t Topology, buckets []BucketID, lowerBound bool, endOf int64) ([]Usage, error) {
	type question struct {
		UsageRequest
		at []int // for each bucket of the request, its index in buckets
	}
	type server struct {
		NameServer
		divided bool // the server has only some slots of the buckets
	}

	// Collect the buckets and slots for each server.
	ask := map[server]*question{}
	for i, id := range buckets {
		// A share is a name server with the slots of the bucket that it has. Slots is nil if the
		// server has the whole bucket.
		shares, err := t.Shares(id)
		if err != nil {
			return nil, err
		}
		for _, s := range shares {
			to := server{s.NameServer, s.Slots != nil}
			q := ask[to]
			if q == nil {
				q = &question{EndOf: endOf}
				ask[to] = q
			}
			q.Buckets = append(q.Buckets, id)
			q.at = append(q.at, i)
			if s.Slots != nil {
				if q.Slots == nil {
					q.Slots = new(SlotSet)
				}
				q.Slots.AddAll(s.Slots)
			}
		}
	}

	// Ask all servers at the same time.
	all := make([]Usage, len(buckets))
	var mu sync.Mutex
	var work errgroup.Group
	for s, q := range ask {
		work.Go(func() error {
			ctx := ctx
			// q.Counted lets a server that is still counting its names answer with its count so
			// far.
			q.Counted = lowerBound
			if lowerBound {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, leastTimeout)
				defer cancel()
			}
			found, err := s.Usage(ctx, q.UsageRequest)
			if err == nil && len(found) != len(q.at) {
				err = fault.New(fault.Unavailable, "a name server sent the usage of %d buckets, want %d", len(found),
					len(q.at))
			}
			// For a lower bound, skip a server that fails. But never skip fault.Elsewhere: slots
			// have moved, and the caller will ask again.
			if err != nil && lowerBound && fault.KindOf(err) != fault.Elsewhere {
				return nil
			}
			mu.Lock()
			defer mu.Unlock()
			for i := range found {
				all[q.at[i]].Add(&found[i])
			}
			return err
		})
	}
	return all, work.Wait()
}

// ReadUserUsage returns the sum of what the buckets of a user use, and the number of these buckets.
func ReadUserUsage(ctx context.Context, t Topology, user UserID) (total Usage, buckets int64, err error) {
	return readUserUsage(ctx, t, user, false /* lowerBound */)
}

// ReadLeastUserUsage returns a lower bound of the total of ReadUserUsage, as ReadLeastUsage does
// for ReadUsage.
func ReadLeastUserUsage(ctx context.Context, t Topology, user UserID) (total Usage, err error) {
	total, _, err = readUserUsage(ctx, t, user, true /* lowerBound */)
	return total, err
}

// readUserUsage lists the buckets of a user on all name servers, and adds up their usage. If
// lowerBound is true, it skips servers that fail, and accepts incomplete counts.
func readUserUsage(ctx context.Context, t Topology, user UserID, lowerBound bool) (
	total Usage, buckets int64, err error) {
	servers, err := t.RecordServers()
	if err != nil {
		return total, 0, err
	}

	// The variable ids collects buckets, until add() reads their usage and adds it to total.
	var ids []BucketID
	add := func() error {
		used, err := readUsage(ctx, t, UsageRequest{Buckets: ids, Counted: lowerBound})
		for i := range used {
			total.Add(&used[i])
		}
		buckets += int64(len(ids))
		ids = ids[:0]
		return err
	}
	for _, ns := range servers {
		r := ListBucketsRequest{Owner: user, Limit: MaxUsageBuckets}
		for more := true; more; {
			page, err := listBuckets(ctx, ns, r, lowerBound)
			if err != nil && lowerBound {
				break
			}
			if err != nil {
				return total, 0, err
			}
			for _, b := range page.Buckets {
				ids = append(ids, b.ID)
				r.After = b.Name
			}
			if len(ids) >= MaxUsageBuckets {
				if err := add(); err != nil {
					return total, 0, err
				}
			}
			more = page.More && len(page.Buckets) > 0
		}
	}
	err = add() // adds the last buckets, so it must run before total and buckets are read
	return total, buckets, err
}

// listBuckets returns a page of the buckets of r.Owner on one name server. If lowerBound is true,
// it waits at most leastTimeout.
func listBuckets(ctx context.Context, ns NameServer, r ListBucketsRequest, lowerBound bool) (OwnedPage, error) {
	if lowerBound {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, leastTimeout)
		defer cancel()
	}
	return ns.ListOwned(ctx, r)
}
