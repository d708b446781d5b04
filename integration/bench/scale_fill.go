package main

import (
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"time"

	"github.com/minio/crc64nvme"

	"ostor/daemon"
	"ostor/internal/cluster"
	"ostor/nameserver"
)

// keptStore is a stopped store that takes long to fill, and is kept so that later runs can use it
// again.
type keptStore struct {
	home           string // the directory with the store, the files of its host, and keptFile
	Access, Secret string
}

// keptFile is the file with the keys of a keptStore. It is written last, so it also shows that the
// store is complete.
const keptFile = "filled.json"

func (k *keptStore) dir() string  { return filepath.Join(k.home, "store") }
func (k *keptStore) host() string { return filepath.Join(k.home, "host") }

// keepStore returns the store in home. If home does not exist, fill creates the store.
func keepStore(home string, fill func(*keptStore) error) (*keptStore, error) {
	k := &keptStore{home: home}
	text, err := os.ReadFile(filepath.Join(home, keptFile))
	if err == nil {
		return k, json.Unmarshal(text, k)
	}
	if !errors.Is(err, os.ErrNotExist) {
		return nil, err
	}
	if _, err := os.Stat(home); err == nil {
		// The directory exists without keptFile, so an earlier run was interrupted while it filled
		// the store.
		return nil, fmt.Errorf("%s was not filled to its end: remove it", home)
	}
	if err := os.MkdirAll(home, 0o700); err != nil {
		return nil, err
	}
	if err := fill(k); err != nil {
		return nil, fmt.Errorf("fill %s: %w", home, err)
	}
	text, err = json.Marshal(k)
	if err != nil {
		return nil, err
	}
	return k, os.WriteFile(filepath.Join(home, keptFile), text, 0o600)
}

// serve starts the store. The caller should stop it cleanly, so that the next run needs no
// recovery.
func (k *keptStore) serve(c config) *served {
	c.access = k.Access
	c.secret = k.Secret
	s := serve(c, k.dir(), k.host())
	// A new store prints its keys at its first start, so keep them for later starts.
	k.Access = s.c.access
	k.Secret = s.c.secret
	return s
}

// countName returns a short form of a round number, such as 50m.
func countName(n int) string {
	switch {
	case n%1e6 == 0:
		return fmt.Sprint(n/1e6, "m")
	case n%1e3 == 0:
		return fmt.Sprint(n/1e3, "k")
	}
	return fmt.Sprint(n)
}

// hashedBytes is the size of each object in the stores whose keys are hashes.
const hashedBytes = 100

// hashedObject returns the key and the bytes of object i. The key has the SHA-256 of the bytes, as
// in a store that is addressed by content.
func hashedObject(i int) (key string, body []byte) {
	body = hashedBody(i)
	sum := sha256.Sum256(body)
	return "blobs/" + hex.EncodeToString(sum[:]), body
}

func hashedBody(i int) []byte { return fmt.Appendf(nil, "%0*d", hashedBytes, i) }

// hashStore returns a store below parent whose bucket "bench" has hashedObject(0) to
// hashedObject(n-1).
func hashStore(c config, parent string, n int) (*keptStore, error) {
	return keepStore(filepath.Join(parent, countName(n)), func(k *keptStore) error {
		// Create the store and its bucket with a real server, and then add the objects directly.
		c.extra = "--console none"
		s := k.serve(c)
		b, err := s.createBucket("bench")
		s.stop()
		if err != nil {
			return err
		}
		return k.withNames(func(ns *nameserver.Server) error { return fillHashes(ns, b, n, c.interrupted) })
	})
}

// withNames opens the only name server of the stopped store in this process, and calls f with it.
// That server skips all syncs.
func (k *keptStore) withNames(f func(*nameserver.Server) error) error {
	o := daemon.Defaults()
	o.Local = k.host() + "/local"
	o.Run = k.host() + "/run"
	const usesLocalFiles = true
	if err := o.Complete(usesLocalFiles); err != nil {
		return err
	}
	env, err := daemon.OpenEnv(o, k.dir(), slog.New(slog.DiscardHandler))
	if err != nil {
		return err
	}
	env.FS = quickFS{env.FS}
	const onlyVolume = ""
	v, err := daemon.FindVolume(env.FS, onlyVolume)
	if err != nil {
		return err
	}
	return env.WithName(context.Background(), v.Names[0], f)
}

// fillHashes makes the calls that n PUTs make to a name server.
//
// The order matters. In random order, each call would write a page, which is too slow. In the order
// of the keys, the calls would leave full pages, which no real store has. So fillHashes fills one
// range of keys after the other. It inserts most of a range in order, and the rest at random, with
// checkpoints that change few leaves, as the checkpoints of a large tree do. One difference from a
// real store remains: the bodies of neighbouring keys are neighbours too.
func fillHashes(ns *nameserver.Server, b cluster.Bucket, n int, interrupted <-chan struct{}) error {
	const rangeKeys = 100_000 // the mean number of keys in a range
	// Let Go's garbage collector run less often until this function returns.
	defer debug.SetGCPercent(debug.SetGCPercent(300))

	// Sort the objects into ranges of equal width, by the first 32 bits of their hashes.
	ranges := make([][]uint32, (n+rangeKeys-1)/rangeKeys)
	for i := range n {
		sum := sha256.Sum256(hashedBody(i))
		prefix := uint64(binary.BigEndian.Uint32(sum[:]))
		// Scale the prefix from [0, 2^32) to the index of a range.
		r := (prefix * uint64(len(ranges))) >> 32
		ranges[r] = append(ranges[r], uint32(i))
	}

	// Fill the ranges in order, and report the progress after every tenth one.
	begun := time.Now()
	done := 0
	for r, numbers := range ranges {
		select {
		case <-interrupted:
			return errInterrupted
		default:
		}
		if err := fillRange(ns, b, numbers); err != nil {
			return err
		}
		done += len(numbers)
		if r%10 == 9 || done == n {
			fmt.Fprintf(os.Stderr, "%d of %d objects after %s\n", done, n, time.Since(begun).Round(time.Second))
		}
	}
	return nil
}

// fillRange inserts the objects with these numbers, whose keys lie in one range. It inserts four
// fifths in the order of their keys, and then the rest in small random batches. A checkpoint
// follows each batch.
func fillRange(ns *nameserver.Server, b cluster.Bucket, numbers []uint32) error {
	const scatteredKeys = 400 // how many objects each random batch has
	type object struct {
		key  string
		body []byte
	}
	objects := make([]object, len(numbers))
	for i, number := range numbers {
		objects[i].key, objects[i].body = hashedObject(int(number))
	}
	// The keys are hashes, so the objects that are not sorted here are in random order.
	ordered := objects[:len(objects)*4/5]
	slices.SortFunc(ordered, func(a, b object) int { return strings.Compare(a.key, b.key) })
	// The first batch has all ordered objects, and the small batches follow.
	batches := slices.AppendSeq([][]object{ordered}, slices.Chunk(objects[len(ordered):], scatteredKeys))
	for _, some := range batches {
		err := parallel(scatteredKeys, len(some), func(i int) error { return embed(ns, b, some[i].key, some[i].body) })
		if err != nil {
			return err
		}
		if err := ns.Flush(context.Background()); err != nil {
			return err
		}
	}
	return nil
}

// embed stores a tiny object in the name server itself, with the call that a gateway makes for it.
func embed(ns *nameserver.Server, b cluster.Bucket, key string, body []byte) error {
	etag := md5.Sum(body)
	_, err := ns.CreateEmbedded(context.Background(), cluster.CreateEntryRequest{Bucket: b.ID, Entry: cluster.Entry{
		Key: key, Modified: time.Now(), Owner: b.Owner, Size: int64(len(body)), ETag: hex.EncodeToString(etag[:]),
		Checksum: cluster.Checksum{Algorithm: cluster.ChecksumCRC64NVME,
			Value: binary.BigEndian.AppendUint64(nil, crc64nvme.Checksum(body))}}}, body)
	return err
}
