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

// A temporary key is refused while a user or access key that it depends on is refused. It must stay
// refused when they are enabled again: people disable a user because a key was stolen, and the
// thief may have made tokens with it. No list of tokens exists, so a cutoff ends them.
//
//  1. The change that enables a user or an access key stores a cutoff with its time, in the same
//     batch. So does a change of a key's secret.
//
//     Why when enabling: until then the tokens are refused anyway. And a gateway that has not yet
//     seen that the user is disabled still makes tokens, which an earlier cutoff would miss.
//
//     Why for a secret: a token has a hash of its parent's secret, and that secret may be set
//     again.
//
//  2. A token has the latest cutoff that existed when it was made, and any later cutoff ends it for
//     good.
//
//     Why not its own time: it is from another gateway's clock than the cutoff. With a clock that
//     is ahead, an old token would look younger than the cutoff, and work again.
//
//  3. A new token reads its cutoffs from the name server, never from memory.
//
//     Why: with an outdated cutoff, a token that is made just after its user was enabled would end
//     at once.

func keyCutoffName(user cluster.UserID, accessKey string) string {
	return keyRecordName(signOutsName(user)+":", accessKey)
}

// newCutoff is the change that goes with enabling a user or an access key (rule 1).
func (a *Accounts) newCutoff(name string) cluster.RecordChange {
	return cluster.RecordChange{Name: name, Expect: cluster.AnyEpoch,
		Value: control.Append(nil, signOutsKind, signOuts{Enabled: a.now().UnixNano()})}
}

// keyStates has the sealed secrets of a user by access key, and nil for a key that is refused.
type keyStates map[string][]byte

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
	add(u.Keys, false)
	for i := range u.KeySets {
		add(u.KeySets[i].Keys, u.KeySets[i].Disabled)
	}
	return states
}

func (k *keyRecord) works(now time.Time) bool {
	return !k.Inactive && (k.Expires.IsZero() || now.Before(k.Expires))
}

// keyChanges returns the changes that go with a change of a user's keys. A key gets a cutoff when
// it works again, or has another secret: that may be one which it had before. A deleted key loses
// its cutoff and its last use.
func (a *Accounts) keyChanges(ctx context.Context, u *userRecord, before, after keyStates) (
	changes []cluster.RecordChange, _ error) {
	removed := false
	for key, old := range before {
		switch sealed, kept := after[key]; {
		case !kept:
			removed = true
			changes = append(changes, removal(keyRecordName(usedPrefix, key)))
		case sealed != nil && (old == nil || !a.sameSecret(u, key, old, sealed)):
			changes = append(changes, a.newCutoff(keyCutoffName(u.ID, key)))
		}
	}
	if !removed {
		return changes, nil
	}
	// Few keys have a cutoff, and a batch has no room for one more change for every key.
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

// sameSecret compares two sealed secrets. The same secret has other bytes each time that it is
// sealed, and a new cluster key must not end all temporary keys.
func (a *Accounts) sameSecret(u *userRecord, accessKey string, sealed, other []byte) bool {
	if bytes.Equal(sealed, other) {
		return true
	}
	first, firstErr := a.sealer.open(sealed, userName(u.ID), accessKey)
	second, secondErr := a.sealer.open(other, userName(u.ID), accessKey)
	return firstErr == nil && secondErr == nil && first == second
}

// readCutoff returns the latest cutoff of a user, their root user and their permanent key, in
// nanoseconds since 1970. It is 0 if there is none.
func (a *Accounts) readCutoff(ctx context.Context, who *s3.Credential) (latest int64, _ error) {
	user := senderOf(who)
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

// checkCutoff returns s3.ErrInvalidAccessKeyID if a cutoff of who has ended a session. The answer
// is as old as one of Lookup, and may make who stale.
func (a *Accounts) checkCutoff(ctx context.Context, s *session, who *s3.Credential) error {
	key := senderOf(who).String() + " " + who.AccessKey
	known, ok, err := a.users.get(key, a.now())
	if !ok || isTooOld(ctx, &known) {
		c := s3.Credential{UserID: who.UserID, Member: who.Member, AccessKey: who.AccessKey}
		known, err = a.ask(ctx, &a.users, key, func(ctx context.Context, _ string) (found, error) {
			f := found{credential: c, read: a.now()}
			cutoff, err := a.readCutoff(ctx, &c)
			f.credential.Issued = time.Unix(0, cutoff) // the cache has only credentials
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

// endedBy reports whether a cutoff is later than the session. A token of 0.3.0 has only the second
// in which it was made, and ends with each cutoff in that second.
func (s *session) endedBy(cutoff int64) bool {
	return cutoff >= cmp.Or(s.After, s.issued().UnixNano())
}

// latestCutoff reads the latest cutoff of all that a new session depends on.
func (a *Accounts) latestCutoff(ctx context.Context, s *session) (latest int64, _ error) {
	_, err := a.walk(ctx, s, func(who *s3.Credential) error {
		cutoff, err := a.readCutoff(ctx, who)
		latest = max(latest, cutoff)
		return err
	})
	return latest, err
}
