package nameserver

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

// driver creates random requests for one bucket of a name server.
type driver struct {
	st     *site
	r      *rand.Rand
	bucket cluster.BucketID
	count  int // number of requests so far
}

// request sends the next request to the server, and applies it to the model.
func (d *driver) request(t *testing.T, s *Server, model *clustertest.Names) {
	t.Helper()
	next := d.next(model)
	v, err := next.do(s)
	if err != nil {
		t.Fatalf("%s: %v", next.name, err)
	}
	next.apply(model, v)
}

// step is one request. do sends it to the server, and apply changes the model in the same way.
// apply gets the version that do has returned, or newestEver if do has failed.
type step struct {
	name  string
	do    func(s *Server) (v cluster.VersionID, err error)
	apply func(m *clustertest.Names, v cluster.VersionID)
}

var (
	ctxb = context.Background()

	// newestEver stands for the unknown id of a version whose write has failed, but may have
	// happened. It sorts after all real ids.
	newestEver = cluster.VersionID{Generation: 1<<64 - 1}
)

// next chooses a random request. m is the model of the bucket's present state.
func (d *driver) next(m *clustertest.Names) step {
	d.count++
	key := fmt.Sprintf("dir%d/k\x00%d", d.r.IntN(2), d.r.IntN(4))
	versioning := cluster.Versioning(d.r.IntN(3))
	etag := fmt.Sprintf("etag-%d", d.count)
	changesNoName := func(*clustertest.Names, cluster.VersionID) {}
	// The first five kinds of requests change names. The other kinds affect only the link index and
	// the garbage.
	switch n := d.r.IntN(28); {
	case n < 8:
		return d.put(key, etag, versioning)
	case n < 12:
		return d.deleteCurrent(key, versioning)
	case n < 14:
		return d.deleteVersion(m)
	case n < 16:
		return d.update(m, key)
	case n < 20:
		abort := n == 19
		return d.multipart(key, etag, versioning, abort)
	case n < 23:
		rows := 1 + d.r.IntN(9)
		return step{"index", func(s *Server) (v cluster.VersionID, err error) {
			return v, stepIndex(s, rows)
		}, changesNoName}
	case n < 24:
		return step{"drop", func(s *Server) (v cluster.VersionID, err error) {
			l, err := d.guard(s, key)
			if err == nil {
				err = s.DropGuard(ctxb, []cluster.Link{l})
			}
			return v, err
		}, changesNoName}
	case n < 25:
		return step{"collect", func(s *Server) (v cluster.VersionID, err error) {
			d.st.clock.Advance(time.Second)
			return v, s.CollectNow(ctxb)
		}, changesNoName}
	}
	return step{"move", func(s *Server) (v cluster.VersionID, err error) { return v, d.move(s) }, changesNoName}
}

// move replaces the link of a random object by a new one, as the removal of an object server does.
func (d *driver) move(s *Server) error {
	from := cluster.NewServiceID(cluster.TypeObject, uint64(1+d.r.IntN(2)))
	// List all objects of one of the two object servers, and choose one.
	all, err := s.ListLinks(ctxb, from, cluster.ObjectID{}, cluster.ObjectID{0xff})
	if fault.KindOf(err) == fault.Unavailable {
		return nil // the link index is being built
	}
	if err != nil || len(all.Objects) == 0 {
		return err
	}
	id := all.Objects[d.r.IntN(len(all.Objects))]
	names, err := s.FindLinks(ctxb, from, []cluster.ObjectID{id})
	if err != nil || len(names) == 0 { // an object without a name is garbage, and need not move
		return err
	}
	l, err := d.guard(s, names[0].Key)
	if err != nil {
		return err
	}
	err = s.ReplaceLink(ctxb, cluster.ReplaceLinkRequest{Bucket: d.bucket, Key: names[0].Key,
		Version: names[0].Version, Old: cluster.Link{Server: from, Object: id}, New: l})
	if fault.KindOf(err) == fault.NotFound { // the object was garbage, and the collector has just removed it
		return nil
	}
	return err
}

// guard creates an object on one of two object servers, and guards it for key.
func (d *driver) guard(s *Server, key string) (cluster.Link, error) {
	l := d.st.links.Make(uint64(1 + d.r.IntN(2)))
	return l, s.Guard(ctxb, cluster.Guard{Bucket: d.bucket, Key: key, Content: l, Timeout: time.Hour})
}

// put returns a step that writes a key. One object in eight is empty, and so needs no guard.
func (d *driver) put(key, etag string, versioning cluster.Versioning) step {
	e := cluster.Entry{Key: key, Modified: when, ETag: etag, UserMeta: []cluster.Header{{Name: "n", Value: etag}}}
	null := versioning != cluster.VersioningEnabled
	if d.r.IntN(8) > 0 {
		e.Size = int64(1 + d.r.IntN(1000))
	}
	return step{"put", func(s *Server) (v cluster.VersionID, err error) {
		if e.Size > 0 {
			e.Content, err = d.guard(s, key)
			if err != nil {
				return v, err
			}
		}
		got, err := s.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: d.bucket, Versioning: versioning, Entry: e,
			Notes: testNotes})
		return got.Version, err
	}, func(m *clustertest.Names, v cluster.VersionID) {
		e := e
		e.Version = v
		e.Null = null
		m.Add(e)
	}}
}

func (d *driver) deleteCurrent(key string, versioning cluster.Versioning) step {
	return d.delete(cluster.DeleteEntryRequest{LookupRequest: cluster.LookupRequest{Bucket: d.bucket, Key: key},
		Versioning: versioning, Modified: when, Owner: 3})
}

// delete returns the step that sends the request r to the server, and applies it to the model.
func (d *driver) delete(r cluster.DeleteEntryRequest) step {
	r.Notes = testNotes
	return step{"delete", func(s *Server) (cluster.VersionID, error) {
		got, err := s.DeleteEntry(ctxb, r)
		return got.Version, err
	}, func(m *clustertest.Names, v cluster.VersionID) { m.Delete(r, v) }}
}

// deleteVersion returns a step that deletes a random version of the model m, or a missing one if m
// is empty. A null version is named either by its id or as "null".
func (d *driver) deleteVersion(m *clustertest.Names) step {
	all := m.ListVersions(cluster.ListVersionsRequest{}).Entries
	r := cluster.DeleteEntryRequest{Modified: when,
		LookupRequest: cluster.LookupRequest{Bucket: d.bucket, Key: "none", Null: true}}
	if len(all) > 0 {
		e := all[d.r.IntN(len(all))]
		r.Key = e.Key
		r.Version = e.Version
		r.Null = false
		if e.Null && d.r.IntN(2) == 0 {
			r.Version = cluster.VersionID{}
			r.Null = true
		}
	}
	return d.delete(r)
}

// update returns a step that changes the tags of a key's current version. If the model m has none,
// the step accepts fault.NotFound.
func (d *driver) update(m *clustertest.Names, key string) step {
	const nullVersion = false // with the zero id, this finds the current version
	cur, ok := m.Find(key, cluster.VersionID{}, nullVersion)
	exists := ok && !cur.DeleteMarker
	r := cluster.UpdateEntryRequest{LookupRequest: cluster.LookupRequest{Bucket: d.bucket, Key: key},
		Set: []cluster.Attribute{{ID: cluster.AttrTags, Value: []byte(fmt.Sprint(d.count))}}, Notes: testNotes}
	return step{"update", func(s *Server) (v cluster.VersionID, err error) {
		_, err = s.UpdateEntry(ctxb, r)
		if !exists && errors.Is(err, fault.NotFound) {
			err = nil
		}
		return v, err
	}, func(m *clustertest.Names, _ cluster.VersionID) {
		if exists {
			cur.Attrs = r.Set
			m.Replace(cur)
		}
	}}
}

// multipart returns a step that uploads three parts, and the first of them twice. Each part is
// stored in 1 to 3 objects. Then the step completes the upload with parts 1 and 3, or aborts it.
func (d *driver) multipart(key, etag string, versioning cluster.Versioning, abort bool) step {
	id := cluster.NewUploadID()
	parts := make([]cluster.Part, 4)
	for i := range parts {
		parts[i] = cluster.Part{Number: int32(1 + i%3), Size: cluster.MinPartBytes, ETag: "p", Modified: when}
		parts[i].SetObjects(newPieces(1+d.r.IntN(3), parts[i].Size))
	}
	do := func(s *Server) (v cluster.VersionID, err error) {
		u := cluster.Upload{ID: id, Key: key, Initiated: when, Template: cluster.Entry{Modified: when, Owner: 8}}
		if err := s.CreateUpload(ctxb, d.bucket, u); err != nil {
			return v, err
		}
		for _, p := range parts {
			// Replace the part's objects by guarded ones of the same sizes.
			var pieces []cluster.Piece
			for _, size := range p.Objects {
				l, err := d.guard(s, key)
				if err != nil {
					return v, err
				}
				pieces = append(pieces, cluster.Piece{Size: size, Content: l})
			}
			p.SetObjects(pieces)
			if err := s.PutPart(ctxb, d.bucket, key, id, p); err != nil {
				return v, err
			}
		}
		if abort {
			return v, s.AbortUpload(ctxb, d.bucket, key, id)
		}
		e, err := s.CompleteUpload(ctxb, cluster.CompleteUploadRequest{Bucket: d.bucket, Versioning: versioning,
			Key: key, ID: id, Modified: when, ETag: etag,
			Parts: []cluster.CompletePart{{Number: 1, ETag: "p"}, {Number: 3, ETag: "p"}}, Notes: testNotes})
		return e.Version, err
	}
	return step{"multipart", do, func(m *clustertest.Names, v cluster.VersionID) {
		if !abort {
			m.Add(cluster.Entry{Key: key, Version: v, Null: versioning != cluster.VersioningEnabled, Modified: when,
				Owner: 8, Size: 2 * cluster.MinPartBytes, ETag: etag, PartCount: 2, Table: cluster.ObjectID(id)})
		}
	}}
}

// dump formats entries, so that tests can compare them as text. It leaves out the ids of versions,
// for which the order of the entries stands in. It also leaves out the links, which tests check
// with linksOf.
func dump(t testing.TB, entries []cluster.Entry) string {
	t.Helper()
	var b strings.Builder
	for _, e := range entries {
		e.Version = cluster.VersionID{}
		e.Content = cluster.Link{}
		fmt.Fprintf(&b, "%+v\n", e)
	}
	return b.String()
}

// read returns all versions in a bucket. It looks up each one, because a listing lacks some fields.
func read(t testing.TB, s *Server, bucket cluster.BucketID) []cluster.Entry {
	t.Helper()
	page, err := s.ListVersions(ctxb, cluster.ListVersionsRequest{Bucket: bucket, Limit: 10000})
	if err != nil {
		t.Fatal(err)
	}
	for i, e := range page.Entries {
		got, err := s.Lookup(ctxb, cluster.LookupRequest{Bucket: bucket, Key: e.Key, Version: e.Version})
		if err != nil {
			t.Fatal(err)
		}
		page.Entries[i] = got
	}
	return page.Entries
}

func modelEntries(m *clustertest.Names) []cluster.Entry {
	return m.ListVersions(cluster.ListVersionsRequest{Limit: 10000}).Entries
}

// linksOf returns the links of all versions, including the links in part tables.
func linksOf(t testing.TB, s *Server, bucket cluster.BucketID, entries []cluster.Entry) (ls []cluster.Link) {
	t.Helper()
	for _, e := range entries {
		if !e.Content.IsZero() {
			ls = append(ls, e.Content)
		}
		if e.PartCount > 0 {
			const offset, defaultLimit = 0, 0
			parts, err := s.Parts(ctxb, bucket, e.Key, e.Table, offset, defaultLimit)
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range parts {
				for l := range p.Objects {
					ls = append(ls, l)
				}
			}
		}
	}
	return ls
}

// TestModel sends random requests, kills and restarts the server in between, and compares all
// versions with a model.
func TestModel(t *testing.T) {
	t.Parallel()
	const noCleanStop, cleanStop = false, true
	r := testseed.Rand(t)
	st := newSite(memfs.New())
	st.opts.MemtableBytes = 64 << 10 // small, for many checkpoints
	d := &driver{st: st, r: r, bucket: 77}
	model := &clustertest.Names{}
	s := st.mustOpen(t, noCleanStop)
	for i := range longtest.Size(t, 400, 1500) {
		next := d.next(model)
		v, err := next.do(s)
		if err != nil {
			t.Fatalf("step %d, %s: %v", i, next.name, err)
		}
		next.apply(model, v)
		// Now and then kill the server, restart it cleanly, or make a checkpoint.
		switch n := r.IntN(150); {
		case n == 0:
			st.kill(s)
			s = st.mustOpen(t, noCleanStop)
		case n == 1:
			if err := s.Close(ctxb); err != nil {
				t.Fatal(err)
			}
			s = st.mustOpen(t, cleanStop)
		case n == 2:
			if err := s.Flush(ctxb); err != nil {
				t.Fatal(err)
			}
		case n > 20:
			continue // most steps skip the costly comparison
		}
		got := read(t, s, d.bucket)
		gotText := dump(t, got)
		wantText := dump(t, modelEntries(model))
		if gotText != wantText {
			t.Fatalf("after step %d, %s:\ngot\n%swant\n%s", i, next.name, gotText, wantText)
		}
		checkChanges(t, s, got)
		for j, e := range modelEntries(model) {
			if got[j].Version != e.Version {
				t.Fatalf("after step %d: version %s of %q, want %s", i, got[j].Version, e.Key, e.Version)
			}
		}
	}
	// After a garbage collection, all objects with a name must exist, and no others.
	st.clock.Advance(2 * time.Hour)
	if err := s.CollectNow(ctxb); err != nil {
		t.Fatal(err)
	}
	named := linksOf(t, s, d.bucket, read(t, s, d.bucket))
	for _, l := range named {
		if !st.links.Has(l) {
			t.Errorf("object %s has a name and was deleted", l.Object)
		}
	}
	if got := st.links.Len(); got != len(named) {
		t.Errorf("%d objects are left, %d have names", got, len(named))
	}
	// The collector's second check must never have had to save an object.
	if s.Stats().Spared > 0 {
		t.Errorf("%d queued objects were in use", s.Stats().Spared)
	}
}
