package fsck

import (
	"bytes"
	"crypto/md5"
	"encoding/hex"
	"strings"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/ops/loss"
	"ostor/internal/ops/relocate"
	"ostor/internal/testkit/must"
	"ostor/objserver"
)

// openSite is a site whose services are open. The field bytes is its object server. The field lost
// is the missing object that the key "k" refers to.
type openSite struct {
	*site
	r     *run
	bytes *objectServer
	lost  cluster.Link
}

// open opens all services of the site, as a check does.
func (st *site) open() *openSite {
	st.Helper()
	r, err := newRun(st.options(Options{}), func(p Problem) { st.Error(p.Err) })
	must.Succeed(st.T, err)
	must.Succeed(st.T, r.openNames(st.Context()))
	must.Succeed(st.T, r.openObjects(st.Context()))
	return &openSite{site: st, r: r, bytes: r.objects[st.volume.Objects()[0]]}
}

// nameOfKey returns the name server that has a key of bucket 1.
func (o *openSite) nameOfKey(key string) *nameServer {
	slot := o.volume.BucketSlots.SlotOf(1, key)
	for _, id := range o.volume.Names {
		if slots := o.volume.KeySlotsOf(id); slots.Has(slot) {
			return o.r.names[id]
		}
	}
	panic("no name server has the key")
}

// store creates an object with the given id and bytes, without a name.
func (o *openSite) store(id cluster.ObjectID, data []byte) cluster.Link {
	o.Helper()
	_, err := o.bytes.CreateObject(o.Context(), id, int64(len(data)), bytes.NewReader(data))
	must.Succeed(o.T, err)
	return cluster.Link{Server: o.volume.Objects()[0], Object: id}
}

func (o *openSite) guard(key string, l cluster.Link) {
	o.Helper()
	err := o.nameOfKey(key).Guard(o.Context(), cluster.Guard{Bucket: 1, Key: key, Content: l, Timeout: time.Hour})
	must.Succeed(o.T, err)
}

// name stores e in bucket 1. Its object need not exist.
func (o *openSite) name(e cluster.Entry) {
	o.Helper()
	o.guard(e.Key, e.Content)
	e.Modified = time.Now()
	_, err := o.nameOfKey(e.Key).CreateEntry(o.Context(), cluster.CreateEntryRequest{Bucket: 1, Entry: e})
	must.Succeed(o.T, err)
}

// TestFindMoved searches for the missing object of a name, among different candidates. The name
// must get the right bytes or none, and must not take an object that something else refers to.
func TestFindMoved(t *testing.T) {
	t.Parallel()
	const killed = false
	right := bytes.Repeat([]byte("right"), 2000)
	wrong := bytes.Repeat([]byte("wrong"), 2000)
	etagOf := func(b []byte) string {
		sum := md5.Sum(b)
		return hex.EncodeToString(sum[:])
	}
	crc := cluster.Checksum{Algorithm: cluster.ChecksumCRC64NVME,
		Value: s3.SumChecksum(s3.ChecksumCRC64NVME, right).Value}
	next := relocate.Successor // the id that an object gets when it is moved
	for _, c := range []struct {
		what string
		// the ETag in the name's entry; "x" is no MD5, so the moved object can be found only by its
		// id
		etag     string
		checksum cluster.Checksum
		prepare  func(o *openSite) // stores the candidates
		found    bool
	}{
		{what: "moved twice", etag: "x", found: true,
			prepare: func(o *openSite) { o.store(next(next(o.lost.Object)), right) }},
		{what: "moved, then deleted", etag: "x", found: true, prepare: func(o *openSite) {
			l := o.store(next(o.lost.Object), right)
			must.Succeed(t, o.bytes.DeleteObjects(o.Context(), []cluster.ObjectID{l.Object}))
		}},
		{what: "the copy is queued as garbage", etag: "x", found: true, prepare: func(o *openSite) {
			l := o.store(next(o.lost.Object), right)
			o.guard("k", l)
			must.Succeed(t, o.nameOfKey("k").DropGuard(o.Context(), []cluster.Link{l}))
		}},
		{what: "the copy has another name", etag: "x", found: true, prepare: func(o *openSite) {
			o.name(cluster.Entry{Key: "other", Size: int64(len(right)), ETag: "x",
				Content: o.store(next(o.lost.Object), right)})
		}},
		{what: "two copies differ", etag: "x", prepare: func(o *openSite) {
			o.store(next(o.store(next(o.lost.Object), right).Object), wrong)
		}},
		{what: "two copies differ, and the MD5 decides", etag: etagOf(right), found: true, prepare: func(o *openSite) {
			o.store(next(o.store(next(o.lost.Object), right).Object), wrong)
		}},
		{what: "the copy is shorter", etag: "x",
			prepare: func(o *openSite) { o.store(next(o.lost.Object), right[1:]) }},
		{what: "same content", etag: etagOf(right), checksum: crc, found: true, prepare: func(o *openSite) {
			o.store(cluster.NewObjectID(), wrong)
			o.store(cluster.NewObjectID(), right)
		}},
		{what: "same size", etag: etagOf(right), prepare: func(o *openSite) { o.store(cluster.NewObjectID(), wrong) }},
		{what: "same MD5, other checksum", etag: etagOf(wrong), checksum: crc,
			prepare: func(o *openSite) { o.store(cluster.NewObjectID(), wrong) }},
		{what: "nothing to compare", etag: s3.RandomETag(),
			prepare: func(o *openSite) { o.store(cluster.NewObjectID(), right) }},
	} {
		t.Run(c.what, func(t *testing.T) {
			t.Parallel()
			// The key "k" refers to an object on a server that has left the volume.
			st := newSiteOf(t, 0, killed)
			o := st.open()
			removed := cluster.NewServiceID(cluster.TypeObject, 7)
			o.lost = cluster.Link{Server: removed, Object: cluster.NewObjectID()}
			o.name(cluster.Entry{Key: "k", Size: int64(len(right)), ETag: c.etag, Checksum: c.checksum,
				Content: o.lost})
			c.prepare(o)
			must.Succeed(t, o.r.close(t.Context()))

			// The lost object is the one problem. It is either repaired, or has a loss record.
			s, said := st.check(Options{Rebuild: true})
			losses, err := loss.In(st.fs, discovery.VolumeDir(st.volume.ID)).List()
			must.Succeed(t, err)
			repaired := s.Repaired == 1
			stillLost := len(losses) > 0
			if s.Problems != 1 || repaired != c.found || stillLost == c.found {
				t.Fatalf("%+v, marks %v\n%s", s, losses, strings.Join(said, "\n"))
			}
			if !c.found {
				return
			}
			// After a repair, the key must lead to the right bytes.
			o = st.open()
			defer func() { must.Succeed(t, o.r.close(t.Context())) }()
			e, err := o.nameOfKey("k").Lookup(t.Context(), cluster.LookupRequest{Bucket: 1, Key: "k"})
			must.Succeed(t, err)
			var got bytes.Buffer
			must.Succeed(t, o.bytes.ReadObject(t.Context(), e.Content.Object, 0, e.Size, &got))
			if !bytes.Equal(got.Bytes(), right) {
				t.Errorf("the name has the bytes %.10q", got.Bytes())
			}
		})
	}
}

// TestMovedWithoutTree loses the tree of an object server that has the moved objects of two names.
// The small object is only in the server's log. A rebuild recovers only objects that names refer
// to. No name refers to these two yet, but they must be recovered all the same.
func TestMovedWithoutTree(t *testing.T) {
	t.Parallel()
	const killed = false
	st := newSiteOf(t, 0, killed)
	server := st.volume.Objects()[0]
	r, err := newRun(Options{FS: st.fs, Volume: st.volume, Own: st.own,
		Objects: func() objserver.Options {
			o := objectOptions()
			o.SmallBytes = 0 // the default, with which small payloads go to the log
			return o
		}},
		func(p Problem) { t.Error(p.Err) })
	must.Succeed(t, err)
	must.Succeed(t, r.openNames(t.Context()))
	must.Succeed(t, r.openObjects(t.Context()))
	t.Cleanup(func() { _ = r.close(t.Context()) })

	// Each name refers to an object on a server that has left the volume. The copy that a move has
	// made of the object is on the remaining server.
	o := &openSite{site: st, r: r, bytes: r.objects[server]}
	for key, size := range map[string]int{"small": 3000, "large": 100_000} {
		lost := cluster.Link{Server: cluster.NewServiceID(cluster.TypeObject, 7), Object: cluster.NewObjectID()}
		o.name(cluster.Entry{Key: key, Size: int64(size), ETag: "x", Content: lost})
		o.store(relocate.Successor(lost.Object), make([]byte, size))
	}
	must.Succeed(t, r.lossDir().Add(loss.Record{Kind: loss.Restored, Service: st.volume.Names[0]}))

	// Crash the servers, and remove the tree.
	st.fs = st.fs.CrashClone(memfs.Everything)
	for dir, f := range st.files(server) {
		if strings.HasPrefix(f, "tree-") || f == "roots" {
			must.Succeed(t, st.fs.Remove(dir+f))
		}
	}
	if _, said := st.check(Options{}); !strings.Contains(strings.Join(said, "\n"), "may only have moved") {
		t.Errorf("a plain check does not warn before the names are deleted: %q", said)
	}
	rebuilds := 0
	s, said := st.check(Options{Rebuild: true, Payloads: true,
		Rebuilt: func(cluster.ServiceID, objserver.RebuildReport) { rebuilds++ }})
	if s.Problems != s.Repaired || s.Links != 2 || rebuilds == 0 {
		t.Errorf("%+v after %d rebuilds\n%s", s, rebuilds, strings.Join(said, "\n"))
	}
}
