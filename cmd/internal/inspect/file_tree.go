package inspect

import (
	"fmt"
	"os"

	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// genDir returns the directory of the file's generation, as a name in f.fs.
func genDir(f *file) string { return fsbackend.GenerationDir(f.dir, f.generation) }

// tree inspects a tree file. Inside a service's directory, only the pages that the newest root
// reaches must be valid. For a file on its own, nothing shows which pages these are.
func (in *inspector) tree(f *file) error {
	generation := f.generation
	number := uint32(f.number)
	var reached pageSet
	whole := false // true if the set "reached" has all pages of the tree
	// A file on its own shows its generation and number only in the ids of its pages.
	if f.svc == nil {
		id, err := firstPage(f.abs)
		if err != nil || id == 0 {
			in.damage(f.abs, noOffset, "tree file", "a page with its address", "none")
			return err
		}
		generation = id.Generation()
		number = id.File()
	} else if in.opts.Check {
		if s := in.load(f.svc); s != nil && s.Manifest != nil {
			reached = f.svc.reached
			whole = !f.svc.damaged
		}
	}

	// Verify each page. An invalid page that the root does not reach is only counted.
	unused := 0
	err := btree.ScanFile(in.ctx, f.fs, f.dir, generation, number,
		func(p btree.PageInfo, entries []btree.PageEntry, err error) error {
			if fault.IsNewer(err) {
				in.refused(f.abs, p.ID.Offset(), "page", "a valid one", err)
				return nil
			}
			if err != nil {
				if whole && !reached.has(p.ID) {
					unused++
					return nil
				}
				in.failed(f.base(), f.abs, "page", err)
				return nil
			}
			in.Items++
			return in.page(f, p, entries)
		})
	if unused > 0 {
		in.note(f.abs, noOffset, fmt.Sprintf("%s that the root does not reach: torn or damaged, but not needed",
			parse.FormatCount(unused, "invalid page")))
	}
	return err
}

// page prints a page of a tree, and a line for each of its children or entries. It does nothing in
// a check, or once the limit of lines is reached.
func (in *inspector) page(f *file, p btree.PageInfo, entries []btree.PageEntry) error {
	off := p.ID.Offset()
	// line returns false once the limit of lines is reached.
	if !in.line(f.abs, off, "page", field{"id", p.ID.String()}, field{"type", p.Kind}, field{"level", p.Level},
		field{"tx", uint64(p.TxID)}, field{"entries", p.Entries}, field{"used", p.UsedBytes},
		field{"prefix", p.PrefixBytes}, crcField(p.CRC)) || in.opts.Check {
		return nil
	}
	d := newDecoder(f)
	for _, e := range entries {
		if p.Kind == "branch" {
			in.line(f.abs, off, "  child", field{"key", quoted(e.Key)}, field{"page", e.Child.String()})
			continue
		}
		// The value is in overflow pages and was not read, so print only where it is.
		if e.Overflow != 0 && e.Value == nil {
			in.line(f.abs, off, "  entry", field{"key", quoted(e.Key)}, field{"bytes", e.Bytes},
				field{"at", e.Overflow.String()})
			continue
		}
		text, err := d.describe(e.Key, e.Value)
		if err != nil {
			in.refused(f.abs, off, fmt.Sprintf("value of key %q", e.Key), "a record of its table", err)
			continue
		}
		fields := entryFields(e.Key, e.Bytes, text)
		if e.Overflow != 0 {
			fields = append(fields, field{"at", e.Overflow.String()})
		}
		in.line(f.abs, off, "  entry", fields...)
	}
	return nil
}

// firstPage returns the id of the first page in a tree file that looks valid. The id shows the
// generation and the number of the file.
func firstPage(abs string) (btree.PageID, error) {
	st, err := os.Stat(abs)
	if err != nil {
		return 0, err
	}
	for off := int64(0); off < st.Size(); off += btree.PageBytes {
		b, err := readPart(abs, off, btree.PeekBytes)
		if err != nil || len(b) < btree.PeekBytes {
			return 0, err
		}
		if id, ok := btree.PeekPageID(b); ok && id.Offset() == off {
			return id, nil
		}
	}
	return 0, fault.New(fault.Corrupt, "no page with its address")
}
