package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path"

	"ostor/fsbackend"
	"ostor/fsbackend/btree"
	"ostor/fsbackend/redolog"
	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

// Manifest says from which files a generation starts. It is written once, before the generation
// serves anything (FORMAT.md).
type Manifest struct {
	Generation uint64 // the generation that wrote the manifest
	Home       uint64 // the home generation: equal to Generation, or an older one whose files were inherited
	First      uint64 // LSN of the first record of this generation
	// Base is the root from which a recovery starts, unless the home generation has written a newer
	// one.
	Base btree.Root

	// Sealed lists the log segments of older generations that have records above Base, oldest
	// first. Only the bytes that an entry describes are valid.
	Sealed []redolog.Segment
}

// The layout of a manifest is in FORMAT.md. All sizes are in bytes.
const (
	manifestVersion    = 1
	manifestHeaderSize = 24
	manifestFixedSize  = manifestHeaderSize + 3*8 + 4 + btree.RootBytes + 4 // all but the sealed segments
	sealedSize         = 9*8 + 4 + 4                                        // the description of one sealed segment
	maxSealed          = 1 << 16                                            // most sealed segments in a manifest
	maxManifestBytes   = manifestFixedSize + maxSealed*sealedSize
)

var manifestMagic = [8]byte{'o', 's', 't', 'o', 'r', 'm', 'f', 's'}

// IsManifest reports whether a file that begins with b is a manifest.
func IsManifest(b []byte) bool { return bytes.HasPrefix(b, manifestMagic[:]) }

// Append appends the encoded manifest to b.
func (m *Manifest) Append(b []byte) []byte {
	// The header has the magic, the version, the checksum and the total length.
	start := len(b)
	b = append(b, manifestMagic[:]...)
	b = binary.LittleEndian.AppendUint32(b, manifestVersion)
	b = binary.LittleEndian.AppendUint32(b, 0) // the checksum, which is filled in at the end
	b = binary.LittleEndian.AppendUint64(b, uint64(manifestFixedSize+len(m.Sealed)*sealedSize))
	for _, v := range [...]uint64{m.Generation, m.Home, m.First} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}

	// The base root follows. All zeros stand for the empty tree.
	b = binary.LittleEndian.AppendUint32(b, btree.RootBytes)
	root := len(b)
	b = append(b, make([]byte, btree.RootBytes)...)
	if !m.Base.IsZero() {
		// The encoded root overwrites the zeros that were just appended.
		m.Base.Append(b[:root])
	}

	// The sealed segments come last. The two zeros in each one are reserved fields.
	b = binary.LittleEndian.AppendUint32(b, uint32(len(m.Sealed)))
	for i := range m.Sealed {
		s := &m.Sealed[i]
		for _, v := range [...]uint64{s.Header.Home, s.Number, s.Header.Sequence, uint64(s.SizeBytes),
			s.Header.Generation, s.Header.First, s.Last, uint64(s.End), 0} {
			b = binary.LittleEndian.AppendUint64(b, v)
		}
		b = binary.LittleEndian.AppendUint32(b, s.CRC)
		b = binary.LittleEndian.AppendUint32(b, 0)
	}

	const checksumAt, checkedFrom = 12, 16
	binary.LittleEndian.PutUint32(b[start+checksumAt:], checksum.CRC32C(b[start+checkedFrom:]))
	return b
}

// DecodeManifest decodes the output of Append. It does not set the field Dir of the sealed
// segments. It returns fault.NotSupported for an unknown version, and fault.Corrupt for anything
// else that is not a manifest.
func DecodeManifest(b []byte) (*Manifest, error) {
	bad := func(format string, args ...any) (*Manifest, error) {
		return nil, fault.New(fault.Corrupt, "manifest: "+format, args...)
	}

	// Check the header. It has the magic at offset 0, the version at 8, the checksum at 12, and the
	// total length at 16.
	switch {
	case len(b) < manifestHeaderSize: // the header is the same in all versions
		return bad("%d bytes, want %d at least", len(b), manifestFixedSize)
	case [8]byte(b[:8]) != manifestMagic:
		return bad("wrong magic")
	case binary.LittleEndian.Uint64(b[16:]) != uint64(len(b)):
		return bad("%d bytes, want %d", len(b), binary.LittleEndian.Uint64(b[16:]))
	}
	if got, want := checksum.CRC32C(b[16:]), binary.LittleEndian.Uint32(b[12:]); got != want {
		return bad("checksum %08x, want %08x", got, want)
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v != manifestVersion {
		return nil, fault.UnknownVersion("the manifest", v)
	}
	if len(b) < manifestFixedSize {
		return bad("%d bytes, want %d at least", len(b), manifestFixedSize)
	}

	// u64 and u32 take the next number from the front of b.
	u64 := func() uint64 {
		v := binary.LittleEndian.Uint64(b)
		b = b[8:]
		return v
	}
	u32 := func() uint32 {
		v := binary.LittleEndian.Uint32(b)
		b = b[4:]
		return v
	}
	b = b[manifestHeaderSize:]
	m := &Manifest{Generation: u64(), Home: u64(), First: u64()}
	// The base root follows, after its length. All zeros stand for the empty tree.
	if n := u32(); n != btree.RootBytes {
		return bad("root of %d bytes, want %d", n, btree.RootBytes)
	}
	if root := b[:btree.RootBytes]; !allZero(root) {
		var err error
		m.Base, err = btree.DecodeRoot(root)
		if err != nil {
			return nil, fault.Wrap(fault.Corrupt, err, "manifest: base")
		}
	}
	b = b[btree.RootBytes:]
	if n := u32(); uint64(n)*sealedSize != uint64(len(b)) {
		return bad("%d sealed segments in %d bytes", n, len(b))
	}
	// Decode the sealed segments. The two reserved fields of each one must be zero.
	for len(b) > 0 {
		s := redolog.Segment{Valid: true}
		s.Header.Home = u64()
		s.Number = u64()
		s.Header.Sequence = u64()
		s.SizeBytes = int64(u64())
		s.Header.Generation = u64()
		s.Header.First = u64()
		s.Last = u64()
		s.End = int64(u64())
		if u64() != 0 {
			return bad("unknown field is set")
		}
		s.CRC = u32()
		if u32() != 0 {
			return bad("unknown field is set")
		}
		s.Header.Number = s.Number
		s.Header.SizeBytes = uint64(s.SizeBytes)
		m.Sealed = append(m.Sealed, s)
	}
	if err := m.validate(); err != nil {
		return bad("%v", err)
	}
	return m, nil
}

func allZero(b []byte) bool {
	for _, c := range b {
		if c != 0 {
			return false
		}
	}
	return true
}

// validate checks that the fields of a decoded manifest are possible, and that no record is missing
// between the base and the last sealed segment.
func (m *Manifest) validate() error {
	if m.Home == 0 || m.Home > m.Generation {
		return fmt.Errorf("generation %d, home %d", m.Generation, m.Home)
	}
	next := m.Base.LSN + 1 // LSN of the first record that neither the base nor an earlier segment has
	for i := range m.Sealed {
		s := &m.Sealed[i]
		validHome := s.Header.Home != 0 && s.Header.Home < m.Generation
		// A segment may overlap the records before it, but must leave no gap. In a segment without
		// records, Last is one less than First.
		validFirst := s.Header.First != 0 && s.Header.First <= next
		validLast := s.Last+1 >= s.Header.First
		validSize := s.End >= redolog.HeaderBytes && s.End <= s.SizeBytes && s.SizeBytes <= 1<<40
		if !validHome || !validFirst || !validLast || !validSize {
			return fmt.Errorf("impossible sealed segment %d", i)
		}
		next = max(next, s.Last+1)
	}
	if m.First < next {
		return fmt.Errorf("first LSN %d, want %d at least", m.First, next)
	}
	return nil
}

// ReadManifest reads the manifest of a generation of the service in dir. It returns fs.ErrNotExist
// when there is none, and fault.Corrupt when it is damaged or incomplete.
func ReadManifest(fsys fsbackend.FS, dir string, generation uint64) (*Manifest, error) {
	name := path.Join(fsbackend.GenerationDir(dir, generation), fsbackend.ManifestName)
	var m *Manifest
	var err error
	// Bypass the host's cache first. If the result looks damaged, try an ordinary read too.
	for _, readAt := range [...]fsbackend.ReadFunc{fsbackend.File.ReadUncachedAt, fsbackend.File.ReadAt} {
		b, rerr := fsbackend.ReadFileBy(readAt, fsys, name, maxManifestBytes)
		if rerr != nil {
			return nil, fmt.Errorf("store: read manifest: %w", rerr)
		}
		m, err = DecodeManifest(b)
		if !errors.Is(err, fault.Corrupt) {
			break
		}
	}
	if err == nil && m.Generation != generation {
		err = &fault.Corruption{File: name, What: "manifest", Want: fmt.Sprintf("generation %d", generation),
			Got: fmt.Sprint(m.Generation)}
	}
	if err != nil {
		return nil, fmt.Errorf("store: %s: %w", name, err)
	}
	for i := range m.Sealed {
		m.Sealed[i].Dir = fsbackend.GenerationDir(dir, m.Sealed[i].Header.Home)
	}
	return m, nil
}

// makeDir creates the generation's directory, durably.
func (m *Manifest) makeDir(fsys fsbackend.FS, dir string) error {
	if err := fsys.MkdirAll(fsbackend.GenerationDir(dir, m.Generation)); err != nil {
		return err
	}
	return fsbackend.SyncDirs(fsys, dir, path.Join(dir, fsbackend.GenDir))
}

// write writes the manifest and its directory, durably.
func (m *Manifest) write(fsys fsbackend.FS, dir string) error {
	own := fsbackend.GenerationDir(dir, m.Generation)
	if err := m.makeDir(fsys, dir); err != nil {
		return err
	}
	f, err := fsys.Create(path.Join(own, fsbackend.ManifestName))
	if errors.Is(err, fs.ErrExist) {
		return fault.Wrap(fault.Exists, err, "generation %d was opened before: a store is opened once by each owner",
			m.Generation)
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteAt(m.Append(nil), 0); err != nil {
		return err
	}
	if err := f.Sync(); err != nil {
		return err
	}
	return fsys.SyncDir(own)
}
