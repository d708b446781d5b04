package objserver

import (
	"context"
	"encoding/binary"
	"sync"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Pin implements cluster.Pinner.
func (s *Server) Pin(ctx context.Context, pinID cluster.PinID, id cluster.ObjectID, offset, length int64) (
	[]byte, error) {
	return s.lend(ctx, id, offset, length, (*location).encode, func(release func()) {
		s.pinTimers.add(pinID, pinFor+s.pinLonger, release)
	})
}

// RenewPin implements cluster.Pinner.
func (s *Server) RenewPin(_ context.Context, pinID cluster.PinID) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	if !s.pinTimers.renew(pinID, pinFor+s.pinLonger) {
		return fault.New(fault.NotFound, "objserver: pin %x has ended", pinID)
	}
	return nil
}

// pinTimers has a timer for each pin of Server.Pin, which releases the pin unless it is renewed.
type pinTimers struct {
	mu     sync.Mutex
	timers map[cluster.PinID]*time.Timer
}

// add starts the timer of a pin, which calls release after d unless the pin is renewed.
func (p *pinTimers) add(id cluster.PinID, d time.Duration, release func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.timers == nil {
		p.timers = make(map[cluster.PinID]*time.Timer)
	}
	p.timers[id] = time.AfterFunc(d, func() {
		p.mu.Lock()
		delete(p.timers, id)
		p.mu.Unlock()
		release()
	})
}

// renew restarts the timer of a pin. It returns false if the pin has already expired.
func (p *pinTimers) renew(id cluster.PinID, d time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	t := p.timers[id]
	if t == nil || !t.Stop() {
		return false
	}
	t.Reset(d)
	return true
}

// locationBytes is the size of an encoded location without its extents (internal/rpc/wire/WIRE.md).
const locationBytes = 52

// encode returns what another process needs to read the range from the blocks.
func (l *location) encode() []byte {
	le := binary.LittleEndian
	b := append(make([]byte, 0, locationBytes+len(l.extents.b)), l.id[:]...)
	for _, n := range []int64{l.offset, l.extents.offset, l.head.Size, l.head.CreatedMs} {
		b = le.AppendUint64(b, uint64(n))
	}
	b = append(le.AppendUint32(b, l.head.CRC), l.extents.b...)
	for _, continuation := range l.extents.more {
		b = append(b, continuation...)
	}
	return b
}

// decodeLocation decodes the result of location.encode.
func decodeLocation(b []byte) (*location, error) {
	if len(b) < locationBytes {
		return nil, fault.New(fault.Invalid, "objserver: a location of %d bytes", len(b))
	}
	// The id of the object comes first, and the extents come last.
	const atRangeOffset, atExtentsOffset, atSize, atCreated, atCRC = 16, 24, 32, 40, 48
	le := binary.LittleEndian
	number := func(at int) int64 { return int64(le.Uint64(b[at:])) }
	l := &location{id: cluster.ObjectID(b), offset: number(atRangeOffset),
		head: head{Size: number(atSize), CreatedMs: number(atCreated), CRC: le.Uint32(b[atCRC:])}}
	l.extents = extentIterator{size: l.head.Size, offset: number(atExtentsOffset), b: b[locationBytes:]}
	if l.extents.offset < 0 || l.extents.offset > l.offset || l.offset >= l.head.Size {
		return nil, fault.New(fault.Invalid, "objserver: a location outside of its object")
	}
	return l, nil
}
