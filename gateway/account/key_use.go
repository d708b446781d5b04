package account

import (
	"context"
	"encoding/binary"
	"errors"
	"net/url"
	"strings"
	"sync"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// The time of a key's last use is accurate to the minute: each gateway stores the first use in each
// minute of the clock. A write that fails is not retried, so that use is lost unless the key is
// used again later.

// usedKeys tracks which access keys this process has seen in use, and which uses it must still
// store.
type usedKeys struct {
	mu      sync.RWMutex
	m       map[string]int64 // the minute of the latest use (see minuteOf), by access key
	waiting []keyUse         // the uses that are not stored yet
	storing bool             // a goroutine runs storeUsed
	closed  bool
	done    sync.WaitGroup
}

type keyUse struct {
	accessKey string
	at        time.Time
}

// minuteOf returns the number of the minute that contains t, counted since 1970.
func minuteOf(t time.Time) int64 { return t.Unix() / 60 }

// maxUsedChanges is the largest number of uses that are stored in one batch.
const maxUsedChanges = 100

// Used records that an access key was used. The use is stored in the background, unless this
// process has already seen the key in this minute.
func (a *Accounts) Used(accessKey string) {
	now := a.now()
	minute := minuteOf(now)
	a.used.mu.RLock()
	lastMinute := a.used.m[accessKey]
	a.used.mu.RUnlock()
	if lastMinute == minute {
		return
	}

	// Check again under the write lock, and queue the use.
	a.used.mu.Lock()
	defer a.used.mu.Unlock()
	if a.used.m[accessKey] == minute || a.used.closed {
		return
	}
	if len(a.used.waiting) >= maxCached {
		return // the queue is full, because the name server does not answer
	}
	if a.used.m == nil {
		a.used.m = map[string]int64{}
	}
	makeRoom(a.used.m, accessKey, maxCached, func(noted int64) bool { return noted != minute })
	key := strings.Clone(accessKey)
	a.used.m[key] = minute
	a.used.waiting = append(a.used.waiting, keyUse{key, now})
	// Start the goroutine that stores the queued uses, unless it is running.
	if !a.used.storing {
		a.used.storing = true
		a.used.done.Go(a.storeUsed)
	}
}

// storeUsed stores the queued uses of access keys in batches, until the queue is empty.
func (a *Accounts) storeUsed() {
	for {
		a.used.mu.Lock()
		uses := a.used.waiting[:min(len(a.used.waiting), maxUsedChanges)]
		a.used.waiting = a.used.waiting[len(uses):]
		if len(uses) == 0 {
			a.used.storing = false
			a.used.mu.Unlock()
			return
		}
		a.used.mu.Unlock()
		// A failure is not retried. The next use of the key in a later minute is stored anyway.
		_ = a.storeUses(uses)
	}
}

// storeUses stores that keys were used, unless another gateway has done so for the same minute.
func (a *Accounts) storeUses(uses []keyUse) error {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	latest := map[string]time.Time{} // one use for each key, because a batch may name a record only once
	for _, use := range uses {
		latest[use.accessKey] = use.at
	}
	var changes []cluster.RecordChange
	for key, at := range latest {
		// A damaged record is no error, because the change replaces it.
		stored, err := a.LastUse(ctx, key)
		if err != nil && !errors.Is(err, fault.Corrupt) {
			return err
		}
		if minuteOf(stored) < minuteOf(at) {
			changes = append(changes, cluster.RecordChange{Name: keyRecordName(usedPrefix, key),
				Expect: cluster.AnyEpoch, Value: binary.LittleEndian.AppendUint64(nil, uint64(at.UnixMilli()))})
		}
	}
	if len(changes) == 0 {
		return nil
	}
	return a.apply(ctx, changes)
}

// Close waits until the last use of keys is stored. Only processes that call Used need it.
func (a *Accounts) Close() {
	a.used.mu.Lock()
	a.used.closed = true
	a.used.mu.Unlock()
	a.used.done.Wait()
}

// LastUse returns when an access key was last used, to the minute, or the zero time.
func (a *Accounts) LastUse(ctx context.Context, accessKey string) (time.Time, error) {
	r, err := a.record(ctx, keyRecordName(usedPrefix, accessKey))
	if err != nil {
		return time.Time{}, unlessMissing(err)
	}
	return decodeUse(r)
}

// LastUses returns the times of last use for up to limit keys (0 means 1000). Keys that were never
// used are left out. Pass "" as after for the first page, and then the returned next, which is ""
// after the last page.
func (a *Accounts) LastUses(ctx context.Context, after string, limit int) (
	uses map[string]time.Time, next string, err error) {
	page, more, err := a.list(ctx, usedPrefix, keyRecordName(usedPrefix, after), limit)
	if err != nil {
		return nil, "", err
	}
	uses = map[string]time.Time{}
	for _, r := range page {
		key, err := url.PathUnescape(strings.TrimPrefix(r.Name, usedPrefix))
		if err != nil {
			return nil, "", fault.Wrap(fault.Corrupt, err, "account: record %s", r.Name)
		}
		uses[key], err = decodeUse(r)
		if err != nil {
			return nil, "", err
		}
		if more {
			next = key
		}
	}
	return uses, next, nil
}

// decodeUse returns the time of a key's last use, which its record has in milliseconds since 1970.
func decodeUse(r cluster.Record) (time.Time, error) {
	if len(r.Value) != 8 {
		return time.Time{}, fault.New(fault.Corrupt, "account: record %s has %d bytes, want 8", r.Name, len(r.Value))
	}
	return time.UnixMilli(int64(binary.LittleEndian.Uint64(r.Value))).UTC(), nil
}
