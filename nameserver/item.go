package nameserver

import (
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/backupfile"
	"ostor/nameserver/internal/table"
)

// Item is one element of a backup's snapshot, such as a bucket or a version. Unlike an entry of the
// tables it is self-contained, and does not depend on the name server that has it (FORMAT.md,
// "Items").
type Item struct {
	Kind ItemKind

	Bucket *cluster.Bucket // only for ItemBucket
	Record *cluster.Record // only for ItemRecord

	// The remaining fields are for the items that belong to an object key: all kinds but ItemBucket
	// and ItemRecord. The key is Entry.Key, and In is the id of its bucket.
	In     cluster.BucketID
	Entry  cluster.Entry   // the version, or the template of the upload
	Upload *cluster.Upload // only for ItemUpload
	Parts  []cluster.Part
	Data   []byte // the bytes of an embedded object
}

// ItemKind is the kind of an Item.
type ItemKind byte

// The kinds of items, in the order of their keys.
const (
	ItemBucket     ItemKind = table.TagBucket
	ItemRecord     ItemKind = table.TagRecord
	ItemChange     ItemKind = table.TagChange // a change that waits for event targets or replication
	ItemCurrent    ItemKind = table.TagHead
	ItemUpload     ItemKind = table.TagUpload
	ItemNoncurrent ItemKind = table.TagVersion
)

// itemTables are the tables whose entries become items.
var itemTables = [...]byte{table.TagBucket, table.TagRecord, table.TagChange, table.TagHead, table.TagUpload,
	table.TagVersion}

// sectionKeys is the first byte in the key of each item that belongs to an object key. The items of
// buckets and records begin with the tag of their table.
const sectionKeys = 'z'

// BucketItem returns the key of a bucket's item.
func BucketItem(name string) []byte { return table.StringKey(table.TagBucket, name) }

// RecordItem returns the key of a record's item.
func RecordItem(name string) []byte { return table.StringKey(table.TagRecord, name) }

// ItemsBelow returns the common key prefix of all items whose object keys begin with prefix.
func ItemsBelow(bucket cluster.BucketID, prefix string) []byte {
	return table.AppendNamePrefix(nil, sectionKeys, bucket, prefix)
}

// DecodeItem decodes the key and the value of a cluster.CutItem. Any bytes behind the encoded value
// become the item's Data.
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

// decodeParts splits the encoded value of an item. That begins with the value of the store entry,
// which decodeParts returns. Then come the parts, which go into it.Parts. An empty string ends the
// parts, and the remaining bytes go into it.Data.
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

// decodeName decodes the store entry of an item that belongs to an object key.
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
	// The item gets the key of a current version: the encoded object key, followed by
	// table.TagHead. The argument 1 reserves room for that byte.
	return cluster.CutItem{Key: append(table.NameKey(sectionKeys, it.In, it.Entry.Key, 1), table.TagHead),
		Value: encodeItem(table.AppendEntry(nil, &it.Entry), it.Parts), Data: it.Data}
}

// Objects yields the links of an item with their stored sizes, in the order of its bytes. The
// caller may change the links. An embedded object has a link too.
func (it *Item) Objects(yield func(l *cluster.Link, size int64) bool) {
	// object yields one link unless it is zero, and reports whether to go on.
	object := func(l *cluster.Link, size int64) bool {
		if it.Entry.Encrypted {
			size = cluster.StoredBytes(size)
		}
		return l.IsZero() || yield(l, size)
	}
	// Yield the entry's own link, and then the link of each part and of each of its pieces. The
	// variable "more" becomes false when the caller stops the iteration.
	more := object(&it.Entry.Content, it.Entry.Size)
	for i := 0; more && i < len(it.Parts); i++ {
		p := &it.Parts[i]
		more = object(&p.Content, p.Size)
		for j := 0; more && j < len(p.Pieces); j++ {
			more = object(&p.Pieces[j].Content, p.Pieces[j].Size)
		}
	}
}

// encodeItem encodes the value of an item: the value v of its store entry, then its parts, each
// with its length, and an empty string as the end mark.
func encodeItem(v []byte, parts []cluster.Part) []byte {
	b := table.AppendString(make([]byte, 0, len(v)+4), v)
	for i := range parts {
		b = table.AppendString(b, table.EncodePart(&parts[i]))
	}
	return table.AppendString(b, "")
}

// itemKeyOf returns the key of the item to which a store entry belongs. A part belongs to the item
// of its upload.
func itemKeyOf(k []byte) ([]byte, error) {
	if isRecordTag(k[0]) {
		return slices.Clone(k), nil
	}
	_, _, rest, ok := table.SplitName(k)
	if !ok {
		return nil, table.ErrMalformed
	}

	// Move the tag behind the bucket and the object key, so that all items of a key are adjacent.
	tag := k[0]
	name := k[1 : len(k)-len(rest)]
	if tag == table.TagPart {
		tag = table.TagUpload
		rest = rest[:min(len(rest), len(cluster.UploadID{}))]
	}
	return slices.Concat([]byte{sectionKeys}, name, []byte{tag}, rest), nil
}

// isRecordTag reports whether the items of a table keep their store keys. That is so for buckets
// and service records, which belong to no object key.
func isRecordTag(tag byte) bool { return tag == table.TagBucket || tag == table.TagRecord }

// storeKeyOf is the inverse of itemKeyOf.
func storeKeyOf(item []byte) ([]byte, error) {
	if len(item) > 0 && isRecordTag(item[0]) {
		return item, nil
	}
	name, tag, rest, err := splitItemKey(item)
	return slices.Concat([]byte{tag}, name, rest), err
}

// splitItemKey splits the key of an item that belongs to an object key. name is the encoded bucket
// and object key, tag names the table, and rest is the remainder of the store key.
func splitItemKey(item []byte) (name []byte, tag byte, rest []byte, err error) {
	_, _, rest, ok := table.SplitName(item)
	if !ok || item[0] != sectionKeys || len(rest) == 0 {
		return nil, 0, nil, table.ErrMalformed
	}
	return item[1 : len(item)-len(rest)], rest[0], rest[1:], nil
}

// firstStoreKey returns the store key at which to begin reading a table, in order to get the items
// whose keys are greater than the parameter "after".
func firstStoreKey(tag byte, after []byte) ([]byte, error) {
	// A section is the first byte of an item's key. Buckets and records have one section each, and
	// all other tables share one.
	section := byte(sectionKeys)
	if isRecordTag(tag) {
		section = tag
	}
	switch {
	case len(after) == 0 || after[0] < section: // the whole table is still to come
		return []byte{tag}, nil
	case after[0] > section: // the whole table was read, so begin at its end
		return []byte{tag + 1}, nil
	case section != sectionKeys: // "after" is a store key of this table, so begin just behind it
		return append(slices.Clone(after), 0), nil
	}

	// The item key "after" belongs to an object key, and the items of one object key are ordered by
	// tag. If this table's tag is lower than that item's, the table's entries of that object key
	// were all read. If it is the same, they were read in part. If it is higher, they are still to
	// come.
	name, afterTag, rest, err := splitItemKey(after)
	k := append([]byte{tag}, name...)
	if tag < afterTag {
		k = table.Successor(k)
	} else if tag == afterTag {
		k = append(append(k, rest...), 0)
	}
	return k, err
}
