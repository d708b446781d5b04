package sim

import (
	"crypto/md5"
	"encoding/hex"
	"fmt"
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

// Each kind of operation uses the fields id, arg, out and refused of an s3op in its own way.
const (
	// s3Get is a read. Its field "out" is the number of the write that it has seen, or 0 for no
	// object.
	s3Get      s3kind = iota
	s3Seen            // a listing or a copy; s3op.out is the content seen, or 0
	s3NotSeen         // a refused copy, so s3op.arg is not the current content
	s3Put             // stores a write, whose number is s3op.id
	s3PutNew          // like s3Put, but is refused if there is an object
	s3PutMatch        // like s3Put, but refused unless s3op.arg is the current content
	s3Delete          // deletes the object, or adds a delete marker numbered s3op.id
	// s3GetVersion reads the version that the write with the number s3op.arg has made. s3op.out is
	// 0 if the version is gone.
	s3GetVersion
	s3DeleteVersion // deletes the version made by the write with the number s3op.arg
	s3Expire        // a lifecycle rule deletes the write whose number is in s3op.arg
)

var s3kindNames = [...]string{"get", "key in a list", "not there", "put", "put if none", "put if match", "delete",
	"get version", "delete version", "expire"}

// s3op is one operation on one key. The checker knows nothing else of the requests.
type s3op struct {
	key          int
	kind         s3kind
	call, ret    int64 // positions in the order of all calls and returns; ret may be noReply
	id, arg, out int64
	refused      bool // the operation's condition was false
	void         bool // the operation had no effect and has seen nothing
}

// blob describes the content of an object as pieces, each with a seed and a size for pieceBytes. A
// plain put has one piece, and a multipart upload has those of its parts.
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

// lineBytes is the length of the line that a piece repeats. Each piece has at least one whole line,
// because shorter pieces could be equal.
const lineBytes = 20

// pieceBytes returns the bytes of a piece: its seed in decimal, again and again. So a read notices
// bytes that come from another piece.
func pieceBytes(seed int64, size int) []byte {
	line := fmt.Appendf(nil, "%019d.", seed)
	b := make([]byte, 0, size+len(line))
	for len(b) < size {
		b = append(b, line...)
	}
	return b[:size]
}

// s3history records the operations of the S3 clients, and what each write has stored.
type s3history struct {
	mu       sync.Mutex
	clock    int64 // counts the calls and returns, and so orders them
	next     int64 // the last number that a write or a part has got
	ops      []s3op
	contents map[int64]int64     // number of a write -> number of its content
	blobs    map[int64]*blob     // number of a content -> its pieces
	etags    map[string]int64    // ETag -> number of the content
	versions map[int64]string    // write -> version id
	expiry   map[int64]time.Time // write -> when a lifecycle rule may delete it
}

// emptyContent is the number of the content that all empty objects share.
const emptyContent = -1

func (h *s3history) init() {
	h.contents = map[int64]int64{}
	h.blobs = map[int64]*blob{}
	h.etags = map[string]int64{}
	h.versions = map[int64]string{}
	h.expiry = map[int64]time.Time{}
	h.addBlob(emptyContent, &blob{})
}

// addBlob computes the ETag of a blob, and stores the blob under the number content, which it
// returns. If an equal blob is known, as after a second copy of an upload, it returns that blob's
// number instead.
func (h *s3history) addBlob(content int64, b *blob) int64 {
	sum := md5.Sum(b.bytes())
	b.etag = hex.EncodeToString(sum[:])
	return h.keepBlob(content, b)
}

// keepBlob is like addBlob, but for a blob that already has its ETag.
func (h *s3history) keepBlob(content int64, b *blob) int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	// A blob with this ETag is known already, so return the number of that content.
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

// blobOf returns the content that the write with this number has stored, or nil if there is no such
// write.
func (h *s3history) blobOf(id int64) *blob {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.blobs[h.contents[id]]
}

// contentOf returns the number of the content that the write with this number has stored.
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

// tick advances the history's clock, and returns the new time.
func (h *s3history) tick() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	return h.clock
}

// begin records the call of an operation, and returns its index in the history.
func (h *s3history) begin(o s3op) int {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	o.call = h.clock
	o.ret = noReply
	h.ops = append(h.ops, o)
	return len(h.ops) - 1
}

// done records that operation i has returned with the result out.
func (h *s3history) done(i int, out int64) { h.finish(i, out, false) }

// refuse records that operation i has returned because its condition was false.
func (h *s3history) refuse(i int) { h.finish(i, 0, true) }

// finish records that operation i returns now, with the result out, or refused by its condition.
func (h *s3history) finish(i int, out int64, refused bool) {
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

// saw adds the read o to the history. It began at the time call, and returns now.
func (h *s3history) saw(o s3op, call int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.clock++
	o.call = call
	o.ret = h.clock
	h.ops = append(h.ops, o)
}

// plain is the model of a key in a bucket without versions. It reports whether an operation fits
// the state, and returns the next state. The state is the number of the current write as an int64,
// or 0 if there is none.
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

// versioned is the model of a key in a versioned bucket. The state is a string with the key's
// versions, oldest first. Each is the number of a write, or "d" for a delete marker, followed by a
// comma.
func (h *s3history) versioned(state any, o *s3op) (ok bool, next any) {
	all := state.(string)
	version := strconv.FormatInt(o.arg, 10) + ","
	// The leading commas keep version 1 from matching the end of version 11.
	at := strings.Index(","+all, ","+version) // the position of the version o.arg in all, or -1
	switch o.kind {
	case s3Delete:
		// Clients delete no markers, so a second marker would make no difference.
		if strings.HasSuffix(all, "d,") {
			return true, all
		}
		return true, all + "d,"
	case s3GetVersion:
		// The read must find the version if and only if it exists.
		return (at >= 0) == (o.out != 0), state
	case s3DeleteVersion:
		if at >= 0 {
			all = all[:at] + all[at+len(version):]
		}
		return true, all
	}

	// The current write is the last version, unless that is a delete marker.
	cur := int64(0)
	versions := strings.TrimSuffix(all, ",")
	last := versions[strings.LastIndexByte(versions, ',')+1:]
	if last != "" && last != "d" {
		cur, _ = strconv.ParseInt(last, 10, 64)
	}
	ok, writes := o.apply(cur, h.contents[cur])
	if writes {
		return ok, all + strconv.FormatInt(o.id, 10) + ","
	}
	return ok, state
}

// apply is the model of reads and puts. cur is the number of the key's current write, and the
// parameter "content" is the number of that write's content. apply reports whether the result of o
// fits these two, and whether o then replaces the current write.
func (o *s3op) apply(cur, content int64) (ok, writes bool) {
	unknown := o.ret == noReply
	holds := true // whether the condition of a put is met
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
	// A put without a reply fits any state. One with a reply must have been refused exactly if its
	// condition is false.
	if unknown {
		return true, holds
	}
	return holds != o.refused, holds
}

func (o *s3op) String() string {
	s := fmt.Sprintf("%s [%d,%d] id=%d arg=%d out=%d", s3kindNames[o.kind], o.call, o.ret, o.id, o.arg, o.out)
	if o.ret == noReply {
		s = fmt.Sprintf("%s [%d,?] id=%d arg=%d no reply", s3kindNames[o.kind], o.call, o.id, o.arg)
	}
	if o.refused {
		s += " refused"
	}
	return s
}

// check returns the errors in the history, and the number of keys that were too hard to check.
func (h *s3history) check() (bad []string, unchecked int) {
	// Group the operations by key, and find out when each write was first seen.
	byKey := make(map[int][]*s3op)
	// The map "seen" has, for each write, the earliest return of an operation that has seen the
	// write.
	seen := make(map[int64]int64)
	for i := range h.ops {
		o := &h.ops[i]
		if o.void {
			continue
		}
		byKey[o.key] = append(byKey[o.key], o)
		// o.out is the number of the write that an operation has seen, or 0 for none. Only for the
		// kind s3Seen is it the number of a content instead.
		sawWrite := o.out != 0 && o.kind != s3Seen && o.ret != noReply
		if !sawWrite {
			continue
		}
		if at, ok := seen[o.out]; !ok || o.ret < at {
			seen[o.out] = o.ret
		}
	}

	for key, ops := range byKey {
		// If an operation has seen a put that got no reply, the put has happened before that
		// operation returned.
		for _, o := range ops {
			isUnansweredPut := o.kind == s3Put && o.id != 0 && o.ret == noReply
			if at, found := seen[o.id]; found && isUnansweredPut {
				o.ret = at
				if at < o.call {
					bad = append(bad, fmt.Sprintf("%s: %v was seen before", keyName(key), o))
				}
			}
		}

		// Choose the model, and its state for a key that was never written.
		step := h.plain
		initial := any(int64(0))
		if versioned(key) {
			step = h.versioned
			initial = ""
		}
		// Try the fast search first. Only the full search can prove an error.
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

// relevant returns ops without the unanswered puts that cannot have mattered. A put cannot have
// mattered if nobody has seen its content, and if no refused operation and no s3PutMatch has
// returned after it began.
func (h *s3history) relevant(ops []*s3op) (some []*s3op) {
	shown := make(map[int64]bool) // the contents that somebody has seen
	// lastCondition is the latest return of an operation whose result may depend on a put that
	// nobody has seen.
	lastCondition := int64(0)
	for _, o := range ops {
		switch {
		case o.kind == s3Seen:
			// A listing or a copy has returned the number of a content.
			shown[o.out] = true
		case o.kind == s3Get || o.kind == s3GetVersion:
			// A get has returned the number of a write, which h.contents maps to its content.
			shown[h.contents[o.out]] = true
		case o.refused, o.kind == s3NotSeen, o.kind == s3PutMatch:
			lastCondition = max(lastCondition, o.ret)
		}
	}
	for _, o := range ops {
		deletes := o.kind == s3Delete || o.kind == s3DeleteVersion || o.kind == s3Expire
		mayMatter := deletes || shown[h.contents[o.id]] || o.call <= lastCondition
		if o.ret != noReply || mayMatter {
			some = append(some, o)
		}
	}
	return some
}

// explain describes a violation for people. culprit is the operation at whose return the history
// stops fitting the model. The text lists the last operations up to culprit, and the write that
// culprit has seen.
func (h *s3history) explain(ops []*s3op, culprit *s3op) string {
	var b strings.Builder
	var before []*s3op
	for _, o := range ops {
		if o.call <= culprit.ret {
			before = append(before, o)
		}
	}
	// Show the last 16 of the operations that began before the culprit returned.
	for _, o := range before[max(0, len(before)-16):] {
		b.WriteString("\n\t" + o.String())
	}
	b.WriteString("\n\tnothing fits at the return of " + culprit.String())

	// Search all keys for the write or the content that the culprit has seen.
	for i := range h.ops {
		o := &h.ops[i]
		wasSeen := o.id == culprit.out || h.contents[o.id] == culprit.out
		if o.id != 0 && wasSeen {
			fmt.Fprintf(&b, "\n\tfrom %s: %v, void %v", keyName(o.key), o, o.void)
		}
	}
	return b.String()
}
