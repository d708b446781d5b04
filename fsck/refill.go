package fsck

import (
	"context"
	"errors"
	"io"
	"time"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/ops/relocate"
	"ostor/objserver"
)

// refillMissing fetches from the backups the objects that a name refers to, and that their object
// server does not have at all.
func (r *run) refillMissing(ctx context.Context) error {
	// r.unopened says that some service could not be opened.
	if !r.o.Repair || r.o.Backups == nil || r.o.RepairLog == nil || r.unopened {
		return nil
	}
	r.begin("fetch lost objects from the backups")
	since := time.Now()
	var buckets map[cluster.BucketID]string
	return r.eachLost(ctx, func(lost []nameOf) error {
		if buckets == nil {
			buckets = bucketNames(ctx, r.bucketListers)
		}
		for _, n := range lost {
			if r.objects[n.link.Server] == nil {
				continue
			}
			// The backup is searched by the object's id, size and name, because its checksum is
			// lost too. Anywhere extends the search to older snapshots and other names. Since is
			// when the loss was found: no later backup can have the object.
			name := objserver.NameOf(ctx, r.names[n.server], n.Referrer)
			name.BucketName = buckets[n.Bucket]
			r.refill(ctx, n, cluster.Sought{ID: n.Object, ObjectInfo: cluster.ObjectInfo{Size: n.size}, NoSum: true,
				Names: []cluster.ObjectName{name}, Anywhere: true, Written: n.Object.Made(), Since: since})
		}
		return ctx.Err()
	})
}

// refill creates one lost object again from a backup, and records the outcome in the repair log.
// The store has lost the object's checksum too. But the backup has verified the bytes against that
// checksum when it saved them, and has kept checksums with which they are verified now.
func (r *run) refill(ctx context.Context, n nameOf, sought cluster.Sought) {
	// The repair log gets the outcome when refill returns. No single file is damaged, so the repair
	// names the server's directory instead.
	l := n.link
	dir := discovery.ServiceDir(l.Server)
	repair := &objserver.Repair{Files: []string{dir}, Names: sought.Names, Damage: objserver.Damage{Object: l.Object,
		File: dir, Err: fault.New(fault.NotFound, "its bytes are lost: no object %s on %s", l.Object, l.Server)}}
	log := r.repairOptions(l.Server).Log
	all := []*objserver.Repair{repair}
	defer log.End(ctx, all)
	saved, err := r.o.Backups.Find(ctx, sought)
	repair.Failure = err
	if err != nil {
		return
	}
	source, _ := cluster.VerifiedOf(saved)
	if source == nil {
		repair.Failure = fault.New(fault.NotFound, "a backup of 0.3.0 has it without checksums: use ostor restore")
		return
	}
	repair.Bytes = sought.Size
	log.Begin(ctx, all)
	repair.Failure = r.recreate(ctx, n, source)
}

// recreate stores the saved bytes under the object's old id, so that no name has to change. That id
// may still be taken: the object was deleted before its name was restored, and clones keep some of
// its blocks. Then recreate stores the bytes under a new id, and links the name to that.
func (r *run) recreate(ctx context.Context, n nameOf, saved cluster.VerifiedObject) error {
	create := func(id cluster.ObjectID) error {
		body := &savedReader{ctx: ctx, saved: saved, size: n.size}
		_, err := r.objects[n.link.Server].CreateObject(ctx, id, n.size, body)
		return err
	}
	if err := create(n.Object); !errors.Is(err, fault.Exists) {
		return err
	}
	successor := cluster.Link{Server: n.link.Server, Object: relocate.Successor(n.Object)}
	if err := create(successor.Object); err != nil {
		return err
	}
	q := cluster.ReplaceLinkRequest{Bucket: n.Bucket, Key: n.Key, Old: n.link, New: successor}
	if n.Part == 0 { // a version without parts
		q.Version = n.Version
	}
	return relocate.Attach(ctx, r.names[n.server], q)
}

// savedReader reads an object from a backup, from its beginning. It implements io.Reader.
type savedReader struct {
	ctx      context.Context
	saved    cluster.VerifiedObject
	at, size int64
}

func (s *savedReader) Read(p []byte) (int, error) {
	if s.at == s.size {
		return 0, io.EOF
	}
	data, err := s.saved.Load(s.ctx, s.at, int(min(int64(len(p)), s.size-s.at)))
	s.at += int64(data.Len())
	return copy(p, data.Data()), err
}
