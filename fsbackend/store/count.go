package store

// CountEntries looks up a sample of each memtable's keys in the tree, to learn how many keys are
// new. A tree with more than smallTreeEntries entries gets the smaller sample: there each lookup
// may cost a read, and the memtables change the total little.
const (
	smallTreeEntries = 16 << 10
	smallTreeSamples = 8 << 10
	largeTreeSamples = 32
)

// CountEntries returns how many entries there are, including the changes since the last checkpoint.
// The result is exact for a small store. Otherwise it is estimated from a sample of the changes, so
// the cost does not grow with the store.
func (sn *Snapshot) CountEntries() (int64, error) {
	if sn.tree == nil {
		return 0, errClosed
	}
	n := int64(sn.tree.snap.Root().Entries)
	samples := smallTreeSamples
	if n > smallTreeEntries {
		samples = largeTreeSamples
	}
	frozen, err := sn.addedBy(sn.frozen, nil, samples)
	if err != nil {
		return 0, err
	}
	active, err := sn.addedBy(sn.active, sn.frozen, samples)
	return max(0, n+frozen+active), err
}

// addedBy estimates, from a sample of its keys, how many entries a memtable (changes) adds to the
// layers under it: an older memtable (below) and the tree. The result is negative if the memtable
// deletes more entries than it adds. Both memtables may be nil.
func (sn *Snapshot) addedBy(changes, below *memTree, samples int) (added int64, err error) {
	if changes == nil || changes.Len() == 0 {
		return 0, nil
	}
	samples = min(samples, changes.Len())
	for i := range samples {
		// The samples are spread evenly over the memtable.
		e, _ := changes.GetAt(i * changes.Len() / samples)
		// Look the key up only in the layers under the memtable "changes".
		_, existed, err := get(e.key, nil, below, sn.files())
		switch {
		case err != nil:
			return 0, err
		case existed && e.deleted:
			added--
		case !existed && !e.deleted:
			added++
		}
	}
	// Scale the result from the sample to the whole memtable.
	return added * int64(changes.Len()) / int64(samples), nil
}
