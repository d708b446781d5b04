package sim

import (
	"context"
	"strings"
	"sync/atomic"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
)

// reporter wraps the topology of a gateway. The gateway sends its list of running downloads through
// it, so that their bytes are not freed. reporter counts the lists that were late or lost, because
// only then may a held download break (docs/reference/guarantees.md).
type reporter struct {
	*discovery.Topology
	missed atomic.Int64
}

// KeepDownloads sends a gateway's list of running downloads to a name server. It counts the list as
// missed if the call fails, or takes more than half of garbageDelay.
func (r *reporter) KeepDownloads(ctx context.Context, server cluster.ServiceID, l cluster.DownloadList) error {
	late := time.AfterFunc(garbageDelay/2, func() { r.missed.Add(1) })
	err := r.Topology.KeepDownloads(ctx, server, l)
	// Stop returns false if the timer has fired, and so has counted this list already.
	if late.Stop() && err != nil {
		r.missed.Add(1)
	}
	return err
}

// wasFreed reports whether a gateway's error says that an object was freed during its download.
func wasFreed(cause error) bool {
	return cause != nil && strings.Contains(cause.Error(), "freed while it was read")
}

// collectEagerly makes a name server free garbage regularly, even right after its start and during
// downloads. Left alone, name servers would wait for most of a run, and few deletions would meet a
// fault.
func (p *process) collectEagerly() {
	for p.w.sleep(garbageDelay) && p.pause() == nil {
		_ = p.names.CollectNow(p.ctx) // errors are normal during faults
	}
}
