package nameserver

import (
	"bytes"
	"context"
	"strings"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

// ListVersions implements [cluster.NameServer]. List explains when a page ends early.
func (s *Server) ListVersions(ctx context.Context, r cluster.ListVersionsRequest) (page cluster.ListPage, err error) {
	l, err := newListing(r.Bucket, r.Prefix, r.Delimiter, r.KeyMarker, r.Limit)
	if err != nil {
		return page, err
	}
	err = s.viewFor(ctx, func(snap *store.Snapshot) error {
		// The filter "here" hides the keys of slots that the listing must not take from this
		// server.
		here, err := s.listedKeys(snap, r.Bucket, r.Slots)
		if err != nil {
			return err
		}

		// Two iterators run together: one over the current versions, and one over the noncurrent
		// ones.
		headLo, headHi := l.bounds(table.TagHead, r.KeyMarker)
		oldLo, oldHi := l.bounds(table.TagVersion, r.KeyMarker)
		// If the marker names a version of a key that is not in a common prefix, the page continues
		// within that key: at its head, and at the noncurrent version after the marker.
		insideKey := !r.VersionMarker.IsZero() && l.listsAlone(r.KeyMarker)
		if insideKey {
			headLo = table.AppendName(nil, table.TagHead, r.Bucket, r.KeyMarker)
			oldLo = append(table.VersionKey(r.Bucket, r.KeyMarker, r.VersionMarker), 0)
		}
		if bytes.Compare(headLo, headHi) >= 0 {
			return nil
		}
		w := versionWalk{listing: l, heads: snap.Iter(headLo, headHi), olds: snap.Iter(oldLo, oldHi), page: &page,
			canceled: cancelCheck{ctx: ctx}}
		defer w.heads.Close()
		defer w.olds.Close()
		// Move both iterators to their first entries. w.oldOK and ok say whether w.olds and w.heads
		// are at an entry. Each round of the loop handles one key or one common prefix.
		w.oldOK = w.olds.Next()
		for ok := w.heads.Next(); ok; {
			if err := w.canceled.err(); err != nil {
				return err
			}
			_, key, _, valid := table.SplitName(w.heads.Key())
			if !valid {
				return table.ErrMalformed
			}
			if !here.shows(key) {
				ok = w.heads.Next()
				continue
			}
			if cp := l.commonPrefix(key); cp != "" {
				if l.full() {
					page.More = true
					return nil
				}
				ok = w.addPrefix(cp)
				continue
			}
			h, err := table.DecodeHead(w.heads.Value())
			if err != nil {
				return err
			}
			// List the current version, unless the previous page has shown it already. That is so
			// if the page ended at this version, or at an older one of the same key.
			listed := insideKey && key == r.KeyMarker && h.Entry.Version().Compare(r.VersionMarker) >= 0
			if !listed {
				// The argument true says that this is the current version.
				if full, err := w.addVersion(h.Entry, key, true); full || err != nil {
					return err
				}
			}
			if full, err := w.addOldVersions(key); full || err != nil {
				return err
			}
			ok = w.heads.Next()
		}
		if err := w.olds.Err(); err != nil {
			return err
		}
		return w.heads.Err()
	})
	return finishPage(page, err)
}

// listsAlone reports whether a key is listed on its own, and not in a common prefix.
func (l *listing) listsAlone(key string) bool {
	return key != "" && strings.HasPrefix(key, l.prefix) && l.commonPrefix(key) == ""
}

// versionWalk walks over the heads and the noncurrent versions together. Both tables have the same
// order of keys.
type versionWalk struct {
	*listing
	heads, olds *store.Iter
	oldOK       bool // the iterator "olds" is at an entry, and not at its end
	page        *cluster.ListPage
	canceled    cancelCheck
}

// addPrefix adds a common prefix to the page, and moves both iterators past its keys. ok is false
// if no head follows.
func (w *versionWalk) addPrefix(prefix string) (ok bool) {
	prefix = strings.Clone(prefix) // do not keep the whole key in memory, which may be much longer
	w.page.Prefixes = append(w.page.Prefixes, prefix)
	w.page.Next = prefix
	w.page.NextVersion = cluster.VersionID{}
	w.count(len(prefix))
	// The iterator over noncurrent versions may be past the prefix already, and must not go back.
	if next := w.afterPrefix(table.TagVersion, prefix); w.oldOK && bytes.Compare(w.olds.Key(), next) < 0 {
		w.oldOK = seekNext(w.olds, next)
	}
	return seekNext(w.heads, w.afterPrefix(table.TagHead, prefix))
}

// addVersion adds a version to the page, unless the page is full.
func (w *versionWalk) addVersion(raw table.RawEntry, key string, current bool) (full bool, err error) {
	if w.full() {
		w.page.More = true
		return true, nil
	}
	e, err := table.DecodeEntry(raw, key, table.DetailListing)
	if err != nil {
		return false, err
	}
	e.Latest = current
	w.page.Entries = append(w.grow(w.page.Entries), e)
	w.page.Next = key
	w.page.NextVersion = e.Version
	w.count(e.ListedBytes())
	return false, nil
}

// addOldVersions adds the noncurrent versions of the key at which the iterator w.heads stands.
func (w *versionWalk) addOldVersions(key string) (full bool, err error) {
	// Compare the store keys without their tags, because they are from different tables.
	name := w.heads.Key()[1:]
	for w.oldOK {
		if err := w.canceled.err(); err != nil {
			return false, err
		}
		k := w.olds.Key()[1:]
		// Stop at the versions of a later key, and skip those of an earlier key.
		if !bytes.HasPrefix(k, name) {
			if bytes.Compare(k, name) > 0 {
				return false, nil
			}
			w.oldOK = w.olds.Next()
			continue
		}
		raw, err := table.RawEntryOf(w.olds.Value())
		if err != nil {
			return false, err
		}
		if full, err := w.addVersion(raw, key, false); full || err != nil {
			return full, err
		}
		w.oldOK = w.olds.Next()
	}
	return false, nil
}
