package clustertest

import (
	"context"
	"io"
	"sync"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Links stands for all object servers of a volume in tests of name servers. It records which
// objects exist, but not their bytes. It is safe for concurrent use.
type Links struct {
	mu     sync.Mutex
	there  map[cluster.Link]bool      // the objects that exist
	failed map[cluster.ServiceID]bool // the object servers that are unavailable
	calls  int                        // how often DeleteObjects was called
	before func()                     // runs at the start of each DeleteObjects; may be nil
}

// NewLinks returns object servers without objects.
func NewLinks() *Links {
	return &Links{there: make(map[cluster.Link]bool), failed: make(map[cluster.ServiceID]bool)}
}

// Make adds an object on the object server with this number, and returns its link.
func (ls *Links) Make(server uint64) cluster.Link {
	l := cluster.Link{Server: cluster.NewServiceID(cluster.TypeObject, server), Object: cluster.NewObjectID()}
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.there[l] = true
	return l
}

// Has reports whether an object exists.
func (ls *Links) Has(l cluster.Link) bool {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.there[l]
}

// Len returns the number of objects.
func (ls *Links) Len() int {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return len(ls.there)
}

// Calls returns the number of calls that deleted objects.
func (ls *Links) Calls() int {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	return ls.calls
}

// Fail makes the object server with this number unavailable, or available again if fail is false.
func (ls *Links) Fail(server uint64, fail bool) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.failed[cluster.NewServiceID(cluster.TypeObject, server)] = fail
}

// BeforeDelete makes every later call that deletes objects run fn first.
func (ls *Links) BeforeDelete(fn func()) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	ls.before = fn
}

// ObjectServer implements [cluster.ObjectServers].
func (ls *Links) ObjectServer(id cluster.ServiceID) (cluster.ObjectServer, error) {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	if ls.failed[id] {
		return nil, fault.New(fault.Unavailable, "object server %s is down", id)
	}
	return linkServer{ls, id}, nil
}

// linkServer is one of the object servers of a Links. It can only delete objects.
type linkServer struct {
	ls *Links
	id cluster.ServiceID
}

func (s linkServer) CreateObject(context.Context, cluster.ObjectID, int64, io.Reader) (cluster.ObjectInfo, error) {
	return cluster.ObjectInfo{}, fault.New(fault.NotSupported, "Links stores no bytes")
}

func (s linkServer) CloneObject(context.Context, cluster.ObjectID, cluster.ObjectID, int64, int64) (
	cluster.ObjectInfo, error) {
	return cluster.ObjectInfo{}, fault.New(fault.NotSupported, "Links stores no bytes")
}

func (s linkServer) ReadObject(context.Context, cluster.ObjectID, int64, int64, io.Writer) error {
	return fault.New(fault.NotSupported, "Links stores no bytes")
}

func (s linkServer) StatObject(context.Context, cluster.ObjectID) (cluster.ObjectInfo, error) {
	return cluster.ObjectInfo{}, fault.New(fault.NotSupported, "Links stores no bytes")
}

// DeleteObjects runs the function of BeforeDelete, without the lock, and then forgets the objects.
func (s linkServer) DeleteObjects(_ context.Context, ids []cluster.ObjectID) error {
	s.ls.mu.Lock()
	defer s.ls.mu.Unlock()
	if before := s.ls.before; before != nil {
		s.ls.mu.Unlock()
		before()
		s.ls.mu.Lock()
	}
	s.ls.calls++
	for _, id := range ids {
		delete(s.ls.there, cluster.Link{Server: s.id, Object: id})
	}
	return nil
}

// Clone returns a copy in which all object servers are available.
func (ls *Links) Clone() *Links {
	ls.mu.Lock()
	defer ls.mu.Unlock()
	c := NewLinks()
	for l := range ls.there {
		c.there[l] = true
	}
	return c
}
