package clustertest

import (
	"bytes"
	"fmt"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// testEmbedded creates, replaces and removes objects whose bytes the name server keeps. Every
// version must keep its own bytes.
func testEmbedded(s *suite) {
	// create writes an embedded object with the bytes data.
	create := func(key string, v cluster.Versioning, data []byte) cluster.Entry {
		s.Helper()
		// s.entry makes an entry with a guarded link. An embedded object needs neither guard nor
		// link.
		e := s.entry(key)
		s.no(s.ns.DropGuard(s.ctx, []cluster.Link{e.Content}))
		e.Content = cluster.Link{}
		e.Size = int64(len(data))
		sent := bytes.Clone(data)
		r := cluster.CreateEntryRequest{Bucket: s.bucket, Versioning: v, Entry: e}
		got, err := s.ns.CreateEmbedded(s.ctx, r, sent)
		s.no(err)
		clear(sent) // the name server must have made its own copy
		if !got.Content.Embedded() {
			s.Fatalf("%q has the content %v, which is not embedded", key, got.Content)
		}
		return got
	}
	// reads checks that ReadEntry returns want and data, and that Lookup returns want.
	reads := func(want cluster.Entry, data []byte) {
		s.Helper()
		r := cluster.LookupRequest{Bucket: s.bucket, Key: want.Key, Version: want.Version}
		e, got, err := s.ns.ReadEntry(s.ctx, r)
		s.no(err)
		equal(s, e, want)
		if !bytes.Equal(got, data) {
			s.Fatalf("%q has the bytes %.20q, want %.20q", want.Key, got, data)
		}
		e, err = s.ns.Lookup(s.ctx, r)
		s.no(err)
		equal(s, e, want)
	}

	// 1. Versions keep their own bytes, even when their attributes change or other versions are
	//    removed.
	var all []cluster.Entry
	// data returns the bytes of version i. Each version has another content and size.
	data := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, 1+i*cluster.MaxEmbeddedBytes/4) }
	for i := range 4 {
		all = append(all, create("k", cluster.VersioningEnabled, data(i)))
	}
	tags := []cluster.Attribute{{ID: cluster.AttrTags, Value: []byte("new")}}
	r := cluster.UpdateEntryRequest{
		LookupRequest: cluster.LookupRequest{Bucket: s.bucket, Key: "k", Version: all[1].Version}, Set: tags}
	changed, err := s.ns.UpdateEntry(s.ctx, r)
	s.no(err)
	all[1] = changed
	for _, i := range []int{3, 0} { // the current version, then the oldest one
		_, err := s.ns.DeleteEntry(s.ctx, cluster.DeleteEntryRequest{
			Versioning: cluster.VersioningEnabled, Modified: day,
			LookupRequest: cluster.LookupRequest{Bucket: s.bucket, Key: "k", Version: all[i].Version}})
		s.no(err)
	}
	all[2].Latest = true
	all[1].Latest = false
	reads(all[1], data(1))
	reads(all[2], data(2))

	// 2. An object on an object server replaces an embedded one, and the other way round.
	small := create("other", cluster.Unversioned, []byte("small"))
	reads(small, []byte("small"))
	large := s.create("other", cluster.Unversioned)
	reads(large, nil)
	small = create("other", cluster.Unversioned, []byte("again"))
	reads(small, []byte("again"))
	s.collected([]cluster.Link{large.Content}) // the replaced object is freed

	// 3. The server refuses data that is empty, too large, or of another length than Size.
	for _, n := range []int{0, 4, 6, cluster.MaxEmbeddedBytes + 1} {
		e := cluster.Entry{Key: fmt.Sprint(n), Modified: day, Size: int64(n)}
		if n == 4 || n == 6 {
			e.Size = 5
		}
		_, err := s.ns.CreateEmbedded(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: e}, make([]byte, n))
		s.want(err, fault.Invalid)
	}

	// 4. An encrypted object has more bytes than its size says.
	const storedSize = 5 + cluster.EncryptionBytes
	e := cluster.Entry{Key: "encrypted", Modified: day, Size: 5, Encrypted: true}
	e, err = s.ns.CreateEmbedded(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: e},
		make([]byte, storedSize))
	s.no(err)
	reads(e, make([]byte, storedSize))
	_, err = s.ns.CreateEmbedded(s.ctx, cluster.CreateEntryRequest{Bucket: s.bucket, Entry: cluster.Entry{Key: "short",
		Modified: day, Size: 5, Encrypted: true}}, make([]byte, 5))
	s.want(err, fault.Invalid)

	// 5. The deletion of a bucket removes its embedded objects.
	s.no(s.ns.SealBucket(s.ctx, s.bucket, 1 /* epoch */, true /* force */))
	s.collected(nil)
	_, _, err = s.ns.ReadEntry(s.ctx, cluster.LookupRequest{Bucket: s.bucket, Key: "other"})
	s.want(err, fault.NoBucket)
}
