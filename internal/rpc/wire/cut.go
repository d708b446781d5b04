package wire

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

var errNoCuts = fault.New(fault.NotSupported, "this server takes no part in backups with contents")

// cutPosition encodes or decodes the position of a cut in the journal of a name server.
func cutPosition(c *codec, v *cluster.CutPosition) {
	u64(c, &v.Journal)
	u64(c, &v.LSN)
}

// takenCut encodes or decodes the state of a name server at the moment of a cut.
func takenCut(c *codec, v *cluster.TakenCut) {
	cutPosition(c, &v.Mark)
	report := &v.Slots
	c.bits(&v.Continues, &v.OwnRecords, &v.PartnerRecords, &report.Restored)
	for _, set := range [...]*cluster.SlotSet{
		&report.Has, &report.Unpublished, &report.Outgoing, &report.Lacks, &report.Rest,
	} {
		slots(c, set)
	}
}

// cutItem encodes or decodes one item of a cut, such as a bucket or a version.
func cutItem(c *codec, v *cluster.CutItem) {
	c.bytes(&v.Key)
	c.bytes(&v.Value)
	c.bytes(&v.Data)
}

var cut = newCall(79, "CUT", atMostOnce,
	func(c *codec, v *cluster.CutRequest) {
		u64(c, &v.ID)
		u8(c, &v.Step)
		u64(c, &v.Pause)
		cutPosition(c, &v.Since)
	},
	func(c *codec, v *cluster.CutReply) {
		u64(c, &v.Requests)
		optional(c, &v.Taken, takenCut)
	},
	func(srv cluster.NameServer, ctx context.Context, r cluster.CutRequest) (cluster.CutReply, error) {
		if s, ok := srv.(cluster.Cutter); ok {
			return s.Cut(ctx, r)
		}
		return cluster.CutReply{}, errNoCuts
	})

// Cut implements cluster.Cutter.
func (s NameServer) Cut(ctx context.Context, r cluster.CutRequest) (cluster.CutReply, error) {
	return cut.send(ctx, s.To, r)
}

var readCut = newCall(80, "READ_CUT", idempotent,
	func(c *codec, v *cluster.ReadCutRequest) {
		u64(c, &v.ID)
		c.bool(&v.Changes)
		slots(c, &v.Slots)
		c.bytes(&v.After)
	},
	func(c *codec, v *cluster.CutPage) {
		list(c, &v.Items, cutItem)
		c.bytes(&v.Next)
	},
	func(srv cluster.NameServer, ctx context.Context, r cluster.ReadCutRequest) (cluster.CutPage, error) {
		if s, ok := srv.(cluster.Cutter); ok {
			return s.ReadCut(ctx, r)
		}
		return cluster.CutPage{}, errNoCuts
	})

// ReadCut implements cluster.Cutter.
func (s NameServer) ReadCut(ctx context.Context, r cluster.ReadCutRequest) (cluster.CutPage, error) {
	return readCut.send(ctx, s.To, r)
}

var restoreItem = newCall(81, "RESTORE_ITEM", atMostOnce, cutItem, empty,
	noReply(func(srv cluster.NameServer, ctx context.Context, item cluster.CutItem) error {
		if s, ok := srv.(cluster.ItemRestorer); ok {
			return s.RestoreItem(ctx, item)
		}
		return errNoCuts
	}))

// RestoreItem implements cluster.ItemRestorer.
func (s NameServer) RestoreItem(ctx context.Context, item cluster.CutItem) error {
	return restoreItem.do(ctx, s.To, item)
}
