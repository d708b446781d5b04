package wire

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// This file has the calls about slots that move between name servers.

var _ cluster.SlotReceiver = NameServer{}

// slots encodes or decodes a set of slots. Only the 64-bit words that are not zero are sent, each
// with its index.
func slots(c *codec, v *cluster.SlotSet) {
	type word struct {
		At   uint8
		Bits uint64
	}
	var words []word
	if !c.decoding {
		for i, w := range v {
			if w != 0 {
				words = append(words, word{uint8(i), w})
			}
		}
	}
	list(c, &words, func(c *codec, w *word) {
		u8(c, &w.At)
		u64(c, &w.Bits)
	})
	if !c.decoding {
		return
	}

	// Accept only what the encoder makes: words that are not zero, with ascending indexes.
	last := -1
	for _, w := range words {
		if int(w.At) <= last || int(w.At) >= len(v) || w.Bits == 0 {
			c.fail("malformed set of slots")
			return
		}
		v[w.At] = w.Bits
		last = int(w.At)
	}
}

// entries encodes or decodes a list of keys and values from the tables of a name server.
func entries(c *codec, v *[]cluster.ReplicaEntry) {
	list(c, v, func(c *codec, v *cluster.ReplicaEntry) {
		c.bytes(&v.Key)
		c.bytes(&v.Value)
	})
}

var receiveSlots = newCall(47, "RECEIVE_SLOTS", idempotent,
	func(c *codec, v *cluster.SlotMessage) {
		u64(c, &v.From)
		u64(c, &v.Move.Generation)
		u64(c, &v.Move.Number)
		u8(c, &v.Step)
		u64(c, &v.Seq)
		u64(c, &v.Versions)
		u64(c, &v.Since)
		slots(c, &v.Slots)
		entries(c, &v.Entries)
	},
	func(c *codec, v *cluster.SlotReply) { c.bool(&v.Taken) },
	func(srv cluster.NameServer, ctx context.Context, m cluster.SlotMessage) (cluster.SlotReply, error) {
		if r, ok := srv.(cluster.SlotReceiver); ok {
			return r.ReceiveSlots(ctx, m)
		}
		return cluster.SlotReply{}, fault.New(fault.NotSupported, "this name server cannot receive slots")
	})

// ReceiveSlots implements cluster.SlotReceiver.
func (s NameServer) ReceiveSlots(ctx context.Context, m cluster.SlotMessage) (cluster.SlotReply, error) {
	return receiveSlots.send(ctx, s.To, m)
}

var takenSlots = newCall(75, "TAKEN_SLOTS", idempotent, empty, slots,
	func(srv cluster.NameServer, ctx context.Context, _ nothing) (cluster.SlotSet, error) {
		if t, ok := srv.(cluster.SlotTaker); ok {
			return t.TakenSlots(ctx)
		}
		return cluster.SlotSet{}, fault.New(fault.NotSupported, "this name server cannot receive slots")
	})

// TakenSlots implements cluster.SlotTaker.
func (s NameServer) TakenSlots(ctx context.Context) (cluster.SlotSet, error) {
	return takenSlots.send(ctx, s.To, nothing{})
}

// moveRequest asks a name server to move slots.
type moveRequest struct {
	Slots cluster.SlotSet
	To    cluster.ServiceID
}

var moveSlots = newCall(48, "MOVE_SLOTS", atMostOnce,
	func(c *codec, v *moveRequest) {
		u64(c, &v.To)
		slots(c, &v.Slots)
	},
	empty, noReply(func(srv cluster.NameServer, ctx context.Context, r moveRequest) error {
		m, err := mover(srv)
		if err != nil {
			return err
		}
		return m.MoveSlots(ctx, r.Slots, r.To)
	}))

// MoveSlots implements cluster.SlotMover.
func (s NameServer) MoveSlots(ctx context.Context, slots cluster.SlotSet, to cluster.ServiceID) error {
	return moveSlots.do(ctx, s.To, moveRequest{slots, to})
}

var slotStatus = newCall(49, "SLOT_STATUS", idempotent, empty,
	func(c *codec, v *cluster.SlotStatus) {
		u64(c, &v.Names)
		u64(c, &v.Moving)
		u64(c, &v.To)
		u64(c, &v.Sent)
		u64(c, &v.Pause)
		c.string(&v.Error)
	},
	func(srv cluster.NameServer, ctx context.Context, _ nothing) (cluster.SlotStatus, error) {
		m, err := mover(srv)
		if err != nil {
			return cluster.SlotStatus{}, err
		}
		return m.SlotStatus(ctx)
	})

// SlotStatus implements cluster.SlotMover.
func (s NameServer) SlotStatus(ctx context.Context) (cluster.SlotStatus, error) {
	return slotStatus.send(ctx, s.To, nothing{})
}

var leftovers = newCall(58, "LEFTOVERS", idempotent, empty,
	func(c *codec, v *cluster.Leftovers) {
		u64(c, &v.Moving)
		u64(c, &v.Entries)
		u64(c, &v.Garbage)
		u64(c, &v.Links)
	},
	func(srv cluster.NameServer, ctx context.Context, _ nothing) (cluster.Leftovers, error) {
		m, err := mover(srv)
		if err != nil {
			return cluster.Leftovers{}, err
		}
		return m.Leftovers(ctx)
	})

// Leftovers implements cluster.SlotMover.
func (s NameServer) Leftovers(ctx context.Context) (cluster.Leftovers, error) {
	return leftovers.send(ctx, s.To, nothing{})
}

// OthersAdded implements cluster.SlotMover. It always returns false and makes no call, because only
// code in the name server's own process asks whether other name servers were added.
func (s NameServer) OthersAdded() bool { return false }

// mover returns srv as a cluster.SlotMover, or fault.NotSupported if it is none.
func mover(srv cluster.NameServer) (cluster.SlotMover, error) {
	if m, ok := srv.(cluster.SlotMover); ok {
		return m, nil
	}
	return nil, fault.New(fault.NotSupported, "this name server cannot move slots")
}

// A listing that names slots has an operation code of its own, because the requests of the plain
// listings have no field for slots.

var listShare = newCall(50, "LIST_SHARE", idempotent,
	func(c *codec, v *cluster.ListRequest) {
		listFields(c, v)
		optional(c, &v.Slots, slots)
	},
	listPage, cluster.NameServer.List)

var listVersionsShare = newCall(51, "LIST_VERSIONS_SHARE", idempotent,
	func(c *codec, v *cluster.ListVersionsRequest) {
		listVersionsFields(c, v)
		optional(c, &v.Slots, slots)
	},
	listPage, cluster.NameServer.ListVersions)

var listUploadsShare = newCall(52, "LIST_UPLOADS_SHARE", idempotent,
	func(c *codec, v *cluster.ListUploadsRequest) {
		listUploadsFields(c, v)
		optional(c, &v.Slots, slots)
	},
	uploadPage, cluster.NameServer.ListUploads)
