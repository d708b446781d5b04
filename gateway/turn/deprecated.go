// Package turn is the former name of the leader election among gateways, which lets one gateway at
// a time do background work of a volume.
//
// Deprecated: It remains for programs that were written against a release. ostor itself uses
// ostor/gateway/internal/leader, which describes the behaviour.
package turn

import (
	"context"
	"time"

	"ostor/gateway/internal/leader"
	"ostor/internal/cluster"
)

// Turn is [leader.Election]. Only one goroutine may use it.
type Turn[S any] leader.Election[S]

// Read is [leader.Election.Read].
func (t *Turn[S]) Read(ctx context.Context) (s S, unchanged time.Duration, found bool, err error) {
	return (*leader.Election[S])(t).Read(ctx)
}

// Write is [leader.Election.Write].
func (t *Turn[S]) Write(ctx context.Context, s *S) error {
	return (*leader.Election[S])(t).Write(ctx, s)
}

// Keep is [leader.Election.Keep].
func (t *Turn[S]) Keep(ctx context.Context, s *S, after time.Duration) error {
	return (*leader.Election[S])(t).Keep(ctx, s, after)
}

// Read is [leader.Read].
func Read[S any](ctx context.Context, t cluster.Topology, record string) (s S, epoch cluster.Epoch, err error) {
	return leader.Read[S](ctx, t, record)
}

// Taken is [leader.IgnoreLost].
func Taken(err error) error { return leader.IgnoreLost(err) }
