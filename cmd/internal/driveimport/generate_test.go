package driveimport

import (
	"bytes"
	"crypto/md5"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/minio/highwayhash"
	"github.com/tinylib/msgp/msgp"

	"ostor/internal/testkit/must"
)

// This file generates drives as internal/miniodrive/FORMAT.md describes them. They contain odd
// values that no client should send.

// stored is a version on a drive.
type stored struct {
	id       [16]byte
	marker   bool
	modified time.Time
	meta     map[string]string
	parts    map[int][]byte
	damaged  bool
}

// numbers returns the numbers of the version's parts, in order.
func (v *stored) numbers() []int { return slices.Sorted(maps.Keys(v.parts)) }

func (v *stored) content() (b []byte) {
	for _, n := range v.numbers() {
		b = append(b, v.parts[n]...)
	}
	return b
}

// uuid formats the id of a version as S3 shows it. The zero id is the version "null".
func uuid(id [16]byte) string {
	if id == [16]byte{} {
		return "null"
	}
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:])
}

// pack appends a value to b in MessagePack.
func pack(b []byte, value any) []byte {
	b, err := msgp.AppendIntf(b, value)
	if err != nil {
		panic(err)
	}
	return b
}

// withHashes returns the content of a part's file: each block of 1 MiB follows its bitrot hash.
func withHashes(b []byte) (file []byte) {
	// MinIO uses this fixed key for all its bitrot hashes.
	key, _ := hex.DecodeString("4be734fa8e238acd263e83e6bb968552040f935da39f441497e09d1322de36a0")
	for block := range slices.Chunk(b, 1<<20) {
		sum := highwayhash.Sum(block, key)
		file = append(append(file, sum[:]...), block...)
	}
	return file
}

// writeXL writes a key of the format xl.meta, with its versions from new to old.
func (s *site) writeXL(path string, versions ...*stored) {
	if strings.HasSuffix(path, "/") {
		path = path[:len(path)-1] + "__XLDIR__"
	}
	// The list begins with the versions of its header and metadata formats, and the number of
	// entries.
	list := pack(pack(pack(nil, 3), 3), len(versions))
	for i, v := range versions {
		dir := [16]byte{0xdd, byte(i)}
		fields := map[string]any{"ID": v.id[:], "MTime": v.modified.UnixNano()}
		// Type 2 is a delete marker, and type 1 is an object, whose parts have files of their own.
		record := map[string]any{"Type": 2, "DelObj": fields}
		if !v.marker {
			sizes := []int{}
			for _, n := range v.numbers() {
				file := withHashes(v.parts[n])
				sizes = append(sizes, len(v.parts[n]))
				if v.damaged {
					file[len(file)-1]++
				}
				s.write(map[string]string{fmt.Sprintf("%s/%s/part.%d", path, uuid(dir), n): string(file)})
			}
			maps.Copy(fields, map[string]any{"DDir": dir[:], "EcM": 1, "EcBSize": 1 << 20, "CSumAlgo": 1,
				"PartNums": v.numbers(), "PartSizes": sizes, "Size": len(v.content()), "MetaUsr": v.meta})
			record = map[string]any{"Type": 1, "V2Obj": fields}
		}
		// Each entry has a header, which is left empty here, and the record.
		list = pack(pack(list, []byte{}), pack(nil, record))
	}
	// The file has the magic with the format 1.3, the list, and the list's checksum. 0xce marks a
	// uint32 in MessagePack.
	file := append(pack([]byte("XL2 \x01\x00\x03\x00"), list), 0xce)
	file = binary.BigEndian.AppendUint32(file, uint32(xxhash.Sum64(list)))
	s.write(map[string]string{path + "/xl.meta": string(file)})
}

// writeFS writes a key of the format fs.
func (s *site) writeFS(path string, v *stored) {
	type part struct {
		Number int `json:"number"`
		Size   int `json:"size"`
	}
	var parts []part
	// fs.json lists the parts only if there are several.
	for _, n := range v.numbers() {
		if len(v.parts) > 1 {
			parts = append(parts, part{n, len(v.parts[n])})
		}
	}
	meta, err := json.Marshal(map[string]any{"version": "1.0.2", "meta": v.meta, "parts": parts})
	must.Succeed(s, err)
	content := v.content()
	if v.damaged {
		content[0]++
	}
	s.write(map[string]string{path: string(content), ".minio.sys/buckets/" + path + "/fs.json": string(meta)})
	must.Succeed(s, os.Chtimes(s.dir+"/"+path, v.modified, v.modified))
}

// writeSettings writes the .metadata.bin of a bucket.
func (s *site) writeSettings(bucket string, isXL bool, fields map[string]any) {
	name := ".minio.sys/buckets/" + bucket + "/.metadata.bin"
	// The first four bytes are the format and the version, both 1.
	content := pack([]byte{1, 0, 1, 0}, fields)
	s.write(map[string]string{bucket + "/": ""})
	if isXL {
		s.writeXL(name, &stored{modified: time.Now(), parts: map[int][]byte{1: content}})
	} else {
		s.write(map[string]string{name: string(content)})
	}
}

// withFormat writes the format.json of an empty drive, in the format xl or else fs.
func (s *site) withFormat(isXL bool) *site {
	format := `{"version":"1","format":"fs","fs":{"version":"2"}}`
	if isXL {
		format = `{"version":"1","format":"xl-single","xl":{"version":"3","sets":[["a"]]}}`
	}
	return s.write(map[string]string{".minio.sys/format.json": format})
}

// oddities generates random keys, versions and settings with odd values.
type oddities struct {
	*rand.Rand
	isXL      bool
	refusable bool // also generate versions that cannot be imported
}

func oneOf[T any](o oddities, values ...T) T { return values[o.IntN(len(values))] }

// text returns a random value for a header: empty, very long, or with unusual characters.
func (o oddities) text() string {
	return oneOf(o, "plain", "", " spaces  around ", "tab\tinside", "line\r\nbreak", "\x00\x7f", "größe", "Latin \xe4",
		"=?UTF-8?B?w6Q=?=", `<&>"'`, "a=b;c,d%", "aws-chunked", "true", strings.Repeat("long", 1500),
		strings.Repeat("ü", 20000))
}

// key returns an object key that begins with the number n, and goes on with unusual characters.
func (o oddities) key(n int) string {
	key := fmt.Sprint(n)
	for range o.IntN(4) {
		key += oneOf(o, "a", " ", "+", "%2F", "?x=y#", `\`, "\x01", "\r\n", "ü", "\u2028", "/.minio.sys/b",
			"/xl.meta/c", "/health/live", "/"+strings.Repeat("d", 200), "*", "...")
	}
	// Sometimes make the key invalid: not UTF-8, or longer than 1024 bytes.
	if o.refusable && o.IntN(30) == 0 {
		key += oneOf(o, "\xff", strings.Repeat("/"+strings.Repeat("e", 200), 6))
	}
	return key
}

// version returns a random version with an odd time, odd parts, an odd ETag and odd metadata.
func (o oddities) version() *stored {
	now := time.Now()
	v := &stored{parts: map[int][]byte{}, meta: map[string]string{}, modified: oneOf(o, now.Add(-time.Hour),
		now.Add(-time.Hour), now.Add(24*time.Hour), time.Unix(0, 0), time.Unix(-86400, 0), time.Unix(1<<32, 999_999))}
	fill := func(n int) []byte { return bytes.Repeat([]byte{byte(o.Uint32())}, n) }
	// Most versions have one part. A few have several, with gaps in their numbers.
	switch o.IntN(40) {
	case 0:
		v.parts = map[int][]byte{oneOf(o, 0, 1, 3): fill(5 << 20), oneOf(o, 7, 10001): fill(oneOf(o, 0, 9))}
	case 1, 2, 3:
		v.parts = map[int][]byte{1: fill(7), 2: fill(oneOf(o, 0, 3)), 5: fill(1)}
	default:
		v.parts[1] = fill(oneOf(o, 0, 1, 100, 200<<10))
	}

	// Choose an ETag: the right MD5, that of a multipart upload, or a malformed one.
	sum := fmt.Sprintf("%x", md5.Sum(v.content()))
	v.meta["etag"] = oneOf(o, sum, sum, sum, strings.ToUpper(sum), fmt.Sprint(sum, "-", len(v.parts)),
		fmt.Sprint(sum, "-", len(v.parts)), sum+"-0", sum+"-20000", "W/weak", o.text())
	if o.isXL && o.IntN(10) == 0 {
		// This ETag looks like an MD5, but is not that of the content.
		v.meta["etag"] = "00112233445566778899aabbccddeeff"
	}

	// If versions that cannot be imported are wanted, sometimes damage the content. The right ETag
	// and an old time make the damage detectable.
	if o.refusable && o.IntN(15) == 0 && len(v.parts) == 1 && len(v.content()) > 0 {
		v.damaged = true
		v.meta["etag"] = sum
		v.modified = now.Add(-time.Hour)
	}

	// Add up to four odd headers.
	for range o.IntN(5) {
		maps.Copy(v.meta, oneOf(o, []map[string]string{
			{oneOf(o, "content-type", "Content-Type", "content-disposition", "content-encoding", "expires"): o.text()},
			{oneOf(o, "X-Amz-Meta-A", "X-Minio-Meta-B", "X-Amz-Meta-", "X-Amz-Meta-c d"): o.text()},
			{oneOf(o, "X-Amz-Meta-Snowball-Auto-Extract", "X-Amz-Website-Redirect-Location"): o.text()},
			{oneOf(o, "X-Amz-Copy-Source", "If-Match", "X-Amz-Acl", "X-Minio-Internal-new", "ü"): o.text()},
			{"X-Amz-Storage-Class": oneOf(o, "STANDARD", "REDUCED_REDUNDANCY", o.text())},
			{"X-Amz-Tagging": oneOf(o, "aws%3Aorigin=1", "a=1&a=2", "=&&b", "c=%zz;d", "e=%00%ff&%3C=%26",
				"f="+o.text(), "a&b&c&d&e&f&g&h&i&j&k&l")},
			{"x-amz-object-lock-legal-hold": oneOf(o, "ON", "off", o.text())},
			{"x-amz-object-lock-mode": oneOf(o, "GOVERNANCE", "compliance", o.text()),
				"x-amz-object-lock-retain-until-date": oneOf(o, "2001-01-01T00:00:00.000Z", "9999-12-31T23:59:59-01:00",
					"2999-01-01T00:00:00Z", "0001-01-01T00:00:00Z", o.text())},
			// A stored checksum begins with flags: 2 is SHA-256, 4 SHA-1, 8 CRC32 and 256
			// CRC64NVME. 64 marks a multipart object, and 512 a checksum of the whole object. 1<<20
			// is unknown.
			{"x-minio-internal-crc": string(binary.AppendUvarint(nil, oneOf[uint64](o, 2, 8, 256, 2|64, 8|64, 8|64|512,
				4|64|512, 1<<20))) + strings.Repeat("s", 32)},
		}...))
	}
	return v
}

// settings returns the fields of a bucket's .metadata.bin, with a random choice of odd or malformed
// configurations.
func (o oddities) settings() map[string]any {
	rule := func(body string) string { return "<Rule><Status>Enabled</Status>" + body + "</Rule>" }
	fields := map[string]any{}
	all := map[string][]string{
		"VersioningConfigXML": {"<V><Status>Enabled</Status></V>", "<V><Status>Suspended</Status></V>"},
		"ObjectLockConfigXML": {"<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>" +
			oneOf(o, "", "<Rule><DefaultRetention><Mode>GOVERNANCE</Mode><Days>0</Days></DefaultRetention></Rule>") +
			"</ObjectLockConfiguration>", "<"},
		"LifecycleConfigXML": {"<LifecycleConfiguration>" +
			rule("<Filter></Filter><Expiration><Days>0</Days></Expiration>") +
			rule("<Prefix>none</Prefix><Expiration><Days>9</Days></Expiration>") + "</LifecycleConfiguration>", "<"},
		"PolicyConfigJSON":      {"{", `{"Statement":[{"Effect":"Allow","Principal":"*","Action":"s3:Fly"}]}`},
		"NotificationConfigXML": {"<NotificationConfiguration><QueueConfiguration/></NotificationConfiguration>"},
		"TaggingConfigXML":      {"<Tagging><TagSet><Tag><Key>aws:a</Key><Value>?</Value></Tag></TagSet></Tagging>"},
		"QuotaConfigJSON":       {`{"quota":1,"quotatype":"hard"}`, `{"quota":1,"quotatype":"fifo"}`, "{"},
	}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if o.IntN(2) == 0 {
			fields[name] = []byte(oneOf(o, all[name]...))
		}
	}
	// A versioning configuration that cannot be parsed makes the import refuse the drive.
	if o.refusable && o.IntN(10) == 0 {
		fields["VersioningConfigXML"] = []byte("<")
	}
	return fields
}

// generate fills the drive, and returns the versions of each BUCKET/KEY.
func (s *site) generate(o oddities) map[string][]*stored {
	all := map[string][]*stored{}
	s.withFormat(o.isXL)
	for _, bucket := range []string{"Photos", "minio", "xn--third"} {
		s.writeSettings(bucket, o.isXL, o.settings())
		for n := range 25 {
			path := bucket + "/" + o.key(100+n)
			versions := []*stored{o.version()}
			if !o.isXL {
				all[path] = versions
				s.writeFS(path, versions[0])
				continue
			}

			// In the format xl, a key can have more versions. Some are delete markers, and at most
			// one keeps the zero id, as the version "null".
			for range oneOf(o, 0, 0, 1, 3) {
				versions = append(versions, o.version())
			}
			null := o.IntN(len(versions) + 1)
			for i, v := range versions {
				v.marker = o.IntN(6) == 0
				if i != null {
					v.id = [16]byte{1, byte(i)}
				}
			}
			// Two versions with the same id cannot be imported.
			if o.refusable && len(versions) > 1 && o.IntN(10) == 0 {
				versions[1].id = versions[0].id
			}
			path += oneOf(o, "", "", "", "/")
			all[path] = versions
			s.writeXL(path, versions...)
		}
	}
	return all
}
