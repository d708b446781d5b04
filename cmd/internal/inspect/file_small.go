package inspect

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/attributes"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/lease"
	"ostor/fsbackend/redolog"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// manifest inspects the manifest of a generation.
func (in *inspector) manifest(f *file) error {
	b, err := readSmall(f.abs)
	if err != nil {
		return err
	}
	m, err := store.DecodeManifest(b)
	if err == nil && f.generation > 0 && m.Generation != f.generation {
		err = fmt.Errorf("generation %d, want %d", m.Generation, f.generation)
	}
	if err != nil {
		// An invalid manifest is harmless if its writer died before the generation began to serve.
		if f.svc != nil && !fault.IsNewer(err) && !served(filepath.Dir(f.abs)) {
			in.note(f.abs, noOffset, "torn: its generation made no other file, so it does not count: "+err.Error())
			return nil
		}
		in.refused(f.abs, noOffset, "manifest", "a valid one", err)
		return nil
	}
	in.Items++
	in.line(f.abs, noOffset, "manifest", field{"generation", m.Generation}, field{"home", m.Home},
		field{"first_lsn", m.First}, field{"base", rootText(m.Base)}, field{"sealed", len(m.Sealed)})
	for i := range m.Sealed {
		s := &m.Sealed[i]
		in.line(f.abs, noOffset, "sealed", field{"segment", fsbackend.GenerationName(s.Header.Home) + "/" +
			redolog.SegmentName(s.Number)}, field{"sequence", s.Header.Sequence},
			field{"generation", s.Header.Generation}, field{"first_lsn", s.Header.First}, field{"last_lsn", s.Last},
			field{"bytes", s.End}, crcField(s.CRC))
	}
	return nil
}

// served reports whether a generation's directory has files that are only created after its
// manifest is complete.
func served(dir string) bool {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return true
	}
	for _, e := range entries {
		if n := e.Name(); n == btree.RootsName || strings.HasPrefix(n, "log-") || strings.HasPrefix(n, "tree-") ||
			strings.HasPrefix(n, "pool-") {
			return true
		}
	}
	return false
}

// crcField formats a checksum as a field of a line.
func crcField(crc uint32) field { return field{"crc", fmt.Sprintf("%08x", crc)} }

func rootText(r btree.Root) string {
	if r.IsZero() {
		return "empty"
	}
	return fmt.Sprintf("generation %d tx %d lsn %d page %v directory %v height %d entries %d pages %d", r.Generation,
		r.TxID, r.LSN, r.Page, r.Directory, r.Height, r.Entries, r.Pages)
}

// roots inspects the file with the ring of a tree's roots. Each position in the ring has two copies
// of a root. roots verifies both, although a reader needs only one.
func (in *inspector) roots(f *file) error {
	b, err := readSmall(f.abs)
	if err != nil {
		return err
	}
	if len(b) != btree.RingSlots*btree.RingSlotBytes {
		in.damage(f.abs, int64(len(b)), "ring of roots", fmt.Sprintf("%d bytes", btree.RingSlots*btree.RingSlotBytes),
			fmt.Sprintf("%d bytes", len(b)))
	}
	// Visit each copy of each root. A copy that is all zeros has not been written yet.
	for off := 0; off+btree.RootBytes <= len(b); off += btree.RingCopyOffset {
		p := b[off : off+btree.RootBytes]
		if zero(p) {
			continue
		}
		slot := off / btree.RingSlotBytes
		root, err := btree.DecodeRoot(p)
		switch {
		case err != nil:
			in.refused(f.abs, int64(off), "root", "a valid root", err)
			continue
		case f.generation > 0 && root.Generation != f.generation:
			in.damage(f.abs, int64(off), "root", fmt.Sprintf("generation %d", f.generation),
				fmt.Sprint(root.Generation))
			continue
		// The number of a root's transaction decides in which slot of the ring the root must be.
		case uint64(root.TxID)%btree.RingSlots != uint64(slot):
			in.damage(f.abs, int64(off), "root", fmt.Sprintf("a transaction of slot %d", slot),
				fmt.Sprintf("transaction %d", root.TxID))
			continue
		}
		in.Items++
		in.line(f.abs, int64(off), "root", field{"slot", slot},
			field{"copy", off % btree.RingSlotBytes / btree.RingCopyOffset},
			field{"generation", root.Generation}, field{"tx", uint64(root.TxID)},
			field{"lsn", root.LSN}, field{"page", root.Page.String()}, field{"directory", root.Directory.String()},
			field{"height", root.Height}, field{"entries", root.Entries},
			field{"pages", root.Pages})
	}
	return nil
}

// zero reports whether all bytes of b are 0.
func zero(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}

// claim inspects a claim or a release. generation and kind come from the file's name, and are 0 and
// "" if the name does not show them.
func (in *inspector) claim(f *file, generation uint64, kind string) error {
	b, err := readSmall(f.abs)
	if err != nil {
		return err
	}
	if len(b) == 0 {
		in.note(f.abs, noOffset, "empty: being written, or its writer died: the generation is taken all the same")
		return nil
	}
	n, err := lease.Describe(b)
	fitsName := n.Generation == generation && n.Kind == kind
	switch {
	case err != nil:
		in.refused(f.abs, noOffset, "lease record", "a claim or release", err)
		return nil
	case generation > 0 && !fitsName:
		in.damage(f.abs, noOffset, "lease record", fmt.Sprintf("%s of generation %d", kind, generation),
			fmt.Sprintf("%s of generation %d", n.Kind, n.Generation))
		return nil
	case f.svc != nil && n.Service != uint64(f.svc.id):
		in.damage(f.abs, noOffset, "lease record", "service "+f.svc.id.String(),
			"service "+cluster.ServiceID(n.Service).String())
		return nil
	}
	in.Items++
	in.line(f.abs, noOffset, n.Kind, field{"service", cluster.ServiceID(n.Service).String()},
		field{"generation", n.Generation}, field{"host", cluster.HostID(n.Host).String()}, field{"boot", n.Boot},
		field{"nonce", n.Nonce}, field{"n", n.N.String()}, field{"wall", n.Wall.Format(time.RFC3339)},
		field{"info", n.Info})
	return nil
}

// owner inspects the owner record of a generation, which names the host and the addresses of the
// service.
func (in *inspector) owner(f *file) error {
	b, err := readSmall(f.abs)
	if err != nil {
		return err
	}
	if len(b) == 0 {
		in.note(f.abs, noOffset, "empty: being written, or its writer died")
		return nil
	}
	o, err := discovery.DecodeOwner(b)
	switch {
	case err != nil:
		in.refused(f.abs, noOffset, "owner record", "a valid record", err)
		return nil
	case f.svc == nil: // There is no service to compare with.
	case o.Service != f.svc.id || uint64(o.Generation) != f.generation:
		in.damage(f.abs, noOffset, "owner record", fmt.Sprintf("service %s generation %d", f.svc.id, f.generation),
			fmt.Sprintf("service %s generation %s", o.Service, o.Generation))
		return nil
	}
	in.Items++
	in.line(f.abs, noOffset, "owner", field{"service", o.Service.String()}, field{"host", o.Host.String()},
		field{"generation", uint64(o.Generation)}, field{"addresses", o.Addresses})
	return nil
}

// volume inspects a volume descriptor.
func (in *inspector) volume(f *file) error {
	b, err := readSmall(f.abs)
	if err != nil {
		return err
	}
	if len(b) == 0 && hasOtherEpoch(f) {
		in.note(f.abs, noOffset, "empty: being written, or its writer died: another epoch counts")
		return nil
	}
	v, err := discovery.DecodeVolume(b)
	if err != nil {
		in.refused(f.abs, noOffset, "volume descriptor", "a valid one", err)
		return nil
	}
	// Inside a store, the path volumes/ID/EPOCH must agree with the content.
	up := filepath.Dir(f.abs)
	isInStore := filepath.Base(filepath.Dir(up)) == "volumes"
	fitsPath := v.ID.String() == filepath.Base(up) && fsbackend.GenerationName(uint64(v.Epoch)) == f.name
	if isInStore && !fitsPath {
		in.damage(f.abs, noOffset, "volume descriptor", fmt.Sprintf("volume %s epoch %s", filepath.Base(up), f.name),
			fmt.Sprintf("volume %s epoch %d", v.ID, v.Epoch))
		return nil
	}
	in.Items++
	in.line(f.abs, noOffset, "volume", field{"id", v.ID.String()}, field{"epoch", uint64(v.Epoch)},
		field{"created", v.Created.Format(time.RFC3339)}, field{"names", len(v.Names)},
		field{"slots", len(v.Slots)}, field{"classes", len(v.Classes)})
	// share counts the slots of each name server.
	share := make([]int, len(v.Names))
	for _, s := range v.Slots {
		share[s]++
	}
	for i, id := range v.Names {
		in.line(f.abs, noOffset, "name-server", field{"id", id.String()}, field{"slots", share[i]})
	}
	for _, c := range v.Classes {
		for _, id := range c.Servers {
			in.line(f.abs, noOffset, "object-server", field{"id", id.String()}, field{"class", c.Class})
		}
	}
	return nil
}

// hasOtherEpoch reports whether the directory of a volume descriptor also has the descriptor of
// another epoch.
func hasOtherEpoch(f *file) bool {
	entries, _ := os.ReadDir(filepath.Dir(f.abs))
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		// The name of a descriptor is its epoch, in the same padded form as a generation.
		return e.Name() != f.name && generationOf(e.Name()) > 0
	})
}

// tally inspects the result of a search for orphans.
func (in *inspector) tally(f *file) error {
	t, isValid, err := decodeSmall(in, f, discovery.DecodeTally, "count of orphans", "a valid one")
	if !isValid {
		return err
	}
	in.line(f.abs, noOffset, "orphans", field{"service", t.Server.String()}, field{"wall", t.Wall.Format(time.RFC3339)},
		field{"examined", t.Examined}, field{"unknown", t.Unknown})
	return nil
}

// id inspects a file that contains one id.
func (in *inspector) id(f *file) error {
	const enoughBytes = 64
	b, err := readStart(f.abs, enoughBytes)
	if err != nil {
		return err
	}
	text := strings.TrimSuffix(string(b), "\n")
	id, err := cluster.ParseID(text)
	const idLineBytes = 17 // 16 hex digits and a line feed
	if whole := err == nil && len(b) == idLineBytes; !whole {
		in.damage(f.abs, noOffset, f.name+" file", "16 hex digits and a line feed", fmt.Sprintf("%q", b))
		return nil
	}
	in.Items++
	in.line(f.abs, noOffset, f.name, field{"id", cluster.ServiceID(id).String()})
	return nil
}

// attributes inspects the record of the file system attributes of a service's directory.
func (in *inspector) attributes(f *file) error {
	b, err := readSmall(f.abs)
	if err != nil {
		return err
	}
	a, err := attributes.Parse(strings.TrimSuffix(string(b), "\n"))
	if err != nil {
		in.refused(f.abs, noOffset, "attributes", "valid ones", err)
		return nil
	}
	in.Items++
	in.line(f.abs, noOffset, "attributes", field{"text", a.String()})
	return nil
}

// fileIdentity inspects the file that identifies the files of a service, so that a copy is noticed.
func (in *inspector) fileIdentity(f *file) error {
	o, isValid, err := decodeSmall(in, f, discovery.DecodeFileIdentity, "origin file", "a valid one")
	if !isValid {
		return err
	}
	in.line(f.abs, noOffset, f.name, field{"inode", o.Inode}, field{"changed", o.Changed}, field{"suspect", o.Suspect})
	return nil
}

// reserve prints the size of a reserve. Its content has no meaning.
func (in *inspector) reserve(f *file) error {
	st, err := os.Stat(f.abs)
	if err != nil {
		return err
	}
	in.line(f.abs, noOffset, "reserve", field{"bytes", st.Size()})
	return nil
}

// decodeSmall reads and decodes a file that holds a single item. It reports invalid content as a
// finding, and then returns isValid false and no error. In that finding, what names the item, and
// want says what was expected.
func decodeSmall[T any](in *inspector, f *file, decode func([]byte) (T, error), what, want string) (
	item T, isValid bool, err error) {
	b, err := readSmall(f.abs)
	if err != nil {
		return item, false, err
	}
	item, err = decode(b)
	if err != nil {
		in.refused(f.abs, noOffset, what, want, err)
		return item, false, nil
	}
	in.Items++
	return item, true, nil
}
