package objserver

import (
	"context"

	"ostor/internal/cluster"
)

// These names are in the API of a release, so other programs may use them. ostor does not.

// Hold is the former name of [Server.Pin].
//
// Deprecated: Use [Server.Pin].
func (s *Server) Hold(ctx context.Context, pin cluster.PinID, id cluster.ObjectID, offset, length int64) (
	[]byte, error) {
	return s.Pin(ctx, pin, id, offset, length)
}

// RenewHold is the former name of [Server.RenewPin].
//
// Deprecated: Use [Server.RenewPin].
func (s *Server) RenewHold(ctx context.Context, pin cluster.PinID) error { return s.RenewPin(ctx, pin) }
