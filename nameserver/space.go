package nameserver

import (
	"context"
	"errors"
	"slices"

	"golang.org/x/sync/errgroup"

	"ostor/discovery"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/space/du"
	"ostor/internal/space/tally"
	"ostor/nameserver/internal/table"
)

var _ cluster.NameSpacer = (*Server)(nil)

// space is the part of a Server that measures the used space.
type space struct {
	usage tally.Tally[cluster.ClassUsage] // the total usage of all slots that the server serves

	// own measures the server's directory. common measures the files that belong to no server.
	own, common du.Meter
}

func (s *Server) initSpace() {
	s.space = space{
		usage: tally.Tally[cluster.ClassUsage]{Store: s.store, View: s.view, Count: s.sumUsage,
			Add: func(a, b cluster.ClassUsage) cluster.ClassUsage {
				a.Add(&b)
				return a
			}},
		own:    du.Meter{FS: s.opts.FS, Dir: s.opts.Dir, Life: s.run},
		common: du.Meter{FS: s.opts.FS, Life: s.run, Except: s.serverDirs},
	}
}

// serverDirs returns the directories that the servers of the store measure themselves.
func (s *Server) serverDirs() (map[string]bool, error) {
	names, objects, err := discovery.Servers(s.opts.FS)
	dirs := map[string]bool{}
	for _, id := range slices.Concat(names, objects) {
		dirs[discovery.ServiceDir(id)] = true
	}
	return dirs, err
}

// NameSpace implements [cluster.NameSpacer].
func (s *Server) NameSpace(ctx context.Context, r cluster.NameSpaceRequest) (cluster.NameSpace, error) {
	// While a move is being completed, it is not known which server counts the moving slots.
	if st := s.slots.state.Load(); st != nil && st.out.phase == moveClosed {
		return cluster.NameSpace{}, fault.New(fault.Busy, "slots are moving to another name server: try again later")
	}
	ctx, cancel := context.WithTimeout(ctx, cluster.SpaceWait)
	defer cancel()

	// Read the garbage queue, the usage counters and the sizes of the files in parallel.
	var (
		usage       cluster.ClassUsage
		own, common du.Reading
		work        errgroup.Group
	)
	garbage := garbageList{s: s, left: min(r.GarbageLimit, cluster.MaxSpaceGarbage)}
	work.Go(func() error { return s.view(func(snap *store.Snapshot) error { return garbage.read(ctx, snap) }) })
	work.Go(func() (err error) {
		usage, err = s.totalUsage(ctx)
		return err
	})
	work.Go(func() (err error) {
		own, err = s.space.own.Read(ctx)
		return err
	})
	if r.CommonFiles {
		work.Go(func() (err error) {
			common, err = s.space.common.Read(ctx)
			return err
		})
	}
	err := work.Wait()
	return cluster.NameSpace{Usage: usage, Garbage: garbage.links, MoreGarbage: garbage.more,
		Files: cluster.Files{Bytes: own.Bytes + common.Bytes, Age: max(own.Age, common.Age)}}, err
}

// garbageList collects the links of the objects that the collector will delete. It has links and
// not sizes, because the garbage queue does not know the sizes.
type garbageList struct {
	s     *Server
	left  int // how many more entries and links may be read
	links []cluster.Link
	more  bool // the list is incomplete
}

// errEnough ends a scan at its limit.
var errEnough = errors.New("enough entries were read")

// read fills the list from the garbage queue. It stops early, and sets more, at the limit or when
// ctx ends.
func (l *garbageList) read(ctx context.Context, r reader) error {
	err := scan(r, []byte{table.TagGarbage}, func(k, v []byte) error {
		l.left--
		if l.left < 0 || ctx.Err() != nil {
			return errEnough
		}
		g, err := table.DecodeGarbage(v)
		if err != nil || l.s.staysQueued(&g) {
			return nil //nolint:nilerr // the collector skips it too
		}
		server, _ := table.ServerOfGarbageKey(k)
		return l.addEntry(ctx, r, server, &g)
	})
	l.more = errors.Is(err, errEnough)
	if l.more {
		return nil
	}
	return err
}

// addEntry adds the links of the objects that the collector will delete for one entry of the
// garbage queue. It follows the same rules as expandDue.
func (l *garbageList) addEntry(ctx context.Context, r reader, server cluster.ServiceID, g *table.Garbage) error {
	// keep has the links that a completed object still uses. Only the case GarbageUpload fills it.
	keep := map[cluster.Link]bool{}
	add := func(link cluster.Link) {
		if !keep[link] {
			l.links = append(l.links, link)
		}
	}
	switch g.Kind {
	case table.GarbageLink:
		add(cluster.Link{Server: server, Object: g.ID})
	case table.GarbageTable:
		return l.eachLink(ctx, r, table.TablePrefix(g.Bucket, g.Key, g.ID), add)
	case table.GarbageUpload:
		// If the upload was completed, there is a part table with the upload's id. The objects in
		// that table are not garbage.
		completed := table.TablePrefix(g.Bucket, g.Key, g.ID)
		if err := l.eachLink(ctx, r, completed, func(link cluster.Link) { keep[link] = true }); err != nil {
			return err
		}
		return l.eachLink(ctx, r, table.PartsPrefix(g.Bucket, g.Key, cluster.UploadID(g.ID)), add)
	case table.GarbageBucket:
		// If the bucket is not sealed any more, its content is not garbage.
		if seal, err := getSeal(r, g.Bucket); err != nil || !seal.Sealed() {
			return err
		}
		for _, tag := range referenceTables {
			if err := l.eachLink(ctx, r, table.AppendBucketPrefix(nil, tag, g.Bucket), add); err != nil {
				return err
			}
		}
	}
	return nil
}

// eachLink calls fn for the links in the entries whose store keys have a prefix.
func (l *garbageList) eachLink(ctx context.Context, r reader, prefix []byte, fn func(cluster.Link)) error {
	return scan(r, prefix, func(k, v []byte) error {
		if l.left <= 0 || ctx.Err() != nil {
			return errEnough
		}
		links := 0
		err := eachReference(k[0], v, func(ref reference) {
			links++
			fn(ref.link)
		})
		l.left -= max(1, links) // an entry without links costs one read too
		return err
	})
}
