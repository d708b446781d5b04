package nameserver

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"math"
	"sync/atomic"

	"ostor/discovery"
	"ostor/fsbackend/store"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
)

// The table TagUsage has counters of what each bucket uses: objects and bytes for each storage
// class. So nobody has to walk over the names to find the usage. Every batch that changes names
// changes the counters too, so names and counters always match, even after a crash.
//
// A bucket has a row of counters for each of its slots that was ever used here. So the counters can
// move to another name server together with the names of a slot.
//
// After release 0.1.0 has served, the counters are out of date. Then usage_count.go counts all
// names again.

// usageRow is the value of table.TagUsage: what the names in one slot of a bucket use.
type usageRow struct {
	changed int64 // time of the last change, in milliseconds since 1970
	// The field "hour" is the use during the hour of the last change. The field "last" is the use
	// during the hour before that.
	hour, last hourUse
	classes    [cluster.MaxStorageClass + 1]cluster.ClassUsage
}

// hourUse says how many bytes were used during an hour.
type hourUse struct {
	peak uint64  // the most bytes at any moment
	area float64 // the used bytes, integrated over time, in byte-hours
}

const hourMs = 3_600_000

// areaOf returns the byte-hours that result from using bytes for ms milliseconds.
func areaOf(bytes uint64, ms int64) float64 { return float64(bytes) * float64(ms) / hourMs }

// bytes returns the bytes that are used in all storage classes.
func (u *usageRow) bytes() (n uint64) {
	for i := range u.classes {
		n += uint64(max(0, u.classes[i].TotalBytes()))
	}
	return n
}

func (u *usageRow) total() (sum cluster.ClassUsage) {
	for i := range u.classes {
		sum.Add(&u.classes[i])
	}
	return sum
}

// usageChange returns after minus before.
func usageChange(before, after cluster.ClassUsage) cluster.ClassUsage {
	for _, n := range usageFieldsOf(&before) {
		*n = -*n
	}
	after.Add(&before)
	return after
}

// advance adds the time since the last change to the hourly statistics. Call it before the counters
// change.
func (u *usageRow) advance(now int64) {
	bytes := u.bytes()
	now = max(now, 0) // a clock may begin before 1970
	switch {
	case now < u.changed-hourMs: // the last change lies far in the future, so the clock was wrong then
		u.changed = now
		u.hour = hourUse{peak: bytes}
		return
	case now <= u.changed: // the clock was set back a little
		return
	}

	// If a new hour has begun, fill in u.last for the hour before it. If the last change was
	// earlier than that hour, the usage was constant throughout it. Otherwise, continue that hour's
	// figures up to its end.
	if hour := now / hourMs; hour > u.changed/hourMs {
		begin := hour * hourMs
		// The two fields are the peak, and the area in byte-hours.
		u.last = hourUse{bytes, float64(bytes)}
		if hour == u.changed/hourMs+1 {
			u.last = hourUse{u.hour.peak, u.hour.area + areaOf(bytes, begin-u.changed)}
		}
		u.hour = hourUse{peak: bytes}
		u.changed = begin
	}
	u.hour.area += areaOf(bytes, now-u.changed)
	u.changed = now
}

// addCounted adds existing names that a recount has found. It is not known since when they exist,
// so they count for the whole of the current and the previous hour.
func (u *usageRow) addCounted(names *usageRow, now int64) {
	u.advance(now)
	for i := range u.classes {
		u.classes[i].Add(&names.classes[i])
	}
	// An area is in byte-hours. The previous hour counts in full, and the current hour up to the
	// last change.
	bytes := names.bytes()
	u.last.peak += bytes
	u.last.area += float64(bytes)
	u.hour.peak += bytes
	u.hour.area += areaOf(bytes, u.changed%hourMs)
}

// usageFields is the number of fields of a storage class in a usageRow.
const usageFields = 7

// usageFieldsOf returns pointers to the counters of a storage class, in their stored order.
func usageFieldsOf(c *cluster.ClassUsage) [usageFields]*int64 {
	return [...]*int64{&c.Objects, &c.Bytes, &c.OldVersions, &c.OldBytes, &c.DeleteMarkers, &c.Uploads, &c.UploadBytes}
}

func (u *usageRow) encode() []byte {
	b := append(make([]byte, 0, 64), table.FormatUsage)
	b = binary.AppendUvarint(b, uint64(u.changed))
	for _, h := range [...]hourUse{u.hour, u.last} {
		b = binary.AppendUvarint(b, h.peak)
		b = binary.LittleEndian.AppendUint64(b, math.Float64bits(h.area))
	}

	// Only the classes that are in use are stored, each with its number.
	for i := range u.classes {
		c := &u.classes[i]
		if *c == (cluster.ClassUsage{}) {
			continue
		}
		b = append(b, byte(i))
		for _, n := range usageFieldsOf(c) {
			// A negative counter can only come from a bug. It is stored as 0, and Check finds it.
			b = binary.AppendUvarint(b, uint64(max(0, *n)))
		}
	}
	return b
}

// errCounters says that a row cannot be read. Then all names must be counted again.
var errCounters = fault.New(fault.Corrupt, "counters of a bucket are malformed")

// decode adds the counters in an encoded row to u, and sets its hourly statistics. For a malformed
// row it clears u, and returns errCounters.
func (u *usageRow) decode(b []byte) error {
	if err := fault.CheckValue("a row of counters", b, table.FormatUsage); err != nil {
		return err
	}
	d := table.NewDecoder(b)
	if d.U8() != table.FormatUsage {
		d.Fail()
	}
	u.changed = int64(d.Number())
	// Read the statistics of the hour of the last change, and then of the hour before. Each hour
	// has its peak of bytes, and then its area, which is its usage in byte-hours.
	u.hour = hourUse{d.Number(), math.Float64frombits(d.U64())}
	u.last = hourUse{d.Number(), math.Float64frombits(d.U64())}
	// The rest of the row has the counters of the storage classes. The classes must ascend, so next
	// is the lowest class that may follow.
	for next := 0; !d.Failed() && len(d.Rest()) > 0; {
		class := int(d.U8())
		if class < next {
			d.Fail()
		}
		next = class + 1
		for _, n := range usageFieldsOf(u.class(uint8(class))) {
			*n += int64(d.Number())
		}
	}
	validAreas := u.hour.area >= 0 && u.last.area >= 0 // false for NaN
	if d.End() != nil || !validAreas {
		*u = usageRow{}
		return errCounters
	}
	return nil
}

// getUsage reads a row of counters. If there is none, the result is an empty row.
func getUsage(r getter, key []byte) (u usageRow, err error) {
	b, ok, err := r.Get(key)
	if err == nil && ok {
		err = u.decode(b)
	}
	return u, err
}

// usageCounter is the part of a Server that counts what buckets use.
type usageCounter struct {
	placement discovery.KeyPlacement

	// counting is 0 while the counters are complete. During a recount it has the value of resets at
	// which that recount began. Requests then update the counters only for the names that the
	// recount has passed.
	counting atomic.Uint64
	resets   atomic.Uint64 // how often the counters were reset

	// unknown is set if a tool has opened a store that never had counters. Nothing is counted then.
	unknown  bool
	wake     chan struct{} // wakes usageJob; capacity 1
	closings closings      // the values that the usage counters had at the end of recent hours
}

// usageEditor changes the counters of one key's slot in a transaction. Call store after the last
// change.
type usageEditor struct {
	s      *Server
	tx     *store.Tx
	bucket cluster.BucketID
	key    string
	rowKey []byte // the store key of the slot's counters; nil until the first change
	row    usageRow
	stored cluster.ClassUsage // the total of the field "row" when it was last stored in tx
	passed usageState         // how far a running recount has got
	err    error
}

func (s *Server) editUsage(tx *store.Tx, bucket cluster.BucketID, key string) usageEditor {
	return usageEditor{s: s, tx: tx, bucket: bucket, key: key}
}

// open reads the row of counters, unless it has been read already. It keeps an error in u.err,
// which the method store returns later.
func (u *usageEditor) open() {
	if u.rowKey != nil || u.err != nil {
		return
	}
	u.rowKey = table.UsageKey(u.bucket, u.s.usage.placement.SlotOf(u.bucket, u.key))
	u.row, u.err = getUsage(u.tx, u.rowKey)
	if errors.Is(u.err, errCounters) { // damaged counters are no reason to refuse a write
		u.s.log.Error("counters of a bucket are damaged, counting all names again", "bucket", u.bucket)
		u.err = u.s.resetUsage(u.tx)
		pause.Wake(u.s.usage.wake)
	}
	now := u.s.now()
	switch {
	case u.err != nil:
	case u.s.usage.counting.Load() != 0: // a recount is running, so find out how far it has got
		u.passed, u.err = getUsageState(u.tx)
	// Before the row's first change in an hour, remember what it had at the end of the previous
	// hour.
	default:
		u.s.usage.closings.note(u.rowKey, &u.row, now)
	}
	u.row.advance(now)
	u.stored = u.row.total()
}

// version adds a version to the counters if n is 1, and removes it if n is -1. During a recount it
// skips a version that the recount has not reached yet.
func (u *usageEditor) version(e table.RawEntry, current bool, n int64) {
	u.open()
	if !u.passed.complete() {
		k := table.NameKey(table.TagHead, u.bucket, u.key, 0)
		if !current {
			k = table.VersionKey(u.bucket, u.key, e.Version())
		}
		if !u.passed.has(k) {
			return
		}
	}
	u.row.addVersion(e, current, n)
}

// upload adds a number of uploads, and bytes of their parts, to the counters. Both may be negative.
// During a recount it skips an upload that the recount has not reached yet.
func (u *usageEditor) upload(id cluster.UploadID, class uint8, uploads, bytes int64) {
	u.open()
	if u.passed.complete() || u.passed.has(table.UploadKey(u.bucket, u.key, id)) {
		u.row.addUpload(class, uploads, bytes)
	}
}

// store writes the changed counters to the transaction, or returns the first error.
func (u *usageEditor) store() error {
	if u.rowKey == nil || u.err != nil {
		return u.err
	}
	u.row.hour.peak = max(u.row.hour.peak, u.row.bytes())
	u.tx.Put(u.rowKey, u.row.encode())

	// Keep the server's total in memory up to date.
	total := u.row.total()
	u.s.space.usage.Change(u.tx, usageChange(u.stored, total))
	u.stored = total
	return nil
}

// class returns the counters of a storage class. A higher class, which only a newer ostor knows,
// counts as the highest known one.
func (u *usageRow) class(class uint8) *cluster.ClassUsage {
	return &u.classes[min(class, cluster.MaxStorageClass)]
}

// addVersion adds a version to the row if n is 1, and removes it if n is -1.
func (u *usageRow) addVersion(e table.RawEntry, current bool, n int64) {
	c := u.class(e.Class())
	switch {
	case e.DeleteMarker():
		c.DeleteMarkers += n
	case current:
		c.Objects += n
		c.Bytes += n * e.Size()
	default:
		c.OldVersions += n
		c.OldBytes += n * e.Size()
	}
}

func (u *usageRow) addUpload(class uint8, uploads, bytes int64) {
	c := u.class(class)
	c.Uploads += uploads
	c.UploadBytes += bytes
}

// dropUsage removes the counters of a bucket that tx seals. The content that waits for the
// collector does not count as usage.
func (s *Server) dropUsage(tx *store.Tx, bucket cluster.BucketID) error {
	slots := s.slots.state.Load()
	return scan(tx, table.AppendBucketPrefix(nil, table.TagUsage, bucket), func(k, v []byte) error {
		var row usageRow
		slot, ok := table.SlotOfUsageKey(k)
		served := ok && (slots == nil || !slots.closed.Has(slot))
		// The server's total in memory includes only the rows of served slots that can be decoded.
		if served && row.decode(v) == nil {
			s.space.usage.Change(tx, usageChange(row.total(), cluster.ClassUsage{}))
		}
		tx.Delete(append([]byte(nil), k...))
		return nil
	})
}

// Usage implements [cluster.NameServer].
func (s *Server) Usage(ctx context.Context, r cluster.UsageRequest) ([]cluster.Usage, error) {
	if len(r.Buckets) > cluster.MaxUsageBuckets {
		return nil, fault.New(fault.TooLarge, "usage of %d buckets, at most %d are allowed", len(r.Buckets),
			cluster.MaxUsageBuckets)
	}
	all := make([]cluster.Usage, len(r.Buckets))
	now := s.now()
	err := s.view(func(snap *store.Snapshot) error {
		counters, err := getUsageState(snap)
		if err != nil {
			return err
		}
		// During a recount, answer only if the caller accepts what has been counted so far
		// (r.Counted).
		if !counters.complete() && !r.Counted {
			return errCounting
		}
		// Refuse the request if the caller expects slots here that this server does not serve.
		st := s.slots.state.Load()
		if st != nil && r.Slots != nil && r.Slots.Overlaps(&st.closed) {
			return errElsewhere
		}
		for i, id := range r.Buckets {
			if err := ctx.Err(); err != nil {
				return err
			}
			seal, err := s.sealOf(snap, id)
			if err != nil {
				return err
			}
			// A deleted bucket uses nothing.
			if seal.Sealed() {
				continue
			}
			// A caller that names no slots does not know yet that slots have moved. Refuse it if
			// this server has given away slots of the bucket (st.gone).
			if st != nil && r.Slots == nil {
				if slots := st.placement.SlotsOf(id); slots.Overlaps(&st.gone) {
					return errElsewhere
				}
			}

			// Add up the rows of the bucket's slots. The hourly figures are for the last full hour.
			all[i].Hour = now/hourMs - 1
			err = scan(snap, table.AppendBucketPrefix(nil, table.TagUsage, id), func(k, v []byte) error {
				slot, ok := table.SlotOfUsageKey(k)
				if !ok {
					return table.ErrMalformed
				}
				closed := st != nil && st.closed.Has(slot)
				wanted := r.Slots == nil || r.Slots.Has(slot)
				if closed || !wanted {
					return nil
				}
				var row usageRow
				if err := row.decode(v); err != nil {
					return err
				}
				// If r.EndOf names an hour, also report the usage at the end of that hour.
				var closing cluster.Closing
				if r.EndOf != 0 {
					closing = s.usage.closings.at(k, &row, r.EndOf, now)
				}
				// Bring the row's hourly statistics up to the present, so that row.last describes
				// the last full hour.
				row.advance(now)
				all[i].Add(&cluster.Usage{Classes: row.classes, PeakBytes: int64(row.last.peak), Closing: closing,
					ByteHours: int64(math.Round(row.last.area))})
				return nil
			})
			if err != nil {
				return err
			}
		}
		return nil
	})

	// If a row is damaged, start a recount, and let the caller try again later.
	if errors.Is(err, errCounters) {
		return nil, cmp.Or(s.countAgain(ctx), errCounting)
	}
	if err != nil {
		return nil, err
	}
	return all, nil
}

var errCounting = fault.New(fault.Busy,
	"a name server is still counting what the buckets use, after an update: try again later")
