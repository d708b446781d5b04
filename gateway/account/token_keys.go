package account

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// tokenKeys is the record with the keys that encrypt tokens, the newest first. Only the newest key
// encrypts new tokens. An older key is kept until all tokens that it has encrypted have expired.
type tokenKeys struct {
	Keys []tokenKey `json:"keys"`
}

type tokenKey struct {
	Made   time.Time `json:"made"`
	Sealed []byte    `json:"sealed_key"` // encrypted with the cluster key, like the secret of a user
}

var sessionsKind = control.Kind{Name: "sessions", Version: 1}

// knownTokenKeys returns the keys that encrypt tokens, from a cache that is at most MaxTTL old.
// While the name server does not answer, it returns the last known keys.
func (a *Accounts) knownTokenKeys(ctx context.Context) ([][]byte, error) {
	now := a.now()
	a.sessions.mu.Lock()
	// "read" is when the cached keys were read, and "failed" is when a read has last found the name
	// server unreachable.
	keys := a.sessions.keys
	read := a.sessions.read
	failed := a.sessions.failed
	a.sessions.mu.Unlock()
	isUsable := len(keys) > 0 && now.Sub(read) < MaxTTL+MaxStale
	isFresh := !read.IsZero() && now.Sub(read) < MaxTTL
	hasJustFailed := now.Sub(failed) < retryAfter
	if isFresh || (isUsable && hasJustFailed) {
		return keys, nil
	}

	// Concurrent requests share one read.
	v, err, _ := a.sessions.flight.Do("", func() (any, error) {
		ctx, cancel := sharedContext(ctx, staleTimeout)
		defer cancel()
		return a.fetchTokenKeys(ctx)
	})
	if err != nil && isUsable && isUnreachable(err) {
		a.sessions.mu.Lock()
		defer a.sessions.mu.Unlock()
		a.sessions.failed = a.now()
		return keys, nil
	}
	if isWorthWaiting(ctx, err) {
		// This read uses the request's own context, so the gateway holds the request until the name
		// server is back.
		return a.fetchTokenKeys(ctx)
	}
	keys, _ = v.([][]byte)
	return keys, err
}

// fetchTokenKeys reads the keys that encrypt tokens from the name server, decrypts them, and caches
// them.
func (a *Accounts) fetchTokenKeys(ctx context.Context) (keys [][]byte, err error) {
	now := a.now()
	stored, _, err := a.readTokenKeys(ctx)
	if err != nil {
		return nil, err
	}
	for _, k := range stored.Keys {
		const noAccessKey = ""
		key, err := a.sealer.open(k.Sealed, sessionsName, noAccessKey)
		if err != nil {
			return nil, err
		}
		keys = append(keys, []byte(key))
	}
	a.sessions.mu.Lock()
	defer a.sessions.mu.Unlock()
	// A slow read must not replace the result of one that began later.
	if !now.Before(a.sessions.read) {
		a.sessions.keys = keys
		a.sessions.read = now
	}
	return keys, nil
}

// readTokenKeys returns the record of the keys that encrypt tokens. It leaves out the keys whose
// tokens have all expired.
func (a *Accounts) readTokenKeys(ctx context.Context) (k tokenKeys, epoch cluster.Epoch, err error) {
	r, err := a.record(ctx, sessionsName)
	if errors.Is(err, fault.NotFound) {
		return k, 0, nil
	}
	if err != nil {
		return k, 0, fmt.Errorf("account: read the keys of session tokens: %w", err)
	}
	if err := control.Decode(r.Value, sessionsKind, &k); err != nil {
		return k, r.Epoch, fmt.Errorf("account: the keys of session tokens: %w", err)
	}
	// The keys are stored newest first. A key encrypts tokens until its successor is made, so its
	// last token expires MaxSession after that.
	for i := 1; i < len(k.Keys); i++ {
		if a.now().Sub(k.Keys[i-1].Made) > MaxSession {
			k.Keys = k.Keys[:i]
		}
	}
	return k, r.Epoch, nil
}

// changeTokenKeys reads the record of the keys that encrypt tokens, and passes it to change with
// the newest cluster key. If change returns true, it adds a new token key, encrypts all token keys
// with that cluster key, and stores the record. Otherwise it stores nothing.
func (a *Accounts) changeTokenKeys(ctx context.Context, change func(k *tokenKeys, sealer *clusterKey) bool) error {
	for range maxTries {
		sealer := a.sealer.newest()
		k, epoch, err := a.readTokenKeys(ctx)
		if err != nil {
			return err
		}
		if !change(&k, sealer) {
			return nil
		}

		const noAccessKey = ""
		for i := range k.Keys {
			key, err := a.sealer.open(k.Keys[i].Sealed, sessionsName, noAccessKey)
			if err != nil {
				return err
			}
			k.Keys[i].Sealed = sealer.seal(key, sessionsName, noAccessKey)
		}
		key := make([]byte, KeyBytes)
		rand.Read(key) // crypto/rand.Read never returns an error
		k.Keys = append([]tokenKey{{a.recordTime(), sealer.seal(string(key), sessionsName, noAccessKey)}}, k.Keys...)

		// sealer.guard() makes the batch fail if the cluster key has been retired meanwhile.
		err = a.apply(ctx, []cluster.RecordChange{sealer.guard(),
			{Name: sessionsName, Value: control.Append(nil, sessionsKind, k), Expect: epoch}})
		if !errors.Is(err, fault.Precondition) {
			return err
		}
		if err := a.sealer.refresh(ctx); err != nil { // the cluster key may have been replaced
			return err
		}
	}
	return errGaveUp("change the keys of session tokens")
}

// dropLostTokenKeys deletes the record of token keys if one of them cannot be decrypted, as after
// the loss of the cluster key.
func (a *Accounts) dropLostTokenKeys(ctx context.Context) error {
	k, epoch, err := a.readTokenKeys(ctx)
	if err != nil {
		return err
	}
	const noAccessKey = ""
	for i := range k.Keys {
		if _, err := a.sealer.open(k.Keys[i].Sealed, sessionsName, noAccessKey); errors.Is(err, fault.Corrupt) {
			// A change without a value deletes the record.
			return a.apply(ctx, []cluster.RecordChange{{Name: sessionsName, Expect: epoch}})
		}
	}
	return nil
}
