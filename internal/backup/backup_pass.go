package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"ostor/gateway/sse"
	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver"
)

// An open cut keeps garbage and old pages of the name servers' trees from being freed. So a long
// pass replaces its cut now and then, as it also must after the restart of a server. The names of
// that pass are then from several moments, and another pass saves what has changed since the first
// of these moments. The backup is complete when one cut has lasted for a whole pass.
const (
	firstCutAge = 5 * time.Minute // how long the first pass keeps a cut; doubles with each pass
	maxPasses   = 20
	maxLost     = 100 // how many lost objects a report names
)

// saveVolume makes passes over the volume until the tree and the cut positions in v have the state
// of one single cut. It returns the time of that cut.
func (r *run) saveVolume(ctx context.Context, snapshot *repository.Snapshot,
	v *repository.Volume) (at time.Time, err error) {
	var changes []repository.Run
	for n := range maxPasses {
		// Each pass builds on the earlier ones, and may keep a cut twice as long as the previous
		// pass.
		p := pass{run: r, volume: r.volumes[v.ID], base: slices.Concat(v.Tree.Runs, changes), since: v.Positions,
			cutAge: cmp.Or(r.cutAge, firstCutAge) << n, out: r.writer.NewRun(), namer: namer{volume: v.ID}}
		added, err := p.save(ctx)
		if err != nil {
			return at, err
		}
		changes = append(changes, added)
		// p.first is the cut with which the pass began. The next pass saves the changes since that
		// cut.
		v.Positions = p.first.positions()
		snapshot.Changed += p.changed

		// If one cut has lasted for the whole pass, the volume is complete.
		if p.exact {
			snapshot.Lost += p.lostCount
			r.report.Lost = append(r.report.Lost, p.lost...)
			// Record how many object servers each storage class has.
			for _, class := range p.first.desc.Classes {
				v.ObjectServers[class.Class] = len(class.Servers)
			}
			// Tree.Added has the changes since the parent snapshot, so nobody reads it if there is
			// no parent. In that case make the first pass the base of the tree. Merging it with the
			// later passes into Tree.Added would write each name a second time.
			if snapshot.Parent == "" && n > 0 && changes[0].Bytes > 0 {
				v.Tree = repository.Tree{Runs: changes[:1]}
				changes = changes[1:]
			}
			v.Tree, err = r.writer.Extend(ctx, v.Tree, changes...)
			return p.first.time, err
		}

		// If objects were lost, make the next pass compare all names. The names of these objects
		// may not change, so the journal would not show them again.
		if p.lostCount > 0 {
			v.Positions = nil
		}
		// If this pass was not the first and was still too slow, the clients change names faster
		// than the backup saves them. So speed up.
		if n > 0 {
			r.pace.hurry()
		}
		if err := r.writer.Flush(); err != nil {
			return at, err
		}
	}
	return at, fault.New(fault.Unavailable, "name servers keep restarting during the backup: see ostor status")
}

// pass goes once through the names of a volume, and writes those that differ from the runs in base.
type pass struct {
	*run
	volume *volume
	base   []repository.Run
	since  cutPositions  // the positions of the cut whose names are in the field "base"
	cutAge time.Duration // a cut of this age is replaced by a new one
	out    *repository.RunWriter

	after []byte // the pass has handled all keys up to this one
	first *cut   // the cut with which the pass began
	// exact says that all saved names have their state at the first cut, so no further pass is
	// needed.
	exact bool

	namer              namer
	changed, lostCount int64
	lost               []Object
}

var errCutOld = cutError{fault.New(fault.Stale, "the cut is old")}

// save goes through all names, and takes a new cut whenever the current one is old or fails. It
// gives up when maxPasses cuts in a row have failed without progress.
func (p *pass) save(ctx context.Context) (repository.Run, error) {
	for failures := 0; ; failures++ {
		c, err := takeCut(ctx, p.volume, p.since, p.pace.noteRequests)
		if err != nil {
			return repository.Run{}, err
		}
		// p.after is the last key that the pass has handled.
		keyBefore := p.after
		// If no key has been handled yet, the pass begins with this cut.
		if keyBefore == nil {
			p.first = c
		}
		err = p.saveCut(ctx, c)
		// Decide, while the cut is still open, whether the result can become the snapshot without a
		// further pass.
		p.exact = p.isExact(ctx, c)
		c.close(ctx)
		if err == nil {
			return p.out.Close()
		}

		// Only failures without any progress count towards the limit.
		if !bytes.Equal(keyBefore, p.after) {
			failures = 0
		}
		// A cutError comes from a name server during the cut.
		_, ofCut := errors.AsType[cutError](err)
		newCutMayHelp := ofCut && isTemporary(err)
		if !newCutMayHelp || failures == maxPasses {
			return repository.Run{}, err
		}
	}
}

// isExact reports whether the result of the pass can become the snapshot. c is the cut that the
// pass has just used, and must still be open.
func (p *pass) isExact(ctx context.Context, c *cut) bool {
	// A pass that has replaced its cut on the way has saved names from several moments.
	if c != p.first {
		return false
	}
	if p.lostCount == 0 {
		return true
	}
	// Objects were lost, so a pass that has read only the changes must be repeated. The report of
	// lost objects needs the names of their buckets, which only a pass over all names sees.
	if c.continues() {
		return false
	}
	// The objects are really lost only if no name server has freed the cut's garbage meanwhile.
	return c.retainedGarbage(ctx, p.volume)
}

// saveCut saves the names of one cut that come after the key p.after. If it returns a cutError, all
// names up to the new p.after are written.
//
// If the servers' journals have all changes since p.base, saveCut reads only these. Otherwise it
// compares all names with p.base, and records each key that is only in p.base as removed.
func (p *pass) saveCut(ctx context.Context, c *cut) error {
	saved := repository.Merge() // a cursor without entries
	if !c.continues() {
		// With a zero byte appended, p.after becomes the lowest key that is greater.
		saved = p.repo.Entries(ctx, p.base, append(slices.Clone(p.after), 0))
	}
	next := repository.Pairs(saved, c.entries(ctx, p.after))
	contents := startCopier(ctx, p.run, p.volume, func(e *repository.Entry, it *nameserver.Item) error {
		return p.write(ctx, e, it)
	})
	for {
		old, now, err := next()
		if old == nil && now == nil {
			return contents.finish(err)
		}
		p.after = cmp.Or(old, now).Key
		if err := p.compare(ctx, contents, old, now); err != nil {
			return contents.finish(err)
		}
		if time.Since(c.time) >= p.cutAge {
			return contents.finish(errCutOld)
		}
	}
}

// compare hands an entry to the copier, unless the last snapshot has the same entry. The parameter
// "old" is the saved entry and now is the store's entry. Either can be nil.
func (p *pass) compare(ctx context.Context, contents *copier, old, now *repository.Entry) error {
	// If the store no longer has the key, save an entry without a value, which marks the removal.
	if now == nil || len(now.Value) == 0 {
		return contents.add(&repository.Entry{Key: cmp.Or(old, now).Key}, &nameserver.Item{})
	}
	p.read.Add(int64(len(now.Key) + len(now.Value)))
	it, err := nameserver.DecodeItem(now.Key, now.Value)
	if err != nil {
		return err
	}
	// Names do not count against the rate, but the backup must still give way to busy clients.
	if err := p.pace.wait(ctx, 0); err != nil {
		return err
	}
	// If the item is a bucket, remember its name.
	p.namer.see(it)
	// Note whether any object uses SSE-KMS, so that the backup can warn if it lacks the KMS keys.
	if it.Entry.Encrypted && !p.sawKMS {
		envelope, err := sse.DecodeEnvelope(cluster.GetAttribute(it.Entry.Attrs, cluster.AttrSSE))
		p.sawKMS = err == nil && envelope.Method == sse.KMS
	}
	// The bytes of a larger embedded object are saved as a blob, so cut them off the value's end.
	if len(it.Data) > inlineBytes {
		now.Value = now.Value[:len(now.Value)-len(it.Data)]
	}
	// An unchanged entry needs no saving, unless its saved contents are lost or may be wrong.
	if old != nil && bytes.Equal(old.Value, now.Value) && p.writer.CanKeep(old) {
		return nil
	}
	return contents.add(now, it)
}

// write adds an entry to the run of the pass, and counts it if contents are lost. The copier calls
// it in the order of the keys, once the entry's contents are stored.
func (p *pass) write(ctx context.Context, e *repository.Entry, it *nameserver.Item) error {
	// Try a rescue only as long as few objects are lost.
	if e.Lacks() && p.lostCount < maxLost {
		if err := p.rescue(ctx, e, it); err != nil {
			return err
		}
	}
	p.changed++
	if e.Lacks() {
		p.lostCount++
		if len(p.lost) < maxLost {
			p.lost = append(p.lost, p.namer.name(it))
		}
	}
	return p.out.Add(e)
}

// rescue looks for an entry's lost contents among the saved versions of the same key. The store may
// have lost an object that an earlier snapshot still has. If only the object's metadata changes,
// such as its tags, the new snapshot must keep the saved contents.
func (p *pass) rescue(ctx context.Context, e *repository.Entry, it *nameserver.Item) error {
	objects, err := objectsOf(it, e.Blobs)
	if err != nil {
		return err
	}

	// Find the objects that lack bytes. For each, look for an intact saved object with the same
	// source id, and use its blobs.
	wanted := map[repository.SourceID][]repository.Blob{}
	for _, o := range objects {
		if o.lacks() {
			wanted[o.sourceID(0)] = o.blobs
		}
	}
	return eachOfKey(ctx, p.repo, repository.Tree{Runs: p.base}, it, func(_ *nameserver.Item, objects []object) {
		for _, o := range objects {
			if p.writer.CanKeep(&repository.Entry{Blobs: o.blobs}) {
				// The blobs in wanted are a part of e.Blobs, so this copy changes the entry. It
				// does nothing for an object that is not wanted.
				copy(wanted[o.sourceID(0)], o.blobs)
			}
		}
	})
}
