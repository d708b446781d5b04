package nameserver

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/testseed"
	"ostor/nameserver/internal/table"
)

const day = 24 * time.Hour

// oneServer is a volume with one name server.
type oneServer struct {
	cluster.Topology // nil, because the tests call none of its other methods
	ns               *Server
}

func (o *oneServer) RecordServers() ([]cluster.NameServer, error) {
	return []cluster.NameServer{o.ns}, nil
}
func (o *oneServer) NameServerOfBucket(string) (cluster.NameServer, error) {
	return o.ns, nil
}

// lifecycleFor returns what a single name server needs to apply lifecycle rules by the test's
// clock.
func lifecycleFor(s *Server, c *fake.Clock) *Lifecycle {
	return &Lifecycle{Topology: &oneServer{ns: s}, Day: func() time.Duration { return day },
		Now: func(context.Context) (time.Time, error) { return c.Now(), nil }}
}

// lifecycleSite is a name server whose bucket has lifecycle rules.
type lifecycleSite struct {
	*site
	s      *Server
	bucket cluster.Bucket
}

// newLifecycleSite opens a name server with one bucket, which has no rules yet.
func newLifecycleSite(t *testing.T, versioning cluster.Versioning) *lifecycleSite {
	l := &lifecycleSite{site: newSite(memfs.New())}
	l.reopen(t)
	var err error
	l.bucket, err = l.s.CreateBucket(t.Context(), cluster.Bucket{Name: "box", ID: 7, Owner: 5, Versioning: versioning})
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// reopen starts the next owner of the name server. Its lifecycle job does not run, so only the test
// starts passes.
func (l *lifecycleSite) reopen(t *testing.T) {
	const noCleanStop = false
	l.s = l.mustOpen(t, noCleanStop)
	l.s.opts.Lifecycle = lifecycleFor(l.s, l.clock)
}

func (l *lifecycleSite) setRules(t *testing.T, rules ...lifecycle.Rule) {
	t.Helper()
	conf := lifecycle.Configuration{Rules: rules}
	value, err := conf.Encode()
	if err != nil {
		t.Fatal(err)
	}
	l.bucket.Attrs = cluster.SetAttribute(l.bucket.Attrs, cluster.AttrLifecycle, value)
	l.bucket, err = l.s.UpdateBucket(t.Context(), l.bucket)
	if err != nil {
		t.Fatal(err)
	}
}

// put creates a version of size bytes. Unless tag is empty, the version has the tag "k" with that
// value.
func (l *lifecycleSite) put(t *testing.T, key, tag string, size int, attrs ...cluster.Attribute) cluster.Entry {
	t.Helper()
	if tag != "" {
		// This is the stored form of a single tag: the format byte 1, and then the key and the
		// value, each after its length.
		value := append([]byte{1, 1, 'k', byte(len(tag))}, tag...)
		attrs = append([]cluster.Attribute{{ID: cluster.AttrTags, Value: value}}, attrs...)
	}
	e, err := l.s.CreateEmbedded(t.Context(), cluster.CreateEntryRequest{Bucket: l.bucket.ID,
		Versioning: l.bucket.Versioning, Entry: cluster.Entry{Key: key, Size: int64(size), Modified: l.clock.Now(),
			Attrs: attrs}}, make([]byte, size))
	if err != nil {
		t.Fatal(err)
	}
	return e
}

// pass applies the lifecycle rules once to all names.
func (l *lifecycleSite) pass(t *testing.T) {
	t.Helper()
	// The pass begins at the first key of the table of heads.
	if err := l.s.lifecyclePass(t.Context(), &lifecycleState{next: []byte{table.TagHead}}); err != nil {
		t.Fatal(err)
	}
}

// list returns all versions, as clients see them.
func (l *lifecycleSite) list(t *testing.T) []cluster.Entry {
	t.Helper()
	page, err := l.s.ListVersions(t.Context(), cluster.ListVersionsRequest{Bucket: l.bucket.ID, Limit: 10000})
	if err != nil || page.More {
		t.Fatalf("%v, more: %v", err, page.More)
	}
	return page.Entries
}

func ptr[T any](v T) *T { return &v }

// rule returns r as an enabled rule whose id is prefix. Unless r has a filter, it applies to the
// keys with that prefix.
func rule(prefix string, r lifecycle.Rule) lifecycle.Rule {
	r.ID = prefix
	r.Status = "Enabled"
	if r.Filter == nil {
		r.Filter = &lifecycle.Filter{Prefix: &prefix}
	}
	return r
}

// version is a version in the model of TestLifecycleRandom.
type version struct {
	id       cluster.VersionID
	null     bool
	marker   bool
	modified time.Time
	size     int
	tag      string
	locked   bool
}

// TestLifecycleRandom applies random lifecycle rules to random versions of random ages. It compares
// the result of each pass with a simple model.
func TestLifecycleRandom(t *testing.T) {
	t.Parallel()
	r := testseed.Rand(t)
	for _, versioning := range []cluster.Versioning{
		cluster.Unversioned, cluster.VersioningEnabled, cluster.VersioningSuspended,
	} {
		t.Run(fmt.Sprint(versioning), func(t *testing.T) {
			l := newLifecycleSite(t, versioning)
			model := map[string][]version{} // newest first
			for range 60 {
				rules := randomRules(r)
				l.setRules(t, rules...)
				for range 40 {
					l.randomPut(t, r, model)
				}
				l.clock.Advance(time.Duration(r.Int64N(int64(3 * day))))
				l.pass(t)
				now := l.clock.Now()
				for key, versions := range model {
					model[key] = survivors(rules, key, versions, versioning, now)
				}
				l.compare(t, model, rules)
				if t.Failed() {
					return
				}
			}
			if l.s.Stats().Expired == 0 {
				t.Error("nothing expired")
			}
		})
	}
}

// randomRules returns one to three lifecycle rules, each with a random filter and one random kind
// of expiry.
func randomRules(r *rand.Rand) (rules []lifecycle.Rule) {
	// Rules that keep the newest noncurrent versions are not mixed with rules that expire current
	// versions. Such an expiry would add a newer noncurrent version during the pass.
	keepsNewest := r.IntN(2) == 0
	for i := range 1 + r.IntN(3) {
		f := &lifecycle.Filter{Prefix: ptr([]string{"", "a", "a/1", "b"}[r.IntN(4)])}
		if r.IntN(3) == 0 {
			f.Tags = []lifecycle.Tag{{Key: "k", Value: "old"}}
		}
		if r.IntN(3) == 0 {
			f.GreaterThan = ptr(int64(r.IntN(5)))
			f.LessThan = ptr(int64(6 + r.IntN(5)))
		}
		one := lifecycle.Rule{ID: fmt.Sprint(i), Status: "Enabled", Filter: f}
		if r.IntN(5) == 0 {
			one.Status = "Disabled"
		}
		switch {
		case r.IntN(2) == 0:
			one.NoncurrentExpiration = &lifecycle.NoncurrentExpiration{Days: ptr(1 + r.IntN(4))}
			if keepsNewest {
				one.NoncurrentExpiration.Newer = ptr(1 + r.IntN(4))
			}
		case keepsNewest:
			one.Expiration = &lifecycle.Expiration{ExpiredMarker: ptr(true)}
		default:
			one.Expiration = &lifecycle.Expiration{Days: ptr(1 + r.IntN(6))}
		}
		rules = append(rules, one)
	}
	return rules
}

// randomPut advances the clock, and adds a random version or delete marker to the server and the
// model.
func (l *lifecycleSite) randomPut(t *testing.T, r *rand.Rand, model map[string][]version) {
	t.Helper()
	l.clock.Advance(time.Duration(r.Int64N(int64(4 * time.Hour))))
	key := fmt.Sprintf("%c/%d", 'a'+r.IntN(3), r.IntN(5))
	v := version{null: l.bucket.Versioning != cluster.VersioningEnabled, modified: l.clock.Now()}
	if r.IntN(4) == 0 && l.bucket.Versioning != cluster.Unversioned {
		d, err := l.s.DeleteEntry(t.Context(), cluster.DeleteEntryRequest{Versioning: l.bucket.Versioning,
			Modified: v.modified, LookupRequest: cluster.LookupRequest{Bucket: l.bucket.ID, Key: key}})
		if err != nil {
			t.Fatal(err)
		}
		v.id = d.Version
		v.marker = true
	} else {
		// A version gets a random size and tag. One in ten of those that are not null gets a legal
		// hold.
		v.size = 1 + r.IntN(12)
		v.tag = []string{"", "old", "new"}[r.IntN(3)]
		var lock []cluster.Attribute
		v.locked = !v.null && r.IntN(10) == 0
		if v.locked {
			lock = []cluster.Attribute{{ID: cluster.AttrLegalHold, Value: cluster.EncodeLegalHold(true)}}
		}
		v.id = l.put(t, key, v.tag, v.size, lock...).Version
	}
	model[key] = addVersion(model[key], v)
}

// addVersion returns versions with v as the newest one. If v is a null version, it replaces the
// earlier null version.
func addVersion(versions []version, v version) []version {
	if v.null {
		versions = slices.DeleteFunc(slices.Clone(versions), func(o version) bool { return o.null })
	}
	return slices.Insert(slices.Clone(versions), 0, v)
}

// matchesFilter reports whether a version of key passes a filter that randomRules has made.
func matchesFilter(f *lifecycle.Filter, key string, v version) bool {
	if !strings.HasPrefix(key, *f.Prefix) {
		return false
	}
	if f.Tags != nil && v.tag != f.Tags[0].Value {
		return false
	}
	if f.GreaterThan == nil {
		return true
	}
	return int64(v.size) > *f.GreaterThan && int64(v.size) < *f.LessThan
}

// survivors is the model of a lifecycle pass. It returns the versions that a key has afterwards,
// newest first.
func survivors(rules []lifecycle.Rule, key string, versions []version, versioning cluster.Versioning,
	now time.Time) (left []version) {
	// applies reports whether an enabled rule matches v, and has an action that is due. action says
	// whether a rule has the action, and after how many days. The days count from since, and are
	// rounded up to midnight.
	applies := func(v version, since time.Time, action func(lifecycle.Rule) (days int, ok bool)) bool {
		return slices.ContainsFunc(rules, func(r lifecycle.Rule) bool {
			days, ok := action(r)
			if !ok || r.Status != "Enabled" {
				return false
			}
			// Adding a day less one nanosecond before the truncation rounds up.
			midnight := since.Add(time.Duration(days) * day).Add(day - 1).Truncate(day)
			return matchesFilter(r.Filter, key, v) && !now.Before(midnight)
		})
	}
	expires := func(r lifecycle.Rule) (int, bool) {
		if r.Expiration == nil || r.Expiration.Days == nil {
			return 0, false
		}
		return *r.Expiration.Days, true
	}

	// First decide on the noncurrent versions, which are all but versions[0], and collect those
	// that stay in the result "left". A noncurrent version ages from the time at which the next
	// newer version was made.
	for i, v := range versions {
		if i == 0 {
			continue
		}
		old := applies(v, versions[i-1].modified, func(r lifecycle.Rule) (int, bool) {
			e := r.NoncurrentExpiration
			if e == nil {
				return 0, false
			}
			if e.Newer != nil && len(left) < *e.Newer {
				return 0, false // v is among the newest versions, which the rule keeps
			}
			return *e.Days, true
		})
		if !old || v.locked {
			left = append(left, v)
		}
	}
	if len(versions) == 0 {
		return nil
	}

	// A current delete marker is removed only if it is the key's only version. A current object
	// that expires gets a delete marker, or is removed if the bucket has no versioning.
	current := versions[0]
	switch {
	case current.marker:
		// A rule for expired delete markers applies without a delay. So pass a time one day ago,
		// for which a rule with 0 days is always due.
		cleaned := applies(current, now.Add(-day), func(r lifecycle.Rule) (int, bool) {
			return 0, r.Expiration != nil && r.Expiration.ExpiredMarker != nil
		})
		due := cleaned || applies(current, current.modified, expires)
		if len(versions) == 1 && due {
			return nil
		}
	case applies(current, current.modified, expires):
		if versioning == cluster.Unversioned {
			return left
		}
		marker := version{marker: true, null: versioning == cluster.VersioningSuspended, modified: now}
		return addVersion(slices.Insert(left, 0, current), marker)
	}
	return slices.Insert(left, 0, current)
}

// compare compares the versions of all keys with the model. It takes the ids of new delete markers
// from the server.
func (l *lifecycleSite) compare(t *testing.T, model map[string][]version, rules []lifecycle.Rule) {
	t.Helper()
	found := map[string][]version{}
	for _, e := range l.list(t) {
		found[e.Key] = append(found[e.Key], version{id: e.Version, null: e.Null, marker: e.DeleteMarker,
			modified: e.Modified})
	}
	for key, want := range model {
		got := found[key]
		same := slices.EqualFunc(got, want, func(a, b version) bool {
			sameID := a.id == b.id || b.id.IsZero() // the model has no id yet for a new delete marker
			return sameID && a.marker == b.marker && a.null == b.null
		})
		if !same {
			t.Errorf("key %s at %v, rules %+v:\ngot  %+v\nwant %+v", key, l.clock.Now(), rules, got, want)
			continue
		}
		for i := range want {
			want[i].id = got[i].id
		}
		delete(found, key)
	}
	if len(found) > 0 {
		t.Errorf("other keys: %v", found)
	}
}

// TestLifecycleOfLargeKey has a key with more versions than one step of a pass reads. The rule
// keeps the three newest noncurrent versions, and the next step must not keep three more.
func TestLifecycleOfLargeKey(t *testing.T) {
	t.Parallel()
	const (
		noTag   = ""
		size    = 1
		allKeys = ""
	)
	l := newLifecycleSite(t, cluster.VersioningEnabled)
	l.setRules(t, rule(allKeys, lifecycle.Rule{
		NoncurrentExpiration: &lifecycle.NoncurrentExpiration{Days: ptr(1), Newer: ptr(3)},
	}))
	var all []cluster.VersionID
	for range lifecycleRows + 100 {
		all = append(all, l.put(t, "key", noTag, size).Version)
	}
	l.put(t, "other", noTag, size)
	l.clock.Advance(2 * day)
	l.pass(t)
	left := l.list(t)
	// The listing begins with the four newest versions of "key", newest first. The slice "all" has
	// the oldest first.
	for i, e := range left[:min(4, len(left))] {
		if e.Version != all[len(all)-1-i] {
			t.Errorf("version %d is %s, want %s", i, e.Version, all[len(all)-1-i])
		}
	}
	if len(left) != 5 {
		t.Errorf("%d versions are left, want the current one, 3 others, and the other key", len(left))
	}
}

// TestLifecycleUploads checks that old uploads are aborted, and that the pass looks only at keys
// with the prefix of a rule.
func TestLifecycleUploads(t *testing.T) {
	t.Parallel()
	l := newLifecycleSite(t, cluster.Unversioned)
	abort := lifecycle.Rule{AbortUploads: &lifecycle.AbortUploads{Days: ptr(2)}}
	l.setRules(t, rule("tmp/", abort), rule("tmp/x/", abort), rule("z", abort))
	begin := func(key string) {
		u := cluster.Upload{ID: cluster.NewUploadID(), Key: key, Initiated: l.clock.Now()}
		if err := l.s.CreateUpload(t.Context(), l.bucket.ID, u); err != nil {
			t.Fatal(err)
		}
	}
	for _, key := range []string{"other", "tmp/a", "tmp/x/b", "z"} {
		begin(key)
	}
	// The uploads so far will be three days old during the pass, and so are due. The upload
	// "tmp/new" will be only one day old.
	l.clock.Advance(2 * day)
	begin("tmp/new")
	l.clock.Advance(day)
	l.pass(t)
	page, err := l.s.ListUploads(t.Context(), cluster.ListUploadsRequest{Bucket: l.bucket.ID})
	if err != nil || len(page.Uploads) != 2 || page.Uploads[0].Key != "other" || page.Uploads[1].Key != "tmp/new" {
		t.Errorf("%v, left: %+v", err, page.Uploads)
	}
}

// TestLifecycleDecidesAgain checks that a pass spares the versions that a client replaces, retags
// or locks after the pass has found them due.
func TestLifecycleDecidesAgain(t *testing.T) {
	t.Parallel()
	const (
		noTag   = ""
		size    = 1
		allKeys = ""
	)
	l := newLifecycleSite(t, cluster.VersioningEnabled)
	l.setRules(t, rule(allKeys, lifecycle.Rule{
		Filter:               &lifecycle.Filter{Tags: []lifecycle.Tag{{Key: "k", Value: "old"}}},
		Expiration:           &lifecycle.Expiration{Days: ptr(1)},
		NoncurrentExpiration: &lifecycle.NoncurrentExpiration{Days: ptr(1)},
	}))
	first := l.put(t, "locked", "old", size)
	l.put(t, "locked", noTag, size)
	for _, key := range []string{"replaced", "tagged", "expired"} {
		l.put(t, key, "old", size)
	}
	l.clock.Advance(3 * day)

	// Let a pass find the four versions that are due, but do not let it act yet.
	w := lifecycleWalk{s: l.s, clock: lifecycleClock{l.clock.Now(), time.Now()}}
	if err := w.readRules(t.Context(), l.bucket); err != nil {
		t.Fatal(err)
	}
	if err := w.step(); err != nil || len(w.found) != 4 {
		t.Fatalf("%v, found %+v, want 4 names", err, w.found)
	}

	// Change three of them. Only the key "expired" may get a delete marker.
	l.put(t, "replaced", "old", size)
	set := func(key string, v cluster.VersionID, a cluster.Attribute) {
		_, err := l.s.UpdateEntry(t.Context(), cluster.UpdateEntryRequest{Set: []cluster.Attribute{a},
			LookupRequest: cluster.LookupRequest{Bucket: l.bucket.ID, Key: key, Version: v}})
		if err != nil {
			t.Fatal(err)
		}
	}
	set("tagged", cluster.VersionID{}, cluster.Attribute{ID: cluster.AttrTags}) // removes the current version's tags
	set("locked", first.Version, cluster.Attribute{ID: cluster.AttrLegalHold, Value: cluster.EncodeLegalHold(true)})
	if err := w.apply(t.Context()); err != nil {
		t.Fatal(err)
	}
	markers := 0
	versions := 0
	for _, e := range l.list(t) {
		versions++
		if e.DeleteMarker {
			markers++
			if e.Key != "expired" || e.Owner != l.bucket.Owner {
				t.Errorf("%q has a delete marker of %s", e.Key, e.Owner)
			}
		}
	}
	// "locked" and "replaced" have two versions each, "tagged" has one, and "expired" has its
	// version and the marker.
	if markers != 1 || versions != 7 {
		t.Errorf("%d versions with %d delete markers, want 7 with 1", versions, markers)
	}
}

// TestLifecycleContinues checks that a pass goes on from its saved position after a crash. At its
// end it must record that the day is done, so that it does not begin again on the same day.
func TestLifecycleContinues(t *testing.T) {
	t.Parallel()
	const (
		noTag   = ""
		size    = 1
		allKeys = ""
	)
	l := newLifecycleSite(t, cluster.Unversioned)
	l.setRules(t, rule(allKeys, lifecycle.Rule{Expiration: &lifecycle.Expiration{Days: ptr(1)}}))
	for i := range 10 {
		l.put(t, fmt.Sprint("key", i), noTag, size)
	}
	l.clock.Advance(3 * day)

	// Save the state of a pass on day number 5 that has come as far as key5. The continued pass
	// must not expire the keys before key5.
	half := lifecycleState{day: 5, next: table.NameKey(table.TagHead, l.bucket.ID, "key5", 0)}
	if err := l.s.saveLifecycle(t.Context(), &half); err != nil {
		t.Fatal(err)
	}
	l.kill(l.s)
	l.reopen(t)
	st, err := l.s.loadLifecycle()
	if err != nil || st.day != 5 {
		t.Fatalf("%+v, %v", st, err)
	}
	if err := l.s.lifecyclePass(t.Context(), &st); err != nil {
		t.Fatal(err)
	}
	if left := l.list(t); len(left) != 5 || left[4].Key != "key4" {
		t.Errorf("%d keys are left, want key0 to key4", len(left))
	}
	if st, err := l.s.loadLifecycle(); err != nil || st.day != 5 || len(st.next) != 0 {
		t.Errorf("%+v, %v, want the end of day 5", st, err)
	}
}

// TestLifecycleOfManyBuckets continues a pass that was interrupted among the uploads of the first
// bucket. The pass must read the names of the second bucket, but not those of the first one again.
func TestLifecycleOfManyBuckets(t *testing.T) {
	t.Parallel()
	const (
		noTag   = ""
		size    = 1
		allKeys = ""
	)
	l := newLifecycleSite(t, cluster.Unversioned)
	l.setRules(t, rule(allKeys, lifecycle.Rule{Expiration: &lifecycle.Expiration{Days: ptr(1)}}))
	l.put(t, "first", noTag, size)
	first := l.bucket
	var err error
	l.bucket, err = l.s.CreateBucket(t.Context(), cluster.Bucket{Name: "last", ID: 8, Owner: 5, Attrs: first.Attrs})
	if err != nil {
		t.Fatal(err)
	}
	l.put(t, "second", noTag, size)
	l.clock.Advance(3 * day)
	// A pass handles a bucket's uploads after its names.
	st := lifecycleState{day: 5, next: table.NameKey(table.TagUpload, first.ID, "key", 0)}
	if err := l.s.lifecyclePass(t.Context(), &st); err != nil {
		t.Fatal(err)
	}
	if left := l.list(t); len(left) != 0 {
		t.Errorf("left in the second bucket: %+v", left)
	}
	l.bucket = first
	if len(l.list(t)) != 1 {
		t.Error("the pass has read the names of the first bucket again")
	}
}

// BenchmarkLifecycle measures the removal of expired objects.
func BenchmarkLifecycle(b *testing.B) {
	const allKeys, noCleanStop = "", false
	st := newSite(memfs.New())
	st.opts = Options{} // the default sizes
	s := st.mustOpen(b, noCleanStop)
	s.opts.Lifecycle = lifecycleFor(s, st.clock)
	conf := lifecycle.Configuration{Rules: []lifecycle.Rule{
		rule(allKeys, lifecycle.Rule{Expiration: &lifecycle.Expiration{Days: ptr(1)}}),
	}}
	value, _ := conf.Encode()
	bucket, err := s.CreateBucket(context.Background(), cluster.Bucket{Name: "box", ID: 7, Owner: 5,
		Attrs: []cluster.Attribute{{ID: cluster.AttrLifecycle, Value: value}}})
	if err != nil {
		b.Fatal(err)
	}
	for i := range b.N {
		key := string(binary.BigEndian.AppendUint64(nil, uint64(i)))
		if _, err := s.CreateEntry(context.Background(), cluster.CreateEntryRequest{Bucket: bucket.ID,
			Entry: cluster.Entry{Key: key, Modified: st.clock.Now()}}); err != nil {
			b.Fatal(err)
		}
	}
	st.clock.Advance(3 * day)
	b.ResetTimer()
	if err := s.lifecyclePass(context.Background(), &lifecycleState{next: []byte{table.TagHead}}); err != nil {
		b.Fatal(err)
	}
	if n := s.Stats().Expired; n != uint64(b.N) {
		b.Errorf("%d objects expired, want %d", n, b.N)
	}
}
