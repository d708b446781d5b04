package sigv4

import (
	"crypto/hmac"
	"crypto/sha256"
	"hash"
	"sync"
)

// hmacSHA256 writes the HMAC of msg to out.
func hmacSHA256(out *[sha256.Size]byte, key, msg []byte) {
	h := hmac.New(sha256.New, key)
	h.Write(msg)
	h.Sum(out[:0])
}

// signingKey derives the key that signs for one day, one region and one service.
func signingKey(secret, date, region, service string) (key [sha256.Size]byte) {
	hmacSHA256(&key, []byte("AWS4"+secret), []byte(date))
	hmacSHA256(&key, key[:], []byte(region))
	hmacSHA256(&key, key[:], []byte(service))
	hmacSHA256(&key, key[:], []byte(terminator))
	return key
}

// cachedKey computes signatures with one signing key. It reuses its HMAC objects, because creating
// an HMAC takes longer than computing a signature.
type cachedKey struct {
	secret string // the secret key from which the signing key was derived
	key    [sha256.Size]byte
	macs   sync.Pool // holds hash.Hash values
}

// sign appends the signature of msg to b. b and msg may share their memory.
func (c *cachedKey) sign(b, msg []byte) []byte {
	h, ok := c.macs.Get().(hash.Hash)
	if ok {
		h.Reset()
	} else {
		h = hmac.New(sha256.New, c.key[:])
	}
	h.Write(msg)
	b = h.Sum(b)
	c.macs.Put(h)
	return b
}

// keyCache remembers signing keys, so that a request costs one HMAC instead of five. It has two
// generations of at most maxKeys keys each. When the young generation is full, it replaces the old
// generation, and a new young generation begins. A key that is used again moves from old to young.
type keyCache struct {
	mu         sync.RWMutex
	young, old map[keyID]*cachedKey
}

const maxKeys = 16384

type keyID struct{ accessKey, date, region, service string }

// get returns the signing key. It derives the key when the cache does not have it, or has it for
// another secret.
func (k *keyCache) get(accessKey, secret, date, region, service string) *cachedKey {
	id := keyID{accessKey, date, region, service}
	k.mu.RLock()
	c := k.young[id]
	k.mu.RUnlock()
	if c != nil && c.secret == secret {
		return c
	}

	// Take the key from the old generation, or derive it, and put it into the young generation.
	k.mu.Lock()
	defer k.mu.Unlock()
	c = k.old[id]
	if c == nil || c.secret != secret {
		c = &cachedKey{secret: secret, key: signingKey(secret, date, region, service)}
	}
	if k.young == nil || len(k.young) >= maxKeys {
		k.old = k.young
		k.young = make(map[keyID]*cachedKey)
	}
	// Copy the strings. Otherwise the cache would keep the request's whole header in memory.
	k.young[keyID{string([]byte(accessKey)), string([]byte(date)), string([]byte(region)), service}] = c
	return c
}
