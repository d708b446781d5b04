package console

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strings"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/s3"
	"ostor/internal/iam/sso"
)

// SessionTime is how long a session with keys lasts.
const SessionTime = 12 * time.Hour

// errNoSession says that a user has to log in.
var errNoSession = errors.New("console: no session")

// session is the content of the cookie. It proves that the user knew the secret key, or has
// the temporary key of a single sign-on.
type session struct {
	AccessKey string

	// Secret is the first half of the SHA-256 of the secret key. So the session ends when the key
	// gets another secret.
	Secret []byte

	Token   string `json:",omitempty"` // the session token of a temporary key, which replaces Secret
	Expires time.Time
	Origin  string // the Origin header that the browser has sent with the login form
}

// cookie is a kind of cookie.
type cookie struct {
	kind  string
	lasts time.Duration // 0 = until the browser is closed

	// path is the cookie's Path. With "", the browser uses the folder of the request's address. For
	// /login and /logout that folder is the root of the console, whatever prefix a proxy has
	// removed.
	path string

	lax bool // the browser sends the cookie even when the user arrives from another site
}

var (
	sessionCookie = cookie{kind: "session", lasts: SessionTime}
	loginCookie   = cookie{kind: "login"}
	// noticeCookie has the path "/", because pages at any depth of the URL set it.
	noticeCookie = cookie{kind: "notice", lasts: time.Minute, path: "/"}
	signOnCookie = cookie{kind: "sign-on", lasts: sso.AttemptTime, lax: true}
)

// name returns the name of the cookie. Browsers share cookies between the ports of a host, so the
// name includes the port.
func (k cookie) name(r *http.Request) string {
	_, port, _ := net.SplitHostPort(r.Host)
	return "ostor-" + k.kind + port
}

// digestOf returns the first half of the SHA-256 of a secret key, which a session stores in place
// of the secret.
func digestOf(secret string) []byte {
	sum := sha256.Sum256([]byte(secret))
	return sum[:len(sum)/2]
}

// setCookie stores a value in the browser. Nobody but the gateways of this cluster can read or
// change it.
func (c *Console) setCookie(w http.ResponseWriter, r *http.Request, k cookie, value any) error {
	sealed, err := c.seal(k.kind, value)
	if err != nil {
		return err
	}
	sameSite := http.SameSiteStrictMode
	if k.lax {
		sameSite = http.SameSiteLaxMode
	}
	http.SetCookie(w, &http.Cookie{Name: k.name(r), Value: sealed, Path: k.path, MaxAge: int(k.lasts.Seconds()),
		HttpOnly: true, Secure: isSecure(r), SameSite: sameSite})
	return nil
}

// dropCookie tells the browser to delete a cookie.
func dropCookie(w http.ResponseWriter, r *http.Request, k cookie) {
	http.SetCookie(w, &http.Cookie{Name: k.name(r), Path: k.path, MaxAge: -1, HttpOnly: true,
		Secure: isSecure(r), SameSite: http.SameSiteStrictMode})
}

// readCookie decrypts and decodes the value of a cookie. It reports false if the cookie is missing,
// or was not made by this cluster.
func (c *Console) readCookie(r *http.Request, k cookie, value any) bool {
	sent, err := r.Cookie(k.name(r))
	return err == nil && c.open(r.Context(), k.kind, sent.Value, value)
}

// sessions has the optional methods of [Accounts] that single sign-on needs, and that record
// sign-outs on the server.
type sessions interface {
	Session(ctx context.Context, accessKey, token string) (s3.Credential, error)
	CheckSignIn(ctx context.Context, who *s3.Credential, began time.Time) error
	SignOut(ctx context.Context, who *s3.Credential, began time.Time) error
}

var _ sessions = (*account.Accounts)(nil)

// session returns the session and the credential of a user, or errNoSession.
func (c *Console) session(r *http.Request) (s session, who s3.Credential, err error) {
	if !c.readCookie(r, sessionCookie, &s) || !c.Clock().Before(s.Expires) {
		return s, who, errNoSession
	}
	who, err = c.credential(r.Context(), &s)
	// These errors mean that the key or the session is not valid any more.
	for _, ended := range []error{s3.ErrInvalidAccessKeyID, s3.ErrInvalidToken, s3.ErrExpiredToken} {
		if errors.Is(err, ended) {
			return s, who, errNoSession
		}
	}
	return s, who, err
}

// credential looks up the key of a session. It fails if the key's secret has changed, or if the
// user has signed out of this session.
func (c *Console) credential(ctx context.Context, s *session) (s3.Credential, error) {
	// Only a single sign-on has a token. c.Accounts need not implement the interface "sessions",
	// and without it no sign-out is recorded on the server.
	all, ok := c.Accounts.(sessions)
	if ok && s.Token != "" {
		// The method Session checks by itself whether the user has signed out.
		return all.Session(ctx, s.AccessKey, s.Token)
	}
	who, err := c.Accounts.Lookup(ctx, s.AccessKey)
	if err == nil && subtle.ConstantTimeCompare(digestOf(who.Secret), s.Secret) != 1 {
		err = errNoSession
	}
	// CheckSignIn fails if the user has signed out of the session, which it knows by its start
	// time.
	if err == nil && ok {
		err = all.CheckSignIn(ctx, &who, s.began(&who))
	}
	return who, err
}

// began returns when the session began. A sign-out uses this time to tell the session from the
// user's other sessions.
func (s *session) began(who *s3.Credential) time.Time {
	if s.Token != "" {
		return who.Issued
	}
	return s.Expires.Add(-SessionTime)
}

// seal encrypts the value of a cookie. The result has the id of the cluster key, a nonce, and the
// value's JSON encrypted with AES-256-GCM.
func (c *Console) seal(kind string, value any) (string, error) {
	id, key := c.Accounts.ObjectKey()
	plain, err := json.Marshal(value)
	if err != nil {
		return "", err
	}
	aead, err := sessionCipher(key, kind)
	if err != nil {
		return "", err
	}
	b := append([]byte(nil), id[:]...)
	nonce := make([]byte, aead.NonceSize())
	_, _ = rand.Read(nonce) // never fails
	b = append(b, nonce...)
	return base64.RawURLEncoding.EncodeToString(aead.Seal(b, nonce, plain, nil)), nil
}

// open decrypts and decodes the value of a cookie, which the method seal has made. It reports
// whether it has succeeded.
func (c *Console) open(ctx context.Context, kind, sealed string, value any) bool {
	b, err := base64.RawURLEncoding.DecodeString(sealed)
	var id account.ObjectKeyID
	if err != nil || len(b) < len(id) {
		return false
	}
	copy(id[:], b)

	// The cookie may have been encrypted with an older cluster key. Look that key up by its id.
	newest, key := c.Accounts.ObjectKey()
	if id != newest {
		key, err = c.Accounts.ObjectKeyOf(ctx, id)
		if err != nil {
			return false
		}
	}

	aead, err := sessionCipher(key, kind)
	rest := b[len(id):]
	if err != nil || len(rest) < aead.NonceSize() {
		return false
	}
	nonce := rest[:aead.NonceSize()]
	encrypted := rest[aead.NonceSize():]
	plain, err := aead.Open(nil, nonce, encrypted, nil)
	return err == nil && json.Unmarshal(plain, value) == nil
}

// sessionCipher returns the cipher for one kind of cookie. Each kind has its own derived key, so
// that one kind of cookie cannot pass for another.
func sessionCipher(clusterKey []byte, kind string) (cipher.AEAD, error) {
	const aes256KeyBytes = 32
	key, err := hkdf.Key(sha256.New, clusterKey, nil, "ostor console "+kind, aes256KeyBytes)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(key)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// isSecure reports whether the browser uses HTTPS. Behind a proxy that ends TLS, only the Origin
// header shows that.
func isSecure(r *http.Request) bool {
	return r.TLS != nil || strings.HasPrefix(r.Header.Get("Origin"), "https://")
}
