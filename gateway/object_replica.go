package gateway

import (
	"time"

	"ostor/gateway/access"
	"ostor/gateway/replication"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
)

// This file has the receiving side of replication: requests with s3.ReplicaHeader.

// fromReplica is the [origin] of a replica.
type fromReplica struct {
	fromClient
	time time.Time // when the original was written
}

func (r fromReplica) written() time.Time { return r.time }

// mark notes that the version is a replica. Replicas are not replicated again.
func (fromReplica) mark(c *call, e cluster.Entry) ([]cluster.Attribute, []cluster.Note) {
	return cluster.SetAttribute(e.Attrs, cluster.AttrReplica, replication.ReplicaOf(c.header(s3.ReplicaOfHeader))), nil
}

// maxClockSkew is the limit that signatures have too.
const maxClockSkew = 15 * time.Minute

var (
	replicateObject = only("s3:ReplicateObject")
	replicateDelete = only("s3:ReplicateDelete")
	overrideOwner   = only("s3:ObjectOwnerOverrideToBucketOwner")
)

// authorizeReplica reads s3.ReplicaHeader. It returns AccessDenied unless the caller may write
// replicas.
func (c *call) authorizeReplica(t *target) error {
	if c.sig == nil || c.sig.Version == 2 { // which does not sign the header
		return denied("A replica needs signature version 4.")
	}
	a := replicateObject
	if c.op.class == classDelete {
		a = replicateDelete
	}
	if err := c.authorizeTarget(t, a); err != nil {
		return err
	}
	if c.r.Header[s3.ReplicaOwnerHeader] != nil {
		if err := c.authorizeTarget(t, overrideOwner); err != nil {
			return err
		}
	}
	written, err := c.timeOfOriginal(s3.ReplicaHeader, c.g.clock().Add(maxClockSkew))
	if err == nil {
		c.origin = fromReplica{time: written}
	}
	return err
}

// replicationFor returns the action that stands for a in the request of a replica. The policy of a
// destination at Amazon allows only this one. It counts only where no write destroys a version,
// and not for the tags of an original, because tags can open a version or let it expire. MinIO
// asks for both actions.
func (f *conditions) replicationFor(a access.Action) (access.Action, bool) {
	c := f.c
	if c.r.Header[s3.ReplicaHeader] == nil || c.op == nil || c.op.keysInBody ||
		f.bucket.Versioning != cluster.VersioningEnabled || c.isOfMinIO() {
		return access.Action{}, false
	}
	switch a.Name {
	case writeObject.Name, writeTags.Name:
		if !c.op.hasTagsInBody() {
			return replicateObject, true
		}
		e := f.lookup()
		gone := f.versioned && e.Key == "" // the sender must learn that
		return replicateObject, gone || replication.StatusOf(attr(e.Attrs, cluster.AttrReplica)) == replication.Replica
	case deleteKey.Name:
		return replicateDelete, !f.versioned
	}
	return access.Action{}, false
}
