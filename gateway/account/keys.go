package account

import (
	"context"
	"errors"
	"net/url"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// NewKey describes a new key pair. The zero value asks for a random access key and secret that
// never expire.
type NewKey struct {
	AccessKey string // "" = the user id and 4 random characters
	Secret    string // "" = random
	Expires   time.Time
	Account   string // the name of the key set that gets the key; "" = the user's own keys
}

// Limits of keys that people bring along from other systems.
const (
	minAccessKey = 3
	maxAccessKey = 128
	minSecret    = 8
	maxSecret    = 128

	nameAlphabet = suffixAlphabet + "abcdefghijklmnopqrstuvwxyz-._@+"
)

// isAccessKey reports whether s can be an access key. Spaces and commas are not allowed, because
// they separate the fields of the Authorization header.
func isAccessKey(s string) bool {
	return len(s) >= minAccessKey && len(s) <= maxAccessKey &&
		!strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' || r == ',' })
}

// isSecret reports whether s can be a secret key.
func isSecret(s string) bool {
	return len(s) >= minSecret && len(s) <= maxSecret &&
		utf8.ValidString(s) && !strings.ContainsFunc(s, unicode.IsControl)
}

// IsGenerated reports whether an access key has the form of the permanent keys that ostor makes.
func IsGenerated(accessKey string) bool { return userInKey(accessKey) != 0 }

// Check returns fault.Invalid if the access key, the secret or the expiry is not allowed.
func (n *NewKey) Check(now time.Time) error {
	if n.AccessKey != "" {
		switch {
		case !isAccessKey(n.AccessKey):
			return fault.New(fault.Invalid, "an access key has %d to %d ASCII characters without spaces and commas",
				minAccessKey, maxAccessKey)
		case userInKey(n.AccessKey) != 0:
			return fault.New(fault.Invalid, "access key %s has the form of generated ones, which begin with the id of "+
				"their user: choose another one", n.AccessKey)
		}
	}
	if n.Secret != "" && !isSecret(n.Secret) {
		return fault.New(fault.Invalid, "a secret key has %d to %d bytes of text without control characters",
			minSecret, maxSecret)
	}
	if strings.HasPrefix(n.Secret, "\ufeff") {
		return errByteOrderMark
	}
	if n.Expires.UTC().Year() > 9999 {
		return fault.New(fault.Invalid, "the year of the expiry has more than 4 digits")
	}
	if !n.Expires.IsZero() && !n.Expires.After(now) {
		return fault.New(fault.Invalid, "the key would have expired already, at %s", n.Expires.Format(time.RFC3339))
	}
	return nil
}

// errByteOrderMark refuses a secret that begins with a byte order mark, as some editors put at the
// start of a file. No client would sign with the mark, so the secret would never work.
var errByteOrderMark = fault.New(fault.Invalid, "the secret begins with a byte order mark (U+FEFF): remove it")

// AddKey adds a key pair to a user and returns it, with its secret. It returns fault.TooLarge when
// the user or the key set already has two keys, and fault.Exists when the access key is taken.
func (a *Accounts) AddKey(ctx context.Context, id cluster.UserID, n NewKey) (KeyPair, error) {
	if err := n.Check(a.now()); err != nil {
		return KeyPair{}, err
	}
	var made KeyPair
	_, err := a.change(ctx, id, cluster.AnyEpoch, func(u *userRecord) error {
		keys, err := u.keysOf(n.Account)
		if err != nil {
			return err
		}
		made, err = a.addKey(u, keys, n)
		return err
	})
	if err != nil {
		return KeyPair{}, err
	}
	return made, nil
}

// SetChosenKey gives a user the key n, and removes those of the user's own keys whose access key
// somebody has chosen. Keys that ostor has generated stay, and so do the keys of key sets. It
// returns fault.TooLarge when the user has two generated keys, which leave no room for n.
func (a *Accounts) SetChosenKey(ctx context.Context, id cluster.UserID, n NewKey) error {
	if err := n.Check(a.now()); err != nil {
		return err
	}
	_, err := a.change(ctx, id, cluster.AnyEpoch, func(u *userRecord) error {
		isChosen := func(k keyRecord) bool { return userInKey(k.AccessKey) == 0 }
		u.Keys = slices.DeleteFunc(u.Keys, isChosen)
		_, err := a.addKey(u, &u.Keys, n)
		return err
	})
	return err
}

// ReplaceKey gives an access key of a user another secret and expiry. It returns fault.NotFound
// when the user does not have the key.
func (a *Accounts) ReplaceKey(ctx context.Context, id cluster.UserID, n NewKey) error {
	if err := n.Check(a.now()); err != nil {
		return err
	}
	if n.AccessKey == "" || n.Secret == "" {
		return fault.New(fault.Invalid, "name the access key and its new secret key")
	}
	_, err := a.change(ctx, id, cluster.AnyEpoch, func(u *userRecord) error {
		_, k := u.key(n.AccessKey)
		if k == nil {
			return errNoKey(id, n.AccessKey)
		}
		k.Expires = n.Expires.UTC().Truncate(time.Millisecond)
		u.setSecret(k, n.Secret)
		return nil
	})
	return err
}

// HasKey reports whether a user has an access key with this secret and expiry. It returns
// fault.NotFound when the user does not have the access key.
func (a *Accounts) HasKey(ctx context.Context, id cluster.UserID, n NewKey) (bool, error) {
	u, err := a.read(ctx, id)
	if err != nil {
		return false, err
	}
	_, k := u.key(n.AccessKey)
	if k == nil {
		return false, errNoKey(id, n.AccessKey)
	}
	// A secret that cannot be decrypted is no error. It counts as another secret.
	secret, err := a.secretOf(u, *k)
	if err != nil && !errors.Is(err, fault.Corrupt) {
		return false, err
	}
	return err == nil && secret == n.Secret && k.Expires.Equal(n.Expires.Truncate(time.Millisecond)), nil
}

func errNoKey(id cluster.UserID, accessKey string) error {
	return fault.New(fault.NotFound, "account: user %s has no access key %q", id, ShownKey(accessKey))
}

// FindKey returns the user who has an access key, or fault.NotFound.
func (a *Accounts) FindKey(ctx context.Context, accessKey string) (cluster.UserID, error) {
	missing := fault.New(fault.NotFound, "account: nobody has the access key %q", ShownKey(accessKey))
	if !isAccessKey(accessKey) {
		return 0, missing
	}
	u, err := a.userWithKey(ctx, accessKey)
	if errors.Is(err, fault.NotFound) {
		return 0, missing
	}
	if err != nil {
		return 0, err
	}
	return u.ID, nil
}

// userWithKey returns the record of the user who has an access key, or fault.NotFound. Anybody can
// make up a key that begins with a user's id, so it checks that the record really lists the key.
// The caller must not modify the record.
func (a *Accounts) userWithKey(ctx context.Context, accessKey string) (*userRecord, error) {
	id := userInKey(accessKey)
	if id == 0 { // somebody has chosen the access key, so an index record names its user
		r, err := a.record(ctx, keyRecordName(keyPrefix, accessKey))
		if err != nil {
			return nil, err
		}
		id, err = decodeID(r.Name, r.Value)
		if err != nil {
			return nil, err
		}
	}
	u, err := a.readWith(ctx, id, a.sharedUserOf)
	if err != nil {
		return nil, err
	}
	if _, k := u.key(accessKey); k == nil {
		return nil, errNoKey(id, accessKey)
	}
	return u, nil
}

func errTaken(accessKey string) error {
	return fault.New(fault.Exists, "account: somebody has the access key %s already", accessKey)
}

// GenerateKey adds a random key pair to a user, as [Accounts.AddKey] does.
func (a *Accounts) GenerateKey(ctx context.Context, id cluster.UserID) (KeyPair, error) {
	return a.AddKey(ctx, id, NewKey{})
}

// RevokeKey removes a key pair of a user or of one of their key sets. It returns fault.NotFound
// when the user does not have it.
func (a *Accounts) RevokeKey(ctx context.Context, id cluster.UserID, accessKey string) error {
	_, err := a.change(ctx, id, cluster.AnyEpoch, func(u *userRecord) error {
		for _, keys := range u.keyLists() {
			before := len(*keys)
			*keys = slices.DeleteFunc(*keys, func(k keyRecord) bool { return k.AccessKey == accessKey })
			if len(*keys) < before {
				return nil
			}
		}
		return errNoKey(id, accessKey)
	})
	return err
}

// checkKeys checks the keys of a new user or key set.
func checkKeys(keys []NewKey, now time.Time) error {
	if len(keys) > maxKeys {
		return fault.New(fault.Invalid, "a user or a key set has at most %d access keys", maxKeys)
	}
	for i := range keys {
		if err := keys[i].Check(now); err != nil {
			return err
		}
	}
	return nil
}

// makeKeys adds the wanted key pairs to the key list of a new user or key set. If want is nil, it
// adds one random pair.
func (a *Accounts) makeKeys(u *userRecord, to *[]keyRecord, want []NewKey) (made []KeyPair, err error) {
	if want == nil {
		want = []NewKey{{}}
	}
	for _, n := range want {
		pair, err := a.addKey(u, to, n)
		if err != nil {
			return nil, err
		}
		made = append(made, pair)
	}
	return made, nil
}

// addKey calls makeKey after checking that the list has room, and that the user does not have the
// access key already.
func (a *Accounts) addKey(u *userRecord, keys *[]keyRecord, n NewKey) (KeyPair, error) {
	if len(*keys) >= maxKeys {
		return KeyPair{}, fault.New(fault.TooLarge,
			"account: user %s has %d access key pairs, the maximum: revoke one first", u.ID, maxKeys)
	}
	if _, k := u.key(n.AccessKey); k != nil {
		return KeyPair{}, errTaken(n.AccessKey)
	}
	return a.makeKey(u, keys, n), nil
}

// makeKey appends the key pair that n describes to one of the user's key lists, without any check.
func (a *Accounts) makeKey(u *userRecord, keys *[]keyRecord, n NewKey) KeyPair {
	pair := KeyPair{AccessKey: n.AccessKey, Secret: n.Secret, Created: a.recordTime(),
		Expires: n.Expires.UTC().Truncate(time.Millisecond)}
	if pair.Secret == "" {
		pair.Secret = randomText(secretBytes, secretAlphabet)
	}
	isTaken := func(k keyRecord) bool { return k.AccessKey == pair.AccessKey }
	// Generate an access key if n has none, and repeat that until the user does not have it yet.
	for pair.AccessKey == "" || slices.ContainsFunc(u.allKeys(), isTaken) {
		pair.AccessKey = u.ID.String() + randomText(suffixBytes, suffixAlphabet)
	}
	k := keyRecord{AccessKey: pair.AccessKey, Created: pair.Created, Expires: pair.Expires}
	u.setSecret(&k, pair.Secret)
	*keys = append(*keys, k)
	return pair
}

// checkFree returns fault.Exists if another user has one of the access keys that a change adds.
// before and after are the names of the user's index records around that change.
func (a *Accounts) checkFree(ctx context.Context, after, before []string) error {
	for _, name := range after {
		if slices.Contains(before, name) || !strings.HasPrefix(name, keyPrefix) {
			continue
		}
		switch _, err := a.record(ctx, name); {
		case err == nil:
			key, err := url.PathUnescape(strings.TrimPrefix(name, keyPrefix))
			if err != nil {
				return err
			}
			return errTaken(key)
		case !errors.Is(err, fault.NotFound):
			return err
		}
	}
	return nil
}
