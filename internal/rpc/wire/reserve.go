package wire

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

type reserveRequest struct {
	Bucket cluster.BucketID
	Key    string
}

var reserveVersion = newCall(120, "RESERVE_VERSION", idempotent,
	func(c *codec, v *reserveRequest) {
		u64(c, &v.Bucket)
		c.string(&v.Key)
	},
	version, func(srv cluster.NameServer, ctx context.Context, r reserveRequest) (cluster.VersionID, error) {
		return srv.ReserveVersion(ctx, r.Bucket, r.Key)
	})

// ReserveVersion implements cluster.NameServer.
func (s NameServer) ReserveVersion(ctx context.Context, bucket cluster.BucketID, key string) (
	cluster.VersionID, error) {
	return reserveVersion.send(ctx, s.To, reserveRequest{bucket, key})
}

// sendReserved sends a request that creates a version. reserved points to the request's field
// Reserved, which has a version id from ReserveVersion or zero. If the server refuses a request
// with such an id as invalid, sendReserved sends it again without the id.
//
// This is for upgrades: a host with 0.5.0 may have taken the name server over since the
// reservation. That server refuses the field, and changes nothing.
func sendReserved[Q any](ctx context.Context, to Caller, c *call[cluster.NameServer, Q, cluster.Entry], request *Q,
	reserved *cluster.VersionID) (cluster.Entry, error) {
	e, err := c.send(ctx, to, *request)
	if reserved.IsZero() || fault.KindOf(err) != fault.Invalid {
		return e, err
	}
	*reserved = cluster.VersionID{} // "reserved" points into *request, so this clears the field
	return c.send(ctx, to, *request)
}
