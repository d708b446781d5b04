package btree

import (
	"encoding/binary"
	"fmt"
	"strconv"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

// Sizes of format version 1. FORMAT.md has the tables, and says why a page has 8 KiB.
const (
	PageBytes     = 8192  // the size of a page
	MaxKeyBytes   = 3072  // longest key
	MaxValueBytes = 65536 // longest value

	formatVersion = 1

	pageMagic       = 0x3154424f // "OBT1"
	pageHeaderBytes = 40
	maxInlineBytes  = PageBytes / 4 // Longer values are stored in overflow pages.
	slotBytes       = 2             // the size of a slot, which holds the offset of one entry in its page
	// leafCellBytes is the size of the header of an entry in a leaf. The header has the lengths of
	// the key and of the value.
	leafCellBytes = 4
	// branchCellBytes is the size of the header of an entry in a branch. The header has the key's
	// length, the child's page id and the child's checksum.
	branchCellBytes  = 14
	overflowRefBytes = 16                          // reference to a long value: first page, length, checksum
	overflowSentinel = 0xffff                      // the value length that marks a long value
	overflowBytes    = PageBytes - pageHeaderBytes // payload of an overflow page
	maxRunPages      = (MaxValueBytes + overflowBytes - 1) / overflowBytes

	maxFilePages  = 65024 // The pages of one file must not outnumber the bits of a map page.
	dirEntryBytes = 32
	// dirLinkBytes is the size of the reference to the next directory page. In a directory page,
	// the reference comes before the entries.
	dirLinkBytes   = 16
	dirPageEntries = (PageBytes - pageHeaderBytes - dirLinkBytes) / dirEntryBytes

	maxGeneration = 1<<24 - 1
	maxFileNumber = 1<<24 - 1
	maxLevels     = 32

	// RootBytes is the length of an encoded Root.
	RootBytes = 96
	rootMagic = 0x3152424f // "OBR1"

	RingSlots      = 8
	RingSlotBytes  = 4096
	RingCopyOffset = 2048 // offset of a root's second copy in its slot of the ring, in another disk sector
)

// These lines check the sizes at compile time, because a negative constant cannot be converted to
// uint. In this order:
//
//   - A branch holds two of the longest separators.
//   - A leaf holds the longest key with the longest inline value.
//   - A map page has a bit for each page of a file.
//   - Offsets in a page fit into 16 bits.
//   - The second copy of a root fits into its slot.
const (
	_ = uint(PageBytes - pageHeaderBytes - 3*(slotBytes+branchCellBytes) - 2*MaxKeyBytes)
	_ = uint(PageBytes - pageHeaderBytes - slotBytes - leafCellBytes - MaxKeyBytes - maxInlineBytes)
	_ = uint((PageBytes-pageHeaderBytes)*8 - maxFilePages)
	_ = uint(1<<16 - 1 - PageBytes)
	_ = uint(RingSlotBytes - RingCopyOffset - RootBytes)
)

// Kinds of pages.
const (
	kindLeaf      = 1
	kindBranch    = 2
	kindOverflow  = 3
	kindMap       = 4
	kindDirectory = 5
)

var kindNames = [...]string{"?", "leaf", "branch", "overflow", "map", "directory"}

// TxID is the number of a transaction, which is an attempt to write a root. Each Apply takes the
// next number. 0 stands for the empty tree before the first Apply.
type TxID uint64

// PageID is the address of a page: 24 bits for the generation, 24 bits for the number of the file
// in the generation's directory, and 16 bits for the page in the file. File numbers start with 1,
// so 0 means "no page".
type PageID uint64

// Generation returns the generation that wrote the page.
func (id PageID) Generation() uint64 { return uint64(id >> 40) }

// File returns the number of the page's file.
func (id PageID) File() uint32 { return uint32(id>>16) & maxFileNumber }

// Offset returns the page's offset in its file, in bytes.
func (id PageID) Offset() int64 { return int64(id&0xffff) * PageBytes }

// index returns the number of the page within its file.
func (id PageID) index() int { return int(id & 0xffff) }

// file returns the generation and the number of the page's file.
func (id PageID) file() fileKey { return fileKey(id >> 16) }

// String returns generation, file and page number, as in "3/tree-001/17".
func (id PageID) String() string {
	return fmt.Sprintf("%d/%s/%d", id.Generation(), treeName(id.File()), id.index())
}

// fileKey is a PageID without the page: generation and file number. Keys sort by generation, then
// by number.
type fileKey uint64

func makeFileKey(gen uint64, file uint32) fileKey { return fileKey(gen<<24 | uint64(file)) }
func (k fileKey) generation() uint64              { return uint64(k >> 24) }
func (k fileKey) number() uint32                  { return uint32(k) & maxFileNumber }

// page returns the address of page i in the file.
func (k fileKey) page(i int) PageID { return PageID(uint64(k)<<16 | uint64(i)) }

// name returns the file's path for a service directory.
func (k fileKey) name(dir string) string {
	return fsbackend.GenerationDir(dir, k.generation()) + "/" + treeName(k.number())
}

// Names in a generation's directory.
const (
	RootsName  = "roots" // the ring of roots
	treePrefix = "tree-"
)

func treeName(number uint32) string { return fmt.Sprintf(treePrefix+"%03d", number) }

// ParseFileName returns the number in the name of a tree file, such as 7 for "tree-007". ok is
// false for all other names.
func ParseFileName(name string) (number uint32, ok bool) {
	digits, ok := strings.CutPrefix(name, treePrefix)
	n, err := strconv.ParseUint(digits, 10, 32)
	return uint32(n), ok && err == nil && n > 0 && n <= maxFileNumber && treeName(uint32(n)) == name
}

// ref is the address of a page and the checksum that the page must have.
type ref struct {
	id  PageID
	crc uint32 // the page's checksum field
}

// Root is one state of the tree. The zero Root is the empty tree before the first Apply.
type Root struct {
	Generation uint64 // the generation whose ring of roots holds this root
	TxID       TxID
	LSN        uint64 // The tree contains every change up to this log sequence number.
	Page       PageID // root page of the tree; 0 = no entries
	Directory  PageID // first page of the directory of files; 0 = no files
	Entries    uint64 // keys in the tree
	Pages      uint64 // pages that the root reaches, of all kinds
	Height     int    // levels of the tree; 0 = no entries, 1 = Page is a leaf

	pageCRC, dirCRC uint32
}

// IsZero reports whether r is the zero Root.
func (r Root) IsZero() bool { return r == Root{} }

func (r Root) page() ref      { return ref{r.Page, r.pageCRC} }
func (r Root) directory() ref { return ref{r.Directory, r.dirCRC} }

// Append appends the encoding of r to b. The encoding is RootBytes long, and FORMAT.md has its
// layout.
func (r Root) Append(b []byte) []byte {
	start := len(b)
	b = append(b, make([]byte, RootBytes)...)
	p := b[start:]
	le := binary.LittleEndian
	le.PutUint32(p[0:], rootMagic)
	le.PutUint16(p[8:], formatVersion)
	p[10] = byte(r.Height)
	le.PutUint32(p[12:], PageBytes)
	le.PutUint64(p[16:], r.Generation)
	le.PutUint64(p[24:], uint64(r.TxID))
	le.PutUint64(p[32:], r.LSN)
	le.PutUint64(p[40:], uint64(r.Page))
	le.PutUint32(p[48:], r.pageCRC)
	le.PutUint32(p[52:], r.dirCRC)
	le.PutUint64(p[56:], uint64(r.Directory))
	le.PutUint64(p[64:], r.Entries)
	le.PutUint64(p[72:], r.Pages)
	// The checksum, at offset 4, covers everything after it.
	le.PutUint32(p[4:], checksum.CRC32C(p[8:]))
	return b
}

// DecodeRoot decodes a root from the first RootBytes of b. It returns fault.Corrupt for bytes that
// are not a root, and fault.NotSupported for a root of another format version or page size.
func DecodeRoot(b []byte) (Root, error) {
	le := binary.LittleEndian
	switch {
	case len(b) < RootBytes:
		return Root{}, fault.New(fault.Corrupt, "btree: root has %d bytes, want %d", len(b), RootBytes)
	case le.Uint32(b) != rootMagic:
		return Root{}, fault.New(fault.Corrupt, "btree: root has magic %#x, want %#x", le.Uint32(b), rootMagic)
	}
	b = b[:RootBytes]
	// The offsets are those of Root.Append. The checksum at offset 4 covers everything after it.
	if got, want := checksum.CRC32C(b[8:]), le.Uint32(b[4:]); got != want {
		return Root{}, fault.New(fault.Corrupt, "btree: root has checksum %#x, want %#x", got, want)
	}
	if v := le.Uint16(b[8:]); v != formatVersion {
		return Root{}, fault.UnknownVersion("btree: the root", v)
	}
	if size := le.Uint32(b[12:]); size != PageBytes {
		return Root{}, fault.Wrap(fault.NotSupported, fault.ErrNewer, "btree: the root has pages of %d bytes", size)
	}
	r := Root{
		Generation: le.Uint64(b[16:]), TxID: TxID(le.Uint64(b[24:])), LSN: le.Uint64(b[32:]),
		Page: PageID(le.Uint64(b[40:])), pageCRC: le.Uint32(b[48:]),
		Directory: PageID(le.Uint64(b[56:])), dirCRC: le.Uint32(b[52:]),
		Entries: le.Uint64(b[64:]), Pages: le.Uint64(b[72:]), Height: int(b[10]),
	}
	return r, r.validate()
}

// validate returns fault.Corrupt if the root's fields contradict each other or exceed their limits.
// A tree without a root page must have neither levels nor entries, and vice versa.
func (r Root) validate() error {
	isEmpty := r.Page == 0
	isConsistent := (r.Height == 0) == isEmpty && (r.Entries == 0) == isEmpty
	if !isConsistent || r.Height > maxLevels || r.Generation > maxGeneration {
		return fault.New(fault.Corrupt,
			"btree: root of transaction %d contradicts itself: height %d, page %v, %d entries", r.TxID, r.Height,
			r.Page, r.Entries)
	}
	return nil
}

// dirEntry describes one tree file in the directory of files.
type dirEntry struct {
	key     fileKey
	live    uint32 // the number of the file's pages that the root reaches
	mapPage ref    // the file's map page; zero for a file of an older generation
}

// append appends the entry's encoding, which is dirEntryBytes long, to b.
func (e dirEntry) append(b []byte) []byte {
	le := binary.LittleEndian
	b = le.AppendUint64(b, uint64(e.key))
	b = le.AppendUint64(b, uint64(e.mapPage.id))
	b = le.AppendUint32(b, e.mapPage.crc)
	b = le.AppendUint32(b, e.live)
	return le.AppendUint64(b, 0) // The last 8 bytes are not used.
}

// decodeDirEntry decodes the output of dirEntry.append.
func decodeDirEntry(b []byte) dirEntry {
	le := binary.LittleEndian
	return dirEntry{
		key:     fileKey(le.Uint64(b)),
		mapPage: ref{PageID(le.Uint64(b[8:])), le.Uint32(b[16:])},
		live:    le.Uint32(b[20:]),
	}
}
