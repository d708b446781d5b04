package nameserver

import (
	"fmt"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// fill writes n names of empty objects straight to the engine, in large batches, and updates the
// usage counters.
func fill(t testing.TB, s *Server, bucket cluster.BucketID, n int, name func(i int) string) {
	t.Helper()
	const batch = 10_000
	for first := 0; first < n; first += batch {
		err := s.store.Update(ctxb, func(tx *store.Tx) error {
			for i := first; i < min(first+batch, n); i++ {
				e := cluster.Entry{Modified: when, ETag: "5d41402abc4b2a76b9719d911017c592",
					Headers: []cluster.Header{{Name: "content-type", Value: "binary/octet-stream"}}}
				const null, current, oneMore = true, true, 1
				b := table.EncodeHead(&e)
				table.RawEntry(b[table.HeadPrefixBytes:]).SetVersion(s.nextVersion(), null)
				tx.Put(table.NameKey(table.TagHead, bucket, name(i), 0), b)
				usage := s.editUsage(tx, bucket, name(i))
				usage.version(b[table.HeadPrefixBytes:], current, oneMore)
				if err := usage.store(); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// benchServer opens a server with 100,000 names in bucket 1, all of them in the tree.
func benchServer(b *testing.B) (*site, *Server) {
	const bucket, noCleanStop = 1, false
	st := newSite(memfs.New())
	st.opts.GarbageDelay = time.Hour
	st.opts.LogBytes = 256 << 20
	st.opts.SegmentBytes = 16 << 20
	st.opts.MemtableBytes = 128 << 20
	s := st.mustOpen(b, noCleanStop)
	fill(b, s, bucket, 100_000, func(i int) string { return fmt.Sprintf("dir%02d/object-%06d", i/1000, i) })
	if err := s.Flush(ctxb); err != nil {
		b.Fatal(err)
	}
	return st, s
}

// BenchmarkGuardCreate measures the two calls of a PUT, Guard and CreateEntry, with many parallel
// clients.
func BenchmarkGuardCreate(b *testing.B) {
	_, s := benchServer(b)
	e := fullEntry()
	e.Null = false
	e.Version = cluster.VersionID{}
	e.Size = 4096
	b.ReportAllocs()
	b.ResetTimer()
	b.SetParallelism(32)
	b.RunParallel(func(pb *testing.PB) {
		for i := 0; pb.Next(); i++ {
			e := e
			e.Content = cluster.Link{Server: 1, Object: cluster.NewObjectID()}
			e.Key = "dir/" + e.Content.Object.String()
			g := cluster.Guard{Bucket: 1, Key: e.Key, Content: e.Content, Timeout: time.Hour}
			if err := s.Guard(ctxb, g); err != nil {
				b.Error(err)
			}
			if _, err := s.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: 1, Entry: e}); err != nil {
				b.Error(err)
			}
		}
	})
}

func BenchmarkGuard(b *testing.B) {
	_, s := benchServer(b)
	b.ReportAllocs()
	for i := 0; b.Loop(); i++ {
		l := cluster.Link{Server: 1, Object: cluster.ObjectID{1, byte(i), byte(i >> 8), byte(i >> 16)}}
		err := s.Guard(ctxb, cluster.Guard{Bucket: 1, Key: "dir01/object-001000", Content: l, Timeout: time.Hour})
		// The guards never end, so a long run reaches maxGuards, and further guards are refused as
		// unavailable.
		if err != nil && fault.KindOf(err) != fault.Unavailable {
			b.Fatal(err)
		}
	}
}

// BenchmarkDelete measures DeleteEntry with many parallel clients. All of them go through the keys
// of benchServer in the same order, so many calls find their key deleted already.
func BenchmarkDelete(b *testing.B) {
	_, s := benchServer(b)
	b.ReportAllocs()
	b.ResetTimer()
	b.SetParallelism(32)
	b.RunParallel(func(pb *testing.PB) {
		for i := 0; pb.Next(); i++ {
			key := fmt.Sprintf("dir%02d/object-%06d", i/1000%100, i%100000)
			r := cluster.DeleteEntryRequest{Bucket: 1, Key: key}
			if _, err := s.DeleteEntry(ctxb, r); err != nil {
				b.Error(err)
			}
		}
	})
}

func BenchmarkLookup(b *testing.B) {
	_, s := benchServer(b)
	b.ReportAllocs()
	// A prime step visits the keys in a scattered order.
	for i := 0; b.Loop(); i = (i + 7919) % 100_000 {
		key := fmt.Sprintf("dir%02d/object-%06d", i/1000, i)
		if _, err := s.Lookup(ctxb, cluster.LookupRequest{Bucket: 1, Key: key}); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkList100 measures listings of 100 keys. They begin only within the first 99,000 of the
// 100,000 keys, so that each page is full.
func BenchmarkList100(b *testing.B) {
	_, s := benchServer(b)
	b.ReportAllocs()
	// A prime step visits the keys in a scattered order.
	for i := 0; b.Loop(); i = (i + 7919) % 99_000 {
		after := fmt.Sprintf("dir%02d/object-%06d", i/1000, i)
		p, err := s.List(ctxb, cluster.ListRequest{Bucket: 1, After: after, Limit: 100})
		if err != nil || len(p.Entries) != 100 {
			b.Fatal(len(p.Entries), err)
		}
	}
}

func BenchmarkEntryCodec(b *testing.B) {
	e := fullEntry()
	b.Run("encode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			table.EncodeHead(&e)
		}
	})
	enc := table.AppendEntry(nil, &e)
	b.Run("decode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := table.DecodeEntry(enc, "k", table.DetailAll); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// BenchmarkBackupSince backs up a server with a million names: in full, without any change, and
// after 10,000 new names that are either adjacent or scattered. It reports the bytes written and
// read, divided by the million names.
func BenchmarkBackupSince(b *testing.B) {
	const bucket, noCleanStop = 1, false
	const names, added = 1_000_000, 10_000
	name := func(i int) string { return fmt.Sprintf("photos/2026/%04d/image-%08d.jpeg", i/1000, i) }
	fs, counters := fsbackend.Count(memfs.New())
	st := newSite(fs)
	st.opts.GarbageDelay = time.Hour
	st.opts.LogBytes = 256 << 20
	st.opts.SegmentBytes = 16 << 20
	st.opts.MemtableBytes = 64 << 20
	s := st.mustOpen(b, noCleanStop)
	fill(b, s, bucket, names, name)
	var last BackupReport // each case continues the backup of the one before
	for _, c := range []struct {
		what string
		// step is the number of old names between two new ones. With 0, no names are added.
		step int
	}{{"everything", 0}, {"nothing", 0}, {"neighbours", 1}, {"scattered", names / added}} {
		b.Run(c.what, func(b *testing.B) {
			if c.step > 0 {
				fill(b, s, bucket, added, func(i int) string { return name(i*c.step) + c.what })
			}
			if err := s.Flush(ctxb); err != nil {
				b.Fatal(err)
			}
			var size int64
			read := counters.ReadBytes.Load()
			b.ResetTimer()
			r, err := s.BackupSince(ctxb, backupID, last.ID, writerFunc(func(p []byte) (int, error) {
				size += int64(len(p))
				return len(p), nil
			}))
			if err != nil {
				b.Fatal(err)
			}
			last = r
			b.ReportMetric(float64(size)/names, "written-B/name")
			b.ReportMetric(float64(counters.ReadBytes.Load()-read)/names, "read-B/name")
		})
	}
}

type writerFunc func([]byte) (int, error)

func (w writerFunc) Write(b []byte) (int, error) { return w(b) }
