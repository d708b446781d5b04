package nameserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/base/hold"
	"ostor/internal/base/hold/holdtest"
	"ostor/internal/cluster"
	"ostor/internal/cluster/replicaorder"
	"ostor/internal/fault"
	"ostor/internal/rpc/wire"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/must"
	"ostor/nameserver/internal/table"
	"ostor/nameserver/replica"
)

// farVolume is a volume as a gateway in another process sees it.
type farVolume struct {
	*volume
	gateway *discovery.Topology
	ctx     context.Context // the context of a request that may wait a minute while its service moves

	// If the function "accident" is set, it runs in place of the delivery of the next change. The
	// caller of that change then sees a broken connection. The function may deliver the change by
	// calling send, at once or later.
	accident func(send func() error)
	old      bool // the name servers are of a release without tickets
}

// serverConn is a connection to one process of a name server.
type serverConn struct {
	v     *farVolume
	to    *Server
	owner *fake.Owner
}

// notExecuted is the error of a call that has certainly not reached its server.
type notExecuted struct{ error }

func (e notExecuted) Unwrap() error   { return e.error }
func (notExecuted) NotExecuted() bool { return true }

// Call delivers a call to the server, unless the test simulates a dead process, an old release or a
// broken connection.
func (l serverConn) Call(ctx context.Context, op uint16, request, reply []byte) ([]byte, error) {
	if l.owner.Lost() {
		return nil, notExecuted{fault.Unavailable}
	}
	needsTickets := op > 0x8000 || wire.OpName(op) == "SETTLE" // the highest bit says that a call has a ticket
	if l.v.old && needsTickets {
		return nil, fault.NotSupported
	}
	// The hook l.v.accident runs only once, in place of the delivery of the next change. The
	// request is copied, because the hook may deliver the request later.
	if accident := l.v.accident; accident != nil && !wire.Idempotent(op, request) {
		l.v.accident = nil
		request = slices.Clone(request)
		accident(func() error {
			_, err := wire.ServeName(ctxb, l.to, op, request, nil)
			return err
		})
		return nil, fault.New(fault.Unavailable, "the connection broke")
	}
	return wire.ServeName(hold.Without(ctx), l.to, op, request, reply[:0])
}

// newFarVolume returns a volume with the given number of name servers, and a gateway that reaches
// them through connections which the test can break.
func newFarVolume(t *testing.T, names int) *farVolume {
	v := &farVolume{volume: newVolume(t, names), ctx: hold.With(ctxb, &holdtest.Request{For: time.Minute})}
	for _, id := range v.ids {
		v.publish(id)
	}
	var err error
	v.gateway, err = discovery.New(discovery.Options{FS: v.fs, Volume: v.topology.Volume().ID,
		DialName: func(_ context.Context, _ discovery.Owner, id cluster.ServiceID) (wire.Caller, error) {
			if v.servers[id] == nil {
				return nil, fault.Unavailable
			}
			return serverConn{v, v.servers[id], v.owners[id]}, nil
		}})
	must.Succeed(t, err)
	cleanup.Register(t, func() { _ = v.gateway.Close() })
	return v
}

// publish writes the claim and the address of a server's present owner, so that the gateway finds
// it.
func (v *farVolume) publish(id cluster.ServiceID) {
	dir := discovery.ServiceDir(id)
	g := v.owners[id].Gen
	claim, err := v.fs.Create(dir + "/gen/" + fsbackend.GenerationName(g) + ".claim")
	must.Succeed(v.t, err)
	must.Succeed(v.t, claim.Close())
	// The address is a placeholder, because the gateway of a farVolume calls the servers directly.
	must.Succeed(v.t, discovery.PublishOwner(v.fs, dir,
		discovery.Owner{Service: id, Host: 1, Generation: cluster.Generation(g), Addresses: []string{"line"}}))
}

// replace kills a server, and starts its successor.
func (v *farVolume) replace(id cluster.ServiceID) {
	v.kill(id)
	v.start(id)
	v.publish(id)
}

// dumpOf returns the entries of a server that clients can change: buckets, versions, records and
// uploads, but no receipts.
func dumpOf(t *testing.T, s *Server) (all []string) {
	t.Helper()
	for k, value := range contents(t, s) {
		// The letters are the tags of the tables of buckets, current versions, service records,
		// uploads and noncurrent versions.
		ofClients := bytes.IndexByte([]byte("boruv"), k[0]) >= 0
		if ofClients && !bytes.HasPrefix([]byte(k), table.ReceiptRecords) {
			all = append(all, fmt.Sprintf("%q %x", k, value))
		}
	}
	slices.Sort(all)
	return all
}

// changeCase is a change that must happen exactly once. The function "do" makes the change. The
// function "undo" makes a later change by another client, after which the server's data does not
// show whether the first change has happened.
type changeCase struct {
	do   func(ctx context.Context, ns cluster.NameServer) (any, error)
	undo func(ns cluster.NameServer) error
}

// changeCases returns a case for each kind of change that can have a ticket. It creates the names,
// guards and uploads that these changes need.
func changeCases(v *farVolume) map[string]changeCase {
	const objectServer = 1
	const bucket, key = 7, "k"
	s := v.servers[v.ids[0]]
	now := v.clock.Now()
	// guarded returns a new object with a guard. Its id is the same in each run, so that results
	// can be compared.
	guarded := func() cluster.Link {
		l := cluster.Link{Server: v.links.Make(objectServer).Server,
			Object: cluster.ObjectID{byte(s.guards.len() + 1), 1}}
		must.Succeed(v.t, s.Guard(ctxb, cluster.Guard{Bucket: bucket, Key: key, Content: l, Timeout: time.Hour}))
		return l
	}

	// The key exists with the ETag "first". The writes of the cases replace it, on that condition.
	create := cluster.CreateEntryRequest{Bucket: bucket, Versioning: cluster.VersioningEnabled,
		Entry: cluster.Entry{Key: key, Modified: now, ETag: "first"}, Condition: cluster.Condition{IfMatch: "first"}}
	_, err := s.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: bucket, Entry: create.Entry})
	must.Succeed(v.t, err)
	create.Entry.ETag = "second"
	create.Entry.Size = 1
	whole := create
	whole.Entry.Content = guarded()

	// Upload 1 is running and has a part. Upload 2 is still to be created. The bucket "old" exists.
	parts := []cluster.Part{{Number: 1, Size: 1, ETag: "p", Modified: now, Content: guarded()}}
	uploaded := cluster.Part{Number: 1, Size: 1, ETag: "p", Modified: now, Content: guarded()}
	next := cluster.Part{Number: 2, Size: 1, ETag: "q", Modified: now, Content: guarded()}
	upload := cluster.Upload{ID: cluster.UploadID{1}, Key: key, Initiated: now, Template: cluster.Entry{Modified: now}}
	must.Succeed(v.t, s.CreateUpload(ctxb, bucket, upload))
	must.Succeed(v.t, s.PutPart(ctxb, bucket, key, upload.ID, uploaded))
	upload.ID = cluster.UploadID{2}
	b, err := s.CreateBucket(ctxb, cluster.Bucket{Name: "old", ID: 8, Owner: 1, Created: now})
	must.Succeed(v.t, err)
	b.Versioning = cluster.VersioningEnabled

	name := cluster.LookupRequest{Bucket: bucket, Key: key}
	// overwrite gives the key the ETag "first" again, so that a repeated write would pass its
	// condition.
	overwrite := func(ns cluster.NameServer) error {
		_, err := ns.CreateEntry(ctxb, cluster.CreateEntryRequest{Bucket: bucket, Versioning: create.Versioning,
			Entry: cluster.Entry{Key: key, Modified: now, ETag: "first"}})
		return err
	}
	abort := func(id cluster.UploadID) func(cluster.NameServer) error {
		return func(ns cluster.NameServer) error { return ns.AbortUpload(ctxb, bucket, key, id) }
	}
	// withoutIDs clears the ids of part tables and of embedded bytes, which a receipt does not
	// have.
	withoutIDs := func(e cluster.Entry, err error) (any, error) {
		e.Table = cluster.ObjectID{}
		if e.Content.Embedded() {
			e.Content = cluster.Link{}
		}
		return e, err
	}
	type server = cluster.NameServer
	// The request "late" creates a replica that is older than the current version. The server
	// chooses the replica's version id.
	late := create
	late.Entry = replicaAt("late", now.Add(-time.Hour), replicaorder.Position{Time: now.Add(-time.Hour)})
	// The numbers in the calls of DeleteBucket are the bucket's id and epoch.
	return map[string]changeCase{
		"replica": {func(ctx context.Context, ns server) (any, error) { return ns.CreateEntry(ctx, late) }, overwrite},
		"create":  {func(ctx context.Context, ns server) (any, error) { return ns.CreateEntry(ctx, whole) }, overwrite},
		"embed": {func(ctx context.Context, ns server) (any, error) {
			return withoutIDs(ns.CreateEmbedded(ctx, create, []byte("x")))
		}, overwrite},
		"parts": {func(ctx context.Context, ns server) (any, error) {
			return withoutIDs(ns.CreateFromParts(ctx, create, parts))
		}, overwrite},
		"update": {func(ctx context.Context, ns server) (any, error) {
			return ns.UpdateEntry(ctx, cluster.UpdateEntryRequest{LookupRequest: name,
				Set: []cluster.Attribute{{ID: cluster.AttrACL, Value: []byte("a")}}})
		}, overwrite},
		"delete": {func(ctx context.Context, ns server) (any, error) {
			return ns.DeleteEntry(ctx,
				cluster.DeleteEntryRequest{LookupRequest: name, Versioning: create.Versioning, Modified: now})
		}, overwrite},
		"begin upload": {func(ctx context.Context, ns server) (any, error) {
			return 0, ns.CreateUpload(ctx, bucket, upload)
		}, abort(upload.ID)},
		"part": {func(ctx context.Context, ns server) (any, error) {
			return 0, ns.PutPart(ctx, bucket, key, cluster.UploadID{1}, next)
		}, abort(cluster.UploadID{1})},
		"complete": {func(ctx context.Context, ns server) (any, error) {
			return ns.CompleteUpload(ctx, cluster.CompleteUploadRequest{Bucket: bucket, Key: key, Modified: now,
				Versioning: create.Versioning, ID: cluster.UploadID{1}, ETag: "e-1",
				Parts: []cluster.CompletePart{{Number: 1, ETag: "p"}}})
		}, overwrite},
		"abort": {func(ctx context.Context, ns server) (any, error) {
			return 0, ns.AbortUpload(ctx, bucket, key, cluster.UploadID{1})
		}, overwrite},
		"create bucket": {func(ctx context.Context, ns server) (any, error) {
			return ns.CreateBucket(ctx, cluster.Bucket{Name: "new", ID: 9, Owner: 1, Created: now})
		}, func(ns server) error { return ns.DeleteBucket(ctxb, "new", 9, 1) }},
		"update bucket": {func(ctx context.Context, ns server) (any, error) { return ns.UpdateBucket(ctx, b) },
			func(ns server) error { return ns.DeleteBucket(ctxb, "old", 8, 2) }},
		"delete bucket": {func(ctx context.Context, ns server) (any, error) {
			return 0, ns.DeleteBucket(ctx, "old", 8, 1)
		}, func(ns server) error {
			_, err := ns.CreateBucket(ctxb, b)
			return err
		}},
		"records": {func(ctx context.Context, ns server) (any, error) {
			return 0, ns.ApplyRecords(ctx, []cluster.RecordChange{{Name: "/u/a", Value: []byte("x")}})
		}, func(ns server) error { return ns.ApplyRecords(ctxb, []cluster.RecordChange{{Name: "/u/a", Expect: 1}}) }},
	}
}

// TestChangesHappenOnce loses the reply to each kind of change, or delays its request. The caller
// must get the same result as without the fault. The change must not happen a second time, even
// after another client has undone it.
func TestChangesHappenOnce(t *testing.T) {
	t.Parallel()
	const nameServers = 1
	var names []string
	usual := map[string]any{}
	// run calls f with a new volume, and with the case of the given name.
	run := func(name string, f func(*testing.T, *farVolume, changeCase, cluster.NameServer)) {
		synctest.Test(t, func(t *testing.T) {
			v := newFarVolume(t, nameServers)
			cases := changeCases(v)
			ns, err := v.gateway.NameServerOfBucket("any")
			must.Succeed(t, err)
			for n := range cases {
				if !slices.Contains(names, n) {
					names = append(names, n)
				}
			}
			f(t, v, cases[name], ns)
		})
	}
	// This first run only collects the names of the cases.
	run("", func(*testing.T, *farVolume, changeCase, cluster.NameServer) {})
	for _, name := range names {
		// Without a fault, learn the usual result.
		run(name, func(_ *testing.T, v *farVolume, c changeCase, ns cluster.NameServer) {
			var err error
			usual[name], err = c.do(v.ctx, ns)
			must.Succeed(t, err)
		})
		// The server makes the change, and dies before it replies.
		run(name, func(t *testing.T, v *farVolume, c changeCase, ns cluster.NameServer) {
			var want []string
			// v.accident runs in place of the delivery of the next change, and its function "send"
			// delivers the change. Here the server is then replaced, and the change is undone.
			v.accident = func(send func() error) {
				must.Succeed(t, send())
				must.Succeed(t, v.servers[v.ids[0]].Flush(ctxb))
				v.replace(v.ids[0])
				must.Succeed(t, c.undo(v.servers[v.ids[0]]))
				want = dumpOf(t, v.servers[v.ids[0]])
			}
			got, err := c.do(v.ctx, ns)
			if err != nil || !reflect.DeepEqual(got, usual[name]) {
				t.Errorf("%s without a reply: got %+v, %v\nwant %+v", name, got, err, usual[name])
			}
			if got := dumpOf(t, v.servers[v.ids[0]]); !slices.Equal(got, want) {
				t.Errorf("%s happened again:\n%q\nwant\n%q", name, got, want)
			}
		})
		// The first try arrives only after the retry has succeeded.
		run(name, func(t *testing.T, v *farVolume, c changeCase, ns cluster.NameServer) {
			var late func() error
			v.accident = func(send func() error) { late = send }
			got, err := c.do(v.ctx, ns)
			if err != nil || !reflect.DeepEqual(got, usual[name]) {
				t.Errorf("%s whose first try is late: got %+v, %v\nwant %+v", name, got, err, usual[name])
			}
			must.Succeed(t, c.undo(v.servers[v.ids[0]]))
			if err := late(); !errors.Is(err, errSettled) {
				t.Errorf("the late first try of %s: got %v, want it refused", name, err)
			}
		})
	}
}

// TestLateTryAfterRefusal delays the first try of a conditional write, and lets the retry fail its
// condition. The client was told that the write has not happened. So the first try must be refused
// when it arrives, although the condition holds by then.
func TestLateTryAfterRefusal(t *testing.T) {
	t.Parallel()
	const bucket, nameServers = 7, 1
	synctest.Test(t, func(t *testing.T) {
		v := newFarVolume(t, nameServers)
		ns, _ := v.gateway.KeysFor(bucket, "k")
		r := cluster.CreateEntryRequest{Bucket: bucket, Entry: cluster.Entry{Key: "k", Modified: v.clock.Now()},
			Condition: cluster.Condition{IfNoneMatch: "*"}}
		_, err := ns.CreateEntry(v.ctx, r)
		must.Succeed(t, err)

		// The key exists, so the retry of a second write fails. The first try of that write is not
		// delivered yet: the function "late" will send it.
		var late func() error
		v.accident = func(send func() error) { late = send }
		if _, err := ns.CreateEntry(v.ctx, r); !errors.Is(err, fault.Precondition) {
			t.Fatalf("got %v, want fault.Precondition", err)
		}
		remove(t, v.servers[v.ids[0]], bucket, "k")
		if err := late(); !errors.Is(err, errSettled) {
			t.Errorf("got %v, want the late try refused", err)
		}
	})
}

// TestSupersededServer sends changes to a name server that has lost its lease without knowing it.
// Callers must get fault.Unavailable. They would take fault.Stale for a final answer, such as a
// wrong epoch.
func TestSupersededServer(t *testing.T) {
	t.Parallel()
	const (
		epoch       = 1
		noForce     = false
		nameServers = 1
	)
	v := newVolume(t, nameServers)
	id := v.ids[0]
	ns := wire.NewNameServer(olderServer{v.servers[id]}) // only so that the calls go through the wire format
	const bucket, wrongEpoch = 7, 5
	b, err := ns.CreateBucket(ctxb, cluster.Bucket{Name: "b", ID: bucket, Owner: 1, Created: v.clock.Now()})
	must.Succeed(t, err)
	if err := ns.DeleteBucket(ctxb, "b", bucket, wrongEpoch); fault.KindOf(err) != fault.Stale {
		t.Errorf("a wrong epoch: got %v", err)
	}
	v.owners[id].Lose()
	_, updated := ns.UpdateBucket(ctxb, b)
	for _, err := range []error{updated, ns.SealBucket(ctxb, bucket, epoch, noForce),
		ns.DropGuard(ctxb, []cluster.Link{{}})} {
		if fault.KindOf(err) != fault.Unavailable {
			t.Errorf("got %v, want fault.Unavailable", err)
		}
	}
	v.kill(id)
}

// TestPartnerSettles kills a name server for good, just before or after it changes one of its
// records. The gateway must learn from the partner whether the change was made, so that it happens
// exactly once.
func TestPartnerSettles(t *testing.T) {
	t.Parallel()
	const nameServers = 2
	for _, arrives := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			v := newFarVolume(t, nameServers)
			v.awaitIdle()
			all, err := v.gateway.RecordServers()
			must.Succeed(t, err)
			// The next change is delivered or not, and then its name server dies before it can
			// answer.
			v.accident = func(send func() error) {
				if arrives {
					must.Succeed(t, send())
				}
				v.kill(v.ids[0])
			}
			must.Succeed(t, all[0].ApplyRecords(v.ctx, []cluster.RecordChange{{Name: "/u/a", Value: []byte("x")}}))
			// Each change raises the record's epoch by one.
			if r, err := all[0].GetRecord(v.ctx, "/u/a"); err != nil || r.Epoch != 1 {
				t.Errorf("arrives %t: got %+v, %v, want one change", arrives, r, err)
			}
		})
	}
}

// TestOlderServerGetsNoTickets changes names at a name server of 0.3.0. If a reply is lost, the
// outcome stays unknown.
func TestOlderServerGetsNoTickets(t *testing.T) {
	t.Parallel()
	const bucket, nameServers = 7, 1
	synctest.Test(t, func(t *testing.T) {
		v := newFarVolume(t, nameServers)
		v.old = true
		ns, _ := v.gateway.KeysFor(bucket, "k")
		r := cluster.CreateEntryRequest{Bucket: bucket, Versioning: cluster.VersioningEnabled,
			Entry: cluster.Entry{Key: "k", Modified: v.clock.Now()}}
		_, err := ns.CreateEntry(v.ctx, r)
		must.Succeed(t, err)

		// The second write arrives, but its reply is lost. It must not be repeated.
		v.accident = func(send func() error) { must.Succeed(t, send()) }
		if _, err := ns.CreateEntry(v.ctx, r); !errors.Is(err, fault.Unavailable) || discovery.NotExecuted(err) {
			t.Errorf("got %v, want an unknown outcome", err)
		}
		if n := len(read(t, v.servers[v.ids[0]], bucket)); n != 2 {
			t.Errorf("two writes have made %d versions", n)
		}
	})
}

// TestReceiptsGoAway checks that receipts do not pile up, that backups leave them out, and that
// they are removed after cluster.ReceiptsLast, but not earlier.
func TestReceiptsGoAway(t *testing.T) {
	t.Parallel()
	const nameServers, cutID = 1, 1
	synctest.Test(t, func(t *testing.T) {
		v := newFarVolume(t, nameServers)
		v.garbageDelay = time.Minute // without a delay, the server looks for garbage 50 times a second
		v.replace(v.ids[0])
		s := v.servers[v.ids[0]]
		ns, _ := v.gateway.NameServerOfBucket("any")
		records, _ := v.topology.NameServerOfRecord("/u/")
		// count returns the number of stored receipts.
		count := func() (n int) {
			must.Succeed(t, s.view(func(snap *store.Snapshot) error {
				each := func(_, _ []byte) error {
					n++
					return nil
				}
				return errors.Join(scan(snap, []byte{table.TagReceipt}, each), scan(snap, table.ReceiptRecords, each))
			}))
			return n
		}
		// Make 20 changes of keys and 20 changes of records.
		for i := range 20 {
			e := cluster.Entry{Key: fmt.Sprint(i), Modified: v.clock.Now()}
			_, err := ns.CreateEntry(v.ctx, cluster.CreateEntryRequest{Bucket: 7, Entry: e})
			must.Succeed(t, err)
			change := cluster.RecordChange{Name: fmt.Sprint("/u/", i), Value: []byte("x")}
			must.Succeed(t, ns.ApplyRecords(v.ctx, []cluster.RecordChange{change}))
		}
		if n := count(); n != 2 {
			t.Errorf("changes one after the other have left %d receipts, want one for keys and one for records", n)
		}

		// A backup has the 20 keys and the 20 records, and no receipts.
		newCut(t, s, cutID, cluster.CutPosition{})
		if n := len(cutItems(t, s, cluster.ReadCutRequest{ID: cutID, Slots: everySlot})); n != 40 {
			t.Errorf("a snapshot has %d items, want 40", n)
		}

		// receiptJob removes a receipt that it has seen unchanged for ReceiptsLast. So a receipt
		// can stay for up to twice that time.
		time.Sleep(cluster.ReceiptsLast)
		if count() != 2 {
			t.Error("receipts were removed early")
		}
		time.Sleep(cluster.ReceiptsLast)
		if count() != 0 {
			t.Error("receipts stay")
		}
		// The records themselves stay.
		if list, _, err := records.ListRecords(ctxb, "/", "", 0); err != nil || len(list) != 20 {
			t.Errorf("got %d records, %v", len(list), err)
		}
	})
}

// TestEarlySweep checks that receiptRange.sweep removes no receipt that is younger than
// cluster.ReceiptsLast, even if sweep is called early. receiptJob calls sweep early when the job
// retries after a failure in another range of receipts.
func TestEarlySweep(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		removed := false
		// This fake receiptRange always lists one receipt, which never changes. Its function
		// "update" removes nothing, and only records that a removal was tried.
		receipts := receiptRange{
			each: func(_ context.Context, fn func(k, v []byte) error) error { return fn([]byte("k"), []byte("v")) },
			update: func(context.Context, func(replica.Editor) error) error {
				removed = true
				return nil
			}}
		begun := time.Now()
		for _, age := range []time.Duration{0, time.Second, cluster.ReceiptsLast - 1, cluster.ReceiptsLast} {
			time.Sleep(age - time.Since(begun))
			if err := receipts.sweep(t.Context()); err != nil || removed != (age == cluster.ReceiptsLast) {
				t.Errorf("after %v: removed = %v, %v", age, removed, err)
			}
		}

		// If the removal of old receipts fails, the next sweep tries it again at once. The sleep
		// only makes the receipts old enough for the first attempt.
		time.Sleep(cluster.ReceiptsLast)
		for i, want := range []error{fault.Unavailable, fault.Unavailable, nil} {
			receipts.update = func(context.Context, func(replica.Editor) error) error { return want }
			if err := receipts.sweep(t.Context()); !errors.Is(err, want) {
				t.Errorf("attempt %d of a removal: got %v, want %v", i+1, err, want)
			}
		}
	})
}
