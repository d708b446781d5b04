package sim

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

type opKind uint8

const (
	opGet opKind = iota
	opPut
	opDelete
	opSwap
	opErase // a delete that leaves the key as if it was never written
)

var kindNames = [...]string{"get", "put", "delete", "swap", "erase"}

// noReply is the time of return of an operation that got no reply. Such an operation may happen at
// any later time, or never.
const noReply = math.MaxInt64

// operation is one request and its result. A write stores the operation's own number, so that all
// values are unique.
type operation struct {
	key       int
	kind      opKind
	call, ret int64 // positions in the order of all calls and returns; ret may be noReply
	found     int64 // the value that a get or swap has seen
	void      bool  // the operation had no effect and has seen nothing
}

// history records the operations of clients and their results. The checker knows nothing else about
// the requests.
type history struct {
	mu    sync.Mutex
	clock int64
	ops   []operation
}

// begin records the call of an operation, and returns its index in the history.
func (h *history) begin(key int, kind opKind) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	h.ops = append(h.ops, operation{key: key, kind: kind, call: h.clock, ret: noReply})
	return len(h.ops) - 1
}

// value returns the value that an operation writes. It is never 0, which is the initial value of
// each key.
func (h *history) value(op int) int64 { return int64(op) + 1 }

// done records that an operation has returned. The parameter "found" is the value that it has seen,
// if it reads.
func (h *history) done(op int, found int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	h.ops[op].ret = h.clock
	h.ops[op].found = found
}

// fail records that there was no reply. void means that the operation cannot have had an effect.
func (h *history) fail(op int, void bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops[op].void = void
}

// register is the model of one key. Its state is the last written value.
var register = porcupine.Model{
	Init: func() any { return int64(0) },
	Step: func(state, input, output any) (bool, any) {
		in := input.(step)
		found := output.(int64)
		if in.reads(found) && found != state.(int64) {
			return false, state
		}
		switch in.kind {
		case opGet:
			return true, state
		case opErase:
			return true, int64(0)
		}
		return true, in.value
	},
	DescribeOperation: func(input, output any) string {
		in := input.(step)
		return fmt.Sprintf("%s(%d) -> %d", kindNames[in.kind], in.value, output)
	},
}

// step is the input of an operation in the model register.
type step struct {
	kind  opKind
	value int64
}

// reads reports whether an operation with the result found has seen a value. A swap without a reply
// has the result -1, because nobody knows what it has seen.
func (s step) reads(found int64) bool {
	swapHasReply := s.kind == opSwap && found >= 0
	return s.kind == opGet || swapHasReply
}

// check returns the errors in the history, and the number of keys for which porcupine gave up.
//
// The function zones first checks each key as a register, which is exact and fast. Then porcupine
// checks that a swap is atomic. It can need exponential time when many requests run at once.
func (h *history) check() (bad []string, unchecked int) {
	// Every value that was read must have been written to that key.
	// The map "seen" has, for each value, the earliest return of an operation that has seen the
	// value.
	seen := make(map[int64]int64)
	byKey := make(map[int][]int)
	for i := range h.ops {
		o := &h.ops[i]
		byKey[o.key] = append(byKey[o.key], i)
		isRead := o.kind == opGet || o.kind == opSwap
		if !isRead || o.ret == noReply {
			continue
		}
		if at, ok := seen[o.found]; !ok || o.ret < at {
			seen[o.found] = o.ret
		}
		if !h.mayHave(o.key, o.found) {
			bad = append(bad, fmt.Sprintf("key %d: %s number %d found value %d, which was never written to it",
				o.key, kindNames[o.kind], i+1, o.found))
		}
	}
	if len(bad) > 0 {
		return bad, 0
	}

	// Check the operations of each key on their own.
	for key, ops := range byKey {
		var list []porcupine.Operation
		for _, i := range ops {
			o := h.ops[i]
			ret := o.ret
			found := o.found
			// A write without a reply counts if another operation has seen its value. It has then
			// happened before that operation returned. Otherwise nothing depends on it, because
			// values are unique.
			if ret == noReply {
				at, counts := seen[h.value(i)]
				// An erase leaves no value that a read could see, so it always counts.
				if o.kind == opErase {
					at = noReply
					counts = true
				}
				// Leave out what has had no effect: a void operation, a get, or a write that nobody
				// has seen.
				if o.void || o.kind == opGet || !counts {
					continue
				}
				ret = at
				found = -1 // nobody knows what the operation has seen
			}
			if ret < o.call {
				return append(bad, fmt.Sprintf("key %d: value %d was seen before it was written", key, h.value(i))), 0
			}
			list = append(list, porcupine.Operation{ClientId: i, Input: step{o.kind, h.value(i)}, Call: o.call,
				Output: found, Return: ret})
		}

		// The function zones needs unique values. The keys on object servers do not have unique
		// values, because an erase restores the initial value.
		if key < firstObjectKey {
			if v := zones(list); v != "" {
				bad = append(bad, fmt.Sprintf("key %d is not linearizable: %s", key, v))
				continue
			}
		}
		switch porcupine.CheckOperationsTimeout(register, list, 500*time.Millisecond) {
		case porcupine.Illegal:
			bad = append(bad, fmt.Sprintf("key %d: %d operations are not linearizable", key, len(list)))
		case porcupine.Unknown:
			unchecked++
		}
	}
	return bad, unchecked
}

// mayHave reports whether a key can have a value: the initial one, or one that an operation may
// have written to it.
func (h *history) mayHave(key int, value int64) bool {
	if value == 0 {
		return true
	}
	if value < 0 || value > int64(len(h.ops)) {
		return false
	}
	// The operation with the index i writes the value i+1.
	writer := &h.ops[value-1]
	return writer.key == key && writer.kind != opGet && !writer.void
}

// zone is the time between the first return and the last call of the operations that wrote or saw a
// value. It is a forward zone if the first return is earlier.
type zone struct{ from, to, value int64 }

// zones checks the history of a register whose values are unique. It returns the violation, or ""
// if the history is linearizable. That is so if and only if no two forward zones overlap, and no
// forward zone contains a backward zone (Gibbons and Korach, Testing Shared Memories, 1997).
func zones(list []porcupine.Operation) string {
	// Collect the first return and the last call for each value. The initial value 0 counts as
	// written before all operations.
	type span struct{ firstReturn, lastCall int64 }
	spans := map[int64]span{0: {-1, -1}}
	add := func(value int64, o *porcupine.Operation) {
		s, ok := spans[value]
		if !ok {
			s = span{o.Return, o.Call}
		}
		spans[value] = span{min(s.firstReturn, o.Return), max(s.lastCall, o.Call)}
	}
	for i := range list {
		o := &list[i]
		in := o.Input.(step)
		found := o.Output.(int64)
		if in.kind != opGet {
			add(in.value, o)
		}
		if in.reads(found) {
			add(found, o)
		}
	}

	// Make a zone of each value: the time between its first return and its last call. The zone is a
	// forward zone if the return comes first, and else a backward zone.
	var forward, backward []zone
	for v, s := range spans {
		if s.firstReturn < s.lastCall {
			forward = append(forward, zone{s.firstReturn, s.lastCall, v})
		} else {
			backward = append(backward, zone{s.lastCall, s.firstReturn, v})
		}
	}
	// No two forward zones may overlap.
	slices.SortFunc(forward, func(a, b zone) int { return cmp.Compare(a.from, b.from) })
	for i := 1; i < len(forward); i++ {
		if a, b := forward[i-1], forward[i]; b.from < a.to {
			return fmt.Sprintf("value %d was current in [%d, %d], but value %d in [%d, %d]", a.value, a.from, a.to,
				b.value, b.from, b.to)
		}
	}
	// No forward zone may contain a backward zone.
	for _, b := range backward {
		// The forward zones are sorted and do not overlap. So only the last one that begins before
		// b can contain b.
		i, _ := slices.BinarySearchFunc(forward, b.from, func(f zone, at int64) int { return cmp.Compare(f.from, at) })
		if i > 0 && b.to < forward[i-1].to {
			return fmt.Sprintf("value %d was current in [%d, %d], but value %d at a time in [%d, %d]",
				forward[i-1].value, forward[i-1].from, forward[i-1].to, b.value, b.from, b.to)
		}
	}
	return ""
}

// TestHistoryFindsLoss checks that the checker accepts a write without a reply, whether it happens
// or not, and that it finds a deleted value that comes back.
func TestHistoryFindsLoss(t *testing.T) {
	t.Parallel()
	var h history
	// All operations are on key 1. write records an acknowledged write, and returns its value.
	write := func(kind opKind) int64 {
		op := h.begin(1, kind)
		h.done(op, 0)
		return h.value(op)
	}
	a := write(opPut)
	// This put gets no reply. It may happen later, or never.
	lost := h.begin(1, opPut)
	get := h.begin(1, opGet)
	h.done(get, a)
	write(opDelete)
	if bad, _ := h.check(); len(bad) != 0 {
		t.Fatalf("a correct history: got %v", bad)
	}
	get = h.begin(1, opGet)
	h.done(get, h.value(lost)) // the put has happened after all
	if bad, _ := h.check(); len(bad) != 0 {
		t.Fatalf("a late write without a reply: got %v", bad)
	}

	// A read of the first value, which was deleted, is an error.
	get = h.begin(1, opGet)
	h.done(get, a)
	if bad, _ := h.check(); len(bad) == 0 {
		t.Fatal("a resurrected value was not found")
	}
}
