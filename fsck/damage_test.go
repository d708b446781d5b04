package fsck

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"ostor/discovery"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/pools"
)

// spot is a byte of a file that a test damages.
type spot struct {
	service cluster.ServiceID
	file    string
	off     int64
	at      int64 // where the record, page or chunk begins, which is the offset that fsck reports
	what    string
}

// isNamedIn reports whether a report of fsck names the file and offset of the damaged byte. For a
// manifest, the file is enough.
func (x spot) isNamedIn(report string) bool {
	if x.what == "manifest" {
		return strings.Contains(report, x.file)
	}
	return strings.Contains(report, fmt.Sprintf("%s+%d", x.file, x.at))
}

// TestDamageAnywhere damages one byte in each kind of structure: each kind of page of the trees, a
// payload, a header and the system block of a pool file, a log record that recovery needs, a
// manifest, and a root. Each time fsck must name the file and the offset, and no read may return
// wrong bytes. Other objects must stay readable, or the service must refuse to start and name the
// damaged file.
func TestDamageAnywhere(t *testing.T) {
	t.Parallel()
	const names = 480
	const cleanStop, crash = false, true
	stopped := newSiteOf(t, names, cleanStop)
	killed := newSiteOf(t, names, crash)
	try := longtest.Sample(t, 5) // a quick run tries one case in five
	for _, tc := range []struct {
		what    string
		of      *site
		refused int // how many services may refuse to start: 0 or 1
		lost    int // how many names may become unreadable
		atLeast int // how many of the damaged spots must make a name unreadable
	}{
		{"leaf", stopped, 1, names, 4},
		{"branch", stopped, 1, names, 1},
		{"map", stopped, 1, names, 0},
		{"directory", stopped, 1, names, 0},
		{"payload", stopped, 0, 1, 3},
		{"header", stopped, 0, 0, 0},
		{"system block", stopped, 0, 0, 0},
		{"manifest", stopped, 1, names, 1},
		{"root", stopped, 0, 0, 0},
		{"log record", killed, 1, names, 1},
	} {
		if !try() {
			continue
		}
		t.Run(tc.what, func(t *testing.T) {
			t.Parallel()
			spots := (&site{T: t, fs: tc.of.fs, volume: tc.of.volume, orphan: tc.of.orphan}).spots(t, tc.what)
			if len(spots) == 0 {
				t.Fatalf("there is no %s to damage", tc.what)
			}
			// The variable "hit" counts the spots whose damage makes a name unreadable. "partly"
			// counts the spots whose damage still lets all services start and serve most names.
			// Damage in some leaves does not allow that: a service cannot start without its lists
			// of free blocks and of buckets that are being deleted.
			hit := 0
			partly := 0
			for i, x := range spots {
				// If there are many spots, try only about five of them.
				if len(spots) > 10 && i%(len(spots)/5) != 0 {
					continue
				}

				// Damage a copy of the site, and read all names from it.
				st := &site{T: t, orphan: tc.of.orphan, fs: tc.of.fs.CrashClone(memfs.Everything), volume: tc.of.volume,
					owners: maps.Clone(tc.of.owners), links: tc.of.links}
				st.damage(x.file, x.off)
				lost, refused := st.readAll(x)
				if lost > tc.lost || refused > tc.refused {
					t.Errorf("%s+%d: %d names are lost and %d services refuse, want at most %d and %d", x.file, x.off,
						lost, refused, tc.lost, tc.refused)
				}
				if lost > 0 {
					hit++
				}
				if lost < names/2 && refused == 0 {
					partly++
				}
				if tc.what == "root" {
					// Skip fsck for a root: recovery uses the second copy of the root, and
					// opening the service writes newer roots.
					continue
				}
				if lost == 0 && refused == 0 && tc.atLeast > 0 {
					continue // the damaged page is not in use
				}

				// fsck gets a fresh copy with the same damage.
				st.fs = tc.of.fs.CrashClone(memfs.Everything)
				st.owners = maps.Clone(tc.of.owners)
				st.damage(x.file, x.off)
				_, got := st.check(Options{Payloads: true})
				if all := strings.Join(got, "\n"); !x.isNamedIn(all) {
					t.Errorf("fsck does not name %s+%d:\n%.2000s", x.file, x.at, all)
				} else if tc.what == "payload" && !strings.Contains(all, "object") {
					t.Errorf("fsck does not name the object:\n%.2000s", all)
				}
			}
			if hit < tc.atLeast {
				t.Errorf("of %d damaged places %d cost a name, want at least %d", len(spots), hit, tc.atLeast)
			}
			if tc.what == "leaf" && partly < 3 {
				t.Errorf("only %d of %d damaged leaves leave the rest alone", partly, len(spots))
			}
			t.Logf("%d places, %d of them cost names, with %d most of the names are served", len(spots), hit, partly)
		})
	}
}

// damage flips one bit of the byte at offset off of a file.
func (st *site) damage(name string, off int64) {
	st.Helper()
	must.Succeed(st.T, st.fs.Flip(name, off, 0x10))
}

// spots returns the bytes to damage in one kind of structure, such as "leaf" or "header", in the
// files of all services.
func (st *site) spots(t *testing.T, what string) (list []spot) {
	t.Helper()
	for _, id := range append(st.volume.Objects(), st.volume.Names...) {
		root := discovery.ServiceDir(id) + "/gen"
		gens, err := st.fs.List(root)
		must.Succeed(t, err)
		for _, g := range gens {
			files, err := st.fs.List(root + "/" + g)
			if err != nil {
				continue // this entry is a claim, and not a directory
			}
			var generation uint64
			_, err = fmt.Sscanf(g, "%d", &generation)
			must.Succeed(t, err)
			for _, f := range files {
				list = append(list, st.spotsOf(t, what, spot{service: id, file: root + "/" + g + "/" + f, what: what},
					f, generation)...)
			}
		}
	}
	return list
}

// spotsOf returns the bytes to damage in one kind of structure, in the file x.file. what is the
// kind, and base is the file's name without its directory.
func (st *site) spotsOf(t *testing.T, what string, x spot, base string, generation uint64) (list []spot) {
	t.Helper()
	// add appends a spot. off is the offset of the byte to damage, which may be anywhere in the
	// structure, and the parameter "at" is the offset at which the structure begins.
	add := func(off, at int64) {
		x.off = off
		x.at = at
		list = append(list, x)
	}
	number, isTree := btree.ParseFileName(base)
	// The small numbers that are added to offsets choose some byte inside the structure.
	switch {
	case isTree:
		must.Succeed(t, btree.ScanFile(t.Context(), st.fs, discovery.ServiceDir(x.service), generation, number,
			func(p btree.PageInfo, _ []btree.PageEntry, err error) error {
				if p.Kind == what {
					add(p.ID.Offset()+40, p.ID.Offset())
				}
				return err
			}))
	case strings.HasPrefix(base, "pool-"):
		// Use the file's first block whose object has a name.
		first := true
		const payloads = false
		sys, err := pools.Inspect(t.Context(), st.fs, x.file, payloads,
			func(in pools.Inspected) error { return in.Err })
		must.Succeed(t, err)
		_, err = pools.Inspect(t.Context(), st.fs, x.file, payloads, func(in pools.Inspected) error {
			if !first || in.Header.Object == st.orphan.Object {
				return nil
			}
			first = false
			p := sys.File.Pool
			geo := sys.Geometry
			switch what {
			case "payload":
				add(geo.BlockOffset(p, in.Block)+int64(in.Header.Length)/2, geo.BlockOffset(p, in.Block))
			case "header":
				add(geo.HeaderOffset(p, in.Block)+20, geo.HeaderOffset(p, in.Block))
			case "system block":
				add(50, 0)
			}
			return nil
		})
		must.Succeed(t, err)
	case base == "manifest" && what == "manifest":
		add(60, 0)
	case base == "roots" && what == "root":
		// Damage each page of the roots file that contains a root.
		for off := int64(0); off < 64<<10; off += 4096 {
			if h, err := st.fs.OpenRead(x.file); err == nil {
				var b [8]byte
				if _, err := h.ReadAt(b[:], off); err == nil && b != [8]byte{} {
					add(off+20, off)
				}
				_ = h.Close()
			}
		}
	case strings.HasPrefix(base, "log-") && what == "log record":
		h, err := st.fs.OpenRead(x.file)
		must.Succeed(t, err)
		defer h.Close()
		size, err := h.Size()
		must.Succeed(t, err)
		b := make([]byte, size)
		_, _ = h.ReadAt(b, 0)
		// Find the records by their magic number, and use the one in the middle.
		var at []int64
		for off := 4096; off+40 < len(b); off += 8 {
			if string(b[off:off+4]) == "oRL1" {
				at = append(at, int64(off))
			}
		}
		if len(at) > 10 {
			add(at[len(at)/2]+30, at[len(at)/2])
		}
	}
	return list
}

// readAll starts the servers and reads every name. It returns the number of names that could not be
// read because of the damage x, and the number of servers that refused to start. Any other error
// fails the test.
func (st *site) readAll(x spot) (lost, refused int) {
	st.Helper()
	ctx := st.Context()
	// refuse counts a server that does not start. Its error must name the damaged file.
	refuse := func(err error) {
		namesFile := strings.Contains(err.Error(), x.file)
		if c, ok := errors.AsType[*fault.Corruption](err); ok {
			namesFile = c.File == x.file
		}
		if !errors.Is(err, fault.Corrupt) || !namesFile {
			st.Errorf("%s+%d: a service does not start: %v", x.file, x.off, err)
		}
		refused++
	}
	objects := st.cluster(nil)
	defer func() { _ = objects.Abandon() }() // the damage may make Abandon fail
	if err := objects.StartObject(ctx, 0); err != nil {
		refuse(err)
	}
	os := objects.Objects[0]
	names := st.cluster(nil)
	for i := range names.Names {
		if err := names.StartName(ctx, i); err != nil {
			refuse(err)
		}
		ns := names.Names[i]
		// The keys alternate between the two name servers.
		for k := i; k < len(st.links); k += 2 {
			key := fmt.Sprintf("k%d", k)
			if ns == nil || os == nil {
				lost++
				continue
			}
			want := strings.Repeat(key, 3000)
			e, err := ns.Lookup(ctx, cluster.LookupRequest{Bucket: 1, Key: key})
			var got bytes.Buffer
			if err == nil {
				err = os.ReadObject(ctx, e.Content.Object, 0, e.Size, &got)
			}
			switch {
			case err == nil && got.String() == want:
			case errors.Is(err, fault.Corrupt) && strings.HasPrefix(want, got.String()): // no wrong byte was sent
				lost++
			default:
				st.Errorf("%s+%d: %s: %d bytes, %v", x.file, x.off, key, got.Len(), err)
			}
		}
	}
	must.Succeed(st.T, names.Abandon())
	return lost, refused
}
