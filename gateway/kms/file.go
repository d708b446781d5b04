package kms

import (
	"context"
	"encoding/base64"
	"slices"
	"strings"

	"ostor/gateway/sse"
	"ostor/internal/fault"
	"ostor/internal/text/parse"
)

// File is a service whose keys are in a file on the hosts of the gateways (FORMAT.md). It is read
// again for each call, so keys can be added at any time.
type File struct{ Path string }

var _ Service = File{}

// fileKeyUse separates this use of a key from all other uses of sse.SealKey.
const fileKeyUse = "ostor kms key "

// NewKey implements Service. If the file has several keys with the name, the last one encrypts.
func (f File) NewKey(_ context.Context, name string) (Outer, error) {
	keys, err := f.read(name)
	if err != nil {
		return Outer{}, err
	}
	key := sse.NewKey()
	sealed := sse.SealKey(keys[len(keys)-1], fileKeyUse, key, []byte(name))
	return Outer{key, sealed[:]}, nil
}

// Open implements Service. It tries all keys with the name, so that older keys still decrypt.
func (f File) Open(_ context.Context, name string, sealed []byte) (sse.Key, error) {
	keys, err := f.read(name)
	if err != nil {
		return sse.Key{}, err
	}
	if len(sealed) == sse.SealedKeyBytes {
		for _, outer := range slices.Backward(keys) {
			if key, ok := sse.OpenKey(outer, fileKeyUse, [sse.SealedKeyBytes]byte(sealed), []byte(name)); ok {
				return key, nil
			}
		}
	}
	return sse.Key{}, fault.New(fault.Invalid, "kms: the key %s in %s is not the one that encrypted the object", name,
		f.Path)
}

// Check returns fault.Unavailable if the file cannot be read or has a malformed line.
func (f File) Check() error {
	_, err := f.read("")
	return err
}

// read returns the keys in the file that have the given name, in their order. With an empty name it
// only checks the file.
func (f File) read(name string) (keys [][]byte, err error) {
	b, err := parse.TextFile(f.Path, parse.KMSLimit)
	if err != nil {
		return nil, fault.Wrap(fault.Unavailable, err, "kms: read the keys")
	}
	// Each line has the name of a key and the key in Base64, unless it is empty or a comment.
	number := 0
	for line := range strings.Lines(string(b)) {
		number++
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		if len(fields) != 2 || !ValidName(fields[0]) {
			return nil, f.malformed(number)
		}
		key, err := base64.StdEncoding.DecodeString(fields[1])
		if err != nil || len(key) != len(sse.Key{}) {
			return nil, f.malformed(number)
		}
		if fields[0] == name {
			keys = append(keys, key)
		}
	}
	if len(keys) == 0 && name != "" {
		return nil, fault.New(fault.NotFound, "kms: %s has no key %s", f.Path, name)
	}
	return keys, nil
}

func (f File) malformed(line int) error {
	return fault.New(fault.Unavailable, "kms: line %d of %s is not a name and 32 bytes in base64", line, f.Path)
}
