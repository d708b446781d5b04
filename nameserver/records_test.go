package nameserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/cluster/clustertest"
	"ostor/internal/fault"
	"ostor/internal/testkit/cleanup"
	"ostor/internal/testkit/fake"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/nameserver/replica"
)

// volume is a volume of several name servers in one process.
type volume struct {
	t        testing.TB
	fs       *memfs.FS
	links    *clustertest.Links
	clock    *fake.Clock
	topology *discovery.Topology
	ids      []cluster.ServiceID
	servers  map[cluster.ServiceID]*Server
	owners   map[cluster.ServiceID]*fake.Owner

	garbageDelay time.Duration // applies to the servers that are started after it was set
}

const testFailoverTimeout = 200 * time.Millisecond

// newVolume starts a volume with the given number of name servers. At the end of the test it checks
// those that are running, and stops them.
func newVolume(t testing.TB, names int) *volume {
	t.Helper()
	// The garbage delay -1 means that there is none.
	v := &volume{t: t, fs: memfs.New(), links: clustertest.NewLinks(), clock: fake.NewClock(), garbageDelay: -1,
		servers: map[cluster.ServiceID]*Server{}, owners: map[cluster.ServiceID]*fake.Owner{}}
	made, err := discovery.CreateVolume(v.fs, discovery.VolumeSpec{Names: names, Objects: 1})
	must.Succeed(v.t, err)
	v.ids = made.Names
	v.topology, err = discovery.New(discovery.Options{FS: v.fs, Volume: made.ID, RetryFor: time.Millisecond})
	must.Succeed(v.t, err)
	cleanup.Register(t, func() {
		for _, id := range v.ids {
			if s := v.servers[id]; s != nil {
				if err := s.Check(context.Background()); err != nil {
					t.Errorf("check of %s: %v", id, err)
				}
			}
		}
		for _, id := range v.ids {
			v.kill(id)
		}
		_ = v.topology.Close()
	})
	for _, id := range v.ids {
		v.start(id)
	}
	return v
}

// options returns the options for the next generation of a name server.
func (v *volume) options(id cluster.ServiceID) Options {
	g := uint64(1)
	if o := v.owners[id]; o != nil {
		g = o.Gen + 1
	}
	v.owners[id] = &fake.Owner{Gen: g}
	p := PartnersOf(v.topology, id)
	if p != nil {
		p.Patience = testFailoverTimeout
	}
	return Options{FS: v.fs, Dir: discovery.ServiceDir(id), Owner: v.owners[id], Objects: v.links, Partners: p,
		Clock:        v.clock.Now,
		SegmentBytes: 1 << 20, LogBytes: 8 << 20, GarbageDelay: v.garbageDelay, Logger: slog.New(slog.DiscardHandler)}
}

func (v *volume) start(id cluster.ServiceID) {
	v.t.Helper()
	s, err := Open(context.Background(), v.options(id))
	must.Succeed(v.t, err)
	v.servers[id] = s
	v.topology.SetLocalName(id, s)
}

// kill ends a name server like kill -9.
func (v *volume) kill(id cluster.ServiceID) {
	if s := v.servers[id]; s != nil {
		v.topology.SetLocalName(id, nil)
		v.owners[id].Lose()
		_ = s.Close(context.Background())
		delete(v.servers, id)
	}
}

// settle waits until all records are on two name servers.
func (v *volume) settle() {
	v.t.Helper()
	alone := func(id cluster.ServiceID) bool {
		s := v.servers[id]
		return s != nil && s.Stats().RecordCopies < 2
	}
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(testFailoverTimeout / 20) {
		if !slices.ContainsFunc(v.ids, alone) {
			return
		}
	}
	v.t.Fatal("the records are not on two name servers")
}

// awaitIdle waits until all records are on two name servers, and all goroutines are idle. Tests
// call it before they kill a server. The method settle is not enough for that: a server that has
// just started reports its stored role until it has heard from its partner. awaitIdle needs a
// synctest bubble, because in real time a busy machine can end a term between the last poll and the
// kill.
func (v *volume) awaitIdle() {
	v.t.Helper()
	time.Sleep(2 * testFailoverTimeout)
	v.settle()
	synctest.Wait()
}

// home returns the i-th name server as clients use it: its partner answers when it is down.
func (v *volume) home(i int) cluster.NameServer {
	all, err := v.topology.NameServers()
	must.Succeed(v.t, err)
	return all[i]
}

// TestConformanceReplicated runs the conformance tests on a name server whose records are also on
// its partner. One run first restarts the server after an outage.
func TestConformanceReplicated(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "runs the contract a second time")
	const nameServers = 3
	for _, restarted := range []bool{false, true} {
		// A quick run has only the case with the restart, which covers the other case too.
		if !longtest.On(t) && !restarted {
			continue
		}
		t.Run(fmt.Sprintf("restarted %t", restarted), func(t *testing.T) {
			clustertest.NameServer(t, func(t *testing.T) clustertest.NameServerSetup {
				v := newVolume(t, nameServers)
				v.settle()
				if restarted {
					v.kill(v.ids[0])
					time.Sleep(2 * testFailoverTimeout) // long enough for the partner to take over
					v.start(v.ids[0])
				}
				return clustertest.NameServerSetup{Server: v.home(0), Links: v.links, Advance: v.clock.Advance,
					Collect: func(ctx context.Context) error { return v.servers[v.ids[0]].CollectNow(ctx) }}
			})
		})
	}
}

// TestOneDown checks that records can be read, listed and changed while any one name server is
// down. No record may be lost even if that server's directory is destroyed, and restored from an
// old backup.
func TestOneDown(t *testing.T) {
	t.Parallel()
	synctest.Test(t, oneDown)
}

// oneDown kills each of three name servers in turn, and creates buckets and users meanwhile. All of
// them must be there, before and after the server is back.
func oneDown(t *testing.T) {
	const nameServers = 3
	ctx := t.Context()
	v := newVolume(t, nameServers)
	v.settle()
	// Back up the first server now. The loop below restores it from this backup, which lacks all
	// buckets and users.
	var backup bytes.Buffer
	_, err := v.servers[v.ids[0]].Backup(ctx, v.ids[0], &backup)
	must.Succeed(t, err)
	created := map[string]cluster.BucketID{}
	for i, id := range v.ids {
		v.awaitIdle()
		v.kill(id)
		for n := range 12 {
			name := fmt.Sprintf("bucket-%d-%d", i, n)
			b := cluster.Bucket{Name: name, ID: cluster.BucketID(cluster.RandomID()), Owner: 7, Created: time.Now()}
			ns, err := v.topology.NameServerOfBucket(name)
			must.Succeed(t, err)
			b, err = ns.CreateBucket(ctx, b)
			must.Succeed(t, err)
			// The function "compare" lists the buckets of owner 8, so it also checks this update.
			b.Owner = 8
			_, err = ns.UpdateBucket(ctx, b)
			must.Succeed(t, err)
			created[name] = b.ID
			user, err := v.topology.NameServerOfRecord("/u/")
			must.Succeed(t, err)
			must.Succeed(t, user.ApplyRecords(ctx, []cluster.RecordChange{{Name: "/u/" + name, Value: []byte("x")},
				{Name: "/u/all", Value: []byte(name), Expect: cluster.AnyEpoch}}))
		}
		v.compare(created)
		if i == 0 { // the first server also loses its directory
			v.destroy(id)
			v.restore(id, backup.Bytes())
		}
		v.start(id)
		v.compare(created)
	}
	v.settle()
	v.compare(created)
}

// compare checks that the volume has exactly the buckets in created, and one user for each. The
// buckets belong to owner 8.
func (v *volume) compare(created map[string]cluster.BucketID) {
	v.t.Helper()
	found := 0
	for i := range v.ids {
		page, err := v.home(i).ListBuckets(v.t.Context(), cluster.ListBucketsRequest{Owner: 8})
		must.Succeed(v.t, err)
		for _, b := range page.Buckets {
			found++
			if created[b.Name] != b.ID {
				v.t.Errorf("bucket %s has id %s, want %s", b.Name, b.ID, created[b.Name])
			}
		}
	}
	ns, err := v.topology.NameServerOfRecord("/u/")
	must.Succeed(v.t, err)
	const fromStart, defaultLimit = "", 0
	users, _, err := ns.ListRecords(v.t.Context(), "/u/bucket", fromStart, defaultLimit)
	must.Succeed(v.t, err)
	if found != len(created) || len(users) != len(created) {
		v.t.Errorf("%d buckets and %d users, want %d of each", found, len(users), len(created))
	}
}

// destroy removes all files of a name server.
func (v *volume) destroy(id cluster.ServiceID) {
	v.t.Helper()
	list, err := v.fs.List(discovery.ServiceDir(id))
	must.Succeed(v.t, err)
	for _, n := range list {
		v.remove(discovery.ServiceDir(id) + "/" + n)
	}
}

// remove removes a file, or a directory with its content.
func (v *volume) remove(name string) {
	v.t.Helper()
	if list, err := v.fs.List(name); err == nil {
		for _, n := range list {
			v.remove(name + "/" + n)
		}
	}
	must.Succeed(v.t, v.fs.Remove(name))
}

// restore restores the name server id from a backup.
func (v *volume) restore(id cluster.ServiceID, backup []byte) {
	v.t.Helper()
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(backup)), nil }
	_, err := Restore(context.Background(), v.options(id), id, open)
	must.Succeed(v.t, err)
}

// TestUpgradeWithoutPartners opens a volume whose name servers were written without partners, as
// 0.1.0 did. All records must be there, and must be copied to a partner.
func TestUpgradeWithoutPartners(t *testing.T) {
	t.Parallel()
	synctest.Test(t, upgradeWithoutPartners)
}

// upgradeWithoutPartners starts three name servers on data that was written without partners. Each
// server's records must then be readable while that server is down.
func upgradeWithoutPartners(t *testing.T) {
	const nameServers = 3
	ctx := t.Context()
	v := newVolume(t, nameServers)
	// Replace the data of each server by data that was written without a partner.
	for _, id := range v.ids {
		v.kill(id)
		v.destroy(id)
		o := v.options(id)
		o.Partners = nil
		s, err := Open(ctx, o)
		must.Succeed(t, err)
		_, err = s.CreateBucket(ctx, cluster.Bucket{Name: id.String(), ID: 1, Owner: 7})
		must.Succeed(t, err)
		must.Succeed(t, s.ApplyRecords(ctx, []cluster.RecordChange{{Name: "/u/" + id.String(), Value: []byte("x")}}))
		must.Succeed(t, s.Close(ctx))
	}
	v.removeTerms()
	for _, id := range v.ids {
		v.start(id)
	}
	// Kill each server in turn. Its partner must then answer for its bucket and its record.
	for i, id := range v.ids {
		v.awaitIdle()
		v.kill(id)
		b, err := v.home(i).GetBucket(ctx, id.String())
		if err != nil || b.Owner != 7 {
			t.Errorf("bucket of %s: %+v, %v", id, b, err)
		}
		if _, err := v.home(i).GetRecord(ctx, "/u/"+id.String()); err != nil {
			t.Errorf("record of %s: %v", id, err)
		}
		v.start(id)
		v.settle()
	}
}

// removeTerms removes the files of the terms, which show that the name servers had partners.
func (v *volume) removeTerms() {
	v.t.Helper()
	if _, err := v.fs.Stat(replica.Dir); err == nil {
		v.remove(replica.Dir)
	}
}

// TestRestoreBoth restores both name servers of a pair from backups. The records must then be those
// in the backup of the server to which they belong.
func TestRestoreBoth(t *testing.T) {
	t.Parallel()
	synctest.Test(t, restoreBoth)
}

// restoreBoth writes one record before the backups of two name servers, and one after them. When
// both servers are restored, only the first record may exist.
func restoreBoth(t *testing.T) {
	const nameServers = 2
	ctx := t.Context()
	v := newVolume(t, nameServers)
	v.settle()
	must.Succeed(t, v.home(0).ApplyRecords(ctx, []cluster.RecordChange{{Name: "/u/1", Value: []byte("old")}}))
	backups := map[cluster.ServiceID][]byte{}
	for _, id := range v.ids {
		var b bytes.Buffer
		_, err := v.servers[id].Backup(ctx, id, &b)
		must.Succeed(t, err)
		backups[id] = b.Bytes()
	}
	must.Succeed(t, v.home(0).ApplyRecords(ctx, []cluster.RecordChange{{Name: "/u/2", Value: []byte("lost")}}))
	for _, id := range v.ids {
		v.kill(id)
	}
	for _, id := range v.ids {
		v.destroy(id)
		v.restore(id, backups[id])
	}
	for _, id := range v.ids {
		v.start(id)
	}
	if r, err := v.home(0).GetRecord(ctx, "/u/1"); err != nil || string(r.Value) != "old" {
		t.Errorf("got %+v, %v", r, err)
	}
	if _, err := v.home(0).GetRecord(ctx, "/u/2"); !errors.Is(err, fault.NotFound) {
		t.Errorf("a record that is not in a backup: %v", err)
	}
	v.settle()
}
