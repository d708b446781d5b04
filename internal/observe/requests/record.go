package requests

import (
	"encoding/binary"
	"time"
)

// A log keeps each request as a record of bytes. Thousands of structures with pointers would make
// each garbage collection longer, and so make all requests about 3 % more expensive. The records
// never leave the process, so their format can change.

// maxText is the length to which each string in a record is cut. The longest name of a resource
// still fits.
const maxText = 1400

// headerBytes is the size of a record's header, which has the size of the whole record and the time
// of the request.
const headerBytes = 4 + 8

// Flags of a record.
const (
	hasWhy = 1 << iota
	isPrivate
	isLasting
)

// texts returns pointers to the strings that a record stores, in their order in the record.
func (r *Request) texts(w *Why) [21]*string {
	return [...]*string{&r.ID, &r.Method, &r.Operation, &r.Bucket, &r.Key, &r.Account, &r.User, &r.AccessKey,
		&r.Client, &r.Agent, &r.Code, &r.Message, &r.Spent.LimitOf, &r.Spent.HeldFor, &w.Action, &w.Resource, &w.Reason,
		&r.ParentKey, &r.Fingerprint, &r.Call, &r.Source}
}

// durations returns pointers to the durations that a record stores, in their order in the record.
func (r *Request) durations() [8]*time.Duration {
	s := &r.Spent
	return [...]*time.Duration{&r.Duration, &r.FirstByte, &s.Limit, &s.Queue, &s.Held, &s.Client, &s.Keys, &s.Storage}
}

// appendRecord appends the record of a request to b.
func appendRecord(b []byte, r *Request) []byte {
	begin := len(b)
	// Collect the booleans as bits of one number. A request without a Why is written with an empty
	// one, and without the bit hasWhy.
	why := Why{}
	flags := uint64(0)
	if r.Why != nil {
		why = *r.Why
		flags = hasWhy
		if why.Private {
			flags |= isPrivate
		}
	}
	if r.Lasting {
		flags |= isLasting
	}

	// The header begins with four bytes for the size, which are filled in at the end. The ids
	// follow.
	b = binary.LittleEndian.AppendUint64(append(b, 0, 0, 0, 0), uint64(r.Time.UnixNano()))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.AccountID))
	b = binary.LittleEndian.AppendUint64(b, uint64(r.UserID))

	// Numbers and durations are varints, and each string has its length before it.
	for _, n := range [...]uint64{flags, uint64(r.Status), uint64(r.Received), uint64(r.Sent)} {
		b = binary.AppendUvarint(b, n)
	}
	for _, d := range r.durations() {
		b = binary.AppendUvarint(b, uint64(*d))
	}
	for _, t := range r.texts(&why) {
		n := min(len(*t), maxText)
		b = binary.AppendUvarint(b, uint64(n))
		if n > 0 {
			b = append(b, (*t)[:n]...)
		}
	}
	binary.LittleEndian.PutUint32(b[begin:], uint32(len(b)-begin))
	return b
}

// recordSize and recordTime return the size and the time of the first record in b.
func recordSize(b []byte) int   { return int(binary.LittleEndian.Uint32(b)) }
func recordTime(b []byte) int64 { return int64(binary.LittleEndian.Uint64(b[4:])) }

// readRecord decodes the first record in b. The result keeps no reference to b.
func readRecord(b []byte) *Request {
	b = b[:recordSize(b)]
	r := &Request{Time: time.Unix(0, recordTime(b))}
	r.AccountID = ID(binary.LittleEndian.Uint64(b[headerBytes:]))
	r.UserID = ID(binary.LittleEndian.Uint64(b[headerBytes+8:]))
	at := headerBytes + 16 // the offset after the two ids

	// One copy of the record backs all strings of the result. next reads the next varint.
	all := string(b)
	next := func() uint64 {
		n, size := binary.Uvarint(b[at:])
		at += size
		return n
	}
	flags := next()
	r.Lasting = flags&isLasting != 0
	r.Status = int(next())
	r.Received = int64(next())
	r.Sent = int64(next())
	for _, d := range r.durations() {
		*d = time.Duration(next())
	}
	why := Why{Private: flags&isPrivate != 0}
	for _, t := range r.texts(&why) {
		n := int(next())
		*t = all[at : at+n]
		at += n
	}
	if flags&hasWhy != 0 {
		r.Why = new(why)
	}
	return r
}
