package repository

import (
	"context"
	"encoding/binary"
	"slices"

	"ostor/internal/base/cache"
)

// load brings the table up to date with the last listing of the packs. It first reads the index
// files that the saved table does not cover. Then it reads the labels of the packs that are in no
// index file. Such packs come from an interrupted backup, or from a repair.
func (x *index) load(ctx context.Context) error {
	// Start each backup with an empty cache of labels, so that the backup must read the labels
	// again. That shows whether their packs are still there.
	x.pages = &cache.Cache[labelPage, []label]{Limit: 1024, Lasts: isDamage}
	if err := x.repo.needPacks(ctx); err != nil || x.listed == x.repo.packs.Load() {
		return err
	}

	// The packs were listed anew, so open the saved table again and add the newer index files.
	files, err := x.repo.list(ctx, indexDir)
	if err != nil {
		return err
	}
	x.unload()
	x.listed = x.repo.packs.Load()
	x.files = slices.Clone(files)
	if err := each(ctx, x.openTable(files), x.loadFile); err != nil {
		return err
	}

	// Add the packs that are in no index file.
	missing := filter(x.listed.all(contents), func(p pack) bool { return !x.table.Has(packPair(p)) })
	return eachOf(ctx, missing, func(ctx context.Context, p pack) error {
		labels, err := x.repo.allLabels(ctx, p)
		if err != nil {
			return unlessDamage(err)
		}
		return x.add(ctx, p, labels)
	})
}

// unload closes the table, so that the next load opens it again.
func (x *index) unload() {
	if x.table != nil {
		x.table.Close()
	}
	x.table = nil
	x.listed = nil
	x.packs = 0
	x.changed = false
}

// openTable opens the table that was saved on the local disk, and returns the index files that it
// does not cover. It starts with an empty table if more than a quarter of the table's packs are
// gone. It does the same if one of the table's index files is gone, so that the records of that
// file are written again.
func (x *index) openTable(files []file) (unread []file) {
	unread = files
	// The local table is encrypted with a secret that consists of the master key, if there is one,
	// and the repository's id.
	secret := slices.Concat(x.repo.keys[0], []byte(x.repo.ID()))
	// The callback decides whether the saved table is used. Its argument is what saveTable has
	// stored with the table: the number of packs, and the ids of the index files that the table
	// covers.
	x.table = x.repo.Local.OpenTable(x.name, secret, func(note []byte) bool {
		d := decoder{rest: note}
		read := map[uint64]bool{}
		packs := int(d.number())
		for d.more() {
			read[d.number()] = true
		}
		others := slices.DeleteFunc(slices.Clone(files), func(f file) bool { return read[f.id()] })
		// If all index files that the table covers still exist, they and the others add up to the
		// listed files.
		someFileIsGone := len(read)+len(others) != len(files)
		if someFileIsGone || packs-packs/4 > x.listed.len(contents) {
			return false
		}
		x.packs = packs
		unread = others
		return true
	})
	return unread
}

// saveTable saves the table on the local disk. With it, it stores what openTable needs to judge it:
// the number of packs, and the ids of the index files. All records of the table must be in these
// files.
func (x *index) saveTable() {
	note := binary.AppendUvarint(nil, uint64(x.packs))
	for _, f := range x.files {
		note = binary.AppendUvarint(note, f.id())
	}
	x.table.Save(note)
	x.changed = false
}

// loadFile inserts the records of an index file into the table. If at most half of the records are
// still useful, it copies these to the next index file, and schedules the old file for removal.
func (x *index) loadFile(ctx context.Context, f file) error {
	records, total, err := x.readFile(ctx, f)
	if err != nil {
		return err
	}
	// A record is useful if its pack still exists, and no other index file has supplied it.
	records = slices.DeleteFunc(records, func(r indexRecord) bool { return !x.insert(r) })
	if 2*len(records) > total {
		return nil
	}
	x.mu.Lock()
	x.stale = append(x.stale, f)
	x.mu.Unlock()
	return x.write(ctx, indexFileBytes, records...)
}

// readFile returns those records of an index file whose packs still exist, and the total number of
// records in the file. A damaged file counts as empty.
func (x *index) readFile(ctx context.Context, f file) (records []indexRecord, total int, err error) {
	b, err := x.repo.readSealed(ctx, f)
	// After an error b is nil, which gives no records.
	records = decodeIndex(b)
	total = len(records)
	return slices.DeleteFunc(records, func(r indexRecord) bool { return !x.repo.has(r.pack) }), total, unlessDamage(err)
}

// decodeIndex decodes the records of an index file. Each has the name and the size of a pack, and
// its fingerprints. Invalid records are left out.
func decodeIndex(b []byte) (records []indexRecord) {
	for d := (decoder{rest: b}); d.more(); {
		f, _ := parseFile(string(d.field()), int64(d.number()))
		p, ok := parsePack(f)
		const perLabel = 2 * fingerprintBytes
		if prints := d.field(); ok && !d.failed && len(prints)%perLabel == 0 && len(prints) <= packBlobs*perLabel {
			records = append(records, indexRecord{p, prints})
		}
	}
	return records
}

// write adds records to the next index file. It writes that file as soon as its size in bytes is at
// least the parameter "enough".
func (x *index) write(ctx context.Context, enough int, records ...indexRecord) error {
	x.mu.Lock()
	b := x.unsaved
	for _, r := range records {
		// A record has the pack's name, the pack's size and the fingerprints.
		b = appendField(binary.AppendUvarint(appendField(b, []byte(r.pack.name)), uint64(r.pack.size)), r.prints)
	}
	x.unsaved = b
	if len(b) < enough {
		x.mu.Unlock()
		return nil
	}
	x.unsaved = nil
	x.mu.Unlock()
	f, err := x.repo.writeSealed(ctx, indexDir, "index", b)
	if err != nil {
		return err
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.files = append(x.files, f)
	return nil
}

// save writes the remaining records, merges small index files, and saves the table. It returns the
// index files that the caller should remove. Small files are merged because each backup with new
// contents adds one, and load needs a request for each.
func (x *index) save(ctx context.Context) (obsolete []file, err error) {
	if !x.changed && len(x.stale) == 0 {
		return nil, nil
	}

	// If there are too many small index files, copy their records into new ones, each pack once.
	small := slices.DeleteFunc(slices.Clone(x.files), func(f file) bool { return f.size >= indexFileBytes/4 })
	if len(small) <= maxSmallFiles {
		small = nil
	}
	// "joined" has the names of the packs whose records were copied.
	joined := map[string]bool{}
	intact := true
	for _, f := range small {
		records, total, err := x.readFile(ctx, f)
		// A damaged file reads as one without records.
		intact = intact && total > 0
		for _, r := range records {
			if err == nil && !joined[r.pack.name] {
				joined[r.pack.name] = true
				// x.write collects the record, and writes a file once it has indexFileBytes.
				err = x.write(ctx, indexFileBytes, r)
			}
		}
		if err != nil {
			return nil, err
		}
	}

	// Write what is left, however little it is.
	const anySize = 1
	if err := x.write(ctx, anySize); err != nil {
		return nil, err
	}
	// x.stale has further index files that could be removed only after these writes.
	obsolete = slices.Concat(x.stale, small)
	x.stale = nil
	x.files = slices.DeleteFunc(x.files, func(f file) bool { return slices.Contains(obsolete, f) })
	// If a small index file was damaged, the table has records that are in no index file. In that
	// case, do not save the table.
	if intact {
		x.saveTable()
	} else {
		x.unload()
	}
	return obsolete, nil
}
