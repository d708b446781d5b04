package content

import (
	"context"
	"io"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"ostor/gateway/internal/downloads"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// slowSource is a cluster with one object of many parts. Each part takes a moment to read or clone.
type slowSource struct {
	*fakeCluster
	parts  []cluster.Part
	listed atomic.Bool // whether the gateway's latest report to the name server lists a download
}

// partTime is how long the read of one part takes. A download that is this short is not reported to
// the name server.
const partTime = 100 * time.Millisecond

func (s *slowSource) KeeperOf(cluster.BucketID, string) cluster.ServiceID { return 1 }

func (s *slowSource) KeepDownloads(_ context.Context, _ cluster.ServiceID, l cluster.DownloadList) error {
	s.listed.Store(len(l.Downloads) > 0)
	return nil
}

func (s *slowSource) KeysFor(cluster.BucketID, string) (cluster.Keys, error) {
	return slowSourceNames{Keys: s.names(), parts: s.parts}, nil
}

func (s *slowSource) ObjectServer(cluster.ServiceID) (cluster.ObjectServer, error) {
	return slowSourceBytes{}, nil
}

type slowSourceNames struct {
	cluster.Keys
	parts []cluster.Part
}

// Parts returns all parts from the one that contains offset. All parts have the same size.
func (n slowSourceNames) Parts(_ context.Context, _ cluster.BucketID, _ string, _ cluster.ObjectID, offset int64,
	_ int) ([]cluster.Part, error) {
	return n.parts[offset/n.parts[0].Size:], nil
}

type slowSourceBytes struct{ fakeBytes }

func (slowSourceBytes) ReadObject(_ context.Context, _ cluster.ObjectID, _, length int64, w io.Writer) error {
	time.Sleep(partTime)
	_, err := w.Write(make([]byte, length))
	return err
}

func (slowSourceBytes) CloneObject(context.Context, cluster.ObjectID, cluster.ObjectID, int64, int64) (
	cluster.ObjectInfo, error) {
	time.Sleep(20 * partTime)
	return cluster.ObjectInfo{}, nil
}

type noProgress struct{}

func (noProgress) Begin()        {}
func (noProgress) Add(int, bool) {}
func (noProgress) End()          {}

// TestCopiesAreReportedAsDownloads checks that the name server knows of a long copy, so that it
// keeps the source if somebody deletes it meanwhile.
func TestCopiesAreReportedAsDownloads(t *testing.T) {
	t.Parallel()
	const partCount, partBytes = 20, 128 << 10
	copyParts := func(ctx context.Context, s *Store, c Copy) (Copied, error) { return s.CopyParts(ctx, c) }
	copyFirstPart := func(ctx context.Context, s *Store, c Copy) (Copied, error) {
		return s.Copy(ctx, c, s3.Range{Length: partBytes}, DefaultChecksum)
	}
	for name, test := range map[string]struct {
		class uint8 // a copy into another storage class cannot be a clone
		copy  func(context.Context, *Store, Copy) (Copied, error)
	}{
		"parts are read one by one": {1, copyParts},
		"parts are cloned":          {0, copyParts},
		"a range is cloned":         {0, copyFirstPart},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				source := &slowSource{fakeCluster: new(fakeCluster)}
				for i := range int32(partCount) {
					source.parts = append(source.parts, cluster.Part{Number: i + 1, Offset: int64(i) * partBytes,
						Size: partBytes, Content: cluster.Link{Server: cluster.NewServiceID(cluster.TypeObject, 1),
							Object: cluster.NewObjectID()}})
				}
				table := downloads.New(source, time.Minute)
				defer table.Close(t.Context())
				store := New(Options{Topology: source, Clock: time.Now, Logger: slog.New(slog.DiscardHandler),
					EmbedBytes: -1, Downloads: table})
				e := &cluster.Entry{Key: "k", Size: partCount * partBytes, PartCount: partCount}
				c := Copy{From: Source{Bucket: 1, Entry: e}, To: Target{Names: source.names(), Class: test.class},
					Progress: noProgress{}}

				// Each copy takes 20*partTime. Check after three quarters of it that it was
				// reported.
				var listedMeanwhile atomic.Bool
				time.AfterFunc(15*partTime, func() { listedMeanwhile.Store(source.listed.Load()) })
				if _, err := test.copy(t.Context(), store, c); err != nil {
					t.Fatal(err)
				}
				if !listedMeanwhile.Load() {
					t.Error("the name server does not know of the copy")
				}
				time.Sleep(time.Second)
				if source.listed.Load() {
					t.Error("the copy is still listed after its end")
				}
			})
		})
	}
}
