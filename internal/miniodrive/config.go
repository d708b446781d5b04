package miniodrive

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"path"
	"path/filepath"

	"github.com/secure-io/sio-go"

	"ostor/internal/iam/minioapi/envelope"
)

// readConfig returns a JSON file below SystemDir, which may be encrypted, or nil.
func (d *Drive) readConfig(name string) ([]byte, error) {
	b, err := d.readSystem(name)
	if err != nil || len(b) == 0 || json.Valid(b) {
		return b, err
	}
	if b, err = d.decryptConfig(name, b); err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(d.Dir, SystemDir, name), err)
	}
	return b, nil
}

// decryptConfig opens a file that is encrypted with a key of the KMS, or else with the root keys.
func (d *Drive) decryptConfig(name string, b []byte) ([]byte, error) {
	const headBytes = 5
	var head struct {
		KeyID, Algorithm string
		KMSKey, Nonce    []byte
	}
	end := 0
	if len(b) > headBytes && b[0] == 1 {
		end = headBytes + int(min(binary.LittleEndian.Uint32(b[1:]), uint32(len(b)-headBytes)))
	}
	if end == 0 || json.Unmarshal(b[headBytes:end], &head) != nil {
		plain, err := envelope.Open(d.options.AccessKey+":"+d.options.SecretKey, b)
		if err != nil {
			return nil, unsupported("it is damaged, or encrypted with other root keys: set MINIO_ROOT_USER and " +
				"MINIO_ROOT_PASSWORD to those of MinIO")
		}
		return plain, nil
	}
	key, err := d.kms.open(head.KeyID, head.KMSKey, map[string]string{SystemDir: path.Join(SystemDir, name)})
	if err != nil {
		return nil, err
	}
	stream, err := sio.Algorithm(head.Algorithm).Stream(key)
	if err != nil || len(head.Nonce) != stream.NonceSize() {
		return nil, unsupported("it is encrypted with %.40q, which this ostor does not know", head.Algorithm)
	}
	plain, err := io.ReadAll(stream.DecryptReader(bytes.NewReader(b[end:]), head.Nonce, nil))
	if err != nil {
		return nil, damaged("%v", err)
	}
	return plain, nil
}

// RootKeys returns the keys in the configuration of an old release, or nothing. MinIO uses them
// unless its environment has others.
func (d *Drive) RootKeys() (accessKey, secretKey string, err error) {
	if d.Format != FS {
		return "", "", nil
	}
	b, err := d.readConfig("config/config.json")
	var config struct {
		Credential  struct{ AccessKey, SecretKey string }    // until 2019
		Credentials map[string][]struct{ Key, Value string } // after it
	}
	if err != nil || json.Unmarshal(b, &config) != nil {
		return "", "", err
	}
	settings := map[string]string{}
	for _, s := range config.Credentials["_"] {
		settings[s.Key] = s.Value
	}
	return cmp.Or(settings["access_key"], config.Credential.AccessKey),
		cmp.Or(settings["secret_key"], config.Credential.SecretKey), nil
}
