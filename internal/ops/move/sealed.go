package move

import (
	"errors"
	"io/fs"
	"path"
	"slices"
	"strings"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// These patterns match the files that make up nearly all bytes of a store. Each such file is sealed
// sooner or later, which means that its bytes stop changing.
const (
	poolFiles  = servicesDir + "/*/" + fsbackend.GenDir + "/*/pool-*"
	treeFiles  = servicesDir + "/*/" + fsbackend.GenDir + "/*/tree-*"
	usageFiles = usageDir + "/*/*.sum"
	auditFiles = auditDir + "/*/*.jsonl"
)

// canBeSealed reports whether a file is of a kind that stops changing at some point: a pool, a
// tree, a file with a gateway's totals of requests and bytes, or an audit log.
func canBeSealed(name string) bool {
	return matches(name, poolFiles, treeFiles, usageFiles, auditFiles)
}

// matches reports whether name matches any of the patterns, as path.Match sees it.
func matches(name string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		found, _ := path.Match(pattern, name) // the patterns are valid
		return found
	})
}

// isSealed reports whether the bytes of a file can no longer change. siblings are the sorted names
// in the file's directory. home is the home generation of the server to which the file belongs, or
// 0 if that generation is not known.
func isSealed(name string, siblings []string, home uint64) bool {
	base := path.Base(name)
	switch {
	case matches(name, poolFiles, treeFiles):
		// The generation must be older than the home generation. Generation names have a fixed
		// width, so they compare as strings.
		generation := path.Base(path.Dir(name))
		homeName := fsbackend.GenerationName(home)
		return len(generation) == len(homeName) && generation < homeName
	case matches(name, usageFiles):
		// A gateway counts the requests and bytes of each period of time in a .log file. When the
		// period ends, the gateway writes the totals to a .sum file, and then removes the .log
		// file. So the .sum file is final once the .log file is gone.
		_, hasLog := slices.BinarySearch(siblings, strings.TrimSuffix(base, ".sum")+".log")
		return !hasLog
	case matches(name, auditFiles):
		// An audit log is final once the log of a later month exists.
		return slices.ContainsFunc(siblings, func(other string) bool {
			return other > base && path.Ext(other) == path.Ext(base)
		})
	}
	return false
}

// Home returns the home generation of a server, which is the generation whose files it writes. It
// returns 0 if the server has never served. It reads the manifest of the generation that has served
// last, because no later start falls back to an older generation.
func Home(fsys fsbackend.FS, id cluster.ServiceID) (uint64, error) {
	var missing error
	// Retry, because a new owner can remove the manifest between the two reads.
	for range 3 {
		past, err := discovery.CheckFiles(fsys, id)
		if errors.Is(err, fault.NotFound) {
			return 0, nil
		}
		if err != nil {
			return 0, err
		}
		if past.Generation == 0 {
			return 0, nil
		}
		manifest, err := store.ReadManifest(fsys, discovery.ServiceDir(id), uint64(past.Generation))
		if err == nil {
			return manifest.Home, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return 0, err
		}
		missing = err
	}
	return 0, missing
}

// Server says how much of a server's data is not sealed, and so cannot be copied yet.
type Server struct {
	ID       cluster.ServiceID
	Home     uint64 // the server's home generation
	Unsealed int64  // roughly the bytes in its pools and its tree that a restart would seal
}

// Servers returns each server of a store that has ever served, with the amount of its data that is
// not sealed.
func Servers(fsys fsbackend.FS) ([]Server, error) {
	ids, err := discovery.Services(fsys)
	if err != nil {
		return nil, err
	}
	var servers []Server
	for _, id := range ids {
		home, err := Home(fsys, id)
		if err != nil {
			return nil, err
		}
		if home == 0 {
			continue
		}
		dir := fsbackend.GenerationDir(discovery.ServiceDir(id), home)
		names, err := fsbackend.ListIfExists(fsys, dir)
		if err != nil {
			return nil, err
		}
		s := Server{ID: id, Home: home}
		for _, base := range names {
			if name := path.Join(dir, base); canBeSealed(name) {
				info, _ := fsys.Stat(name) // A file that the server has just removed counts as empty.
				s.Unsealed += info.Size
			}
		}
		servers = append(servers, s)
	}
	return servers, nil
}
