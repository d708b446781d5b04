package nameserver

import (
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/backupfile"
	"ostor/nameserver/internal/table"
)

// Item is one thing in a snapshot of a backup. Unlike an entry of the tables it is complete, and
// does not depend on the name server that has it (FORMAT.md, "Items").
type Item struct {
	Kind ItemKind

	Bucket *cluster.Bucket // ItemBucket
	Record *cluster.Record // ItemRecord

	// The other kinds belong to the key Entry.Key of a bucket.
	In     cluster.BucketID
	Entry  cluster.Entry   // the version, or the template of the upload
	Upload *cluster.Upload // ItemUpload
	Parts  []cluster.Part
	Data   []byte // of an embedded object
}

// ItemKind is the kind of an Item.
type ItemKind byte

// The kinds, in the order of their keys.
const (
	ItemBucket     ItemKind = table.TagBucket
	ItemRecord     ItemKind = table.TagRecord
	ItemChange     ItemKind = table.TagChange // waits for event targets or replication
	ItemCurrent    ItemKind = table.TagHead
	ItemUpload     ItemKind = table.TagUpload
	ItemNoncurrent ItemKind = table.TagVersion
)

// itemTables are the tables whose entries become items.
var itemTables = [...]byte{table.TagBucket, table.TagRecord, table.TagChange, table.TagHead, table.TagUpload,
	table.TagVersion}

// sectionKeys is the first byte of the items that belong to keys. The others begin with their tag.
const sectionKeys = 'z'

// BucketItem returns the key of a bucket's item.
func BucketItem(name string) []byte { return table.StringKey(table.TagBucket, name) }

// RecordItem returns the key of a record's item.
func RecordItem(name string) []byte { return table.StringKey(table.TagRecord, name) }

// ItemsBelow returns what the keys of all items begin with whose object keys have a prefix.
func ItemsBelow(bucket cluster.BucketID, prefix string) []byte {
	return table.AppendNamePrefix(nil, sectionKeys, bucket, prefix)
}

// DecodeItem decodes the key and the value of a cluster.CutItem. Bytes after the value are Data.
func DecodeItem(key, value []byte) (*Item, error) {
	k, err := storeKeyOf(key)
	if err != nil {
		return nil, err
	}
	it := &Item{Kind: ItemKind(k[0])}
	v, err := it.decodeParts(value)
	if err != nil {
		return nil, err
	}
	switch it.Kind {
	case ItemBucket:
		b, err := table.DecodeBucket(v, string(k[1:]))
		it.Bucket = &b
		return it, err
	case ItemRecord:
		r, err := table.DecodeRecord(v, string(k[1:]))
		it.Record = &r
		return it, err
	default:
		return it, it.decodeName(k, v)
	}
}

// decodeParts sets Parts and Data, and returns the value of the store entry.
func (it *Item) decodeParts(b []byte) (v []byte, err error) {
	v, b, ok := backupfile.CutBytes(b)
	for ok {
		var part []byte
		part, b, ok = backupfile.CutBytes(b)
		if ok && len(part) == 0 {
			it.Data = b
			return v, nil
		}
		p, err := table.DecodePart(part)
		if err != nil {
			return nil, err
		}
		it.Parts = append(it.Parts, p)
	}
	return nil, table.ErrMalformed
}

func (it *Item) decodeName(k, v []byte) (err error) {
	bucket, key, rest, _ := table.SplitName(k)
	switch it.Kind {
	case ItemCurrent, ItemNoncurrent:
		it.Entry, err = table.DecodeEntry(v, key, table.DetailAll)
	case ItemUpload:
		if len(rest) != len(cluster.UploadID{}) {
			return table.ErrMalformed
		}
		var u cluster.Upload
		u, err = table.DecodeUpload(v, key, cluster.UploadID(rest), table.DetailAll)
		it.Upload = &u
		it.Entry = u.Template
	case ItemChange:
		var c cluster.Change
		c, err = decodeChange(k, v)
		it.Entry.Version = c.ID
	default:
		err = fault.Wrap(fault.NotSupported, fault.ErrNewer, "an item has the kind %q", byte(it.Kind))
	}
	it.In = bucket
	it.Entry.Key = key
	return err
}

// Version encodes an item that is a version, for RestoreItem.
func (it *Item) Version() cluster.CutItem {
	return cluster.CutItem{Key: append(table.NameKey(sectionKeys, it.In, it.Entry.Key, 1), table.TagHead),
		Value: encodeItem(table.AppendEntry(nil, &it.Entry), it.Parts), Data: it.Data}
}

// Objects yields the links of an item with their stored sizes, in the order of its bytes. The
// caller may change the links. An embedded object has a link too.
func (it *Item) Objects(yield func(l *cluster.Link, size int64) bool) {
	object := func(l *cluster.Link, size int64) bool {
		if it.Entry.Encrypted {
			size = cluster.StoredBytes(size)
		}
		return l.IsZero() || yield(l, size)
	}
	more := object(&it.Entry.Content, it.Entry.Size)
	for i := 0; more && i < len(it.Parts); i++ {
		p := &it.Parts[i]
		more = object(&p.Content, p.Size)
		for j := 0; more && j < len(p.Pieces); j++ {
			more = object(&p.Pieces[j].Content, p.Pieces[j].Size)
		}
	}
}

func encodeItem(v []byte, parts []cluster.Part) []byte {
	b := table.AppendString(make([]byte, 0, len(v)+4), v)
	for i := range parts {
		b = table.AppendString(b, table.EncodePart(&parts[i]))
	}
	return table.AppendString(b, "")
}

// itemKeyOf returns the key of the item that has a store entry.
func itemKeyOf(k []byte) ([]byte, error) {
	if k[0] == table.TagBucket || k[0] == table.TagRecord {
		return slices.Clone(k), nil
	}
	_, _, rest, ok := table.SplitName(k)
	if !ok {
		return nil, table.ErrMalformed
	}
	tag, name := k[0], k[1:len(k)-len(rest)]
	if tag == table.TagPart {
		tag = table.TagUpload
		rest = rest[:min(len(rest), len(cluster.UploadID{}))]
	}
	return slices.Concat([]byte{sectionKeys}, name, []byte{tag}, rest), nil
}

// storeKeyOf is the inverse of itemKeyOf.
func storeKeyOf(item []byte) ([]byte, error) {
	if len(item) > 0 && (item[0] == table.TagBucket || item[0] == table.TagRecord) {
		return item, nil
	}
	name, tag, rest, err := splitItemKey(item)
	return slices.Concat([]byte{tag}, name, rest), err
}

func splitItemKey(item []byte) (name []byte, tag byte, rest []byte, err error) {
	_, _, rest, ok := table.SplitName(item)
	if !ok || item[0] != sectionKeys || len(rest) == 0 {
		return nil, 0, nil, table.ErrMalformed
	}
	return item[1 : len(item)-len(rest)], rest[0], rest[1:], nil
}

// firstStoreKey returns where those entries of a table begin whose items come after a key.
func firstStoreKey(tag byte, after []byte) ([]byte, error) {
	section := byte(sectionKeys)
	if tag == table.TagBucket || tag == table.TagRecord {
		section = tag
	}
	switch {
	case len(after) == 0 || after[0] < section:
		return []byte{tag}, nil
	case after[0] > section:
		return []byte{tag + 1}, nil
	case section != sectionKeys:
		return append(slices.Clone(after), 0), nil
	}
	name, afterTag, rest, err := splitItemKey(after)
	k := append([]byte{tag}, name...)
	if tag < afterTag {
		k = table.Successor(k)
	} else if tag == afterTag {
		k = append(append(k, rest...), 0)
	}
	return k, err
}
