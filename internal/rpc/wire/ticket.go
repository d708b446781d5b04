package wire

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// A request that changes a name server can carry a ticket. If the caller gets no answer, it asks
// for the ticket's receipt, and rebuilds the reply from the receipt.

const (
	ticketBit   = 0x8000 // is set in the operation code if the request ends with a ticket
	ticketBytes = 16
)

// newChange describes a ticketed operation whose reply is not empty. settled rebuilds that reply
// from the request and its receipt, for the case that the request was executed but the reply was
// lost.
func newChange[S, Q, R any](code uint16, name string, request func(*codec, *Q), reply func(*codec, *R),
	method func(S, context.Context, Q) (R, error), settled func(*Q, *cluster.Receipt) R,
) *call[S, Q, R] {
	c := newCall(code, name, ticketed, request, reply, method)
	c.settled = settled
	return c
}

// Ticketed reports whether a request can have a ticket.
func Ticketed(op uint16) bool { return operations[op].repetition == ticketed }

// WithTicket appends a ticket to a request, and returns the code to send it with. A name server of
// 0.3.0 does not know that code: see [RefusesTicket].
func WithTicket(op uint16, request []byte, t cluster.Ticket) (uint16, []byte) {
	request = binary.LittleEndian.AppendUint64(request, t.Book)
	request = binary.LittleEndian.AppendUint64(request, t.Number)
	return op | ticketBit, request
}

// RefusesTicket reports whether err, the result of a request with a ticket, can be due to the
// ticket. The request has changed nothing, and may succeed without it.
func RefusesTicket(op uint16, err error) bool {
	switch fault.KindOf(err) {
	case fault.NotSupported, fault.Invalid:
		// A name server of 0.3.0 knows no tickets. It answers with fault.Invalid if the request is
		// about the records of its partner.
		return true
	case fault.NoSpace:
		// The ticket can be the cause: a change that only removes records needs no space, but its
		// receipt does.
		return op == applyRecords.code || op == deleteBucket.code
	}
	return false
}

// takeTicket moves the ticket of a request to its context. It returns that context, and the
// operation and the request without the ticket. It fails unless the server keeps receipts.
func takeTicket(ctx context.Context, keepsReceipts bool, op uint16, request []byte) (
	context.Context, uint16, []byte, error) {
	op &^= ticketBit
	if !keepsReceipts || !Ticketed(op) {
		return nil, 0, nil, fault.New(fault.NotSupported, "operation %d (%s) can have no ticket here", op, OpName(op))
	}
	end := len(request) - ticketBytes
	if end < 0 {
		return nil, 0, nil, fault.New(fault.Invalid, "wire: malformed message: too short for a ticket")
	}
	t := cluster.Ticket{
		Book:   binary.LittleEndian.Uint64(request[end:]),
		Number: binary.LittleEndian.Uint64(request[end+8:]),
	}
	return cluster.WithTicket(ctx, t), op, request[:end], nil
}

// Executed is the error that a [Caller] returns when a change has lost its reply, and the receipt
// shows that it was made. The methods of [NameServer] then return their usual results, with one
// exception: a created entry lacks its Table, and the link to its embedded bytes.
type Executed struct{ cluster.Receipt }

func (Executed) Error() string { return "the change was executed, but its reply was lost" }

// fromReceipt rebuilds the reply of a request from the receipt in err. ok is false if err is not
// Executed.
func (c *call[S, Q, R]) fromReceipt(request *Q, err error) (reply R, ok bool) {
	done, ok := errors.AsType[Executed](err)
	if ok && c.settled != nil {
		reply = c.settled(request, &done.Receipt)
	}
	return reply, ok
}

// created rebuilds, from a request and its receipt, the version that the request has created.
func created(r *cluster.CreateEntryRequest, done *cluster.Receipt) cluster.Entry {
	// If the request has sent a replicated version that was stored already, the name server has
	// answered with the stored entry. Only then does the receipt have a whole entry.
	if done.Entry != nil {
		return entryOf(r.Entry.Key, done)
	}
	e := r.Entry
	e.Version = done.Version
	e.Null = done.Null
	// In the receipt of a new version, the field Found says that the version is the current one.
	e.Latest = done.Found
	e.Modified = inMillis(e.Modified)
	e.Attrs = sortedAttrs(e.Attrs)
	return e
}

// inMillis returns t as a name server stores it: in UTC, and truncated to milliseconds.
func inMillis(t time.Time) time.Time { return time.UnixMilli(t.UnixMilli()).UTC() }

// sortedAttrs returns a copy of attrs that is sorted by id.
func sortedAttrs(attrs []cluster.Attribute) []cluster.Attribute {
	return slices.SortedFunc(slices.Values(attrs), func(a, b cluster.Attribute) int { return cmp.Compare(a.ID, b.ID) })
}

// entryOf returns the entry in a receipt, completed with its key.
func entryOf(key string, done *cluster.Receipt) (e cluster.Entry) {
	if done.Entry != nil {
		e = *done.Entry
	}
	e.Key = key
	// In a receipt that has an entry, the field Found says that the entry is the current version.
	e.Latest = done.Found
	return e
}

// ticket encodes or decodes a ticket.
func ticket(c *codec, v *cluster.Ticket) {
	u64(c, &v.Book)
	u64(c, &v.Number)
}

// receipt encodes or decodes a receipt.
func receipt(c *codec, v *cluster.Receipt) {
	c.bool(&v.Executed)
	deleted(c, &v.Deleted)
	optional(c, &v.Entry, entry)
}

var errNoReceipts = fault.New(fault.NotSupported, "this name server keeps no receipts")

var settle = newCall(91, "SETTLE", idempotent, ticket, receipt,
	func(srv cluster.NameServer, ctx context.Context, t cluster.Ticket) (cluster.Receipt, error) {
		if s, ok := srv.(cluster.Settler); ok {
			return s.Settle(ctx, t)
		}
		return cluster.Receipt{}, errNoReceipts
	})

var settleRecords = newCall(92, "SETTLE_RECORDS", idempotent, ticket, receipt,
	func(srv cluster.Records, ctx context.Context, t cluster.Ticket) (cluster.Receipt, error) {
		if s, ok := srv.(cluster.RecordSettler); ok {
			return s.SettleRecords(ctx, t)
		}
		return cluster.Receipt{}, errNoReceipts
	})

// Settle returns the receipt of a ticket that was sent with operation op.
func Settle(ctx context.Context, to Caller, op uint16, t cluster.Ticket) (cluster.Receipt, error) {
	// A name server keeps the receipts for changes of records apart from those for changes of keys,
	// so each kind has its own call.
	if _, ok := operations[op].server.(server[cluster.Records]); ok {
		return settleRecords.send(ctx, to, t)
	}
	return settle.send(ctx, to, t)
}
