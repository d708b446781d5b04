package wire

import (
	"context"

	"ostor/internal/cluster"
)

// This file has the calls about a name server's list of changes. It also encodes notes, with which
// a request asks the server to add its change to that list.

// notes encodes the notes of a request, which ask the name server to record the change for a queue.
// The list must not be empty: a request without notes clears a bit in an earlier field, and leaves
// the list out.
func notes(c *codec, v *[]cluster.Note) {
	list(c, v, func(c *codec, v *cluster.Note) {
		u8(c, &v.Queue)
		c.string(&v.Bucket)
		c.bytes(&v.Text)
	})
	if len(*v) == 0 {
		c.fail("a list without notes")
	}
}

// change encodes or decodes a cluster.Change.
func change(c *codec, v *cluster.Change) {
	version(c, &v.ID)
	u8(c, &v.Kind)
	u64(c, &v.Bucket)
	c.string(&v.BucketName)
	c.string(&v.Key)
	c.time(&v.Time)
	c.bytes(&v.Note)
	version(c, &v.Version)
	c.bool(&v.Null)
	u64(c, &v.Size)
	c.string(&v.ETag)
	u8(c, &v.StorageClass)
}

var takeChanges = newCall(63, "TAKE_CHANGES", idempotent,
	func(c *codec, v *cluster.TakeChangesRequest) {
		u8(c, &v.Queue)
		u64(c, &v.Bucket)
		c.string(&v.Key)
	},
	func(c *codec, v *[]cluster.Change) { list(c, v, change) },
	cluster.NameServer.TakeChanges)

// TakeChanges implements cluster.NameServer.
func (s NameServer) TakeChanges(ctx context.Context, r cluster.TakeChangesRequest) ([]cluster.Change, error) {
	return takeChanges.send(ctx, s.To, r)
}

var finishChanges = newCall(64, "FINISH_CHANGES", idempotent,
	func(c *codec, v *cluster.FinishChangesRequest) {
		u8(c, &v.Queue)
		u64(c, &v.Bucket)
		c.string(&v.Key)
		list(c, &v.Changes, func(c *codec, v *cluster.FinishedChange) {
			version(c, &v.ID)
			c.bytes(&v.Note)
		})
	},
	(*codec).bool, cluster.NameServer.FinishChanges)

// FinishChanges implements cluster.NameServer.
func (s NameServer) FinishChanges(ctx context.Context, r cluster.FinishChangesRequest) (bool, error) {
	return finishChanges.send(ctx, s.To, r)
}
