package cluster

import (
	"context"
	"time"
)

// Ticket names one try of a change, so that its caller can find out later what became of it.
//
// Tickets come from books. A book serves one call at a time, and its numbers ascend. So a name
// server keeps only the receipt of each book's last ticket.
type Ticket struct {
	Book   uint64 // random
	Number uint64 // from 1
}

// Receipt says what became of a try.
type Receipt struct {
	// Executed says that the change is durable. Otherwise the try has changed nothing, and never
	// will.
	Executed bool
	// Deleted is the result of DeleteEntry. The other calls that return an entry set Found if it is
	// the current version, and those that create one also Version and Null.
	Deleted
	Entry *Entry // the result of UpdateEntry or CompleteUpload, without its key
}

// ReceiptsLast is how long a name server keeps a receipt at least.
const ReceiptsLast = 2 * time.Hour

// Settler is a name server that stores a receipt together with each change of [Keys] whose context
// has a ticket.
type Settler interface {
	// Settle returns the receipt of a ticket, which must be the last one of its book. It may be
	// repeated.
	Settle(ctx context.Context, t Ticket) (Receipt, error)
	// Lost reports whether the server has lost its service. Then fault.Stale is no answer to a
	// change, but leaves its outcome open.
	Lost() bool
}

// RecordSettler is a [Settler] for the changes of [Records]. Both of their name servers have the
// receipts.
type RecordSettler interface {
	SettleRecords(ctx context.Context, t Ticket) (Receipt, error)
}

type ticketKey struct{}

type ticketContext struct {
	context.Context
	ticket Ticket
}

func (c *ticketContext) Value(key any) any {
	if _, ok := key.(ticketKey); ok {
		return &c.ticket
	}
	return c.Context.Value(key)
}

// WithTicket returns the context for one call of a name server in this process.
func WithTicket(ctx context.Context, t Ticket) context.Context { return &ticketContext{ctx, t} }

// TicketOf returns the ticket of a call, or nil.
func TicketOf(ctx context.Context) *Ticket {
	t, _ := ctx.Value(ticketKey{}).(*Ticket)
	return t
}
