//go:build linux

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"ostor/fsbackend"
	"ostor/integration/internal/harness"
)

// disk is a file system on a loop device.
type disk struct {
	dir     string // the mount point
	kind    string // ext4, xfs or btrfs
	options string // the mount options
	image   string // the file behind the loop device
}

// rack is a set of disks that lose power at the same moment.
//
// The images of the disks are files in one more file system, an XFS. A loop device writes to the
// page cache of its image, and syncs the image when it is told to flush. So that page cache acts as
// the volatile write cache of a real disk. Shutting the XFS down drops these caches, and keeps all
// later writes away from the images. That works for each kind of file system on the disks.
type rack struct {
	images disk // the XFS that has the images of the other disks
	disks  []disk
	idle   disk // the first of disks; no server uses it, so only the test's own files are written to it
}

// newRack makes and mounts disks in base. Each line of the list has the directory of a disk, its
// file system, and optionally its mount options.
func newRack(base, list string) (*rack, error) {
	r := &rack{images: disk{dir: base + "/images", kind: "xfs", image: base + "/images.img"}}
	if err := r.images.create("256G"); err != nil {
		return nil, err
	}
	// Add one more disk, named "idle", which no server uses.
	for line := range strings.Lines("idle xfs\n" + list) {
		name, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		kind, options, _ := strings.Cut(rest, " ")
		d := disk{dir: filepath.Join(base, name), kind: kind, options: options,
			image: filepath.Join(r.images.dir, name+".img")}
		if err := d.create("24G"); err != nil {
			return nil, err
		}
		r.disks = append(r.disks, d)
	}
	r.idle = r.disks[0]
	return r, nil
}

// create makes the disk's image with a size such as "24G", formats it, and mounts it.
func (d disk) create(size string) error {
	if err := os.Mkdir(d.dir, 0o700); err != nil {
		return err
	}
	if _, err := command(hangTimeout, "truncate", "-s", size, d.image); err != nil {
		return err
	}
	if _, err := command(timeout, "mkfs."+d.kind, "-q", d.image); err != nil {
		return err
	}
	return d.mount()
}

func (d disk) mount() error {
	_, err := command(timeout, "mount", "-t", d.kind, "-o", "loop,"+d.options, d.image, d.dir)
	return err
}

// unmount unmounts the disk. It retries until the killed processes have closed their files.
func (d disk) unmount() error {
	err := harness.Within(hangTimeout).Retry(context.Background(), func() error { return unix.Unmount(d.dir, 0) })
	if err != nil {
		return fmt.Errorf("unmount %s: %w", d.dir, err)
	}
	return nil
}

// settle syncs all disks, so that they are like storage that was set up long ago. Before that it
// writes a control file to each disk, which must survive a power cut.
func (r *rack) settle() error {
	for _, d := range r.disks {
		if err := os.WriteFile(filepath.Join(d.dir, syncedControl), oldBytes, 0o600); err != nil {
			return err
		}
	}
	// Sync the file system with the images last, because the syncs of the disks write to it.
	for _, d := range append(slices.Clone(r.disks), r.images) {
		if _, err := command(timeout, "sync", "-f", d.dir); err != nil {
			return err
		}
	}
	return nil
}

// The ioctl XFS_IOC_GOINGDOWN shuts a file system down. With the flag NOLOGFLUSH it writes neither
// data nor its log before that (ioctl_xfs_goingdown(2)).
const (
	goingDown  = 0x8004587d
	noLogFlush = 2
)

// loopMajor is the major number of loop devices.
const loopMajor = 7

// cut cuts the power of all disks. They lose all that is not durable, and all further I/O fails.
func (r *rack) cut() error {
	dir, err := os.Open(r.images.dir)
	if err != nil {
		return err
	}
	defer dir.Close()

	// If the file system with the images were not mounted, its directory would belong to a file
	// system of this machine, which must not be shut down. So check that the directory is on a loop
	// device, and not on the device that has the image file.
	var ofDir, ofImage unix.Stat_t
	if err := errors.Join(unix.Fstat(int(dir.Fd()), &ofDir), unix.Stat(r.images.image, &ofImage)); err != nil {
		return err
	}
	if ofDir.Dev == ofImage.Dev || unix.Major(ofDir.Dev) != loopMajor {
		return fmt.Errorf("%s is not mounted from a loop device of this run", r.images.dir)
	}
	if err := unix.IoctlSetPointerInt(int(dir.Fd()), goingDown, noLogFlush); err != nil {
		return fmt.Errorf("shut %s down: %w", r.images.dir, err)
	}
	return nil
}

// restore mounts all disks again after a power cut. Their file systems then replay their journals.
func (r *rack) restore() error {
	// The file system that has the images of the other disks is unmounted last, and mounted first.
	for _, d := range append(slices.Clone(r.disks), r.images) {
		if err := d.unmount(); err != nil {
			return err
		}
	}
	for _, d := range append([]disk{r.images}, r.disks...) {
		if err := d.mount(); err != nil {
			return err
		}
	}
	return nil
}

// Each disk has two control files, which prove that a power cut is real: the synced file must
// survive it, and the unsynced one must not.
const (
	syncedControl   = "control-synced"
	unsyncedControl = "control-unsynced"
)

var (
	oldBytes = bytes.Repeat([]byte("o"), 4096)
	newBytes = bytes.Repeat([]byte("n"), 4096)
)

// writeControls makes changes that the next power cut must drop. Each disk gets a file that is not
// synced. On the disk that no server uses, it also overwrites the synced control file with a direct
// write, which reaches only the disk's write cache. That would not work on the other disks, where a
// server's next sync would flush the write.
func (r *rack) writeControls() error {
	for _, d := range r.disks {
		if err := os.WriteFile(filepath.Join(d.dir, unsyncedControl), newBytes, 0o600); err != nil {
			return err
		}
	}
	f, err := os.OpenFile(filepath.Join(r.idle.dir, syncedControl), os.O_WRONLY|unix.O_DIRECT, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	aligned := fsbackend.AlignedBuffer(len(newBytes))
	copy(aligned, newBytes)
	_, err = f.Write(aligned)
	return err
}

// checkControls reports whether the last power cut has dropped all unsynced changes that
// writeControls has made, and removes what is left of them. It returns an error if the power cut
// has harmed a file that was synced.
func (r *rack) checkControls() (dropped bool, err error) {
	dropped = true
	for _, d := range r.disks {
		synced, err := os.ReadFile(filepath.Join(d.dir, syncedControl))
		if err != nil {
			return false, err
		}
		// On the disk that no server uses, writeControls has overwritten the synced file with a
		// direct write. On all other disks, that file must be unchanged.
		if d == r.idle && bytes.Equal(synced, newBytes) {
			// The direct write has survived the power cut.
			dropped = false
		} else if !bytes.Equal(synced, oldBytes) {
			return false, fmt.Errorf("the cut has changed a file on %s that was synced", d.dir)
		}
		name := filepath.Join(d.dir, unsyncedControl)
		unsynced, err := os.ReadFile(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return false, err
		}
		if bytes.Equal(unsynced, newBytes) {
			dropped = false
		}
		// Remove the file, so that the next control is a new file. A file system may write a file
		// early if it replaces the contents of an existing one.
		if err := os.Remove(name); err != nil {
			return false, err
		}
	}
	if !dropped {
		// Restore the synced control files for the next cut.
		return false, r.settle()
	}
	return true, nil
}
