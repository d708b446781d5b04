package miniodrive

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"github.com/minio/sio"

	"ostor/internal/testkit/must"
)

// TestContextText checks that an encryption context is sorted and escaped exactly as MinIO does it.
func TestContextText(t *testing.T) {
	t.Parallel()
	got := contextText(map[string]string{"z": "\f\b\x00\x1f\x7f", "<": "\"\\\n\r\t/", "A": ">&\u2028\u2029é\xff\ufffd"},
		escapeJSON)
	want := `{"\u003c":"\"\\\n\r\t/","A":"\u003e\u0026\u2028\u2029é\ufffd` + "\ufffd" +
		`","z":"\u000c\u0008\u0000\u001f` + "\x7f" + `"}`
	if got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// TestGenerationsOfKeys decrypts an object key in each combination of the formats that MinIO has
// used for data keys and for object keys.
func TestGenerationsOfKeys(t *testing.T) {
	t.Parallel()
	secret := bytes.Repeat([]byte{1}, 32)
	dataKey := bytes.Repeat([]byte{2}, 32)
	objectKey := bytes.Repeat([]byte{3}, 32)
	iv := bytes.Repeat([]byte{4}, 32)
	encode := base64.StdEncoding.EncodeToString
	seal := func(key, plain []byte) []byte {
		var b bytes.Buffer
		_, err := sio.Encrypt(&b, bytes.NewReader(plain), sio.Config{Key: key})
		must.Succeed(t, err)
		return b.Bytes()
	}

	// raw and escaped are the two spellings of the encryption context for this key.
	const key, raw, escaped = "a&\fb/", `{"box":"box/a&` + "\f" + `b"}`, `{"box":"box/a\u0026\u000cb"}`
	// The new format encrypts a data key with an IV of 16 bytes and a nonce of 12 bytes. The empty
	// name selects AES-GCM.
	aead, err := dataKeyCipher("", secret, iv[:16])
	must.Succeed(t, err)
	// sealingKeys has the key that encrypts the object key, for each method of sealing.
	oldSealing := sha256.Sum256(slices.Concat(dataKey, iv))
	sealingKeys := map[string][]byte{"DARE-SHA256": oldSealing[:],
		"DAREv2-HMAC-SHA256": mac(dataKey, slices.Concat(iv, []byte("SSE-S3DAREv2-HMAC-SHA256box/a&\fb")))}

	// The first two data keys are in the old format, with the raw and with the escaped encryption
	// context. The third is in the new format.
	for _, c := range []struct {
		variable string
		sealed   []byte
	}{
		{"MINIO_KMS_MASTER_KEY", seal(mac(secret, []byte("name"+raw)), dataKey)},
		{"MINIO_KMS_MASTER_KEY", seal(mac(secret, []byte("name"+escaped)), dataKey)},
		{"MINIO_KMS_SECRET_KEY", slices.Concat(aead.Seal(nil, iv[:12], dataKey, []byte(escaped)), iv[:16], iv[:12])},
	} {
		// Each key of the map is a value of Options.KMSKey. Its value is a part of the expected
		// error, or "" for success.
		for keys, want := range map[string]string{"": "set " + c.variable, testKey: c.variable + " is another one",
			"name:" + hex.EncodeToString(secret): "", testKey + "\nrenamed:" + encode(secret): ""} {
			for sealing, sealingKey := range sealingKeys {
				v := &Version{meta: metadata{metaIV: encode(iv), metaSealing: sealing, metaKeyName: "name",
					metaSealedS3: encode(seal(sealingKey, objectKey)), metaDataKey: encode(c.sealed)}}
				err := open(t, t.TempDir(), Options{KMSKey: keys}).unlock(v, "box", key)
				ok := bytes.Equal(v.objectKey, objectKey)
				if want != "" {
					ok = IsUnreadable(err) && strings.Contains(err.Error(), want)
				}
				if !ok {
					t.Errorf("%s with %q: got %v, want %q", sealing, keys, err, want)
				}
			}
		}
	}
}
