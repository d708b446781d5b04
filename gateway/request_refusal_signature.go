package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"

	"ostor/gateway/account"
	"ostor/gateway/s3"
	"ostor/gateway/sigv2"
	"ostor/gateway/sigv4"
	"ostor/internal/base/hold"
	"ostor/internal/observe/requests"
)

// keyRefusal is the error of a request that has named an access key, and failed to authenticate.
type keyRefusal struct {
	error
	sender requests.Sender // the owner of the key; see unknownSender for a key that is not known
}

func (k *keyRefusal) Unwrap() error { return k.error }

// unknownSender returns the sender of a request whose access key may belong to nobody. People swap
// the access key with the secret key by mistake. So unless the key has the form of ostor's access
// keys, the result has only a part of it, and a fingerprint.
func (g *Gateway) unknownSender(key string) requests.Sender {
	s := requests.Sender{AccessKey: account.ShownKey(key)}
	if a, ok := g.accounts.(interface{ Fingerprints(string) []string }); ok && s.AccessKey != key {
		all := a.Fingerprints(key)
		s.Fingerprint = all[len(all)-1] // the fingerprint made with the newest cluster key
	}
	return s
}

// ownerWait is how long a request that has failed to authenticate waits for the lookup of its
// access key's owner.
const ownerWait = 250 * time.Millisecond

// refuseKey adds the access key and its owner to an error of authentication. The verifiers check
// the clock and the region before they look up the key, so refuseKey may have to look it up itself.
// A request with a wrong signature causes the same lookup, so this is no new cost.
func (c *call) refuseKey(err error) error {
	key := c.namedKey()
	if key == "" {
		return err
	}
	ctx, cancel := context.WithTimeout(hold.Without(c.r.Context()), ownerWait)
	defer cancel()

	// Look up the key, unless err is the result of that lookup.
	cred := s3.Credential{}
	lookupErr := err
	if isAboutRequest(err) {
		lookup := c.lookup()
		if c.form != nil {
			lookup = c.g.lookupWith(c.form.Get("x-amz-security-token"))
		}
		cred, lookupErr = lookup(ctx, key)
	}
	if errors.Is(lookupErr, s3.ErrInvalidToken) { // the client may have sent a token with a permanent key
		cred, lookupErr = c.g.lookup(ctx, key)
	}

	// If the key exists but does not work, for example because it is disabled, the error of the
	// lookup names its owner.
	parent := cred.Parent
	if e, ok := errors.AsType[*account.KeyError](lookupErr); ok {
		parent = e.Parent
		cred, lookupErr = c.g.accounts.Identity(ctx, e.User)
		if lookupErr != nil { // the user is disabled too, so take the ids and the name from e
			cred = s3.Credential{UserID: uint64(e.Account), Email: e.Name}
			lookupErr = nil
			if e.User != e.Account { // the owner is an IAM user
				cred.Email = ""
				cred.Member = uint64(e.User)
				cred.MemberEmail = e.Name
			}
		}
	}

	// Describe the key's owner. If none was found, describe the key as an unknown one.
	cred.AccessKey = key
	sender := senderOf(&cred)
	if lookupErr != nil || sender.UserID == 0 {
		sender = c.g.unknownSender(key)
	}
	sender.ParentKey = parent
	return &keyRefusal{err, sender}
}

// isAboutRequest reports whether authentication has failed because of the request itself, and not
// in the lookup of its access key.
func isAboutRequest(err error) bool {
	e := errorFor(err)
	return e.Status < http.StatusInternalServerError && !e.Is(s3.ErrInvalidAccessKeyID) && !e.Is(s3.ErrInvalidToken) &&
		!e.Is(s3.ErrExpiredToken)
}

// namedKey returns the access key that the request names, or "". It also works for a malformed
// signature.
func (c *call) namedKey() string {
	// Find the credential of version 4, KEY/DATE/REGION/SERVICE/aws4_request, or the key of
	// version 2. They are in the query, in the header Authorization, or in a form.
	v4 := c.query.get("X-Amz-Credential")
	v2 := c.query.get("AWSAccessKeyId")
	switch header := c.header("Authorization"); {
	case sigv4.InHeader(c.r):
		_, v4, _ = strings.Cut(header, "Credential=")
		v4, _, _ = strings.Cut(v4, "/aws4_request")
		// The loop below cuts off the terminator "aws4_request" too, so leave an empty field in its
		// place.
		v4 += "/"
	case sigv2.InHeader(c.r):
		// The header has the form "AWS KEY:SIGNATURE".
		v2 = strings.TrimPrefix(header[:max(strings.LastIndexByte(header, ':'), 0)], "AWS ")
	case c.form != nil && c.form.Form != nil:
		v4 = c.form.Get("x-amz-credential")
		v2 = c.form.Get("awsaccesskeyid")
	}
	// Cut off the terminator, the service, the region and the date. Cut from the end, because the
	// key itself may have slashes.
	for range 4 {
		v4 = v4[:max(strings.LastIndexByte(v4, '/'), 0)]
	}
	return cmp.Or(v4, v2)
}

// signatureReason says why a request has failed to authenticate, or "" if the error says it all.
func (c *call) signatureReason(k *keyRefusal) string {
	if e, ok := errors.AsType[*account.KeyError](k); ok {
		return e.Reason
	}
	if m, ok := errors.AsType[*sigv4.Mismatch](k); ok {
		// Mismatch.Cause guesses what a proxy has changed. It needs the host that clients use, if
		// known.
		public, err := url.Parse(c.g.settings.front().URL)
		if err != nil {
			const unknownHost = ""
			return m.Cause(unknownHost)
		}
		return m.Cause(public.Host)
	}
	if w, ok := errors.AsType[*sigv4.WrongRegion](k); ok {
		return fmt.Sprintf("The client signed for the region %.32q, but this store has %q.", w.Signed, c.g.region)
	}
	switch e := errorFor(k); {
	case e.Is(s3.ErrInvalidAccessKeyID) && strings.HasPrefix(k.sender.AccessKey, account.TemporaryPrefix):
		return "The access key is unknown. It looks like a temporary key, but the request has no session token."
	case e.Is(s3.ErrInvalidAccessKeyID):
		return "The access key is unknown. It is mistyped, deleted, of another store, or swapped with the secret key."
	case e.Is(s3.ErrInvalidToken):
		return "The session token does not belong to the access key. It is damaged, revoked or of another store, or " +
			"the client sends an old token with a permanent key."
	case e.Is(s3.ErrSignatureDoesNotMatch) && c.form != nil:
		return "The secret key is probably wrong. Otherwise the field policy was changed after it was signed."
	case e.Is(s3.ErrSignatureDoesNotMatch):
		return "The secret key is probably wrong. Otherwise a proxy changed something that signature version 2 " +
			"covers: the method, the bucket, the path, Content-MD5, Content-Type, Date or an x-amz-* header."
	case e.Is(s3.ErrRequestTimeTooSkewed), e == sigv4.ErrNotYetValid:
		return c.clockReason(k)
	case e == s3.ErrRequestExpired:
		if end, err := time.Parse(time.RFC3339, detailOf(k, "Expires")); err == nil {
			return fmt.Sprintf("The presigned URL expired at %s, %s before the request.", s3.ErrorTime(end),
				c.g.clock().Sub(end).Round(time.Second))
		}
		return "The form was signed more than a week ago."
	}
	return ""
}

// clockReason says how far the time of a signature is from the gateway's clock.
func (c *call) clockReason(err error) string {
	text := cmp.Or(detailOf(err, "RequestTime"), c.query.get("X-Amz-Date"))
	if c.form != nil {
		text = c.form.Get("x-amz-date")
	}
	const amzDate = "20060102T150405Z" // the format of signature version 4
	signed, err := time.Parse(amzDate, text)
	if err != nil {
		signed, err = s3.ParseDate(text)
		if err != nil {
			return ""
		}
	}
	skew := signed.Sub(c.g.clock())
	side := "ahead of"
	if skew < 0 {
		side = "behind"
	}
	return fmt.Sprintf("The client's clock is %s %s the gateway's clock. They may differ by %s.",
		skew.Abs().Round(time.Second), side, sigv4.DefaultSkew)
}

// detailOf returns the value of the named element in the error document for err, or "".
func detailOf(err error, name string) string {
	for _, d := range s3.DetailsOf(err) {
		if d.Name == name {
			return d.Value
		}
	}
	return ""
}
