package backup

import (
	"context"
	"hash/maphash"
	"slices"

	"ostor/internal/backup/repository"
	"ostor/internal/cluster"
	"ostor/internal/ops/relocate"
)

// sieve is a filter in memory over the saved names. It has two fingerprints for each saved object
// that a search has read: one of its lineage, and one of its content. A later search reads only the
// sections of a run that have a matching fingerprint.
type sieve struct {
	seed maphash.Seed
	room int                           // how many more fingerprints fit
	runs map[repository.Ref]*sievedRun // the key is the blob number of the run's first page
}

// sievedRun has the fingerprints of one run, from its first key on.
type sievedRun struct {
	sections []section
	next     []byte // the first key that the sections do not cover
	whole    bool   // the sections cover the whole run
}

// section has the fingerprints of up to sectionEntries entries.
type section struct {
	from   []byte   // the key at which the section begins
	prints []uint32 // the fingerprints of the entries, sorted
}

const (
	// sievePrints is how many fingerprints a sieve holds. They take 16 MiB, which is enough for two
	// million objects.
	sievePrints    = 4 << 20
	sectionEntries = 1024
)

func newSieve(room int) *sieve {
	return &sieve{seed: maphash.MakeSeed(), room: room, runs: map[repository.Ref]*sievedRun{}}
}

// printOf returns the fingerprint of an object of this size. The parameter "of" is its lineage or
// its content.
func printOf[T comparable](v *sieve, of T, size int64) uint32 {
	return uint32(maphash.Comparable(v.seed, of) + maphash.Comparable(v.seed, size))
}

// find searches a run for an object, and adds the run to the sieve as far as there is room. If the
// sieve is full, rest has the entries that were not searched. Otherwise rest is nil.
func (v *sieve) find(ctx context.Context, repo *repository.Repository, run repository.Run, s *cluster.Sought) (
	found *object, rest repository.Cursor, err error) {
	entries := func(from []byte) repository.Cursor { return repo.Entries(ctx, []repository.Run{run}, from) }

	// A saved object can match by its lineage, or by the content of one of the sought names.
	// "wanted" has the fingerprints of all these.
	wanted := []uint32{printOf(v, relocate.LineageOf(s.ID), s.Size)}
	for _, name := range s.Names {
		wanted = append(wanted, printOf(v, name.Content, s.Size))
	}
	// The sieve identifies a run by the blob number of the run's first page.
	r := v.runs[run.Pages[0]]
	if r == nil {
		r = &sievedRun{}
		v.runs[run.Pages[0]] = r
	}

	// Go through the run's sections. Whenever the known ones are used up, v.learn adds the next,
	// from the key r.next on, until they cover the whole run (r.whole). Read a section again only
	// if it has one of the wanted fingerprints.
	for i := 0; i < len(r.sections) || !r.whole; i++ {
		if i == len(r.sections) {
			if v.room <= 0 {
				return nil, entries(r.next), nil
			}
			if err := v.learn(r, entries(r.next)); err != nil {
				return nil, nil, err
			}
		}
		if c := r.sections[i]; slices.ContainsFunc(wanted, c.has) {
			if found, err := findIn(entries(c.from), s, sectionEntries); found != nil || err != nil {
				return found, nil, err
			}
		}
	}
	return nil, nil, nil
}

func (c section) has(p uint32) bool {
	_, found := slices.BinarySearch(c.prints, p)
	return found
}

// learn reads up to sectionEntries entries, and adds their fingerprints to r as a new section.
func (v *sieve) learn(r *sievedRun, next repository.Cursor) error {
	var prints []uint32
	n := 0
	e, err := next()
	for ; e != nil && n < sectionEntries; n++ {
		if it, objects, err := decode(e); err == nil {
			for i, content := range contentsOf(it, objects) {
				o := &objects[i]
				prints = append(prints, printOf(v, relocate.LineageOf(o.link.Object), o.size),
					printOf(v, content, o.size))
			}
		}
		e, err = next()
	}
	if err != nil {
		return err
	}

	// Add the section. At this point, e is the first entry of the next section, or nil at the end
	// of the run.
	slices.Sort(prints)
	r.sections = append(r.sections, section{r.next, slices.Clone(prints)})
	r.whole = e == nil
	if !r.whole {
		r.next = slices.Clone(e.Key)
	}
	// Charge each entry as at least two fingerprints against v.room. Entries without objects take
	// no memory, but reading them takes time.
	v.room -= max(len(prints), 2*n)
	return nil
}

// findIn searches the next n entries of a cursor for an object, or all entries if n is negative.
func findIn(next repository.Cursor, s *cluster.Sought, n int) (*object, error) {
	for ; n != 0; n-- {
		e, err := next()
		if e == nil {
			return nil, err
		}
		// Skip the decoding if the entry has too few blobs for an object of the sought size.
		if len(e.Blobs) < chunksOf(s.Size) {
			continue
		}
		if it, objects, err := decode(e); err == nil {
			if o := match(s, it, objects); o != nil {
				return o, nil
			}
		}
	}
	return nil, nil
}
