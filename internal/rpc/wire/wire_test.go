package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"os"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/testseed"
)

var rewrite = flag.Bool("rewrite", false, "add new messages to the golden file")

// message is a request or a reply of an operation.
type message struct {
	name   string                       // such as "LOOKUP request"
	zero   func() any                   // returns a pointer to a zero value
	encode func(b []byte, v any) []byte // v is a pointer to the value
	decode func(b []byte) (any, error)  // returns a pointer to the value
}

// hasMore reports whether the named message has fields that similar messages leave out: a set of
// slots, or the pieces of a part.
func hasMore(message string) bool {
	return strings.Contains(message, "_SHARE") || strings.HasPrefix(message, "USAGE") ||
		strings.Contains(message, "_PIECES")
}

// messageOf returns the message whose fields are listed by the function fields.
func messageOf[T any](name string, fields func(*codec, *T)) message {
	return message{name, func() any { return new(T) },
		func(b []byte, v any) []byte { return encode(b, v.(*T), fields) },
		func(b []byte) (any, error) {
			v, err := decode(b, fields)
			return &v, err
		}}
}

// messages returns the request and the reply of the call with this name.
func (c *call[S, Q, R]) messages(name string) []message {
	return []message{messageOf(name+" request", c.request), messageOf(name+" reply", c.reply)}
}

// messages returns only the request of RECORDS_OF, because its reply is the reply of the wrapped
// operation.
func (serveRecordsOf) messages(name string) []message {
	return []message{messageOf(name+" request", recordsOfFields)}
}

// messages returns the messages of all operations, ordered by code.
var messages = sync.OnceValue(func() (all []message) {
	for _, code := range slices.Sorted(maps.Keys(operations)) {
		if s, ok := operations[code].server.(interface{ messages(name string) []message }); ok {
			all = append(all, s.messages(operations[code].name)...)
		}
	}
	return all
})

// leavesZero reports whether the function fill must leave the named field of a message zero. full
// is the argument of fill, which asks for a message without empty fields.
func leavesZero(field string, full bool, message string) bool {
	switch field {
	case "Encrypted", "Notes", "Imported", "Reserved":
		// The golden file has the messages that fill makes with "full" set. That file is older than
		// these fields, so they must stay zero in such messages.
		return full
	case "Pieces":
		return full && !hasMore(message)
	case "EndOf", "Closing":
		// only these messages encode the two fields
		return !strings.HasPrefix(message, "USAGE_CLOSING")
	}
	return false
}

// fill sets every field below v to a random value. If full is false, that value may be nil, empty
// or zero. message is the name of the message that v belongs to.
func fill(r *rand.Rand, v reflect.Value, full bool, message string) {
	if v.Type() == reflect.TypeFor[time.Time]() {
		if full || r.IntN(4) > 0 {
			v.Set(reflect.ValueOf(time.UnixMilli(r.Int64N(1 << 42)).UTC()))
		}
		return
	}
	switch v.Kind() {
	case reflect.Struct:
		for i := range v.NumField() {
			if !leavesZero(v.Type().Field(i).Name, full, message) {
				fill(r, v.Field(i), full, message)
			}
		}
	case reflect.Pointer:
		// Only some of the messages with a field Slots encode it.
		if v.Type() == reflect.TypeFor[*cluster.SlotSet]() && !hasMore(message) {
			return
		}
		if full || r.IntN(2) == 0 {
			v.Set(reflect.New(v.Type().Elem()))
			fill(r, v.Elem(), full, message)
		}
	case reflect.Slice:
		n := r.IntN(4)
		if full {
			n = 2
		}
		if n == 0 {
			// An empty list is decoded as nil, but a slice of bytes can be either nil or empty.
			isBytes := v.Type().Elem().Kind() == reflect.Uint8
			if !isBytes || r.IntN(2) == 0 {
				return
			}
		}
		v.Set(reflect.MakeSlice(v.Type(), n, n))
		for i := range n {
			fill(r, v.Index(i), full, message)
		}
	case reflect.Array:
		for i := range v.Len() {
			fill(r, v.Index(i), full, message)
		}
	case reflect.String:
		b := make([]byte, r.IntN(8)+1)
		for i := range b {
			b[i] = byte(r.Uint32())
		}
		if full || r.IntN(4) > 0 {
			v.SetString(string(b))
		}
	case reflect.Bool:
		v.SetBool(full || r.IntN(2) == 0)
	case reflect.Float64:
		v.SetFloat(r.Float64())
	case reflect.Int, reflect.Int32, reflect.Int64:
		x := int64(r.Uint64())
		if v.OverflowInt(x) {
			x = int64(int32(x))
		}
		v.SetInt(x)
	default: // unsigned integers
		bits := v.Type().Bits()
		// Keep only as many random bits as the type has.
		v.SetUint(r.Uint64() >> (64 - bits))
	}
}

// TestRoundTrip checks that random values of every message survive encoding, and that a decoder
// refuses each truncated message and a trailing byte.
func TestRoundTrip(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	rounds := longtest.Size(t, 10, 200)
	for _, m := range messages() {
		t.Run(m.name, func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 0))
			for i := range rounds {
				v := m.zero()
				full := i == 0
				fill(r, reflect.ValueOf(v).Elem(), full, m.name)
				b := m.encode([]byte("before"), v) // encode must append
				got, err := m.decode(b[len("before"):])
				if err != nil || !reflect.DeepEqual(got, v) {
					t.Fatalf("seed %d: got %+v, %v\nwant %+v", seed, got, err, v)
				}
				b = b[len("before"):]
				for cut := range len(b) {
					if _, err := m.decode(b[:cut]); !errors.Is(err, fault.Invalid) {
						t.Fatalf("seed %d: the first %d of %d bytes: got error %v, want fault.Invalid", seed, cut,
							len(b), err)
					}
				}
				if _, err := m.decode(append(b, 0)); !errors.Is(err, fault.Invalid) {
					t.Fatalf("seed %d: trailing byte: got error %v", seed, err)
				}
			}
		})
	}
}

// TestNothingShared checks that a decoded message does not change when its input buffer is used
// again.
func TestNothingShared(t *testing.T) {
	t.Parallel()
	for _, m := range messages() {
		v := m.zero()
		fill(rand.New(rand.NewPCG(1, 2)), reflect.ValueOf(v).Elem(), true /* full */, m.name)
		b := m.encode(nil, v)
		got, err := m.decode(b)
		if err != nil {
			t.Fatalf("%s: %v", m.name, err)
		}
		clear(b)
		if !reflect.DeepEqual(got, v) {
			t.Errorf("%s shares memory with its input", m.name)
		}
	}
}

// TestGolden compares the encoding of all messages with the golden file. Each line of the file is a
// name for readers and the bytes of one message; several operations can have the same message.
// Lines never change. With -rewrite the test adds the lines of new messages.
func TestGolden(t *testing.T) {
	t.Parallel()
	const file = "testdata/golden/v1/messages.txt"
	golden, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	names := map[string]string{} // maps the bytes of a message, in hex, to its name
	for line := range strings.Lines(string(golden)) {
		i := strings.LastIndexByte(line, ' ')
		names[strings.TrimSpace(line[i+1:])] = line[:i]
	}

	// Each message, filled from a fixed seed, must be in the file.
	used := map[string]bool{}
	for _, m := range messages() {
		v := m.zero()
		fill(rand.New(rand.NewPCG(7, 7)), reflect.ValueOf(v).Elem(), true /* full */, m.name)
		b := fmt.Sprintf("%x", m.encode(nil, v))
		if b == "" {
			continue
		}
		if names[b] == "" && *rewrite {
			names[b] = m.name
			golden = fmt.Appendf(golden, "%s %s\n", m.name, b)
		}
		if names[b] == "" {
			t.Errorf("%s: the encoding is not in the golden file. If the message is new, run this test with -rewrite",
				m.name)
		}
		used[b] = true
	}

	// Each line of the file must still be the encoding of some message.
	for b, name := range names {
		if !used[b] {
			t.Errorf("no message has the encoding of %s in the golden file: older peers would not understand it", name)
		}
	}
	if *rewrite && !t.Failed() {
		if err := os.WriteFile(file, golden, 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// TestDocumented checks that WIRE.md has a row for each operation, and no others.
func TestDocumented(t *testing.T) {
	t.Parallel()
	doc, err := os.ReadFile("WIRE.md")
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]bool{}
	for code, o := range operations {
		kindOfServer := "NS"
		if _, ok := o.server.(server[objectServer]); ok {
			kindOfServer = "OS"
		}
		want[fmt.Sprintf("| %d | %s | %s |", code, o.name, kindOfServer)] = true
	}
	for _, row := range regexp.MustCompile(`(?m)^\| \d+ \| \w+ \| \w+ \|`).FindAllString(string(doc), -1) {
		if !want[row] {
			t.Errorf("WIRE.md has the row %q, but there is no such operation", row)
		}
		delete(want, row)
	}
	for row := range want {
		t.Errorf("WIRE.md has no row that begins with %q", row)
	}
}

// TestTimes checks that times survive encoding, in UTC and truncated to milliseconds.
func TestTimes(t *testing.T) {
	t.Parallel()
	for _, want := range []time.Time{
		{}, time.UnixMilli(0).UTC(), time.UnixMilli(-1).UTC(), time.UnixMilli(1).UTC(),
		time.Date(9999, 12, 31, 23, 59, 59, 999e6, time.UTC),
	} {
		if got, err := decode(encode(nil, &want, (*codec).time), (*codec).time); got != want || err != nil {
			t.Errorf("got %v, %v, want %v", got, err, want)
		}
	}
	local := time.Date(2026, 1, 2, 3, 4, 5, 678_999_999, time.FixedZone("x", 3600))
	got, err := decode(encode(nil, &local, (*codec).time), (*codec).time)
	if want := local.UTC().Truncate(time.Millisecond); got != want || err != nil {
		t.Errorf("got %v, %v, want %v", got, err, want)
	}

	// An extreme number must either be refused, or decode to exactly that time.
	for _, ms := range []int64{time.Time{}.UnixMilli(), math.MaxInt64, math.MinInt64 + 1} {
		if v, err := decode(encode(nil, &ms, u64), (*codec).time); err == nil && v.UnixMilli() != ms {
			t.Errorf("%d ms became %v", ms, v)
		}
	}
}

// TestMalformed checks that decoders refuse bytes that no encoder makes.
func TestMalformed(t *testing.T) {
	t.Parallel()
	oneID := make([]byte, 16)
	for _, tc := range []struct {
		name string
		err  error
	}{
		// A list or a string begins with its length as a varint. The first three lengths are 2^30,
		// 2^64-1, and 1 in two bytes.
		{"huge length", errorOf(decode([]byte{0x80, 0x80, 0x80, 0x80, 4}, objectIDs))},
		{"length of 2^64-1", errorOf(decode(append(bytes.Repeat([]byte{0xff}, 9), 1), objectIDs))},
		{"length with needless bytes", errorOf(decode(append([]byte{0x81, 0}, oneID...), objectIDs))},
		{"string beyond the end", errorOf(decode([]byte{5, 'a'}, (*codec).string))},
		{"bool of 2", errorOf(decode([]byte{2}, (*codec).bool))},
		// The flags of an entry follow its version id of 16 bytes, and use only the four lowest
		// bits.
		{"unknown bits", errorOf(decode(append(oneID, bytes.Repeat([]byte{0xf8}, 200)...), entry))},
		{"no bytes", errorOf(decode(nil, entry))},
	} {
		if !errors.Is(tc.err, fault.Invalid) {
			t.Errorf("%s: got %v, want fault.Invalid", tc.name, tc.err)
		}
	}
}

// errorOf returns the error of a call that has two results.
func errorOf[T any](_ T, err error) error { return err }

// TestMemory decodes lists that claim more elements than they have. The decoder must not allocate
// much more than the size of the message. The test is not parallel, because it measures the whole
// process.
func TestMemory(t *testing.T) {
	const size = 1 << 20
	zeros := binary.AppendUvarint(nil, size) // a list that claims one element for each of its bytes
	zeros = append(zeros, make([]byte, size)...)
	for name, run := range map[string]func() error{
		"entries":    func() error { return errorOf(decode(zeros, listOf(entry))) },
		"uploads":    func() error { return errorOf(decode(zeros, listOf(upload))) },
		"attributes": func() error { return errorOf(decode(zeros, listOf(attribute))) },
		"object ids": func() error { return errorOf(decode(zeros, objectIDs)) },
	} {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := run()
		runtime.ReadMemStats(&after)
		if n := after.TotalAlloc - before.TotalAlloc; !errors.Is(err, fault.Invalid) || n > 64*size {
			t.Errorf("%s: %d bytes were allocated for a message of %d, error %v", name, n, size, err)
		}
	}
}

// listOf returns a function that encodes or decodes a list whose elements have these fields.
func listOf[T any](fields func(*codec, *T)) func(*codec, *[]T) {
	return func(c *codec, v *[]T) { list(c, v, fields) }
}

// FuzzDecode checks that a decoder returns an error, or a value that encodes to exactly the same
// bytes.
func FuzzDecode(f *testing.F) {
	all := messages()
	for i, m := range all {
		v := m.zero()
		fill(rand.New(rand.NewPCG(3, 3)), reflect.ValueOf(v).Elem(), true /* full */, m.name)
		f.Add(byte(i), m.encode(nil, v))
	}
	f.Fuzz(func(t *testing.T, which byte, b []byte) {
		m := all[int(which)%len(all)]
		v, err := m.decode(b)
		if err != nil {
			if !errors.Is(err, fault.Invalid) {
				t.Fatalf("%s: got error %v, want fault.Invalid", m.name, err)
			}
			return
		}
		if got := m.encode(nil, v); !bytes.Equal(got, b) {
			t.Fatalf("%s: %x decodes, and encodes to %x", m.name, b, got)
		}
	})
}

// sampleEntry returns the entry of a typical small object.
func sampleEntry() cluster.Entry {
	return cluster.Entry{
		Key: "photos/2026/11/img_0001.jpg", Version: cluster.VersionID{Generation: 3, Sequence: 1 << 30}, Latest: true,
		Modified: time.UnixMilli(1790000000000).UTC(), Owner: 7, Size: 4096, ETag: "9e107d9d372bb6826bd81d3542a419d6",
		Content:  cluster.Link{Server: 1 << 60, Object: cluster.ObjectID{1, 2, 3}},
		Headers:  []cluster.Header{{Name: "content-type", Value: "image/jpeg"}},
		UserMeta: []cluster.Header{{Name: "camera", Value: "x100"}},
		Checksum: cluster.Checksum{Algorithm: cluster.ChecksumCRC64NVME, Value: make([]byte, 8)},
	}
}

func BenchmarkEntry(b *testing.B) {
	e := sampleEntry()
	buf := encode(nil, &e, entry)
	b.Run("encode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			buf = encode(buf[:0], &e, entry)
		}
		b.ReportMetric(float64(len(buf)), "bytes")
	})
	b.Run("decode", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			if _, err := decode(buf, entry); err != nil {
				b.Fatal(err)
			}
		}
	})
}
