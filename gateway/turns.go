package gateway

import (
	"errors"
	"sync/atomic"

	"ostor/gateway/internal/conn"
	"ostor/gateway/s3"
	"ostor/internal/fair"
)

// admission decides when a request runs.
type admission struct {
	queue    *fair.Queue
	inFlight atomic.Int64 // requests that have had a turn in queue
	forms    conn.Forms   // forms whose sender is not known yet
}

// enter waits for the turn of the request. All that is known is which address it comes from. So a
// stranger only delays others of his own address. It returns s3.ErrSlowDown when too many requests
// wait.
func (c *call) enter() error {
	if err := c.takeTurn(fair.Sender{Client: conn.NetworkOf(c.r.RemoteAddr)}, fair.Reads); err != nil {
		return err
	}
	c.g.admission.inFlight.Add(1)
	c.g.metrics.inFlight.Inc()
	c.counted = true
	return nil
}

// enterAsUser waits again, now for the turn of the user who sent the request.
func (c *call) enterAsUser() error {
	kind := fair.Reads
	if c.op.class == classPut || c.op.class == classDelete && c.key != "" { // DeleteObjects needs the processor
		kind = fair.Writes
	}
	s := c.sender()
	c.req = *c.r.WithContext(fair.WithUser(c.r.Context(), s.Number())) // for the name servers
	return c.takeTurn(s, kind)
}

func (c *call) takeTurn(s fair.Sender, k fair.Kind) error {
	return c.slowWhenBusy(c.place.Enter(c.r.Context(), c.g.admission.queue, s, k))
}

// sender says whose request it is. Anonymous requests count for the owner of the bucket, but not
// together with his own.
func (c *call) sender() fair.Sender {
	s := fair.Sender{User: uint64(c.who.user), Member: uint64(c.who.member), Client: conn.NetworkOf(c.r.RemoteAddr)}
	if c.bkt != nil {
		s.Bucket = uint64(c.bkt.ID)
		if s.User == 0 {
			s.Public = uint64(c.bkt.Owner)
		}
	}
	return s
}

// Memory that a request needs beside its own share.
const (
	streamBytes = 256 << 10 // a large object on its way, seen with hundreds of slow clients
	parsed      = 2         // a document and what is read from it take so many times its size
)

// reserveMemory counts memory that the request needs. It returns s3.ErrSlowDown when there is not
// enough for this user.
func (c *call) reserveMemory(bytes int64) error { return c.slowWhenBusy(c.place.Reserve(bytes)) }

func (c *call) slowWhenBusy(err error) error {
	if errors.Is(err, fair.ErrBusy) {
		c.g.metrics.shed.Inc()
		return s3.ErrSlowDown
	}
	return err
}

// leave gives the place in the queue back.
func (c *call) leave() {
	c.place.Leave()
	if c.counted {
		c.counted = false
		c.g.admission.inFlight.Add(-1)
		c.g.metrics.inFlight.Dec()
	}
}
