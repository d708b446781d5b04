package sim

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
)

// reporter is the topology of a gateway. It counts the lists of downloads that did not arrive in
// time, because only these may let a held download break (docs/reference/guarantees.md).
type reporter struct {
	*discovery.Topology
	missed atomic.Int64
}

func (r *reporter) KeepDownloads(ctx context.Context, server cluster.ServiceID, l cluster.DownloadList) error {
	late := time.AfterFunc(garbageDelay/2, func() { r.missed.Add(1) })
	err := r.Topology.KeepDownloads(ctx, server, l)
	if late.Stop() && err != nil {
		r.missed.Add(1)
	}
	return err
}

// wasFreed reports whether a gateway's error is about the bytes of a replaced object.
func wasFreed(cause error) bool {
	return cause != nil && strings.Contains(cause.Error(), "freed while it was read")
}

// collectEagerly frees garbage also right after a start, and under running downloads. Name servers
// would wait for most of a run, and few deletions would meet a fault.
func (p *process) collectEagerly() {
	for p.w.sleep(garbageDelay) && p.pause() == nil {
		_ = p.names.CollectNow(p.ctx) // servers fail all the time
	}
}
