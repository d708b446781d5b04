//go:build linux

package fusesim

import (
	"context"
	"strconv"
	"strings"
	"syscall"

	"github.com/hanwen/go-fuse/v2/fs"
	"golang.org/x/sys/unix"
)

// Files and directories have the extended attributes user.vstorage.*: replicas=norm[:min],
// failure-domain and tier. New files and directories inherit them from their directory. They exist
// only with Options.Stores. failure-domain and tier have no effect, because each directory of
// Options.Stores simulates a host of its own with one kind of disk.
const attrPrefix = "user.vstorage."

var attrNames = []string{"replicas", "failure-domain", "tier"}

var (
	_ fs.NodeSetxattrer    = (*node)(nil)
	_ fs.NodeGetxattrer    = (*node)(nil)
	_ fs.NodeListxattrer   = (*node)(nil)
	_ fs.NodeRemovexattrer = (*node)(nil)
)

// redundancy is the value of the attribute replicas.
type redundancy struct {
	norm  int // number of copies that a new file gets
	least int // number of copies without which a write fails
}

// oneCopy is the redundancy of a file without the attribute replicas.
var oneCopy = redundancy{1, 1}

const maxReplicas = 15

// parseRedundancy parses a value of the attribute replicas, which has the form norm[:min]. A new
// file gets "norm" copies, and a write needs "min" of them, by default 1. parseRedundancy reports
// whether the value is valid.
func parseRedundancy(s string) (redundancy, bool) {
	norm, least, hasLeast := strings.Cut(s, ":")
	var r redundancy
	var err error
	r.norm, err = strconv.Atoi(norm)
	if err != nil || r.norm < 1 || r.norm > maxReplicas {
		return oneCopy, false
	}
	r.least = 1
	if hasLeast {
		r.least, err = strconv.Atoi(least)
		if err != nil || r.least < 1 || r.least > r.norm {
			return oneCopy, false
		}
	}
	return r, true
}

// redundancyOf returns the attribute replicas of an open file, or oneCopy if it has no valid one.
func redundancyOf(fd int) redundancy {
	b := make([]byte, 32)
	n, err := unix.Fgetxattr(fd, attrPrefix+"replicas", b)
	if err != nil {
		return oneCopy
	}
	r, _ := parseRedundancy(string(b[:n]))
	return r
}

// checkAttr returns an error if value is not valid for the extended attribute name.
func (s *sim) checkAttr(name, value string) syscall.Errno {
	ok := false
	switch strings.TrimPrefix(name, attrPrefix) {
	case "replicas":
		var r redundancy
		r, ok = parseRedundancy(value)
		// r.norm is the number of copies. Each copy needs a directory of Options.Stores to itself.
		if ok && r.norm > len(s.opts.Stores) {
			return syscall.ENOSPC
		}
	case "failure-domain":
		switch value {
		// A failure domain can be given by its name or by its number.
		case "disk", "host", "rack", "row", "room", "0", "1", "2", "3", "4":
			ok = true
		}
	case "tier":
		ok = len(value) == 1 && value[0] >= '0' && value[0] <= '3'
	}
	if !ok {
		return syscall.EINVAL
	}
	return fs.OK
}

// Setxattr accepts only valid values of the attributes user.vstorage.*.
func (n *node) Setxattr(ctx context.Context, attr string, data []byte, flags uint32) syscall.Errno {
	if !strings.HasPrefix(attr, attrPrefix) {
		return syscall.EOPNOTSUPP
	}
	if errno := n.host.sim.checkAttr(attr, string(data)); errno != fs.OK {
		return errno
	}
	return n.LoopbackNode.Setxattr(ctx, attr, data, flags)
}

// Getxattr hides all attributes but user.vstorage.*.
func (n *node) Getxattr(ctx context.Context, attr string, dest []byte) (uint32, syscall.Errno) {
	if !strings.HasPrefix(attr, attrPrefix) {
		return 0, syscall.ENODATA
	}
	return n.LoopbackNode.Getxattr(ctx, attr, dest)
}

func (n *node) Listxattr(ctx context.Context, dest []byte) (uint32, syscall.Errno) {
	return n.LoopbackNode.Listxattr(ctx, dest)
}

func (n *node) Removexattr(ctx context.Context, attr string) syscall.Errno {
	return n.LoopbackNode.Removexattr(ctx, attr)
}

// inheritAttrs gives a new file or directory the attributes of its parent directory.
func (n *node) inheritAttrs(name string) {
	s := n.host.sim
	if s.stores == nil {
		return
	}
	for _, a := range attrNames {
		b := make([]byte, 32)
		if l, err := unix.Lgetxattr(s.abs(parentOf(name)), attrPrefix+a, b); err == nil {
			_ = unix.Lsetxattr(s.abs(name), attrPrefix+a, b[:l], 0)
		}
	}
}
