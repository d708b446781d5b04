package fsck

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"ostor/discovery"
	"ostor/fsbackend/fstest/memfs"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/goldentest"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/nameserver"
)

// Name, Object and Disconnect make a running site implement Servers.
func (st *site) Name(id cluster.ServiceID) cluster.NameChecker     { return st.running.names[id] }
func (st *site) Object(id cluster.ServiceID) cluster.ObjectChecker { return st.running.objects[id] }
func (st *site) Disconnect()                                       {}

// start opens the servers until the test ends, or until stop is called.
func (st *site) start() (stop func()) {
	r := &run{o: st.options(Options{}),
		report:  func(p Problem) { st.Fatal(p.Err) },
		objects: map[cluster.ServiceID]*objectServer{}, names: map[cluster.ServiceID]*nameServer{}}
	must.Succeed(st.T, r.openNames(st.Context()))
	must.Succeed(st.T, r.openObjects(st.Context()))
	st.running = r
	stop = func() {
		_ = r.close(context.Background()) // damage may make this fail
		r.names = nil
	}
	st.Cleanup(stop)
	return stop
}

// newEvenSite returns a stopped site whose slot table gives all slots to the first name server. So
// an online check sees only the keys with even numbers.
func newEvenSite(t *testing.T) *site {
	st := newSite(t)
	const firstNameServer = 0
	(&movedSite{site: st}).setTable(firstNameServer)
	return st
}

// tryOnline runs RunOnline on the site. The result "all" has a line for each problem.
func (st *site) tryOnline(ctx context.Context, o OnlineOptions, state *State) (s Summary, all string, err error) {
	o.FS = st.fs
	o.Volume = st.volume.ID
	if o.Servers == nil {
		o.Servers = st
	}
	s, err = RunOnline(ctx, o, state, func(p Problem) { all += fmt.Sprintln(p.Service, p.Err) })
	return s, all, err
}

// checkOnline returns a line for each problem of the running site.
func (st *site) checkOnline(o OnlineOptions) string {
	st.Helper()
	s, all, err := st.tryOnline(st.Context(), o, &State{})
	must.Succeed(st.T, err)
	if int(s.Problems) != strings.Count(all, "\n") {
		st.Errorf("%d problems are counted:\n%s", s.Problems, all)
	}
	return all
}

// TestOnlineDamageAnywhere damages one byte in each kind of structure while the servers run, so
// that their caches hide the damage. If the check of a stopped copy names the file and offset, the
// online check must name them too.
func TestOnlineDamageAnywhere(t *testing.T) {
	t.Parallel()
	try := longtest.Sample(t, 9)
	for _, what := range []string{"leaf", "branch", "map", "directory", "payload", "header", "system block",
		"manifest", "log record"} {
		if !try() {
			continue
		}
		t.Run(what, func(t *testing.T) {
			t.Parallel()
			// A clean stop would make the log records unnecessary. So to damage a log record, keep
			// the servers that wrote the site running.
			keepRunning := what == "log record"
			st := newSiteOf(t, 480, keepRunning)
			if st.running == nil {
				st.start()
			}
			st.fs = st.running.o.FS.(*memfs.FS) // the files that the servers use, and not a copy
			if got := st.checkOnline(OnlineOptions{Payloads: true}); got != "" {
				t.Fatalf("without damage:\n%s", got)
			}
			spots := st.spots(t, what)
			named := 0
			for i, x := range spots {
				// Of many spots, try only about five.
				if len(spots) > 10 && i%(len(spots)/5) != 0 {
					continue
				}
				st.damage(x.file, x.off)
				stopped := &site{T: t, fs: st.fs.CrashClone(memfs.Everything), volume: st.volume,
					owners: maps.Clone(st.owners)}
				_, want := stopped.check(Options{Payloads: true})
				got := st.checkOnline(OnlineOptions{Payloads: what == "payload"})
				if x.isNamedIn(got) {
					named++
				} else if x.isNamedIn(strings.Join(want, "\n")) {
					t.Errorf("%s+%d is not named:\n%.2000s\nstopped: %.300q", x.file, x.at, got, want)
				}
				if what == "payload" && !strings.Contains(got, `key "k`) {
					t.Errorf("the key is not named:\n%s", got)
				}
				st.damage(x.file, x.off) // flipping the bit again undoes the damage
			}
			if named == 0 {
				t.Errorf("none of %d places is named", len(spots))
			}
		})
	}
}

// movingNames is a site whose name servers have just moved. They do not answer until Disconnect has
// dropped their old addresses.
type movingNames struct {
	*site
	found bool // Disconnect was called
}

type silentName struct{ cluster.NameChecker }

func (silentName) CheckStatus(context.Context) (cluster.CheckStatus, error) {
	return cluster.CheckStatus{}, fault.New(fault.Unavailable, "nobody listens")
}

func (m *movingNames) Disconnect() { m.found = true }

// Name returns a name server that does not answer, until Disconnect has been called.
func (m *movingNames) Name(id cluster.ServiceID) cluster.NameChecker {
	if !m.found {
		return silentName{}
	}
	return m.site.Name(id)
}

// TestOnlineBeginsDuringMove checks that the check connects again if the name servers do not answer
// at first.
func TestOnlineBeginsDuringMove(t *testing.T) {
	t.Parallel()
	st := newSite(t)
	st.start()
	if got := st.checkOnline(OnlineOptions{Servers: &movingNames{site: st}}); got != "" {
		t.Error(got)
	}
}

// TestOnlineFindsUnlinkedFiles removes one kind of file of a running object server, which can still
// read the files that it has open. The check must name them all the same.
func TestOnlineFindsUnlinkedFiles(t *testing.T) {
	t.Parallel()
	for _, prefix := range []string{"pool-", "tree-", "log-", "manifest"} {
		st := newSite(t)
		st.start()
		st.checkOnline(OnlineOptions{Payloads: true}) // makes the server open all its files
		// A deletion writes to the log.
		err := st.running.objects[st.orphan.Server].DeleteObjects(t.Context(), []cluster.ObjectID{st.orphan.Object})
		must.Succeed(t, err)
		st.removeFiles(st.volume.Objects()[0], func(name string) bool { return strings.HasPrefix(name, prefix) })
		if got := st.checkOnline(OnlineOptions{}); !strings.Contains(got, strings.TrimSuffix(prefix, "-")) {
			t.Errorf("without %s:\n%s", prefix, got)
		}
	}
}

// addName stores a key that refers to l on the first name server, which is stopped.
func (st *site) addName(key string, l cluster.Link, size int64) {
	must.Succeed(st.T, st.withNameServer(st.volume.Names[0], func(ns *nameserver.Server) error {
		must.Succeed(st.T, ns.Guard(st.Context(), cluster.Guard{Bucket: 1, Key: key, Content: l, Timeout: time.Hour}))
		_, err := ns.CreateEntry(st.Context(), cluster.CreateEntryRequest{Bucket: 1,
			Entry: cluster.Entry{Key: key, Size: size, ETag: "x", Content: l}})
		return err
	}))
}

// deleteFirst removes the first key with a prefix from the engine of a stopped service.
func (st *site) deleteFirst(id cluster.ServiceID, prefix ...byte) {
	st.change(id, func(tx *store.Tx) error {
		it := tx.Iter(prefix, nil)
		defer it.Close()
		if !it.Next() || !bytes.HasPrefix(it.Key(), prefix) {
			return fmt.Errorf("no key begins with %q", prefix)
		}
		tx.Delete(bytes.Clone(it.Key()))
		return nil
	})
}

// loseObject removes the record of the object of key number n from the stopped object server.
func (st *site) loseObject(n int) {
	// The key of an object's record is the tag 'O' and its id.
	st.deleteFirst(st.links[n].Server, append([]byte{'O'}, st.links[n].Object[:]...)...)
}

// TestOnlineContradictions creates contradictions between names, objects and tables. The checks of
// the running and of the stopped volume must both report each one.
func TestOnlineContradictions(t *testing.T) {
	t.Parallel()
	// Each case is named by a part of the expected report. The key of a region record begins with
	// 'R', and the key of an entry of the link index with 'l'. The name k3 is on the second name
	// server. k2 is on the first, and so is each name that addName adds. The last argument of
	// addName is the size that the name claims. The objects of k2 and k3 have 6000 bytes.
	for want, accident := range map[string]func(*site){
		"1 objects have no name":       func(*site) {}, // every site has an orphan
		"its bytes are lost":           func(st *site) { st.loseObject(4) },
		"there is no record, but":      func(st *site) { st.deleteFirst(st.orphan.Server, 'R') },
		"the link index does not fit":  func(st *site) { st.deleteFirst(st.volume.Names[1], 'l') },
		"also belongs to another name": func(st *site) { st.addName("thief", st.links[3], 6000) },
		"both refer to object":         func(st *site) { st.addName("thief", st.links[2], 6000) },
		"has 18000 bytes, not 7":       func(st *site) { st.addName("short", st.orphan, 7) },
		"that the slot table gives to": func(st *site) {
			const published, firstNameServer = true, 0
			moved := newMovedSite(st.T, published)
			moved.setTable(firstNameServer)
			*st = *moved.site
		},
		"which is not in the volume": func(st *site) {
			st.addName("far", cluster.Link{Server: st.orphan.Server + 9, Object: cluster.NewObjectID()}, 7)
		},
		"the counters say": func(st *site) {
			st.change(st.volume.Names[0], func(tx *store.Tx) error {
				// Store the record which says that the usage counters are complete, although no
				// counter exists. Its value has the format 1, the generation 1, and two bytes for
				// the key placement 0.
				tx.Put([]byte{'A'}, append(binary.LittleEndian.AppendUint64([]byte{1}, 1), 0, 0))
				return nil
			})
		},
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			st := newEvenSite(t)
			accident(st)
			stop := st.start()
			if got := st.checkOnline(OnlineOptions{OrphanAge: anyAge}); !strings.Contains(got, want) {
				t.Errorf("running:\n%s", got)
			}
			stop()
			if _, got := st.check(Options{OrphanAge: anyAge}); !strings.Contains(strings.Join(got, "\n"), want) {
				t.Errorf("stopped: %q", got)
			}
		})
	}
}

func TestOnlineChangesNothing(t *testing.T) {
	t.Parallel()
	st := newEvenSite(t)
	st.start()
	logRecords := func() (all []any) {
		for _, s := range []store.Stats{st.running.names[st.volume.Names[0]].Stats().Store,
			st.running.objects[st.orphan.Server].Stats().Store} {
			all = append(all, s.Log.Records)
		}
		return all
	}
	before := logRecords()
	st.checkOnline(OnlineOptions{Payloads: true, OrphanAge: anyAge})
	if after := logRecords(); !slices.Equal(before, after) {
		t.Errorf("log records: %v before, %v after", before, after)
	}
}

// TestOnlineLeavesOutTheTrash moves the site's orphan to the trash. The online check must count it
// there, and not as a problem. It sees 10 of the 20 names, those of the first name server.
func TestOnlineLeavesOutTheTrash(t *testing.T) {
	t.Parallel()
	st := newEvenSite(t)
	st.check(Options{OrphanAge: anyAge, Repair: true})
	st.start()
	s, got, err := st.tryOnline(t.Context(), OnlineOptions{OrphanAge: anyAge}, &State{})
	if want := (Summary{Services: 3, Objects: 20, Links: 10, Trash: 1}); err != nil || s != want {
		t.Errorf("%+v, %v\n%s", s, err, got)
	}
}

// TestOnlineContinues interrupts the check after each round, and continues it from its saved State.
// Once the check has reached stepNames, the test also restarts the servers each time. The result
// must equal that of an uninterrupted check.
func TestOnlineContinues(t *testing.T) {
	t.Parallel()
	longtest.OrRace(t, "needs more than a page of names")
	st := newEvenSite(t)
	st.loseObject(4)
	stop := st.start()
	for i := range 5000 { // more names than one round checks
		l := cluster.Link{Server: st.orphan.Server, Object: cluster.NewObjectID()}
		key := fmt.Sprint("more/", i)
		_, err := st.running.objects[l.Server].CreateObject(t.Context(), l.Object, 1, strings.NewReader("x"))
		must.Succeed(t, err)
		ns := st.running.names[st.volume.Names[0]]
		must.Succeed(t, ns.Guard(t.Context(), cluster.Guard{Bucket: 1, Key: key, Content: l, Timeout: time.Hour}))
		_, err = ns.CreateEntry(t.Context(), cluster.CreateEntryRequest{Bucket: 1,
			Entry: cluster.Entry{Key: key, Size: 1, ETag: "x", Content: l}})
		must.Succeed(t, err)
	}
	st.damageHeader(st.orphan.Server, st.links[6].Object)

	// The uninterrupted check gives the expected result.
	o := OnlineOptions{Payloads: true, OrphanAge: anyAge}
	want, wantLines, err := st.tryOnline(t.Context(), o, &State{})
	must.Succeed(t, err)
	state := &State{}
	restarts := 0
	for {
		ctx, cancel := context.WithCancel(t.Context())
		o.Progress = func(Progress) { cancel() }
		got, lines, err := st.tryOnline(ctx, o, state)
		cancel()
		if err == nil {
			sameResult := got == want && lines == wantLines
			testedEnough := got.Links == 5010 && got.Problems >= 4 && restarts >= 3 // 5000 new names, 10 old
			if !sameResult || !testedEnough {
				t.Errorf("after %d restarts: %+v\n%s\nwant %+v\n%s", restarts, got, lines, want, wantLines)
			}
			return
		}
		if !errors.Is(err, context.Canceled) {
			t.Fatal(err)
		}
		saved, err := state.Encode()
		must.Succeed(t, err)
		state, err = DecodeState(saved)
		must.Succeed(t, err)
		if state.Step >= stepNames {
			stop()
			stop = st.start()
			restarts++
		}
	}
}

// hookedSite calls a function before an object server looks up sizes.
type hookedSite struct {
	*site
	cluster.ObjectChecker
	before func()
}

func (h hookedSite) Object(cluster.ServiceID) cluster.ObjectChecker { return h }

func (h hookedSite) ObjectSizes(ctx context.Context, ids []cluster.ObjectID) ([]cluster.ObjectSize, error) {
	h.before()
	return h.ObjectChecker.ObjectSizes(ctx, ids)
}

// TestOnlineDistrustsAnEndedCut restarts the name servers after the check has read their names,
// which ends the cut. Then a client deletes a key, and its object is freed. The check must not
// report that object as lost.
func TestOnlineDistrustsAnEndedCut(t *testing.T) {
	t.Parallel()
	st := newEvenSite(t)
	st.start()
	objects := st.running.objects[st.orphan.Server]
	lookups := 0
	// The hook below runs when the check has read the names, and is about to look up their objects.
	got := st.checkOnline(OnlineOptions{Servers: hookedSite{st, objects, func() {
		lookups++
		if lookups > 1 {
			return
		}
		for id, n := range st.running.names {
			must.Succeed(t, stopService(t.Context(), id, n.Server, n.owner))
		}
		must.Succeed(t, st.running.openNames(t.Context()))
		_, err := st.running.names[st.volume.Names[0]].DeleteEntry(t.Context(),
			cluster.DeleteEntryRequest{Bucket: 1, Key: "k4"})
		must.Succeed(t, err)
		must.Succeed(t, objects.DeleteObjects(t.Context(), []cluster.ObjectID{st.links[4].Object}))
	}}})
	// A second lookup shows that the check has repeated the round.
	if got != "" || lookups < 2 {
		t.Errorf("after %d lookups:\n%s", lookups, got)
	}
}

// TestOnlineFollowsSlots continues a check whose slots have moved since it was interrupted.
func TestOnlineFollowsSlots(t *testing.T) {
	t.Parallel()
	for _, published := range []bool{true, false} {
		st := newMovedSite(t, published)
		st.start()
		var all cluster.SlotSet
		for slot := range discovery.Slots {
			all.Add(slot)
		}
		// The saved task expects all slots at the first name server. The one name is at the second
		// by now.
		state := &State{Begun: time.Now(), Step: stepNames, Tasks: []task{{Service: st.volume.Names[0], Slots: all}}}
		if s, got, err := st.tryOnline(t.Context(), OnlineOptions{}, state); err != nil || got != "" || s.Links != 1 {
			t.Errorf("published %t: %+v, %v\n%s", published, s, err, got)
		}
	}
}

// TestOnlineRests checks how long the check rests after a round of one second.
func TestOnlineRests(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		busy     time.Duration // for how much longer clients count as busy
		share    int           // the check's share of the time, in percent; 0 = the default of 10
		retained int64         // bytes that the server keeps for the check's snapshot
		want     time.Duration
	}{
		{-time.Hour, 0, 0, 0}, // no rest while clients are idle
		{time.Hour, 0, 0, 9 * time.Second},
		{time.Hour, 100, 0, 0},
		{time.Hour, 1, 0, maxRest},
		// so many bytes are retained that the check works 50 % of the time
		{time.Hour, 0, 2 * hurryBytes, time.Second},
	} {
		r := online{OnlineOptions: OnlineOptions{Share: tc.share}, busyUntil: time.Now().Add(tc.busy),
			state:  &State{Step: stepTables, Tasks: []task{{Service: 1}}},
			status: map[cluster.ServiceID]cluster.CheckStatus{1: {HeldBytes: tc.retained}}}
		if got := r.restAfter(time.Second); got != tc.want {
			t.Errorf("%+v: a rest of %v", tc, got)
		}
	}
}

// FuzzState compares an encoded State with its golden file. Then it checks that DecodeState accepts
// no unknown step, and no file that does not match its checksum.
func FuzzState(f *testing.F) {
	st := &State{ID: 1, Begun: time.Unix(2, 0).UTC(), Step: stepNames, Done: 3, Total: 4, Links: 5, Orphans: 6,
		Problems: 7, Findings: []finding{{8, "lost"}}, Tasks: []task{{Service: 9, Read: 10, Slots: cluster.SlotSet{11},
			Key: []byte("key"), Blocks: cluster.BlockCursor{Object: cluster.ObjectID{12}, Block: 13}, Orphans: 14}}}
	golden, err := st.Encode()
	if err != nil {
		f.Fatal(err)
	}
	goldentest.Check(f, "state", golden)
	// The fuzzer varies only the body, which follows the header line. The second seed has a step
	// that does not exist.
	_, body, _ := bytes.Cut(golden, []byte("\n"))
	f.Add(body)
	f.Add([]byte(`{"step":5}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		file := slices.Concat([]byte(stateHeader(body)+"\n"), body)
		if st, err := DecodeState(file); err == nil && int(st.Step) >= len(stepTitles) {
			t.Errorf("step %d", st.Step)
		}
		if _, err := DecodeState(append(file, ' ')); !errors.Is(err, fault.Corrupt) {
			t.Errorf("a changed file: %v", err)
		}
	})
}
