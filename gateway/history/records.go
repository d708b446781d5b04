package history

import (
	"context"
	"fmt"

	"ostor/gateway/internal/census"
	"ostor/gateway/internal/leader"
	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

const (
	directory    = "/history/"
	stateName    = census.RecordName
	usersDir     = directory + "user/"
	bucketsDir   = directory + "bucket/"
	directories  = 64 // the number of subdirectories, which spread the series over the name servers
	volumeSeries = subject(directory + "total/volume")
	spaceSeries  = subject(directory + "total/storage")
)

// subject is the name of the record that stores a series.
type subject string

func userSeries(id cluster.UserID) subject {
	return subject(usersDir + shard(id.String()) + id.String())
}
func bucketSeries(name string) subject { return subject(bucketsDir + shard(name) + name) }

// shard returns the subdirectory for the series of a bucket or user, such as "3f/".
func shard(name string) string {
	return fmt.Sprintf("%02x/", checksum.CRC32C([]byte(name))%directories)
}

// state is the record of the last pass.
type state struct {
	Hour    int64  `json:"hour"`    // the hour of the current or last pass, counted from 1970 UTC
	Done    bool   `json:"done"`    // the pass has ended
	Counted int64  `json:"counted"` // the last hour whose traffic is recorded
	Day     int64  `json:"day"`     // the day of the last pass over all buckets, counted from 1970 UTC
	Buckets int64  `json:"buckets"` // how many buckets the last full pass has found
	Gateway string `json:"gateway"` // the name of the gateway that makes the pass; only for display
	census.Record
}

// Reader reads histories.
type Reader struct{ Topology cluster.Topology }

// User returns the history of what the buckets of a user use, and of their traffic. Traffic without
// a bucket belongs to the user who sent the request.
func (r Reader) User(ctx context.Context, id cluster.UserID) (Series, error) {
	s, _, err := r.series(ctx, userSeries(id))
	return s, err
}

// Bucket returns the history of a bucket. It is empty when the history belongs to a deleted bucket
// with the same name.
func (r Reader) Bucket(ctx context.Context, b *cluster.Bucket) (Series, error) {
	s, _, err := r.series(ctx, bucketSeries(b.Name))
	if s.Bucket != b.ID {
		s = Series{}
	}
	return s, err
}

// Volume returns the history of all buckets together.
func (r Reader) Volume(ctx context.Context) (Series, error) {
	s, _, err := r.series(ctx, volumeSeries)
	return s, err
}

// Storage returns the history of the file system. In its points, Bytes is the used space, and
// Objects is the total size in bytes.
func (r Reader) Storage(ctx context.Context) (Series, error) {
	s, _, err := r.series(ctx, spaceSeries)
	return s, err
}

// LastHour returns the last hour that was recorded, counted from 1970 UTC.
func (r Reader) LastHour(ctx context.Context) (int64, error) {
	s, _, err := leader.Read[state](ctx, r.Topology, stateName)
	return s.Counted, err
}

// series returns a series and the epoch of its record. Both are empty when there is none.
func (r Reader) series(ctx context.Context, of subject) (s Series, epoch cluster.Epoch, err error) {
	record, err := r.get(ctx, string(of))
	if err != nil || record.Epoch == 0 {
		return s, 0, err
	}
	s, err = decode(record.Value)
	return s, record.Epoch, err // a damaged record has an epoch too, so it can be replaced
}

// get returns a record, or an empty one when it does not exist.
func (r Reader) get(ctx context.Context, name string) (cluster.Record, error) {
	ns, err := r.Topology.NameServerOfRecord(name)
	if err != nil {
		return cluster.Record{}, err
	}
	record, err := ns.GetRecord(ctx, name)
	if fault.KindOf(err) == fault.NotFound {
		return cluster.Record{}, nil
	}
	return record, err
}
