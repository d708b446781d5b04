package account

import (
	"bytes"
	"cmp"
	"context"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sync/singleflight"

	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// A session is a temporary key. It is not stored: its token contains it, encrypted with a key that
// all gateways know (FORMAT.md). So there is nothing to clean up, and a changed or invented token
// does not open.
//
//  1. A token has no rights in it, only the user whose rights it has. Each request looks that user
//     up, and the access key that asked for the token.
//
//     Why: a token lasts up to 36 hours. Revoking its key, or taking a policy from its user, must
//     count within [MaxTTL].
//
//  2. A token has a hash of its parent's secret, and the time at which the parent was made.
//
//     Why: people choose access keys. If somebody makes a deleted one again, its tokens must not
//     come back.
//
//  3. A session inherits the restrictions of its parent: that it expires, or belongs to an
//     application. A parent with a policy of its own gets no session of another user. No session
//     may use the management API, except an administrator's session from single sign-on.
//
//     Why: otherwise assuming a role would be the way out of each restriction.
//
//  4. A token with tags or a source identity has version 2, and another encryption key.
//
//     Why: a gateway of 0.3.0 ignores fields that it does not know, and would miss a Deny that
//     depends on them. With the same key, the holder could change the version byte.
//
//  5. Tokens are encrypted with random keys, which the cluster key wraps.
//
//     Why: these keys are in a record, so all gateways drop a stolen one within [MaxTTL].

// Temporary is a temporary key.
type Temporary struct {
	AccessKey, Secret, Token string
	Expires                  time.Time
}

// NewSession describes a temporary key.
type NewSession struct {
	User     cluster.UserID  // whose rights it has: a root user, an IAM user or a role
	Parent   string          // the access key that asks for it; "" = a web identity does
	Policy   json.RawMessage // must allow each request too; nil = none
	Duration time.Duration
	Web      s3.WebIdentity // that asks for it; zero = an access key does
	Name     string         // of the session of a role
	SignedIn bool           // it is a session of the console, which [Accounts.SignOut] can end

	// Of the session of a role.
	Tags           []entity.Tag // replace the role's tags with the same keys
	SourceIdentity string
}

// session is the content of a token.
type session struct {
	User    cluster.UserID  `json:"user"`
	Parent  string          `json:"parent,omitempty"`
	Proof   []byte          `json:"proof,omitempty"` // of the parent's secret: see proofOf
	Secret  string          `json:"secret"`
	Expires int64           `json:"expires"` // seconds since 1970
	Policy  json.RawMessage `json:"policy,omitempty"`
	Issued  int64           `json:"issued,omitempty"` // like Expires; 0 in tokens of 0.2.0
	Web     s3.WebIdentity  `json:"web,omitzero"`
	Name    string          `json:"session,omitempty"`
	// SignedIn is when a session of the console began, in nanoseconds since 1970; 0 = it is none.
	SignedIn int64 `json:"signed_in,omitempty"`
	// After is one more than the latest cutoff when the token was made (session_end.go); 0 in
	// tokens of 0.3.0.
	After int64 `json:"after,omitempty"`
	// ParentCreated tells the parent from a later key with the same secret. It is in milliseconds
	// since 1970, and 0 in tokens of 0.3.0.
	ParentCreated int64 `json:"parent_created,omitempty"`
	// From version 2.
	Tags           map[string]string `json:"tags,omitempty"` // by key in lower case
	SourceIdentity string            `json:"source_identity,omitempty"`

	token  string
	key    []byte // that encrypted it
	parsed *policy.Policy
}

const (
	tokenVersion = 1
	// roleTokenVersion has fields that a gateway must not ignore. Only tokens with them have it.
	roleTokenVersion = 2
	// maxTokenBytes bounds such a token: proxies take 8 KiB in a header.
	maxTokenBytes = 8000

	saltBytes      = 16
	temporaryBytes = 16 // of an access key, after its prefix
	// TemporaryPrefix begins the access keys of temporary keys, as at Amazon.
	TemporaryPrefix = "ASIA"
	// MaxSession is the longest time that a temporary key works.
	MaxSession = 36 * time.Hour
	// maxKnown bounds the tokens that are kept in memory. The policy of one can need 100 KB.
	maxKnown = 1024
)

// tokenKeys is the record with the keys that encrypt tokens, the newest first. The newest one
// encrypts. The others open the tokens that they have encrypted, until these tokens have expired.
type tokenKeys struct {
	Keys []tokenKey `json:"keys"`
}

type tokenKey struct {
	Made   time.Time `json:"made"`
	Sealed []byte    `json:"sealed_key"` // like the secret of a user
}

var sessionsKind = control.Kind{Name: "sessions", Version: 1}

// sessionCache has the keys for tokens, and tokens that were decrypted.
type sessionCache struct {
	flight singleflight.Group

	mu     sync.Mutex
	keys   [][]byte
	read   time.Time // when keys was read; zero = never
	failed time.Time // when the name server did not answer
	known  map[string]*session
}

// errRestricted keeps the policy of a key set in force: the keys of another user would not have it.
var errRestricted = s3.ErrAccessDenied.With("The access key has a policy of its own, so it cannot assume other roles.")

// CreateSession makes a temporary key. It returns the errors of Lookup for the parent and the
// user, and fault.TooLarge if tags and policy do not fit into a token.
func (a *Accounts) CreateSession(ctx context.Context, n NewSession) (Temporary, error) {
	s, err := a.newSession(ctx, &n)
	if err != nil {
		return Temporary{}, err
	}
	keys, err := a.fetchTokenKeys(ctx) // not from memory: all temporary keys may just have been ended
	if err == nil && len(keys) == 0 {
		err = a.changeTokenKeys(ctx, func(k *tokenKeys, _ *clusterKey) bool { return len(k.Keys) == 0 })
		if err == nil {
			keys, err = a.fetchTokenKeys(ctx)
		}
	}
	if err != nil {
		return Temporary{}, err
	}
	if len(keys) == 0 {
		return Temporary{}, fault.New(fault.Unavailable,
			"account: the keys of session tokens are being replaced: try again")
	}
	t := Temporary{AccessKey: TemporaryPrefix + randomText(temporaryBytes, suffixAlphabet), Secret: s.Secret,
		Expires: time.Unix(s.Expires, 0).UTC()}
	b, err := json.Marshal(s)
	if err != nil {
		return Temporary{}, err
	}
	salt := make([]byte, saltBytes)
	rand.Read(salt) // never fails: crypto/rand, Go 1.24
	aead, err := tokenCipher(keys[0], salt, s.version())
	if err != nil {
		return Temporary{}, err
	}
	sealed := append([]byte{s.version()}, salt...)
	sealed = aead.Seal(sealed, make([]byte, nonceBytes), b, []byte(t.AccessKey))
	t.Token = base64.URLEncoding.EncodeToString(sealed)
	if len(t.Token) > maxTokenBytes && s.version() == roleTokenVersion {
		return Temporary{}, fault.New(fault.TooLarge, "the session tags and the policy need %d%% of the room in a "+
			"token: shorten them", 1+100*len(t.Token)/maxTokenBytes)
	}
	return t, nil
}

// newSession returns the content of a new token.
func (a *Accounts) newSession(ctx context.Context, n *NewSession) (*session, error) {
	now := a.now()
	s := &session{User: n.User, Parent: n.Parent, Secret: randomText(secretBytes, secretAlphabet),
		Expires: now.Add(n.Duration).Unix(), Policy: n.Policy, Issued: now.Unix(), Web: n.Web, Name: n.Name,
		Tags: map[string]string{}, SourceIdentity: n.SourceIdentity}
	for _, tag := range n.Tags {
		s.Tags[entity.Fold(tag.Key)] = tag.Value
	}
	if n.SignedIn {
		s.SignedIn = now.UnixNano()
	}
	if n.Parent != "" {
		c, err := a.Lookup(ctx, n.Parent)
		if err != nil {
			return nil, err
		}
		s.Proof = proofOf(c.Secret)
		s.ParentCreated = c.Issued.UnixMilli()
	}
	cutoff, err := a.latestCutoff(ctx, s)
	s.After = cutoff + 1
	return s, err
}

// version returns the lowest version of tokens that has all fields of the session.
func (s *session) version() byte {
	if len(s.Tags) > 0 || s.SourceIdentity != "" {
		return roleTokenVersion
	}
	return tokenVersion
}

// describe returns the profile of a role with what the session adds.
func (s *session) describe(role s3.Profile) *s3.Profile {
	role.Session = s.Name
	role.SourceIdentity = s.SourceIdentity
	if len(s.Tags) > 0 {
		role.Tags = maps.Clone(role.Tags)
		maps.Copy(role.Tags, s.Tags)
	}
	return &role
}

func (s *session) issued() time.Time {
	return time.Unix(cmp.Or(s.Issued, s.Expires-int64(MaxSession/time.Second)), 0)
}

// proofOf returns a hash of the secret that made a temporary key. If somebody makes the same access
// key again, with another secret, the temporary keys of the old one stay invalid.
func proofOf(secret string) []byte {
	sum := sha256.Sum256([]byte("ostor session " + secret))
	return sum[:8]
}

// tokenCipher returns the cipher of one token. Each has its own key, so the nonce is always 0. The
// key depends on the version, or the holder could present the token as one of version 1.
func tokenCipher(key, salt []byte, version byte) (cipher.AEAD, error) {
	use := "ostor session token"
	if version != tokenVersion {
		use += fmt.Sprint(" ", version)
	}
	own, err := hkdf.Key(sha256.New, key, salt, use, KeyBytes)
	if err != nil {
		return nil, err
	}
	return newGCM(own)
}

// Session returns the credential of a temporary key. It returns s3.ErrInvalidToken for a token that
// does not belong to the access key, s3.ErrExpiredToken, and the errors of Lookup when the access
// key that made the temporary one, or its user, is refused or has been since.
func (a *Accounts) Session(ctx context.Context, accessKey, token string) (c s3.Credential, err error) {
	s, err := a.openToken(ctx, accessKey, token)
	if err != nil {
		return c, err
	}
	if a.now().Unix() >= s.Expires {
		return c, &KeyError{Err: s3.ErrExpiredToken, User: s.User, Parent: s.Parent,
			Reason: "The temporary key expired at " + s3.ErrorTime(time.Unix(s.Expires, 0)) + "."}
	}
	c, err = a.walk(ctx, s, func(who *s3.Credential) error { return a.checkCutoff(ctx, s, who) })
	if err != nil {
		return s3.Credential{}, s.ended(err)
	}
	c.AccessKey = accessKey
	c.Secret = s.Secret
	c.Temporary = true
	c.Parent = s.Parent
	c.System = false
	c.Issued = s.issued()
	c.Web = s.Web
	if s.SignedIn == 0 {
		c.AdminRoles = nil
	} else {
		c.SignedIn = true
		c.Issued = time.Unix(0, s.SignedIn)
		if err := a.CheckSignIn(ctx, &c, c.Issued); err != nil {
			return s3.Credential{}, s.ended(err)
		}
	}
	if c.Profile != nil && c.Profile.Role {
		c.Profile = s.describe(*c.Profile)
	}
	if s.parsed != nil {
		name := "the temporary key"
		c.Identity = c.Identity.With(policy.Layer{Of: name, Kind: policy.SessionPolicy,
			Policies: []policy.Named{{Name: name, Policy: s.parsed}}})
	}
	return c, nil
}

// walk visits the credentials that a session depends on: the access key that asked for it, and its
// user. It returns the last one, or the first error.
func (a *Accounts) walk(ctx context.Context, s *session, visit func(*s3.Credential) error) (
	c s3.Credential, err error) {
	if s.Parent != "" {
		c, err = a.Lookup(ctx, s.Parent)
		if err != nil {
			return c, err
		}
		if !bytes.Equal(s.Proof, proofOf(c.Secret)) || s.ParentCreated != 0 && s.ParentCreated != c.Issued.UnixMilli() {
			return c, s3.ErrInvalidAccessKeyID
		}
		if err := visit(&c); err != nil || s.User == senderOf(&c) {
			return c, err
		}
		if c.Restricted {
			return c, errRestricted
		}
	}
	parent := c
	c, err = a.Identity(ctx, s.User)
	if err != nil {
		return c, err
	}
	c.Expiring = parent.Expiring
	c.Application = parent.Application
	c.Stale = c.Stale || parent.Stale
	err = visit(&c)
	return c, err
}

// openToken decrypts a token.
func (a *Accounts) openToken(ctx context.Context, accessKey, token string) (*session, error) {
	keys, err := a.knownTokenKeys(ctx)
	if err != nil {
		return nil, err
	}
	a.sessions.mu.Lock()
	s := a.sessions.known[accessKey]
	a.sessions.mu.Unlock()
	if s != nil && s.token == token && slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, s.key) }) {
		return s, nil
	}
	b, err := base64.URLEncoding.DecodeString(token)
	if err != nil || len(b) < 1+saltBytes+tagBytes || b[0] != tokenVersion && b[0] != roleTokenVersion {
		return nil, s3.ErrInvalidToken
	}
	s = openSession(keys, b, accessKey)
	if s == nil {
		// Another gateway may have made a key a moment ago. An invented token costs one read, like
		// an invented access key.
		keys, err = a.fetchTokenKeys(ctx)
		if err != nil {
			return nil, err
		}
		s = openSession(keys, b, accessKey)
		if s == nil {
			return nil, s3.ErrInvalidToken
		}
	}
	s.token = strings.Clone(token)
	now := a.now().Unix()
	a.sessions.mu.Lock()
	defer a.sessions.mu.Unlock()
	if a.sessions.known == nil {
		a.sessions.known = map[string]*session{}
	}
	makeRoom(a.sessions.known, accessKey, maxKnown, func(old *session) bool { return old.Expires <= now })
	a.sessions.known[strings.Clone(accessKey)] = s
	return s, nil
}

// openSession decrypts a token with the key that has encrypted it. It returns nil when there is
// none.
func openSession(keys [][]byte, b []byte, accessKey string) *session {
	for _, key := range keys {
		aead, err := tokenCipher(key, b[1:1+saltBytes], b[0])
		if err != nil {
			return nil
		}
		text, err := aead.Open(nil, make([]byte, nonceBytes), b[1+saltBytes:], []byte(accessKey))
		if err != nil {
			continue
		}
		s := &session{key: key}
		err = json.Unmarshal(text, s)
		if err == nil && s.Policy != nil {
			s.parsed, err = policy.ParseIdentity(s.Policy)
		}
		if err != nil {
			return nil
		}
		return s
	}
	return nil
}

// knownTokenKeys returns the keys for tokens, which are at most MaxTTL old. While the name server
// does not answer, the last known ones are used.
func (a *Accounts) knownTokenKeys(ctx context.Context) ([][]byte, error) {
	now := a.now()
	a.sessions.mu.Lock()
	keys := a.sessions.keys
	read := a.sessions.read
	failed := a.sessions.failed
	a.sessions.mu.Unlock()
	isUsable := len(keys) > 0 && now.Sub(read) < MaxTTL+MaxStale
	if !read.IsZero() && now.Sub(read) < MaxTTL || isUsable && now.Sub(failed) < retryAfter {
		return keys, nil
	}
	v, err, _ := a.sessions.flight.Do("", func() (any, error) {
		ctx, cancel := shared(ctx, staleTimeout)
		defer cancel()
		return a.fetchTokenKeys(ctx)
	})
	if err != nil && isUsable && isAway(err) {
		a.sessions.mu.Lock()
		defer a.sessions.mu.Unlock()
		a.sessions.failed = a.now()
		return keys, nil
	}
	if isWorthWaiting(ctx, err) {
		return a.fetchTokenKeys(ctx)
	}
	keys, _ = v.([][]byte)
	return keys, err
}

// fetchTokenKeys reads the keys for tokens, and decrypts them.
func (a *Accounts) fetchTokenKeys(ctx context.Context) (keys [][]byte, err error) {
	now := a.now()
	stored, _, err := a.readTokenKeys(ctx)
	if err != nil {
		return nil, err
	}
	for _, k := range stored.Keys {
		key, err := a.sealer.open(k.Sealed, sessionsName, "")
		if err != nil {
			return nil, err
		}
		keys = append(keys, []byte(key))
	}
	a.sessions.mu.Lock()
	defer a.sessions.mu.Unlock()
	if !now.Before(a.sessions.read) {
		a.sessions.keys = keys
		a.sessions.read = now
	}
	return keys, nil
}

// readTokenKeys returns the record, without keys whose tokens have expired.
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
	for i := 1; i < len(k.Keys); i++ { // a key makes tokens until the next one is made
		if a.now().Sub(k.Keys[i-1].Made) > MaxSession {
			k.Keys = k.Keys[:i]
		}
	}
	return k, r.Epoch, nil
}

// changeTokenKeys lets change change the record, with the key that seals now. change returns
// whether a new key for tokens is necessary. If not, nothing is stored.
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
		for i := range k.Keys {
			key, err := a.sealer.open(k.Keys[i].Sealed, sessionsName, "")
			if err != nil {
				return err
			}
			k.Keys[i].Sealed = sealer.seal(key, sessionsName, "")
		}
		key := make([]byte, KeyBytes)
		rand.Read(key) // never fails: crypto/rand, Go 1.24
		k.Keys = append([]tokenKey{{a.milliseconds(), sealer.seal(string(key), sessionsName, "")}}, k.Keys...)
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

// dropLostTokenKeys removes the keys for tokens when they do not open, because the cluster key was
// lost.
func (a *Accounts) dropLostTokenKeys(ctx context.Context) error {
	k, epoch, err := a.readTokenKeys(ctx)
	if err != nil {
		return err
	}
	for i := range k.Keys {
		if _, err := a.sealer.open(k.Keys[i].Sealed, sessionsName, ""); errors.Is(err, fault.Corrupt) {
			return a.apply(ctx, []cluster.RecordChange{{Name: sessionsName, Expect: epoch}})
		}
	}
	return nil
}

// AdoptNewestKey encrypts all secrets with the newest cluster key. From then on, no gateway
// encrypts with the others. With endSessions, all temporary keys end. It returns for how many users
// it did so. progress gets the number of users that were looked at. After an error, call it again.
func (a *Accounts) AdoptNewestKey(ctx context.Context, endSessions bool, progress func(users int)) (changed int64,
	err error) {
	if err := a.sealer.refresh(ctx); err != nil {
		return 0, err
	}
	// Gateways that have just read the keys do not do so again for a moment.
	if err := pause.For(ctx, 2*reloadEvery); err != nil {
		return 0, fault.Wrap(fault.Unavailable, err, "account: replace the cluster key")
	}
	keys, _ := a.sealer.current()
	newest := keys[len(keys)-1]
	for _, key := range keys[:len(keys)-1] {
		err := a.apply(ctx, []cluster.RecordChange{{Name: key.retired, Value: []byte{1}, Expect: cluster.AnyEpoch}})
		if err != nil {
			return 0, err
		}
	}
	if err := a.changeTokenKeys(ctx, func(k *tokenKeys, sealer *clusterKey) bool {
		if endSessions {
			k.Keys = nil
		}
		if len(k.Keys) == 0 {
			return endSessions
		}
		_, isNew := sealer.open(k.Keys[0].Sealed, sessionsName, "")
		return !isNew
	}); err != nil {
		return 0, err
	}
	if err := a.resealTargets(ctx); err != nil {
		return 0, err
	}
	isOld := func(u *userRecord, k *keyRecord) bool {
		_, isNew := newest.open(k.SealedSecret, userName(u.ID), k.AccessKey)
		return !isNew
	}
	const atOnce = 16 // the name server stores them together
	var (
		group, working = errgroup.WithContext(ctx)
		resealed       atomic.Int64
		users          int
	)
	group.SetLimit(atOnce)
	err = a.forEach(working, func(u *userRecord) error {
		users++
		if users%1000 == 0 {
			progress(users)
		}
		if !slices.ContainsFunc(u.allKeys(), func(k keyRecord) bool { return isOld(u, &k) }) {
			return nil
		}
		group.Go(func() error {
			_, err := a.change(working, u.ID, cluster.AnyEpoch, a.reseal)
			if errors.Is(err, fault.NotFound) { // deleted since
				return nil
			}
			resealed.Add(1)
			return err
		})
		return nil
	})
	err = cmp.Or(group.Wait(), err)
	progress(users)
	return resealed.Load(), err
}

// reseal encrypts all secrets of a user again. Secrets that are damaged stay as they are.
func (a *Accounts) reseal(u *userRecord) error {
	for _, keys := range u.keyLists() {
		for i := range *keys {
			k := &(*keys)[i]
			secret, err := a.secretOf(u, *k)
			if errors.Is(err, fault.Corrupt) {
				continue
			}
			if err != nil {
				return err
			}
			u.setSecret(k, secret)
		}
	}
	return nil
}
