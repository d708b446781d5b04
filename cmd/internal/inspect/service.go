package inspect

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/redolog"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/nameserver"
	"ostor/objserver"
	"ostor/pools"
)

// service is the directory of a service, with the content of its files once loaded.
type service struct {
	abs string
	id  cluster.ServiceID
	fs  fsbackend.FS // the directory that contains the service's directory
	dir string       // the name of the service's directory in fs

	loaded  bool
	damaged bool // damage was found, so the fields below are incomplete
	found   store.Inspected
	overlay map[string][]byte // changes in the log that the tree lacks; nil for a deleted key
	reached pageSet
	blocks  map[pools.FileID]*fileBlocks
	regions map[pools.RegionID]pools.RegionRecord
	moving  map[cluster.ObjectID]bool // objects with a payload that is not in their blocks yet
	decoder objserver.Decoder         // The decoder must be given the entries in the order of their keys.
}

// note returns the path of the lease file of generation g. kind is "claim" or "release".
func (s *service) note(g uint64, kind string) string {
	return filepath.Join(s.abs, fsbackend.GenDir, fsbackend.GenerationName(g)+"."+kind)
}

// begin prints a line about a whole service, and reads its files for a check.
func (in *inspector) begin(s *service) {
	// Free the memory of the other services, whose files have been checked by now.
	for _, other := range in.services {
		if other != s {
			*other = service{abs: other.abs, id: other.id, fs: other.fs, dir: other.dir}
		}
	}

	// Find the newest generation, and warn if it has not ended cleanly.
	newest := uint64(0)
	entries, _ := os.ReadDir(filepath.Join(s.abs, fsbackend.GenDir))
	for _, e := range entries {
		if digits, ok := strings.CutSuffix(e.Name(), ".claim"); ok {
			newest = max(newest, generationOf(digits))
		}
	}
	if newest > 0 && !s.released(newest) {
		in.print("note", s.abs, noOffset, []field{{"text",
			fmt.Sprintf("generation %d has no release: its owner was killed, or still runs. If it runs, damage can "+
				"be a file that is being written", newest)}})
		in.Notes++
	}
	if !in.opts.Check {
		in.line(s.abs, noOffset, "service", field{"id", s.id.String()}, field{"type", s.id.Type().String()},
			field{"generation", newest})
		return
	}
	if in.opts.Began != nil {
		in.opts.Began(s.abs)
	}
	// Read the log and the tree, and print their state. s.overlay has the changes in the log that
	// the tree lacks.
	if f := in.load(s); f != nil && f.Manifest != nil {
		in.print("service", s.abs, noOffset, []field{{"id", s.id.String()}, {"type", s.id.Type().String()},
			{"generation", newest}, {"home", f.Manifest.Home}, {"root_lsn", f.Root.LSN},
			{"last_lsn", f.Last}, {"entries_in_tree", f.Root.Entries}, {"changes_above", len(s.overlay)},
			{"pages", f.Root.Pages}})
	}
}

// load reads the log and the tree of a service, as the service does when it starts. Later calls
// return the result of the first. It reports damage in the files that the user named.
func (in *inspector) load(s *service) *store.Inspected {
	if s.loaded {
		return &s.found
	}
	s.loaded = true
	s.overlay = make(map[string][]byte)
	s.reached = pageSet{}
	s.decoder = objserver.Decoder{NoText: true}
	s.blocks = make(map[pools.FileID]*fileBlocks)
	s.regions = make(map[pools.RegionID]pools.RegionRecord)
	s.moving = make(map[cluster.ObjectID]bool)
	// The function "damage" reports an error, and marks the service as damaged.
	damage := func(err error) {
		s.damaged = true
		in.failed(filepath.Dir(s.abs), s.abs, "service", err)
	}

	// Find the root of the tree, and collect the changes that the log has on top of it.
	var err error
	s.found, err = store.Inspect(in.ctx, s.fs, s.dir, func(r *redolog.Record) error {
		err := store.DumpBatch(r, func(key, value []byte, deleted bool) {
			if deleted {
				s.overlay[string(key)] = nil
			} else {
				// The copy must not be nil even for an empty value, because nil means a deleted
				// key.
				s.overlay[string(key)] = append([]byte{}, value...)
			}
		})
		if err != nil {
			damage(err)
		}
		return nil
	}, damage)
	if err != nil {
		if !errors.Is(err, fs.ErrNotExist) {
			damage(err)
		}
		return &s.found
	}
	if s.found.Manifest == nil {
		return &s.found
	}

	// Check that each generation with an owner file has a manifest. Find the objects whose payloads
	// are not in their blocks yet. Then check the entries, and record which pages and blocks are in
	// use.
	in.owners(s)
	if s.id.Type() == cluster.TypeObject {
		in.payloads(s, damage)
	}
	in.entries(s, damage)
	// Check the order of the keys, their bounds, and the counts of the tree.
	if !s.damaged {
		if _, err := btree.Inspect(in.ctx, s.fs, s.dir, s.found.Root); err != nil {
			damage(err)
		}
	}
	if !s.damaged && s.id.Type() == cluster.TypeObject {
		in.regionRecords(s, damage)
	}
	return &s.found
}

// owners checks that each generation with an owner file also has a manifest. A service makes its
// manifest durable before it writes that file.
func (in *inspector) owners(s *service) {
	// Glob fails only for a malformed pattern.
	gens, _ := filepath.Glob(filepath.Join(s.abs, fsbackend.GenDir, "*", fsbackend.OwnerName))
	for _, name := range gens {
		manifest := filepath.Join(filepath.Dir(name), fsbackend.ManifestName)
		if _, err := os.Stat(manifest); errors.Is(err, fs.ErrNotExist) {
			in.damage(manifest, noOffset, "manifest", "a file: its generation has answered", "none")
		}
	}
}

// payloads records in s.moving the objects whose payload is not in their blocks yet.
func (in *inspector) payloads(s *service, damage func(error)) {
	from, to := objserver.PayloadRange()
	// note adds the object to s.moving if the entry holds a payload. It ignores all other entries.
	note := func(key, value []byte) {
		var d objserver.Decoder
		if bytes.Compare(key, from) < 0 || bytes.Compare(key, to) >= 0 {
			return
		}
		if r, err := d.Decode(key, value); err == nil && r.Payload {
			s.moving[r.Object] = true
		}
	}

	// Look first at the changes from the log, which are in s.overlay. There, nil stands for a
	// deleted key. Then look at those entries in the leaves of the tree (level 0) whose keys the
	// log has not changed.
	for k, v := range s.overlay {
		if v != nil {
			note([]byte(k), v)
		}
	}
	err := btree.Walk(in.ctx, s.fs, s.dir, s.found.Root, from, to,
		btree.Pages{Page: func(p btree.PageInfo, list []btree.PageEntry) error {
			for _, e := range list {
				if _, changed := s.overlay[string(e.Key)]; p.Level == 0 && !changed {
					note(e.Key, e.Value)
				}
			}
			return nil
		}})
	if err != nil {
		damage(err)
	}
}

// entries decodes every entry of the service, both in the tree and in the log's later changes.
func (in *inspector) entries(s *service, damage func(error)) {
	err := in.eachEntry(s, damage, func(abs string, off int64, key, value []byte) {
		in.Items++
		var err error
		switch s.id.Type() {
		case cluster.TypeName:
			err = nameserver.Verify(key, value)
		case cluster.TypeObject:
			var r objserver.Record
			r, err = s.decoder.Decode(key, value)
			if err == nil {
				err = s.take(r)
			}
		}
		if err != nil {
			s.damaged = true
			in.refused(abs, off, fmt.Sprintf("value of key %q", key), "a record of its table", err)
		}
	})
	if err != nil {
		damage(err)
	}
}

// eachEntry calls fn for every entry of the service, with its file and offset. The entries of the
// tree come first, in the order of their keys. Then come the log's later changes.
func (in *inspector) eachEntry(s *service, damage func(error),
	fn func(abs string, off int64, key, value []byte)) error {
	treeFile := func(id btree.PageID) string {
		return filepath.Join(s.abs, fsbackend.GenDir, fsbackend.GenerationName(id.Generation()),
			fmt.Sprintf("tree-%03d", id.File()))
	}
	// Walk the whole tree. Only the leaves, at level 0, have entries.
	err := btree.Walk(in.ctx, s.fs, s.dir, s.found.Root, nil, nil, btree.Pages{Damage: damage, Reach: s.reached.add,
		Page: func(p btree.PageInfo, list []btree.PageEntry) error {
			if p.Level > 0 {
				return nil
			}
			abs := treeFile(p.ID)
			for _, e := range list {
				// Skip an entry that the log has changed since. s.overlay has these changes.
				_, changed := s.overlay[string(e.Key)]
				// A long value is missing if its overflow pages could not be read.
				hasValue := e.Value != nil || e.Overflow == 0
				if !changed && hasValue {
					fn(abs, p.ID.Offset(), e.Key, e.Value)
				}
			}
			return nil
		}})
	if err != nil {
		return err
	}
	for _, k := range slices.Sorted(maps.Keys(s.overlay)) {
		// The value nil stands for a key that the log has deleted.
		if v := s.overlay[k]; v != nil {
			fn(s.abs, 0, []byte(k), v)
		}
	}
	return nil
}

// take records which regions and blocks a record of an object server uses. It fails if a block is
// out of range, or has two owners.
func (s *service) take(r objserver.Record) error {
	if r.Region != nil {
		s.regions[*r.Region] = pools.RegionRecord{Objects: r.InUse.Objects, LiveBytes: r.InUse.LiveBytes,
			Mask: bytes.Clone(r.InUse.Mask)}
	}
	for _, b := range r.Blocks {
		if b.Addr.Block >= pools.MaxFileBlocks {
			return fmt.Errorf("block %v is beyond the end of any file", b.Addr)
		}
		if s.blocks[b.Addr.FileID] == nil {
			s.blocks[b.Addr.FileID] = &fileBlocks{}
		}
		if !s.blocks[b.Addr.FileID].add(b.Addr.Block, r.Object, s.moving[r.Object]) {
			return fmt.Errorf("block %v belongs to another object, too", b.Addr)
		}
	}
	return nil
}

// regionRecords checks that the records of the regions mark exactly those blocks as used that
// objects have.
func (in *inspector) regionRecords(s *service, damage func(error)) {
	used := make(map[pools.RegionID]int)
	for id, blocks := range s.blocks {
		name := id.Name(s.dir)
		abs := filepath.Join(filepath.Dir(s.abs), name)
		b, err := readStart(abs, pools.SystemBytes)
		if err != nil {
			in.refused(abs, noOffset, "pool file", "a file with blocks in use", err)
			continue
		}
		sys, err := pools.DecodeSystem(b)
		if err != nil {
			continue // The check of the pool file itself reports this error.
		}
		// Each block that an object has must be marked in its region's record. Each word of the
		// bitmap covers 64 blocks.
		for i := range uint32(len(blocks.used) * 64) {
			if !blocks.used.has(i) {
				continue
			}
			region := pools.RegionID{FileID: id, Region: i / sys.Geometry.BlocksPerRegion}
			used[region]++
			if r, ok := s.regions[region]; !ok || !r.Has(i%sys.Geometry.BlocksPerRegion) {
				in.damage(abs, sys.Geometry.HeaderOffset(id.Pool, i), fmt.Sprintf("block %d", i),
					"a region record that has it in use", "none: it could be given to another object")
			}
		}
		// A region's record must not mark more blocks than the objects have in that region.
		for n := range sys.Geometry.Regions {
			region := pools.RegionID{FileID: id, Region: n}
			if r, ok := s.regions[region]; ok && used[region] != r.Used() {
				in.damage(abs, noOffset, fmt.Sprintf("region %d", region.Region),
					fmt.Sprintf("%d blocks in use, as objects say", used[region]),
					fmt.Sprintf("%d in its record", r.Used()))
			}
		}
	}

	// Report the records of regions in files where no object has a block.
	for region, r := range s.regions {
		if s.blocks[region.FileID] == nil {
			damage(fmt.Errorf("region %d of %v has %d blocks in use, no object has one", region.Region, region.FileID,
				r.Used()))
		}
	}
}
