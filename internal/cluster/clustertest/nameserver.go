package clustertest

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// NameServerSetup is a new name server without buckets.
type NameServerSetup struct {
	Server cluster.NameServer
	Links  *Links // the object servers of the name server
	// Collect expires guards and collects the garbage that is due. The server must be set up
	// without a delay for garbage. If Collect is nil, the checks that need it are skipped.
	Collect func(ctx context.Context) error
	// Advance moves the clock of the server. If it is nil, the tests that need it are skipped.
	Advance func(d time.Duration)
}

// NameServer tests that an implementation fulfils the contract of [cluster.NameServer]. Each
// subtest calls open once.
func NameServer(t *testing.T, open func(t *testing.T) NameServerSetup) {
	for _, tc := range []struct {
		name string
		run  func(*suite)
	}{
		{"Buckets", testBuckets},
		{"BucketPages", testBucketPages},
		{"LargeAttributes", testLargeAttributes},
		{"LongBuckets", testLongBuckets},
		{"Seal", testSeal},
		{"SealForce", testSealForce},
		{"SealEpochs", testSealEpochs},
		{"Hold", testCloseBucket},
		{"Guards", testGuards},
		{"GuardExpiry", testGuardExpiry},
		{"Entry", testEntry},
		{"Overwrite", testOverwrite},
		{"Embedded", testEmbedded},
		{"FromParts", testFromParts},
		{"Pieces", testPieces},
		{"Versions", testVersions},
		{"ReservedVersions", testReservedVersions},
		{"Suspended", testSuspended},
		{"Conditions", testConditions},
		{"ConditionRace", testConditionRace},
		{"UpdateEntry", testUpdateEntry},
		{"List", testList},
		{"ListProperty", testListProperty},
		{"ListVersions", testListVersions},
		{"Multipart", testMultipart},
		{"CompleteErrors", testCompleteErrors},
		{"ManyParts", testManyParts},
		{"Uploads", testUploads},
		{"Records", testRecords},
		{"Invalid", testInvalid},
		{"Links", testLinks},
		{"LinksRace", testLinksRace},
		{"ReplaceLink", testReplaceLink},
		{"RefuseGuards", testRefuseGuards},
		{"Changes", testChanges},
		{"Imported", testImported},
		{"ImportedNull", testImportedNull},
		{"ImportedUpload", testImportedUpload},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			set := open(t)
			tc.run(
				&suite{
					T:               t,
					NameServerSetup: set,
					ns:              set.Server,
					ctx:             t.Context(),
					bucket:          cluster.BucketID(cluster.RandomID()),
				},
			)
		})
	}
}

// suite is one subtest, with its own name server and the id of a bucket.
type suite struct {
	*testing.T
	NameServerSetup
	ns     cluster.NameServer
	ctx    context.Context
	bucket cluster.BucketID
}

// day is an arbitrary fixed time for the entries and buckets of the tests.
var day = time.Date(2024, 2, 29, 12, 30, 15, 123e6, time.UTC)

// no ends the test if there is an error.
func (s *suite) no(err error) {
	s.Helper()
	if err != nil {
		s.Fatalf("unexpected error: %v", err)
	}
}

// want ends the test unless err has the given kind.
func (s *suite) want(err error, kind fault.Kind) {
	s.Helper()
	if !errors.Is(err, kind) {
		s.Fatalf("got error %v, want %v", err, kind)
	}
}

// equal ends the test unless got and want are deeply equal.
func equal[T any](s *suite, got, want T) {
	s.Helper()
	if !reflect.DeepEqual(got, want) {
		s.Fatalf("got  %+v\nwant %+v", got, want)
	}
}

// guarded makes an object on object server 1, guards it for key, and returns its link.
func (s *suite) guarded(key string) cluster.Link {
	s.Helper()
	l := s.Links.Make(1)
	s.no(s.ns.Guard(s.ctx, cluster.Guard{Bucket: s.bucket, Key: key, Content: l, Timeout: time.Hour}))
	return l
}

// entry returns the entry of a small object with all fields set. The object exists and has a guard,
// but has no name yet.
func (s *suite) entry(key string) cluster.Entry {
	return cluster.Entry{
		Key:          key,
		Modified:     day,
		Owner:        7,
		Size:         5,
		ETag:         "5d41402abc4b2a76b9719d911017c592",
		Content:      s.guarded(key),
		StorageClass: 2,
		Headers: []cluster.Header{
			{Name: "cache-control", Value: "no-store"},
			{Name: "content-type", Value: "text/plain"},
		},
		UserMeta: []cluster.Header{{Name: "a", Value: ""}, {Name: "b", Value: "\u00fc\x00"}},
		Checksum: cluster.Checksum{Algorithm: cluster.ChecksumCRC32C, Value: []byte{1, 2, 3, 4}},
		Attrs: []cluster.Attribute{
			{ID: cluster.AttrACL, Value: []byte("acl")},
			{ID: cluster.AttrTags, Value: []byte("tags")},
		},
	}
}

// create writes a new version of key, in a bucket with the versioning v.
func (s *suite) create(key string, v cluster.Versioning) cluster.Entry {
	s.Helper()
	e, err := s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Versioning: v, Entry: s.entry(key)})
	s.no(err)
	return e
}

// lookup returns the current version of key.
func (s *suite) lookup(key string) (cluster.Entry, error) {
	return s.ns.Lookup(s.ctx, cluster.LookupRequest{Bucket: s.bucket, Key: key})
}

// delete deletes key without naming a version, in a bucket with the versioning v.
func (s *suite) delete(key string, v cluster.Versioning) cluster.Deleted {
	s.Helper()
	d, err := s.ns.DeleteEntry(
		s.ctx,
		cluster.DeleteEntryRequest{
			LookupRequest: cluster.LookupRequest{Bucket: s.bucket, Key: key},
			Versioning:    v,
			Owner:         9,
			Modified:      day,
		},
	)
	s.no(err)
	return d
}

// collected collects garbage. Then it checks that, of the links in all, exactly those in kept
// remain.
func (s *suite) collected(all []cluster.Link, kept ...cluster.Link) {
	s.Helper()
	if s.Collect == nil {
		return
	}
	s.no(s.Collect(s.ctx))
	for i, l := range all {
		if got, want := s.Links.Has(l), slices.Contains(kept, l); got != want {
			s.Fatalf("link %d is kept: %t, want %t", i, got, want)
		}
	}
}

// testBuckets follows the record of a bucket through its creation, an update and its deletion.
func testBuckets(s *suite) {
	b := cluster.Bucket{
		Name:     "photos",
		ID:       11,
		Owner:    5,
		Created:  day,
		Location: "eu",
		Attrs:    []cluster.Attribute{{ID: cluster.AttrACL, Value: []byte("x")}},
	}
	_, err := s.ns.GetBucket(s.ctx, "photos")
	s.want(err, fault.NoBucket)
	got, err := s.ns.CreateBucket(s.ctx, b)
	s.no(err)
	b.Epoch = 1
	equal(s, got, b)

	// A second bucket of the same name is refused, and the caller gets the first one.
	other := b
	other.ID = 12
	other.Owner = 6
	got, err = s.ns.CreateBucket(s.ctx, other)
	s.want(err, fault.Exists)
	equal(s, got, b)
	got, err = s.ns.GetBucket(s.ctx, "photos")
	s.no(err)
	equal(s, got, b)

	// since calls GetBucketSince with id and epoch, and expects the results same and want.
	since := func(id cluster.BucketID, epoch cluster.Epoch, same bool, want cluster.Bucket) {
		s.Helper()
		got, ok, err := s.ns.GetBucketSince(s.ctx, "photos", id, epoch)
		s.no(err)
		equal(s, ok, same)
		equal(s, got, want)
	}
	since(b.ID, b.Epoch, true /* same */, cluster.Bucket{})
	since(b.ID, b.Epoch-1, false /* same */, b)
	since(b.ID+1, b.Epoch, false /* same */, b) // the caller knows a deleted bucket of the same name
	_, _, err = s.ns.GetBucketSince(s.ctx, "none", b.ID, b.Epoch)
	s.want(err, fault.NoBucket)

	// An update replaces the owner, the versioning and the attributes, but not the location.
	change := b
	change.Owner = 6
	change.Versioning = cluster.VersioningEnabled
	change.Attrs = nil
	change.Location = "ignored"
	got, err = s.ns.UpdateBucket(s.ctx, change)
	s.no(err)
	want := change
	want.Epoch = 2
	want.Location = "eu"
	equal(s, got, want)

	// An update fails with an old epoch, with another id, and if it turns versioning off.
	_, err = s.ns.UpdateBucket(s.ctx, change)
	s.want(err, fault.Stale)
	change.Epoch = 2
	change.ID = 99
	_, err = s.ns.UpdateBucket(s.ctx, change)
	s.want(err, fault.NoBucket)
	change.ID = 11
	change.Versioning = cluster.Unversioned
	_, err = s.ns.UpdateBucket(s.ctx, change)
	s.want(err, fault.Invalid)

	// The bucket is listed for its new owner, and for the owner 0, which stands for all owners.
	// ListOwned needs a real owner.
	for owner, n := range map[cluster.UserID]int{5: 0, 6: 1, 0: 1} {
		p, err := s.ns.ListBuckets(s.ctx, cluster.ListBucketsRequest{Owner: owner})
		s.no(err)
		equal(s, len(p.Buckets), n)
	}
	owned, err := s.ns.ListOwned(s.ctx, cluster.ListBucketsRequest{Owner: 6})
	s.no(err)
	equal(s, owned.Buckets, []cluster.OwnedBucket{want.Owned()})
	_, err = s.ns.ListOwned(s.ctx, cluster.ListBucketsRequest{})
	s.want(err, fault.Invalid)

	// A deletion needs the right id and the current epoch.
	const id, epoch = 11, 2
	s.want(s.ns.DeleteBucket(s.ctx, "photos", id+1, epoch), fault.NoBucket)
	s.want(s.ns.DeleteBucket(s.ctx, "photos", id, epoch-1), fault.Stale)
	s.no(s.ns.DeleteBucket(s.ctx, "photos", id, epoch))
	s.want(s.ns.DeleteBucket(s.ctx, "photos", id, epoch), fault.NoBucket)
	p, err := s.ns.ListBuckets(s.ctx, cluster.ListBucketsRequest{Owner: 6})
	s.no(err)
	equal(s, p, cluster.BucketPage{})
}

// testLongBuckets lists buckets whose attributes together do not fit on one page. ListBuckets must
// stop early, but ListOwned, which leaves the attributes out, must return all of them.
func testLongBuckets(s *suite) {
	long := cluster.Attribute{ID: cluster.AttrTags, Value: make([]byte, 55<<10)}
	for i := range 50 {
		_, err := s.ns.CreateBucket(s.ctx, cluster.Bucket{Name: fmt.Sprintf("b%d", i), ID: cluster.BucketID(100 + i),
			Owner: 5, Created: day, Attrs: []cluster.Attribute{long}})
		s.no(err)
	}
	p, err := s.ns.ListBuckets(s.ctx, cluster.ListBucketsRequest{Owner: 5})
	s.no(err)
	equal(s, p.More, true)
	owned, err := s.ns.ListOwned(s.ctx, cluster.ListBucketsRequest{Owner: 5})
	s.no(err)
	equal(s, len(owned.Buckets), 50)
	equal(s, owned.More, false)
}

// testBucketPages lists the buckets of two owners in pages of 3, with each filter by owner and
// prefix. The owner 0 stands for all owners.
func testBucketPages(s *suite) {
	var names []string
	for i := range 25 {
		n := fmt.Sprintf("b%02d", i)
		names = append(names, n)
		_, err := s.ns.CreateBucket(s.ctx,
			cluster.Bucket{Name: n, ID: cluster.BucketID(100 + i), Owner: cluster.UserID(1 + i%2), Created: day})
		s.no(err)
	}
	for _, owner := range []cluster.UserID{0, 1, 2} {
		for _, prefix := range []string{"", "b1", "c"} {
			var got, want []string
			for i, n := range names {
				ownerMatches := owner == 0 || owner == cluster.UserID(1+i%2)
				if strings.HasPrefix(n, prefix) && ownerMatches {
					want = append(want, n)
				}
			}
			for r := (cluster.ListBucketsRequest{Owner: owner, Prefix: prefix, Limit: 3}); ; {
				p, err := s.ns.ListBuckets(s.ctx, r)
				s.no(err)
				// ListOwned must agree with ListBuckets.
				if owner != 0 {
					owned, err := s.ns.ListOwned(s.ctx, r)
					s.no(err)
					equal(s, owned.More, p.More)
					for i := range p.Buckets {
						equal(s, owned.Buckets[i], p.Buckets[i].Owned())
					}
				}
				for _, b := range p.Buckets {
					got = append(got, b.Name)
				}
				if !p.More {
					break
				}
				equal(s, len(p.Buckets), 3)
				r.After = got[len(got)-1]
			}
			equal(s, got, want)
		}
	}
}

// testSeal checks that only an empty bucket can be sealed for its deletion, that a sealed bucket
// refuses all calls and loses its uploads, and that the bucket works again after UnsealBucket.
func testSeal(s *suite) {
	const epoch = 3
	e := s.create("a", cluster.Unversioned)
	s.want(s.ns.SealBucket(s.ctx, s.bucket, epoch, false /* force */), fault.NotEmpty)
	s.delete("a", cluster.VersioningEnabled) // a delete marker also keeps the bucket from being empty
	s.want(s.ns.SealBucket(s.ctx, s.bucket, epoch, false /* force */), fault.NotEmpty)
	p, err := s.ns.ListVersions(s.ctx, cluster.ListVersionsRequest{Bucket: s.bucket})
	s.no(err)
	equal(s, len(p.Entries), 2)
	for _, v := range p.Entries {
		_, err = s.ns.DeleteEntry(
			s.ctx,
			cluster.DeleteEntryRequest{
				LookupRequest: cluster.LookupRequest{Bucket: s.bucket, Key: "a", Version: v.Version},
			},
		)
		s.no(err)
	}

	// The bucket is empty now. A running upload and a running write do not prevent sealing it.
	id := cluster.NewUploadID()
	s.no(s.ns.CreateUpload(s.ctx, s.bucket, cluster.Upload{ID: id, Key: "up", Initiated: day}))
	part := s.guarded("up")
	s.no(s.ns.PutPart(s.ctx, s.bucket, "up", id,
		cluster.Part{Number: 1, Size: 1, Content: part, ETag: "e", Modified: day}))
	late := s.guarded("late")
	s.no(s.ns.SealBucket(s.ctx, s.bucket, epoch, false /* force */))
	s.no(s.ns.SealBucket(s.ctx, s.bucket, epoch, false /* force */)) // the call may be repeated
	s.closed("up", id, late)
	s.collected([]cluster.Link{e.Content, part, late}, late) // only the object with a guard remains

	// After UnsealBucket the old upload stays aborted, but new objects and uploads survive.
	s.no(s.ns.UnsealBucket(s.ctx, s.bucket, epoch))
	s.no(s.ns.UnsealBucket(s.ctx, s.bucket, epoch))
	_, err = s.ns.GetUpload(s.ctx, s.bucket, "up", id)
	s.want(err, fault.NoUpload)
	s.create("b", cluster.Unversioned)
	_, err = s.lookup("b")
	s.no(err)
	second := cluster.NewUploadID()
	s.no(s.ns.CreateUpload(s.ctx, s.bucket, cluster.Upload{ID: second, Key: "up", Initiated: day}))
	s.collected(nil) // a garbage collection must not remove the new upload
	_, err = s.ns.GetUpload(s.ctx, s.bucket, "up", second)
	s.no(err)
}

// closed checks that every call about objects of the bucket fails with fault.NoBucket. key and id
// name an upload. guarded is an object with a guard for the key "late", or zero.
func (s *suite) closed(key string, id cluster.UploadID, guarded cluster.Link) {
	s.Helper()
	at := cluster.LookupRequest{Bucket: s.bucket, Key: key}
	for name, call := range map[string]func() error{
		"Guard": func() error {
			g := cluster.Guard{Bucket: s.bucket, Key: key, Content: s.Links.Make(1), Timeout: time.Hour}
			return s.ns.Guard(s.ctx, g)
		},
		"CreateEntry": func() error {
			e := cluster.Entry{Key: "late", Content: guarded, Modified: day}
			if !guarded.IsZero() {
				e.Size = 1
			}
			_, err := s.ns.CreateEntry(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: e})
			return err
		},
		"Lookup": func() error {
			_, err := s.ns.Lookup(s.ctx, at)
			return err
		},
		"UpdateEntry": func() error {
			_, err := s.ns.UpdateEntry(s.ctx, cluster.UpdateEntryRequest{LookupRequest: at})
			return err
		},
		"DeleteEntry": func() error {
			_, err := s.ns.DeleteEntry(s.ctx, cluster.DeleteEntryRequest{LookupRequest: at})
			return err
		},
		"List": func() error {
			_, err := s.ns.List(s.ctx, cluster.ListRequest{Bucket: s.bucket})
			return err
		},
		"ListVersions": func() error {
			_, err := s.ns.ListVersions(s.ctx, cluster.ListVersionsRequest{Bucket: s.bucket})
			return err
		},
		"Parts": func() error {
			_, err := s.ns.Parts(s.ctx, s.bucket, key, cluster.ObjectID(id), 0 /* offset */, 0 /* limit */)
			return err
		},
		"CreateUpload": func() error {
			return s.ns.CreateUpload(s.ctx, s.bucket,
				cluster.Upload{ID: cluster.NewUploadID(), Key: key, Initiated: day})
		},
		"GetUpload": func() error {
			_, err := s.ns.GetUpload(s.ctx, s.bucket, key, id)
			return err
		},
		"PutPart": func() error {
			return s.ns.PutPart(s.ctx, s.bucket, key, id, cluster.Part{Number: 1, Modified: day})
		},
		"ListParts": func() error {
			_, _, err := s.ns.ListParts(s.ctx, s.bucket, key, id, 0 /* after */, 0 /* limit */)
			return err
		},
		"ListUploads": func() error {
			_, err := s.ns.ListUploads(s.ctx, cluster.ListUploadsRequest{Bucket: s.bucket})
			return err
		},
		"CompleteUpload": func() error {
			_, err := s.ns.CompleteUpload(s.ctx, cluster.CompleteUploadRequest{
				Bucket: s.bucket, Key: key, ID: id, Parts: []cluster.CompletePart{{Number: 1}}, Modified: day,
			})
			return err
		},
		"AbortUpload": func() error { return s.ns.AbortUpload(s.ctx, s.bucket, key, id) },
	} {
		if err := call(); !errors.Is(err, fault.NoBucket) {
			s.Errorf("%s in a sealed bucket: got %v, want %v", name, err, fault.NoBucket)
		}
	}
}

// testSealForce checks that sealing a bucket by force turns all its versions and uploads into
// garbage.
func testSealForce(s *suite) {
	// Fill the bucket with versions, a completed upload and a running upload.
	var all []cluster.Link
	for i := range 40 {
		all = append(all, s.create(fmt.Sprintf("k%d", i%7), cluster.VersioningEnabled).Content)
	}
	id, parts := s.upload("mp", 3)
	_, err := s.ns.CompleteUpload(s.ctx, s.complete("mp", id, parts))
	s.no(err)
	open, openParts := s.upload("open", 2)
	for _, p := range append(parts, openParts...) {
		all = append(all, p.Content)
	}

	const epoch = 3
	s.no(s.ns.SealBucket(s.ctx, s.bucket, epoch, true /* force */))
	// Every call about the bucket must fail. The zero link says that there is no guarded object to
	// try.
	s.closed("open", open, cluster.Link{})
	s.collected(all) // none of the objects remains

	// If the bucket is opened again, it is empty.
	s.no(s.ns.UnsealBucket(s.ctx, s.bucket, epoch))
	p, err := s.ns.ListVersions(s.ctx, cluster.ListVersionsRequest{Bucket: s.bucket})
	s.no(err)
	equal(s, p, cluster.ListPage{})
	u, err := s.ns.ListUploads(s.ctx, cluster.ListUploadsRequest{Bucket: s.bucket})
	s.no(err)
	equal(s, u, cluster.UploadPage{})
}

// testCloseBucket closes a bucket and opens it again, which must change nothing. Only SealBucket
// aborts the uploads. The numbers in the calls are epochs of the bucket's record.
func testCloseBucket(s *suite) {
	id, parts := s.upload("up", 2)
	s.no(s.ns.HoldBucket(s.ctx, s.bucket, 3))
	s.no(s.ns.HoldBucket(s.ctx, s.bucket, 4))
	s.collected(nil) // a garbage collection must leave the upload alone
	// this undoes only epoch 3, so the bucket stays closed
	s.no(s.ns.UnsealBucket(s.ctx, s.bucket, 3))
	_, err := s.ns.GetUpload(s.ctx, s.bucket, "up", id)
	s.want(err, fault.NoBucket)
	s.no(s.ns.UnsealBucket(s.ctx, s.bucket, 4))
	s.want(s.ns.HoldBucket(s.ctx, s.bucket, 4), fault.Stale)
	left, _, err := s.ns.ListParts(s.ctx, s.bucket, "up", id, 0 /* after */, 10 /* limit */)
	s.no(err)
	equal(s, len(left), len(parts))

	// A closed bucket can be sealed with any epoch. That frees the parts of its upload.
	s.no(s.ns.HoldBucket(s.ctx, s.bucket, 5))
	s.no(s.ns.SealBucket(s.ctx, s.bucket, 0, false /* force */))
	s.no(s.ns.HoldBucket(s.ctx, s.bucket, 5)) // a late HoldBucket must leave the bucket sealed
	s.collected([]cluster.Link{parts[0].Content, parts[1].Content})

	// A bucket with an object cannot be closed.
	s.no(s.ns.UnsealBucket(s.ctx, s.bucket, 5))
	s.create("a", cluster.Unversioned)
	s.want(s.ns.HoldBucket(s.ctx, s.bucket, 6), fault.NotEmpty)
}

// testSealEpochs seals and unseals a bucket in the wrong order, as two gateways that know different
// epochs may do. A late call must neither close a bucket for ever, nor open a bucket that is being
// deleted. The numbers in the calls are epochs of the bucket's record.
func testSealEpochs(s *suite) {
	// isOpen checks that the bucket can be listed, or if want is false, that it seems not to exist.
	isOpen := func(want bool) {
		s.Helper()
		_, err := s.ns.List(s.ctx, cluster.ListRequest{Bucket: s.bucket})
		asWanted := err == nil
		if !want {
			asWanted = errors.Is(err, fault.NoBucket)
		}
		if !asWanted {
			s.Errorf("got %v; want an open bucket: %v", err, want)
		}
	}
	const force, noForce = true, false

	// An UnsealBucket arrives before the SealBucket that it undoes. That SealBucket is then
	// refused, and so is one with an older epoch.
	s.no(s.ns.UnsealBucket(s.ctx, s.bucket, 3))
	s.want(s.ns.SealBucket(s.ctx, s.bucket, 3, noForce), fault.Stale)
	s.want(s.ns.SealBucket(s.ctx, s.bucket, 2, force), fault.Stale)
	isOpen(true)

	// Only an UnsealBucket for the highest sealed epoch opens the bucket.
	s.no(s.ns.SealBucket(s.ctx, s.bucket, 4, noForce))
	isOpen(false)
	s.no(s.ns.UnsealBucket(s.ctx, s.bucket, 3))
	isOpen(false)
	s.no(s.ns.SealBucket(s.ctx, s.bucket, 6, noForce))
	s.no(s.ns.SealBucket(s.ctx, s.bucket, 5, noForce)) // it is already sealed
	s.no(s.ns.UnsealBucket(s.ctx, s.bucket, 5))
	isOpen(false)
	s.no(s.ns.UnsealBucket(s.ctx, s.bucket, 6))
	isOpen(true)

	// A late UnsealBucket does not make the server accept epoch 6 again.
	s.no(s.ns.UnsealBucket(s.ctx, s.bucket, 4))
	s.want(s.ns.SealBucket(s.ctx, s.bucket, 6, noForce), fault.Stale)
	s.create("a", cluster.Unversioned)
	s.want(s.ns.SealBucket(s.ctx, s.bucket, 7, noForce), fault.NotEmpty)
	isOpen(true)
}

// testConditionRace lets many writers create the same key with IfNoneMatch. Exactly one must win.
func testConditionRace(s *suite) {
	const n = 16
	var wg sync.WaitGroup
	won := make(chan cluster.Entry, n)
	entries := make([]cluster.Entry, n)
	for i := range entries {
		entries[i] = s.entry("one")
		// The sizes tell the entries of the writers apart.
		entries[i].Size = int64(i + 1)
	}
	for _, e := range entries {
		wg.Go(func() {
			e, err := s.ns.CreateEntry(s.ctx,
				cluster.CreateEntryRequest{Bucket: s.bucket, Entry: e, Condition: cluster.Condition{IfNoneMatch: "*"}})
			if err == nil {
				won <- e
			} else if !errors.Is(err, fault.Precondition) {
				s.Errorf("got %v, want %v", err, fault.Precondition)
			}
		})
	}
	wg.Wait()
	equal(s, len(won), 1)
	got, err := s.lookup("one")
	s.no(err)
	equal(s, got, <-won)
}
