package sim

import (
	"bytes"
	"context"
	"fmt"
	"strconv"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/fault"
)

const keysPerService = 6

// maxAsked limits the unfinished requests to one process, so that they do not pile up while the
// process is frozen.
const maxAsked = 24

// client sends random requests to the processes of the service until the run ends. Most go to the
// newest process. Some go to any process, as from a client that has not seen a takeover.
func (s *service) client(ctx context.Context) {
	w := s.w
	for w.sleep(w.duration(unit / 2)) {
		// Choose a process that serves and does not have too many unfinished requests.
		var serving []*process
		for _, p := range s.living() {
			if p.serving.Load() && p.asked.Load() < maxAsked {
				serving = append(serving, p)
			}
		}
		if len(serving) == 0 {
			continue
		}
		p := serving[len(serving)-1]
		if w.chance(0.4) {
			p = serving[w.below(len(serving))]
		}

		// Choose the operation. A plain store gets kind and key, and an object server gets
		// kindOfObject. An operation that is listed more often is more likely.
		kind := [...]opKind{opPut, opPut, opPut, opDelete, opSwap, opGet, opGet, opGet, opGet}[w.below(9)]
		key := w.below(keysPerService)
		if w.chance(0.5) {
			// Two keys get most of the requests. The others are read long after they were written.
			key = w.below(2)
		}
		kindOfObject := [...]opKind{opPut, opPut, opPut, opErase, opGet, opGet, opGet, opGet, opGet}[w.below(9)]

		// Wait for the reply for at most N. A slower request goes on in the background.
		done := make(chan struct{})
		p.asked.Add(1)
		w.spawn(func() {
			defer close(done)
			defer p.asked.Add(-1)
			if s.isObjects() {
				s.objectRequest(ctx, p, kindOfObject)
			} else {
				s.request(ctx, p, kind, key)
			}
		})
		timer := time.NewTimer(unit)
		select {
		case <-done:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// request runs one operation on a key in process p, and records it in the history.
func (s *service) request(ctx context.Context, p *process, kind opKind, key int) {
	w := s.w
	w.n.ops.Add(1)
	// The history numbers the keys of all services in one sequence.
	op := w.hist.begin(s.id*keysPerService+key, kind)
	if p.pause() != nil || !p.admit() {
		// The process is dead or has stopped serving, so the request has not begun.
		const hadNoEffect = true
		w.hist.fail(op, hadNoEffect)
		return
	}
	defer p.running.Add(-1)
	var found int64
	var err error
	if kind == opGet {
		err = p.store.View(func(sn *store.Snapshot) error {
			found, err = read(sn.Get, key)
			return err
		})
	} else {
		found, err = s.change(ctx, p, kind, key, w.hist.value(op))
	}
	if p.pause() != nil { // a dead process cannot send its reply
		err = errDead
	}
	if err != nil {
		p.checkDamage(err, "a request")
		hadNoEffect := kind == opGet // a failed write may still have happened
		w.hist.fail(op, hadNoEffect)
		return
	}
	s.replied(op, kind, found)
}

// replied records that an operation has succeeded, and checks that the service has only one owner.
func (s *service) replied(op int, kind opKind, found int64) {
	s.mu.Lock()
	s.replyAt = time.Now()
	if kind != opGet {
		s.acked = s.replyAt
	}
	s.mu.Unlock()
	s.w.n.acked.Add(1)
	s.w.hist.done(op, found)
	s.checkOwners()
}

// change commits a put, delete or swap of a key in the store of process p, and waits until it is
// durable. value is the number of the write. A swap returns the old value.
func (s *service) change(ctx context.Context, p *process, kind opKind, key int, value int64) (found int64, err error) {
	if !p.lockWriter() {
		return 0, errDead
	}
	wait, err := p.store.Submit(func(tx *store.Tx) error {
		if kind == opSwap {
			found, err = read(tx.Get, key)
			if err != nil {
				return err
			}
		}
		if kind == opDelete {
			tx.Delete(liveKey(key))
			// The tombstone has the number of this delete, so that a read can tell which delete it
			// sees.
			tx.Put(deadKey(key), encode(value))
			return nil
		}
		tx.Put(liveKey(key), encode(value))
		return nil
	})
	p.unlockWriter()
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, 6*unit)
	defer cancel()
	return found, wait(ctx)
}

// liveKey returns the key in the store under which a put writes its value.
func liveKey(key int) []byte { return fmt.Appendf(nil, "key/%03d", key) }

// deadKey returns the key in the store under which a delete leaves its tombstone.
func deadKey(key int) []byte { return fmt.Appendf(nil, "tomb/%03d", key) }

// encode returns the bytes of a value: its number and a filling that depends on the number.
func encode(value int64) []byte {
	b := strconv.AppendInt(nil, value, 10)
	return append(append(b, '.'), bytes.Repeat([]byte{byte(value)}, 100+int(value*37%1400))...)
}

// decode returns the number of a value. It returns fault.Corrupt unless b is exactly what encode
// makes of that number.
func decode(b []byte) (int64, error) {
	digits, _, _ := bytes.Cut(b, []byte("."))
	value, err := strconv.ParseInt(string(digits), 10, 64)
	if err != nil || !bytes.Equal(b, encode(value)) {
		return 0, fault.New(fault.Corrupt, "a value holds other bytes than were put: %d bytes, %.20q", len(b), b)
	}
	return value, nil
}

// read returns the number of the last write to a key, which is a put or a delete. It returns 0 if
// the key was never written.
func read(get func([]byte) ([]byte, bool, error), key int) (int64, error) {
	// A delete removes the live key, but a put leaves an old tombstone. So the live key must be
	// tried first.
	for _, k := range [][]byte{liveKey(key), deadKey(key)} {
		v, ok, err := get(k)
		if err != nil {
			return 0, err
		}
		if ok {
			return decode(v)
		}
	}
	return 0, nil
}
