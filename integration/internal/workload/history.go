package workload

import (
	"cmp"
	"crypto/md5"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
	"github.com/aws/aws-sdk-go-v2/aws"

	"ostor/integration/internal/harness"
)

// history has the requests for each key, with their times and answers.
type history struct {
	begin time.Time

	mu    sync.Mutex
	keys  map[object]*register
	wrong []error // the answers that no order of the requests could explain, such as bytes that nobody wrote
}

type object struct{ bucket, key string }

func (o object) String() string { return o.bucket + "/" + o.key }

// register is the history of one key. Its value is an ETag, or "" for no object.
type register struct {
	operations []porcupine.Operation
	sums       map[string][md5.Size]byte // the MD5 of the body, for each ETag that a client has tried to write
	versions   []string                  // the version ids that acknowledged changes have returned
	unknown    int                       // how many changes have an unknown outcome
	unreadable error                     // why an audit could not read the key
}

// step describes a request for one key to the linearizability checker. A deletion is a write of the
// value "".
type step struct {
	kind  kind
	value string // the ETag that was read, or that is written
	want  string // the ETag that putIf expects, or "" if it expects no object
}

type kind string

const (
	read  kind = "read"
	put   kind = "put"
	putIf kind = "put if"
)

// conditions returns the headers If-Match and If-None-Match for a conditional write, which expects
// either the ETag in s.want or no object. A header that is not needed is nil.
func (s step) conditions() (match, noneMatch *string) {
	switch {
	case s.kind != putIf:
		return nil, nil
	case s.want == "":
		return nil, new("*")
	}
	return &s.want, nil
}

type outcome string

const (
	done    outcome = "done"
	refused outcome = "refused" // the condition was false
	unknown outcome = "unknown" // the request failed, so it may take effect at any later time, or never
)

// model tells the linearizability checker how one key behaves. Its state is the key's ETag. Step
// reports whether a request with this outcome is possible in a state, and returns the next state.
var model = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		s := input.(step)
		switch {
		case s.kind == read:
			// A read must return the current value.
			return s.value == state, state
		case s.kind == putIf && s.want != state:
			// A write whose condition is false must not succeed, and changes nothing.
			return output != done, state
		}
		// Any other write must not be refused, and sets the value.
		return output != refused, s.value
	},
}

func newHistory() *history { return &history{begin: time.Now(), keys: map[object]*register{}} }

// now returns the nanoseconds since the history began.
func (h *history) now() int64 { return int64(time.Since(h.begin)) }

// of returns the register of a key. The caller holds the lock.
func (h *history) of(o object) *register {
	if h.keys[o] == nil {
		h.keys[o] = &register{sums: map[string][md5.Size]byte{}}
	}
	return h.keys[o]
}

// offer records that a client is about to write an object with this ETag and this MD5 of its body.
// Call it before the request, because a reader may see the object before the writer gets its
// answer.
func (h *history) offer(o object, value string, sum [md5.Size]byte) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.of(o).sums[value] = sum
}

// wrote reports whether any client has tried to write an object with this ETag to the key.
func (h *history) wrote(o object, value string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	_, ok := h.of(o).sums[value]
	return ok
}

// compare checks that the MD5 of a download is the one that was written with its ETag.
func (h *history) compare(o object, value string, sum [md5.Size]byte) {
	h.mu.Lock()
	want := h.of(o).sums[value]
	h.mu.Unlock()
	if sum != want {
		h.reject("%s with the ETag %s has bytes that nobody wrote", o, value)
	}
}

// reject records a wrong answer.
func (h *history) reject(format string, args ...any) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.wrong = append(h.wrong, fmt.Errorf(format, args...))
}

// saw adds a read to the history, which has just returned. value is the ETag that it has seen, or
// "" for no object.
func (h *history) saw(o object, began int64, value string) {
	h.changed(o, began, step{kind: read, value: value}, done, nil)
}

// changed adds a request to the history, which has just returned. version is the version id in the
// reply to a successful change, and may be nil.
func (h *history) changed(o object, began int64, s step, out outcome, version *string) {
	end := h.now()
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.of(o)
	switch {
	case out == unknown:
		r.unknown++
		// A failed request may still take effect at any later time, so it never ends.
		end = math.MaxInt64
	case out == done && s.kind != read:
		r.versions = append(r.versions, aws.ToString(version))
	}
	r.operations = append(r.operations, porcupine.Operation{Input: s, Call: began, Output: out, Return: end})
}

// isUsedUp reports whether clients should stop using a key, because it has had keyLength requests,
// or keyUnknown changes with an unknown outcome.
func (h *history) isUsedUp(o object) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	r := h.of(o)
	return len(r.operations) >= keyLength || r.unknown >= keyUnknown
}

// objects returns all keys that have a history.
func (h *history) objects() []object {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Collect(maps.Keys(h.keys))
}

// judge returns up to ten errors in the history. versions has the complete listings of the
// versioned buckets.
func (h *history) judge(versions map[string]harness.Listing) []error {
	h.mu.Lock()
	defer h.mu.Unlock()
	wrong := slices.Clone(h.wrong)
	for o, r := range h.keys {
		if err := h.judgeKey(o, r, versions); err != nil {
			wrong = append(wrong, err)
		}
	}
	return wrong[:min(len(wrong), 10)]
}

// judgeKey returns what is wrong with the history of one key. The caller holds the lock.
func (h *history) judgeKey(o object, r *register, versions map[string]harness.Listing) error {
	if r.unreadable != nil {
		return r.unreadable
	}
	if !porcupine.CheckOperations(model, r.operations) {
		return fmt.Errorf("the history of %s is not linearizable:%s", o, h.describe(r))
	}
	if !isVersioned(o.bucket) {
		return nil
	}
	if e := versions[o.bucket].Of(o.key); !r.explains(e) {
		return fmt.Errorf("%s has %d versions and %d delete markers, want one for each change:%s",
			o, len(e.Versions), len(e.Markers), h.describe(r))
	}
	return nil
}

// explains reports whether the history accounts for the listed versions and delete markers of a
// key. Each acknowledged change must have made one of them, and each change with an unknown outcome
// at most one. No write may appear twice.
func (r *register) explains(e *harness.Entry) bool {
	ids := map[string]bool{}
	values := map[string]bool{}
	for _, v := range e.Versions {
		ids[*v.VersionId] = true
		values[*v.ETag] = true
	}
	for _, m := range e.Markers {
		ids[*m.VersionId] = true
	}

	// Cross off the versions of the acknowledged changes. Those that remain in ids must come from
	// changes with an unknown outcome.
	for _, id := range r.versions {
		if !ids[id] {
			return false
		}
		delete(ids, id)
	}
	// Each write has different bytes, so two versions with one ETag are a write that was made
	// twice.
	hasNoDuplicates := len(values) == len(e.Versions)
	return len(ids) <= r.unknown && hasNoDuplicates
}

// describe returns a line for each request to a key, in the order in which the requests began.
func (h *history) describe(r *register) string {
	clock := func(t int64) string {
		if t == math.MaxInt64 {
			return "never"
		}
		return h.begin.Add(time.Duration(t)).Format("15:04:05.000")
	}
	var text strings.Builder
	for _, o := range slices.SortedFunc(slices.Values(r.operations), func(a, b porcupine.Operation) int {
		return cmp.Compare(a.Call, b.Call)
	}) {
		fmt.Fprintf(&text, "\n\t%s to %s %+v: %s", clock(o.Call), clock(o.Return), o.Input, o.Output)
	}
	return text.String()
}
