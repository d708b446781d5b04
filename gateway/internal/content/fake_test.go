package content

import (
	"context"
	"io"
	"log/slog"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// newStore returns a Store that embeds no objects, so that all bytes go to object servers.
func newStore(t cluster.Topology) *Store {
	return New(Options{Topology: t, Clock: time.Now, Logger: slog.New(slog.DiscardHandler), EmbedBytes: -1})
}

// fakeCluster accepts guards and bytes, and stores nothing. The tests of package gateway and of
// integration/s3 run this package against servers that really store them.
type fakeCluster struct {
	cluster.Topology // methods that the tests do not use panic
	onGuard          func() error
}

func (*fakeCluster) PlaceObject(uint8, uint64) (cluster.ServiceID, error) {
	return cluster.NewServiceID(cluster.TypeObject, 1), nil
}

func (*fakeCluster) ObjectServer(cluster.ServiceID) (cluster.ObjectServer, error) {
	return fakeBytes{}, nil
}

func (c *fakeCluster) names() cluster.Keys { return fakeNames{c: c} }

type fakeNames struct {
	cluster.Keys
	c *fakeCluster
}

func (n fakeNames) Guard(context.Context, cluster.Guard) error {
	if n.c.onGuard != nil {
		return n.c.onGuard()
	}
	return nil
}

func (fakeNames) DropGuard(context.Context, []cluster.Link) error { return nil }

type fakeBytes struct{ cluster.ObjectServer }

// CreateObject discards the body. It returns fault.Truncated unless the body has size bytes.
func (fakeBytes) CreateObject(
	_ context.Context, _ cluster.ObjectID, size int64, body io.Reader,
) (cluster.ObjectInfo, error) {
	n, err := io.Copy(io.Discard, body)
	if err == nil && n != size {
		err = fault.Truncated
	}
	return cluster.ObjectInfo{}, err
}

func (fakeBytes) DeleteObjects(context.Context, []cluster.ObjectID) error { return nil }
