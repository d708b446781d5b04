package nameserver

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"testing/synctest"

	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/cluster/lifecycle"
	"ostor/internal/cluster/overflow"
	"ostor/internal/fault"
	"ostor/internal/testkit/must"
	"ostor/nameserver/internal/table"
	"ostor/nameserver/replica"
)

// largeValue returns a value of size bytes for a bucket's attribute. If it is split over several
// records, no two of the pieces are equal. Values with different names share no piece either.
func largeValue(name string, size int) (value []byte) {
	for len(value) < size {
		value = fmt.Appendf(value, "%s %d ", name, len(value))
	}
	return value[:size]
}

// setRules stores value as the lifecycle configuration of a bucket. It need not be valid.
func setRules(ctx context.Context, ns cluster.Records, b cluster.Bucket, value []byte) (cluster.Bucket, error) {
	b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrLifecycle, value)
	return ns.UpdateBucket(ctx, b)
}

// overflowRecords counts the service records that hold the large attributes of buckets: the pieces
// into which the values are split, and the list of values that each such bucket has.
func overflowRecords(t *testing.T, ns cluster.Records) (n int) {
	t.Helper()
	for after, more := "", true; more; {
		const defaultLimit = 0
		page, next, err := ns.ListRecords(t.Context(), overflow.Directory, after, defaultLimit)
		must.Succeed(t, err)
		n += len(page)
		if next {
			after = page[len(page)-1].Name
		}
		more = next
	}
	return n
}

// TestBucketThatFits checks that a bucket needs no further records for its attributes as long as
// they fit into the bucket's own record, where earlier releases can read them. The further records
// also go away when a larger bucket shrinks to that size.
func TestBucketThatFits(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	s := newSite(memfs.New()).mustOpen(t, noCleanStop)
	b := must.Get(s.CreateBucket(t.Context(), cluster.Bucket{Name: "box", ID: 7, Owner: 5}))
	const recordOverhead, attributeOverhead = 64, 5
	const fits = MaxEntryBytes - recordOverhead - attributeOverhead
	// A value that does not fit takes one record for each piece, and one for their list.
	for _, step := range []struct{ size, records int }{{fits, 0}, {fits + 1, 2}, {3 * fits, 4}, {fits, 0}} {
		b = must.Get(setRules(t.Context(), s, b, largeValue("a", step.size)))
		if got := overflowRecords(t, s); got != step.records {
			t.Errorf("%d bytes need %d records, want %d", step.size, got, step.records)
		}
	}
	must.Succeed(t, s.records.member.View(t.Context(), func(v replica.View) error {
		stored, _, err := v.Get(table.StringKey(table.TagBucket, "box"))
		if !bytes.Equal(stored, table.EncodeBucket(&b)) {
			t.Error("the record is not the whole bucket")
		}
		return err
	}))
}

// TestCrashWhileStaging cuts the power at each sync while a large attribute of a bucket, which is
// stored in several records, is replaced. The bucket must then have the old value or the new one,
// and its next change must remove the records of both.
func TestCrashWhileStaging(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	ctx := t.Context()
	mem := memfs.New()
	st := newSite(mem)
	s := st.mustOpen(t, noCleanStop)
	old := largeValue("old", 100<<10)
	next := largeValue("new", 1100<<10)
	b := must.Get(s.CreateBucket(ctx, cluster.Bucket{Name: "box", ID: 7, Owner: 5,
		Attrs: []cluster.Attribute{{ID: cluster.AttrLifecycle, Value: old}}}))

	// Before each sync, copy the files twice: without the unsynced data, and with a part of it.
	var mu sync.Mutex
	var crashes []*memfs.FS
	crash := func(_, _ string) {
		mu.Lock()
		defer mu.Unlock()
		crashes = append(crashes, mem.CrashClone(memfs.Nothing), mem.CrashClone(memfs.Some(uint64(len(crashes)))))
	}
	mem.BeforeSync(crash)
	must.Get(setRules(ctx, s, b, next))
	mem.BeforeSync(nil)
	mu.Lock()
	// Add one more crash, which comes after the reply.
	all := append(slices.Clone(crashes), mem.CrashClone(memfs.Nothing))
	mu.Unlock()

	interrupted := 0
	for i, fs := range all {
		after := newSite(fs)
		after.generation = st.generation
		s := after.mustOpen(t, noCleanStop)
		must.Succeed(t, s.Check(ctx))
		b := must.Get(s.GetBucket(ctx, "box"))
		value := must.Get(overflow.Read(ctx, s, &b, cluster.AttrLifecycle))
		acknowledged := i == len(all)-1
		mayBeOld := !acknowledged && bytes.Equal(value, old)
		if !bytes.Equal(value, next) && !mayBeOld {
			t.Fatalf("crash %d of %d has left a value of %d bytes", i, len(all), len(value))
		}
		// The value itself needs its pieces and one list. Further records are leftovers.
		if overflowRecords(t, s) > 1+overflow.RefTo(value).Pieces() {
			interrupted++
		}
		must.Get(setRules(ctx, s, b, nil))
		if n := overflowRecords(t, s); n != 0 {
			t.Errorf("crash %d has left %d records for ever", i, n)
		}
	}
	if interrupted == 0 {
		t.Error("no crash came between two batches")
	}
}

// TestLargeValueWithOneDown reads and replaces an attribute of 2 MiB of a bucket, while each name
// server is down in turn.
func TestLargeValueWithOneDown(t *testing.T) {
	t.Parallel()
	const nameServers = 2
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		v := newVolume(t, nameServers)
		v.settle()
		ns := must.Get(v.topology.NameServerOfBucket("box"))
		b := must.Get(ns.CreateBucket(ctx, cluster.Bucket{Name: "box", ID: 7, Owner: 5}))
		value := largeValue("first", 2<<20)
		b = must.Get(setRules(ctx, ns, b, value))
		// Each server is down twice.
		for _, id := range slices.Concat(v.ids, v.ids) {
			v.awaitIdle()
			v.kill(id)
			ns = must.Get(v.topology.NameServerOfBucket("box"))
			if !bytes.Equal(must.Get(overflow.Read(ctx, ns, &b, cluster.AttrLifecycle)), value) {
				t.Fatalf("without %s, the bucket has another value", id)
			}
			value = largeValue(fmt.Sprint(b.Epoch), 2<<20)
			b = must.Get(setRules(ctx, ns, b, value))
			v.start(id)
			v.settle()
		}
		for _, id := range v.ids {
			must.Succeed(t, v.servers[id].Check(ctx))
		}
	})
}

// TestDamagedPiece first changes and then removes one of the records in which a large attribute of
// a bucket is stored. Readers and Check must report damage, and the bucket's owner must still be
// able to replace the attribute.
func TestDamagedPiece(t *testing.T) {
	t.Parallel()
	const noCleanStop = false
	ctx := t.Context()
	s := newSite(memfs.New()).mustOpen(t, noCleanStop)
	value := largeValue("a", 100<<10)
	b := must.Get(s.CreateBucket(ctx, cluster.Bucket{Name: "box", ID: 7, Owner: 5}))
	b = must.Get(setRules(ctx, s, b, value))
	// The first round gives the first piece other bytes, and the second round deletes the piece.
	for _, piece := range [][]byte{largeValue("b", overflow.RecordBytes), nil} {
		must.Succeed(t, s.ApplyRecords(ctx, []cluster.RecordChange{{Name: overflow.RefTo(value).PieceName("box", 0),
			Value: piece, Expect: cluster.AnyEpoch}}))
		_, err := overflow.Read(ctx, s, &b, cluster.AttrLifecycle)
		if checked := s.Check(ctx); !errors.Is(err, fault.Corrupt) || !errors.Is(checked, fault.Corrupt) {
			t.Errorf("read: %v; check: %v", err, checked)
		}
	}
	must.Get(setRules(ctx, s, b, largeValue("c", 100<<10)))
}

// TestLifecycleWithThousandRules checks that lifecycle rules apply although they are too large for
// the record of their bucket.
func TestLifecycleWithThousandRules(t *testing.T) {
	t.Parallel()
	const noTag, size = "", 1
	l := newLifecycleSite(t, cluster.Unversioned)
	rules := make([]lifecycle.Rule, 1000)
	for i := range rules {
		rules[i] = rule(fmt.Sprintf("%0200d/", i), lifecycle.Rule{Expiration: &lifecycle.Expiration{Days: ptr(1)}})
	}
	l.setRules(t, rules...)
	// The id of each rule is its prefix, so two of these keys match the first and the last rule.
	for _, key := range []string{rules[0].ID + "a", rules[999].ID + "a", "stays"} {
		l.put(t, key, noTag, size)
	}
	l.clock.Advance(3 * day)
	l.pass(t)
	if left := l.list(t); len(left) != 1 || left[0].Key != "stays" {
		t.Errorf("%d objects are left", len(left))
	}
}

var goldenRefs = []overflow.Ref{overflow.RefTo(largeValue("a", 100<<10)), overflow.RefTo([]byte("b"))}

// TestGoldenRefList compares the encoded list of a bucket's large attributes with its golden file.
func TestGoldenRefList(t *testing.T) {
	t.Parallel()
	name := filepath.Join("testdata", "golden", "v1", "overflow-list")
	if *rewriteFlag {
		must.Succeed(t, os.WriteFile(name, encodeRefList(goldenRefs), 0o644))
	}
	golden := must.Get(os.ReadFile(name))
	if !bytes.Equal(encodeRefList(goldenRefs), golden) || !slices.Equal(must.Get(decodeRefList(golden)), goldenRefs) {
		t.Errorf("%s is not the list of %v", name, goldenRefs)
	}
}

func FuzzRefList(f *testing.F) {
	f.Add(encodeRefList(goldenRefs))
	f.Fuzz(func(t *testing.T, b []byte) {
		refs, err := decodeRefList(b)
		if err == nil && !bytes.Equal(encodeRefList(refs), b) {
			t.Errorf("%x is decoded as %v", b, refs)
		}
	})
}
