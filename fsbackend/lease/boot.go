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
	Number uint64 // counts the boots of the host, from 1
	ID     string // the kernel's boot id
}

// UnknownBoot is the number of a boot whose kernel shows no id, as in gVisor. Only a higher boot
// number proves that a process has ended (rule 4 in doc.go). No number is higher than this one, so
// a later boot never proves that a process of such a boot has ended.
const UnknownBoot = math.MaxUint64

// RegisterBoot returns this boot of a host. All processes of a boot get the same number, and later
// boots get higher ones. RegisterBoot creates the file that shows the number to other hosts, if it
// does not exist yet. hostDir is the directory of the host on the mount, control/hosts/<16hex>. It
// must exist.
//
// The host's directory may have been removed while the host was down. So the caller must remember
// the result in a host-local directory, and pass it as last next time. The parameter "last" is the
// zero value if there is no earlier result. [UnknownBoot] gets no file, and must not be remembered.
func RegisterBoot(fsys fsbackend.FS, hostDir string, last Boot) (Boot, error) {
	id, err := bootID()
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return Boot{Number: UnknownBoot}, nil
	}
	if err != nil {
		return Boot{}, fmt.Errorf("lease: read the kernel's boot id: %w", err)
	}
	id = strings.TrimSpace(id)
	number, err := registerBoot(fsys, hostDir, id, last)
	if err != nil {
		return Boot{}, fmt.Errorf("lease: register boot in %s: %w", hostDir, err)
	}
	return Boot{number, id}, nil
}

// registerBoot returns the number of the boot that has the given kernel boot id, and creates the
// boot's file if it is missing.
//
// The id is part of the file's name. So processes that start at the same time create the same name,
// and the file needs no content that could be half written. Two numbers for one boot would be
// dangerous: the higher one would prove that processes with the lower one have ended, although they
// run.
func registerBoot(fsys fsbackend.FS, hostDir, id string, last Boot) (uint64, error) {
	if id == "" || strings.ContainsAny(id, "/.") {
		return 0, fault.New(fault.Invalid, "the kernel returned the unusable boot id %q", id)
	}

	// If the boot has a file already, return the number in that file's name.
	names, err := fsys.List(hostDir)
	if err != nil {
		return 0, err
	}
	highest := uint64(0)
	for _, name := range names {
		number, listedID, ok := parseBoot(name)
		if !ok {
			continue
		}
		if listedID == id {
			// Sync the directory, because the process that created the boot's file may not have
			// done that yet.
			return number, fsys.SyncDir(hostDir)
		}
		highest = max(highest, number)
	}

	// This boot has no file yet. Take a number above all those on the mount, and above that of the
	// last boot that the host remembers (the argument "last").
	next := max(highest, last.Number) + 1
	// If this boot had a file that has been removed since, keep its number.
	if last.ID == id && last.Number > highest {
		next = last.Number
	}
	h, err := fsys.Create(fmt.Sprintf("%s/boot-%d.%s", hostDir, next, id))
	if err == nil {
		err = errors.Join(h.Sync(), h.Close())
	}
	// A full disk is no error. Without the file, other hosts only lack a proof that earlier boots
	// have ended. All processes of this boot still get the same number.
	if err != nil && !errors.Is(err, fs.ErrExist) && !errors.Is(err, fault.NoSpace) {
		return 0, err
	}
	return next, fsys.SyncDir(hostDir)
}

// parseBoot parses a file name of the form boot-<number>.<id>.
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

// newestBoot returns the number of a host's newest boot on the mount. It returns 0 if there is
// none, or if the host's directory cannot be listed.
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
