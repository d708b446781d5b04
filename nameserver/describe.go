package nameserver

import (
	"cmp"
	"encoding/binary"
	"fmt"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/replica"
)

// Describe returns one line about an entry in the store of a name server, for offline inspection of
// the store. It returns fault.Corrupt for an entry that does not decode, and fault.ErrNewer for a
// later version or an unknown table.
func Describe(key, value []byte) (string, error) {
	if len(key) == 0 {
		return "", errMalformed
	}
	tag := key[0]
	switch tag {
	case tagCopy:
		if len(key) <= 9 {
			return "", errMalformed
		}
		text, err := Describe(key[9:], value)
		return fmt.Sprintf("copy of %x: %s", key[1:9], text), err
	case tagReplica:
		role, err := replica.DescribeState(value)
		return fmt.Sprintf("replica of %x: %s", key[1:], role), err
	case tagBucket:
		b, err := decodeBucket(value, string(key[1:]))
		return fmt.Sprintf("bucket %q id %s owner %s epoch %d versioning %d",
			b.Name, b.ID, b.Owner, b.Epoch, b.Versioning), err
	case tagCompleteness:
		c, err := decodeCompleteness(value)
		if c.state == namesUnconfirmed {
			return fmt.Sprintf("names as of %s, not confirmed", fromMillis(c.sinceMs)), err
		}
		return fmt.Sprintf("names complete since %s", fromMillis(c.sinceMs)), err
	case tagOwner:
		if len(key) < 10 {
			return "", errMalformed
		}
		if err := fault.CheckValue("the index entry of a bucket", value, formatOwned); err != nil {
			return "", err
		}
		return fmt.Sprintf("owner %x has bucket %q", key[1:9], key[9:]), nil
	case tagData:
		return fmt.Sprintf("embedded object %x: %d bytes", key[1:], len(value)), nil
	case tagGuard:
		l, ok := linkOfKey(key)
		g, err := decodeGuard(value)
		if !ok {
			err = errMalformed
		}
		return fmt.Sprintf("guard of object %s on %s for %q of bucket %s until %s",
			l.Object, l.Server, g.key, g.bucket, fromMillis(g.deadline)), err
	case tagLink:
		l, ok := linkOfKey(key)
		n, err := decodeLinkName(value)
		if !ok {
			err = errMalformed
		}
		return fmt.Sprintf("object %s on %s belongs to %q of bucket %s", l.Object, l.Server, n.key, n.bucket), err
	case tagIndexState:
		st, err := decodeIndexState(value)
		if !st.complete() {
			return fmt.Sprintf("link index of generation %d, continues at %x", st.generation, st.next), err
		}
		return fmt.Sprintf("link index of generation %d, complete", st.generation), err
	case tagUsage:
		var u usageRow
		slot, ok := slotOfUsageKey(key)
		if !ok {
			return "", errMalformed
		}
		err := u.decode(value)
		t := (&cluster.Usage{Classes: u.classes}).Total()
		return fmt.Sprintf(
			"slot %d of bucket %x: %d objects with %d bytes, %d old versions with %d, %d uploads with %d", slot,
			key[1:bucketPrefixBytes], t.Objects, t.Bytes, t.OldVersions, t.OldBytes, t.Uploads, t.UploadBytes), err
	case tagUsageState:
		st, err := decodeUsageState(value)
		if !st.complete() {
			return fmt.Sprintf("counters of generation %d, counting continues at %x", st.generation, st.next), err
		}
		return fmt.Sprintf("counters of generation %d, complete", st.generation), err
	case tagLifecycle:
		st, err := decodeLifecycleState(value)
		if len(st.next) > 0 {
			return fmt.Sprintf("lifecycle pass of day %d, continues at %x", st.day, st.next), err
		}
		return fmt.Sprintf("lifecycle pass of day %d, complete", st.day), err
	case tagWaiting:
		if len(key) != 2 || len(value) != 8 {
			return "", errMalformed
		}
		return fmt.Sprintf("queue %d has %d changes", key[1], binary.LittleEndian.Uint64(value)), nil
	case tagSlots:
		st, err := decodeSlotState(value)
		if err != nil {
			return "", err
		}
		return fmt.Sprintf("slots: %d received, %d at other name servers, %d moving to %s", st.received.Len(),
			st.away.Len(), st.out.slots.Len(), st.out.to), nil
	case tagGarbage:
		server, ok := serverOfGarbageKey(key)
		g, err := decodeGarbage(value)
		if !ok {
			err = errMalformed
		}
		kinds := [...]string{"", "object", "table", "upload", "bucket"}
		return fmt.Sprintf("garbage: %s %s on %s from %q of bucket %s, due %s",
			kinds[g.kind], cluster.ObjectID(g.id), server, g.key, g.bucket, fromMillis(g.due)), err
	case tagRecord:
		r, err := decodeRecord(value, string(key[1:]))
		return fmt.Sprintf("record %q epoch %d, %d bytes", r.Name, r.Epoch, len(r.Value)), err
	case tagSeal:
		id, _, ok := splitBucketKey(key)
		if !ok {
			return "", errMalformed
		}
		v, err := decodeSeal(value)
		if v.state == unsealed {
			return fmt.Sprintf("bucket %s was unsealed, epoch %d", id, v.epoch), err
		}
		if v.state == held {
			return fmt.Sprintf("bucket %s is held for its deletion, epoch %d", id, v.epoch), err
		}
		forced := ""
		if v.state == sealedForced {
			forced = ", forced"
		}
		return fmt.Sprintf("seal of bucket %s, epoch %d%s", id, v.epoch, forced), err
	case tagRefused:
		o, err := decodeGuardOrder(value)
		if len(key) != refusedKeyBytes {
			err = errMalformed
		}
		return fmt.Sprintf("guards for object server %x: order %d of epoch %d", key[1:], o.order, o.epoch), err
	case tagBackups:
		notes, err := decodeBackupNotes(value)
		return fmt.Sprintf("backups that others can continue: %d", len(notes)), err
	case tagHead, tagVersion, tagChange, tagUpload, tagPart, tagTable, tagRestore:
		return describeOfKey(tag, key, value)
	}
	return "", fault.UnknownTable(tag)
}

// Verify returns the error of Describe. For the tables with the most entries it is many times
// faster.
func Verify(key, value []byte) error {
	if len(key) == 0 {
		return errMalformed
	}
	switch tag := key[0]; tag {
	case tagData:
		return nil
	case tagLink:
		if _, ok := linkOfKey(key); !ok {
			return errMalformed
		}
		_, err := decodeLinkName(value)
		return err
	case tagHead, tagVersion:
		_, name, _, ok := splitName(key)
		if !ok {
			return errMalformed
		}
		raw := rawEntry(value)
		if tag == tagHead {
			h, err := decodeHead(value)
			if err != nil {
				return err
			}
			raw = h.entry
		}
		_, err := decodeEntry(raw, name, detailAll)
		return err
	}
	_, err := Describe(key, value)
	return err
}

// describeOfKey is Describe for the tables whose entries belong to an object key.
func describeOfKey(tag byte, key, value []byte) (string, error) {
	bucket, name, rest, ok := splitName(key)
	if !ok {
		return "", errMalformed
	}
	where := fmt.Sprintf("%q of bucket %s", name, bucket)
	switch tag {
	case tagHead, tagVersion:
		raw, kind := rawEntry(value), "noncurrent"
		if tag == tagHead {
			h, err := decodeHead(value)
			if err != nil {
				return "", err
			}
			raw, kind = h.entry, "current"
		}
		e, err := decodeEntry(raw, name, detailAll)
		return fmt.Sprintf("%s %s: version %s null %t marker %t size %d etag %q content %s on %s parts %d",
			kind, where, e.Version, e.Null, e.DeleteMarker, e.Size, e.ETag, e.Content.Object, e.Content.Server,
			e.PartCount), err
	case tagChange:
		c, err := decodeChange(key, value)
		return fmt.Sprintf("change %s of %s at %s: kind %d, version %s", c.ID, where, c.Time, c.Kind, c.Version), err
	case tagUpload:
		if len(rest) != 16 {
			return "", errMalformed
		}
		u, err := decodeUpload(value, name, cluster.UploadID(rest), detailAll)
		return fmt.Sprintf("upload %s of %s since %s", u.ID, where, u.Initiated), err
	case tagPart:
		p, err := decodePart(value)
		text := fmt.Sprintf("part %d of upload of %s: %d bytes", p.Number, where, p.Size)
		for l := range p.Objects {
			text += fmt.Sprintf(", object %s on %s", l.Object, l.Server)
		}
		return text, err
	case tagTable:
		ps, err := decodeChunk(value, nil)
		if err != nil || len(ps) == 0 {
			return "", cmp.Or(err, errMalformed)
		}
		return fmt.Sprintf("parts %d to %d of %s, from offset %d",
			ps[0].Number, ps[len(ps)-1].Number, where, ps[0].Offset), nil
	}
	return "", errMalformed
}
