package cluster

import (
	"context"
	"time"
)

// Ticket identifies one attempt at a change, so that a caller who got no answer can find out later
// whether the change was made.
//
// Tickets come in numbered series, which are called books. A book serves one call at a time, and
// its numbers ascend. So a name server keeps only the receipt of each book's last ticket.
type Ticket struct {
	Book   uint64 // a random number that identifies the series of tickets
	Number uint64 // counts the tickets of the series, from 1
}

// Receipt says what became of the attempt that a Ticket identifies.
type Receipt struct {
	// Executed says that the change is durable. Otherwise the attempt has changed nothing, and
	// never will.
	Executed bool
	// Deleted is the result of DeleteEntry. Other calls reuse its fields. A call that returns an
	// entry sets Found if that entry is the current version. A call that creates an entry also sets
	// Version and Null.
	Deleted
	Entry *Entry // the result of UpdateEntry or CompleteUpload, without its key
}

// ReceiptsLast is how long a name server keeps a receipt at least.
const ReceiptsLast = 2 * time.Hour

// Settler is a name server that stores a receipt together with each change of [Keys] whose context
// has a ticket.
type Settler interface {
	// Settle returns the receipt of a ticket, which must be the newest ticket of its series
	// (Ticket.Book). The call may be repeated.
	Settle(ctx context.Context, t Ticket) (Receipt, error)
	// Lost reports whether the server has lost the ownership of its service. Then fault.Stale does
	// not mean that a change was refused: its outcome is unknown.
	Lost() bool
}

// RecordSettler is a [Settler] for the changes of [Records]. Both name servers that store a record
// also store its receipts.
type RecordSettler interface {
	SettleRecords(ctx context.Context, t Ticket) (Receipt, error)
}

type ticketKey struct{}

type ticketContext struct {
	context.Context
	ticket Ticket
}

// Value returns a pointer to the ticket for ticketKey, and asks the parent context for other keys.
func (c *ticketContext) Value(key any) any {
	if _, ok := key.(ticketKey); ok {
		return &c.ticket
	}
	return c.Context.Value(key)
}

// WithTicket returns a context that carries a ticket, for one call of a name server in this
// process.
func WithTicket(ctx context.Context, t Ticket) context.Context { return &ticketContext{ctx, t} }

// TicketOf returns the ticket of a call, or nil.
func TicketOf(ctx context.Context) *Ticket {
	t, _ := ctx.Value(ticketKey{}).(*Ticket)
	return t
}
