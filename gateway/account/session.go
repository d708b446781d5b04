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
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/singleflight"

	"ostor/gateway/policy"
	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/iam/entity"
)

// A session is a temporary key. It is not stored: its token contains it, encrypted with a key that
// all gateways know (FORMAT.md). So there is nothing to clean up, and a changed or forged token
// cannot be decrypted. The parent of a session is the access key that asked for it.
//
//  1. A token has no rights in it, only the user whose rights it has. Each request looks up that
//     user and the parent.
//
//     Why: a token lasts up to 36 hours. Revoking its parent, or taking a policy from its user,
//     must take effect within [MaxTTL].
//
//  2. A token has a hash of its parent's secret, and the time at which the parent was made.
//
//     Why: people can choose access keys, so a deleted key can be created again. The tokens of the
//     deleted key must not work again then.
//
//  3. A session inherits two restrictions from its parent: that the parent expires, and that it is
//     an application key. A parent with a policy of its own gets no session of another user. No
//     session may use the management API, except an administrator's session from single sign-on.
//
//     Why: otherwise assuming a role would be the way out of each restriction.
//
//  4. A token with tags or a source identity has version 2, and another encryption key.
//
//     Why: a gateway of 0.3.0 ignores fields that it does not know, and would miss a Deny that
//     depends on them. If both versions had the same key, a client could simply change the version
//     byte.
//
//  5. Tokens are encrypted with random keys, which the cluster key wraps.
//
//     Why: these keys are in a record, so all gateways stop accepting a stolen key within [MaxTTL]
//     of its removal.

// Temporary is a temporary key.
type Temporary struct {
	AccessKey, Secret, Token string
	Expires                  time.Time
}

// NewSession describes a temporary key.
type NewSession struct {
	User     cluster.UserID  // whose rights the session has: a root user, an IAM user or a role
	Parent   string          // the access key that asks for the session; "" if a web identity asks
	Policy   json.RawMessage // a request needs both this policy and the user's to allow it; nil = none
	Duration time.Duration
	Web      s3.WebIdentity // the web identity that asks for the session; zero if an access key asks
	Name     string         // the session name, if User is a role
	SignedIn bool           // marks a session of the console, which [Accounts.SignOut] can end

	// These fields are only for the session of a role.
	Tags           []entity.Tag // each overrides the role's tag that has the same key
	SourceIdentity string
}

// session is the content of a token.
type session struct {
	User    cluster.UserID  `json:"user"`
	Parent  string          `json:"parent,omitempty"`
	Proof   []byte          `json:"proof,omitempty"` // a hash of the parent's secret: see proofOf
	Secret  string          `json:"secret"`
	Expires int64           `json:"expires"` // seconds since 1970
	Policy  json.RawMessage `json:"policy,omitempty"`
	// Issued is when the token was made, in seconds since 1970. Tokens of release 0.2.0 have 0
	// here.
	Issued int64          `json:"issued,omitempty"`
	Web    s3.WebIdentity `json:"web,omitzero"`
	Name   string         `json:"session,omitempty"`
	// SignedIn is when a session of the console began, in nanoseconds since 1970. It is 0 for other
	// sessions.
	SignedIn int64 `json:"signed_in,omitempty"`
	// After is one nanosecond later than the latest cutoff that existed when the token was made. A
	// cutoff at this time or later ends the session (session_end.go). Tokens of release 0.3.0 have
	// 0 here.
	After int64 `json:"after,omitempty"`
	// ParentCreated is when the access key that asked for the session was made, in milliseconds
	// since 1970. It distinguishes that key from one that was created again later with the same
	// secret. Tokens of release 0.3.0 have 0 here.
	ParentCreated int64 `json:"parent_created,omitempty"`
	// These fields need a token of version 2.
	// the session tags, with their keys in lower case
	Tags           map[string]string `json:"tags,omitempty"`
	SourceIdentity string            `json:"source_identity,omitempty"`

	token  string
	key    []byte // the key that encrypted the token
	parsed *policy.Policy
}

const (
	tokenVersion = 1
	// roleTokenVersion is the version of tokens with tags or a source identity, which a gateway
	// must not ignore. All other tokens keep tokenVersion.
	roleTokenVersion = 2
	// maxTokenBytes bounds a token of roleTokenVersion, because proxies accept only 8 KiB in a
	// header.
	maxTokenBytes = 8000

	saltBytes      = 16
	temporaryBytes = 16 // the length of a temporary access key without its prefix
	// TemporaryPrefix begins the access keys of temporary keys, as at Amazon.
	TemporaryPrefix = "ASIA"
	// MaxSession is the longest time that a temporary key works.
	MaxSession = 36 * time.Hour
	// maxKnown bounds the number of decrypted tokens in the cache. The parsed policy of one token
	// can need 100 KB.
	maxKnown = 1024
)

// sessionCache caches the keys that encrypt tokens, and the sessions of decrypted tokens.
type sessionCache struct {
	flight singleflight.Group

	mu     sync.Mutex
	keys   [][]byte
	read   time.Time // when keys was read; zero = never
	failed time.Time // when a read of the keys last failed because the name server was unreachable
	known  map[string]*session
}

// errRestricted is the error for an access key whose key set has a policy, and which asks for a
// temporary key of another user. That temporary key would escape the policy.
var errRestricted = s3.ErrAccessDenied.With("The access key has a policy of its own, so it cannot assume other roles.")

// CreateSession makes a temporary key. It returns the errors of Lookup if the access key n.Parent
// or the user n.User is refused, and fault.TooLarge if tags and policy do not fit into a token.
func (a *Accounts) CreateSession(ctx context.Context, n NewSession) (Temporary, error) {
	s, err := a.newSession(ctx, &n)
	if err != nil {
		return Temporary{}, err
	}
	// Get the keys that encrypt tokens. Bypass the cache, because they may just have been replaced
	// in order to end all sessions.
	keys, err := a.fetchTokenKeys(ctx)
	if err == nil && len(keys) == 0 {
		// This is the first session, so there is no key for tokens yet.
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

	// The token consists of its version, a salt, and the session, encrypted with the newest key.
	t := Temporary{AccessKey: TemporaryPrefix + randomText(temporaryBytes, suffixAlphabet), Secret: s.Secret,
		Expires: time.Unix(s.Expires, 0).UTC()}
	b, err := json.Marshal(s)
	if err != nil {
		return Temporary{}, err
	}
	salt := make([]byte, saltBytes)
	rand.Read(salt) // crypto/rand.Read never returns an error
	aead, err := tokenCipher(keys[0], salt, s.version())
	if err != nil {
		return Temporary{}, err
	}
	sealed := append([]byte{s.version()}, salt...)
	// Each token has its own key, so the nonce can be all zeros.
	sealed = aead.Seal(sealed, make([]byte, nonceBytes), b, []byte(t.AccessKey))
	t.Token = base64.URLEncoding.EncodeToString(sealed)
	// Only tokens with tags or a source identity have a size limit. The error rounds the percentage
	// up, so that it is above 100.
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

	// Only a cutoff that is later than all existing ones will end this session.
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

// describe returns the profile of a role, extended by the session's name, tags and source identity.
func (s *session) describe(role s3.Profile) *s3.Profile {
	role.Session = s.Name
	role.SourceIdentity = s.SourceIdentity
	if len(s.Tags) > 0 {
		role.Tags = maps.Clone(role.Tags)
		maps.Copy(role.Tags, s.Tags)
	}
	return &role
}

// issued returns when the token was made. A token of release 0.2.0 does not record that, so for it
// the result is the earliest possible time.
func (s *session) issued() time.Time {
	return time.Unix(cmp.Or(s.Issued, s.Expires-int64(MaxSession/time.Second)), 0)
}

// proofOf hashes the secret of an access key that asks for a temporary key. The token contains this
// hash, so it stays invalid if somebody creates the same access key again with another secret.
func proofOf(secret string) []byte {
	sum := sha256.Sum256([]byte("ostor session " + secret))
	return sum[:8]
}

// tokenCipher returns the cipher of one token. The salt gives each token its own key, so the nonce
// is always 0. The key also depends on the version, so that a client cannot pass a token off as
// version 1.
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
// does not belong to the access key, and s3.ErrExpiredToken for an expired one. It returns the
// errors of Lookup if the session's user or the access key that asked for it is refused, or has
// been at any time since the token was made.
func (a *Accounts) Session(ctx context.Context, accessKey, token string) (c s3.Credential, err error) {
	s, err := a.openToken(ctx, accessKey, token)
	if err != nil {
		return c, err
	}
	if a.now().Unix() >= s.Expires {
		return c, &KeyError{Err: s3.ErrExpiredToken, User: s.User, Parent: s.Parent,
			Reason: "The temporary key expired at " + s3.ErrorTime(time.Unix(s.Expires, 0)) + "."}
	}

	// Start from the credential of the session's user, and turn it into that of a temporary key.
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

	// Only a session of the console keeps administrator roles. It also ends when its user signs
	// out.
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

	// If the token has a policy, that policy must allow each request too.
	if s.parsed != nil {
		name := "the temporary key"
		c.Identity = c.Identity.With(policy.Layer{Of: name, Kind: policy.SessionPolicy,
			Policies: []policy.Named{{Name: name, Policy: s.parsed}}})
	}
	return c, nil
}

// walk calls visit for each credential that a session depends on. The first is that of the parent,
// the access key that asked for the session. The second is that of the session's user, unless this
// user owns the parent. It returns the last credential, or the first error.
func (a *Accounts) walk(ctx context.Context, s *session, visit func(*s3.Credential) error) (
	c s3.Credential, err error) {
	if s.Parent != "" {
		c, err = a.Lookup(ctx, s.Parent)
		if err != nil {
			return c, err
		}
		// The parent must be the very key that asked for the session, and not a later one with the
		// same name.
		if !s.wasMadeBy(&c) {
			return c, s3.ErrInvalidAccessKeyID
		}
		// If the session's user owns the parent, there is no second credential.
		if err := visit(&c); err != nil || s.User == senderOf(&c) {
			return c, err
		}
		// A parent with a policy of its own gets no session of another user, because such a session
		// would escape that policy.
		if c.Restricted {
			return c, errRestricted
		}
	}

	// The session has the rights of another user, but inherits the restrictions of its parent, the
	// access key that asked for it. If a web identity has asked for the session, the variable
	// parent is the zero value.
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

// wasMadeBy reports whether parent is the very access key that asked for the session, and not a
// later key with the same name.
func (s *session) wasMadeBy(parent *s3.Credential) bool {
	if !bytes.Equal(s.Proof, proofOf(parent.Secret)) {
		return false
	}
	// Tokens of release 0.3.0 do not say when their parent was made.
	return s.ParentCreated == 0 || s.ParentCreated == parent.Issued.UnixMilli()
}

// openToken returns the session in a token, from the cache or by decrypting the token.
func (a *Accounts) openToken(ctx context.Context, accessKey, token string) (*session, error) {
	keys, err := a.knownTokenKeys(ctx)
	if err != nil {
		return nil, err
	}

	// A cached session counts only while the key that encrypted its token is still accepted.
	a.sessions.mu.Lock()
	s := a.sessions.known[accessKey]
	a.sessions.mu.Unlock()
	if s != nil && s.token == token && slices.ContainsFunc(keys, func(k []byte) bool { return bytes.Equal(k, s.key) }) {
		return s, nil
	}

	// A token consists of a version byte, a salt, and the encrypted session.
	b, err := base64.URLEncoding.DecodeString(token)
	if err != nil || len(b) < 1+saltBytes+tagBytes {
		return nil, s3.ErrInvalidToken
	}
	if version := b[0]; version != tokenVersion && version != roleTokenVersion {
		return nil, s3.ErrInvalidToken
	}
	s = openSession(keys, b, accessKey)
	if s == nil {
		// Another gateway may have made a new key a moment ago, so read the keys again. A forged
		// token thus costs one read, just as a made-up access key does.
		keys, err = a.fetchTokenKeys(ctx)
		if err != nil {
			return nil, err
		}
		s = openSession(keys, b, accessKey)
		if s == nil {
			return nil, s3.ErrInvalidToken
		}
	}

	// Cache the session for the next requests.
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

// openSession tries to decrypt a token with each of the keys. It returns nil if no key fits, or if
// the content is invalid.
func openSession(keys [][]byte, token []byte, accessKey string) *session {
	for _, key := range keys {
		version, salt := token[0], token[1:1+saltBytes]
		aead, err := tokenCipher(key, salt, version)
		if err != nil {
			return nil
		}
		zeroNonce, encrypted := make([]byte, nonceBytes), token[1+saltBytes:]
		text, err := aead.Open(nil, zeroNonce, encrypted, []byte(accessKey))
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
