package store

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"ostor/fsbackend/fstest/faultfs"
	"ostor/internal/fault"
	"ostor/internal/testkit/fake"
)

// TestTxSeesItsChanges has a function that changes many keys, some of them again, and compares what
// it reads with a map after each change.
func TestTxSeesItsChanges(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, smallOptions(newFS(t), &fake.Owner{Gen: 1}))
	mustUpdate(t, s, func(tx *Tx) error {
		for i := range 10 {
			tx.Put(fmt.Appendf(nil, "%02d", 3*i), []byte("old"))
		}
		return nil
	})
	var want map[string]string
	mustUpdate(t, s, func(tx *Tx) error {
		want = map[string]string{}
		for i := range 10 {
			want[fmt.Sprintf("%02d", 3*i)] = "old"
		}
		// Make 60 changes to 40 keys in a scrambled order. Every fifth change is a deletion.
		for i := range 60 {
			key := fmt.Sprintf("%02d", i*17%40)
			if i%5 == 4 {
				tx.Delete([]byte(key))
				delete(want, key)
			} else {
				want[key] = fmt.Sprint(i)
				tx.Put([]byte(key), []byte(want[key]))
			}

			// Compare an iterator, and then Get of each key, with the map.
			got := map[string]string{}
			last := ""
			it := tx.Iter(nil, nil)
			for it.Next() {
				if string(it.Key()) <= last {
					t.Errorf("change %d: %s comes after %s", i, it.Key(), last)
				}
				last = string(it.Key())
				got[last] = string(it.Value())
			}
			it.Close()
			if !maps.Equal(got, want) {
				t.Errorf("change %d: the iterator shows %v, want %v", i, got, want)
			}
			for k := range 40 {
				key := fmt.Sprintf("%02d", k)
				v, ok, err := tx.Get([]byte(key))
				wrongValue := ok && string(v) != want[key]
				if err != nil || ok != hasKey(want, key) || wrongValue {
					t.Errorf("change %d: %s is %q, %v, %v; want %q", i, key, v, ok, err, want[key])
				}
			}
		}
		return nil
	})
	wantContents(t, s, want)
	mustClose(t, s)
}

// TestEmptyValue checks that an empty value is never nil. Callers take nil for a deleted key.
func TestEmptyValue(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, smallOptions(newFS(t), &fake.Owner{Gen: 1}))
	mustUpdate(t, s, func(tx *Tx) error {
		tx.Put([]byte("a"), nil)
		return nil
	})
	// The checkpoint at the end of the first round moves the key to the tree.
	for _, where := range []string{"memtable", "tree"} {
		sn := s.Snapshot()
		it := sn.Iter(nil, nil)
		if v, ok, err := sn.Get([]byte("a")); v == nil || !ok || err != nil {
			t.Errorf("%s: %v, %v, %v", where, v, ok, err)
		}
		if !it.Next() || it.Value() == nil {
			t.Errorf("%s: the iterator shows no key, or a nil value", where)
		}
		it.Close()
		sn.Close()
		if err := s.Checkpoint(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	mustClose(t, s)
}

// TestFirstErrorOfTx checks that an update returns the error of its first impossible change.
func TestFirstErrorOfTx(t *testing.T) {
	t.Parallel()
	o := smallOptions(newFS(t), &fake.Owner{Gen: 1})
	o.Volatile = nil
	s := mustOpen(t, o)
	noKey := func(tx *Tx) { tx.Put(nil, nil) }
	for name, tooLarge := range map[string]func(tx *Tx){
		"value": func(tx *Tx) { tx.Put([]byte("k"), make([]byte, MaxValueBytes+1)) },
		"key":   func(tx *Tx) { tx.Put(make([]byte, MaxKeyBytes+1), nil) },
	} {
		err := s.Update(t.Context(), func(tx *Tx) error {
			noKey(tx)
			tooLarge(tx)
			return nil
		})
		if !errors.Is(err, fault.Invalid) {
			t.Errorf("an empty key, then a large %s: %v", name, err)
		}
		err = s.Update(t.Context(), func(tx *Tx) error {
			tooLarge(tx)
			noKey(tx)
			return nil
		})
		if !errors.Is(err, fault.TooLarge) {
			t.Errorf("a large %s, then an empty key: %v", name, err)
		}
	}
	mustClose(t, s)
}

// TestSlowPage has an update that waits an hour for a page. Other updates must not wait for that
// update. And it must read each of its pages only once, although the cache holds a single page.
func TestSlowPage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := faultfs.New(newFS(t), 1)
		o := smallOptions(f, &fake.Owner{Gen: 1})
		s := mustOpen(t, o)
		for i := range 100 {
			mustUpdate(t, s, put(fmt.Sprintf("cold%02d", i), strings.Repeat("v", 1000)))
		}
		mustClose(t, s)
		o.Owner = &fake.Owner{Gen: 2, Prior: 1}
		o.CacheBytes = 1
		s = mustOpen(t, o)
		synctest.Wait()

		// Start an update that reads four keys in four different pages.
		f.Add(faultfs.Rule{Ops: faultfs.OpRead, Name: "tree-*", Delay: time.Hour})
		done := make(chan error)
		go func() {
			done <- s.Update(t.Context(), func(tx *Tx) error {
				for i := 0; i < 100; i += 25 {
					if err := reading(fmt.Sprintf("cold%02d", i))(tx); err != nil {
						return err
					}
				}
				return nil
			})
		}()
		synctest.Wait()
		if took, err := timed(s, put("a", "1")); err != nil || took > time.Second {
			t.Errorf("another update took %s: %v", took, err)
		}
		if err := <-done; err != nil {
			t.Error(err)
		}
		if n := s.Stats().Reruns; n < 2 || n > 4 {
			t.Errorf("the function ran again %d times for 4 pages", n)
		}
		f.Clear()
		mustClose(t, s)
	})
}

// TestMemoryOfSmallEntries checks that the size of a memtable includes more than keys and values.
// Otherwise many small entries would take several times the memory that the options allow.
func TestMemoryOfSmallEntries(t *testing.T) {
	t.Parallel()
	s := mustOpen(t, smallOptions(newFS(t), &fake.Owner{Gen: 1}))
	const keys = 500
	mustUpdate(t, s, func(tx *Tx) error {
		for i := range keys {
			tx.Put(fmt.Append(nil, i), nil)
		}
		return nil
	})
	if n := s.Stats().MemtableBytes; n < keys*int64(unsafe.Sizeof(entry{})) {
		t.Errorf("%d entries have %d bytes", keys, n)
	}
	mustClose(t, s)
}
