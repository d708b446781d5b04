package lease

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"path"
	"strconv"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/fault"
)

// Boot is a boot of a host.
type Boot struct {
	Number uint64 // from 1
	ID     string // from the kernel
}

// UnknownBoot is the number of a boot whose kernel shows no id, as in gVisor. No boot has a
// higher number, so none proves the end of its processes (rule 4).
const UnknownBoot = math.MaxUint64

// RegisterBoot returns this boot of a host. All processes of a boot get the same number, and later
// boots get higher ones. RegisterBoot creates the file that shows the number to other hosts, if it
// does not exist yet. hostDir is the directory of the host on the mount, control/hosts/<16hex>. It
// must exist.
//
// The directory may have been removed while the host was away. So the host remembers in its local
// directory what RegisterBoot returned last. That is last, and the zero value if there is none.
// [UnknownBoot] gets no file, and is not to be remembered.
func RegisterBoot(fsys fsbackend.FS, hostDir string, last Boot) (Boot, error) {
	id, err := bootID()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return Boot{Number: UnknownBoot}, nil
	}
	if err != nil {
		return Boot{}, fmt.Errorf("lease: read the kernel's boot id: %w", err)
	}
	id = strings.TrimSpace(id)
	k, err := registerBoot(fsys, hostDir, id, last)
	if err != nil {
		return Boot{}, fmt.Errorf("lease: register boot in %s: %w", hostDir, err)
	}
	return Boot{k, id}, nil
}

// registerBoot registers the boot with the given id. The id is part of the file's name. So
// processes that start at the same time create the same name, and the file needs no content that
// could be half written. Two numbers for one boot would be dangerous: the higher one would prove
// that processes with the lower one have ended, although they run.
func registerBoot(fsys fsbackend.FS, hostDir, id string, last Boot) (uint64, error) {
	if id == "" || strings.ContainsAny(id, "/.") {
		return 0, fault.New(fault.Invalid, "the kernel returned the unusable boot id %q", id)
	}
	names, err := fsys.List(hostDir)
	if err != nil {
		return 0, err
	}
	highest := uint64(0)
	for _, name := range names {
		k, of, ok := parseBoot(name)
		if ok && of == id {
			return k, fsys.SyncDir(hostDir) // the process that created the name may not have synced it yet
		}
		if ok {
			highest = max(highest, k)
		}
	}
	next := max(highest, last.Number) + 1
	if last.ID == id && last.Number > highest { // the file of this boot was removed
		next = last.Number
	}
	h, err := fsys.Create(fmt.Sprintf("%s/boot-%d.%s", hostDir, next, id))
	if err == nil {
		err = errors.Join(h.Sync(), h.Close())
	}
	// Without the file, other hosts only lack a proof. All processes of this boot still get the
	// same number.
	if err != nil && !errors.Is(err, fs.ErrExist) && !errors.Is(err, fault.NoSpace) {
		return 0, err
	}
	return next, fsys.SyncDir(hostDir)
}

func parseBoot(name string) (k uint64, id string, ok bool) {
	rest, ok := strings.CutPrefix(name, "boot-")
	if !ok {
		return 0, "", false
	}
	digits, id, ok := strings.Cut(rest, ".")
	if !ok {
		return 0, "", false
	}
	k, err := strconv.ParseUint(digits, 10, 64)
	return k, id, err == nil && k > 0
}

// newestBoot returns the number of a host's newest boot on the mount, 0 if there is none.
func newestBoot(fsys fsbackend.FS, hostsDir string, host uint64) uint64 {
	names, err := fsys.List(path.Join(hostsDir, fmt.Sprintf("%016x", host)))
	if err != nil {
		return 0
	}
	newest := uint64(0)
	for _, name := range names {
		if k, _, ok := parseBoot(name); ok {
			newest = max(newest, k)
		}
	}
	return newest
}
