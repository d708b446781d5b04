package replica

import (
	"bytes"
	"slices"

	"ostor/internal/cluster"
)

// A backup stores each change before the primary does. Until the primary says that it has the
// change too, the change is in doubt: a lost primary may have acknowledged it, or may come back
// without it. So the backup can show neither the old nor the new values of the change's keys. All
// other records are the same in both cases, because a primary has only one change under way.

// readable says what a backup may show to readers while its primary is silent. The backup's records
// are known to equal the primary's, except for the keys of the last change.
type readable struct {
	state state // the backup's state at the time when its records were known to match
	// keysInDoubt has the keys of the last change, sorted. It is nil once the primary has said that
	// it has stored that change too.
	keysInDoubt [][]byte
}

// doubt finds out whether one read depends on the change in doubt: the backup's last change, which
// the primary may not have stored.
type doubt struct {
	keys    [][]byte // the keys of the change in doubt, sorted
	touched bool     // the read has asked for one of these keys
}

// sortedKeys returns copies of the keys of a change, in ascending order.
func sortedKeys(entries []cluster.ReplicaEntry) [][]byte {
	keys := make([][]byte, len(entries))
	for i, e := range entries {
		keys[i] = bytes.Clone(e.Key)
	}
	slices.SortFunc(keys, bytes.Compare)
	return keys
}

// noteKey records that the read has asked for a key.
func (d *doubt) noteKey(key []byte) {
	_, found := slices.BinarySearchFunc(d.keys, key, bytes.Compare)
	if found {
		d.touched = true
	}
}

// noteRange records that the read has asked for the keys in [lo, hi).
func (d *doubt) noteRange(lo, hi []byte) {
	// d.keys is sorted, so the range has a key in doubt if the first key at or after lo is below
	// hi.
	first, _ := slices.BinarySearchFunc(d.keys, lo, bytes.Compare)
	if first < len(d.keys) && bytes.Compare(d.keys[first], hi) < 0 {
		d.touched = true
	}
}
