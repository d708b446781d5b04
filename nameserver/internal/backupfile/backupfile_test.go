package backupfile

import (
	"bytes"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"ostor/internal/fault"
)

// write returns a backup with a frame for each item. An item is "key=value", or the range
// "first-last".
func write(t *testing.T, h Header, items ...string) []byte {
	t.Helper()
	var b bytes.Buffer
	w, err := NewWriter(&b, h)
	if err != nil {
		t.Fatal(err)
	}
	for _, item := range items {
		if k, v, ok := strings.Cut(item, "="); ok {
			err = errors.Join(err, w.Add([]byte(k), []byte(v)), w.Flush())
		} else {
			first, last, _ := strings.Cut(item, "-")
			err = errors.Join(err, w.Keep([]byte(first), []byte(last)), w.Flush())
		}
	}
	if err := errors.Join(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// read is the inverse of write.
func read(b []byte) (items []string, err error) {
	d, err := NewReader(bytes.NewReader(b))
	for err == nil {
		var more bool
		more, err = d.Next()
		if !more || err != nil {
			break
		}
		if d.Kept {
			items = append(items, string(d.Key)+"-"+string(d.Last))
		} else {
			items = append(items, string(d.Key)+"="+string(d.Value))
		}
	}
	return items, err
}

// TestEveryDamageIsFound checks that a reader notices each changed byte, each truncation and an
// extra byte, and that it returns only correct entries before the error.
func TestEveryDamageIsFound(t *testing.T) {
	t.Parallel()
	h := Header{Service: 1, Generation: 2, CreatedMs: 3, ID: ID{4}, Base: ID{5}}
	// An item "key=value" is an entry. The item "ab-ac" is a range of keys that has not changed
	// since the base.
	want := []string{"a=1", "ab-ac", "d="}
	good := write(t, h, want...)
	if got, err := read(good); err != nil || !slices.Equal(got, want) {
		t.Fatalf("got %q, %v", got, err)
	}
	if got, err := ReadHeader(bytes.NewReader(good)); err != nil || got != h {
		t.Errorf("the header is %+v, %v", got, err)
	}

	// Make the damaged files: one with an extra byte, and for each offset one with a flipped bit
	// and one that is cut off there.
	damaged := [][]byte{append(bytes.Clone(good), 0)}
	for i := range good {
		changed := bytes.Clone(good)
		changed[i] ^= 1
		damaged = append(damaged, changed, good[:i])
		if HasEnd(bytes.NewReader(good), int64(i)) {
			t.Errorf("the first %d bytes have an end", i)
		}
	}
	for _, b := range damaged {
		if got, err := read(b); !errors.Is(err, fault.Corrupt) || !slices.Equal(got, want[:len(got)]) {
			t.Errorf("%x: got %q, %v", b, got, err)
		}
	}
}

// TestMerge checks that Merge applies an incremental backup to its base, and refuses one that does
// not fit that base.
func TestMerge(t *testing.T) {
	t.Parallel()
	base := write(t, Header{ID: ID{1}}, "a=1", "b=2", "c=3", "d=4")
	// merge applies an incremental backup with these items to base. An item "b-c" keeps the base's
	// entries from b to c.
	merge := func(h Header, items ...string) ([]string, error) {
		var b bytes.Buffer
		if err := Merge(&b, []io.Reader{bytes.NewReader(base), bytes.NewReader(write(t, h, items...))}); err != nil {
			return nil, err
		}
		return read(b.Bytes())
	}
	next := Header{ID: ID{2}, Base: ID{1}}
	// The backup changes a, keeps b and c, drops d by not naming it, and adds e.
	if got, err := merge(next, "a=5", "b-c", "e=6"); err != nil || strings.Join(got, " ") != "a=5 b=2 c=3 e=6" {
		t.Errorf("got %q, %v", got, err)
	}
	if _, err := merge(next, "b-cc"); !errors.Is(err, fault.Corrupt) {
		t.Errorf("a range whose last key the base lacks: %v", err)
	}
	if _, err := merge(Header{ID: ID{2}, Base: ID{3}}, "b-c"); !errors.Is(err, fault.Corrupt) {
		t.Errorf("a backup with another base: %v", err)
	}
}
