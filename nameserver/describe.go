package nameserver

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
	"ostor/nameserver/replica"
)

// Describe returns one line about an entry in the store of a name server, for offline inspection of
// the store. It returns fault.Corrupt for an entry that does not decode, and fault.ErrNewer for a
// later version or an unknown table.
func Describe(key, value []byte) (string, error) {
	if len(key) == 0 {
		return "", table.ErrMalformed
	}
	tag := key[0]
	switch tag {
	case table.TagCopy:
		// After the tag and a server's id (9 bytes) comes the key of an ordinary record.
		if len(key) <= 9 {
			return "", table.ErrMalformed
		}
		text, err := Describe(key[9:], value)
		return fmt.Sprintf("copy of %x: %s", key[1:9], text), err
	case table.TagReplica:
		role, err := replica.DescribeState(value)
		return fmt.Sprintf("replica of %x: %s", key[1:], role), err
	case table.TagBucket:
		b, err := table.DecodeBucket(value, string(key[1:]))
		return fmt.Sprintf("bucket %q id %s owner %s epoch %d versioning %d",
			b.Name, b.ID, b.Owner, b.Epoch, b.Versioning), err
	case table.TagCompleteness:
		c, err := decodeCompleteness(value)
		if c.state == namesUnconfirmed {
			return fmt.Sprintf("names as of %s, not confirmed", table.FromMillis(c.sinceMs)), err
		}
		return fmt.Sprintf("names complete since %s", table.FromMillis(c.sinceMs)), err
	case table.TagOwner:
		// The key has the tag, the owner's id (8 bytes) and a name of at least one byte.
		if len(key) < 10 {
			return "", table.ErrMalformed
		}
		if err := fault.CheckValue("the index entry of a bucket", value, table.FormatOwned); err != nil {
			return "", err
		}
		return fmt.Sprintf("owner %x has bucket %q", key[1:9], key[9:]), nil
	case table.TagData:
		return fmt.Sprintf("embedded object %x: %d bytes", key[1:], len(value)), nil
	case table.TagGuard:
		l, ok := table.LinkOfKey(key)
		g, err := table.DecodeGuard(value)
		if !ok {
			err = table.ErrMalformed
		}
		return fmt.Sprintf("guard of object %s on %s for %q of bucket %s until %s",
			l.Object, l.Server, g.Key, g.Bucket, table.FromMillis(g.Deadline)), err
	case table.TagLink:
		l, ok := table.LinkOfKey(key)
		n, err := decodeLinkName(value)
		if !ok {
			err = table.ErrMalformed
		}
		return fmt.Sprintf("object %s on %s belongs to %q of bucket %s", l.Object, l.Server, n.key, n.bucket), err
	case table.TagIndexState:
		st, err := decodeIndexState(value)
		if !st.complete() {
			return fmt.Sprintf("link index of generation %d, continues at %x", st.generation, st.next), err
		}
		return fmt.Sprintf("link index of generation %d, complete", st.generation), err
	case table.TagUsage:
		var u usageRow
		slot, ok := table.SlotOfUsageKey(key)
		if !ok {
			return "", table.ErrMalformed
		}
		err := u.decode(value)
		t := (&cluster.Usage{Classes: u.classes}).Total()
		return fmt.Sprintf(
			"slot %d of bucket %x: %d objects with %d bytes, %d old versions with %d, %d uploads with %d", slot,
			key[1:table.BucketPrefixBytes], t.Objects, t.Bytes, t.OldVersions, t.OldBytes, t.Uploads,
			t.UploadBytes), err
	case table.TagUsageState:
		st, err := decodeUsageState(value)
		if !st.complete() {
			return fmt.Sprintf("counters of generation %d, counting continues at %x", st.generation, st.next), err
		}
		return fmt.Sprintf("counters of generation %d, complete", st.generation), err
	case table.TagLifecycle:
		st, err := decodeLifecycleState(value)
		if len(st.next) > 0 {
			return fmt.Sprintf("lifecycle pass of day %d, continues at %x", st.day, st.next), err
		}
		return fmt.Sprintf("lifecycle pass of day %d, complete", st.day), err
	case table.TagWaiting:
		// The key is the tag and the number of a queue. The value is the queue's length in 8 bytes.
		if len(key) != 2 || len(value) != 8 {
			return "", table.ErrMalformed
		}
		return fmt.Sprintf("queue %d has %d changes", key[1], binary.LittleEndian.Uint64(value)), nil
	case table.TagSlots:
		st, err := decodeSlotState(value)
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("slots: %d received, %d at other name servers, %d moving to %s", st.received.Len(),
			st.away.Len(), st.out.slots.Len(), st.out.to), nil
	case table.TagGarbage:
		server, ok := table.ServerOfGarbageKey(key)
		g, err := table.DecodeGarbage(value)
		if !ok {
			err = table.ErrMalformed
		}
		kinds := [...]string{"", "object", "table", "upload", "bucket"}
		return fmt.Sprintf("garbage: %s %s on %s from %q of bucket %s, due %s",
			kinds[g.Kind], cluster.ObjectID(g.ID), server, g.Key, g.Bucket, table.FromMillis(g.Due)), err
	case table.TagRecord:
		r, err := table.DecodeRecord(value, string(key[1:]))
		return fmt.Sprintf("record %q epoch %d, %d bytes", r.Name, r.Epoch, len(r.Value)), err
	case table.TagReceipt:
		// The key has the id of a book, which is a series of tickets of one caller.
		number, r, err := table.DecodeReceipt(value)
		return fmt.Sprintf("receipt for ticket %d of book %x: executed %t", number, key[1:], r.Executed), err
	case table.TagSeal:
		id, _, ok := table.SplitBucketKey(key)
		if !ok {
			return "", table.ErrMalformed
		}
		v, err := table.DecodeSeal(value)
		if v.State == table.Unsealed {
			return fmt.Sprintf("bucket %s was unsealed, epoch %d", id, v.Epoch), err
		}
		if v.State == table.Closed {
			return fmt.Sprintf("bucket %s is held for its deletion, epoch %d", id, v.Epoch), err
		}
		forced := ""
		if v.State == table.SealedForced {
			forced = ", forced"
		}
		return fmt.Sprintf("seal of bucket %s, epoch %d%s", id, v.Epoch, forced), err
	case table.TagRefused:
		o, err := decodeGuardOrder(value)
		if len(key) != refusedKeyBytes {
			err = table.ErrMalformed
		}
		return fmt.Sprintf("guards for object server %x: order %d of epoch %d", key[1:], o.order, o.epoch), err
	case table.TagBackups:
		notes, err := decodeBackupNotes(value)
		return fmt.Sprintf("backups that others can continue: %d", len(notes)), err
	case table.TagHead, table.TagVersion, table.TagChange, table.TagUpload, table.TagPart, table.TagTable,
		table.TagRestore:
		return describeOfKey(tag, key, value)
	}
	return "", fault.UnknownTable(tag)
}

// Verify returns the same error as Describe, but builds no text for the largest tables. That makes
// it many times faster.
func Verify(key, value []byte) error {
	if len(key) == 0 {
		return table.ErrMalformed
	}
	switch tag := key[0]; tag {
	case table.TagData:
		return nil
	case table.TagLink:
		if _, ok := table.LinkOfKey(key); !ok {
			return table.ErrMalformed
		}
		_, err := decodeLinkName(value)
		return err
	case table.TagHead, table.TagVersion:
		_, name, _, ok := table.SplitName(key)
		if !ok {
			return table.ErrMalformed
		}
		// A head has a prefix before its entry. A noncurrent version is only the entry.
		raw := table.RawEntry(value)
		if tag == table.TagHead {
			h, err := table.DecodeHead(value)
			if err != nil {
				return err
			}
			raw = h.Entry
		}
		_, err := table.DecodeEntry(raw, name, table.DetailAll)
		return err
	}
	_, err := Describe(key, value)
	return err
}

// describeOfKey is Describe for the tables whose entries belong to an object key.
func describeOfKey(tag byte, key, value []byte) (string, error) {
	bucket, name, rest, ok := table.SplitName(key)
	if !ok {
		return "", table.ErrMalformed
	}
	where := fmt.Sprintf("%q of bucket %s", name, bucket)
	switch tag {
	case table.TagHead, table.TagVersion:
		raw := table.RawEntry(value)
		kind := "noncurrent"
		if tag == table.TagHead {
			h, err := table.DecodeHead(value)
			if err != nil {
				return "", err
			}
			raw = h.Entry
			kind = "current"
		}
		e, err := table.DecodeEntry(raw, name, table.DetailAll)
		return fmt.Sprintf("%s %s: version %s null %t marker %t size %d etag %q content %s on %s parts %d",
			kind, where, e.Version, e.Null, e.DeleteMarker, e.Size, e.ETag, e.Content.Object, e.Content.Server,
			e.PartCount), err
	case table.TagChange:
		c, err := decodeChange(key, value)
		return fmt.Sprintf("change %s of %s at %s: kind %d, version %s", c.ID, where, c.Time, c.Kind, c.Version), err
	case table.TagUpload:
		// The rest of the store key is the upload's id.
		if len(rest) != 16 {
			return "", table.ErrMalformed
		}
		u, err := table.DecodeUpload(value, name, cluster.UploadID(rest), table.DetailAll)
		return fmt.Sprintf("upload %s of %s since %s", u.ID, where, u.Initiated), err
	case table.TagPart:
		p, err := table.DecodePart(value)
		text := fmt.Sprintf("part %d of upload of %s: %d bytes", p.Number, where, p.Size)
		for l := range p.Objects {
			text += fmt.Sprintf(", object %s on %s", l.Object, l.Server)
		}
		return text, err
	case table.TagTable:
		ps, err := table.DecodeChunk(value, nil)
		if err != nil || len(ps) == 0 {
			return "", cmp.Or(err, table.ErrMalformed)
		}
		return fmt.Sprintf("parts %d to %d of %s, from offset %d",
			ps[0].Number, ps[len(ps)-1].Number, where, ps[0].Offset), nil
	}
	return "", table.ErrMalformed
}
