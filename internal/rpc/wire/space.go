package wire

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

var errNoSpacer = fault.New(fault.NotSupported, "this server does not say where its space is")

var nameSpace = newCall(110, "NAME_SPACE", idempotent,
	func(c *codec, v *cluster.NameSpaceRequest) {
		u64(c, &v.GarbageLimit)
		c.bool(&v.CommonFiles)
	},
	func(c *codec, v *cluster.NameSpace) {
		counters(c, &v.Usage)
		filesFields(c, &v.Files)
		list(c, &v.Garbage, link)
		c.bool(&v.MoreGarbage)
	},
	func(srv cluster.NameServer, ctx context.Context, r cluster.NameSpaceRequest) (cluster.NameSpace, error) {
		if s, ok := srv.(cluster.NameSpacer); ok {
			return s.NameSpace(ctx, r)
		}
		return cluster.NameSpace{}, errNoSpacer
	})

// NameSpace implements cluster.NameSpacer.
func (s NameServer) NameSpace(ctx context.Context, r cluster.NameSpaceRequest) (cluster.NameSpace, error) {
	return nameSpace.send(ctx, s.To, r)
}

var countAbandoned = newCall(113, "COUNT_ABANDONED", idempotent, empty,
	func(c *codec, v *cluster.AbandonedUploads) {
		u64(c, &v.Uploads)
		u64(c, &v.Bytes)
		c.bool(&v.More)
	},
	func(srv cluster.NameServer, ctx context.Context, _ nothing) (cluster.AbandonedUploads, error) {
		if s, ok := srv.(cluster.AbandonedCounter); ok {
			return s.CountAbandoned(ctx)
		}
		return cluster.AbandonedUploads{}, errNoSpacer
	})

// CountAbandoned implements cluster.AbandonedCounter.
func (s NameServer) CountAbandoned(ctx context.Context) (cluster.AbandonedUploads, error) {
	return countAbandoned.send(ctx, s.To, nothing{})
}

var objectSpace = newCall(111, "OBJECT_SPACE", idempotent,
	func(c *codec, v *[]cluster.ObjectID) { list(c, v, id) },
	func(c *codec, v *cluster.ObjectSpace) {
		filesFields(c, &v.Files)
		for _, n := range [...]*int64{&v.Live, &v.Shared, &v.Arriving, &v.Trash, &v.Garbage, &v.Spare, &v.Holes} {
			u64(c, n)
		}
		c.bool(&v.MoreGarbage)
	},
	func(srv objectServer, ctx context.Context, garbage []cluster.ObjectID) (cluster.ObjectSpace, error) {
		if s, ok := srv.ObjectServer.(cluster.ObjectSpacer); ok {
			return s.ObjectSpace(ctx, garbage)
		}
		return cluster.ObjectSpace{}, errNoSpacer
	})

// ObjectSpace implements cluster.ObjectSpacer.
func (s ObjectServer) ObjectSpace(ctx context.Context, garbage []cluster.ObjectID) (cluster.ObjectSpace, error) {
	return objectSpace.send(ctx, s.To, garbage)
}

// filesFields encodes or decodes the space that some files take, and the age of that figure.
func filesFields(c *codec, v *cluster.Files) {
	u64(c, &v.Bytes)
	u64(c, &v.Age)
}
