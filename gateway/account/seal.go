package account

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// KeyBytes is the length of a cluster key.
const KeyBytes = 32

// clusterKey encrypts (seals) secrets with AES-256-GCM. A sealed secret is a random nonce, the
// encrypted secret and its tag. Random nonces are safe for 2^32 encryptions (NIST SP 800-38D, 8.3),
// and a cluster makes some thousands.
//
// The additional data of GCM are the name of the record and the access key. So a sealed secret
// cannot be decrypted after it was copied to another user or access key.
type clusterKey struct {
	cipher.AEAD
	retired string // the name of the record that exists once this key is retired
	id      ObjectKeyID
	objects []byte // the key that encrypts the keys of objects
	logs    []byte // the HMAC key for the fingerprints of access keys
}

// newClusterKey derives from the bytes of a cluster key its cipher, its id, and separate keys for
// objects and for logs.
func newClusterKey(key []byte) (*clusterKey, error) {
	if len(key) != KeyBytes {
		return nil, fault.New(fault.Invalid, "account: the cluster key has %d bytes, want %d", len(key), KeyBytes)
	}
	aead, err := newGCM(key)
	if err != nil {
		return nil, err
	}
	id := sha256.Sum256(append([]byte("ostor cluster key "), key...))
	objects, err := hkdf.Expand(sha256.New, key, "ostor objects", KeyBytes)
	if err != nil {
		return nil, err
	}
	logs, err := hkdf.Expand(sha256.New, key, "ostor logs", KeyBytes)
	if err != nil {
		return nil, err
	}
	retiredName := retiredPrefix + hex.EncodeToString(id[:8])
	return &clusterKey{aead, retiredName, ObjectKeyID(id[:8]), objects, logs}, nil
}

func newGCM(key []byte) (cipher.AEAD, error) {
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// setSecret encrypts a secret and stores it in k, one of the user's keys. It sets u.sealed, so that
// the batch which stores the user fails if the cluster key has been retired meanwhile.
func (u *userRecord) setSecret(k *keyRecord, secret string) {
	k.SealedSecret = u.sealingKey.seal(secret, userName(u.ID), k.AccessKey)
	u.sealed = true
}

// seal encrypts a secret, and binds it to the name of its record and to its access key. accessKey
// is "" for a secret that belongs to no access key.
func (k *clusterKey) seal(secret, name, accessKey string) []byte {
	nonce := make([]byte, nonceBytes, nonceBytes+len(secret)+tagBytes)
	rand.Read(nonce) // crypto/rand.Read never returns an error
	return k.Seal(nonce, nonce, []byte(secret), []byte(name+accessKey))
}

// open decrypts a secret that seal has encrypted with the same cluster key, name and access key.
func (k *clusterKey) open(sealed []byte, name, accessKey string) (secret string, ok bool) {
	if len(sealed) < nonceBytes {
		return "", false
	}
	b, err := k.Open(nil, sealed[:nonceBytes], sealed[nonceBytes:], []byte(name+accessKey))
	return string(b), err == nil
}

// guard returns a change that fails its batch if this cluster key was retired: it demands that the
// record k.retired does not exist. Every batch that stores a secret encrypted with the key must
// include it. So even a very slow request cannot store a secret under a key that has been replaced
// meanwhile.
func (k *clusterKey) guard() cluster.RecordChange { return cluster.RecordChange{Name: k.retired} }

// sealer holds the cluster keys. It decrypts (opens) secrets with any of them, and encrypts (seals)
// with the newest.
type sealer struct {
	load   func() ([][]byte, error)
	flight singleflight.Group

	mu     sync.RWMutex
	keys   []*clusterKey // the oldest first
	loaded time.Time
}

// reloadEvery limits how often a secret that cannot be decrypted makes the sealer reload the
// cluster keys.
const reloadEvery = time.Second

// read loads the cluster keys, and replaces those in memory.
func (s *sealer) read() error {
	all, err := s.load()
	if err != nil {
		return err
	}
	var keys []*clusterKey
	for _, b := range all {
		key, err := newClusterKey(b)
		if err != nil {
			return err
		}
		keys = append(keys, key)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.keys = keys
	s.loaded = time.Now()
	return nil
}

// refresh reloads the cluster keys, for a caller that suspects that a new one was added. If the
// mount hangs, it returns when ctx is done.
func (s *sealer) refresh(ctx context.Context) error {
	done := s.flight.DoChan("", func() (any, error) { return nil, s.read() })
	select {
	case r := <-done:
		if r.Err != nil {
			return fault.Wrap(fault.Unavailable, r.Err, "account: read the cluster key")
		}
		return nil
	case <-ctx.Done():
		return fault.Wrap(fault.Unavailable, ctx.Err(), "account: read the cluster key")
	}
}

// current returns the cluster keys, the oldest first, and when they were loaded.
func (s *sealer) current() (keys []*clusterKey, loaded time.Time) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.keys, s.loaded
}

// newest returns the cluster key that encrypts new secrets. If a batch fails that includes the
// change from [clusterKey.guard], the key may have been retired, so call refresh before retrying.
func (s *sealer) newest() *clusterKey {
	keys, _ := s.current()
	return keys[len(keys)-1]
}

// open decrypts a secret with whichever cluster key fits. It returns fault.Corrupt when the secret
// was changed, or was encrypted with an unknown cluster key or for another access key.
func (s *sealer) open(sealed []byte, name, accessKey string) (string, error) {
	for reloaded := false; ; reloaded = true {
		keys, loaded := s.current()
		for _, key := range slices.Backward(keys) {
			if secret, ok := key.open(sealed, name, accessKey); ok {
				return secret, nil
			}
		}

		// The cluster key may be new. Reload the keys once, unless they were loaded a moment ago.
		if reloaded || time.Since(loaded) < reloadEvery {
			return "", fault.New(fault.Corrupt, "account: cannot decrypt a secret in record %s: it is damaged, or the "+
				"cluster key was lost", name)
		}
		ctx, cancel := context.WithTimeout(context.Background(), staleTimeout)
		err := s.refresh(ctx)
		cancel()
		if err != nil {
			return "", err
		}
	}
}

const (
	suffixAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789"
	secretAlphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
)

// randomText returns n characters of an alphabet, each equally likely.
func randomText(n int, alphabet string) string {
	// Random bytes of limit or more are skipped, because they would favour the first characters.
	limit := 256 - 256%len(alphabet)
	text := make([]byte, 0, n)
	var r [64]byte
	for {
		rand.Read(r[:])
		for _, c := range r {
			if len(text) == n {
				return string(text)
			}
			if int(c) < limit {
				text = append(text, alphabet[int(c)%len(alphabet)])
			}
		}
	}
}
