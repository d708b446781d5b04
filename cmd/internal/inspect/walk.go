package inspect

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"ostor/discovery"
	"ostor/discovery/agent"
	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/lease"
	"ostor/fsbackend/redolog"
	"ostor/fsbackend/store"
	"ostor/gateway/audit"
	"ostor/gateway/traffic"
	"ostor/internal/cluster"
	"ostor/internal/control/format1"
	"ostor/internal/fault"
	"ostor/internal/health/maintenance"
	"ostor/internal/ops/move"
	"ostor/pools"
)

// inspector walks through the paths that the user has named, and inspects each file.
type inspector struct {
	*report
	ctx      context.Context
	services map[string]*service // by absolute path
}

// file is one file to inspect.
type file struct {
	abs        string
	name       string // the file's name, without its directory
	svc        *service
	generation uint64 // the generation whose directory has the file, or 0 if there is none
	fs         fsbackend.FS
	dir        string // the path of the service's directory within the field fs
	number     uint64 // the number of a log segment or tree file
}

// base returns the directory to which the names in f.fs are relative. It returns "" for a file
// outside of a service, because every name then stands for that file (see loneFS).
func (f *file) base() string {
	if f.svc == nil {
		return ""
	}
	return filepath.Dir(f.svc.abs)
}

// join returns the absolute path of the file name, which a fault.Corruption gives relative to the
// directory base. If either is empty, it returns abs, the file that is being inspected.
func join(base, abs, name string) string {
	if base == "" || name == "" {
		return abs
	}
	return filepath.Join(base, filepath.FromSlash(name))
}

// path inspects the file or directory that a user named.
func (in *inspector) path(arg string) error {
	abs, err := filepath.Abs(arg)
	if err != nil {
		return err
	}
	abs, err = filepath.EvalSymlinks(abs)
	if err != nil {
		return err
	}
	// Report only damage below this path, and print names as the user has spelled the path.
	in.under = abs
	in.report.name = func(name string) string {
		if rest, ok := strings.CutPrefix(name, abs); ok {
			return strings.TrimSuffix(arg, "/") + rest
		}
		return name
	}
	return filepath.WalkDir(abs, func(p string, d fs.DirEntry, err error) error {
		if cerr := in.ctx.Err(); cerr != nil {
			return cerr
		}
		switch {
		case errors.Is(err, fs.ErrNotExist) && p != abs:
			in.note(p, noOffset, "gone meanwhile: the service is running")
			return nil
		case err != nil:
			return err
		case d.IsDir():
			if s := in.serviceAt(p); s != nil {
				in.begin(s)
			}
			return nil
		case d.Type()&fs.ModeSocket != 0:
			return nil
		case !d.Type().IsRegular():
			in.note(p, noOffset, "not a regular file: left alone")
			return nil
		}
		return in.file(p)
	})
}

// serviceAt returns the service whose directory is p, or nil if p is another directory.
func (in *inspector) serviceAt(p string) *service {
	if s := in.services[p]; s != nil {
		return s
	}
	// The directory of a service is named by its id, and has a directory of generations.
	id, err := cluster.ParseID(filepath.Base(p))
	if err != nil || cluster.ServiceID(id).String() != filepath.Base(p) {
		return nil
	}
	if st, err := os.Stat(filepath.Join(p, fsbackend.GenDir)); err != nil || !st.IsDir() {
		return nil
	}
	osfs, err := openDir(filepath.Dir(p))
	if err != nil {
		return nil
	}
	s := &service{abs: p, id: cluster.ServiceID(id), fs: osfs, dir: filepath.Base(p)}
	in.services[p] = s
	return s
}

// generationOf returns the generation in the name of its directory, or in the first part of the
// name of a claim or release. It returns 0 for other names.
func generationOf(name string) uint64 {
	g, err := strconv.ParseUint(name, 10, 64)
	if err != nil || fsbackend.GenerationName(g) != name {
		return 0
	}
	return g
}

// file inspects one regular file.
func (in *inspector) file(p string) error {
	in.Files++
	if in.opts.Began != nil {
		in.opts.Began(p)
	}
	// The limit of printed lines applies to each file anew.
	in.lines = 0
	f := &file{abs: p, name: filepath.Base(p)}
	parent := filepath.Dir(p)
	// Find the file's service. The file can be SERVICE/gen/FILE or SERVICE/gen/GENERATION/FILE.
	switch {
	case filepath.Base(parent) == fsbackend.GenDir:
		f.svc = in.serviceAt(filepath.Dir(parent))
	case filepath.Base(filepath.Dir(parent)) == fsbackend.GenDir:
		f.generation = generationOf(filepath.Base(parent))
		if f.generation > 0 {
			f.svc = in.serviceAt(filepath.Dir(filepath.Dir(parent)))
		}
	}
	if f.svc != nil {
		f.fs = f.svc.fs
		f.dir = f.svc.dir
	} else {
		// The file is outside of a service. loneFS opens the file under any name, so f.dir is only
		// a placeholder.
		f.generation = 0
		f.fs = loneFS{path: p}
		f.dir = "lone"
	}

	// An error becomes a finding, so that the walk goes on. Only a cancellation ends it.
	err := in.dispatch(f)
	if errors.Is(err, fs.ErrNotExist) {
		in.note(p, noOffset, "gone meanwhile: the service is running")
		return nil
	}
	if err != nil && in.ctx.Err() == nil {
		in.failed(f.base(), p, "file", err)
		return nil
	}
	return err
}

// dispatch inspects a file according to its kind. The file's directory and name show the kind, or
// otherwise its first bytes do.
func (in *inspector) dispatch(f *file) error {
	up := filepath.Dir(f.abs)
	parent := filepath.Base(up)
	grandparent := filepath.Base(filepath.Dir(up))
	_, idErr := cluster.ParseID(parent)
	// The directory of a service, a volume or a host has an id as its name.
	parentIsID := idErr == nil

	// Take the name apart, and try the parsers for the names of the engine's files. The variable
	// "suffix" is all that follows the first dot.
	stem, suffix, _ := strings.Cut(f.name, ".")
	segment, isLog := redolog.ParseSegmentName(f.name)
	tree, isTree := btree.ParseFileName(f.name)
	durable, isHighWater := store.ParseHighWaterMark(f.name)
	isLease := suffix == "claim" || suffix == "release"
	isIDFile := f.name == "host" || f.name == "volume"
	isReplacement := strings.HasPrefix(f.name, "host.") || strings.HasPrefix(f.name, "origin.")

	// Files without a format to verify get just one line, made from their name. generationOf also
	// serves to parse the other padded numbers in names. It returns 0 for a text that is no such
	// number, and idOf returns 0 for a text that is no id.
	switch {
	case strings.HasPrefix(f.name, "cluster.key"):
		in.line(f.abs, noOffset, "secret", field{"text", "the cluster key: not read"})
		return nil
	case isText(f):
		in.line(f.abs, noOffset, "text", field{"what", f.name})
		return nil
	case strings.HasSuffix(up, "/"+discovery.BackupsDir) && slices.Contains(backupRecords, stem):
		in.line(f.abs, noOffset, "backup", field{"what", stem}, field{"name", suffix})
		return nil
	case strings.HasSuffix(up, "/"+maintenance.Dir) && idOf(stem) != 0:
		in.line(f.abs, noOffset, "maintenance", field{"host", stem}, field{"until", suffix})
		return nil
	case strings.HasSuffix(up, "/"+discovery.RepairsDir) && idOf(stem) != 0:
		in.line(f.abs, noOffset, "repairs", field{"service", stem})
		return nil
	case parent == "journal" && idOf(grandparent) != 0:
		in.line(f.abs, noOffset, "backup", field{"what", "journal"}, field{"name", f.name})
		return nil
	case isLog:
		f.number = segment
		return in.log(f)
	case isTree:
		f.number = uint64(tree)
		return in.tree(f)
	case f.name == btree.RootsName:
		return in.roots(f)
	case strings.HasPrefix(f.name, "pool-"):
		return in.pool(f)
	case f.name == fsbackend.ManifestName:
		return in.manifest(f)
	case f.name == fsbackend.OwnerName:
		return in.owner(f)
	case generationOf(stem) > 0 && isLease:
		return in.claim(f, generationOf(stem), suffix)
	case parent == fsbackend.GenDir && generationOf(stem) > 0:
		in.line(f.abs, noOffset, "mark", field{"generation", generationOf(stem)}, field{"what", suffix})
		return nil
	case f.generation > 0 && f.name == "reserve":
		return in.reserve(f)
	case f.generation > 0 && isHighWater:
		in.line(f.abs, noOffset, "high-water-mark", field{"durable_lsn", durable})
		return nil
	case parentIsID && f.name == store.KeepName:
		in.line(f.abs, noOffset, "mark", field{"what", "a rebuild left something out: old generations are kept"})
		return nil
	case parentIsID && isIDFile:
		return in.id(f)
	case parentIsID && f.name == "attributes":
		return in.attributes(f)
	case parentIsID && f.name == "origin":
		return in.fileIdentity(f)
	case parentIsID && isReplacement:
		in.note(f.abs, noOffset, "left from an unfinished replacement of the file of that name")
		return nil
	case parentIsID && strings.HasPrefix(f.name, "room."):
		return nil // A starting service writes this file to find out whether the storage is full.
	case parentIsID && grandparent == "volumes" && f.name == "removed":
		in.line(f.abs, noOffset, "removed", field{"volume", parent})
		return nil
	case parentIsID && grandparent == "volumes":
		return in.volume(f)
	// A file about a term of the two copies of a name server's records.
	case parentIsID && grandparent == "replicas" && generationOf(stem) > 0:
		in.line(f.abs, noOffset, "term", field{"home", parent}, field{"term", generationOf(stem)},
			field{"what", suffix})
		return nil
	case parentIsID && strings.HasPrefix(f.name, agent.OverwrittenPrefix):
		return nil // Two agents use this file to test the mount.
	case parentIsID && f.name == discovery.AddressGoneName:
		return nil // This marker tells ostor status that the host has lost its address.
	case move.IsOwnFile(f.name):
		return nil // ostor cluster move keeps its state in these files.
	// served/<service>.<generation> says which generation of a service has served last.
	case parent == "served" && idOf(stem) != 0:
		in.line(f.abs, noOffset, "served", field{"service", stem}, field{"generation", generationOf(suffix)})
		return nil
	// A loss record.
	case parent == "lost" && suffix != "":
		in.line(f.abs, noOffset, "lost", field{"kind", stem}, field{"what", suffix})
		return nil
	// left/<service> says that a service was removed from its volume.
	case parent == "left" && idOf(f.name) != 0:
		in.line(f.abs, noOffset, "left", field{"service", f.name})
		return nil
	// reserved/<service> keeps other hosts from using the id of a service.
	case parent == "reserved" && idOf(f.name) != 0:
		in.line(f.abs, noOffset, "reserved", field{"service", f.name})
		return nil
	case parent == "alive" && strings.HasSuffix(suffix, ".unreachable"):
		return in.unreachable(f)
	case parent == "alive" && f.name == "probe":
		return nil // A process uses this file to find out whether the mount answers.
	// The name of this file is a host's sign of life.
	case parent == "alive" && idOf(stem) != 0:
		number, since, _ := strings.Cut(suffix, ".")
		in.line(f.abs, noOffset, "alive", field{"host", stem}, field{"heartbeat", generationOf(number)},
			field{"since", generationOf(since)})
		return nil
	// changes/<position>.<id>.<number> announces a new generation or epoch.
	case parent == "changes" && generationOf(stem) > 0:
		id, number, _ := strings.Cut(suffix, ".")
		in.line(f.abs, noOffset, "change", field{"id", id}, field{"number", generationOf(number)})
		return nil
	// An object server's count of its orphans.
	case parent == "orphans" && idOf(stem) != 0:
		return in.tally(f)
	case parentIsID && slices.Contains([]string{audit.Dir, traffic.Dir}, grandparent):
		in.line(f.abs, noOffset, grandparent, field{"of", parent}, field{"name", f.name})
		return nil
	case parentIsID && strings.HasPrefix(f.name, "boot-"):
		in.line(f.abs, noOffset, "boot", field{"host", parent}, field{"name", f.name})
		return nil
	}
	return in.byMagic(f)
}

// isText reports whether a file is one of the plain texts of a store, which have no format to
// verify.
func isText(f *file) bool {
	// The texts are a file *.unit in the directory "alive", three files in "control", and two files
	// in the directory of each host.
	up := filepath.Dir(f.abs)
	stem, suffix, _ := strings.Cut(f.name, ".")
	// This file gives the time unit of a host's leases.
	if filepath.Base(up) == "alive" && strings.HasSuffix(suffix, ".unit") {
		return true
	}
	isControlText := f.name == "name" || f.name == "storage" || stem == "proof"
	if filepath.Base(up) == "control" && isControlText {
		return true
	}
	isHostText := stem == "metrics" || stem == "start-error"
	return isHostText && strings.HasSuffix(filepath.Dir(up), "/"+discovery.HostsDir)
}

// backupRecords are the prefixes of the file names in discovery.BackupsDir.
var backupRecords = []string{"afresh", "begun", "catalog", "copied-elsewhere", "damaged", "encrypted", "failed",
	"good", "maker", "place", "scheduled", "store", "unread", "verified"}

// idOf parses an id of 16 hex digits. It returns 0 for other names.
func idOf(name string) cluster.ServiceID {
	id, err := cluster.ParseID(name)
	if err != nil || cluster.ServiceID(id).String() != name {
		return 0
	}
	return cluster.ServiceID(id)
}

// byMagic inspects a file whose kind only its first bytes show.
func (in *inspector) byMagic(f *file) error {
	const magicBytes = 32
	b, err := readStart(f.abs, magicBytes)
	if err != nil {
		return err
	}
	switch kind := controlKind(b); {
	case redolog.IsSegment(b):
		return in.log(f)
	case btree.IsPage(b):
		return in.tree(f)
	case btree.IsRoot(b):
		return in.roots(f)
	case pools.IsPoolFile(b):
		return in.pool(f)
	case store.IsManifest(b):
		return in.manifest(f)
	case lease.IsClaim(b):
		const unknownGeneration, unknownKind = 0, ""
		return in.claim(f, unknownGeneration, unknownKind)
	case kind == "owner":
		return in.owner(f)
	case kind == "volume":
		return in.volume(f)
	case kind == "heartbeat":
		return in.heartbeat(f)
	case kind == "unreachable":
		return in.unreachable(f)
	case kind == "settings":
		return in.settings(f)
	case kind == "host-settings":
		return in.hostSettings(f)
	case kind == "configuration":
		return in.configuration(f)
	case kind == "orphans":
		return in.tally(f)
	case kind == "origin":
		return in.fileIdentity(f)
	}
	in.note(f.abs, noOffset, "unknown file: ostor knows neither its name nor its first bytes")
	return nil
}

// controlKind returns the kind of the control file that begins with start, and "" for other files.
func controlKind(start []byte) string {
	rest, ok := strings.CutPrefix(string(start), "ostor ")
	if !ok {
		// The file does not begin with "ostor KIND", but it may have the older format 1.
		return format1.Kind(start)
	}
	kind, _, _ := strings.Cut(rest, " ")
	return kind
}

// readStart returns the first n bytes of a file, fewer when it is shorter.
func readStart(abs string, n int64) ([]byte, error) { return readPart(abs, 0, n) }

// readPart returns n bytes of a file from offset off, or fewer if the file ends before. It bypasses
// the page cache.
func readPart(abs string, off, n int64) ([]byte, error) {
	const anyName = ""
	f, err := loneFS{path: abs}.OpenRead(anyName)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	b := make([]byte, n)
	k, err := f.ReadAt(b, off)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return b[:k], err
}

// loneFS is the file system for a file that was copied out of its directory. Every name opens that
// one file.
type loneFS struct {
	fsbackend.FS // nil, because only OpenRead is called
	path         string
}

func (l loneFS) OpenRead(string) (fsbackend.File, error) {
	osfs, err := openDir(filepath.Dir(l.path))
	if err != nil {
		return nil, err
	}
	defer func() { _ = osfs.Close() }() // The file stays open after its directory is closed.
	return osfs.OpenRead(filepath.Base(l.path))
}

// maxSmallBytes bounds the files that are read whole.
const maxSmallBytes = 8 << 20

// readSmall returns the whole content of a file. A file of more than maxSmallBytes counts as
// corrupt.
func readSmall(abs string) ([]byte, error) {
	// Try a small buffer first, because the cost of a read depends on the size of its buffer, even
	// if the file is shorter.
	const usual = 64 << 10
	b, err := readStart(abs, usual)
	if len(b) == usual {
		b, err = readStart(abs, maxSmallBytes+1)
	}
	if err == nil && len(b) > maxSmallBytes {
		err = fault.New(fault.Corrupt, "more than %d bytes", maxSmallBytes)
	}
	return b, err
}
