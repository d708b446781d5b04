package s3

import (
	"context"
	"io"
	"slices"
	"sync"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// steps is a cluster.Topology that counts the calls of one gateway to name servers and object
// servers. Each call is a step. Tests can delay steps and replace their results.
type steps struct {
	cluster.Topology
	mu sync.Mutex
	n  int

	// before, if set, is a hook that runs ahead of step n, counted from 1. If the hook returns an
	// error, the call fails with that error and never reaches the server.
	before func(n int) error

	// after, if set, is a hook that runs when the server has executed step n. If the hook returns
	// an error, the caller gets that error instead of the result.
	after func(n int) error
}

// killed returns a topology for a gateway that dies just before its nth call to a server. If after
// is set, the gateway dies when the server has executed that call, but before the result arrives.
// All later calls fail without an effect.
func killed(t cluster.Topology, n int, after bool) *steps {
	s := &steps{Topology: t}
	failsBeyond := func(last int) func(int) error {
		return func(step int) error {
			if step > last {
				return fault.New(fault.Unavailable, "this gateway is dead")
			}
			return nil
		}
	}
	// The result of step n never arrives. If the argument "after" is true, that step still reaches
	// the server.
	s.before = failsBeyond(n - 1)
	s.after = failsBeyond(n - 1)
	if after {
		s.before = failsBeyond(n)
	}
	return s
}

// taken returns the number of steps so far.
func (s *steps) taken() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.n
}

// stepped counts one call to a server as a step of s. It runs the hook s.before, the call do, and
// the hook s.after. An error from a hook ends the step, and is returned instead of the result.
func stepped[T any](s *steps, do func() (T, error)) (T, error) {
	s.mu.Lock()
	s.n++
	n := s.n
	s.mu.Unlock()
	var none T
	if s.before != nil {
		if err := s.before(n); err != nil {
			return none, err
		}
	}
	v, err := do()
	if s.after != nil {
		if err := s.after(n); err != nil {
			return none, err
		}
	}
	return v, err
}

// stepOnly is like the function stepped, for a call that returns only an error.
func stepOnly(s *steps, do func() error) error {
	_, err := stepped(s, func() (struct{}, error) { return struct{}{}, do() })
	return err
}

// names wraps a name server that the topology has found, so that its calls count as steps. It
// passes the error of the search on.
func (s *steps) names(ns cluster.NameServer, err error) (cluster.NameServer, error) {
	return &stepNames{ns, s}, err
}

// KeysFor returns the name server of a key, wrapped so that its calls count as steps. stepNames
// needs a whole cluster.NameServer, so keysOnly supplies the other methods.
func (s *steps) KeysFor(b cluster.BucketID, key string) (cluster.Keys, error) {
	k, err := s.Topology.KeysFor(b, key)
	return &stepNames{keysOnly{Keys: k}, s}, err
}

// keysOnly turns a cluster.Keys into a cluster.NameServer. Only the methods of Keys may be called.
type keysOnly struct {
	cluster.Keys
	others
}

// others supplies the methods of a name server that keysOnly does not get from Keys. They come from
// an interface that stays nil. They are embedded one level deeper than the methods of Keys, so the
// methods of Keys take precedence.
type others struct{ cluster.NameServer }

// Shares returns the name servers that have keys of the bucket b, wrapped so that their calls count
// as steps.
func (s *steps) Shares(b cluster.BucketID) ([]cluster.Share, error) {
	all, err := s.Topology.Shares(b)
	out := slices.Clone(all)
	for i := range out {
		out[i].NameServer = &stepNames{all[i].NameServer, s}
	}
	return out, err
}

func (s *steps) NameServerOfBucket(name string) (cluster.NameServer, error) {
	return s.names(s.Topology.NameServerOfBucket(name))
}

func (s *steps) NameServerOfRecord(name string) (cluster.NameServer, error) {
	return s.names(s.Topology.NameServerOfRecord(name))
}

func (s *steps) EachNameServer(f func(cluster.NameServer) error) error {
	return s.Topology.EachNameServer(func(ns cluster.NameServer) error { return f(&stepNames{ns, s}) })
}

// RecordServers returns the name servers that keep records, wrapped so that their calls count as
// steps.
func (s *steps) RecordServers() ([]cluster.NameServer, error) {
	all, err := s.Topology.RecordServers()
	out := make([]cluster.NameServer, len(all))
	for i := range all {
		out[i] = &stepNames{all[i], s}
	}
	return out, err
}

func (s *steps) ObjectServer(id cluster.ServiceID) (cluster.ObjectServer, error) {
	o, err := s.Topology.ObjectServer(id)
	return &stepObjects{o, s}, err
}

// stepNames wraps a name server, so that its calls count as steps of s. It covers only the methods
// that matter to the tests.
type stepNames struct {
	cluster.NameServer
	s *steps
}

func (n *stepNames) CreateBucket(ctx context.Context, b cluster.Bucket) (cluster.Bucket, error) {
	return stepped(n.s, func() (cluster.Bucket, error) { return n.NameServer.CreateBucket(ctx, b) })
}

func (n *stepNames) GetBucket(ctx context.Context, name string) (cluster.Bucket, error) {
	return stepped(n.s, func() (cluster.Bucket, error) { return n.NameServer.GetBucket(ctx, name) })
}

func (n *stepNames) UpdateBucket(ctx context.Context, b cluster.Bucket) (cluster.Bucket, error) {
	return stepped(n.s, func() (cluster.Bucket, error) { return n.NameServer.UpdateBucket(ctx, b) })
}

func (n *stepNames) DeleteBucket(ctx context.Context, name string, id cluster.BucketID, epoch cluster.Epoch) error {
	return stepOnly(n.s, func() error { return n.NameServer.DeleteBucket(ctx, name, id, epoch) })
}

func (n *stepNames) HoldBucket(ctx context.Context, id cluster.BucketID, epoch cluster.Epoch) error {
	return stepOnly(n.s, func() error { return n.NameServer.HoldBucket(ctx, id, epoch) })
}

func (n *stepNames) SealBucket(ctx context.Context, id cluster.BucketID, epoch cluster.Epoch, force bool) error {
	return stepOnly(n.s, func() error { return n.NameServer.SealBucket(ctx, id, epoch, force) })
}

func (n *stepNames) UnsealBucket(ctx context.Context, id cluster.BucketID, epoch cluster.Epoch) error {
	return stepOnly(n.s, func() error { return n.NameServer.UnsealBucket(ctx, id, epoch) })
}

func (n *stepNames) Guard(ctx context.Context, g cluster.Guard) error {
	return stepOnly(n.s, func() error { return n.NameServer.Guard(ctx, g) })
}

func (n *stepNames) DropGuard(ctx context.Context, links []cluster.Link) error {
	return stepOnly(n.s, func() error { return n.NameServer.DropGuard(ctx, links) })
}

func (n *stepNames) CreateEntry(ctx context.Context, r cluster.CreateEntryRequest) (cluster.Entry, error) {
	return stepped(n.s, func() (cluster.Entry, error) { return n.NameServer.CreateEntry(ctx, r) })
}

func (n *stepNames) Lookup(ctx context.Context, r cluster.LookupRequest) (cluster.Entry, error) {
	return stepped(n.s, func() (cluster.Entry, error) { return n.NameServer.Lookup(ctx, r) })
}

func (n *stepNames) UpdateEntry(ctx context.Context, r cluster.UpdateEntryRequest) (cluster.Entry, error) {
	return stepped(n.s, func() (cluster.Entry, error) { return n.NameServer.UpdateEntry(ctx, r) })
}

func (n *stepNames) DeleteEntry(ctx context.Context, r cluster.DeleteEntryRequest) (cluster.Deleted, error) {
	return stepped(n.s, func() (cluster.Deleted, error) { return n.NameServer.DeleteEntry(ctx, r) })
}

func (n *stepNames) CreateUpload(ctx context.Context, b cluster.BucketID, u cluster.Upload) error {
	return stepOnly(n.s, func() error { return n.NameServer.CreateUpload(ctx, b, u) })
}

func (n *stepNames) GetUpload(ctx context.Context, b cluster.BucketID, key string, id cluster.UploadID) (cluster.Upload,
	error) {
	return stepped(n.s, func() (cluster.Upload, error) { return n.NameServer.GetUpload(ctx, b, key, id) })
}

func (n *stepNames) PutPart(ctx context.Context, b cluster.BucketID, key string, id cluster.UploadID,
	p cluster.Part) error {
	return stepOnly(n.s, func() error { return n.NameServer.PutPart(ctx, b, key, id, p) })
}

func (n *stepNames) CompleteUpload(ctx context.Context, r cluster.CompleteUploadRequest) (cluster.Entry, error) {
	return stepped(n.s, func() (cluster.Entry, error) { return n.NameServer.CompleteUpload(ctx, r) })
}

func (n *stepNames) AbortUpload(ctx context.Context, b cluster.BucketID, key string, id cluster.UploadID) error {
	return stepOnly(n.s, func() error { return n.NameServer.AbortUpload(ctx, b, key, id) })
}

func (n *stepNames) GetRecord(ctx context.Context, name string) (cluster.Record, error) {
	return stepped(n.s, func() (cluster.Record, error) { return n.NameServer.GetRecord(ctx, name) })
}

func (n *stepNames) ApplyRecords(ctx context.Context, changes []cluster.RecordChange) error {
	return stepOnly(n.s, func() error { return n.NameServer.ApplyRecords(ctx, changes) })
}

// stepObjects wraps an object server, so that its calls count as steps of s. It covers only the
// methods that matter to the tests.
type stepObjects struct {
	cluster.ObjectServer
	s *steps
}

func (o *stepObjects) CreateObject(ctx context.Context, id cluster.ObjectID, size int64,
	body io.Reader) (cluster.ObjectInfo, error) {
	return stepped(o.s, func() (cluster.ObjectInfo, error) { return o.ObjectServer.CreateObject(ctx, id, size, body) })
}

func (o *stepObjects) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	return stepOnly(o.s, func() error { return o.ObjectServer.ReadObject(ctx, id, offset, length, w) })
}
