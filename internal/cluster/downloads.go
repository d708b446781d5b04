package cluster

import (
	"context"
	"time"
)

// DownloadKeeper is a name server that keeps the bytes of running downloads, even if their versions
// are replaced or deleted meanwhile (docs/design/objects.md).
type DownloadKeeper interface {
	// KeepDownloads replaces the list that a gateway has sent before. The server has the lists only
	// in memory, so the gateway must repeat its list every few seconds.
	KeepDownloads(ctx context.Context, l DownloadList) error
}

// DownloadList has the downloads of one gateway from one name server.
type DownloadList struct {
	Gateway   uint64        // a random number that identifies the gateway's process
	Life      time.Duration // how long the list is valid unless it is replaced; at most MaxDownloadLife
	Downloads []Download    // at most MaxDownloads
}

// Download is a version that a gateway reads.
type Download struct {
	Bucket  BucketID
	Version VersionID
}

// Limits of a [DownloadList].
const (
	MaxDownloads    = 16 << 10
	MaxDownloadLife = time.Hour
)

// DownloadKeepers is a [Topology] that finds the [DownloadKeeper] of a key.
type DownloadKeepers interface {
	// KeeperOf returns the name server that has a key at present.
	KeeperOf(bucket BucketID, key string) ServiceID
	// KeepDownloads sends a list to a name server. It tries only once.
	KeepDownloads(ctx context.Context, server ServiceID, l DownloadList) error
}
