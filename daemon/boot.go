package daemon

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"ostor/fsbackend"
	"ostor/fsbackend/lease"
	"ostor/internal/base/atomicfile"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
	"ostor/internal/text/parse"
)

// registerBoot registers this boot of the host in hostDir on the mount, and returns the number of
// the boot. path is the directory of the store.
//
// It also saves the number in the host-local file boots/<store>. The numbers must keep growing, but
// other hosts remove hostDir when this host has been down for long (discovery.ForgetHost).
func registerBoot(fsys fsbackend.FS, hostDir, local, path string, log *slog.Logger) (uint64, error) {
	path, err := parse.RealPath(path)
	if err != nil {
		return 0, err
	}
	name := noteFile(local, "boots", path)
	last, err := readBoot(name)
	if err != nil {
		return 0, err
	}
	boot, err := lease.RegisterBoot(fsys, hostDir, last)
	if err != nil {
		return 0, fmt.Errorf("number this boot of the host: %w", err)
	}
	// Save the number, unless it is saved already. UnknownBoot must never be remembered.
	if boot == last || boot.Number == lease.UnknownBoot {
		return boot.Number, nil
	}
	err = MakeDir(filepath.Dir(name))
	if err == nil {
		err = atomicfile.Replace(name, fmt.Appendf(nil, "%d %s\n", boot.Number, boot.ID), 0o600)
	}
	// Only warn if the write fails, for example on a full disk. The next process tries again.
	if err != nil {
		log.Warn("cannot note the number of this boot of the host", logkey.Error, err)
	}
	return boot.Number, nil
}

// readBoot reads the boot that registerBoot has saved in a host-local file. It returns the zero
// value if the file does not exist.
func readBoot(name string) (b lease.Boot, err error) {
	text, err := os.ReadFile(name)
	if errors.Is(err, fs.ErrNotExist) {
		return b, nil
	}
	if err != nil {
		return b, fmt.Errorf("read the number of the last boot: %w", err)
	}
	if _, err := fmt.Sscanf(string(text), "%d %s\n", &b.Number, &b.ID); err != nil {
		return b, fault.New(fault.Corrupt, "%s does not hold the number and the id of a boot: remove it", name)
	}
	return b, nil
}
