package s3

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
)

// faulty is a topology that injects faults into copies. onClone wraps CloneObject. onPart wraps
// PutPart and CreateFromParts.
type faulty struct {
	cluster.Topology
	clones  atomic.Int32
	onClone func(n int32, clone func() error) error // the argument n counts the clones from 1
	onPart  func(p *cluster.Part, put func() error) error
}

func (f *faulty) ObjectServer(id cluster.ServiceID) (cluster.ObjectServer, error) {
	o, err := f.Topology.ObjectServer(id)
	return &faultyObjects{o, f}, err
}

func (f *faulty) KeysFor(b cluster.BucketID, key string) (cluster.Keys, error) {
	k, err := f.Topology.KeysFor(b, key)
	return &faultyKeys{k, f}, err
}

type faultyObjects struct {
	cluster.ObjectServer
	f *faulty
}

// CloneObject lets the test's hook onClone, if there is one, decide whether the real call is made
// and what error is returned.
func (o *faultyObjects) CloneObject(ctx context.Context, id, from cluster.ObjectID, offset, length int64) (
	info cluster.ObjectInfo, err error) {
	clone := func() error {
		info, err = o.ObjectServer.CloneObject(ctx, id, from, offset, length)
		return err
	}
	if o.f.onClone == nil {
		err = clone()
	} else {
		err = o.f.onClone(o.f.clones.Add(1), clone)
	}
	return info, err
}

type faultyKeys struct {
	cluster.Keys
	f *faulty
}

// PutPart lets the test's hook onPart, if there is one, decide whether the real call is made and
// what error is returned.
func (k *faultyKeys) PutPart(ctx context.Context, b cluster.BucketID, key string, id cluster.UploadID,
	p cluster.Part) error {
	put := func() error { return k.Keys.PutPart(ctx, b, key, id, p) }
	if k.f.onPart == nil {
		return put()
	}
	return k.f.onPart(&p, put)
}

// CreateFromParts lets the test's hook onPart, if there is one, decide whether the real call is
// made and what error is returned. The hook sees the first part.
func (k *faultyKeys) CreateFromParts(ctx context.Context, r cluster.CreateEntryRequest, parts []cluster.Part) (
	e cluster.Entry, err error) {
	create := func() error {
		e, err = k.Keys.CreateFromParts(ctx, r, parts)
		return err
	}
	if k.f.onPart == nil {
		err = create()
	} else {
		err = k.f.onPart(&parts[0], create)
	}
	return e, err
}

// TestCopiesOfPiecesFail copies a range that spans several parts of an object into a new part,
// which then consists of pieces: one clone for each source part. Then it copies the object with
// that part. One step of each copy fails. A copy must have the right bytes, or not exist. After all
// objects are deleted, nothing may be left on the object servers.
func TestCopiesOfPiecesFail(t *testing.T) {
	t.Parallel()
	longtest.Only(t, "moves large objects")
	lost := fault.New(fault.Unavailable, "the connection was lost")
	// second returns a hook that makes the second clone fail with err. If done is set, the clone is
	// made, and only its reply is lost.
	second := func(err error, done bool) func(int32, func() error) error {
		return func(n int32, clone func() error) error {
			if n != 2 {
				return clone()
			}
			if done {
				_ = clone()
			}
			return err
		}
	}
	// Each case is named after what goes wrong. In these names, "a name" is the call that stores a
	// part or an entry at the name server.
	for _, tc := range []struct {
		name    string
		onClone func(int32, func() error) error
		onPart  func(*cluster.Part, func() error) error
		fails   bool // The copy fails. Otherwise the gateway works around the fault.
	}{
		{name: "nothing"},
		{name: "a clone", onClone: second(lost, false)},
		{name: "the reply to a clone", onClone: second(lost, true)},
		{name: "an object that has moved", onClone: second(fault.New(fault.NotFound, "moved"), false)},
		{name: "a name server that refuses pieces", onPart: func(p *cluster.Part, put func() error) error {
			if p.Pieces != nil {
				return fault.New(fault.NotSupported, "pieces")
			}
			return put()
		}},
		{name: "a name", onPart: func(*cluster.Part, func() error) error { return lost }, fails: true},
		{name: "a guard", onPart: func(*cluster.Part, func() error) error {
			return fault.New(fault.GuardGone, "expired")
		}, fails: true},
		{name: "the reply with a name", onPart: func(_ *cluster.Part, put func() error) error {
			_ = put()
			return lost
		}, fails: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			s := newSite(t, 1, 2)
			s.bucket("box")
			// The source has three parts. The range leaves out its first and last 100 bytes.
			body := strings.Repeat("0123456789abcdefg", cluster.MinPartBytes/17+1)
			etags := make([]string, 3)
			id := s.want(200, "", ask{method: "POST", target: "/box/from?uploads"}).between("UploadId")
			for i := range etags {
				etags[i] = s.want(200, "", ask{method: "PUT", body: body,
					target: fmt.Sprintf("/box/from?partNumber=%d&uploadId=%s", i+1, id)}).header.Get("Etag")
			}
			s.want(200, "", ask{method: "POST", target: "/box/from?uploadId=" + id, body: completeXML(etags...)})
			all := strings.Repeat(body, 3)[100 : 3*len(body)-100]

			// 1. Copy the range through the faulty gateway. If that fails, repeat it without the
			//    fault.
			f := &faulty{Topology: s.topology, onClone: tc.onClone, onPart: tc.onPart}
			other := s.through(f)
			defer other.gateway.Stop()
			id = s.want(200, "", ask{method: "POST", target: "/box/to?uploads"}).between("UploadId")
			part := ask{method: "PUT", target: "/box/to?partNumber=1&uploadId=" + id, header: []string{
				"X-Amz-Copy-Source: /box/from", fmt.Sprintf("X-Amz-Copy-Source-Range: bytes=100-%d", 3*len(body)-101)}}
			got := other.do(part)
			// A copy has succeeded only if the body of its reply has an ETag element.
			failed := got.between("ETag") == ""
			if failed != tc.fails {
				t.Fatalf("the copy of a range: %d %s", got.status, got.body)
			}
			if failed {
				got = s.want(200, "", part)
			}
			s.collect()
			last := s.want(200, "", ask{method: "PUT", target: "/box/to?partNumber=2&uploadId=" + id, body: "last"})
			s.want(200, "", ask{method: "POST", target: "/box/to?uploadId=" + id,
				body: completeXML(got.between("ETag"), last.header.Get("Etag"))})
			s.want(204, "", ask{method: "DELETE", target: "/box/from"})

			// 2. Copy the whole new object through the faulty gateway.
			f.clones.Store(0)
			got = other.do(ask{method: "PUT", target: "/box/copy", header: []string{"X-Amz-Copy-Source: /box/to"}})
			if failed := got.between("ETag") == ""; failed != tc.fails {
				t.Fatalf("the copy of the object: %d %s", got.status, got.body)
			}
			s.collect()
			if n := s.compareObjects(); n < 2 {
				t.Errorf("there are only %d objects", n)
			}

			// 3. Read and delete both objects. A copy that has failed need not exist.
			for _, key := range []string{"to", "copy"} {
				got := s.do(ask{method: "GET", target: "/box/" + key})
				if got.status == 404 && tc.fails && key == "copy" {
					continue
				}
				if got.status != 200 || got.body != all+"last" {
					t.Errorf("%s: %d, %d bytes, want %d", key, got.status, len(got.body), len(all)+4)
				}
				s.want(204, "", ask{method: "DELETE", target: "/box/" + key})
			}
			s.collect()
			if n := s.compareObjects(); n > 0 {
				t.Errorf("%d objects are left", n)
			}
		})
	}
}

// compareObjects checks that the object servers have exactly the objects that the names refer to,
// with the same sizes. It returns their number.
func (s *site) compareObjects() (n int) {
	s.t.Helper()
	var sizes sync.Map
	// Collect the sizes of all stored objects.
	for _, o := range s.cluster.Objects {
		must.Succeed(s.t, o.EachObject(s.t.Context(), func(id cluster.ObjectID, size int64) error {
			sizes.Store(id, size)
			return nil
		}))
	}

	// Each link must find its object, which is then crossed off. What remains are orphans.
	var found atomic.Int64
	for _, ns := range s.cluster.Names {
		must.Succeed(s.t, ns.EachLink(s.t.Context(), func(_ cluster.ServiceID, ref cluster.Referrer, size int64) error {
			if got, _ := sizes.LoadAndDelete(ref.Object); got != size {
				s.t.Errorf("an object of part %d of %q has %v bytes, want %d", ref.Part, ref.Key, got, size)
			}
			found.Add(1)
			return nil
		}))
	}
	sizes.Range(func(id, size any) bool {
		s.t.Errorf("object %v with %d bytes has no name", id, size)
		return true
	})
	return int(found.Load())
}
