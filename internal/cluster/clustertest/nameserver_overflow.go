package clustertest

import (
	"bytes"

	"ostor/internal/cluster"
	"ostor/internal/cluster/overflow"
	"ostor/internal/fault"
)

// testLargeAttributes stores attributes that do not fit into the record of their bucket.
func testLargeAttributes(s *suite) {
	value := func(id uint16, fill byte, size int) cluster.Attribute {
		return cluster.Attribute{ID: id, Value: bytes.Repeat([]byte{fill}, size)}
	}
	// reads checks that the whole value of an attribute can be read, starting from the record b.
	reads := func(b *cluster.Bucket, want cluster.Attribute) {
		got, err := overflow.Read(s.ctx, s.ns, b, want.ID)
		s.no(err)
		equal(s, bytes.Equal(got, want.Value), true)
	}

	// The server returns the large values as they were sent, except the lifecycle rules, for which
	// it returns a reference.
	website := value(cluster.AttrWebsite, 'w', 200<<10)
	metrics := value(cluster.AttrMetrics, 'm', overflow.RecordBytes)
	rules := value(cluster.AttrLifecycle, 'r', 1100<<10)
	wanted := cluster.Bucket{Name: "large", ID: 21, Owner: 5, Created: day,
		Attrs: []cluster.Attribute{rules, website, metrics}}
	first, err := s.ns.CreateBucket(s.ctx, wanted)
	s.no(err)
	equal(s, first.Attrs, []cluster.Attribute{{ID: rules.ID, Value: overflow.Shown(rules)}, website, metrics})
	reads(&first, rules)
	existing, err := s.ns.CreateBucket(s.ctx, wanted)
	s.want(err, fault.Exists)
	equal(s, existing, first)
	page, err := s.ns.ListBuckets(s.ctx, cluster.ListBucketsRequest{Prefix: "large"})
	s.no(err)
	equal(s, page.Buckets, []cluster.Bucket{first})

	// An update that passes a reference back leaves the referenced value unchanged.
	b, err := s.ns.UpdateBucket(s.ctx, first)
	s.no(err)
	reads(&b, rules)

	// An update fails with an old epoch, with a reference to a value that is not stored, and with
	// values that are too large.
	update := func(b cluster.Bucket, a cluster.Attribute) (cluster.Bucket, error) {
		b.Attrs = cluster.SetAttribute(b.Attrs, a.ID, a.Value)
		return s.ns.UpdateBucket(s.ctx, b)
	}
	newer := value(rules.ID, 'n', 100<<10)
	_, err = update(first, newer)
	s.want(err, fault.Stale)
	_, err = update(b, cluster.Attribute{ID: rules.ID, Value: overflow.Shown(newer)})
	s.want(err, fault.Invalid)
	_, err = update(b, value(rules.ID, 'x', overflow.MaxDeferredBytes+1))
	s.want(err, fault.TooLarge)
	_, err = update(b, value(website.ID, 'x', overflow.MaxShownBytes))
	s.want(err, fault.TooLarge)
	reads(&b, rules)

	// A reader with an old record gets the new value.
	b, err = update(b, newer)
	s.no(err)
	reads(&first, newer)

	// The deletion of the bucket removes the records that held its values.
	s.no(s.ns.DeleteBucket(s.ctx, b.Name, b.ID, b.Epoch))
	_, err = overflow.Read(s.ctx, s.ns, &b, rules.ID)
	s.want(err, fault.NoBucket)
	left, _, err := s.ns.ListRecords(s.ctx, overflow.Directory, "" /* after */, 0 /* limit */)
	s.no(err)
	equal(s, len(left), 0)
}
