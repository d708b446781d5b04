package lease

import (
	"bytes"
	"encoding/binary"
	"errors"
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"ostor/fsbackend"
	"ostor/fsbackend/fstest/faultfs"
	"ostor/fsbackend/fstest/memfs"
	"ostor/internal/base/checksum"
	"ostor/internal/fault"
)

var rewrite = flag.Bool("rewrite", false, "rewrite the golden files of the current version")

// goldenRecords returns the records of the golden files, by file name.
func goldenRecords() map[string]record {
	claim := record{kind: kindClaim, service: 0x0800000000000001, generation: 42, host: 0x1122334455667788, boot: 7,
		nonce: nonce{1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16}, n: 2500 * time.Millisecond,
		wall: time.Unix(1700000000, 123456789).UTC(), info: "ostor-ns pid 4711 on h1"}
	release := claim
	release.kind = kindRelease
	bare := claim
	bare.info = ""
	return map[string]record{"claim": claim, "release": release, "claim-without-info": bare}
}

// TestGolden checks that the records still encode to the golden files, and decode from them.
func TestGolden(t *testing.T) {
	for name, r := range goldenRecords() {
		file := filepath.Join("testdata", "golden", "v1", name)
		if *rewrite {
			if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
				t.Fatal(err)
			}
			if err := os.WriteFile(file, r.encode(), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		b, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if !bytes.Equal(b, r.encode()) {
			t.Errorf("%s: encoding differs from the golden file", name)
		}
		got, err := decode(b)
		if err != nil || got != r {
			t.Errorf("%s: decoded %+v, %v; want %+v", name, got, err, r)
		}
	}
}

// TestDecodeRefusesDamage checks that decode refuses a record with any flipped bit or a wrong
// length, and that the info cannot exceed its limit.
func TestDecodeRefusesDamage(t *testing.T) {
	r := goldenRecords()["claim"]
	b := r.encode()
	for i := range b {
		for bit := range 8 {
			c := bytes.Clone(b)
			c[i] ^= 1 << bit
			if _, err := decode(c); err == nil {
				t.Fatalf("bit %d of byte %d flipped: no error", bit, i)
			}
		}
		if _, err := decode(b[:i]); err == nil {
			t.Fatalf("cut to %d bytes: no error", i)
		}
	}
	if _, err := decode(append(bytes.Clone(b), 0)); err == nil {
		t.Error("one extra byte: no error")
	}

	// encode truncates an info that is too long.
	long := r
	long.info = strings.Repeat("x", 5000)
	b = long.encode()
	if got, err := decode(b); err != nil || len(got.info) != maxInfoBytes {
		t.Errorf("long info: %d bytes, %v", len(got.info), err)
	}
	// Make the info one byte longer than allowed, with a valid checksum.
	b = append(b[:len(b)-crcBytes], 'x')
	binary.LittleEndian.PutUint32(b[12:], maxInfoBytes+1) // The info's length is at offset 12.
	if _, err := decode(binary.LittleEndian.AppendUint32(b, checksum.CRC32C(b))); err == nil {
		t.Error("an info that is too long: no error")
	}
}

// TestMisplacedRecord checks that readRecord refuses a valid record of another kind, service or
// generation than expected.
func TestMisplacedRecord(t *testing.T) {
	f := memfs.New()
	if err := f.MkdirAll("d"); err != nil {
		t.Fatal(err)
	}
	r := goldenRecords()["claim"]
	r.info = strings.Repeat("x", maxInfoBytes)
	if _, err := writeRecord(f, "d/x", &r); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name                string
		kind                uint16
		service, generation uint64
		want                error
	}{
		{"d/x", kindClaim, r.service, r.generation, nil},
		{"d/x", kindRelease, r.service, r.generation, fault.Corrupt},
		{"d/x", kindClaim, 1, r.generation, fault.Corrupt},
		{"d/x", kindClaim, r.service, 43, fault.Corrupt},
		{"d/y", kindClaim, r.service, r.generation, fs.ErrNotExist},
	} {
		if _, err := readRecord(f, c.name, c.kind, c.service, c.generation); !errors.Is(err, c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

// FuzzDecode checks that each record that decode accepts encodes to the same bytes again.
func FuzzDecode(f *testing.F) {
	for _, r := range goldenRecords() {
		f.Add(r.encode())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := decode(b)
		if err == nil && !bytes.Equal(r.encode(), b) {
			t.Errorf("decoded %+v encodes differently", r)
		}
	})
}

// TestRegisterBoot checks that each boot id keeps its number, that new ids get higher numbers, and
// that the numbers are durable.
func TestRegisterBoot(t *testing.T) {
	f := memfs.New()
	if err := f.MkdirAll("h"); err != nil {
		t.Fatal(err)
	}
	for i, c := range []struct {
		id   string
		want uint64
	}{{"a", 1}, {"a", 1}, {"b", 2}, {"c", 3}, {"b", 2}, {"c", 3}} {
		if k, err := registerBoot(f, "h", c.id, Boot{}); err != nil || k != c.want {
			t.Errorf("%d: boot %s is %d, %v; want %d", i, c.id, k, err, c.want)
		}
	}

	// registerBoot does not sync the name of the host's directory, because that is the duty of its
	// creator. Once that name is durable, the three boots must be too.
	g := f.CrashClone(memfs.Nothing)
	if names, err := g.List(""); err != nil || len(names) != 0 {
		t.Errorf("names %q, %v", names, err)
	}
	if err := f.SyncDir(""); err != nil {
		t.Fatal(err)
	}
	if got, _ := f.CrashClone(memfs.Nothing).List("h"); len(got) != 3 {
		t.Errorf("durable boots: %q", got)
	}

	// These ids cannot be part of a boot's file name.
	for _, id := range []string{"", "a/b", "a.b"} {
		if _, err := registerBoot(f, "h", id, Boot{}); err == nil {
			t.Errorf("id %q: no error", id)
		}
	}

	// These names are not boots, and must be ignored.
	for _, name := range []string{"boot-x.d", "boot-99999999999999999999.e", "tmp"} {
		if _, err := f.Create("h/" + name); err != nil {
			t.Fatal(err)
		}
	}

	// The real boot id of this machine is new here, so it gets the number 4, both times.
	k1, err1 := RegisterBoot(f, "h", Boot{})
	k2, err2 := RegisterBoot(f, "h", Boot{})
	if err1 != nil || err2 != nil || k1.Number != 4 || k2 != k1 {
		t.Errorf("RegisterBoot returned %v, %v, then %v, %v; want number 4 twice", k1, err1, k2, err2)
	}
	if _, err := RegisterBoot(f, "missing", Boot{}); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("missing directory: %v", err)
	}
}

// TestBootOfForgottenHost registers a boot after the host's directory was emptied. The same boot
// must keep its number, and a new boot must get a higher one.
func TestBootOfForgottenHost(t *testing.T) {
	t.Parallel()
	// The host remembers that its last boot had the number 7 and the id "same".
	for id, want := range map[string]uint64{"same": 7, "next": 8} {
		f := memfs.New()
		if err := f.MkdirAll("h"); err != nil {
			t.Fatal(err)
		}
		for range 2 { // The second call finds the file that the first call has made.
			if k, err := registerBoot(f, "h", id, Boot{7, "same"}); err != nil || k != want {
				t.Errorf("%s boot: got %d, %v; want %d", id, k, err, want)
			}
		}
	}
}

// TestRegisterBootFails makes each operation fail. registerBoot must then return an error and no
// number, because another process could get a different number for the same boot.
func TestRegisterBootFails(t *testing.T) {
	t.Parallel()
	for _, id := range []string{"known", "new"} {
		hit := faultfs.Each(faultfs.All, func() fsbackend.FS {
			f := memfs.New()
			if err := f.MkdirAll("h"); err != nil {
				t.Fatal(err)
			}
			if _, err := f.Create("h/boot-1.known"); err != nil {
				t.Fatal(err)
			}
			return f
		}, func(f *faultfs.FS, n int) {
			if k, err := registerBoot(f, "h", id, Boot{}); (err != nil) != (f.Fired() > 0) {
				t.Errorf("%s boot: operation %d: %d have failed, got %d, %v", id, n, f.Fired(), k, err)
			}
		})
		if hit < 2 {
			t.Errorf("%s boot: only %d operations", id, hit)
		}
	}
}

// TestRegisterBootTogether lets two processes of a boot register it at the same time. Both must get
// the same number.
func TestRegisterBootTogether(t *testing.T) {
	t.Parallel()
	f := memfs.New()
	if err := f.MkdirAll("h"); err != nil {
		t.Fatal(err)
	}

	// The first process registers the boot just after the second has listed the empty directory.
	// The callback Then of a faultfs.Rule acts as the first process. The tiny Delay lets the
	// listing succeed: a rule with neither Delay nor Err would inject EIO.
	var first uint64
	slow := faultfs.New(f, 1, faultfs.Rule{Ops: faultfs.OpList, Delay: time.Nanosecond, Then: func() {
		var err error
		first, err = registerBoot(f, "h", "a", Boot{})
		if err != nil {
			t.Error(err)
		}
	}})
	if second, err := registerBoot(slow, "h", "a", Boot{}); err != nil || first != 1 || second != 1 {
		t.Errorf("got %d and %d, %v; want 1 twice", first, second, err)
	}
}
