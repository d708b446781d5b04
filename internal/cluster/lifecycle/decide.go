package lifecycle

import (
	"slices"
	"strings"
	"time"

	"ostor/internal/cluster"
)

// Version has the facts about a version of an object that the rules depend on.
type Version struct {
	Key  string
	Size int64
	Tags []byte // the value of cluster.AttrTags
	// Since is when the version was created. For a noncurrent version, it is when the next newer
	// version was created.
	Since time.Time
	Newer int // how many of the other noncurrent versions are newer
}

// minTransitionBytes is the size below which a rule moves no object, unless the rule has a
// condition on the size.
const minTransitionBytes = 128 << 10

// maxDays is the longest time that a rule can wait. A larger number of days counts as maxDays.
const maxDays = 100_000

// due returns when an action is due: the given number of days after t, rounded up to the end of a
// day.
func due(t time.Time, days int, day time.Duration) time.Time {
	at := t.Add(time.Duration(min(days, maxDays)) * day)
	if end := at.Truncate(day); !end.Before(at) { // no rounding is needed at a day's end
		return end
	}
	return at.Truncate(day).Add(day)
}

// dueBy returns when an action is due that has either a number of days after t, or a date. It
// returns the zero time if it has neither.
func dueBy(t time.Time, days *int, date *time.Time, day time.Duration) time.Time {
	switch {
	case days != nil:
		return due(t, *days, day)
	case date != nil:
		return *date
	}
	return time.Time{}
}

// reached reports whether the time at has come. The zero time never comes.
func reached(at, now time.Time) bool { return !at.IsZero() && !now.Before(at) }

// valueOr returns *p, or other if p is nil.
func valueOr[T any](p *T, other T) T {
	if p == nil {
		return other
	}
	return *p
}

// matches reports whether a rule is enabled and applies to a version.
func (r *Rule) matches(v *Version) bool {
	if r.Status != "Enabled" {
		return false
	}
	f := r.Conditions()
	if f.Prefix != nil && !strings.HasPrefix(v.Key, *f.Prefix) {
		return false
	}
	if f.GreaterThan != nil && v.Size <= *f.GreaterThan {
		return false
	}
	if f.LessThan != nil && v.Size >= *f.LessThan {
		return false
	}
	// The version must have all tags of the filter.
	return !slices.ContainsFunc(f.Tags, func(t Tag) bool { return !cluster.HasTag(v.Tags, t.Key, t.Value) })
}

// moves reports whether a version is large enough for the transitions of the rule. A rule with its
// own condition on the size moves all versions that match it.
func (r *Rule) moves(v *Version) bool {
	f := r.Conditions()
	return v.Size >= minTransitionBytes || f.GreaterThan != nil || f.LessThan != nil
}

// Expiration returns when the current version of a key expires, and the id of the rule. It returns
// the zero time if it does not expire. v is not a delete marker.
func (c *Configuration) Expiration(v *Version, day time.Duration) (at time.Time, rule string) {
	for i := range c.Rules {
		r := &c.Rules[i]
		if r.Expiration == nil || !r.matches(v) {
			continue
		}
		t := dueBy(v.Since, r.Expiration.Days, r.Expiration.Date, day)
		if t.IsZero() {
			continue
		}
		if at.IsZero() || t.Before(at) {
			at = t
			rule = r.ID
		}
	}
	return at, rule
}

// RemovesMarker reports whether a rule removes the delete marker v, which is the only version of
// its key.
func (c *Configuration) RemovesMarker(v *Version, now time.Time, day time.Duration) bool {
	return slices.ContainsFunc(c.Rules, func(r Rule) bool {
		e := r.Expiration
		if e == nil {
			return false
		}
		oldEnough := e.Days != nil && reached(due(v.Since, *e.Days, day), now)
		expired := valueOr(e.ExpiredMarker, false) || oldEnough
		return expired && r.matches(v)
	})
}

// RemovesNoncurrent reports whether a noncurrent version has expired.
func (c *Configuration) RemovesNoncurrent(v *Version, now time.Time, day time.Duration) bool {
	return slices.ContainsFunc(c.Rules, func(r Rule) bool {
		e := r.NoncurrentExpiration
		if e == nil || v.Newer < valueOr(e.Newer, 0) {
			return false
		}
		return reached(dueBy(v.Since, e.Days, nil /* date */, day), now) && r.matches(v)
	})
}

// AbortsUpload returns when an upload is aborted, and the id of the rule. It returns the zero time
// if no rule aborts it.
func (c *Configuration) AbortsUpload(key string, initiated time.Time, day time.Duration) (at time.Time, rule string) {
	v := Version{Key: key}
	for i := range c.Rules {
		r := &c.Rules[i]
		if r.AbortUploads == nil || !r.matches(&v) {
			continue
		}
		if t := dueBy(initiated, r.AbortUploads.Days, nil /* date */, day); at.IsZero() || t.Before(at) {
			at = t
			rule = r.ID
		}
	}
	return at, rule
}

// Class returns the storage class that the current version of a key should have: the highest one to
// which a rule moves it. It returns 0 if there is none.
func (c *Configuration) Class(v *Version, now time.Time, day time.Duration) (class uint8) {
	for i := range c.Rules {
		r := &c.Rules[i]
		for _, t := range r.Transitions {
			if t.Class <= class {
				continue
			}
			// The transition must be due, the version must be large enough to move (r.moves), and
			// the rule's filter must match.
			if reached(dueBy(v.Since, t.Days, t.Date, day), now) && r.moves(v) && r.matches(v) {
				class = t.Class
			}
		}
	}
	return class
}

// NoncurrentClass is Class for a noncurrent version.
func (c *Configuration) NoncurrentClass(v *Version, now time.Time, day time.Duration) (class uint8) {
	for i := range c.Rules {
		r := &c.Rules[i]
		for _, t := range r.NoncurrentTransitions {
			// Skip a transition that leads to no higher class, or that needs more newer noncurrent
			// versions than v has.
			if t.Class <= class || v.Newer < valueOr(t.Newer, 0) {
				continue
			}
			// The transition must be due, the version must be large enough to move (r.moves), and
			// the rule's filter must match.
			if reached(dueBy(v.Since, t.Days, nil /* date */, day), now) && r.moves(v) && r.matches(v) {
				class = t.Class
			}
		}
	}
	return class
}

// MaxNewer returns the largest number of newer noncurrent versions that any rule demands before it
// acts on a version. A caller need not count Version.Newer beyond that.
func (c *Configuration) MaxNewer() (n int) {
	for i := range c.Rules {
		r := &c.Rules[i]
		if r.NoncurrentExpiration != nil {
			n = max(n, valueOr(r.NoncurrentExpiration.Newer, 0))
		}
		for _, t := range r.NoncurrentTransitions {
			n = max(n, valueOr(t.Newer, 0))
		}
	}
	return n
}

// Prefixes returns the prefixes of all keys that enabled rules may apply to, sorted. No prefix in
// the result begins with another one.
func (c *Configuration) Prefixes() []string {
	var all []string
	for i := range c.Rules {
		if r := &c.Rules[i]; r.Status == "Enabled" {
			all = append(all, valueOr(r.Conditions().Prefix, ""))
		}
	}
	slices.Sort(all)
	// After sorting, a prefix comes directly before the longer ones that begin with it.
	var out []string
	for _, p := range all {
		if len(out) == 0 || !strings.HasPrefix(p, out[len(out)-1]) {
			out = append(out, p)
		}
	}
	return out
}
