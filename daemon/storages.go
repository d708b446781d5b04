package daemon

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"ostor/discovery"
	"ostor/discovery/configuration"
	"ostor/fsbackend"
	"ostor/gateway/audit"
	"ostor/gateway/traffic"
	"ostor/internal/base/atomicfile"
	"ostor/internal/fault"
	"ostor/internal/mounts"
	"ostor/internal/text/parse"
)

// Files of a storage, relative to its ostor directory.
const (
	// serviceNameFile contains the address of the configuration service. People may edit the file.
	serviceNameFile = "control/name"
	storageFile     = "control/storage" // the file that contains the URI of the storage
)

// MountedStorage is a storage of a cluster that this host mounts.
type MountedStorage struct {
	Path    string // path of the ostor directory
	URI     string
	Service string // address of the configuration service
}

// mountTimeout is how long a hanging mount can delay a command.
const mountTimeout = 3 * time.Second

// publishTimeout is how long a slow mount may take to store a new configuration.
const publishTimeout = 20 * time.Second

// OpenStorage reads which storage an ostor directory belongs to. It returns fault.NotFound for a
// directory that belongs to none.
func OpenStorage(path string) (s MountedStorage, err error) {
	for _, f := range []struct {
		name string
		into *string
	}{{storageFile, &s.URI}, {serviceNameFile, &s.Service}} {
		b, err := parse.ReadFile(filepath.Join(path, f.name), parse.StateLimit)
		if errors.Is(err, os.ErrNotExist) {
			return s, fault.New(
				fault.NotFound,
				"%s is no storage of a cluster: make it one with ostor ctl init-storage",
				path,
			)
		}
		if err != nil {
			return s, err
		}
		*f.into = strings.TrimSpace(string(b))
	}
	s.Path = path
	return s, nil
}

// mountLocks has a lock for each mount point, in the form of a channel with capacity 1. Only the
// holder of the lock uses the mount. So a hanging mount blocks one goroutine, however often it is
// tried.
var mountLocks sync.Map

// onMount returns what f returns. It runs f in a goroutine, because the mount may hang. It returns
// false when ctx ends first. Calls with the same value of the parameter "point", which names the
// mount, run one at a time.
func onMount[T any](ctx context.Context, point string, f func() T) (result T, ok bool) {
	stored, _ := mountLocks.LoadOrStore(point, make(chan struct{}, 1))
	lock := stored.(chan struct{})
	select {
	case lock <- struct{}{}: // This takes the lock, which the goroutine below releases.
	case <-ctx.Done():
		return result, false
	}
	done := make(chan T, 1)
	go func() {
		defer func() { <-lock }()
		done <- f()
	}()
	select {
	case result = <-done:
		return result, true
	case <-ctx.Done():
		return result, false
	}
}

// FindStorages returns the storages that this host mounts. It finds the directories that
// InitStorage has prepared directly below a mount point, and the storage with which the host was
// added. It skips mounts that do not answer.
func FindStorages(ctx context.Context) ([]MountedStorage, error) {
	ctx, cancel := context.WithTimeout(ctx, mountTimeout)
	defer cancel()
	return findStorages(ctx)
}

// findStorages is FindStorages without the time limit.
func findStorages(ctx context.Context) ([]MountedStorage, error) {
	points, err := systemTables.mountPoints()
	if err != nil {
		return nil, err
	}
	// Leave out the root and the mounts of the system.
	points = slices.DeleteFunc(points, func(p string) bool {
		return p == "/" || slices.ContainsFunc([]string{"/proc", "/sys", "/dev", "/run", "/boot"},
			func(d string) bool { return within(p, d) })
	})
	slices.Sort(points)
	points = slices.Compact(points)

	// Search all mounts in parallel, so that one that hangs does not delay the others.
	found := make(chan []MountedStorage, len(points))
	for _, p := range points {
		go func() {
			list, _ := onMount(ctx, p, func() []MountedStorage { return storagesOn(p) })
			found <- list
		}()
	}
	var all []MountedStorage
	// The search finds only directories right below a mount point, but this host's own storage can
	// be at any depth.
	if own := memberMount(); own != "" {
		all, _ = onMount(ctx, own, func() []MountedStorage {
			if s, err := OpenStorage(own); err == nil {
				return []MountedStorage{s}
			}
			return nil
		})
	}
	for range points {
		all = append(all, <-found...)
	}
	slices.SortFunc(all, func(a, b MountedStorage) int { return strings.Compare(a.Path, b.Path) })
	return slices.Compact(all), nil
}

// storagesOn returns the storages in a mounted file system. It skips the directories of untrusted
// users, who could pretend to be the cluster.
func storagesOn(point string) (list []MountedStorage) {
	names, _ := filepath.Glob(filepath.Join(point, "*", storageFile))
	for _, n := range names {
		path := strings.TrimSuffix(n, "/"+storageFile)
		if !trusted(path, point) || !trusted(filepath.Join(path, "control"), point) {
			continue
		}
		if s, err := OpenStorage(path); err == nil {
			list = append(list, s)
		}
	}
	return list
}

// trusted reports whether a directory belongs to root, to this user, to the services' user, or to
// the owner of the mount point. The last case is for NFS, which shows root's files as owned by
// another user.
func trusted(path, point string) bool {
	owner := ownerOf(path)
	return owner >= 0 && slices.Contains([]int{0, os.Geteuid(), serviceUser(), ownerOf(point)}, owner)
}

// PublishConfiguration writes the configuration s to each of its storages that this host mounts. It
// returns the newest configuration that these storages have afterwards, or nil if this host mounts
// none of them.
func PublishConfiguration(ctx context.Context, s *configuration.State) (newest *configuration.State, err error) {
	ctx, cancelAll := context.WithTimeout(ctx, publishTimeout)
	defer cancelAll()
	searching, cancel := context.WithTimeout(ctx, publishTimeout/2)
	defer cancel()
	mounted, err := findStorages(searching)
	if err != nil {
		return nil, err
	}

	// An old copy of a storage can still be mounted, with the same URI, and belong to a former
	// cluster. Such a copy refuses the configuration with fault.Exists. Report that refusal only if
	// no other directory has the same URI. The map "taken" has the URIs for which such another
	// directory was found.
	taken := map[string]bool{}
	// The map "copies" has the refusals of the old copies, by URI.
	copies := map[string]error{}
	for _, m := range mounted {
		if !slices.ContainsFunc(s.Storages, func(t configuration.Storage) bool { return t.URI == m.URI }) {
			continue
		}
		p, ok := onMount(ctx, m.Path, func() published { return publishOn(m.Path, s) })
		if !ok {
			p.err = fault.New(fault.Unavailable, "the mount hangs")
		}
		failure := fault.Wrap(fault.KindOf(p.err), p.err, "publish the configuration in %s", m.Path)
		if errors.Is(p.err, fault.Exists) {
			copies[m.URI] = errors.Join(copies[m.URI], failure)
			continue
		}
		taken[m.URI] = true
		err = errors.Join(err, failure)
		if p.newest == nil {
			continue
		}
		if newest == nil || p.newest.Epoch > newest.Epoch {
			newest = p.newest
		}
	}
	for uri, failure := range copies {
		if !taken[uri] {
			err = errors.Join(err, failure)
		}
	}
	return newest, err
}

// published is the result of discovery.PublishConfiguration.
type published struct {
	newest *configuration.State
	err    error
}

// publishOn writes the configuration s to the storage in the directory path.
func publishOn(path string, s *configuration.State) (p published) {
	fsys, err := fsbackend.NewOS(path)
	if err != nil {
		return published{err: err}
	}
	p.newest, p.err = discovery.PublishConfiguration(fsys, s)
	return p
}

// IsMountPoint reports whether a file system is mounted on a directory.
func IsMountPoint(path string) (bool, error) {
	points, err := systemTables.mountPoints()
	if err != nil {
		return false, err
	}
	path, err = filepath.Abs(path)
	if err != nil {
		return false, err
	}
	return slices.Contains(points, path), nil
}

// SchemeOf returns the URI scheme for the storage in a directory, such as "cephfs" or "file".
func SchemeOf(path string) string { return cmp.Or(mounts.Judge(path).Scheme, "file") }

// GiveToServices makes the services' user the owner of a store, if this process runs as root and
// the host has that user. Other files in the directory keep their owners.
func GiveToServices(path string) error {
	user := serviceUser()
	if user <= 0 || os.Geteuid() != 0 {
		return nil
	}
	return fsbackend.ChownDir(path, []string{"control", "services", "volumes", audit.Dir, traffic.Dir}, user)
}

// InitStorage turns an ostor directory on a mounted file system into a storage of a cluster. The
// services' user becomes the owner if the directory is new. It also becomes the owner of a
// directory of root that is empty or has a store.
func InitStorage(path string, s MountedStorage) error {
	entries, readErr := os.ReadDir(path)
	if err := MakeDir(path); err != nil {
		return err
	}
	isNew := readErr != nil
	giveAway := isNew
	if !isNew && ownerOf(path) == 0 {
		giveAway = len(entries) == 0 || IsStore(path) == nil
	}
	if giveAway {
		// Ignore an error: a file system without owners refuses the change, and does not need it.
		_ = GiveToServices(path)
	}
	fsys, err := fsbackend.NewOS(path)
	if err != nil {
		return err
	}
	if err := makeDirs(fsys, "control"); err != nil {
		return err
	}
	if err := NameService(path, s.Service); err != nil {
		return err
	}
	return atomicfile.Replace(filepath.Join(path, storageFile), []byte(s.URI+"\n"), 0o600)
}

// NameService records the address of the configuration service in an ostor directory, where new
// hosts find it.
func NameService(path, address string) error {
	return atomicfile.Replace(filepath.Join(path, serviceNameFile), []byte(address+"\n"), 0o600)
}
