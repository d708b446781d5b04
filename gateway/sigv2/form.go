package sigv2

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"strings"
	"time"

	"ostor/gateway/s3"
)

// VerifyForm verifies the signature of a form (POST Object). The signature covers only the policy
// of the form, so the caller must then check the form against this policy.
//
// Errors: s3.ErrInvalidAccessKeyID, s3.ErrSignatureDoesNotMatch, and the errors of lookup.
func VerifyForm(ctx context.Context, form *s3.Form, now time.Time, lookup s3.Lookup) (*s3.Signature, error) {
	accessKey := form.Get("awsaccesskeyid")
	given, decodeErr := base64.StdEncoding.DecodeString(form.Get("signature"))
	cred, keyErr := lookup(ctx, accessKey)
	if keyErr != nil {
		if !errors.Is(keyErr, s3.ErrInvalidAccessKeyID) {
			return nil, keyErr
		}
		// Go on with a dummy secret, so that an unknown key takes as long as a wrong signature.
		cred = s3.Credential{Secret: strings.Repeat("0", 40)}
	}
	mac := hmac.New(sha1.New, []byte(cred.Secret))
	mac.Write([]byte(form.Get("policy")))
	matches := subtle.ConstantTimeCompare(mac.Sum(nil), given) == 1
	if keyErr != nil {
		return nil, keyErr
	}
	if !matches || decodeErr != nil {
		return nil, s3.ErrSignatureDoesNotMatch
	}
	cred.AccessKey = accessKey
	return &s3.Signature{Version: 2, Credential: cred, Time: now}, nil
}
