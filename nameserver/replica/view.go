package replica

import (
	"bytes"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
)

// View shows the records at one moment. Its keys do not have Options.Prefix.
type View struct {
	sn     *store.Snapshot
	prefix []byte
	doubt  *doubt // nil unless a backup answers the read
}

func (m *Member) viewOf(sn *store.Snapshot) View { return View{sn: sn, prefix: m.opts.Prefix} }

// Get returns a value, which must not be modified.
func (v View) Get(key []byte) (value []byte, ok bool, err error) {
	if v.doubt != nil {
		v.doubt.noteKey(key)
	}
	return v.sn.Get(join(v.prefix, key))
}

// Iter iterates over the keys in [lo, hi). Both bounds are required.
func (v View) Iter(lo, hi []byte) Iter {
	if v.doubt != nil {
		v.doubt.noteRange(lo, hi)
	}
	// The second field is the length of the prefix, which the iterator strips from its keys.
	return Iter{v.sn.Iter(join(v.prefix, lo), join(v.prefix, hi)), len(v.prefix)}
}

// Iter iterates over a View.
type Iter struct {
	*store.Iter
	skip int // the length of the view's prefix, which Key cuts off
}

// Key returns the current key. It is valid until the next call of Next.
func (it Iter) Key() []byte { return it.Iter.Key()[it.skip:] }

// Editor reads and changes records in one call of Member.Update. Get sees the changes of the call.
type Editor interface {
	Get(key []byte) (value []byte, ok bool, err error)
	Put(key, value []byte)
	Delete(key []byte)
}

// join returns prefix and key as one slice. It makes no copy when the prefix is empty.
func join(prefix, key []byte) []byte {
	if len(prefix) == 0 {
		return key
	}
	// The capped capacity makes append copy, so that the shared prefix is never written to.
	return append(prefix[:len(prefix):len(prefix)], key...)
}

// changes is a set of entries to write, with at most one entry for each key.
type changes struct {
	list []cluster.ReplicaEntry
	at   map[string]int // key -> index in list
	size int            // bytes of all added keys and values
}

// add adds entries to the set. Each replaces any earlier entry for its key.
func (c *changes) add(entries []cluster.ReplicaEntry) {
	if c.at == nil {
		c.at = make(map[string]int, len(entries))
	}
	for _, e := range entries {
		c.size += len(e.Key) + len(e.Value)
		if i, ok := c.at[string(e.Key)]; ok {
			c.list[i] = e
			continue
		}
		c.at[string(e.Key)] = len(c.list)
		c.list = append(c.list, e)
	}
}

func (c *changes) get(key []byte) (value []byte, found bool) {
	i, ok := c.at[string(key)]
	if !ok {
		return nil, false
	}
	return c.list[i].Value, true
}

// draft is the Editor of one call of Update. It keeps the call's changes apart, so that they join
// the batch only if the call succeeds.
type draft struct {
	view   View
	before *changes // earlier changes in the batch
	own    changes
}

// Get returns the newest value: from this call's changes, from earlier ones in the batch, or from
// the store. A change with a nil value is a deletion.
func (d *draft) Get(key []byte) ([]byte, bool, error) {
	for _, c := range [...]*changes{&d.own, d.before} {
		if v, found := c.get(key); found {
			return v, v != nil, nil
		}
	}
	return d.view.Get(key)
}

func (d *draft) Put(key, value []byte) {
	// A nil value would mean a deletion.
	if value == nil {
		value = []byte{}
	}
	d.own.add([]cluster.ReplicaEntry{{Key: key, Value: value}})
}

func (d *draft) Delete(key []byte) { d.own.add([]cluster.ReplicaEntry{{Key: key}}) }

// entries reads the records in [lo, hi), a range of one table, up to about limit bytes. end is the
// key at which it has stopped, or hi.
func (v View) entries(lo, hi []byte, limit int) (list []cluster.ReplicaEntry, end []byte, err error) {
	it := v.Iter(lo, hi)
	defer it.Close()
	for size := 0; it.Next(); {
		// Copy the value so that an empty one is not nil, which would mean a deletion.
		e := cluster.ReplicaEntry{Key: bytes.Clone(it.Key()), Value: append([]byte{}, it.Value()...)}
		list = append(list, e)
		size += len(e.Key) + len(e.Value)
		if size >= limit {
			// Stop at the first possible key after this one.
			return list, append(bytes.Clone(e.Key), 0), it.Err()
		}
	}
	return list, hi, it.Err()
}
