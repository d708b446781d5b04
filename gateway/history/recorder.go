package history

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/gateway/access"
	"ostor/gateway/internal/census"
	"ostor/gateway/internal/leader"
	"ostor/gateway/traffic"
	"ostor/internal/base/pause"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// Options of New.
type Options struct {
	Topology cluster.Topology
	Traffic  traffic.Periods
	Name     string // the name of this gateway; only for display
	// Buckets returns an iterator over all buckets, which returns nil at the end. If Buckets is
	// nil, the buckets of Topology are used.
	Buckets func() (next func(context.Context) (*cluster.Bucket, error), err error)
	// Space returns the free and the whole size of the storage.
	Space func() (free, size uint64, err error)
	// If the volume has at most Small buckets, every hourly pass reads all of them. 0 means 1000,
	// which is as many buckets as fit into one call.
	Small  int64
	Clock  func() time.Time // nil = time.Now
	Logger *slog.Logger
}

const (
	interval    = 5 * time.Minute  // how often a gateway checks whether a pass is due
	outageRetry = 10 * time.Second // the pause after a round that has met an outage
	// settleTime is how long after the end of an hour all gateways have stored that hour's traffic.
	settleTime  = 2 * time.Minute
	atOnce      = 16           // how many calls to name servers run at the same time
	firstHours  = 7 * 24       // how many hours the first pass of a volume looks back
	maxLateness = 4 * interval // a pass that is later than this does not record the size of the storage
)

// A census has the total usage of a volume, and its largest buckets and accounts. Every full pass
// computes a census, but stores it only if the volume has more than censusFrom times Options.Small
// buckets. If no census is stored, the management API adds up the usage of all buckets for each
// request for the usage summary.
const censusFrom = 10

// Recorder writes the histories. [Recorder.Start] starts its job, and Close waits for it.
type Recorder struct {
	o        Options
	read     Reader
	election *leader.Election[state] // chooses the gateway that records
	jobs     worker.Group
	recorded atomic.Int64 // how many buckets were recorded

	mu  sync.Mutex
	sum *sums // the totals that the running pass has found for each user and for the volume
}

// New returns a Recorder.
func New(o Options) *Recorder {
	if o.Clock == nil {
		o.Clock = time.Now
	}
	if o.Small == 0 {
		o.Small = cluster.MaxUsageBuckets
	}
	if o.Buckets == nil {
		o.Buckets = func() (func(context.Context) (*cluster.Bucket, error), error) {
			walk, err := cluster.WalkBuckets(o.Topology, cluster.ListBucketsRequest{}, cluster.AllBuckets)
			if err != nil {
				return nil, err
			}
			return walk.Next, nil
		}
	}
	return &Recorder{o: o, read: Reader{o.Topology},
		election: &leader.Election[state]{Topology: o.Topology, Record: stateName, Clock: o.Clock}}
}

// Start starts the background job that records the histories.
func (r *Recorder) Start() {
	r.jobs.Start(context.Background(), worker.Job{Name: "usage-history", First: interval, Run: r.round,
		Log: r.o.Logger, Warning: "cannot record the history of usage yet, will retry",
		Report: func() worker.Report { return worker.Count(r.recorded.Load(), "buckets") }})
}

// round calls Record, and returns the pause before the next round. The pause is short after an
// outage, because the job counts as failing until a round succeeds.
func (r *Recorder) round(ctx context.Context) (time.Duration, error) {
	err := r.Record(ctx)
	if errors.Is(err, fault.Unavailable) || errors.Is(err, context.DeadlineExceeded) {
		return outageRetry, err
	}
	return interval, err
}

// Close stops the job of the Recorder, and waits for that job to end. Another gateway then
// continues to record.
func (r *Recorder) Close() { r.jobs.Stop() }

// Jobs describes the background job.
func (r *Recorder) Jobs() []worker.Status { return r.jobs.Status() }

// sums are what a pass has found for users and for the volume.
type sums struct {
	first, last int64 // the first and the last hour that the pass records
	full        bool  // the pass reads all buckets
	// users has, for each owner, the total size and traffic of the buckets that the pass has read.
	users  map[cluster.UserID]*userSum
	total  *userSum       // the size and traffic of all users together
	census census.Counter // finds the total usage and the largest consumers
}

// userSum is what a pass has found for the buckets of one user, or of the whole volume.
type userSum struct {
	size    size           // the size at the end of the last hour that the pass records
	growth  map[int64]size // by how much the size has changed in each hour
	traffic hourly
}

func newUserSum() *userSum { return &userSum{growth: map[int64]size{}, traffic: hourly{}} }

// of returns the sum of a user, and creates it if needed. The pass records every user who has a
// sum.
func (s *sums) of(id cluster.UserID) *userSum {
	if s.users[id] == nil {
		s.users[id] = newUserSum()
	}
	return s.users[id]
}

// add adds the size of a bucket to the sum of its owner, the user with this id, and to that of the
// volume.
func (s *sums) add(id cluster.UserID, bucket size) {
	for _, u := range []*userSum{s.of(id), s.total} {
		u.size = u.size.plus(bucket)
	}
}

// grow notes that a user and the volume have grown in an hour.
func (s *sums) grow(id cluster.UserID, hour int64, by size) {
	for _, u := range []*userSum{s.of(id), s.total} {
		u.growth[hour] = u.growth[hour].plus(by)
	}
}

// bucketTraffic is the traffic for one bucket name. Several buckets may have had that name, one
// after the other.
type bucketTraffic struct {
	// byCreation has the traffic of each bucket, by its creation time in Unix seconds. This traffic
	// is already added to the buckets' owners.
	byCreation map[int64]hourly
	// unowned is the traffic that gateways of release 0.5.0 have counted. Their records name no
	// owner.
	unowned hourly
}

// of returns the traffic of b, the bucket that has the name at present. It includes the unowned
// traffic.
func (t bucketTraffic) of(b *cluster.Bucket) hourly {
	sum := hourly{}
	sum.addAll(t.unowned)
	sum.addAll(t.byCreation[b.Created.Unix()])
	return sum
}

// lastHour returns the last hour with traffic, or 0.
func (t bucketTraffic) lastHour() (last int64) {
	for _, hours := range append(slices.Collect(maps.Values(t.byCreation)), t.unowned) {
		for hour := range hours {
			last = max(last, hour)
		}
	}
	return last
}

// addAll adds the traffic in o to t, hour by hour.
func (t hourly) addAll(o hourly) {
	for hour, n := range o {
		sum := t[hour]
		sum.Add(n)
		t[hour] = sum
	}
}

// Record records the last hour that has ended. It does nothing if that hour is recorded already, or
// if another gateway is recording it.
func (r *Recorder) Record(ctx context.Context) error {
	// s is the stored state of the current or last pass, which is the recording of one hour.
	// "unchanged" is the time for which this gateway has seen the same state.
	s, unchanged, found, err := r.election.Read(ctx)
	if err != nil {
		return err
	}

	// hour is the last one that has ended at least settleTime ago, counted from 1970.
	hour := r.o.Clock().Add(-settleTime).Unix()/3600 - 1
	if s.Done && s.Hour >= hour {
		return nil
	}
	// An unfinished pass whose state has changed recently still runs on another gateway.
	if found && !s.Done && unchanged < 2*interval {
		return nil
	}

	// Read all buckets in three cases: if the volume has at most Options.Small buckets, in the
	// first pass of a day, and after an unfinished pass. An unfinished pass may have recorded
	// buckets, but not yet the totals of their owners. s.Day is the day of the last pass over all
	// buckets.
	full := !s.Done || s.Buckets <= r.o.Small || s.Day != hour/24

	// Writing the state claims the pass for this gateway.
	s.Hour = hour
	s.Done = false
	s.Gateway = r.o.Name
	err = r.election.Write(ctx, &s)
	if err == nil {
		err = r.pass(ctx, &s, full)
	}
	return leader.IgnoreLost(err)
}

// pass records the hours after s.Counted, up to s.Hour. A full pass reads all buckets, and any
// other pass only those with traffic.
func (r *Recorder) pass(ctx context.Context, s *state, full bool) error {
	// r.sum collects the totals of this pass, for each user and for the volume. s.Counted is the
	// last hour that is recorded already.
	r.sum = &sums{first: min(s.Counted+1, s.Hour), last: s.Hour, full: full, users: map[cluster.UserID]*userSum{},
		total: newUserSum()}
	if s.Counted == 0 { // this is the first pass of the volume
		r.sum.first = s.Hour - firstHours
	}
	// The map "used" has the traffic of each bucket. r.buckets removes from it the buckets that it
	// has recorded.
	used, err := r.readTraffic(max(s.Counted+1, r.sum.first), s.Hour)
	if err != nil {
		return err
	}

	// A full pass records every bucket, and searches for deleted buckets that still have a history.
	// The first full pass of a day also removes the records of accounts that were deleted long ago.
	if full {
		next, err := r.o.Buckets()
		if err != nil {
			return err
		}
		if err := r.buckets(ctx, s, next, used); err != nil {
			return err
		}
		// Hours are counted from 1970, so Hour/24 is the number of the day.
		if s.Day != s.Hour/24 {
			if err := r.forgetAccounts(ctx, s.Hour); err != nil {
				return err
			}
		}
		s.Census = r.sum.census.Result(r.o.Clock(), census.Top)
		s.Day = s.Hour / 24
		s.Buckets = s.Census.Total.Buckets
		// Store the census (the total usage, and the largest buckets and accounts) only if the
		// volume has many buckets. Without a stored census, the management API computes these
		// figures for each request.
		if s.Buckets <= censusFrom*r.o.Small {
			s.Census = nil
		}
		if err := r.findDeleted(ctx, s, used); err != nil {
			return err
		}
	}

	// Record the buckets that remain in the map "used". After a full pass, these are mostly deleted
	// buckets. Then record the totals of the users and the volume (r.users), and the space of the
	// storage (r.totals).
	err = r.buckets(ctx, s, r.usedBuckets(used), used)
	if err == nil {
		err = r.users(ctx, s)
	}
	if err == nil {
		err = r.totals(ctx, s)
	}
	if err != nil {
		return err
	}
	s.Done = true
	s.Counted = s.Hour
	return r.election.Write(ctx, s)
}

// readTraffic returns the traffic of each bucket name in the hours from "first" to "last". It also
// adds that traffic to the sums of the buckets' owners. Traffic without a bucket is added to the
// sum of the user who sent the request.
func (r *Recorder) readTraffic(first, last int64) (map[string]bucketTraffic, error) {
	used := map[string]bucketTraffic{}
	err := r.o.Traffic.Each(time.Unix(first*3600, 0), time.Unix((last+1)*3600, 0), func(p *traffic.Period) {
		// A period counts for the hour of its last second.
		hour := (p.Start.Add(p.Length).Unix() - 1) / 3600
		for _, i := range p.Items {
			one := hourly{hour: {i.Get + i.Put + i.List + i.Delete + i.Other, i.In, i.Out}}
			r.sum.total.traffic.addAll(one)
			if i.Bucket == "" {
				r.sum.of(i.User).traffic.addAll(one)
				continue
			}
			bucket, known := used[i.Bucket]
			if !known {
				bucket = bucketTraffic{byCreation: map[int64]hourly{}, unowned: hourly{}}
				used[i.Bucket] = bucket
			}
			if i.Owner == 0 {
				bucket.unowned.addAll(one)
				continue
			}
			r.sum.of(i.Owner).traffic.addAll(one)
			if bucket.byCreation[i.Created] == nil {
				bucket.byCreation[i.Created] = hourly{}
			}
			bucket.byCreation[i.Created].addAll(one)
		}
	})
	return used, err
}

// usedBuckets returns an iterator over the buckets that are named in the map "used". The iterator
// returns nil at the end. For a deleted bucket it returns a record with only the name.
func (r *Recorder) usedBuckets(used map[string]bucketTraffic) func(context.Context) (*cluster.Bucket, error) {
	names := slices.Sorted(maps.Keys(used))
	return func(ctx context.Context) (*cluster.Bucket, error) {
		if len(names) == 0 {
			return nil, nil
		}
		name := names[0]
		names = names[1:]
		return r.find(ctx, name)
	}
}

// find returns the record of a bucket. If the bucket does not exist, the record has only the name,
// and the id 0.
func (r *Recorder) find(ctx context.Context, name string) (*cluster.Bucket, error) {
	ns, err := r.o.Topology.NameServerOfBucket(name)
	if err != nil {
		return nil, err
	}
	b, err := ns.GetBucket(ctx, name)
	if fault.KindOf(err) == fault.NoBucket {
		return &cluster.Bucket{Name: name}, nil
	}
	return &b, err
}

// buckets records the buckets that the iterator "next" returns, and removes them from the map
// "used". It reads the buckets in pages. Between two pages it pauses for as long as a page took, so
// that the pass hardly slows down the requests of clients.
func (r *Recorder) buckets(ctx context.Context, s *state, next func(context.Context) (*cluster.Bucket, error),
	used map[string]bucketTraffic) error {
	for more := true; more; {
		begin := time.Now()
		page, ids, err := census.NextPage(ctx, next)
		if err != nil {
			return err
		}
		more = len(page) == cluster.MaxUsageBuckets
		sizes, err := cluster.ReadClosingUsage(ctx, r.o.Topology, ids, s.Hour)
		if err != nil {
			return err
		}
		work, each := errgroup.WithContext(ctx)
		work.SetLimit(atOnce)
		for i, b := range page {
			traffic := used[b.Name]
			delete(used, b.Name)
			work.Go(func() error { return r.bucket(each, b, &sizes[i], traffic) })
		}
		if err := errors.Join(work.Wait(), r.heartbeat(ctx, s)); err != nil {
			return err
		}
		r.recorded.Add(int64(len(page)))
		if more {
			if err := pause.For(ctx, time.Since(begin)); err != nil {
				return err
			}
		}
	}
	return nil
}

// bucket records the usage and traffic of a bucket in its series. It also adds them to r.sum, the
// totals of this pass for each user and for the volume. b has the id 0 if the bucket is deleted.
func (r *Recorder) bucket(ctx context.Context, b *cluster.Bucket, used *cluster.Usage, traffic bucketTraffic) error {
	last := r.sum.last
	end := size{used.Closing.Bytes, used.Closing.Objects} // the size at the end of the last hour
	// Of the hours that the pass records, "grown" is the one in which the bucket got the size
	// "end".
	grown := min(max(used.Closing.Changed, r.sum.first), last)
	// The owner is the one at the end of the last hour. Hours are counted from 1970.
	owner := ownerAt(b, time.Unix((last+1)*3600, 0))

	// Update the bucket's own series.
	// old is the bucket's state before this pass, as the series of its owner has counted it.
	var old Series
	var replaced bool // the series belonged to another bucket, or had another owner
	err := r.change(ctx, bucketSeries(b.Name), func(s *Series) bool {
		old = Series{Bucket: s.Bucket, Owner: s.Owner, Points: []Point{s.last()}}
		// Reset the series of a deleted bucket, whose name another bucket may have now.
		if s.Bucket != b.ID {
			*s = Series{}
		}
		s.Bucket = b.ID
		s.Owner = owner
		growth := map[int64]size{grown: end.minus(s.last().size())}
		changed := b.ID != 0 && s.recordHours(last, end, growth, traffic.of(b))
		replaced = old.Bucket != 0 && (old.Bucket != b.ID || old.Owner != owner)
		return changed || replaced
	})
	if err != nil {
		return err
	}

	// In r.sum, record the bucket's old size as a loss of its old owner, and its new size as a
	// growth of its present owner. Also give the owner traffic.unowned, the traffic whose records
	// name no owner, because gateways of release 0.5.0 wrote them.
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case b.ID == 0: // take the hour of the last request, which is usually the deletion
		grown = cmp.Or(traffic.lastHour(), last)
	case replaced: // it is not known when the bucket was replaced, so take the last hour
		grown = last
	}
	r.sum.grow(old.Owner, grown, size{}.minus(old.last().size()))
	if b.ID == 0 {
		r.sum.of(old.Owner).traffic.addAll(traffic.unowned)
		return nil
	}
	r.sum.of(owner).traffic.addAll(traffic.unowned)
	r.sum.grow(owner, grown, end)
	r.sum.add(owner, end)
	r.sum.census.Add(b, new(used.Total()))
	return nil
}

// ownerAt returns who owned a bucket at the recent time t, according to its list of former owners.
func ownerAt(b *cluster.Bucket, t time.Time) cluster.UserID {
	if cluster.GetAttribute(b.Attrs, cluster.AttrOwners) == nil {
		return b.Owner
	}
	settings, err := access.ParseSettings(b)
	if err != nil { // damaged settings are reported by the requests to the bucket
		return b.Owner
	}
	for _, former := range settings.FormerOwners { // the earliest comes first
		// The stored end of an ownership includes OwnerMargin, so subtract the margin to get the
		// time of the transfer.
		if former.Until.Add(-access.OwnerMargin).After(t) {
			return former.User
		}
	}
	return b.Owner
}

// findDeleted finds the deleted buckets that have a history but no traffic, and adds them to the
// map "used", so that the pass removes their history. The series of buckets are spread over
// subdirectories, and each day findDeleted searches only the next one of these.
func (r *Recorder) findDeleted(ctx context.Context, s *state, used map[string]bucketTraffic) error {
	dir := fmt.Sprintf("%s%02x/", bucketsDir, s.Day%directories)
	return r.each(ctx, dir, func(record string, _ *Series) error {
		name := strings.TrimPrefix(record, dir)
		b, err := r.find(ctx, name)
		// A bucket with the id 0 does not exist any more.
		if _, known := used[name]; err == nil && b.ID == 0 && !known {
			used[name] = bucketTraffic{}
		}
		return err
	})
}

// users adds the hour s.Hour to the series of each user in r.sum, which has the sizes and the
// traffic that this pass has added up from the buckets. It then does the same for the volume.
func (r *Recorder) users(ctx context.Context, s *state) error {
	// A user whose buckets are all gone is missing from r.sum. So after a pass that has read all
	// buckets, look at the stored series of all users. The name of a series ends with the user's
	// id.
	if r.sum.full {
		err := r.each(ctx, usersDir, func(name string, had *Series) error {
			id, err := cluster.ParseID(name[strings.LastIndexByte(name, '/')+1:])
			if err != nil {
				return err
			}
			last := had.last()
			switch {
			case last.Bytes != 0 || last.Objects != 0:
				// Give the user an empty total in this pass, so that the recorded size drops to 0.
				r.sum.of(cluster.UserID(id))
			case last.Hour < s.Hour-keptFor:
				// The user has had no bytes and no objects for the time keptFor. Empty the series,
				// which removes its record.
				return r.change(ctx, subject(name), func(s *Series) bool {
					*s = Series{}
					return true
				})
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	work, each := errgroup.WithContext(ctx)
	work.SetLimit(atOnce)
	for id, u := range r.sum.users {
		if id == 0 { // anonymous requests have no history
			continue
		}
		work.Go(func() error { return r.add(each, userSeries(id), s.Hour, u) })
	}
	if err := work.Wait(); err != nil {
		return err
	}
	return r.add(ctx, volumeSeries, s.Hour, r.sum.total)
}

// add records the sum of a user or of the volume in its series.
func (r *Recorder) add(ctx context.Context, to subject, hour int64, u *userSum) error {
	return r.change(ctx, to, func(s *Series) bool {
		// Only a full pass knows the whole size. Any other pass adds the growth that it has found
		// to the last recorded size.
		end := u.size
		if !r.sum.full {
			end = s.last().size()
			for _, g := range u.growth {
				end = end.plus(g)
			}
		}
		return s.recordHours(hour, end, u.growth, u.traffic)
	})
}

// totals records the used and the total space of the storage for the hour s.Hour. The space can be
// measured only for the present moment, and not for the end of that hour. So totals records nothing
// if the pass runs more than maxLateness after that hour, or if the volume may have been created
// after that hour.
func (r *Recorder) totals(ctx context.Context, s *state) error {
	hour := s.Hour
	// The volume may be new if no pass has ended before, and this pass has found neither data nor
	// traffic. The value size{} means no bytes and no objects.
	isNew := s.Counted == 0 && r.sum.total.size == size{} && len(r.sum.total.traffic) == 0
	if isNew || r.o.Clock().Sub(time.Unix((hour+1)*3600, 0)) > maxLateness {
		return nil
	}
	// From here on, "size" is the total space of the storage in bytes, and not the type size.
	free, size, err := r.o.Space()
	if err != nil || size == 0 {
		return err
	}
	return r.change(ctx, spaceSeries, func(s *Series) bool {
		// In this callback, s is the series of the storage's space, and not the state of the pass.
		// The series keeps the used space in the field Bytes, and the total space in the field
		// Objects.
		return s.record(hour, int64(size-min(free, size)), int64(size), nil)
	})
}

// change reads the series of a subject, lets f change it, and writes it back. f returns false if it
// has changed nothing. change removes the record if the series has become empty.
func (r *Recorder) change(ctx context.Context, of subject, f func(s *Series) bool) error {
	s, epoch, err := r.read.series(ctx, of)
	if errors.Is(err, fault.Corrupt) {
		r.o.Logger.Error("the history of a bucket or user is damaged, and begins again", "record", string(of),
			logkey.Error, err)
		s = Series{}
		err = nil
	}
	if err != nil || !f(&s) {
		return err
	}
	c := cluster.RecordChange{Name: string(of), Expect: epoch}
	if len(s.Points) > 0 {
		c.Value = s.encode()
	}
	ns, err := r.o.Topology.NameServerOfRecord(c.Name)
	if err != nil {
		return err
	}
	return ns.ApplyRecords(ctx, []cluster.RecordChange{c})
}

// each calls f for all series below a directory, on all name servers. A damaged series is passed as
// an empty one.
func (r *Recorder) each(ctx context.Context, dir string, f func(name string, s *Series) error) error {
	servers, err := r.o.Topology.RecordServers()
	if err != nil {
		return err
	}
	for _, ns := range servers {
		for after, more := "", true; more; {
			var page []cluster.Record
			const pageSize = 100
			page, more, err = ns.ListRecords(ctx, dir, after, pageSize)
			if err != nil {
				return err
			}
			for i := range page {
				s, err := decode(page[i].Value)
				if err != nil && !errors.Is(err, fault.Corrupt) {
					return err
				}
				if err := f(page[i].Name, &s); err != nil {
					return err
				}
				after = page[i].Name
			}
			more = more && len(page) > 0
		}
	}
	return nil
}

// heartbeat rewrites the state from time to time, so that no other gateway takes over the pass.
func (r *Recorder) heartbeat(ctx context.Context, s *state) error {
	return r.election.Keep(ctx, s, interval/2)
}
