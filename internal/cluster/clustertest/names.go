package clustertest

import (
	"slices"
	"strings"

	"ostor/internal/cluster"
)

// Names is a simple model of a name server, for comparison: the versions of each key, from new to
// old. The zero value is empty.
type Names struct {
	keys map[string][]cluster.Entry
}

// Clone returns an independent copy.
func (n *Names) Clone() *Names {
	c := &Names{keys: make(map[string][]cluster.Entry, len(n.keys))}
	for k, v := range n.keys {
		c.keys[k] = slices.Clone(v)
	}
	return c
}

// Keys returns the keys that have versions, sorted.
func (n *Names) Keys() (keys []string) {
	for k := range n.keys {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	return keys
}

// Find returns the null version of a key if null is set, the current version if v is zero, and
// otherwise the version v.
func (n *Names) Find(key string, v cluster.VersionID, null bool) (cluster.Entry, bool) {
	for _, e := range n.keys[key] {
		// The zero id matches the first entry, which is the current version.
		matches := v.IsZero() || v == e.Version
		if null {
			matches = e.Null
		}
		if matches {
			return e, true
		}
	}
	return cluster.Entry{}, false
}

// Add makes e the current version of its key. If e is a null version, it replaces the key's earlier
// null version, which Add returns.
func (n *Names) Add(e cluster.Entry) (replaced *cluster.Entry) {
	if n.keys == nil {
		n.keys = make(map[string][]cluster.Entry)
	}
	vs := n.keys[e.Key]
	if e.Null {
		if i := slices.IndexFunc(vs, func(v cluster.Entry) bool { return v.Null }); i >= 0 {
			old := vs[i]
			replaced = &old
			vs = slices.Delete(slices.Clone(vs), i, i+1)
		}
	}
	for i := range vs {
		vs[i].Latest = false
	}
	e.Latest = true
	n.keys[e.Key] = slices.Insert(vs, 0, e)
	return replaced
}

// Remove removes a version and returns it.
func (n *Names) Remove(key string, v cluster.VersionID) (removed cluster.Entry, ok bool) {
	vs := slices.Clone(n.keys[key])
	i := slices.IndexFunc(vs, func(e cluster.Entry) bool { return e.Version == v })
	if i < 0 {
		return removed, false
	}
	removed = vs[i]
	vs = slices.Delete(vs, i, i+1)
	if len(vs) == 0 {
		delete(n.keys, key)
		return removed, true
	}
	vs[0].Latest = true
	n.keys[key] = vs
	return removed, true
}

// Replace replaces the version that has the id of e.
func (n *Names) Replace(e cluster.Entry) {
	vs := slices.Clone(n.keys[e.Key])
	for i := range vs {
		if vs[i].Version == e.Version {
			vs[i] = e
		}
	}
	n.keys[e.Key] = vs
}

// Delete is a model of DeleteEntry for a request without conditions. marker is the version id for a
// new delete marker. Delete returns the version that it removed, if any.
func (n *Names) Delete(r cluster.DeleteEntryRequest,
	marker cluster.VersionID) (d cluster.Deleted, removed *cluster.Entry) {
	cur, found := n.Find(r.Key, r.Version, r.Null)
	byVersion := !r.Version.IsZero() || r.Null
	// An unversioned bucket needs no delete marker, unless the current version is a real version
	// and not the null version.
	currentHasID := found && !cur.Null
	needsNoMarker := r.Versioning == cluster.Unversioned && !currentHasID
	if byVersion || needsNoMarker {
		if !found {
			return d, nil
		}
		n.Remove(r.Key, cur.Version)
		return cluster.Deleted{Found: true, DeleteMarker: cur.DeleteMarker, Version: cur.Version, Null: cur.Null}, &cur
	}

	// Add a delete marker. Without versioning, it replaces the null version.
	null := r.Versioning != cluster.VersioningEnabled
	removed = n.Add(
		cluster.Entry{
			Key:          r.Key,
			Version:      marker,
			Null:         null,
			DeleteMarker: true,
			Modified:     r.Modified,
			Owner:        r.Owner,
		},
	)
	return cluster.Deleted{Found: found && !cur.DeleteMarker, DeleteMarker: true, Version: marker, Null: null}, removed
}

// item is a line of a listing.
type item struct {
	name   string
	prefix bool
	entry  cluster.Entry
}

// commonPrefix returns the common prefix that stands for name, or "".
func commonPrefix(name, prefix, delimiter string) string {
	if delimiter == "" || !strings.HasPrefix(name, prefix) {
		return ""
	}
	if i := strings.Index(name[len(prefix):], delimiter); i >= 0 {
		return name[:len(prefix)+i+len(delimiter)]
	}
	return ""
}

// appendPrefix adds the common prefix cp to a listing that begins after marker. It leaves cp out if
// the listing has it already, or if it belongs to an earlier page.
func appendPrefix(items []item, cp, marker string) []item {
	if cp <= marker || strings.HasPrefix(marker, cp) {
		return items
	}
	if len(items) > 0 && items[len(items)-1].name == cp {
		return items
	}
	return append(items, item{name: cp, prefix: true})
}

// page returns the first limit items as a page of a listing. A limit of 0 means 1000.
func page(items []item, limit int) (p cluster.ListPage) {
	if limit == 0 {
		limit = 1000
	}
	if len(items) > limit {
		p.More = true
		items = items[:limit]
	}
	for _, it := range items {
		if it.prefix {
			p.Prefixes = append(p.Prefixes, it.name)
		} else {
			p.Entries = append(p.Entries, it.entry)
		}
	}
	if p.More {
		last := items[len(items)-1]
		p.Next = last.name
		p.NextVersion = last.entry.Version
	}
	return p
}

// List is a model of NameServer.List. It looks at every key.
func (n *Names) List(r cluster.ListRequest) cluster.ListPage {
	var items []item
	for _, k := range n.Keys() {
		e := n.keys[k][0] // the current version
		if e.DeleteMarker || !strings.HasPrefix(k, r.Prefix) {
			continue
		}
		if cp := commonPrefix(k, r.Prefix, r.Delimiter); cp != "" {
			items = appendPrefix(items, cp, r.After)
		} else if k > r.After {
			items = append(items, item{name: k, entry: e})
		}
	}
	p := page(items, r.Limit)
	p.NextVersion = cluster.VersionID{} // only ListVersions has this marker
	return p
}

// ListVersions is a model of NameServer.ListVersions. It looks at every key.
func (n *Names) ListVersions(r cluster.ListVersionsRequest) cluster.ListPage {
	var items []item
	for _, k := range n.Keys() {
		if !strings.HasPrefix(k, r.Prefix) {
			continue
		}
		if cp := commonPrefix(k, r.Prefix, r.Delimiter); cp != "" {
			items = appendPrefix(items, cp, r.KeyMarker)
			continue
		}
		for _, e := range n.keys[k] {
			olderThanMarker := k == r.KeyMarker && !r.VersionMarker.IsZero() && e.Version.Compare(r.VersionMarker) < 0
			if k > r.KeyMarker || olderThanMarker {
				items = append(items, item{name: k, entry: e})
			}
		}
	}
	return page(items, r.Limit)
}
