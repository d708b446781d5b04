package attributes

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"ostor/internal/fault"
	"ostor/internal/mounts"
)

// Setter gives attributes to directories of one file system.
type Setter struct {
	Attributes Attributes
	set        func(ctx context.Context, dir string) error

	// change is like set, but also changes the files that are in the directory already. It is nil
	// if the file system cannot do that.
	change func(ctx context.Context, dir string) error
	// The text in "instead" tells the administrator what to do if the field change is nil.
	instead string
}

// commandTimeout is how long a tool of a file system may take for one directory.
const commandTimeout = 30 * time.Second

// NewSetter finds out how the file system of root gives attributes to directories, and tries that
// on a temporary directory. It returns fault.NotSupported if the file system has no such
// attributes. The message then says what to do instead.
func NewSetter(ctx context.Context, root string, a Attributes) (*Setter, error) {
	s := &Setter{Attributes: a}

	// Set s up for the kind of file system that root is on.
	var err error
	switch mount := mounts.Judge(root); {
	case mount.Scheme == "vstorage":
		err = s.vstorage()
	case mount.Type == "fuse.ostor":
		err = s.simulator()
	case mount.Scheme == "cephfs":
		err = s.ceph(ctx)
	case mount.Scheme == "moosefs":
		err = s.moosefs(ctx, root)
	default:
		return nil, fault.New(fault.NotSupported, "the file system of %s (%s) has no attributes for directories: "+
			"configure copies with its own tools, and repeat the command without attributes", root, mount.Type)
	}
	if err != nil {
		return nil, err
	}
	if err := try(root, func(dir string) error { return s.set(ctx, dir) }); err != nil {
		return nil, fmt.Errorf("the file system refuses the attributes %s: %w", a, err)
	}
	return s, nil
}

// NewChanger returns a Setter on which to call Change. On CephFS, only the administrator can change
// a data pool. There, Change only checks that the directory's pool has the attributes.
func NewChanger(ctx context.Context, root string, a Attributes) (*Setter, error) {
	if mounts.Judge(root).Scheme != "cephfs" {
		return NewSetter(ctx, root, a)
	}
	return &Setter{Attributes: a, change: func(ctx context.Context, dir string) error {
		// This extended attribute has the name of the directory's data pool.
		pool := make([]byte, maxPolicy)
		n, err := unix.Getxattr(dir, "ceph.dir.layout.pool", pool)
		if err != nil {
			return fmt.Errorf("find the data pool: %w", err)
		}
		return checkPool(ctx, string(pool[:n]), a)
	}}, nil
}

// try makes a temporary directory below root, calls set for it, and removes it again.
func try(root string, set func(dir string) error) error {
	dir, err := os.MkdirTemp(root, ".attributes-")
	if err != nil {
		return err
	}
	return errors.Join(set(dir), os.Remove(dir))
}

// Set gives the attributes to a directory. Files that are made there later get them too.
func (s *Setter) Set(ctx context.Context, dir string) error {
	if err := s.set(ctx, dir); err != nil {
		return fmt.Errorf("give %s the attributes %s: %w", dir, s.Attributes, err)
	}
	return nil
}

// Change gives the attributes to a directory and to everything in it. It returns fault.NotSupported
// if the file system can't change existing files.
func (s *Setter) Change(ctx context.Context, dir string) error {
	if s.change == nil {
		return fault.New(fault.NotSupported, "this file system can't change the attributes of existing files: %s",
			s.instead)
	}
	if err := s.change(ctx, dir); err != nil {
		return fmt.Errorf("change the attributes of %s to %s: %w", dir, s.Attributes, err)
	}
	return nil
}

// run runs a tool of a file system, and returns what it prints.
func run(ctx context.Context, name string, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	var out, log strings.Builder
	cmd.Stdout = &out
	cmd.Stderr = &log
	err := cmd.Run()
	if errors.Is(err, exec.ErrNotFound) {
		return "", fault.New(fault.NotFound, "the command %s is missing: install the tools of the file system", name)
	}
	if err != nil {
		said := strings.TrimSpace(log.String() + out.String())
		return "", fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, said)
	}
	return out.String(), nil
}

// refusePolicy returns an error if the attributes include a policy. It is called for file systems
// that have no policies. system is the file system's name, for the message.
func (s *Setter) refusePolicy(system string) error {
	if s.Attributes.Policy != "" {
		return fault.New(fault.NotSupported, "%s has no named policies: give replicas, failure-domain and tier", system)
	}
	return nil
}

// vstorage sets s up for Virtuozzo Storage, whose command vstorage sets the attributes.
func (s *Setter) vstorage() error {
	s.set = func(ctx context.Context, dir string) error {
		// The manual of vstorage only shows calls with one attribute, so set them one by one.
		for _, item := range s.Attributes.list() {
			if _, err := run(ctx, "vstorage", "set-attr", "-R", dir, item); err != nil {
				return err
			}
		}
		// Read the attributes back, because vstorage may accept one without applying it.
		shown, err := run(ctx, "vstorage", "get-attr", dir)
		if err != nil {
			return err
		}
		return s.Attributes.compare(shown)
	}
	s.change = s.set
	return s.refusePolicy("Virtuozzo Storage")
}

// compare returns an error if the output of "vstorage get-attr" contradicts a. Some versions of
// vstorage do not show every attribute. An attribute that is not shown counts as correct.
func (a Attributes) compare(shown string) error {
	// Parse the lines that are attributes. The method set ignores the others.
	var has Attributes
	for line := range strings.Lines(shown) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		has.set(key, value)
	}

	// If a does not specify a minimum, the file system may choose any.
	if a.MinReplicas == 0 {
		has.MinReplicas = 0
	}
	if a.MinPieces == 0 {
		has.MinPieces = 0
	}

	// An attribute is wrong if it is both wanted and shown, but with different values.
	sameReplicas := has.Replicas == a.Replicas && has.MinReplicas == a.MinReplicas
	sameEncoding := has.Data == a.Data && has.Parity == a.Parity && has.MinPieces == a.MinPieces
	wrongReplicas := a.Replicas > 0 && has.Replicas > 0 && !sameReplicas
	wrongEncoding := a.Data > 0 && has.Data > 0 && !sameEncoding
	wrongDomain := a.FailureDomain != "" && has.FailureDomain != "" && has.FailureDomain != a.FailureDomain
	wrongTier := a.Tier != "" && has.Tier != "" && has.Tier != a.Tier
	if wrongReplicas || wrongEncoding || wrongDomain || wrongTier {
		return fault.New(fault.NotSupported, "vstorage accepts the attributes, but then shows %s", has)
	}
	return nil
}

// simulator sets s up for a mount of ostor-fuse, which offers the attributes of Virtuozzo Storage
// as extended attributes.
func (s *Setter) simulator() error {
	s.instead = "make another storage class, and copy the objects to it"
	s.set = func(_ context.Context, dir string) error {
		for _, item := range s.Attributes.list() {
			key, value, _ := strings.Cut(item, "=")
			err := unix.Setxattr(dir, "user.vstorage."+key, []byte(value), 0)
			if errors.Is(err, unix.ENOSPC) {
				return fault.Wrap(fault.Invalid, err,
					"%s needs more stores: start ostor-fuse with a --store for each copy", item)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", item, err)
			}
		}
		return nil
	}
	return s.refusePolicy("ostor-fuse")
}

// ceph sets s up for CephFS, where a directory's files are assigned to a data pool. The pool
// determines the number of copies, the failure domain and the disks.
func (s *Setter) ceph(ctx context.Context) error {
	s.instead = "change the data pool with ceph osd pool set POOL size N"

	// A policy names the pool. Without one, look for the pool that has the attributes.
	pool := s.Attributes.Policy
	if pool == "" {
		var err error
		pool, err = findPool(ctx, s.Attributes)
		if err != nil {
			return err
		}
	}
	s.set = func(_ context.Context, dir string) error {
		err := unix.Setxattr(dir, "ceph.dir.layout.pool", []byte(pool), 0)
		if errors.Is(err, unix.EINVAL) {
			return fault.Wrap(fault.NotFound, err, "%s is no data pool of this file system: add it with "+
				"ceph fs add_data_pool", pool)
		}
		if errors.Is(err, unix.EPERM) || errors.Is(err, unix.EACCES) {
			return fault.Wrap(fault.Denied, err, "the Ceph user of this mount may not choose pools: it needs the "+
				"capability \"p\" for the MDS")
		}
		return err
	}
	return nil
}

// moosefs sets s up for MooseFS, where a directory gets a storage class. Without a policy, it uses
// the built-in class for N copies on different servers. That class is named "N" in MooseFS 3 and
// "NCP" in MooseFS 4.
func (s *Setter) moosefs(ctx context.Context, root string) error {
	a := s.Attributes
	classes := []string{fmt.Sprint(a.Replicas), fmt.Sprintf("%dCP", a.Replicas)}
	switch {
	case a.Policy != "":
		classes = []string{a.Policy}
	// The built-in classes offer only a plain number of copies, on different hosts of tier 0. So
	// refuse an erasure code (a.Data), a minimum of copies, another tier, a missing number of
	// copies, and a failure domain that is larger than a host.
	case a.Data > 0, a.MinReplicas > 0, a.Tier != "" && a.Tier != "0", a.Replicas == 0,
		slices.Index(domains, a.FailureDomain) > slices.Index(domains, "host"):
		return fault.New(fault.NotSupported,
			"MooseFS needs a storage class for %s: make one with mfsscadmin, and give "+
				"policy=NAME. Without one, only replicas=N is possible, with failure-domain=host and tier=0", a)
	}

	// use returns a function that gives a directory the storage class.
	use := func(class string, options ...string) func(context.Context, string) error {
		return func(ctx context.Context, dir string) error {
			_, err := run(ctx, "mfssetsclass", append(options, class, filepath.Clean(dir))...)
			return err
		}
	}

	// Take the first class that MooseFS accepts for a temporary directory.
	var err error
	for _, class := range classes {
		err = try(root, func(dir string) error { return use(class)(ctx, dir) })
		if err == nil {
			s.set = use(class)
			s.change = use(class, "-r") // -r includes the directory's contents.
			return nil
		}
	}
	return fault.Wrap(fault.NotFound, err, "MooseFS has no storage class for %s (mfsscadmin shows and makes them)", a)
}
