package discovery

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"ostor/internal/base/worker"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// The keys of a slot can move to another name server while clients use them. The old server then
// answers fault.Elsewhere, and has done nothing. So the call is repeated with the new descriptor of
// the volume.

// KeysFor implements cluster.Topology.
func (t *Topology) KeysFor(bucket cluster.BucketID, key string) (cluster.Keys, error) {
	v := t.view.Load()
	return &t.slots[v.volume.BucketSlots.SlotOf(bucket, key)], nil
}

// Shares implements cluster.Topology. It returns the name servers that a listing of the bucket must
// ask, each with the slots for which it answers.
func (t *Topology) Shares(bucket cluster.BucketID) (shares []cluster.Share, err error) {
	v := t.view.Load()
	all := v.volume.BucketSlots.SlotsOf(bucket)
	// If no slot has ever moved, each name server has only its own names, and needs no filter by
	// slots. After a move, the descriptor has KeySlots. Before that descriptor is published, a name
	// server says that it has taken the slot.
	unfiltered := len(v.names) == 1 || (v.volume.KeySlots == nil && !t.anyTaken(&all))
	if unfiltered {
		for _, s := range v.names {
			shares = append(shares, cluster.Share{NameServer: s})
		}
		return shares, nil
	}

	shareOf := map[uint16]int{} // maps the index of a name server to its index in shares
	for slot := range all.All() {
		server := t.slots[slot].serverIn(&v.volume)
		i, known := shareOf[server]
		if !known {
			i = len(shares)
			shareOf[server] = i
			shares = append(shares, cluster.Share{NameServer: v.names[server], Slots: new(cluster.SlotSet)})
		}
		shares[i].Slots.Add(slot)
	}
	return shares, nil
}

// These constants pace the attempts of a call whose slot is moving. The pause between two attempts
// grows from firstMovePause to lastMovePause. After moveAttempts, only a held request goes on.
const (
	firstMovePause = 5 * time.Millisecond
	lastMovePause  = 200 * time.Millisecond
	moveAttempts   = 40
	moveTime       = 7 * time.Second // about how long moveAttempts attempts take together
)

// RetryMoved implements cluster.Topology. If err says that a slot has moved to another name server,
// RetryMoved pauses, reads the volume's descriptor again, and returns true: the call should be
// repeated. attempt counts from 0.
func (t *Topology) RetryMoved(ctx context.Context, attempt int, err error) bool {
	if fault.KindOf(err) != fault.Elsewhere {
		return false
	}
	if attempt >= moveAttempts {
		// The move of the slot takes so long that a name server must have failed in the middle of
		// it. Only a held request goes on waiting, until its time limit. Begin and End mark the
		// time in which it waits.
		request := heldRequest(ctx)
		if request == nil || t.Connectivity() == CutOff || !request.Begin(uint64(t.opts.Volume)) {
			return false
		}
		defer request.End(uint64(t.opts.Volume))
		// The time of the first attempt is not recorded, so estimate it from the number of
		// attempts.
		more := time.Duration(attempt-moveAttempts) * lastMovePause
		if request.Waited(time.Now().Add(-moveTime-more)) >= request.Limit() {
			return false
		}
	}
	// A name server may have taken the slot without publishing that in the descriptor. So after
	// some attempts, ask all name servers which slots they have taken.
	if attempt >= askAtAttempt {
		t.askForTakers()
	}
	// In most cases the new descriptor exists already. The first attempts are close together,
	// because a move leaves the slot without a name server only for a short time.
	retry := worker.Backoff{First: firstMovePause, Max: lastMovePause}
	noLimit := time.Now().Add(time.Hour)
	if attempt > 0 && !sleep(ctx, retry.After(attempt+1), noLimit) {
		return false
	}
	// Concurrent callers share one read of the descriptor.
	const descriptorKey = ""
	read := t.refresh.DoChan(descriptorKey, func() (any, error) { return nil, t.pollVolume() })
	select {
	// An error is ignored, because the next attempt reads the descriptor again.
	case <-read:
		return true
	case <-ctx.Done():
		return false
	}
}

// slotKeys sends calls about the keys of a slot to the name server that has the slot.
type slotKeys struct {
	t     *Topology
	slot  int
	taker atomic.Pointer[taker] // a name server that has the slot, although the descriptor does not say so yet
}

var _ cluster.Keys = (*slotKeys)(nil)

// server returns the name server that has the slot, as far as this process knows.
func (k *slotKeys) server() cluster.Keys {
	v := k.t.view.Load()
	return v.names[k.serverIn(&v.volume)]
}

// again reports whether a call that has returned err must be repeated because the slot has moved.
// It pauses before it returns true. It counts the failed attempts in *attempt, which starts at 0.
func (k *slotKeys) again(ctx context.Context, attempt *int, err error) bool {
	if err == nil {
		return false
	}
	*attempt++
	return k.t.RetryMoved(ctx, *attempt-1, err)
}

// do calls fn with the name server that has the slot. If the slot has moved, it repeats the call
// with the new name server.
func (k *slotKeys) do(ctx context.Context, fn func(cluster.Keys) error) error {
	var attempt int
	for {
		if err := fn(k.server()); !k.again(ctx, &attempt, err) {
			return err
		}
	}
}

// get calls fn with the name server that has the slot of k, and returns the result. If the slot has
// moved, it repeats the call with the new name server.
func get[R any](ctx context.Context, k *slotKeys, fn func(cluster.Keys) (R, error)) (R, error) {
	var attempt int
	for {
		if r, err := fn(k.server()); !k.again(ctx, &attempt, err) {
			return r, err
		}
	}
}

func (k *slotKeys) Guard(ctx context.Context, g cluster.Guard) error {
	return k.do(ctx, func(s cluster.Keys) error { return s.Guard(ctx, g) })
}

func (k *slotKeys) DropGuard(ctx context.Context, links []cluster.Link) error {
	return k.do(ctx, func(s cluster.Keys) error { return s.DropGuard(ctx, links) })
}

func (k *slotKeys) ReserveVersion(ctx context.Context, bucket cluster.BucketID, key string) (cluster.VersionID, error) {
	return get(ctx, k, func(s cluster.Keys) (cluster.VersionID, error) { return s.ReserveVersion(ctx, bucket, key) })
}

func (k *slotKeys) CreateEntry(ctx context.Context, r cluster.CreateEntryRequest) (cluster.Entry, error) {
	return get(ctx, k, func(s cluster.Keys) (cluster.Entry, error) { return s.CreateEntry(ctx, r) })
}

func (k *slotKeys) CreateEmbedded(ctx context.Context, r cluster.CreateEntryRequest, data []byte) (
	cluster.Entry, error) {
	return get(ctx, k, func(s cluster.Keys) (cluster.Entry, error) { return s.CreateEmbedded(ctx, r, data) })
}

func (k *slotKeys) CreateFromParts(ctx context.Context, r cluster.CreateEntryRequest, parts []cluster.Part) (
	cluster.Entry, error) {
	return get(ctx, k, func(s cluster.Keys) (cluster.Entry, error) { return s.CreateFromParts(ctx, r, parts) })
}

func (k *slotKeys) Lookup(ctx context.Context, r cluster.LookupRequest) (cluster.Entry, error) {
	return get(ctx, k, func(s cluster.Keys) (cluster.Entry, error) { return s.Lookup(ctx, r) })
}

func (k *slotKeys) ReadEntry(ctx context.Context, r cluster.LookupRequest) (e cluster.Entry, data []byte, err error) {
	err = k.do(ctx, func(s cluster.Keys) (err error) {
		e, data, err = s.ReadEntry(ctx, r)
		return err
	})
	return e, data, err
}

func (k *slotKeys) UpdateEntry(ctx context.Context, r cluster.UpdateEntryRequest) (cluster.Entry, error) {
	return get(ctx, k, func(s cluster.Keys) (cluster.Entry, error) { return s.UpdateEntry(ctx, r) })
}

func (k *slotKeys) ReplaceLink(ctx context.Context, r cluster.ReplaceLinkRequest) error {
	return k.do(ctx, func(s cluster.Keys) error { return s.ReplaceLink(ctx, r) })
}

func (k *slotKeys) DeleteEntry(ctx context.Context, r cluster.DeleteEntryRequest) (cluster.Deleted, error) {
	return get(ctx, k, func(s cluster.Keys) (cluster.Deleted, error) { return s.DeleteEntry(ctx, r) })
}

func (k *slotKeys) Parts(ctx context.Context, bucket cluster.BucketID, key string, table cluster.ObjectID,
	offset int64, limit int) ([]cluster.Part, error) {
	return get(ctx, k, func(s cluster.Keys) ([]cluster.Part, error) {
		return s.Parts(ctx, bucket, key, table, offset, limit)
	})
}

func (k *slotKeys) CreateUpload(ctx context.Context, bucket cluster.BucketID, u cluster.Upload) error {
	return k.do(ctx, func(s cluster.Keys) error { return s.CreateUpload(ctx, bucket, u) })
}

func (k *slotKeys) GetUpload(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID) (
	cluster.Upload, error) {
	return get(ctx, k, func(s cluster.Keys) (cluster.Upload, error) { return s.GetUpload(ctx, bucket, key, id) })
}

func (k *slotKeys) PutPart(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID,
	p cluster.Part) error {
	return k.do(ctx, func(s cluster.Keys) error { return s.PutPart(ctx, bucket, key, id, p) })
}

func (k *slotKeys) ListParts(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID,
	after int32, limit int) (parts []cluster.Part, more bool, err error) {
	err = k.do(ctx, func(s cluster.Keys) (err error) {
		parts, more, err = s.ListParts(ctx, bucket, key, id, after, limit)
		return err
	})
	return parts, more, err
}

func (k *slotKeys) CompleteUpload(ctx context.Context, r cluster.CompleteUploadRequest) (cluster.Entry, error) {
	return get(ctx, k, func(s cluster.Keys) (cluster.Entry, error) { return s.CompleteUpload(ctx, r) })
}

func (k *slotKeys) AbortUpload(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID) error {
	return k.do(ctx, func(s cluster.Keys) error { return s.AbortUpload(ctx, bucket, key, id) })
}

func (k *slotKeys) TakeChanges(ctx context.Context, r cluster.TakeChangesRequest) ([]cluster.Change, error) {
	return get(ctx, k, func(s cluster.Keys) ([]cluster.Change, error) { return s.TakeChanges(ctx, r) })
}

func (k *slotKeys) FinishChanges(ctx context.Context, r cluster.FinishChangesRequest) (more bool, err error) {
	return get(ctx, k, func(s cluster.Keys) (bool, error) { return s.FinishChanges(ctx, r) })
}

// KeySlotsOf returns the slots whose keys the name server id has.
func (v *Volume) KeySlotsOf(id cluster.ServiceID) (slots cluster.SlotSet) {
	for slot, server := range v.keySlots() {
		if v.Names[server] == id {
			slots.Add(slot)
		}
	}
	return slots
}

// SendSlots sends one message of a move of slots to the name server that receives them.
func (t *Topology) SendSlots(ctx context.Context, to cluster.ServiceID, m cluster.SlotMessage) (
	cluster.SlotReply, error) {
	s, err := t.nameServer(to)
	if err != nil {
		return cluster.SlotReply{}, err
	}
	if r, ok := s.(cluster.SlotReceiver); ok {
		return r.ReceiveSlots(ctx, m)
	}
	return cluster.SlotReply{}, fault.New(fault.NotSupported, "name server %s cannot receive slots", to)
}

// SlotStatus asks a name server of the volume how full it is.
func (t *Topology) SlotStatus(ctx context.Context, id cluster.ServiceID) (cluster.SlotStatus, error) {
	s, err := t.nameServer(id)
	if err != nil {
		return cluster.SlotStatus{}, err
	}
	if m, ok := s.(cluster.SlotMover); ok {
		return m.SlotStatus(ctx)
	}
	return cluster.SlotStatus{}, fault.New(fault.NotSupported, "name server %s cannot move slots", id)
}

// NameWork asks a name server of the volume what it does in the background.
func (t *Topology) NameWork(ctx context.Context, id cluster.ServiceID) (cluster.NameWork, error) {
	s, err := t.nameServer(id)
	if err != nil {
		return cluster.NameWork{}, err
	}
	if w, ok := s.(cluster.NameWorker); ok {
		return w.NameWork(ctx)
	}
	return cluster.NameWork{}, fault.New(fault.NotSupported, "name server %s does not say what it does", id)
}

// CountNames asks a name server of the volume how many names it has.
func (t *Topology) CountNames(ctx context.Context, id cluster.ServiceID) (int64, error) {
	s, err := t.nameServer(id)
	if err != nil {
		return 0, err
	}
	if c, ok := s.(cluster.NameCounter); ok {
		return c.CountNames(ctx)
	}
	return 0, fault.New(fault.NotSupported, "name server %s does not count its names", id)
}

// Feeds implements cluster.FeedFinder.
func (t *Topology) Feeds() (map[cluster.ServiceID]cluster.Feed, error) {
	v := t.view.Load()
	all := make(map[cluster.ServiceID]cluster.Feed, len(v.names))
	for i, id := range v.volume.Names {
		feed, ok := v.names[i].(cluster.Feed)
		if !ok {
			return nil, fault.New(fault.NotSupported, "name server %s has no feed of its changes", id)
		}
		all[id] = feed
	}
	return all, nil
}

// nameServer returns a name server of the volume. If the cached descriptor lacks the server,
// nameServer reads the newest descriptor, because the server may be new.
func (t *Topology) nameServer(id cluster.ServiceID) (cluster.NameServer, error) {
	v := t.view.Load()
	at, found := slices.BinarySearch(v.volume.Names, id)
	if !found {
		var err error
		v, err = t.newest()
		if err != nil {
			return nil, err
		}
		at, found = slices.BinarySearch(v.volume.Names, id)
	}
	if !found {
		return nil, fault.New(fault.Invalid, "the volume has no name server %s", id)
	}
	return v.names[at], nil
}

// AssignSlots publishes a descriptor in which the name server id has the keys of the moved slots,
// and then reads the descriptor back. It calls check before it writes, and stops if check returns
// an error.
func (t *Topology) AssignSlots(moved cluster.SlotSet, id cluster.ServiceID, check func() error) error {
	_, err := ChangeVolume(t.opts.FS, t.opts.Volume, func(v *Volume) error {
		at, found := slices.BinarySearch(v.Names, id)
		if !found {
			return fault.New(fault.Invalid, "volume %s has no name server %s", v.ID, id)
		}
		table := slices.Clone(v.keySlots())
		for slot := range moved.All() {
			table[slot] = uint16(at)
		}
		v.KeySlots = table
		return check()
	})
	if err != nil {
		return err
	}
	return t.pollVolume()
}
