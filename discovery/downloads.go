package discovery

import (
	"context"
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

var _ cluster.DownloadKeepers = (*Topology)(nil)

// KeeperOf implements cluster.DownloadKeepers. It returns the name server that has the slot of the
// key.
func (t *Topology) KeeperOf(bucket cluster.BucketID, key string) cluster.ServiceID {
	v := &t.view.Load().volume
	slot := v.BucketSlots.SlotOf(bucket, key)
	return v.Names[t.slots[slot].serverIn(v)]
}

// KeepDownloads implements cluster.DownloadKeepers. If the cached descriptor lacks the server,
// KeepDownloads does not read a newer descriptor, because the mount may hang.
func (t *Topology) KeepDownloads(ctx context.Context, server cluster.ServiceID, l cluster.DownloadList) error {
	v := t.view.Load()
	if at, found := slices.BinarySearch(v.volume.Names, server); found {
		if keeper, ok := v.names[at].(cluster.DownloadKeeper); ok {
			return keeper.KeepDownloads(WithoutRetries(ctx), l)
		}
	}
	return fault.New(fault.NotSupported, "name server %s keeps no downloads", server)
}
