package wire

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// ObjectChecker is the client side of cluster.ObjectChecker.
type ObjectChecker struct{ To Caller }

var (
	_ cluster.NameChecker   = NameServer{}
	_ cluster.ObjectChecker = ObjectChecker{}
)

// newCheckCall describes a call that both name servers and object servers answer, if they implement
// the interface S.
func newCheckCall[S, Q, R any](code uint16, name string, request func(*codec, *Q), reply func(*codec, *R),
	method func(S, context.Context, Q) (R, error)) *call[any, Q, R] {
	return newCall(code, name, idempotent, request, reply, ifServed(method))
}

// newObjectCheckCall describes a call of cluster.ObjectChecker.
func newObjectCheckCall[Q, R any](code uint16, name string, request func(*codec, *Q), reply func(*codec, *R),
	method func(cluster.ObjectChecker, context.Context, Q) (R, error)) *call[objectServer, Q, R] {
	return newCall(code, name, idempotent, request, reply, func(srv objectServer, ctx context.Context, q Q) (R, error) {
		return ifServed(method)(srv.ObjectServer, ctx, q)
	})
}

// ifServed adapts a method of the interface S to any server. A server that does not implement S
// answers with fault.NotSupported.
func ifServed[S, Q, R any](method func(S, context.Context, Q) (R, error)) func(any, context.Context, Q) (R, error) {
	return func(srv any, ctx context.Context, q Q) (r R, err error) {
		if s, ok := srv.(S); ok {
			return method(s, ctx, q)
		}
		return r, fault.New(fault.NotSupported, "this server takes no part in this check")
	}
}

var checkStatus = newCheckCall(100, "CHECK_STATUS", empty,
	func(c *codec, v *cluster.CheckStatus) {
		c.time(&v.Time)
		u64(c, &v.Requests)
		for _, n := range [...]*int64{&v.Entries, &v.HeldBytes, &v.Objects, &v.Trash} {
			u64(c, n)
		}
	},
	func(srv cluster.Checker, ctx context.Context, _ nothing) (cluster.CheckStatus, error) {
		return srv.CheckStatus(ctx)
	})

// CheckStatus implements cluster.Checker.
func (s NameServer) CheckStatus(ctx context.Context) (cluster.CheckStatus, error) {
	return checkStatus.send(ctx, s.To, nothing{})
}

// CheckStatus implements cluster.Checker.
func (s ObjectChecker) CheckStatus(ctx context.Context) (cluster.CheckStatus, error) {
	return checkStatus.send(ctx, s.To, nothing{})
}

var checkPart = newCheckCall(101, "CHECK_PART",
	func(c *codec, v *cluster.CheckPartRequest) {
		u64(c, &v.Check)
		u8(c, &v.Part)
	},
	func(c *codec, v *cluster.CheckPartReply) {
		u64(c, &v.Entries)
		c.bool(&v.Done)
		list(c, &v.Problems, (*codec).string)
	},
	cluster.Checker.CheckPart)

// CheckPart implements cluster.Checker.
func (s NameServer) CheckPart(ctx context.Context, r cluster.CheckPartRequest) (cluster.CheckPartReply, error) {
	return checkPart.send(ctx, s.To, r)
}

// CheckPart implements cluster.Checker.
func (s ObjectChecker) CheckPart(ctx context.Context, r cluster.CheckPartRequest) (cluster.CheckPartReply, error) {
	return checkPart.send(ctx, s.To, r)
}

var cutLinks = newCheckCall(102, "CUT_LINKS", readCut.request,
	func(c *codec, v *cluster.CutLinkPage) {
		list(c, &v.Links, func(c *codec, v *cluster.NamedLink) {
			referrer(c, &v.LinkHolder)
			u64(c, &v.Server)
			u64(c, &v.Size)
		})
		u64(c, &v.Rows)
		c.bytes(&v.Next)
	},
	cluster.NameChecker.CutLinks)

// CutLinks implements cluster.NameChecker.
func (s NameServer) CutLinks(ctx context.Context, r cluster.ReadCutRequest) (cluster.CutLinkPage, error) {
	return cutLinks.send(ctx, s.To, r)
}

var listNamed = newCheckCall(103, "LIST_NAMED", listLinks.request, listLinks.reply,
	func(srv cluster.NameChecker, ctx context.Context, r linkRange) (cluster.LinkPage, error) {
		return srv.ListNamed(ctx, r.Server, r.After, r.Last)
	})

// ListNamed implements cluster.NameChecker.
func (s NameServer) ListNamed(ctx context.Context, server cluster.ServiceID, after, last cluster.ObjectID) (
	cluster.LinkPage, error) {
	return listNamed.send(ctx, s.To, linkRange{server, after, last})
}

var unnamed = newCheckCall(104, "UNNAMED", linksFields, objectIDs,
	func(srv cluster.NameChecker, ctx context.Context, r linksRequest) ([]cluster.ObjectID, error) {
		return srv.Unnamed(ctx, r.Server, r.Objects)
	})

// Unnamed implements cluster.NameChecker.
func (s NameServer) Unnamed(ctx context.Context, server cluster.ServiceID, ids []cluster.ObjectID) (
	[]cluster.ObjectID, error) {
	return unnamed.send(ctx, s.To, linksRequest{server, ids})
}

// blockCursor encodes or decodes the position of a check among the blocks of an object server.
func blockCursor(c *codec, v *cluster.BlockCursor) {
	id(c, &v.Object)
	u32(c, &v.Block)
}

var checkBlocks = newObjectCheckCall(105, "CHECK_BLOCKS",
	func(c *codec, v *cluster.CheckBlocksRequest) {
		blockCursor(c, &v.From)
		c.bool(&v.Payloads)
		c.time(&v.Skip.From)
		c.time(&v.Skip.To)
		u64(c, &v.OrphanAge)
	},
	func(c *codec, v *cluster.CheckBlocksReply) {
		list(c, &v.Objects, func(c *codec, v *cluster.CheckedObject) {
			id(c, &v.ID)
			c.bool(&v.NeedsName)
		})
		list(c, &v.Damaged, func(c *codec, v *cluster.DamagedObject) {
			c.string(&v.Problem)
			objectIDs(c, &v.IDs)
		})
		blockCursor(c, &v.Next)
		c.bool(&v.Done)
	},
	cluster.ObjectChecker.CheckBlocks)

// CheckBlocks implements cluster.ObjectChecker.
func (s ObjectChecker) CheckBlocks(ctx context.Context, r cluster.CheckBlocksRequest) (
	cluster.CheckBlocksReply, error) {
	return checkBlocks.send(ctx, s.To, r)
}

var objectSizes = newObjectCheckCall(106, "OBJECT_SIZES", objectIDs,
	func(c *codec, v *[]cluster.ObjectSize) {
		list(c, v, func(c *codec, v *cluster.ObjectSize) {
			u64(c, &v.Size)
			c.string(&v.Problem)
		})
	},
	cluster.ObjectChecker.ObjectSizes)

// ObjectSizes implements cluster.ObjectChecker.
func (s ObjectChecker) ObjectSizes(ctx context.Context, ids []cluster.ObjectID) ([]cluster.ObjectSize, error) {
	sizes, err := objectSizes.send(ctx, s.To, ids)
	if err == nil && len(sizes) != len(ids) {
		return nil, fault.New(fault.Unavailable, "malformed reply: %d sizes of %d objects", len(sizes), len(ids))
	}
	return sizes, err
}
