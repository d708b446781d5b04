package sim

import (
	"crypto/md5"
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"
	"sync"
	"time"
)

// This file has the reference model of the S3 operations, and the history that clients have seen.
// Each write has its own number, which is stored in the metadata of the object. So a read shows
// which write it has seen. Several writes can have the same content, because a copy has the content
// of its source. Listings show contents by their ETags.

type s3kind uint8

const (
	s3Get           s3kind = iota // out: the current write, 0 = none
	s3Seen                        // out: the current content, 0 = none; for keys of listings and sources of copies
	s3NotSeen                     // arg: a content that is not current
	s3Put                         // id
	s3PutNew                      // id, if there is no object; refused: there was one
	s3PutMatch                    // id, if arg is the current content; refused: it was not
	s3Delete                      // id of the delete marker in a versioned bucket
	s3GetVersion                  // arg: the write of the version; out: arg or 0
	s3DeleteVersion               // arg
	s3Expire                      // arg: the write that a lifecycle rule deletes
)

var s3kindNames = [...]string{"get", "key in a list", "not there", "put", "put if none", "put if match", "delete",
	"get version", "delete version", "expire"}

// s3op is one operation on one key. The checker knows nothing else of the requests.
type s3op struct {
	key          int
	kind         s3kind
	call, ret    int64 // positions in the order of all calls and returns; unknown: math.MaxInt64
	id, arg, out int64
	refused      bool // a condition was false
	void         bool // it had no effect and has seen nothing
}

// blob is a content: one piece, or the parts of an upload.
type blob struct {
	seeds []int64
	sizes []int
	etag  string
}

func (b *blob) size() (n int) {
	for _, s := range b.sizes {
		n += s
	}
	return n
}

func (b *blob) bytes() []byte {
	all := make([]byte, 0, b.size())
	for i, seed := range b.seeds {
		all = append(all, pieceBytes(seed, b.sizes[i])...)
	}
	return all
}

const lineBytes = 20 // each piece has at least one line, because shorter ones could be equal

// pieceBytes returns the bytes of a piece. They depend on its number, so that wrong ones are
// noticed.
func pieceBytes(seed int64, size int) []byte {
	line := fmt.Appendf(nil, "%019d.", seed)
	b := make([]byte, 0, size+len(line))
	for len(b) < size {
		b = append(b, line...)
	}
	return b[:size]
}

type s3history struct {
	mu       sync.Mutex
	clock    int64
	next     int64
	ops      []s3op
	contents map[int64]int64 // write -> content
	blobs    map[int64]*blob
	etags    map[string]int64
	versions map[int64]string    // write -> version id
	expiry   map[int64]time.Time // write -> when a lifecycle rule may delete it
}

const emptyContent = -1 // the ETag of empty objects

func (h *s3history) init() {
	h.contents = map[int64]int64{}
	h.blobs = map[int64]*blob{}
	h.etags = map[string]int64{}
	h.versions = map[int64]string{}
	h.expiry = map[int64]time.Time{}
	h.addBlob(emptyContent, &blob{})
}

// addBlob adds a content with its ETag and returns its number. A known content keeps its number,
// such as from a second copy of an upload.
func (h *s3history) addBlob(content int64, b *blob) int64 {
	sum := md5.Sum(b.bytes())
	b.etag = hex.EncodeToString(sum[:])
	return h.keepBlob(content, b)
}

// keepBlob is addBlob for a blob with an ETag.
func (h *s3history) keepBlob(content int64, b *blob) int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	if known, ok := h.etags[b.etag]; ok {
		return known
	}
	h.blobs[content] = b
	h.etags[b.etag] = content
	return content
}

// number returns a new number for a write or a part.
func (h *s3history) number() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.next++
	return h.next
}

// writes records the content of a write.
func (h *s3history) writes(id, content int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.contents[id] = content
}

func (h *s3history) blobOf(id int64) *blob {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.blobs[h.contents[id]]
}

func (h *s3history) contentOf(id int64) int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.contents[id]
}

func (h *s3history) contentOfETag(etag string) (int64, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	c, ok := h.etags[strings.Trim(etag, `"`)]
	return c, ok
}

func (h *s3history) etagOf(content int64) string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.blobs[content].etag
}

func (h *s3history) tick() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	return h.clock
}

func (h *s3history) begin(o s3op) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	o.call = h.clock
	o.ret = math.MaxInt64
	h.ops = append(h.ops, o)
	return len(h.ops) - 1
}

func (h *s3history) done(i int, out int64, refused bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	h.ops[i].ret = h.clock
	h.ops[i].out = out
	h.ops[i].refused = refused
}

// void records that an operation had no effect and has seen nothing.
func (h *s3history) void(i int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.ops[i].void = true
}

// conditional reports whether an operation can be refused.
func (h *s3history) conditional(i int) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.ops[i].kind == s3PutNew || h.ops[i].kind == s3PutMatch
}

// saw adds a state that a request has seen between call and now.
func (h *s3history) saw(o s3op, call int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	o.call = call
	o.ret = h.clock
	h.ops = append(h.ops, o)
}

// plain is the model of a key in a bucket without versions. The state is the current write, an
// int64. 0 means none.
func (h *s3history) plain(state any, o *s3op) (ok bool, next any) {
	cur := state.(int64)
	switch o.kind {
	case s3Delete:
		return true, int64(0)
	case s3Expire:
		if cur == o.arg {
			return true, int64(0)
		}
		return true, state
	case s3GetVersion, s3DeleteVersion:
		return false, state
	}
	ok, writes := o.apply(cur, h.contents[cur])
	if writes {
		return ok, o.id
	}
	return ok, state
}

// versioned is the model of a key in a versioned bucket. The state has its versions, oldest first.
// Each is "12," or "d," for a delete marker.
func (h *s3history) versioned(state any, o *s3op) (ok bool, next any) {
	all := state.(string)
	version := strconv.FormatInt(o.arg, 10) + ","
	at := strings.Index(","+all, ","+version)
	switch o.kind {
	case s3Delete:
		if strings.HasSuffix(all, "d,") { // a second marker changes nothing, because clients delete no markers
			return true, all
		}
		return true, all + "d,"
	case s3GetVersion:
		return (at >= 0) == (o.out != 0), state
	case s3DeleteVersion:
		if at >= 0 {
			all = all[:at] + all[at+len(version):]
		}
		return true, all
	}
	cur := int64(0)
	if n := len(all); n > 0 {
		if last := all[strings.LastIndexByte(all[:n-1], ',')+1 : n-1]; last[0] != 'd' {
			cur, _ = strconv.ParseInt(last, 10, 64)
		}
	}
	ok, writes := o.apply(cur, h.contents[cur])
	if writes {
		return ok, all + strconv.FormatInt(o.id, 10) + ","
	}
	return ok, state
}

// apply reports whether an operation fits the current write and its content, and whether it writes.
func (o *s3op) apply(cur, content int64) (ok, writes bool) {
	unknown := o.ret == math.MaxInt64
	holds := true
	switch o.kind {
	case s3Get:
		return o.out == cur, false
	case s3Seen:
		return o.out == content, false
	case s3NotSeen:
		return o.arg != content, false
	case s3PutNew:
		holds = cur == 0
	case s3PutMatch:
		holds = cur != 0 && content == o.arg
	}
	if unknown {
		return true, holds
	}
	return holds != o.refused, holds
}

func (o *s3op) String() string {
	s := fmt.Sprintf("%s [%d,%d] id=%d arg=%d out=%d", s3kindNames[o.kind], o.call, o.ret, o.id, o.arg, o.out)
	if o.ret == math.MaxInt64 {
		s = fmt.Sprintf("%s [%d,?] id=%d arg=%d no reply", s3kindNames[o.kind], o.call, o.id, o.arg)
	}
	if o.refused {
		s += " refused"
	}
	return s
}

// check returns the errors in the history, and the number of keys that were too hard to check.
func (h *s3history) check() (bad []string, unchecked int) {
	byKey := make(map[int][]*s3op)
	seen := make(map[int64]int64) // write -> earliest return of an operation that has seen it
	for i := range h.ops {
		o := &h.ops[i]
		if o.void {
			continue
		}
		byKey[o.key] = append(byKey[o.key], o)
		if at, ok := seen[o.out]; o.out != 0 && o.kind != s3Seen && o.ret != math.MaxInt64 && (!ok || o.ret < at) {
			seen[o.out] = o.ret
		}
	}
	for key, ops := range byKey {
		for _, o := range ops {
			if at, found := seen[o.id]; found && o.id != 0 && o.ret == math.MaxInt64 && o.kind == s3Put {
				o.ret = at // it happened before the return of an operation that has seen it
				if at < o.call {
					bad = append(bad, fmt.Sprintf("%s: %v was seen before", keyName(key), o))
				}
			}
		}
		step := h.plain
		initial := any(int64(0))
		if versioned(key) {
			step = h.versioned
			initial = ""
		}
		if v, _ := (&linearizable{step: step, lazy: true}).check(initial, ops); v == fits {
			continue
		}
		switch v, o := (&linearizable{step: step}).check(initial, h.relevant(ops)); v {
		case doesNotFit:
			bad = append(bad,
				fmt.Sprintf("%s: %d operations are not linearizable: %s", keyName(key), len(ops), h.explain(ops, o)),
			)
		case tooHard:
			unchecked++
		}
	}
	return bad, unchecked
}

// relevant removes writes without a reply that nobody can have noticed. Nobody has seen their
// contents, and no later operation was refused.
func (h *s3history) relevant(ops []*s3op) (some []*s3op) {
	shown := make(map[int64]bool)
	refused := int64(0) // the last refusal, or read of a missing key: writes before it can matter
	for _, o := range ops {
		switch {
		case o.kind == s3Seen:
			shown[o.out] = true
		case o.kind == s3Get || o.kind == s3GetVersion:
			shown[h.contents[o.out]] = true
		case o.refused, o.kind == s3NotSeen, o.kind == s3PutMatch:
			refused = max(refused, o.ret)
		}
	}
	for _, o := range ops {
		if o.ret == math.MaxInt64 && o.kind != s3Delete && o.kind != s3DeleteVersion && o.kind != s3Expire &&
			!shown[h.contents[o.id]] &&
			o.call > refused {
			continue
		}
		some = append(some, o)
	}
	return some
}

// explain returns the operations before the one at whose return nothing fits.
func (h *s3history) explain(ops []*s3op, culprit *s3op) string {
	var b strings.Builder
	var before []*s3op
	for _, o := range ops {
		if o.call <= culprit.ret {
			before = append(before, o)
		}
	}
	for _, o := range before[max(0, len(before)-16):] {
		b.WriteString("\n\t" + o.String())
	}
	b.WriteString("\n\tnothing fits at the return of " + culprit.String())
	for i := range h.ops { // the write that it has seen
		if o := &h.ops[i]; o.id != 0 && (o.id == culprit.out || h.contents[o.id] == culprit.out) {
			fmt.Fprintf(&b, "\n\tfrom %s: %v, void %v", keyName(o.key), o, o.void)
		}
	}
	return b.String()
}
