package nameserver

import (
	"bytes"
	"context"
	"slices"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

// A page of a cut ends when it reaches this size, or has taken this time.
const (
	cutPageBytes = 256 << 10
	cutPageTime  = time.Second
)

// ReadCut implements [cluster.Cutter].
func (s *Server) ReadCut(_ context.Context, r cluster.ReadCutRequest) (cluster.CutPage, error) {
	c, err := s.cuts.use(r.ID)
	if err != nil {
		return cluster.CutPage{}, err
	}
	p := cutPager{begun: time.Now(), filter: keyFilter{slots: &r.Slots, placement: s.newSlotState().placement}}
	// The data comes from the cut's own snapshot. The view only makes Close wait for this call.
	err = s.view(func(*store.Snapshot) error {
		c.mu.RLock()
		defer c.mu.RUnlock()
		p.snap = c.snap
		if p.snap == nil {
			return errCutEnded
		}
		if r.Changes {
			return p.addChanged(c.changed, r.After)
		}
		return p.addAll(r.After)
	})
	return p.page, err
}

// cutPager fills one page of the items in a cut.
type cutPager struct {
	snap   *store.Snapshot
	filter keyFilter
	begun  time.Time
	bytes  int
	page   cluster.CutPage // the page is full when its Next is set
}

// addChanged fills the page with the changed items whose keys are greater than the parameter
// "after".
func (p *cutPager) addChanged(changed []string, after []byte) error {
	// Appending a zero byte gives the first possible key after the given one.
	first, _ := slices.BinarySearch(changed, string(after)+"\x00")
	for _, text := range changed[first:] {
		key := []byte(text)
		k, err := storeKeyOf(key)
		if err != nil {
			return err
		}
		v, found, err := p.snap.Get(k)
		if err != nil {
			return err
		}
		if !found {
			v = nil // the item was removed
		}
		if err := p.add(key, k, v); err != nil || p.page.Next != nil {
			return err
		}
	}
	return nil
}

// tableCursor is a position in one of the itemTables.
type tableCursor struct {
	*store.Iter
	item []byte // key of the item at this position; nil at the end of the table
}

// advance moves to the next entry, and sets c.item to the key of its item.
func (c *tableCursor) advance() (err error) {
	c.item = nil
	if !c.Next() {
		return c.Err()
	}
	c.item, err = itemKeyOf(c.Key())
	return err
}

// addAll fills the page with all items whose keys are greater than the parameter "after". It merges
// the tables, so that the items of one object key follow each other.
func (p *cutPager) addAll(after []byte) error {
	// Open one cursor in each table.
	var cursors [len(itemTables)]tableCursor
	for i, tag := range itemTables {
		from, err := firstStoreKey(tag, after)
		if err != nil {
			return err
		}
		cursors[i].Iter = p.snap.Iter(from, []byte{tag + 1})
		defer cursors[i].Close()
		if err := cursors[i].advance(); err != nil {
			return err
		}
	}

	// Always take the item with the least key among the cursors. p.add sets p.page.Next when the
	// page is full. A cursor's item is nil at the end of its table.
	for p.page.Next == nil {
		var least *tableCursor
		for i := range cursors {
			c := &cursors[i]
			if c.item == nil {
				continue
			}
			if least == nil || bytes.Compare(c.item, least.item) < 0 {
				least = c
			}
		}
		if least == nil {
			break
		}
		if err := p.add(least.item, least.Key(), least.Value()); err != nil {
			return err
		}
		if err := least.advance(); err != nil {
			return err
		}
	}
	return nil
}

// add adds the item of a store entry to the page, if its slot is wanted. v is nil for a removed
// entry. When the page is full, add sets its Next.
func (p *cutPager) add(itemKey, k, v []byte) (err error) {
	defer func() {
		if p.bytes >= cutPageBytes || time.Since(p.begun) >= cutPageTime {
			p.page.Next = itemKey
		}
	}()

	// Receipts are stored as service records, but do not belong in a backup.
	if bytes.HasPrefix(k, table.ReceiptRecords) {
		return nil
	}
	// An item of an object key is added only if the key is in a wanted slot. The filter caches its
	// last result, which is void for another bucket.
	if itemKey[0] == sectionKeys {
		bucket, key, _, _ := table.SplitName(k)
		if bucket != p.filter.bucket {
			p.filter.bucket = bucket
			p.filter.known = false
		}
		if !p.filter.shows(key) {
			return nil
		}
	}
	item := cluster.CutItem{Key: itemKey}
	if v != nil {
		item.Value, item.Data, err = readItem(p.snap, k, v)
		if err != nil {
			return err
		}
	}
	p.page.Items = append(p.page.Items, item)
	p.bytes += len(item.Key) + len(item.Value) + len(item.Data)
	return nil
}

// readItem returns the value of the item for a store entry, which includes the entry's parts. For a
// version with an embedded object, it also returns that object's bytes.
func readItem(r reader, k, v []byte) (value, data []byte, err error) {
	var parts []cluster.Part
	switch k[0] {
	case table.TagHead, table.TagVersion:
		var c content
		c, err = decodeContent(k[0], v)
		if err != nil {
			return nil, nil, err
		}
		v = c.version
		if c.version.Embedded() {
			data, err = embeddedData(r, c.version)
		} else if c.version.HasParts() {
			bucket, key, _, _ := table.SplitName(k)
			parts, err = tableParts(r, bucket, key, c.version.Table())
		}
	case table.TagUpload:
		// The store keys of the parts begin like that of their upload, but with another tag.
		err = scan(r, append([]byte{table.TagPart}, k[1:]...), func(_, v []byte) error {
			part, err := table.DecodePart(v)
			parts = append(parts, part)
			return err
		})
	}
	return encodeItem(v, parts), data, err
}
