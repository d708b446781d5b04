package raftlog

import (
	"bytes"
	"errors"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"ostor/internal/fault"
)

func open(t *testing.T, dir string, create bool) *Store {
	t.Helper()
	s, err := Open(dir, create)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// entry returns a log entry whose data depends on its index.
func entry(index uint64) *raft.Log {
	return &raft.Log{Index: index, Term: 3, Type: raft.LogCommand, Data: bytes.Repeat([]byte{byte(index)}, int(index)),
		Extensions: []byte("x"), AppendedAt: time.Unix(0, 1790000000123456789)}
}

// TestLog stores entries, removes some at both ends, and reads them after a restart.
func TestLog(t *testing.T) {
	t.Parallel()
	const (
		create    = true
		mustExist = false
	)
	dir := filepath.Join(t.TempDir(), "log")
	if _, err := Open(dir, mustExist); !errors.Is(err, fault.NotFound) {
		t.Errorf("open a missing log: %v", err)
	}
	s := open(t, dir, create)
	if first, err := s.FirstIndex(); first != 0 || err != nil {
		t.Errorf("an empty log begins with %d, %v", first, err)
	}
	for i := uint64(1); i <= 300; i++ { // enough entries to use two bytes of the index
		if err := s.StoreLog(entry(i)); err != nil {
			t.Fatal(err)
		}
	}
	s.NoteCommitted(299)
	if err := errors.Join(s.StoreLogs([]*raft.Log{entry(301), entry(302)}),
		s.DeleteRange(1, 4), s.DeleteRange(302, 302), s.Close()); err != nil {
		t.Fatal(err)
	}

	// After the restart, the entries 5 to 301 remain.
	s = open(t, dir, mustExist)
	defer func() { _ = s.Close() }()
	if _, err := Open(dir, mustExist); err == nil {
		t.Error("two processes can open the log")
	}
	first, err := s.FirstIndex()
	last, err2 := s.LastIndex()
	commit, err3 := s.Committed()
	if first != 5 || last != 301 || commit != 299 || errors.Join(err, err2, err3) != nil {
		t.Errorf("got %d to %d, committed %d, %v", first, last, commit, errors.Join(err, err2, err3))
	}
	var got raft.Log
	if err := s.GetLog(256, &got); err != nil || !reflect.DeepEqual(&got, entry(256)) {
		t.Errorf("got %+v, %v", got, err)
	}
	if err := s.GetLog(302, &got); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("a removed entry: %v", err)
	}
}

// TestStable checks the stable store, in which Raft keeps its term and its vote. An unknown key
// reads as empty, and a value of the wrong length is no number.
func TestStable(t *testing.T) {
	t.Parallel()
	const create = true
	s := open(t, t.TempDir(), create)
	defer func() { _ = s.Close() }()
	if v, err := s.GetUint64([]byte("term")); v != 0 || err != nil {
		t.Errorf("got %d, %v", v, err)
	}
	if v, err := s.Get([]byte("vote")); len(v) != 0 || err != nil {
		t.Errorf("got %q, %v", v, err)
	}
	if err := errors.Join(s.SetUint64([]byte("term"), 7), s.Set([]byte("vote"), []byte("me"))); err != nil {
		t.Fatal(err)
	}
	term, err := s.GetUint64([]byte("term"))
	vote, err2 := s.Get([]byte("vote"))
	if term != 7 || string(vote) != "me" || errors.Join(err, err2) != nil {
		t.Errorf("got %d, %q, %v", term, vote, errors.Join(err, err2))
	}
	if _, err := s.GetUint64([]byte("vote")); !errors.Is(err, fault.Corrupt) {
		t.Errorf("a vote as a number: %v", err)
	}
}

// TestDamagedEntry checks that decoding fails if any byte of an entry is changed, or if the entry
// is truncated.
func TestDamagedEntry(t *testing.T) {
	t.Parallel()
	good := encodeEntry(entry(5))
	for i := range good {
		bad := bytes.Clone(good)
		bad[i] ^= 0x20
		var l raft.Log
		if decodeEntry(bad, &l) == nil || decodeEntry(good[:i], &l) == nil {
			t.Errorf("byte %d changed, or %d bytes left: no error", i, i)
		}
	}
}

// FuzzEntry checks that any bytes that decode as a log entry survive encoding and decoding again.
func FuzzEntry(f *testing.F) {
	f.Add(encodeEntry(entry(5)))
	f.Fuzz(func(t *testing.T, b []byte) {
		var l, again raft.Log
		if decodeEntry(b, &l) != nil {
			return
		}
		if err := decodeEntry(encodeEntry(&l), &again); err != nil || !reflect.DeepEqual(l, again) {
			t.Errorf("got %+v, then %+v, %v", l, again, err)
		}
	})
}
