package migrate

import (
	"context"
	"net/http"
	"slices"
)

// pair is a key at the source and at the target. One of them may be nil.
type pair struct{ from, to *listedKey }

func (p pair) name() string {
	if p.from != nil {
		return p.from.name
	}
	return p.to.name
}

// pairs calls fn for each key that at least one of the stores has, in the order of the keys. If the
// source lists a key out of order, fn gets the key when the source's listing reaches it. In that
// case fn may have got the same key earlier, as a key that only the target has.
func (m *Migration) pairs(ctx context.Context, bucket, after string, kind passKind, fn func(pair) error) error {
	// The variable "page" is the size of the pages in which both stores are listed.
	page := copyPage
	if kind == lastPass {
		page = comparePage
	}
	source, err := m.listSource(ctx, bucket, after, page)
	if err != nil {
		return err
	}
	defer source.close()
	target := m.To.list(ctx, bucket, after, page)
	defer target.close()
	var p pair
	passed := after // the target's listing has been read up to this key

	// Merge the two listings. next has the first unused key of each, and p is what fn gets.
	for next := (pair{}); ; {
		if next.from == nil {
			next.from, err = source.key(ctx)
			if err != nil {
				return err
			}
		}
		if next.to == nil {
			next.to, err = target.key()
			if err != nil {
				return err
			}
		}
		// Each case removes from p the key that is not due yet, and from next the keys that fn
		// gets, so that their successors are read in the next round.
		p = next
		switch {
		case p == pair{} && kind == lastPass && source.skipped != "":
			// Both listings have ended, but the source's listing of versions seems to have skipped
			// a key.
			return m.checkSkipped(ctx, bucket, source.skipped, page)
		case p == pair{}:
			return nil
		case p.from != nil && p.from.name <= passed: // the source lists this key out of order
			next.from = nil
			// Look the key up with all its versions, because the target's listing has passed it.
			p.to, err = m.To.lookup(ctx, bucket, p.from.name, true)
			if err != nil {
				return err
			}
		case p.from == nil, p.to != nil && p.to.name < p.from.name: // only the target has the key
			p.from = nil
			next.to = nil
		case p.to == nil, p.from.name < p.to.name: // only the source has the key
			p.to = nil
			next.from = nil
		default: // both stores have the key
			next = pair{}
		}
		passed = max(passed, p.name())
		m.settleETags(ctx, bucket, p)
		if err := fn(p); err != nil {
			return err
		}
	}
}

// settleETags sends a HEAD to the source for each version whose copy differs only in its ETag. If
// the reply has the ETag of the copy, the source's listing is wrong, and settleETags corrects the
// ETag in p. After an error the versions still count as different.
func (m *Migration) settleETags(ctx context.Context, bucket string, p pair) {
	// There is nothing to do unless both sides have the key, and the source is a server.
	// p.from.stored is set only if the source is a drive.
	if p.from == nil || p.to == nil || p.from.stored != nil {
		return
	}
	for o := range missing(bucket, p) {
		// Look for a copy that matches in all but the ETag. An empty ETag matches any.
		anyETag := o.version
		anyETag.ETag = ""
		i := slices.IndexFunc(p.to.versions, anyETag.same)
		if i < 0 {
			continue
		}
		h, _, err := m.From.send(ctx, request{method: http.MethodHead, bucket: bucket, key: o.key, query: o.query()},
			nil, nil)
		if etag := p.to.versions[i].ETag; err == nil && strongETag(h) == etag {
			// o has only a copy of the version, so find the version in p to correct it there.
			p.from.versions[slices.Index(p.from.versions, o.version)].ETag = etag
		}
	}
}
