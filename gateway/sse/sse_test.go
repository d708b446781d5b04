package sse

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/goldentest"
)

var rewrite = flag.Bool("rewrite", false, "write the golden files again")

// text returns size bytes that are the same in every run.
func text(size int64) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{byte(size)}).Read(b) // never fails
	return b
}

// sizes are content sizes around the boundaries of chunks.
var sizes = []int64{1, 15, contentBytes - 1, contentBytes, contentBytes + 1, 3 * contentBytes, 3*contentBytes + 777}

func encrypt(t *testing.T, c Content, plain []byte) []byte {
	t.Helper()
	stored, err := io.ReadAll(c.Encrypt(bytes.NewReader(plain)))
	if err != nil {
		t.Fatal(err)
	}
	return stored
}

// decrypt reads a range as the gateway does. It writes the stored bytes to the decrypter in pieces
// of the size pieces.
func decrypt(c Content, stored []byte, offset, length int64, pieces int) ([]byte, error) {
	var out bytes.Buffer
	w := c.Decrypt(&out, offset, length)
	from, size := c.Stored(offset, length)
	for piece := range slices.Chunk(stored[from:][:size], pieces) {
		if _, err := w.Write(piece); err != nil {
			return out.Bytes(), err
		}
	}
	return out.Bytes(), nil
}

// TestContent checks that any range of an encrypted content decrypts to its plain bytes, however
// the bytes are cut into reads and writes.
func TestContent(t *testing.T) {
	t.Parallel()
	for _, size := range sizes {
		c := Content{Key: Key{1}, Part: 3, Size: size}
		plain := text(size)
		stored := encrypt(t, c, plain)
		if int64(len(stored)) != cluster.StoredBytes(size) {
			t.Errorf("%d bytes: stored %d, StoredBytes says %d", size, len(stored), cluster.StoredBytes(size))
		}
		byBytes, err := io.ReadAll(iotest.OneByteReader(c.Encrypt(iotest.HalfReader(bytes.NewReader(plain)))))
		if err != nil || len(byBytes) != len(stored) {
			t.Errorf("%d bytes, read one by one: %d bytes, %v", size, len(byBytes), err)
		}
		// Decrypt every range between two of these offsets, in pieces of several sizes.
		ends := []int64{0, 1, size / 2, size - 1, size, contentBytes - 1, contentBytes, contentBytes + 1,
			2 * contentBytes}
		for _, from := range ends {
			for _, to := range ends {
				if from >= to || to > size {
					continue
				}
				for _, pieces := range []int{1 << 20, 1000, chunkBytes, chunkBytes + 1} {
					got, err := decrypt(c, stored, from, to-from, pieces)
					if err != nil || !bytes.Equal(got, plain[from:to]) {
						t.Errorf("bytes %d to %d of %d, in pieces of %d: %v", from, to, size, pieces, err)
					}
				}
			}
		}
		// Content that fits into one chunk can also be encrypted in one call.
		if size <= contentBytes {
			got, err := decrypt(c, c.Seal(plain), 0, size, chunkBytes)
			if err != nil || !bytes.Equal(got, plain) {
				t.Errorf("%d bytes, sealed at once: %v", size, err)
			}
		}
	}
}

// TestWrongContent checks that decryption fails for chunks that were changed, swapped, truncated or
// moved, and that it writes no byte of such a chunk.
func TestWrongContent(t *testing.T) {
	t.Parallel()
	c := Content{Key: Key{1}, Part: 1, Size: 3*contentBytes + 100}
	size := int64(3*contentBytes + 100)
	plain := text(size)
	stored := encrypt(t, c, plain)
	again := encrypt(t, c, plain)
	chunk := func(b []byte, i int) []byte { return b[i*chunkBytes:][:chunkBytes] }

	// Each case spoils the stored bytes, or claims that they belong to another content.
	wrong := map[string]func(b []byte) (Content, []byte){
		"one bit": func(b []byte) (Content, []byte) {
			b[chunkBytes+500] ^= 1
			return c, b
		},
		"the salt": func(b []byte) (Content, []byte) {
			b[chunkBytes] ^= 1
			return c, b
		},
		"the tag": func(b []byte) (Content, []byte) {
			b[2*chunkBytes-1] ^= 1
			return c, b
		},
		"two chunks change": func(b []byte) (Content, []byte) {
			copy(chunk(b, 1), chunk(stored, 2))
			return c, b
		},
		"of another upload": func(b []byte) (Content, []byte) {
			copy(chunk(b, 1), chunk(again, 1))
			return c, b
		},
		"another part":     func(b []byte) (Content, []byte) { return Content{c.Key, 2, size}, b },
		"another key":      func(b []byte) (Content, []byte) { return Content{Key{2}, 1, size}, b },
		"a longer content": func(b []byte) (Content, []byte) { return Content{c.Key, 1, size + 1}, append(b, 0) },
		"cut at a chunk": func(b []byte) (Content, []byte) {
			return Content{c.Key, 1, 2 * contentBytes}, b[:2*chunkBytes]
		},
	}
	for name, change := range wrong {
		changed, b := change(bytes.Clone(stored))
		got, err := decrypt(changed, b, 0, changed.Size, chunkBytes)
		if !errors.Is(err, fault.Corrupt) || !bytes.HasPrefix(plain, got) {
			t.Errorf("%s: got %d bytes, %v", name, len(got), err)
		}
	}
}

// TestBodyErrors checks that a body that is too short or too long, or ends with an error, never
// yields a complete stored form.
func TestBodyErrors(t *testing.T) {
	t.Parallel()
	failed := errors.New("wrong digest")
	for _, size := range sizes {
		c := Content{Key: Key{1}, Size: size}
		plain := text(size)
		for name, body := range map[string]io.Reader{
			// In the case "error and data", the error comes in the same Read as the last bytes.
			"short":          bytes.NewReader(plain[1:]),
			"long":           io.MultiReader(bytes.NewReader(plain), strings.NewReader("x")),
			"error":          io.MultiReader(bytes.NewReader(plain), iotest.ErrReader(failed)),
			"error and data": iotest.DataErrReader(io.MultiReader(bytes.NewReader(plain), iotest.ErrReader(failed))),
		} {
			got, err := io.ReadAll(c.Encrypt(body))
			if err == nil || int64(len(got)) == cluster.StoredBytes(size) {
				t.Errorf("%d bytes, %s: %d bytes, %v", size, name, len(got), err)
			}
			if strings.HasPrefix(name, "error") && !errors.Is(err, failed) {
				t.Errorf("%d bytes, %s: got %v", size, name, err)
			}
		}
	}
}

// envelopes returns an envelope of each kind, without a key yet.
func envelopes() []Envelope {
	return []Envelope{
		{Method: Customer},
		{Method: Managed, Outer: KeyID{1, 2, 3}},
		{Method: KMS, KMS: KMSKey{ID: "key", Context: `{"a":"b"}`, BucketKey: true, Sealed: []byte("sealed")}},
		{Method: KMS, KMS: KMSKey{ID: "key"}},
	}
}

// TestEnvelope checks that a stored envelope yields its key only with the right outer key, for the
// right object, and if no byte is changed.
func TestEnvelope(t *testing.T) {
	t.Parallel()
	outer := text(32)
	at := ObjectRef{Bucket: 7, Key: "a/b"}
	for _, e := range envelopes() {
		key := e.Seal(outer, at)
		// Each call of Seal makes a new key, and stores it in e. So only the key of the last call
		// can be read from the envelope.
		if e.Seal(outer, at) == key {
			t.Error("two objects have the same key")
		}
		key = e.Seal(outer, at)
		stored := e.Encode()
		read, err := DecodeEnvelope(stored)
		if err != nil {
			t.Fatal(err)
		}
		if got, ok := read.Open(outer, at); !ok || got != key {
			t.Errorf("method %d does not open", e.Method)
		}

		for name, open := range map[string]func() (Key, bool){
			// The function "text" seeds its bytes with the size, so the first 32 bytes of text(33)
			// differ from the outer key.
			"another outer key": func() (Key, bool) { return read.Open(text(33)[:32], at) },
			"another bucket":    func() (Key, bool) { return read.Open(outer, ObjectRef{8, at.Key}) },
			"another object":    func() (Key, bool) { return read.Open(outer, ObjectRef{at.Bucket, "a/c"}) },
		} {
			if _, opened := open(); opened {
				t.Errorf("method %d opens with %s", e.Method, name)
			}
		}
		// An envelope with one flipped bit must not open, and a truncated one must not be decoded.
		for i := range stored {
			changed := bytes.Clone(stored)
			changed[i] ^= 1
			if read, err := DecodeEnvelope(changed); err == nil {
				if _, ok := read.Open(outer, at); ok {
					t.Errorf("method %d opens after byte %d was changed", e.Method, i)
				}
			}
			if _, err := DecodeEnvelope(stored[:i]); !errors.Is(err, fault.Corrupt) {
				t.Errorf("method %d, cut after %d bytes: %v", e.Method, i, err)
			}
		}
	}
}

// TestGolden reads envelopes and contents that earlier versions wrote.
func TestGolden(t *testing.T) {
	t.Parallel()
	const size = contentBytes + 10
	outer := text(32)
	at := ObjectRef{Bucket: 7, Key: "a/b"}
	for i, e := range envelopes() {
		name := filepath.Join("testdata", "golden", "v1", fmt.Sprintf("%d", i))
		// On request, write the golden files anew before reading them. The index of an envelope
		// also serves as the part number of its content.
		if *rewrite {
			c := Content{Key: e.Seal(outer, at), Part: int32(i), Size: size}
			for file, b := range map[string][]byte{"envelope": e.Encode(), "content": encrypt(t, c, text(size))} {
				if err := os.WriteFile(name+"."+file, b, 0o644); err != nil {
					t.Fatal(err)
				}
			}
		}
		stored, err := os.ReadFile(name + ".envelope")
		if err != nil {
			t.Fatal(err)
		}
		read, err := DecodeEnvelope(stored)
		if err != nil {
			t.Fatal(err)
		}
		key, ok := read.Open(outer, at)
		if !ok {
			t.Fatalf("envelope %d does not open", i)
		}
		content, err := os.ReadFile(name + ".content")
		if err != nil {
			t.Fatal(err)
		}
		got, err := decrypt(Content{key, int32(i), size}, content, 0, size, chunkBytes)
		if err != nil || !bytes.Equal(got, text(size)) {
			t.Errorf("content %d: %v", i, err)
		}
	}
}

// FuzzDecodeEnvelope checks that any envelope that can be decoded encodes to the same bytes again.
func FuzzDecodeEnvelope(f *testing.F) {
	for _, e := range envelopes() {
		e.Seal(text(32), ObjectRef{})
		f.Add(e.Encode())
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := DecodeEnvelope(b)
		if err != nil {
			return
		}
		if again := e.Encode(); !bytes.Equal(again, b) {
			t.Errorf("%x is decoded and encoded as %x", b, again)
		}
	})
}

// FuzzDecrypt gives the decrypter arbitrary bytes as the stored form. None of them may decrypt.
func FuzzDecrypt(f *testing.F) {
	f.Add([]byte("x"), int64(1), int64(0), int64(1))
	f.Fuzz(func(t *testing.T, b []byte, size, offset, length int64) {
		if size < 1 || size > cluster.MaxPutBytes || offset < 0 || length < 1 || offset > size-length {
			return
		}
		var out bytes.Buffer
		_, err := (Content{Key: Key{1}, Size: size}).Decrypt(&out, offset, length).Write(b)
		// Write keeps less than a whole chunk without an error, so only longer input must fail.
		acceptedChunk := len(b) >= chunkBytes && err == nil
		if out.Len() > 0 || acceptedChunk {
			t.Errorf("%d bytes were accepted, %v", out.Len(), err)
		}
	})
}

func BenchmarkEncrypt(b *testing.B) {
	c := Content{Size: 8 << 20}
	plain := text(8 << 20)
	buf := make([]byte, 1<<20)
	b.SetBytes(c.Size)
	for b.Loop() {
		r := c.Encrypt(bytes.NewReader(plain))
		for err := error(nil); err == nil; {
			_, err = r.Read(buf)
		}
	}
}

func BenchmarkDecrypt(b *testing.B) {
	c := Content{Size: 8 << 20}
	stored, _ := io.ReadAll(c.Encrypt(bytes.NewReader(text(8 << 20))))
	b.SetBytes(c.Size)
	for b.Loop() {
		w := c.Decrypt(io.Discard, 0, c.Size)
		for piece := range slices.Chunk(stored, 1<<20) {
			_, _ = w.Write(piece)
		}
	}
}

// BenchmarkEnvelope measures what encryption adds to the read of a small object.
func BenchmarkEnvelope(b *testing.B) {
	var e Envelope
	e.Method = Managed
	outer := text(32)
	at := ObjectRef{Bucket: 7, Key: "a/b"}
	c := Content{Key: e.Seal(outer, at), Size: 1000}
	stored := e.Encode()
	sealed := c.Seal(text(1000))
	for b.Loop() {
		read, _ := DecodeEnvelope(stored)
		c.Key, _ = read.Open(outer, at)
		_, _ = c.Decrypt(io.Discard, 0, c.Size).Write(sealed)
	}
}

// TestMovedEnvelope checks an envelope whose object a restore has moved to another name. The
// envelope must open under any name, and SealAgain must bind it to one object again.
func TestMovedEnvelope(t *testing.T) {
	t.Parallel()
	outer := text(32)
	key := Key(text(33))
	first := ObjectRef{7, "a/b"}
	second := ObjectRef{8, "c"}
	third := ObjectRef{9, "d"}
	stored := goldentest.Read(t, "moved.envelope", func() []byte {
		e := Envelope{Method: Customer}
		e.SealAgain(key, outer, first)
		e.MoveFrom(first)
		return e.Encode()
	})
	e, err := DecodeEnvelope(stored)
	if err != nil {
		t.Fatal(err)
	}

	// After a second move, the envelope must still name the first object, because its key is
	// encrypted for that object.
	e.MoveFrom(second)
	if got, ok := e.Open(outer, third); !ok || got != key || !bytes.Equal(e.Encode(), stored) {
		t.Error("an envelope that has moved twice does not open, or has changed")
	}
	// SealAgain binds the envelope to the third object, and returns it to the usual format.
	e.SealAgain(key, outer, third)
	if _, ok := e.Open(outer, first); ok || e.Encode()[0] != envelopeVersion {
		t.Error("an envelope that was sealed again is not bound to its place")
	}
	// Each truncated form of the stored envelope must be reported as corrupt.
	for n := range len(stored) {
		if _, err := DecodeEnvelope(stored[:n]); fault.KindOf(err) != fault.Corrupt {
			t.Errorf("the first %d bytes: %v", n, err)
		}
	}
}
