package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/base/together"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/control/format1"
	"ostor/internal/fault"
)

// Limits of an owner file.
const (
	MaxAddresses    = 8
	MaxAddressBytes = 256
)

var ownerKind = control.Kind{Name: "owner", Version: 1}

// Owner says which process answers for a service.
type Owner struct {
	Service    cluster.ServiceID  `json:"service"`
	Host       cluster.HostID     `json:"host"`
	Generation cluster.Generation `json:"generation"`
	// Addresses are "unix:/path" or "tcp:host:port", the preferred one first: 1 to MaxAddresses,
	// each printable ASCII without spaces.
	Addresses []string `json:"addresses"`
}

// PublishOwner writes the owner file of a generation. Once the file is durable, other processes
// send their requests to o.Addresses. dir is the service's directory, and o.Generation must hold
// the claim. PublishOwner returns fault.Exists when that generation has published an owner before.
func PublishOwner(fsys fsbackend.FS, dir string, o Owner) error {
	if err := o.validate(); err != nil {
		return err
	}
	gen := fsbackend.GenerationDir(dir, uint64(o.Generation))
	if err := fsys.MkdirAll(gen); err != nil {
		return fmt.Errorf("discovery: publish owner: %w", err)
	}
	// Make the path to the generation's directory durable while the file is written.
	err := together.Do(func() error { return syncAbove(fsys, gen) },
		func() error { return createFile(fsys, gen+"/"+fsbackend.OwnerName, o.Append(nil)) })
	if err != nil {
		return fmt.Errorf("discovery: publish owner: %w", withKind(err))
	}
	announce(fsys, change{o.Service, uint64(o.Generation)})
	return nil
}

// ReplaceOwner is like PublishOwner, but the generation may have an owner file already. That
// happens if a full storage has refused the file's content, or if a process on a full disk has
// resumed the newest generation instead of claiming a new one (package lease). ReplaceOwner
// overwrites the file in place, which needs no free space. A reader that finds the file torn gets
// an error, and tries again.
func ReplaceOwner(fsys fsbackend.FS, dir string, o Owner) error {
	gen := fsbackend.GenerationDir(dir, uint64(o.Generation))
	name := gen + "/" + fsbackend.OwnerName
	if _, err := fsys.Stat(name); errors.Is(err, fs.ErrNotExist) {
		return PublishOwner(fsys, dir, o)
	}
	if err := o.validate(); err != nil {
		return err
	}
	if err := overwriteOwner(fsys, gen, o.Append(nil)); err != nil {
		return fmt.Errorf("discovery: replace owner: %w", err)
	}
	announce(fsys, change{o.Service, uint64(o.Generation)})
	return nil
}

// overwriteOwner durably overwrites the existing owner file in gen, the directory of a generation.
func overwriteOwner(fsys fsbackend.FS, gen string, content []byte) error {
	f, err := fsys.Open(gen + "/" + fsbackend.OwnerName)
	if err != nil {
		return err
	}
	if err := f.Truncate(int64(len(content))); err != nil {
		return errors.Join(err, f.Close())
	}
	return writeNewFile(fsys, f, gen, content)
}

// ReadOwner returns the owner of the service in dir, which is the one of the highest claim. It
// returns
//   - fault.NotFound when the service was never claimed,
//   - fault.Unavailable when the highest claim has no owner file yet, because the service starts or
//     is being taken over,
//   - fault.Corrupt when the file is damaged or belongs to another service.
func ReadOwner(fsys fsbackend.FS, dir string) (Owner, error) {
	g, err := highestClaim(fsys, dir)
	if err != nil {
		return Owner{}, err
	}
	return readOwnerOf(fsys, dir, g)
}

// highestClaim returns the highest generation that was claimed.
func highestClaim(fsys fsbackend.FS, dir string) (cluster.Generation, error) {
	names, err := fsys.List(dir + "/" + fsbackend.GenDir)
	if err != nil {
		return 0, fmt.Errorf("discovery: claims of %s: %w", dir, withKind(err))
	}
	_, g := numbers(names, claimSuffix)
	if g == 0 {
		return 0, fault.New(fault.NotFound, "discovery: %s was never claimed", dir)
	}
	return cluster.Generation(g), nil
}

// readOwnerOf reads the owner file of generation g of the service in dir. It returns
// fault.Unavailable if the file is missing or still empty.
func readOwnerOf(fsys fsbackend.FS, dir string, g cluster.Generation) (Owner, error) {
	name := fsbackend.GenerationDir(dir, uint64(g)) + "/" + fsbackend.OwnerName
	b, err := readFile(fsys, name)
	if err != nil && !errors.Is(err, fault.NotFound) {
		return Owner{}, fmt.Errorf("discovery: owner of %s: %w", dir, err)
	}
	o, err := DecodeOwner(b)
	if errors.Is(err, control.ErrEmpty) { // a missing file counts as empty too, because b is nil then
		return Owner{}, fault.New(fault.Unavailable, "discovery: generation %s of %s does not answer yet", g, dir)
	}
	if err != nil {
		return Owner{}, fmt.Errorf("discovery: owner file %s: %w", name, err)
	}
	if o.Generation != g || !strings.HasSuffix(dir, o.Service.String()) {
		return Owner{}, misplaced(name, fmt.Sprintf("generation %s of service %s", o.Generation, o.Service))
	}
	return o, nil
}

// Append encodes o as a control file (internal/control/FORMAT.md, "owner"), and appends the bytes
// to b.
func (o Owner) Append(b []byte) []byte { return control.Append(b, ownerKind, o) }

// DecodeOwner decodes the output of Append. It returns the errors of [control.Decode], and
// fault.Corrupt for impossible values.
func DecodeOwner(b []byte) (o Owner, err error) {
	// An owner file of release 0.1.0 is converted to the current format first.
	b, err = format1.Translate(b)
	if err != nil {
		return Owner{}, err
	}
	err = control.Decode(b, ownerKind, &o)
	if err != nil {
		return Owner{}, err
	}
	err = o.validate()
	if err != nil {
		return Owner{}, fault.Wrap(fault.Corrupt, err, "")
	}
	return o, nil
}

func (o Owner) validate() error {
	if o.Generation == 0 || o.Service == 0 {
		return fault.New(fault.Invalid, "owner: service or generation is missing")
	}
	if len(o.Addresses) == 0 || len(o.Addresses) > MaxAddresses {
		return fault.New(fault.Invalid, "owner: %d addresses, want 1 to %d", len(o.Addresses), MaxAddresses)
	}
	for _, a := range o.Addresses {
		if !validAddress(a) {
			return fault.New(fault.Invalid, "owner: invalid address %q", a)
		}
	}
	return nil
}
