package wire

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// This file has the calls with which object servers and administrators ask a name server about
// links. It also registers the operations that other packages answer.

// linksRequest names objects of one object server.
type linksRequest struct {
	Server  cluster.ServiceID
	Objects []cluster.ObjectID
}

// linksFields encodes or decodes a linksRequest.
func linksFields(c *codec, v *linksRequest) {
	u64(c, &v.Server)
	objectIDs(c, &v.Objects)
}

// objectIDs encodes or decodes a list of object ids.
func objectIDs(c *codec, v *[]cluster.ObjectID) { list(c, v, id) }

var unknownLinks = newCall(31, "UNKNOWN_LINKS", idempotent, linksFields, objectIDs,
	func(srv cluster.NameServer, ctx context.Context, r linksRequest) ([]cluster.ObjectID, error) {
		return srv.UnknownLinks(ctx, r.Server, r.Objects)
	})

// UnknownLinks implements cluster.NameServer.
func (s NameServer) UnknownLinks(ctx context.Context, server cluster.ServiceID, ids []cluster.ObjectID) (
	[]cluster.ObjectID, error) {
	return unknownLinks.send(ctx, s.To, linksRequest{server, ids})
}

// linkRange names the objects of an object server from After, exclusive, to Last.
type linkRange struct {
	Server      cluster.ServiceID
	After, Last cluster.ObjectID
}

var listLinks = newCall(44, "LIST_LINKS", idempotent,
	func(c *codec, v *linkRange) {
		u64(c, &v.Server)
		id(c, &v.After)
		id(c, &v.Last)
	},
	func(c *codec, v *cluster.LinkPage) {
		u64(c, &v.Index)
		objectIDs(c, &v.Objects)
	},
	func(srv cluster.NameServer, ctx context.Context, r linkRange) (cluster.LinkPage, error) {
		return srv.ListLinks(ctx, r.Server, r.After, r.Last)
	})

// ListLinks implements cluster.NameServer.
func (s NameServer) ListLinks(ctx context.Context, server cluster.ServiceID, after, last cluster.ObjectID) (
	cluster.LinkPage, error) {
	return listLinks.send(ctx, s.To, linkRange{server, after, last})
}

// referrer encodes or decodes the version or part whose link names an object.
func referrer(c *codec, v *cluster.Referrer) {
	id(c, &v.Object)
	u64(c, &v.Bucket)
	c.string(&v.Key)
	version(c, &v.Version)
	u32(c, &v.Part)
}

var findLinks = newCall(32, "FIND_LINKS", idempotent, linksFields,
	func(c *codec, v *[]cluster.Referrer) { list(c, v, referrer) },
	func(srv cluster.NameServer, ctx context.Context, r linksRequest) ([]cluster.Referrer, error) {
		return srv.FindLinks(ctx, r.Server, r.Objects)
	})

// FindLinks implements cluster.NameServer.
func (s NameServer) FindLinks(ctx context.Context, server cluster.ServiceID, ids []cluster.ObjectID) (
	[]cluster.Referrer, error) {
	return findLinks.send(ctx, s.To, linksRequest{server, ids})
}

type refuseRequest struct {
	Server cluster.ServiceID
	Epoch  cluster.Epoch
	Order  cluster.GuardOrder
}

// REFUSE_GUARDS is not declared idempotent, so that its fault.Stale reaches the caller as an
// answer, and causes no retry.
var refuseGuards = newCall(55, "REFUSE_GUARDS", atMostOnce,
	func(c *codec, v *refuseRequest) {
		u64(c, &v.Server)
		u64(c, &v.Epoch)
		u8(c, &v.Order)
	},
	u8[cluster.ServerUse],
	func(srv cluster.NameServer, ctx context.Context, r refuseRequest) (cluster.ServerUse, error) {
		return srv.RefuseGuards(ctx, r.Server, r.Epoch, r.Order)
	})

// RefuseGuards implements cluster.NameServer.
func (s NameServer) RefuseGuards(ctx context.Context, server cluster.ServiceID, epoch cluster.Epoch,
	order cluster.GuardOrder) (cluster.ServerUse, error) {
	return refuseGuards.send(ctx, s.To, refuseRequest{server, epoch, order})
}

// nameConfirmer is a name server that an administrator can tell, after a restore, that no more of
// its lost names will come back.
type nameConfirmer interface {
	ConfirmNames(ctx context.Context) error
}

var confirmNames = newCall(38, "CONFIRM_NAMES", atMostOnce, empty, empty,
	noReply(func(srv cluster.NameServer, ctx context.Context, _ nothing) error {
		if s, ok := srv.(nameConfirmer); ok {
			return s.ConfirmNames(ctx)
		}
		return fault.New(fault.NotSupported, "the names of this server cannot be confirmed")
	}))

// ConfirmNames tells the name server that no more of its lost names will be restored. An
// administrator does so after a restore. See nameserver.Server.
func (s NameServer) ConfirmNames(ctx context.Context) error {
	return confirmNames.do(ctx, s.To, nothing{})
}

// OpBackup is the operation that streams a backup of a name server. Package namerpc answers it.
const OpBackup = 33

func init() { register(OpBackup, operation{name: "BACKUP"}) }

// OpCheck is the operation that lets a name server or an object server verify its own files.
// Package rpc answers it.
const OpCheck = 60

func init() { register(OpCheck, operation{name: "CHECK"}) }

// OpMetrics is the operation that returns metrics of a process. Package daemon answers it.
const OpMetrics = 72

func init() { register(OpMetrics, operation{name: "METRICS"}) }

// OpRequests is the operation that returns the requests of a host's gateways. Package fanout
// answers it.
const OpRequests = 94

func init() { register(OpRequests, operation{name: "REQUESTS"}) }

// OpMount is the operation that asks a server whether its mount works. Package daemon answers it.
const OpMount = 90

func init() { register(OpMount, operation{name: "MOUNT"}) }
