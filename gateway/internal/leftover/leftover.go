// Package leftover finds the changes that a thief has made with a leaked access key, and that are
// still in effect. It reads the effects of the changes in the audit log, and compares them with the
// store. The package has no goroutines and no locks.
//
// A "thing" is an access key, a user, a bucket or the like. A "part" is one of a thing's
// properties, such as the policy of a bucket.
//
// # Rules
//
//  1. A change counts as the thief's if the leaked key or one of its temporary keys has signed the
//     request.
//
//  2. The thief's changes can give the thief further means of access. A change that is made with
//     one of those means counts as the thief's too. There are three kinds. The first is an access
//     key that the thief has created, or whose secret the thief has replaced. The second is an
//     account, user or role that the thief has created. The third is the temporary keys of a user
//     or role, if the thief has changed who may get such keys.
//
//     Why: a thief first makes a second way in, and does the rest through it.
//
//  3. The current state of the store decides whether a change is still in effect. Later entries of
//     the audit log do not decide that.
//
//     Why: a restore, or a gateway of an older release, changes the store without such entries.
//
//  4. A change of the thief is reported even if somebody else has changed the same part again. The
//     change is not reported if that part has been removed since, or if the part has the value that
//     it had before the thief's first change.
//
//     Why: that person may have edited a policy, and overlooked the thief's statement.
package leftover

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/audit"
	"ostor/gateway/internal/footprint"
)

// Log calls fn with each entry of the audit log, in the order of their times.
type Log func(fn func(*audit.Entry)) error

// Store returns the current fingerprint of a key, user, bucket or other thing. The fingerprint is
// empty if the thing is gone.
type Store func(context.Context, footprint.Thing) (footprint.Print, error)

// Trail has the changes that were made with a leaked key, or through the access that this key has
// created.
type Trail struct {
	// Unfinished has the changes whose effects the audit log does not tell: it has only their
	// beginning, or their effects could not be read.
	Unfinished []*audit.Entry
	// Incomplete says that some changes were left out, because the thief has changed more than
	// [MaxSpots] parts of users, buckets and other things. Changes of access keys are never left
	// out.
	Incomplete bool

	key   string            // the leaked access key
	ways  map[way]time.Time // the thief's means of access, each with the time from which it counts
	grown bool              // the map "ways" has changed during this pass over the log
	spots map[footprint.Spot]*Item
	begun map[string]*audit.Entry // the changes that have begun and not ended, by the id of their entry
}

// way is a means of access that the thief may have: the leaked key itself, or a further means that
// one of the thief's changes has provided (rule 2 in the package comment). Only one of its fields
// is set.
type way struct {
	key       string
	user      string // a user or role, any of whose keys the thief may have
	temporary string // a user or role whose temporary keys the thief may have
}

// Item sums up all changes that the thief has made to one part of a thing, such as a bucket's
// policy.
type Item struct {
	footprint.Effect              // the part's digests before the first change and after the last one
	Last             *audit.Entry // the last change, without its values
	// ChangedSince reports that the part was changed again after the thief's last change.
	ChangedSince bool
	Now          footprint.Print // the current fingerprint of the thing that has the part
}

const (
	// MaxSpots is how many changed parts of things a Trail records. It bounds the Trail's memory.
	MaxSpots = 100_000
	// clockError is how far the clocks of two hosts may differ.
	clockError = 15 * time.Minute
)

// Follow reads the audit log, and returns the changes that were made since the given time with an
// access key, or with the keys, users and roles that stem from it.
func Follow(log Log, accessKey string, since time.Time) (*Trail, error) {
	t := &Trail{key: accessKey, ways: map[way]time.Time{}}
	// The method open sets t.grown, so the loop below makes at least one pass.
	t.open(way{key: accessKey}, since)
	// If the clocks of hosts differ, a new key can appear in the log before the change that made
	// it. So read the log again until a pass finds no new means of access.
	for t.grown {
		t.grown = false
		t.Unfinished = nil
		t.Incomplete = false
		t.spots = map[footprint.Spot]*Item{}
		t.begun = map[string]*audit.Entry{}
		err := log(func(e *audit.Entry) {
			if e.State != audit.Refused && t.counts(e) {
				t.add(e)
			}
		})
		if err != nil {
			return nil, err
		}
	}
	t.Unfinished = slices.AppendSeq(t.Unfinished, maps.Values(t.begun))
	slices.SortFunc(t.Unfinished, func(a, b *audit.Entry) int { return a.Time.Compare(b.Time) })
	return t, nil
}

// open records that the thief has the means of access w, so that changes made with it count from
// the given time on.
func (t *Trail) open(w way, from time.Time) {
	if known, ok := t.ways[w]; !ok || from.Before(known) {
		t.ways[w] = from
		t.grown = true
	}
}

// counts reports whether an entry's change was made with one of the thief's means of access: a key,
// the parent of a temporary key, or a user or role.
func (t *Trail) counts(e *audit.Entry) bool {
	ways := []way{{key: e.AccessKey}, {key: e.ParentKey}, {user: e.User}}
	if strings.HasPrefix(e.AccessKey, account.TemporaryPrefix) {
		ways = append(ways, way{temporary: e.User})
	}
	return slices.ContainsFunc(ways, func(w way) bool {
		from, ok := t.ways[w]
		return ok && !e.Time.Before(from)
	})
}

// add records the effects of a change that the thief of the leaked key has made. It also records
// the new means of access that these effects give to the thief, such as a second key.
func (t *Trail) add(e *audit.Entry) {
	// Keep a copy of the entry without its large fields.
	short := *e
	short.Before = nil
	short.After = nil
	short.Effects = nil
	// An entry in the state Begun only announces a change. Keep it until the entry with the outcome
	// follows.
	if e.State == audit.Begun {
		t.begun[e.ID] = &short
		return
	}
	delete(t.begun, e.ID)
	for _, effect := range e.Effects {
		if effect.Kind == footprint.Unknown {
			t.Unfinished = append(t.Unfinished, &short)
			continue
		}
		if w, ok := opens(&effect); ok {
			// Let the new means of access count from a little earlier. If the clocks of hosts
			// differ, the log may show a use of that means before the entry that has created it.
			t.open(w, e.Time.Add(-clockError))
		}

		// Keep one item for each changed part of a thing, such as a bucket's policy. The field
		// effect.Spot names that part.
		known := t.spots[effect.Spot]
		switch {
		case known == nil && len(t.spots) >= MaxSpots && effect.Kind != footprint.Key:
			// There is no room for the item. Only access keys are recorded beyond the limit.
			t.Incomplete = true
		case known == nil:
			t.spots[effect.Spot] = &Item{Effect: effect, Last: &short}
		case e.State == audit.Done || known.Last.State != audit.Done:
			// The part has an item already. Update its field Is, which is the digest of the part
			// after the thief's last change. But a failed change never replaces a successful one.
			known.Is = effect.Is
			known.Last = &short
		}
	}
}

// opens returns the new means of access that an effect gives to the thief, if there is one (rule 2
// in the package comment).
func opens(e *footprint.Effect) (way, bool) {
	isPrincipal := e.Kind == footprint.Account || e.Kind == footprint.User || e.Kind == footprint.Role
	// An empty Part means the thing as a whole, so such an effect has created or replaced the
	// thing.
	switch {
	case e.Is == "": // there is no digest after the change, so something was removed
		return way{}, false
	case e.Kind == footprint.Key:
		// The thief has a key that they have created, or whose secret they have changed.
		return way{key: e.Name}, e.Part == "" || e.Part == footprint.Secret
	case e.Part == footprint.Trust, e.Part == footprint.Trusts:
		// The thief has changed who may get temporary keys of a role or user.
		return way{temporary: e.ID}, true
	}
	// The thief can use all keys of an account, user or role that they have created.
	return way{user: e.ID}, isPrincipal && e.Part == ""
}

// Keys returns the leaked access key, followed by all keys that the thief has gained through it.
func (t *Trail) Keys() (keys []string) {
	for w := range t.ways {
		if w.key != "" && w.key != t.key {
			keys = append(keys, w.key)
		}
	}
	slices.Sort(keys)
	return append([]string{t.key}, keys...)
}

// Users returns the ids of the accounts, users and roles that the thief may be able to act as
// without one of [Trail.Keys]. For example, a role can trust an identity provider, or another
// account.
func (t *Trail) Users() (ids []string) {
	for w := range t.ways {
		if id := cmp.Or(w.user, w.temporary); id != "" {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Left returns the changes that still show in the store. Keys come first, because they are the most
// urgent, and then the rest by time.
func (t *Trail) Left(ctx context.Context, store Store) (left []*Item, _ error) {
	// The changed parts are sorted by their thing, so each thing is read from the store only once.
	var thing footprint.Thing
	var current footprint.Print
	for _, spot := range slices.SortedFunc(maps.Keys(t.spots), footprint.Spot.Compare) {
		if spot.Thing != thing {
			var err error
			current, err = store(ctx, spot.Thing)
			if err != nil {
				return nil, err
			}
			thing = spot.Thing
		}
		if item := t.spots[spot]; t.isLeft(item, current) {
			item.ChangedSince = current[spot] != item.Is
			item.Now = current
			left = append(left, item)
		}
	}
	slices.SortStableFunc(left, func(a, b *Item) int {
		aIsKey := a.Kind == footprint.Key
		bIsKey := b.Kind == footprint.Key
		switch {
		case aIsKey == bIsKey:
			return a.Last.Time.Compare(b.Last.Time)
		case aIsKey:
			return -1
		}
		return 1
	})
	return left, nil
}

// isLeft reports whether a change of the thief still shows in the store. The parameter "now" is the
// current fingerprint of the changed thing. A change that somebody has overwritten still counts,
// unless it was undone or removed (rule 4 in the package comment).
func (t *Trail) isLeft(item *Item, now footprint.Print) bool {
	// Compare three digests of the changed part: the current one, item.Was from before the thief's
	// change, and item.Is from after it. An empty digest means that the part does not exist.
	current := now[item.Spot]
	isPart := item.Part != ""
	switch {
	case current == item.Was:
		// The change was undone.
		return false
	case isPart && now[item.Whole()] == "":
		// The whole thing is gone.
		return false
	case isPart && item.Kind != footprint.Bucket && t.made(item.Thing):
		// The thief has created the whole user, role or other thing. It is listed as a whole, and
		// not part by part.
		return false
	case item.Last.State != audit.Done:
		// A change that has failed may have taken effect all the same. It is reported only if the
		// store has its value.
		return current == item.Is
	}
	removedSince := current == "" && item.Is != ""
	return !removedSince
}

// made reports whether one of the trail's changes has created the thing.
func (t *Trail) made(thing footprint.Thing) bool {
	whole := t.spots[thing.Whole()]
	return whole != nil && whole.Was == ""
}
