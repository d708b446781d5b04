package miniodrive

import (
	"bytes"
	"encoding/binary"
	"io"
	"os"
	"testing"

	"github.com/cespare/xxhash/v2"

	"ostor/internal/testkit/must"
)

// seeds adds the named files of each release's drive to the corpus. It returns the last drive.
func seeds(f *testing.F, content func(d *Drive, name string) ([]byte, error), names ...string) *Drive {
	var d *Drive
	for _, release := range releases {
		d = open(f, unpack(f, release), Options{KMSKey: testKey})
		for _, name := range names {
			b, err := content(d, name)
			must.Succeed(f, err)
			f.Add(b)
		}
	}
	return d
}

// use reads the headers and bytes of a version, as an import does. It fails the test for an error
// that IsUnreadable rejects, or for a wrong number of bytes.
func use(t *testing.T, v *Version) {
	_, headerErr := v.Header()
	r, _, err := v.Open(0)
	var n int64
	if err == nil {
		defer r.Close()
		n, err = io.Copy(io.Discard, r)
	}
	if headerErr != nil && !IsUnreadable(headerErr) {
		t.Errorf("the headers: %v", headerErr)
	}
	if err != nil && !IsUnreadable(err) {
		t.Errorf("after %d of %d bytes: %v", n, v.Size, err)
	}
	if err == nil && n != v.Size {
		t.Errorf("got %d bytes, want %d", n, v.Size)
	}
}

// FuzzXLMeta checks that any xl.meta either can be read, or makes only its own key unreadable.
func FuzzXLMeta(f *testing.F) {
	d := seeds(f, func(d *Drive, name string) ([]byte, error) { return os.ReadFile(d.Dir + "/" + name + "/xl.meta") },
		"audit/a", "audit/dir/parts.txt", "audit/sse-kms", "audit/sse-s3.txt", "history/key")
	f.Fuzz(func(t *testing.T, b []byte) {
		// The records begin at the offset "start", after 4 bytes with their length. They are
		// followed by 5 bytes with their checksum. Correct that checksum, so that the input reaches
		// the decoder.
		const start = 13
		b = bytes.Clone(b)
		if len(b) > start {
			if end := start + int(binary.BigEndian.Uint32(b[start-4:])); end+5 <= len(b) {
				binary.BigEndian.PutUint32(b[end+1:], uint32(xxhash.Sum64(b[start:end])))
			}
		}
		records, err := readMeta(bytes.NewReader(b))
		if err != nil && !IsUnreadable(err) {
			t.Fatal(err)
		}
		for i := range records {
			use(t, d.versionOf(&records[i], "audit", "sse-kms", d.Dir+"/audit/sse-kms"))
		}
	})
}

// FuzzFSMeta checks that a file with any fs.json either can be read, or makes only its own key
// unreadable.
func FuzzFSMeta(f *testing.F) {
	f.Add([]byte(`{"version":"1.0.2","meta":{"etag":"a-2","X-Minio-Internal-compression":"klauspost/compress/s2",`+
		`"X-Minio-Internal-actual-size":"9"},"parts":[{"number":1,"size":4,"actualSize":9}]}`), []byte("text"))
	f.Add([]byte(`{"version":"1.0.2","meta":{"X-Amz-Tagging":"a=b"},"parts":[{"number":1,"size":4}]}`), []byte("text"))
	file := f.TempDir() + "/file"
	f.Fuzz(func(t *testing.T, meta, content []byte) {
		must.Succeed(t, os.WriteFile(file, content, 0o600))
		v := &Version{meta: metadata{}, Parts: []Part{{Number: 1, file: file, stored: int64(len(content))}}}
		// Derive this flag from the input, so that the fuzzer tries both values.
		younger := len(content)%2 == 0
		v.Err = v.applyFSMeta(meta, younger)
		if v.Err == nil {
			v.Err = new(Drive).decode(v, "box", "key")
		}
		use(t, v)
	})
}

// FuzzSystemFiles gives arbitrary bytes to the parsers of bucket settings, users and encrypted
// configuration files. None may panic.
func FuzzSystemFiles(f *testing.F) {
	const key = "config/iam/service-accounts/reader/identity.json"
	// Add the decrypted file to the corpus, and then the files as they are stored.
	seeds(f, (*Drive).readConfig, key)
	d := seeds(f, (*Drive).readSystem, "buckets/audit/.metadata.bin", key)
	f.Fuzz(func(t *testing.T, b []byte) {
		if err := (&Bucket{Documents: map[string][]byte{}}).decode(b); err != nil && !IsUnreadable(err) {
			t.Error(err)
		}
		_, _ = (&userReader{}).serviceAccount(b)
		_, _ = (&userReader{}).policy(b)
		// Skip input that looks as if it were encrypted with the root keys, because each derivation
		// of its key would take 64 MiB. In such input, the byte after the 32-byte salt is 0 or 1,
		// which names the algorithm.
		if len(b) > 32 && b[32] < 2 {
			return
		}
		if _, err := d.decryptConfig(key, b); err != nil && !IsUnreadable(err) {
			t.Error(err)
		}
	})
}
