package wire

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// download encodes or decodes the version that a gateway is reading.
func download(c *codec, v *cluster.Download) {
	u64(c, &v.Bucket)
	version(c, &v.Version)
}

var keepDownloads = newCall(93, "KEEP_DOWNLOADS", idempotent,
	func(c *codec, v *cluster.DownloadList) {
		u64(c, &v.Gateway)
		u64(c, &v.Life)
		list(c, &v.Downloads, download)
	}, empty,
	func(srv cluster.NameServer, ctx context.Context, l cluster.DownloadList) (nothing, error) {
		if s, ok := srv.(cluster.DownloadKeeper); ok {
			return nothing{}, s.KeepDownloads(ctx, l)
		}
		return nothing{}, fault.New(fault.NotSupported, "this server keeps no downloads")
	})

// KeepDownloads implements cluster.DownloadKeeper.
func (s NameServer) KeepDownloads(ctx context.Context, l cluster.DownloadList) error {
	_, err := keepDownloads.send(ctx, s.To, l)
	return err
}
