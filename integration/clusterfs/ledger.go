//go:build linux

package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
)

// verdict is the result of reading a key.
type verdict int

const (
	good        verdict = iota
	lost                // an acknowledged write is missing: there is no object, or an older one
	resurrected         // a deleted object is back
	wrong               // bytes that were never written to this key
	verdicts            // number of verdicts
)

var verdictNames = [verdicts]string{"good", "lost", "resurrected", "wrong bytes"}

// content identifies the bytes of a key. The zero content is no object.
type content struct {
	etag string
	md5  string // of all bytes; differs from the ETag of a multipart upload
	size int
}

// history has all writes of a key in the order in which its only writer sent them. The first one is
// the time before: no object.
//
// An unanswered write may take effect at any later time. So the writer repeats it until it is
// acknowledged, and never writes the key again. Then a late repetition changes nothing.
type history struct {
	writes []content
	acked  int  // the last write that has certainly taken effect
	broken bool // reported already
}

// ledger remembers the writes of every key, and checks every read.
type ledger struct {
	mu    sync.Mutex
	keys  map[string]*history
	found [verdicts]int // since the last call of take
	texts []string      // one for each
}

func newLedger() *ledger { return &ledger{keys: map[string]*history{}} }

// send notes a write before its first request.
func (l *ledger) send(key string, c content) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.keys[key]
	if h == nil {
		h = &history{writes: []content{{}}}
		l.keys[key] = h
	}
	h.writes = append(h.writes, c)
}

// ack notes that the key's last write was acknowledged.
func (l *ledger) ack(key string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.keys[key]
	h.acked = len(h.writes) - 1
}

// look is the state of the ledger before a read. The read must show this write of a key, or a later
// one.
type look map[string]int

// begin notes the state of all keys with a prefix, except keys with a reported error.
func (l *ledger) begin(prefix string) look {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := look{}
	for key, h := range l.keys {
		if strings.HasPrefix(key, prefix) && !h.broken {
			before[key] = h.acked
		}
	}
	return before
}

// checkRead checks the result of a read. seen.md5 is empty if only the ETag is known. where says
// how it was read. Each key is reported once.
func (l *ledger) checkRead(before look, key string, seen content, where string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.keys[key]
	if h == nil {
		h = &history{writes: []content{{}}}
		l.keys[key] = h
	}
	if h.broken {
		return
	}
	from := before[key] // 0 for a key that did not exist then
	at := -1
	for i, w := range slices.Backward(h.writes) {
		if w.etag == seen.etag && (seen.md5 == "" || w.md5 == seen.md5) {
			at = i
			break
		}
	}
	switch {
	case at >= from:
		h.acked = max(h.acked, at) // it has taken effect, so later reads must show it too
	case seen == content{}:
		l.report(h, lost, "%s: no object, want %v", where, h.writes[from])
	case at < 0:
		l.report(h, wrong, "%s: %v was never written, want %v", where, seen, h.writes[from])
	case h.writes[from] == content{}:
		l.report(h, resurrected, "%s: %v is back after its delete", where, seen)
	default:
		l.report(h, lost, "%s: the older %v, want %v", where, seen, h.writes[from])
	}
}

// unreadable reports an object that can never be read.
func (l *ledger) unreadable(key, where string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if h := l.keys[key]; !h.broken {
		l.report(h, lost, "%s: cannot be read: %v", where, err)
	}
}

func (l *ledger) report(h *history, v verdict, format string, args ...any) {
	h.broken = true
	l.found[v]++
	l.texts = append(l.texts, verdictNames[v]+": "+fmt.Sprintf(format, args...))
}

// isBroken reports whether a key has a reported error.
func (l *ledger) isBroken(key string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := l.keys[key]
	return h != nil && h.broken
}

// take returns the verdicts since the last call.
func (l *ledger) take() (found [verdicts]int, texts []string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	found, texts = l.found, l.texts
	l.found, l.texts = [verdicts]int{}, nil
	return found, texts
}

func (c content) String() string {
	if c == (content{}) {
		return "no object"
	}
	return fmt.Sprintf("object of %d bytes with ETag %s", c.size, c.etag)
}
