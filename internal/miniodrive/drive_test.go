package miniodrive

import (
	"archive/zip"
	"bytes"
	"cmp"
	"crypto/md5"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// testKey is the KMS key of the drives in testdata.
const testKey = "key:AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA="

var releases = []string{"2023", "2025"}

// unpack returns the drive that testdata/fill.sh has made with a release.
func unpack(t testing.TB, release string) string {
	t.Helper()
	z, err := zip.OpenReader("testdata/" + release + ".zip")
	must.Succeed(t, err)
	defer z.Close()
	dir := t.TempDir()
	must.Succeed(t, os.CopyFS(dir, z))
	return dir
}

func open(t testing.TB, dir string, o Options) *Drive {
	t.Helper()
	d, err := Open(dir, o)
	must.Succeed(t, err)
	return d
}

// lines returns the content that testdata/fill.sh writes into an object of the given size.
func lines(size int64) []byte { return bytes.Repeat([]byte("0123456789\n"), int(size/11+1))[:size] }

// keys returns all keys of a bucket, by name.
func keys(t testing.TB, d *Drive, bucket string) map[string]*Key {
	t.Helper()
	all := map[string]*Key{}
	for k, err := range d.Keys(t.Context(), bucket, "") {
		must.Succeed(t, err)
		all[k.Name] = k
	}
	return all
}

// read returns all bytes of a version, from the offset 0.
func read(v *Version) ([]byte, error) {
	r, _, err := v.Open(0)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// write creates files below dir, from a map of paths to contents. A path that ends with a slash
// becomes an empty directory.
func write(t testing.TB, dir string, files map[string]string) {
	t.Helper()
	for name, content := range files {
		must.Succeed(t, os.MkdirAll(filepath.Dir(dir+"/"+name), 0o700))
		if !strings.HasSuffix(name, "/") {
			must.Succeed(t, os.WriteFile(dir+"/"+name, []byte(content), 0o600))
		}
	}
}

// TestDrivesOfMinIO reads the objects, bucket settings and users of drives that real releases of
// MinIO have written.
func TestDrivesOfMinIO(t *testing.T) {
	t.Parallel()
	for _, release := range releases {
		d := open(t, unpack(t, release), Options{KMSKey: testKey})
		var got []string
		for _, bucket := range []string{"audit", "history"} {
			for k, err := range d.Keys(t.Context(), bucket, "") {
				must.Succeed(t, err)
				for _, v := range k.Versions {
					b, err := read(v)
					must.Succeed(t, err)
					h, err := v.Header()
					must.Succeed(t, err)
					sum := md5.Sum(b)
					if !bytes.Equal(b, lines(v.Size)) {
						t.Errorf("%s: %s has other bytes", release, k.Name)
					}
					// Describe the version in one line, as explained below. Fields and Join remove
					// the spaces of empty values, and the final newline.
					got = append(got, strings.Join(strings.Fields(fmt.Sprintln(k.Name, len(v.ID), v.Marker, v.Size,
						len(v.Parts), v.ETag == hex.EncodeToString(sum[:]), h.Get("X-Amz-Meta-Room"),
						h.Get("X-Amz-Tagging"), h.Get("X-Amz-Server-Side-Encryption"))), " "))
				}
			}
		}

		// Each line has the key, the length of the version id, whether it is a delete marker, the
		// size, the number of parts, whether the ETag is the MD5, and then any metadata, tags and
		// encryption.
		want := []string{"a 4 false 100 1 true 12 a=b%20c", "a.b 4 false 100 1 true",
			"dir/blocks 4 false 2500000 1 true", "dir/empty 4 false 0 1 true", "dir/parts.txt 4 false 17000000 2 false",
			"folder/ 4 false 0 1 true", "sse-kms 4 false 100 1 false aws:kms",
			"sse-s3.txt 4 false 17000000 2 false AES256",
			"key 36 false 2500000 1 true", "key 36 true 0 0 false", "key 36 false 100 1 true"}
		if !slices.Equal(got, want) {
			t.Errorf("%s: got\n%s", release, strings.Join(got, "\n"))
		}
		b, err := d.Bucket("audit")
		if err != nil || b.Quota != 1<<30 || !bytes.Contains(b.Documents["policy"], []byte("audit/dir*")) {
			t.Errorf("%s: %+v, %v", release, b, err)
		}
		users, err := d.Users(t.Context())
		must.Succeed(t, err)
		if key := string(users["svcaccts.json"]["reader"]); !strings.Contains(key, `"parent":"alice"`) ||
			!strings.Contains(key, "audit/*") || users["policies.json"]["readwrite"] == nil {
			t.Errorf("%s: the service account is %s", release, key)
		}
	}
}

// TestWithoutTheKey checks that encrypted users and objects are unreadable if the KMS key is
// missing or wrong, and that the error says which.
func TestWithoutTheKey(t *testing.T) {
	t.Parallel()
	// The wrong key is testKey with another first digit.
	for key, want := range map[string]string{"": "set MINIO_KMS_SECRET_KEY", "key:B" + testKey[5:]: "is another one"} {
		d := open(t, unpack(t, "2025"), Options{KMSKey: key})
		_, usersErr := d.Users(t.Context())
		for _, err := range []error{usersErr, keys(t, d, "audit")["sse-kms"].Versions[0].Check()} {
			if !IsUnreadable(err) || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	}
}

// TestDamage damages each file of the objects, by flipping a bit or by truncating the file. A
// reader may then return all bytes of a version only if they are right.
func TestDamage(t *testing.T) {
	t.Parallel()
	d := open(t, unpack(t, "2025"), Options{KMSKey: testKey})
	random := rand.New(rand.NewPCG(1, 2))
	for name, k := range keys(t, d, "audit") {
		files := []string{k.entry}
		for _, p := range k.Versions[0].Parts {
			files = append(files, p.file)
		}
		size := k.Versions[0].Size
		for _, file := range slices.Compact(files) {
			good, err := os.ReadFile(file)
			must.Succeed(t, err)
			for try := range 8 {
				// The first two tries damage the last byte, and the others a random one. Tries with
				// an even number truncate the file there, and those with an odd number flip a bit.
				bad := slices.Clone(good)
				at := random.IntN(len(good))
				if try < 2 {
					at = len(good) - 1
				}
				bad[at] ^= 1 << random.IntN(8)
				if try%2 == 0 {
					bad = bad[:at]
				}
				must.Succeed(t, os.WriteFile(file, bad, 0o600))
				b, err := read(keys(t, d, "audit")[name].Versions[0])
				// Only damage in xl.meta can be harmless. An error must come before the last byte.
				isHarmless := err == nil && file == k.entry && bytes.Equal(b, lines(size))
				isCaught := IsUnreadable(err) && (size == 0 || int64(len(b)) < size)
				if !isHarmless && !isCaught {
					t.Errorf("%s, damaged at %d: %d bytes, %v", file, at, len(b), err)
				}
			}
			must.Succeed(t, os.WriteFile(file, good, 0o600))
		}
	}
}

// TestVersionsThatAreNotHere checks that a version is unreadable if its bytes are elsewhere or in
// an unknown form. Each case changes a valid record, and names a part of the expected error.
func TestVersionsThatAreNotHere(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*record){
		"erasure set": func(r *record) { r.dataShards = 2 },
		"of type 3":   func(r *record) { r.kind = 3 },
		"sum of":      func(r *record) { r.size++ },
		`tier "COLD"`: func(r *record) {
			r.meta = metadata{internal + "transition-status": "complete", internal + "transition-tier": "COLD"}
		},
		"SSE-C":        func(r *record) { r.meta = metadata{metaSealedC: "x"} },
		`with "zstd"`:  func(r *record) { r.meta = metadata{metaCompressed: "zstd"} },
		"no such file": func(*record) {},
	} {
		r := record{kind: objectRecord, dataShards: 1, hashKind: highwayHash, blockBytes: 1 << 20, size: 1,
			partNumbers: []int64{1}, partSizes: []int64{1}}
		change(&r)
		err := new(Drive).versionOf(&r, "box", "key", t.TempDir()).Check()
		if !IsUnreadable(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}

	// An xl.meta of a newer format is refused too. Its magic number is followed by the major and
	// the minor version, in two bytes each.
	if _, err := readMeta(strings.NewReader("XL2 \x01\x00\x04\x00")); !IsUnreadable(err) ||
		!strings.Contains(err.Error(), "version 1.4") {
		t.Error(err)
	}
}

// TestOpen checks that directories are refused if they are no complete drive of a known format.
func TestOpen(t *testing.T) {
	t.Parallel()
	for format, want := range map[string]string{
		`{"version":"1","format":"xl","xl":{"version":"3","sets":[["a","b"],["c","d"]]}}`: "one of the 4 drives",
		`{"version":"1","format":"xl-single","xl":{"version":"4","sets":[["a"]]}}`:        "does not know",
		`{"version":"2","format":"fs","fs":{"version":"2"}}`:                              "does not know",
		`{"version`: "is damaged", "": "has no format.json",
	} {
		dir := t.TempDir()
		// If format is "", the path ends with a slash, so only the directory SystemDir is created.
		write(t, dir, map[string]string{SystemDir + "/" + map[bool]string{true: "format.json"}[format != ""]: format})
		if _, err := Open(dir, Options{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", format, err, want)
		}
	}
	if _, err := Open(unpack(t, "2025")+"/audit", Options{}); !errors.Is(err, fault.Invalid) {
		t.Errorf("a bucket of a drive: %v", err)
	}

	// A drive that has lost SystemDir looks like a folder, until the walk meets an xl.meta.
	dir := unpack(t, "2025")
	must.Succeed(t, os.RemoveAll(dir+"/"+SystemDir))
	// Walk to the end, and keep the last error.
	var last error
	for _, last = range open(t, dir, Options{}).Keys(t.Context(), "audit", "") {
	}
	if !errors.Is(last, fault.Invalid) {
		t.Errorf("the buckets of a drive as plain files: %v", last)
	}
}

// TestOrder checks that a walk yields its keys in order, from any starting key. It walks random
// trees in both layouts, with a window that is smaller than their directories.
func TestOrder(t *testing.T) {
	t.Parallel()
	meta, err := os.ReadFile(unpack(t, "2025") + "/audit/a/xl.meta")
	must.Succeed(t, err)
	random := rand.New(rand.NewPCG(3, 4))
	for _, format := range []Format{XL, Folder} {
		d := &Drive{Dir: t.TempDir(), Format: format, settings: new(settingsCache)}

		// Write random keys, with characters that sort on both sides of "/" and of folderSuffix.
		var want []string
		for range 150 {
			key := ""
			for range 1 + random.IntN(5) {
				key += []string{"a", "a", "b", "-", "0", "_", "Z", "a/", "ü/"}[random.IntN(9)]
			}
			file := key
			if format == XL {
				file += "/" + metaFile
				if strings.HasSuffix(key, "/") {
					file = key[:len(key)-1] + folderSuffix + "/" + metaFile
				}
			} else {
				// The suffix keeps a file from having the name of a directory.
				key += "!"
				file += "!"
			}
			write(t, d.Dir, map[string]string{"box/" + file: string(meta)})
			want = append(want, key)
		}
		slices.Sort(want)
		want = slices.Compact(want)

		// Walk from the start, and from behind each key.
		for i, after := range append([]string{""}, want...) {
			var got []string
			w := &walk{Drive: d, ctx: t.Context(), bucket: "box", after: after, window: 1 + i%9,
				yield: func(k *Key, _ error) bool {
					got = append(got, k.Name)
					return true
				}}
			must.Succeed(t, w.visit(folder{path: d.Dir + "/box"}))
			if !slices.Equal(got, want[i:]) {
				t.Fatalf("%s after %q: got %q, want %q", format, after, got, want[i:])
			}
		}
	}
}

// TestFolder reads a folder of plain files, with hidden files, an empty directory, symbolic links
// and a pipe.
func TestFolder(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write(t, dir, map[string]string{"top": "", "box/a.png": "x", "box/.hidden": "", "box/empty/": "", "box/d/e": "y",
		"thumbs.db/k": "", "lost+found/": "", ".git/": ""})
	must.Succeed(t, errors.Join(os.Symlink("..", dir+"/box/d/up"), os.Symlink("d/e", dir+"/box/link"),
		os.Symlink("gone", dir+"/box/nowhere"), syscall.Mkfifo(dir+"/box/pipe", 0o600)))
	d := open(t, dir, Options{})
	// The contents are the buckets box and thumbs.db, and the stray file top.
	if top, err := d.Contents(); err != nil || fmt.Sprint(top) != "{[box thumbs.db] [top]}" {
		t.Errorf("%v, %v", top, err)
	}

	// The test describes each key as "size, content type, whether it is linked, error". want has a
	// substring of each description.
	want := map[string]string{".hidden": "0 application/octet-stream false", "a.png": "1 image/png false",
		"d/e": "1", "d/up": "directory above it", "empty/": "0", "link": "1 application/octet-stream true",
		"nowhere": "no such file", "pipe": "not a regular file"}
	all := keys(t, d, "box")
	for name, k := range all {
		v := k.Versions[0]
		if got := fmt.Sprint(v.Size, " ", v.meta["content-type"], " ", k.Linked, " ", v.Err); len(all) != len(want) ||
			!strings.Contains(got, cmp.Or(want[name], "no such key")) {
			t.Errorf("%s, one of %d keys: %s", name, len(all), got)
		}
	}

	// With Into, the whole folder is one bucket.
	if all := keys(t, open(t, dir, Options{Into: "all"}), "all"); all["top"] == nil || all["box/d/e"] == nil {
		t.Errorf("the whole folder has %v", all)
	}
}

// TestLinkedKeys checks that keys behind a symbolic link are marked. Removing such a key would
// delete the files of the key to which the link leads.
func TestLinkedKeys(t *testing.T) {
	t.Parallel()
	dir := unpack(t, "2025")
	write(t, dir, map[string]string{"audit/file": ""})
	must.Succeed(t, errors.Join(os.Symlink("a", dir+"/audit/to-key"), os.Symlink("dir", dir+"/audit/to-folder"),
		os.Symlink("file", dir+"/audit/to-file")))
	all := keys(t, open(t, dir, Options{KMSKey: testKey}), "audit")
	for name, want := range map[string]bool{"a": false, "dir/empty": false, "to-key": true, "to-folder/empty": true} {
		if k := all[name]; k == nil || k.Linked != want {
			t.Errorf("%s: got %+v, want Linked %v", name, k, want)
		}
	}
	if all["file"] != nil || all["to-file"] != nil {
		t.Error("a file counts as a key")
	}
}

// TestRemove removes all keys but one, which lies inside the directory of another key. Only that
// key and its directory may be left.
func TestRemove(t *testing.T) {
	t.Parallel()
	d := open(t, unpack(t, "2025"), Options{KMSKey: testKey})
	meta, err := os.ReadFile(d.Dir + "/audit/a/xl.meta")
	must.Succeed(t, err)
	write(t, d.Dir, map[string]string{"audit/dir/blocks/below/xl.meta": string(meta)})
	for name, k := range keys(t, d, "audit") {
		if name != "dir/blocks/below" {
			must.Succeed(t, k.Remove())
		}
	}
	// The pattern must match only the directory audit/dir/blocks/below.
	left, err := filepath.Glob(d.Dir + "/audit/*/*/*")
	if all := keys(t, d, "audit"); err != nil || len(left) != 1 || len(all) != 1 || all["dir/blocks/below"] == nil {
		t.Errorf("left are %q and %v: %v", left, all, err)
	}
}

// TestRootKeys reads the root keys from both layouts of config.json.
func TestRootKeys(t *testing.T) {
	t.Parallel()
	for _, config := range []string{`{"version":"33","credential":{"accessKey":"name","secretKey":"secret"}}`,
		`{"credentials":{"_":[{"key":"access_key","value":"name"},{"key":"secret_key","value":"secret"}]}}`} {
		d := &Drive{Dir: t.TempDir(), Format: FS, settings: new(settingsCache)}
		write(t, d.Dir, map[string]string{SystemDir + "/config/config.json": config})
		if name, secret, err := d.RootKeys(); name != "name" || secret != "secret" || err != nil {
			t.Errorf("%s: got %q, %q, %v", config, name, secret, err)
		}
	}
}

// TestSettingsAreReadOnce checks that the settings of a bucket are cached. It removes their file,
// so a second read would find none.
func TestSettingsAreReadOnce(t *testing.T) {
	t.Parallel()
	d := open(t, unpack(t, "2025"), Options{})
	quota := func(bucket string) int64 {
		b, err := d.Bucket(bucket)
		must.Succeed(t, err)
		return b.Quota
	}
	quota("audit")
	must.Succeed(t, os.RemoveAll(filepath.Join(d.Dir, SystemDir, "buckets/audit/.metadata.bin")))
	quota("history") // reading another bucket must not evict "audit" from the cache
	if got := quota("audit"); got != 1<<30 {
		t.Errorf("the quota is %d: the settings were read again", got)
	}
}

func TestSettingsCacheIsBounded(t *testing.T) {
	t.Parallel()
	var c settingsCache
	large := bucketSettings{bucket: Bucket{Documents: map[string][]byte{"policy": make([]byte, maxSettingsBytes/4)}}}
	for i := range 10 {
		name := fmt.Sprint(i)
		c.add(name, large)
		if _, has := c.buckets[name]; !has || len(c.buckets) > 4 {
			t.Fatalf("the cache has %d buckets, and the newest one: %t", len(c.buckets), has)
		}
	}
}
