package nameserver

import (
	"bytes"

	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

// usedTables caches which part tables the versions of one key use. The key can have other part
// tables too, because the table of a deleted version stays until its garbage is due.
type usedTables struct {
	head []byte // the store key of the cached key's current version
	ids  map[cluster.ObjectID]bool
	// known says that ids is complete. It is false if a version cannot be read, or if the key has
	// too many versions.
	known bool
}

const maxUsedTables = 10_000

// isGarbage reports whether it is certain that no version of a key uses the part table id.
func (u *usedTables) isGarbage(r reader, bucket cluster.BucketID, key string, id cluster.ObjectID) bool {
	// Read the key's versions only when the key differs from that of the last call.
	if head := table.NameKey(table.TagHead, bucket, key, 0); !bytes.Equal(head, u.head) {
		u.head = head
		u.ids = map[cluster.ObjectID]bool{}
		u.known = u.read(r, bucket, key)
	}
	return u.known && !u.ids[id]
}

// read fills u.ids with the part tables that the versions of a key use. It reports whether it could
// read all versions.
func (u *usedTables) read(r reader, bucket cluster.BucketID, key string) (complete bool) {
	h, err := getHead(r, u.head)
	if err != nil {
		return false
	}
	if h.Entry != nil {
		u.ids[h.Entry.Table()] = true
	}
	left := maxUsedTables
	err = scan(r, table.NameKey(table.TagVersion, bucket, key, 0), func(_, v []byte) error {
		left--
		if left < 0 {
			return errEnough
		}
		e, err := table.RawEntryOf(v)
		if err != nil {
			return err
		}
		u.ids[e.Table()] = true
		return nil
	})
	return err == nil
}
