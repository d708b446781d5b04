package migrate

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/gateway/s3"
	"ostor/internal/cli/progress"
	"ostor/internal/fault"
	"ostor/internal/s3client"
	"ostor/internal/text/escape"
)

// Migration says what to copy. Only From and To are needed.
type Migration struct {
	From, To *Store
	Buckets  []string // the buckets to copy; empty means all buckets
	// Workers is how many keys, and how many parts of large objects, are copied at the same time. 0
	// means 16.
	Workers int
	// CompareOnly changes nothing at the target.
	CompareOnly bool
	// ReadBack also reads all copied bytes when it verifies the copy.
	ReadBack bool
	// AnyETag also copies objects whose ETag looks like an MD5, but does not match their bytes.
	AnyETag bool
	// ACLs also copies ACLs with grants to everybody. It costs one more request for each version.
	ACLs bool
	// NoKMS says that the target has no KMS. Buckets that ask for SSE-KMS then get SSE-S3.
	NoKMS bool
	// State is the path of a file that records how far an earlier run came. If it is "", each run
	// begins with the first key.
	State string
	// Bar shows the progress. It may be nil.
	Bar *progress.Bar
	// Found is called, while Run works, for everything that the copy does not have. It may be nil.
	Found func(Finding)
	// Check is gateway.CheckConfiguration. With it, a dry run names the configurations that ostor
	// refuses. And if ostor refuses one lifecycle rule from a drive, only that rule is left out,
	// and not all rules. It may be nil.
	Check func(bucket, name string, doc []byte) error

	mu       sync.Mutex // serialises the calls of Found, and the callbacks of a Following
	findings atomic.Int64
	counts   counts
	busy     keyLocks                 // locks the keys that workers are copying
	failedAt func(bucket, key string) // is called for each key that is not copied; may be nil

	importing      *Import // nil except in Import
	findLeftBehind bool    // listings of a drive report what is LeftBehind

	preparing sync.Mutex // held while a bucket is prepared
	checked   bool       // checkImports has found that the target accepts imports
	prepared  sync.Map   // names of the buckets that Migration.prepare has created at the target
	versioned sync.Map   // names of buckets at the source that have, or had, versioning
	listings  sync.Map   // the last bucketListing of each bucket at the source
	reported  sync.Map   // the findings that findOnce has reported
}

// Report says what a migration did, and what the comparison at its end found.
type Report struct {
	Buckets  int   `json:"buckets"`
	Keys     int64 `json:"keys"`
	Versions int64 `json:"versions"` // the number of versions, including delete markers
	Bytes    int64 `json:"bytes"`
	Copied   int64 `json:"copied"` // versions copied in this run
	Deleted  int64 `json:"deleted"`
	Failed   int64 `json:"failed"`
	// Newer counts the keys that clients have written at the target. The migration does not
	// overwrite them.
	Newer    int64 `json:"newer"`
	Findings int64 `json:"findings"`
	// Different counts the versions that the target lacks, or has with another size, time or ETag.
	Different int64 `json:"different"`
}

type counts struct {
	keys, versions, bytes, copied, deleted, failed, newer, different atomic.Int64

	passed atomic.Int64 // bytes that were copied, or that the target had already
}

// advance adds bytes to the progress of the migration.
func (m *Migration) advance(bytes int64) {
	m.counts.passed.Add(bytes)
	m.Bar.Add(bytes)
}

// report returns the counts so far. buckets is the number of buckets in the migration.
func (m *Migration) report(buckets int) Report {
	c := &m.counts
	return Report{Buckets: buckets, Keys: c.keys.Load(), Versions: c.versions.Load(), Bytes: c.bytes.Load(),
		Copied: c.copied.Load(), Deleted: c.deleted.Load(), Failed: c.failed.Load(), Newer: c.newer.Load(),
		Findings: m.findings.Load(), Different: c.different.Load()}
}

// find counts a finding, and passes it to m.Found.
func (m *Migration) find(f Finding) {
	m.findings.Add(1)
	if m.Found != nil {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.Found(f)
	}
}

// findOnce reports a finding only the first time, although each pass finds it again. It returns
// whether f is new.
func (m *Migration) findOnce(f Finding) bool {
	_, known := m.reported.LoadOrStore(f, true)
	if !known {
		m.find(f)
	}
	return !known
}

// names fills in the defaults of m, and returns the buckets to copy.
func (m *Migration) names(ctx context.Context) ([]string, error) {
	if m.Bar == nil {
		m.Bar = &progress.Bar{}
	}
	if m.Workers == 0 {
		m.Workers = 16
	}
	return m.BucketNames(ctx)
}

// DryRun counts what there is to copy, and finds what will not fit. It changes nothing.
func (m *Migration) DryRun(ctx context.Context) (Report, error) {
	buckets, err := m.names(ctx)
	if err != nil {
		return Report{}, err
	}
	if err := m.findExisting(ctx, buckets); err != nil {
		return Report{}, err
	}
	if m.From.drive != nil {
		return m.dryRunDrive(ctx, buckets)
	}
	for _, b := range buckets {
		// The argument true says that this is a dry run.
		if err := m.examine(ctx, b, true); err != nil {
			return Report{}, err
		}
		if err := s3.CheckExistingBucketName(b); err != nil {
			m.find(Finding{Bucket: b, What: "bucket", Reason: err.Error()})
		}
		err := m.each(ctx, b, "", func(k *listedKey) {
			if err := s3.CheckKey(k.name); err != nil {
				m.find(Finding{Bucket: b, Key: k.name, What: "key", Reason: err.Error()})
			}
			m.count(k)
		})
		if err != nil {
			return Report{}, err
		}
	}
	return m.report(len(buckets)), nil
}

// count adds a key of the source, with its versions and bytes, to the totals of the report.
func (m *Migration) count(k *listedKey) {
	m.counts.keys.Add(1)
	m.counts.versions.Add(int64(len(k.versions)))
	m.counts.bytes.Add(k.bytes())
}

// bytes returns the total size of the key's versions.
func (k *listedKey) bytes() (n int64) {
	for i := range k.versions {
		n += k.versions[i].Size
	}
	return n
}

// each calls fn for each key of a bucket at the source, beginning behind the key "after", or with
// the first key if that is "".
func (m *Migration) each(ctx context.Context, bucket, after string, fn func(*listedKey)) error {
	l, err := m.listSource(ctx, bucket, after, copyPage)
	if err != nil {
		return err
	}
	defer l.close()
	for {
		k, err := l.key(ctx)
		if err != nil || k == nil {
			return err
		}
		fn(k)
	}
}

// Run copies the buckets, and then compares both stores. The report says what is different.
func (m *Migration) Run(ctx context.Context) (Report, error) {
	buckets, err := m.names(ctx)
	if err != nil {
		return Report{}, err
	}
	if m.CompareOnly {
		m.Bar.Title("comparing")
		err := m.compareAll(ctx, buckets)
		return m.report(len(buckets)), err
	}
	state, err := m.copyFirst(ctx, buckets)
	if err != nil {
		return m.report(len(buckets)), err
	}
	m.Bar.Title("verifying")
	if err := m.compareAll(ctx, buckets); err != nil {
		return m.report(len(buckets)), err
	}
	return m.report(len(buckets)), state.remove()
}

// copyFirst copies what earlier runs have not copied, and the configurations of the buckets.
func (m *Migration) copyFirst(ctx context.Context, buckets []string) (*state, error) {
	state, err := m.copyObjects(ctx, buckets)
	if err != nil {
		return nil, err
	}
	return state, m.configureAll(ctx, buckets)
}

// between returns both endpoints, which identify this migration in the state file.
func (m *Migration) between() string { return m.From.String() + " " + m.To.String() }

// copyObjects makes the first pass, from where the state file says that an earlier run stopped.
func (m *Migration) copyObjects(ctx context.Context, buckets []string) (*state, error) {
	state, err := openState(m.State, m.between())
	if err != nil {
		return nil, err
	}
	// Abort the uploads that a killed run has left behind.
	for _, u := range state.Uploads {
		if err := m.To.abortOwn(ctx, u); err != nil && codeOf(err) != s3.ErrNoSuchBucket.Code {
			return nil, err
		}
	}
	state.Uploads = nil
	if err := m.copyAll(ctx, buckets, state, firstPass); err != nil {
		return nil, errors.Join(err, state.save())
	}
	return state, nil
}

// configureAll copies the configurations of the buckets, and reports those that need the user's
// attention.
func (m *Migration) configureAll(ctx context.Context, buckets []string) error {
	for _, b := range buckets {
		// The argument false says that this is no dry run.
		if err := errors.Join(m.configure(ctx, b), m.examine(ctx, b, false)); err != nil {
			return err
		}
	}
	return nil
}

// passKind says what a pass over all keys is for.
type passKind int

const (
	firstPass passKind = iota // copies what the target lacks
	laterPass                 // like firstPass, and also removes imported versions that the source lacks
	lastPass                  // like laterPass, and also decides whether the target has everything
)

// copyAll makes one pass over the buckets that state does not show as done, and copies what the
// target lacks.
func (m *Migration) copyAll(ctx context.Context, buckets []string, state *state, kind passKind) error {
	// Estimate the total for the progress bar in the background, until the copy ends.
	counting, stop := context.WithCancel(ctx)
	var counter sync.WaitGroup
	defer counter.Wait()
	defer stop()
	if m.Bar.Shown() && kind == firstPass {
		counter.Go(func() { m.estimate(counting, buckets, state) })
	}
	c := m.copier(state)
	for _, b := range buckets {
		if state.isDone(b) {
			continue
		}
		if m.importing == nil { // Import has prepared all buckets already
			if err := m.prepare(ctx, b); err != nil {
				return fmt.Errorf("prepare bucket %s: %w", escape.Line(b), err)
			}
		}
		if err := m.copyBucket(ctx, c, b, state, kind); err != nil {
			return fmt.Errorf("copy bucket %s: %w", escape.Line(b), err)
		}
	}
	return nil
}

// copier returns a copier with the options of m, which records its running uploads in state.
func (m *Migration) copier(state *state) *copier {
	// parts is how many parts may be copied at once.
	parts := m.Workers
	if m.importing != nil {
		parts = maxStreams
	}
	return &copier{from: m.From, to: m.To, parts: make(chan struct{}, parts), copied: m.advance, note: m.find,
		acls: m.ACLs, anyETag: m.AnyETag, noKMS: m.NoKMS, uploads: state}
}

// estimate adds up the bytes to copy, so that the progress bar can show the remaining time.
func (m *Migration) estimate(ctx context.Context, buckets []string, state *state) {
	var total int64
	for _, b := range buckets {
		if state.isDone(b) {
			continue
		}
		last := time.Now()
		err := m.each(ctx, b, state.after(b), func(k *listedKey) {
			total += k.bytes()
			if time.Since(last) > time.Second {
				// Show the sum so far as a lower bound. Only the total after the loop is final.
				m.Bar.SetTotal(total, false)
				last = time.Now()
			}
		})
		// Give up the estimate. Either the copy has ended, or it will report the same error.
		if err != nil {
			return
		}
	}
	m.Bar.SetTotal(total, true)
}

// copyBucket lists a bucket at both stores, and hands each key to one of m.Workers workers.
func (m *Migration) copyBucket(ctx context.Context, c *copier, bucket string, state *state, kind passKind) error {
	workers, ctx := errgroup.WithContext(ctx)
	jobs := make(chan job, m.Workers)
	for range m.Workers {
		workers.Go(func() error {
			for j := range jobs {
				unlock, err := m.busy.lock(ctx, bucket, j.name())
				if err != nil {
					return err
				}
				deletions := kind != firstPass
				failed := m.copyKey(ctx, c, bucket, &j, deletions)
				unlock()
				if err := ctx.Err(); err != nil {
					return err
				}
				if err := j.done(failed); err != nil {
					return err
				}
			}
			return nil
		})
	}

	// Feed the workers. They finish keys in any order, so a window tracks up to which key all are
	// done, for the state file.
	order := state.begin(bucket)
	err := m.pairs(ctx, bucket, state.after(bucket), kind, func(p pair) error {
		j := job{pair: p, done: func(bool) error { return nil }}
		if p.from != nil {
			m.count(p.from)
			j.done = order.add(p.from.name)
		}
		select {
		case jobs <- j:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})

	close(jobs)
	// Prefer a worker's error to the listing's, because a worker's error also cancels the listing.
	if werr := workers.Wait(); werr != nil {
		return werr
	}
	if err != nil {
		return err
	}
	return order.end()
}

// job is a key that a worker compares and copies.
type job struct {
	pair
	done func(failed bool) error // records in the state that the worker has finished the key
}

// copyKey copies the versions of a key that the target lacks, from old to new, and reports whether
// one failed. After a failure it leaves out the newer versions, unless the source is a drive and
// the failed version can never be copied. With deletions, it first deletes the imported versions
// that the source does not have.
func (m *Migration) copyKey(ctx context.Context, c *copier, bucket string, j *job, deletions bool) (failed bool) {
	defer m.importing.admit(j.from)() // in an import, large keys take turns
	if deletions && j.to != nil {
		for i := range j.to.versions {
			if err := m.deleteCopy(ctx, bucket, j, &j.to.versions[i]); err != nil {
				m.fail(bucket, j.to.name, &j.to.versions[i], err)
				return true
			}
		}
	}
	// j.from is the key at the source, and j.to the key at the target. A key that only the target
	// has needs no copy.
	if j.from == nil {
		return false
	}
	if !m.checkName(bucket, j.from) {
		return true
	}

	// After the loop, "present" is the number of bytes that the target has already. These count as
	// progress too.
	present := j.from.bytes()
	for o := range missing(bucket, j.pair) {
		present -= o.Size
		err := c.copy(ctx, o)
		// No comparison follows a pass with deletions, so check here that the version is really
		// gone.
		if deletions && errors.Is(err, errGone) {
			err = m.checkGone(ctx, o)
		}
		switch {
		case err == nil:
			m.counts.copied.Add(1)
		case ctx.Err() != nil:
			return true
		case errors.Is(err, errGone): // a version that the source has deleted needs no copy
		case codeOf(err) == s3.ErrVersionExists.Code && o.ID == nullID && m.importing == nil:
			m.counts.newer.Add(1) // a client has written the key at the target
		default:
			m.fail(bucket, o.key, &o.version, err)
			failed = true
			// o.stored is nil unless the source is a drive. Only with a drive may the newer
			// versions still be copied after a failure.
			if o.stored == nil || !m.continuesAfter(ctx, c, j.from, o, err) {
				return true
			}
		}
	}
	m.advance(present)
	// Remove the key from the drive only if all its versions are copied. move reports whether that
	// has failed.
	return failed || m.move(ctx, bucket, j.from)
}

// checkGone lists the key of a version that the source did not send. It returns errGone if the
// version is gone from the listing too, and otherwise another error.
func (m *Migration) checkGone(ctx context.Context, o *object) error {
	k, err := m.lookupSource(ctx, o.bucket, o.key)
	switch {
	case ignoreGone(err) != nil:
		return err
	case k != nil && slices.ContainsFunc(k.versions, o.same):
		return fault.New(fault.Corrupt, "%s lists it, but does not send it: check the object there", m.From)
	}
	return errGone
}

// fail counts and reports a version that could not be copied, or deleted at the target.
func (m *Migration) fail(bucket, key string, v *version, err error) {
	m.counts.failed.Add(1)
	if m.failedAt != nil {
		m.failedAt(bucket, key)
	}
	m.find(Finding{Bucket: bucket, Key: key, Version: v.ID, What: NotCopied, Reason: err.Error()})
}

// missing yields the versions of a key that the target lacks, from old to new.
func missing(bucket string, p pair) func(yield func(*object) bool) {
	return func(yield func(*object) bool) {
		// order is the latest time so far. It keeps the versions in order even if their times go
		// back.
		var order time.Time
		present := func(v *version) bool { return p.to != nil && slices.ContainsFunc(p.to.versions, v.same) }
		// With many versions, an index by id avoids a quadratic search.
		if p.to != nil && len(p.to.versions) > 100 {
			ids := make(map[string]int, len(p.to.versions))
			for i := range p.to.versions {
				ids[p.to.versions[i].ID] = i
			}
			present = func(v *version) bool {
				i, ok := ids[v.ID]
				return ok && v.same(p.to.versions[i])
			}
		}
		for _, v := range slices.Backward(p.from.versions) {
			if v.Modified.After(order) {
				order = v.Modified
			}
			if present(&v) {
				continue
			}
			if !yield(&object{bucket: bucket, key: p.from.name, version: v, order: order,
				single: len(p.from.versions) == 1}) {
				return
			}
		}
	}
}

// deleteCopy deletes the version v at the target, unless the source still has it. The target
// refuses to delete a version that a client has written there.
func (m *Migration) deleteCopy(ctx context.Context, bucket string, j *job, v *version) error {
	if j.from != nil && slices.ContainsFunc(j.from.versions, func(w version) bool { return w.ID == v.ID }) {
		return nil
	}
	// The key has no other version if the source lacks the key, and the target has only this
	// version.
	o := object{bucket: bucket, key: j.to.name, version: *v, order: v.Modified,
		single: j.from == nil && len(j.to.versions) == 1}
	// Ask the source for the version before deleting its copy. The source's listing can lack a
	// version that exists: the listing may have another order, may show only current objects, or
	// may have been read before the version was written.
	_, _, err := m.From.send(ctx, request{method: http.MethodHead, bucket: bucket, key: o.key, query: o.query()}, nil,
		nil)
	// A Refusal is an error reply of the source. Only the status 404 shows that the version is
	// gone.
	switch e, refused := errors.AsType[*s3client.Refusal](err); {
	case !refused:
		return err // nil if the source has the version
	case e.Status == http.StatusMethodNotAllowed, e.DeleteMarker && v.Marker: // a delete marker that exists
		return nil
	case s3client.IsForbidden(err) && j.from != nil && j.from.versions[0].Current:
		return nil // the source's access key may not see old versions
	case e.Status != http.StatusNotFound:
		return err
	}

	// The source says that the version does not exist, so delete its copy.
	h := o.identity()
	h.Set("X-Amz-Bypass-Governance-Retention", "true")
	q := o.query()
	q.Set("versionId", v.ID)
	_, _, err = m.To.send(ctx, request{method: http.MethodDelete, bucket: bucket, key: o.key, query: q, header: h},
		nil, nil)
	if err == nil {
		m.counts.deleted.Add(1)
	}
	return err
}

// compareAll reports every version that the target lacks, or has with another size, time or ETag.
func (m *Migration) compareAll(ctx context.Context, buckets []string) error {
	c := &copier{from: m.From, to: m.To, copied: func(int64) {}, note: m.find}

	// The report counts what this comparison sees, not what the copy has seen before.
	m.counts.keys.Store(0)
	m.counts.versions.Store(0)
	m.counts.bytes.Store(0)
	m.counts.newer.Store(0)
	// If the source is a drive, also report what the copy cannot take along, such as some settings
	// of buckets. The deferred function turns these reports off again.
	if err := m.beginLeftBehind(ctx, buckets); err != nil {
		return err
	}
	defer func() { m.findLeftBehind = false }()
	for _, b := range buckets {
		workers, ctx := errgroup.WithContext(ctx)
		workers.SetLimit(m.Workers)
		err := m.pairs(ctx, b, "", lastPass, func(p pair) error {
			if p.from == nil {
				return nil
			}
			m.count(p.from)
			for o := range missing(b, p) {
				// A null version that a client has overwritten at the target is only counted. It is
				// no difference.
				if hasNewer(p, o) {
					m.counts.newer.Add(1)
					continue
				}
				m.differs(o, "the target does not have it, or has it with another size, time or ETag")
			}
			if !inOrder(p) {
				m.differs(&object{bucket: b, key: p.from.name}, "the versions have another order")
			}

			// With ReadBack, also read the bytes of each version that the target has.
			for i := 0; m.ReadBack && i < len(p.from.versions); i++ {
				if p.to == nil || !slices.ContainsFunc(p.to.versions, p.from.versions[i].same) {
					continue // the loop above has reported or counted this version
				}
				workers.Go(func() error {
					o := &object{bucket: b, key: p.from.name, version: p.from.versions[i],
						single: len(p.from.versions) == 1}
					if err := c.verify(ctx, o); err != nil && ctx.Err() == nil {
						m.differs(o, err.Error())
					}
					return ctx.Err()
				})
			}
			return nil
		})
		if err := errors.Join(workers.Wait(), err); err != nil {
			return fmt.Errorf("verify bucket %s: %w", escape.Line(b), err)
		}
	}
	return nil
}

// hasNewer reports whether o is a null version that a client has since overwritten at the target.
func hasNewer(p pair, o *object) bool {
	return o.ID == nullID && p.to != nil && slices.ContainsFunc(p.to.versions, func(w version) bool {
		return w.ID == nullID && w.Modified.After(o.Modified)
	})
}

// differs counts and reports a version that the target does not have as the source has it.
func (m *Migration) differs(o *object, why string) {
	m.counts.different.Add(1)
	m.find(Finding{Bucket: o.bucket, Key: o.key, Version: o.ID, What: "different", Reason: why})
}

// inOrder reports whether the versions that both stores have are in the same order.
func inOrder(p pair) bool {
	if p.to == nil {
		return true
	}
	at := 0 // the index in p.to.versions of the last common version that was found
	for i := range p.from.versions {
		n := slices.IndexFunc(p.to.versions, func(w version) bool { return w.ID == p.from.versions[i].ID })
		if n < 0 {
			continue
		}
		if n < at {
			return false
		}
		at = n
	}
	return true
}
