package format1

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"ostor/internal/base/checksum"
	"ostor/internal/control"
)

// Limits of a volume.
const (
	slots       = 4096
	slotsPerRow = 64 // how many slots one line of the translated control file has
	maxServers  = 1024
	maxClasses  = 16
)

type volume struct {
	ID      string    `json:"volume"`
	Epoch   uint64    `json:"epoch"`
	Created time.Time `json:"created"`
	Names   []string  `json:"name_servers"`
	Classes []class   `json:"storage_classes"`
	Slots   []string  `json:"slots"`
}

type class struct {
	Class   uint8    `json:"class"`
	Servers []string `json:"object_servers"`
}

// readVolume reads a volume descriptor of release 0.1.0, or a [Fence]. FORMAT.md has the layout.
func readVolume(b []byte) (any, error) {
	// The header has the length of the file, so a truncated file can be told from a damaged one.
	if len(b) < lengthAt+4 || uint64(len(b)) < uint64(binary.LittleEndian.Uint32(b[lengthAt:])) {
		return nil, control.ErrCut
	}
	r, err := newFields(b)
	if err != nil {
		return nil, err
	}

	// Read the header.
	r.bytes(8) // skip the magic number
	// A fence has a version of its own. For any other file, r.version records an error unless the
	// version is 1.
	if version := r.uint32(); version != fenceVersion {
		r.version(uint64(version))
	}
	r.check(uint64(r.uint32()) == uint64(len(b)), "length")
	v := volume{ID: r.id(), Epoch: r.uint64(), Created: r.time()}
	names := r.count(maxServers)
	classes := r.count(maxClasses)
	// The number of slots is followed by two bytes that must be zero.
	r.check(r.uint16() == slots && r.uint16() == 0, "number of slots")

	// Read the ids of the name servers, and then the slot table. The table is converted to text, as
	// rows of numbers.
	v.Names = r.ids(names)
	table := make([]string, slots)
	for i := range table {
		table[i] = strconv.Itoa(int(r.uint16()))
	}
	for row := range slices.Chunk(table, slotsPerRow) {
		v.Slots = append(v.Slots, strings.Join(row, " "))
	}

	// Each storage class has its number, reserved bytes that must be zero, and its object servers.
	for range classes {
		number := r.uint8()
		zero := r.uint8()
		servers := r.count(maxServers)
		r.check(zero == 0 && r.uint32() == 0, "storage class")
		v.Classes = append(v.Classes, class{number, r.ids(servers)})
	}
	return v, r.end()
}

// The flags and the sizes of fields in a user record.
const (
	userSystem   = 1 << 0
	userDisabled = 1 << 1
	maxEmail     = 254
	suffixBytes  = 4            // the part of an access key that follows the user's id
	sealedBytes  = 12 + 40 + 16 // the nonce, the encrypted secret and the authentication tag
)

type user struct {
	ID       string    `json:"user"`
	Email    string    `json:"email"`
	System   bool      `json:"system"`
	Disabled bool      `json:"disabled"`
	Created  time.Time `json:"created"`
	Keys     []key     `json:"keys"`
}

type key struct {
	AccessKey    string    `json:"access_key"`
	Created      time.Time `json:"created"`
	SealedSecret []byte    `json:"sealed_secret"`
}

func readUser(b []byte) (any, error) { return parseUser(b) }

// parseUser reads a user record of release 0.1.0. FORMAT.md has the layout.
func parseUser(b []byte) (user, error) {
	r, err := newFields(b)
	if err != nil {
		return user{}, err
	}
	r.bytes(4) // skip the magic number
	r.version(uint64(r.uint16()))
	flags := r.uint16()
	u := user{ID: r.id(), Created: r.time(), System: flags&userSystem != 0, Disabled: flags&userDisabled != 0}
	emailBytes := r.count(maxEmail)
	keys := r.uint8()
	// A reserved byte and all unknown flags must be zero.
	r.check(r.uint8() == 0 && flags&^(userSystem|userDisabled) == 0, "flags")
	u.Email = r.text(emailBytes)
	for range keys {
		// A key has the end of its access key, its creation time and its encrypted secret.
		u.Keys = append(u.Keys, key{u.ID + r.text(suffixBytes), r.time(), r.bytes(sealedBytes)})
	}
	return u, r.end()
}

const (
	deleteBucket  = 1 // the code of the only operation that an intent can have
	maxBucketName = 255
)

type intent struct {
	Operation string    `json:"operation"`
	Forced    bool      `json:"forced"`
	Bucket    string    `json:"bucket"`
	Name      string    `json:"name"`
	Attempt   string    `json:"attempt"`
	Begun     time.Time `json:"begun"`
	Takeovers uint32    `json:"takeovers"`
}

// readIntent reads an intent of release 0.1.0. FORMAT.md has the layout.
func readIntent(b []byte) (any, error) {
	r, err := newFields(b)
	if err != nil {
		return nil, err
	}
	r.bytes(4) // skip the magic number
	r.version(uint64(r.uint16()))
	r.check(r.uint8() == deleteBucket, "operation")
	flags := r.uint8()
	r.check(flags <= 1, "flags")
	i := intent{Operation: "delete-bucket", Forced: flags == 1, Bucket: r.id(), Attempt: r.id(), Begun: r.time(),
		Takeovers: r.uint32()}
	i.Name = r.text(r.count(maxBucketName))
	return i, r.end()
}

// fields reads the fields of a binary file in their order. It remembers the first error, which its
// method end returns. Fields beyond the end of the file read as zero.
type fields struct {
	rest []byte
	verdict
}

// newFields verifies the CRC32C in the last four bytes of b, and returns a reader for the bytes
// before it.
func newFields(b []byte) (*fields, error) {
	at := len(b) - 4
	if at < 0 || binary.LittleEndian.Uint32(b[at:]) != checksum.CRC32C(b[:at]) {
		return nil, control.ErrChecksum
	}
	return &fields{rest: b[:at]}, nil
}

// end returns the first error, or an error when bytes are left.
func (r *fields) end() error {
	r.check(len(r.rest) == 0, "length")
	return r.err
}

// bytes reads the next n bytes. If fewer are left, it records an error and returns zeros.
func (r *fields) bytes(n int) []byte {
	if n > len(r.rest) {
		r.check(false, "length")
		return make([]byte, n)
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *fields) uint8() uint8   { return r.bytes(1)[0] }
func (r *fields) uint16() uint16 { return binary.LittleEndian.Uint16(r.bytes(2)) }
func (r *fields) uint32() uint32 { return binary.LittleEndian.Uint32(r.bytes(4)) }
func (r *fields) uint64() uint64 { return binary.LittleEndian.Uint64(r.bytes(8)) }
func (r *fields) id() string     { return fmt.Sprintf("%016x", r.uint64()) }

// count reads a number of two bytes. If that is above limit, it records an error and returns limit.
func (r *fields) count(limit int) int {
	n := int(r.uint16())
	r.check(n <= limit, "count")
	return min(n, limit)
}

func (r *fields) ids(n int) []string {
	all := make([]string, n)
	for i := range all {
		all[i] = r.id()
	}
	return all
}

// text reads n bytes, which must be valid UTF-8.
func (r *fields) text(n int) string {
	b := r.bytes(n)
	r.check(utf8.Valid(b), "text")
	return string(b)
}

// time reads a time in milliseconds since 1970.
func (r *fields) time() time.Time {
	t, ok := timeOf(int64(r.uint64()))
	r.check(ok, "time")
	return t
}
