package account

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/control"
)

// A temporary key is refused while a user or access key that it depends on is disabled. It must
// stay refused when they are enabled again: people disable a user because a key was stolen, and the
// thief may have made tokens with it. Tokens are not stored, so they cannot be deleted. Instead the
// user or key gets a cutoff: a stored time that ends all older tokens.
//
//  1. The change that enables a user or an access key stores a cutoff with its time, in the same
//     batch. So does a change of a key's secret.
//
//     Why when enabling: until then the tokens are refused anyway. And a gateway that has not yet
//     seen that the user is disabled still makes tokens, which an earlier cutoff would miss.
//
//     Why for a secret: a token has a hash of the secret of the access key that asked for it, and
//     would work again if that secret were set again.
//
//  2. A token records the latest cutoff that existed when it was made, and any later cutoff ends it
//     for good.
//
//     Why not compare the token's own time: the token and the cutoff get their times from different
//     gateways. If the token's gateway had a clock that is ahead, an old token would look younger
//     than the cutoff, and work again.
//
//  3. A new token reads its cutoffs from the name server, never from memory.
//
//     Why: with an outdated cutoff, a token that is made just after its user was enabled would end
//     at once.

// keyCutoffName returns the name of the record with the cutoff of an access key.
func keyCutoffName(user cluster.UserID, accessKey string) string {
	return keyRecordName(signOutsName(user)+":", accessKey)
}

// newCutoff returns the change that stores the current time as a cutoff in the named record. It
// belongs in the batch that enables a user or an access key.
func (a *Accounts) newCutoff(name string) cluster.RecordChange {
	return cluster.RecordChange{Name: name, Expect: cluster.AnyEpoch,
		Value: control.Append(nil, signOutsKind, signOuts{Enabled: a.now().UnixNano()})}
}

// keyStates maps each access key of a user to its encrypted secret, or to nil if the key is
// disabled or has expired.
type keyStates map[string][]byte

// keyStates returns the state of each access key of the user at the time now, including the keys of
// the key sets.
func (u *userRecord) keyStates(now time.Time) keyStates {
	states := keyStates{}
	add := func(keys []keyRecord, disabled bool) {
		for _, k := range keys {
			states[k.AccessKey] = nil
			if !disabled && k.works(now) {
				states[k.AccessKey] = k.SealedSecret
			}
		}
	}
	add(u.Keys, false) // the user's own keys are in no key set that could be disabled
	for i := range u.KeySets {
		add(u.KeySets[i].Keys, u.KeySets[i].Disabled)
	}
	return states
}

// works reports whether the key is active and has not expired.
func (k *keyRecord) works(now time.Time) bool {
	hasExpired := !k.Expires.IsZero() && !now.Before(k.Expires)
	return !k.Inactive && !hasExpired
}

// keyChanges returns the changes of other records that go with a change of a user's keys. A key
// gets a cutoff when it works again. It also gets one when its secret changes, because the new
// secret may be an earlier one, whose tokens would work again. A deleted key loses its cutoff and
// the record of its last use.
func (a *Accounts) keyChanges(ctx context.Context, u *userRecord, before, after keyStates) (
	changes []cluster.RecordChange, _ error) {
	removed := false
	for key, old := range before {
		// old and sealed are the encrypted secrets, or nil while the key is disabled or expired.
		switch sealed, kept := after[key]; {
		case !kept:
			removed = true
			changes = append(changes, removal(keyRecordName(usedPrefix, key)))
		case sealed == nil: // the key is disabled or expired; it gets a cutoff when it works again
		case old == nil || !a.sameSecret(u, key, old, sealed):
			changes = append(changes, a.newCutoff(keyCutoffName(u.ID, key)))
		}
	}
	if !removed {
		return changes, nil
	}
	// Remove the cutoffs of the deleted keys. Few keys have one, and a batch has no room for a
	// removal for every deleted key, so list the stored cutoffs first.
	var kept []string
	for key := range after {
		kept = append(kept, keyCutoffName(u.ID, key))
	}
	err := a.eachPage(ctx, keyCutoffName(u.ID, ""), func(page []cluster.Record) error {
		for i := range page {
			if !slices.Contains(kept, page[i].Name) {
				changes = append(changes, removal(page[i].Name))
			}
		}
		return nil
	})
	return changes, err
}

// sameSecret reports whether two encrypted secrets decrypt to the same text. Comparing the bytes is
// not enough, because they differ each time a secret is encrypted. Replacing the cluster key would
// then look like a change of every secret, and end all temporary keys.
func (a *Accounts) sameSecret(u *userRecord, accessKey string, sealed, other []byte) bool {
	if bytes.Equal(sealed, other) {
		return true
	}
	first, firstErr := a.sealer.open(sealed, userName(u.ID), accessKey)
	second, secondErr := a.sealer.open(other, userName(u.ID), accessKey)
	return firstErr == nil && secondErr == nil && first == second
}

// readCutoff returns the latest cutoff that applies to a credential: that of its root user, of its
// IAM user or role, or of its permanent access key. The result is in nanoseconds since 1970, and 0
// if there is no cutoff.
func (a *Accounts) readCutoff(ctx context.Context, who *s3.Credential) (latest int64, _ error) {
	user := senderOf(who)
	// A user's cutoff is the field Enabled in the record of their sign-outs. The cutoff of an
	// access key has a record of the same form.
	names := []string{signOutsName(cluster.UserID(who.UserID))}
	if who.Member != 0 {
		names = append(names, signOutsName(user))
	}
	if who.AccessKey != "" && !who.Temporary {
		names = append(names, keyCutoffName(user, who.AccessKey))
	}
	for _, name := range names {
		s, _, err := a.readSignOuts(ctx, name)
		if err != nil {
			return 0, err
		}
		latest = max(latest, s.Enabled)
	}
	return latest, nil
}

// checkCutoff returns s3.ErrInvalidAccessKeyID if the session has been ended by a cutoff that
// applies to the given credential. Cutoffs are cached like the results of Lookup. If it has to use
// a stale cutoff, it marks the credential as stale.
func (a *Accounts) checkCutoff(ctx context.Context, s *session, who *s3.Credential) error {
	key := senderOf(who).String() + " " + who.AccessKey
	known, ok, err := a.users.get(key, a.now())
	if !ok || isTooOld(ctx, &known) {
		c := s3.Credential{UserID: who.UserID, Member: who.Member, AccessKey: who.AccessKey}
		known, err = a.fetchShared(ctx, &a.users, key, func(ctx context.Context, _ string) (fetchResult, error) {
			f := fetchResult{credential: c, read: a.now()}
			cutoff, err := a.readCutoff(ctx, &c)
			// The cache stores only credentials, so the field Issued carries the cutoff.
			f.credential.Issued = time.Unix(0, cutoff)
			return f, err
		})
	}
	if err != nil {
		return err
	}
	if s.endedBy(known.Issued.UnixNano()) {
		return s3.ErrInvalidAccessKeyID
	}
	who.Stale = who.Stale || known.Stale
	return nil
}

// endedBy reports whether a cutoff, in nanoseconds since 1970, ends the session. A token of release
// 0.3.0 has no field After and knows only the second in which it was made, so every cutoff from the
// start of that second on ends it.
func (s *session) endedBy(cutoff int64) bool {
	return cutoff >= cmp.Or(s.After, s.issued().UnixNano())
}

// latestCutoff reads the cutoffs of the users and the access key that a new session depends on, and
// returns the latest.
func (a *Accounts) latestCutoff(ctx context.Context, s *session) (latest int64, _ error) {
	_, err := a.walk(ctx, s, func(who *s3.Credential) error {
		cutoff, err := a.readCutoff(ctx, who)
		latest = max(latest, cutoff)
		return err
	})
	return latest, err
}
