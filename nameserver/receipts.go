package nameserver

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
	"ostor/nameserver/replica"
)

// A gateway that gets no answer to a change asks the next owner of the name server whether the
// change was made. The state of the key cannot tell that, because somebody may have changed the key
// again. So each try of a change carries a numbered ticket from a book of tickets (cluster.Ticket),
// and the batch of the change also stores a receipt. Invariants:
//
//  1. A try that has changed something has a receipt, until its book is used again or
//     cluster.ReceiptsLast has passed.
//  2. A try is refused once its book has a receipt with its number or a higher one. Settle stores
//     such a receipt if there is none. So a try that was only delayed cannot take effect after the
//     gateway has retried it.
//
// The receipts for changes of bucket and service records are stored as records, so that the partner
// has them too.

var (
	_ cluster.Settler       = (*Server)(nil)
	_ cluster.RecordSettler = (*records)(nil)
)

var errSettled = fault.New(fault.Unavailable, "nameserver: the caller has given up this try")

// change runs fn in a transaction, like store.Update. If the request has a ticket and fn changes
// something, change also stores a receipt. result, which may be nil, returns the details for that
// receipt.
func (s *Server) change(ctx context.Context, fn func(*store.Tx) error, result func() cluster.Receipt) error {
	t := cluster.TicketOf(ctx)
	if t == nil {
		return s.store.Update(ctx, fn)
	}
	key := table.ReceiptKey(t.Book)
	return s.store.Update(ctx, func(tx *store.Tx) error {
		// Refuse a try that the gateway has given up, or has already repeated.
		if err := admit(tx, key, t); err != nil {
			return err
		}
		if err := fn(tx); err != nil || !tx.Changes() {
			return err
		}
		var r cluster.Receipt
		if result != nil {
			r = result()
		}
		r.Executed = true
		tx.Put(key, table.EncodeReceipt(t.Number, &r))
		return nil
	})
}

// receiptWith returns a receipt that includes a copy of the entry e.
func receiptWith(e *cluster.Entry) cluster.Receipt {
	entry := *e
	return cluster.Receipt{Found: e.Latest, Entry: &entry}
}

// change runs fn in a transaction on the records, like Member.Update. If the request has a ticket,
// change also stores a receipt.
func (r *records) change(ctx context.Context, fn func(replica.Editor) error) error {
	t := cluster.TicketOf(ctx)
	if t == nil {
		return r.member.Update(ctx, fn)
	}
	key := table.ReceiptRecordKey(t.Book)
	return r.member.Update(ctx, func(tx replica.Editor) error {
		receipts := receiptRecords{tx}
		if err := admit(receipts, key, t); err != nil {
			return err
		}
		if err := fn(tx); err != nil {
			return err
		}
		receipts.Put(key, table.EncodeReceipt(t.Number, &cluster.Receipt{Executed: true}))
		return nil
	})
}

// admit returns errSettled if a try of a change comes too late. That is so if the receipt under
// key, the last one of the ticket's book, has the ticket's number or a higher one.
func admit(receipts getter, key []byte, t *cluster.Ticket) error {
	v, ok, err := receipts.Get(key)
	if err != nil || !ok {
		return err
	}
	last, err := table.NumberOfReceipt(v)
	if err == nil && last >= t.Number {
		return errSettled
	}
	return err
}

// Lost implements [cluster.Settler].
func (s *Server) Lost() bool { return s.store.Err() != nil || s.opts.Owner.Check() != nil }

// receiptRecords wraps an editor of records, so that each receipt is stored as the value of a
// record.
type receiptRecords struct{ replica.Editor }

// Get returns the receipt that the record under key holds.
func (r receiptRecords) Get(key []byte) (value []byte, ok bool, err error) {
	value, ok, err = r.Editor.Get(key)
	if err != nil || !ok {
		return nil, false, err
	}
	// The name of the record is its store key without the tag of the table.
	record, err := table.DecodeRecord(value, string(key[1:]))
	return record.Value, true, err
}

// Put stores a receipt as the value of a record. The record's epoch is not used, and is always 1.
func (r receiptRecords) Put(key, value []byte) { r.Editor.Put(key, table.EncodeRecord(1, value)) }

// Settle implements [cluster.Settler].
func (s *Server) Settle(ctx context.Context, t cluster.Ticket) (receipt cluster.Receipt, err error) {
	err = s.store.Update(ctx, func(tx *store.Tx) (err error) {
		tx.Frees() // a deletion must be settled even while the disk is full
		receipt, err = settle(tx, table.ReceiptKey(t.Book), t.Number)
		return err
	})
	return receipt, err
}

// SettleRecords implements [cluster.RecordSettler].
func (r *records) SettleRecords(ctx context.Context, t cluster.Ticket) (receipt cluster.Receipt, err error) {
	err = r.member.Update(ctx, func(tx replica.Editor) (err error) {
		receipt, err = settle(receiptRecords{tx}, table.ReceiptRecordKey(t.Book), t.Number)
		return err
	})
	return receipt, err
}

// settle returns the receipt of the ticket with the given number. If there is none, it stores a
// receipt that says that the try was not executed, so that a delayed try is refused.
func settle(receipts replica.Editor, key []byte, number uint64) (cluster.Receipt, error) {
	v, ok, err := receipts.Get(key)
	if err != nil {
		return cluster.Receipt{}, err
	}
	if ok {
		// The record under key holds only the last receipt of the ticket's book. That receipt may
		// be for an earlier ticket.
		switch last, r, err := table.DecodeReceipt(v); {
		case err != nil || last == number:
			return r, err
		case last > number:
			return cluster.Receipt{}, fault.New(fault.Invalid, "ticket %d is not the last one of its book", number)
		}
	}
	receipts.Put(key, table.EncodeReceipt(number, &cluster.Receipt{}))
	return cluster.Receipt{}, nil
}

// receiptJob removes the receipts that have not changed since its last round. It compares no
// timestamps, so a wrong clock cannot remove a receipt too early.
func (s *Server) receiptJob() worker.Job {
	// Receipts are in their own table, among the server's records, and in the copy of the
	// partner's.
	ranges := []*receiptRange{s.ownReceipts(), s.records.receipts()}
	if s.copy != nil {
		ranges = append(ranges, s.copy.receipts())
	}
	return worker.Job{Name: "receipts", First: time.Minute, Log: s.log, Warning: "cannot remove old receipts",
		Retry: worker.Backoff{First: 5 * time.Second, Max: cluster.ReceiptsLast},
		Run: worker.Every(cluster.ReceiptsLast, func(ctx context.Context) (err error) {
			for _, r := range ranges {
				// fault.Elsewhere means that the partner is the primary, and removes the receipts.
				if e := r.sweep(ctx); fault.KindOf(e) != fault.Elsewhere {
					err = errors.Join(err, e)
				}
			}
			return err
		})}
}

// receiptRange is a range of store keys with receipts, together with what receiptJob remembers
// about them.
type receiptRange struct {
	// each calls fn for every receipt in the range, and update runs fn in a transaction on it.
	each   func(ctx context.Context, fn func(key, value []byte) error) error
	update func(ctx context.Context, fn func(replica.Editor) error) error

	seen   map[string][]byte // the first bytes of each receipt when they were last read, by key
	seenAt time.Time         // when the stored receipts were last read
	old    []string          // keys of the receipts that were found unchanged, and are to be removed
}

// ownReceipts returns the range of the receipts for changes of objects and uploads.
func (s *Server) ownReceipts() *receiptRange {
	return &receiptRange{
		each: func(_ context.Context, fn func(key, value []byte) error) error {
			return s.view(func(snap *store.Snapshot) error { return scan(snap, []byte{table.TagReceipt}, fn) })
		},
		update: func(ctx context.Context, fn func(replica.Editor) error) error {
			return s.store.Update(ctx, func(tx *store.Tx) error { return fn(tx) })
		}}
}

// receipts returns the range of the receipts for changes of bucket and service records.
func (r *records) receipts() *receiptRange {
	return &receiptRange{update: r.member.Update,
		each: func(ctx context.Context, fn func(key, value []byte) error) error {
			return r.member.View(ctx, func(v replica.View) error {
				it := v.Iter(table.ReceiptRecords, table.Successor(table.ReceiptRecords))
				defer it.Close()
				for it.Next() {
					if err := fn(it.Key(), it.Value()); err != nil {
						return err
					}
				}
				return it.Err()
			})
		}}
}

const (
	receiptBatch = 500 // receipts that one batch removes
	// receiptHead is how many bytes of a stored receipt are compared. They include the ticket's
	// number, even if the receipt is wrapped in a record.
	receiptHead = 32
)

// unchanged reports whether a receipt is the same as when the receipts were last read.
func (r *receiptRange) unchanged(key string, value []byte) bool {
	return r.seen[key] != nil && bytes.HasPrefix(value, r.seen[key])
}

// findOld collects in r.old the receipts that have not changed for cluster.ReceiptsLast.
func (r *receiptRange) findOld(ctx context.Context) error {
	// If the receipts were read less than cluster.ReceiptsLast ago, this call is the retry of a
	// failed removal. Then keep r.old as it is.
	if time.Since(r.seenAt) < cluster.ReceiptsLast {
		return nil
	}
	seen := map[string][]byte{}
	var old []string
	err := r.each(ctx, func(k, v []byte) error {
		if r.unchanged(string(k), v) {
			old = append(old, string(k))
		}
		// Remember only the first bytes of a receipt. They include the ticket's number, and so show
		// whether the receipt has changed.
		seen[string(k)] = bytes.Clone(v[:min(len(v), receiptHead)])
		return nil
	})
	if err != nil {
		return err
	}
	r.seen = seen
	r.seenAt = time.Now()
	r.old = old
	return nil
}

// sweep removes the old receipts, unless they have changed since findOld saw them.
func (r *receiptRange) sweep(ctx context.Context) error {
	if err := r.findOld(ctx); err != nil {
		return err
	}
	for keys := range slices.Chunk(r.old, receiptBatch) {
		err := r.update(ctx, func(tx replica.Editor) error {
			for _, k := range keys {
				v, _, err := tx.Get([]byte(k))
				if err != nil {
					return err
				}
				if r.unchanged(k, v) {
					tx.Delete([]byte(k))
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	r.old = nil
	return nil
}
