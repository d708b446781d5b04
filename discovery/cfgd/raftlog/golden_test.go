package raftlog

import (
	"testing"

	"github.com/hashicorp/raft"

	"ostor/internal/testkit/goldentest"
)

// TestGolden checks that the key and the value of a log entry have not changed their format.
func TestGolden(t *testing.T) {
	t.Parallel()
	l := goldentest.Full[raft.Log]()
	l.Index = 2
	l.Term = 3
	l.Data = []byte("data")
	goldentest.Check(t, "entry", append(entryKey(l.Index), encodeEntry(l)...))
}
