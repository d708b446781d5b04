package sim

import (
	"context"
	"time"

	"ostor/nameserver"
)

// Some objects in the bucket without versions have a tag, and a lifecycle rule deletes objects with
// this tag after a day. A day lasts only a few N in these runs, so objects expire while there are
// faults.

const (
	lifecycleDay  = 8 // the length of a day, in units of N
	lifecycleRule = "<LifecycleConfiguration><Rule><Filter><Tag><Key>expire</Key><Value>1</Value></Tag></Filter>" +
		"<Status>Enabled</Status><Expiration><Days>1</Days></Expiration></Rule></LifecycleConfiguration>"
)

// expires reports whether a write gets the tag that makes it expire.
func expires(key int, id int64) bool { return !versioned(key) && id%4 == 0 }

// expireLater records when a tagged write expires. From that time on, the history allows its
// deletion. put is the index of the write in the history, and id its number.
func (c *s3client) expireLater(key, put int, id int64) {
	const day = lifecycleDay * unit
	// As in S3, a day passes, and then the time is rounded up to the next midnight.
	due := time.Now().Add(day + day - 1).Truncate(day)
	h := &c.w.site.s3
	h.mu.Lock()
	h.expiry[id] = due
	h.mu.Unlock()
	c.w.spawn(func() {
		if c.w.sleep(time.Until(due)) {
			h.mayExpire(key, put, id)
		}
	})
}

// mayExpire adds an expiry to the history: an operation without a reply, which deletes a write if
// that is still the current one. It adds nothing if a later operation has certainly replaced the
// write, which is the usual case.
func (h *s3history) mayExpire(key, put int, id int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	// "put" is the write's index in h.ops, and "written" is the time at which the write returned.
	written := h.ops[put].ret
	// Look for a successful write or delete of the key that began after the put had returned.
	for i := range h.ops[put:] {
		o := &h.ops[put+i]
		replaces := o.kind == s3Put || o.kind == s3Delete || o.kind == s3PutNew || o.kind == s3PutMatch
		succeeded := o.ret != noReply && !o.refused && !o.void
		if o.key == key && replaces && succeeded && o.call > written {
			return
		}
	}
	h.clock++
	h.ops = append(h.ops, s3op{key: key, kind: s3Expire, arg: id, call: h.clock, ret: noReply})
}

// checkExpired reports a violation if the current write of a key has expired long ago.
func (w *world) checkExpired(key int, id int64) {
	h := &w.site.s3
	h.mu.Lock()
	due, ok := h.expiry[id]
	h.mu.Unlock()
	if late := time.Since(due); ok && late > 2*lifecycleDay*unit {
		w.violation("write %d of %s is still there, %v after it has expired", id, keyName(key), late)
	}
}

// lifecycle returns what a name server needs to apply lifecycle rules. For the mutant
// clockOfOneHost, its clock is a day ahead.
func (p *process) lifecycle() *nameserver.Lifecycle {
	l := nameserver.LifecycleOf(p.topo)
	if now := l.Now; p.w.is(clockOfOneHost) {
		l.Now = func(ctx context.Context) (time.Time, error) {
			t, err := now(ctx)
			return t.Add(lifecycleDay * unit), err
		}
	}
	return l
}
