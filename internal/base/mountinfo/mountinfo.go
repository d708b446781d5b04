// Package mountinfo reads the kernel's table of mounts, /proc/self/mountinfo. It has no goroutines
// and no locks.
package mountinfo

import (
	"fmt"
	"os"
	"slices"
	"strings"
)

// File is the table of the mounts that this process sees.
const File = "/proc/self/mountinfo"

// Mount is a line of the table, as proc_pid_mountinfo(5) describes it.
type Mount struct {
	ID, Parent string
	Device     string   // major:minor
	Root       string   // the directory within the file system that appears at the mount point
	Point      string   // the mount point
	Type       string   // such as ext4 or fuse.sshfs
	Source     string   // a device, a server, or whatever the file system shows there
	Options    []string // the options of the file system, without the per-mount options
}

// Parse returns the mounts of a table. It skips lines that it does not understand.
func Parse(table string) (all []Mount) {
	for line := range strings.Lines(table) {
		// A line looks like this:
		// 36 35 98:0 /root /mnt/point rw,noatime master:1 - ext4 /dev/sda1 rw,nobarrier
		fields := strings.Fields(line)
		dash := slices.Index(fields, "-")
		// The five fields that are read from the start must precede the dash, and the type must
		// follow it.
		if dash < 5 || dash+1 >= len(fields) {
			continue
		}
		m := Mount{ID: fields[0], Parent: fields[1], Device: fields[2], Root: Unescape(fields[3]),
			Point: Unescape(fields[4]), Type: fields[dash+1]}

		// The source and the options of the file system follow the type.
		rest := fields[dash+2:]
		if len(rest) > 0 {
			m.Options = strings.Split(rest[len(rest)-1], ",")
		}
		if len(rest) > 1 { // the source can be empty
			m.Source = Unescape(rest[0])
		}
		if m.Type == "fuse" && strings.HasPrefix(m.Source, "mfs#") {
			m.Type = "fuse.mfs" // MooseFS 3 reports no subtype
		}
		all = append(all, m)
	}
	return all
}

var escapes = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\043`, "#", `\134`, `\`)

// Unescape replaces the octal escapes that mount tables and /etc/fstab use.
func Unescape(s string) string { return escapes.Replace(s) }

// Of returns the mount that contains a path. The result is empty if the path can't be opened, or if
// the system has no table of mounts.
func Of(path string) Mount {
	f, err := os.Open(path)
	if err != nil {
		return Mount{}
	}
	defer func() { _ = f.Close() }()
	return OfDescriptor(int(f.Fd()))
}

// OfDescriptor is like [Of], for an open file.
func OfDescriptor(fd int) Mount {
	info, err := os.ReadFile(fmt.Sprintf("/proc/self/fdinfo/%d", fd))
	if err != nil {
		return Mount{}
	}
	return ByID(idIn(string(info)))
}

// idIn returns the mount id from the content of a file in /proc/self/fdinfo.
func idIn(fdinfo string) string {
	_, id, _ := strings.Cut(fdinfo, "mnt_id:")
	id, _, _ = strings.Cut(strings.TrimSpace(id), "\n")
	return id
}

// ByID returns the mount with the given id. The result is empty if this process sees no such mount.
func ByID(id string) Mount {
	table, err := os.ReadFile(File)
	if err != nil {
		return Mount{}
	}
	return find(string(table), id)
}

// find returns the mount with the given mount id from the text of a table, or an empty Mount.
func find(table, id string) Mount {
	for _, m := range Parse(table) {
		if m.ID == id {
			return m
		}
	}
	return Mount{}
}

// Has reports whether the file system has any of the options. An option with a value is written
// NAME=VALUE.
func (m Mount) Has(options ...string) bool {
	return slices.ContainsFunc(options, func(option string) bool { return slices.Contains(m.Options, option) })
}
