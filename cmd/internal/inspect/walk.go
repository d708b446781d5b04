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

// inspector goes through paths.
type inspector struct {
	*report
	ctx      context.Context
	services map[string]*service // by absolute path
}

// file is one file to look at.
type file struct {
	abs        string
	name       string // last part
	svc        *service
	generation uint64 // of the directory; 0 = it lies in none
	fs         fsbackend.FS
	dir        string // of the service, within fs
	number     uint64 // of a segment or tree file
}

// base returns the directory that names in fs are relative to, "" when every name is the file
// itself.
func (f *file) base() string {
	if f.svc == nil {
		return ""
	}
	return filepath.Dir(f.svc.abs)
}

// join returns the absolute path of the file that a corruption names.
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
			in.note(p, 0, "gone meanwhile: the service is running")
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
			in.note(p, 0, "not a regular file: left alone")
			return nil
		}
		return in.file(p)
	})
}

// serviceAt returns the service whose directory p is, nil for another directory.
func (in *inspector) serviceAt(p string) *service {
	if s := in.services[p]; s != nil {
		return s
	}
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
	in.lines = 0
	f := &file{abs: p, name: filepath.Base(p)}
	parent := filepath.Dir(p)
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
		f.generation = 0
		f.fs = loneFS{path: p}
		f.dir = "lone"
	}
	err := in.dispatch(f)
	if errors.Is(err, fs.ErrNotExist) {
		in.note(p, 0, "gone meanwhile: the service is running")
		return nil
	}
	if err != nil && in.ctx.Err() == nil {
		in.failed(f.base(), p, "file", err)
		return nil
	}
	return err
}

// dispatch inspects a file by its kind. Its place and name show the kind, or otherwise its first
// bytes.
func (in *inspector) dispatch(f *file) error {
	inGen := filepath.Base(filepath.Dir(f.abs)) == fsbackend.GenDir
	note, suffix, _ := strings.Cut(f.name, ".")
	segment, isLog := redolog.ParseSegmentName(f.name)
	tree, isTree := btree.ParseFileName(f.name)
	durable, isHighWater := store.ParseHighWaterMark(f.name)
	up := filepath.Dir(f.abs)
	_, idErr := cluster.ParseID(filepath.Base(up))
	switch {
	case strings.HasPrefix(f.name, "cluster.key"):
		in.line(f.abs, 0, "secret", field{"text", "the cluster key: not read"})
		return nil
	case filepath.Base(up) == "control" && (f.name == "name" || f.name == "storage" || note == "proof"):
		in.line(f.abs, 0, "text", field{"what", f.name})
		return nil
	case strings.HasSuffix(filepath.Dir(up), "/"+discovery.HostsDir) && (note == "metrics" || note == "start-error"),
		filepath.Base(up) == "alive" && strings.HasSuffix(suffix, ".unit"):
		in.line(f.abs, 0, "text", field{"what", f.name})
		return nil
	case strings.HasSuffix(up, "/"+discovery.BackupsDir) && slices.Contains(backupRecords, note):
		in.line(f.abs, 0, "backup", field{"what", note}, field{"name", suffix})
		return nil
	case strings.HasSuffix(up, "/"+maintenance.Dir) && idOf(note) != 0:
		in.line(f.abs, 0, "maintenance", field{"host", note}, field{"until", suffix})
		return nil
	case strings.HasSuffix(up, "/"+discovery.RepairsDir) && idOf(note) != 0:
		in.line(f.abs, 0, "repairs", field{"service", note})
		return nil
	case filepath.Base(up) == "journal" && idOf(filepath.Base(filepath.Dir(up))) != 0:
		in.line(f.abs, 0, "backup", field{"what", "journal"}, field{"name", f.name})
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
	case generationOf(note) > 0 && (suffix == "claim" || suffix == "release"):
		return in.claim(f, generationOf(note), suffix)
	case inGen && generationOf(note) > 0:
		in.line(f.abs, 0, "mark", field{"generation", generationOf(note)}, field{"what", suffix})
		return nil
	case f.generation > 0 && f.name == "reserve":
		return in.reserve(f)
	case f.generation > 0 && isHighWater:
		in.line(f.abs, 0, "high-water-mark", field{"durable_lsn", durable})
		return nil
	case idErr == nil && f.name == store.KeepName:
		in.line(f.abs, 0, "mark", field{"what", "a rebuild left something out: old generations are kept"})
		return nil
	case idErr == nil && (f.name == "host" || f.name == "volume"):
		return in.id(f)
	case idErr == nil && f.name == "attributes":
		return in.attributes(f)
	case idErr == nil && f.name == "origin":
		return in.fileIdentity(f)
	case idErr == nil && (strings.HasPrefix(f.name, "host.") || strings.HasPrefix(f.name, "origin.")):
		in.note(f.abs, 0, "left from an unfinished replacement of the file of that name")
		return nil
	case idErr == nil && strings.HasPrefix(f.name, "room."):
		return nil // of a start that found out whether the storage is full
	case idErr == nil && filepath.Base(filepath.Dir(up)) == "volumes" && f.name == "removed":
		in.line(f.abs, 0, "removed", field{"volume", filepath.Base(up)})
		return nil
	case idErr == nil && filepath.Base(filepath.Dir(up)) == "volumes":
		return in.volume(f)
	case idErr == nil && filepath.Base(filepath.Dir(up)) == "replicas" && generationOf(note) > 0:
		in.line(
			f.abs,
			0,
			"term",
			field{"home", filepath.Base(up)},
			field{"term", generationOf(note)},
			field{"what", suffix},
		)
		return nil
	case idErr == nil && strings.HasPrefix(f.name, agent.OverwrittenPrefix):
		return nil // of a trial of the mount by two agents
	case idErr == nil && f.name == discovery.AddressGoneName:
		return nil // ostor status reports it
	case move.IsOwnFile(f.name):
		return nil // of ostor cluster move
	case filepath.Base(up) == "served" && idOf(note) != 0:
		in.line(f.abs, 0, "served", field{"service", note}, field{"generation", generationOf(suffix)})
		return nil
	case filepath.Base(up) == "lost" && suffix != "":
		in.line(f.abs, 0, "lost", field{"kind", note}, field{"what", suffix})
		return nil
	case filepath.Base(up) == "left" && idOf(f.name) != 0:
		in.line(f.abs, 0, "left", field{"service", f.name})
		return nil
	case filepath.Base(up) == "reserved" && idOf(f.name) != 0:
		in.line(f.abs, 0, "reserved", field{"service", f.name})
		return nil
	case filepath.Base(up) == "alive" && strings.HasSuffix(suffix, ".unreachable"):
		return in.unreachable(f)
	case filepath.Base(up) == "alive" && f.name == "probe":
		return nil // of a process that found out whether the mount answers
	case filepath.Base(up) == "alive" && idOf(note) != 0:
		number, since, _ := strings.Cut(suffix, ".")
		in.line(f.abs, 0, "alive", field{"host", note}, field{"heartbeat", generationOf(number)},
			field{"since", generationOf(since)})
		return nil
	case filepath.Base(up) == "changes" && generationOf(note) > 0:
		id, number, _ := strings.Cut(suffix, ".")
		in.line(f.abs, 0, "change", field{"id", id}, field{"number", generationOf(number)})
		return nil
	case filepath.Base(up) == "orphans" && idOf(note) != 0:
		return in.tally(f)
	case idErr == nil && slices.Contains([]string{audit.Dir, traffic.Dir}, filepath.Base(filepath.Dir(up))):
		in.line(f.abs, 0, filepath.Base(filepath.Dir(up)), field{"of", filepath.Base(up)}, field{"name", f.name})
		return nil
	case idErr == nil && strings.HasPrefix(f.name, "boot-"):
		in.line(f.abs, 0, "boot", field{"host", filepath.Base(up)}, field{"name", f.name})
		return nil
	}
	return in.byMagic(f)
}

// backupRecords begin the names of the files in discovery.BackupsDir.
var backupRecords = []string{"afresh", "begun", "catalog", "copied-elsewhere", "damaged", "encrypted", "failed",
	"good", "maker", "place", "scheduled", "store", "unread", "verified"}

// idOf reads an id of 16 digits; 0 is none.
func idOf(name string) cluster.ServiceID {
	id, err := cluster.ParseID(name)
	if err != nil || cluster.ServiceID(id).String() != name {
		return 0
	}
	return cluster.ServiceID(id)
}

func (in *inspector) byMagic(f *file) error {
	b, err := readStart(f.abs, 32)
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
		return in.claim(f, 0, "")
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
	in.note(f.abs, 0, "unknown file: ostor knows neither its name nor its first bytes")
	return nil
}

// controlKind returns the kind of the control file that begins with start, and "" for other files.
func controlKind(start []byte) string {
	rest, ok := strings.CutPrefix(string(start), "ostor ")
	if !ok {
		return format1.Kind(start)
	}
	kind, _, _ := strings.Cut(rest, " ")
	return kind
}

// readStart returns the first n bytes of a file, fewer when it is shorter.
func readStart(abs string, n int64) ([]byte, error) { return readPart(abs, 0, n) }

func readPart(abs string, off, n int64) ([]byte, error) {
	f, err := loneFS{path: abs}.OpenRead("")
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

// loneFS shows one file under every name: a file that was copied out of its directory.
type loneFS struct {
	fsbackend.FS // nil: nothing else is called
	path         string
}

func (l loneFS) OpenRead(string) (fsbackend.File, error) {
	osfs, err := openDir(filepath.Dir(l.path))
	if err != nil {
		return nil, err
	}
	defer func() { _ = osfs.Close() }() // the file stays open
	return osfs.OpenRead(filepath.Base(l.path))
}

// maxSmallBytes bounds the files that are read whole.
const maxSmallBytes = 8 << 20

func readSmall(abs string) ([]byte, error) {
	const usual = 64 << 10 // a read costs as much as its buffer, also when the file is shorter
	b, err := readStart(abs, usual)
	if len(b) == usual {
		b, err = readStart(abs, maxSmallBytes+1)
	}
	if err == nil && len(b) > maxSmallBytes {
		err = fault.New(fault.Corrupt, "more than %d bytes", maxSmallBytes)
	}
	return b, err
}
