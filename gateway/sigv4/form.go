package sigv4

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"strings"
	"time"

	"ostor/gateway/s3"
)

// VerifyForm verifies the signature of a form (POST Object, "Creating an HTML form using AWS
// Signature Version 4"). The signature covers only the policy of the form, so the caller must then
// check the form against this policy.
//
// Errors: s3.ErrInvalidArgument for a malformed field, scope or region; s3.ErrRequestExpired when
// the form is older than a week; s3.ErrRequestTimeTooSkewed, s3.ErrInvalidAccessKeyID,
// s3.ErrSignatureDoesNotMatch, and the errors of lookup.
func (v *Verifier) VerifyForm(ctx context.Context, form *s3.Form, now time.Time, lookup s3.Lookup) (*s3.Signature,
	error) {
	if form.Get("x-amz-algorithm") != Algorithm {
		return nil, s3.ErrInvalidArgument.With("x-amz-algorithm must be " + Algorithm + ".")
	}

	// The credential is <access key>/<date>/<region>/s3/aws4_request. The access key may have
	// slashes.
	const scopeFields = 4
	fields := strings.Split(form.Get("x-amz-credential"), "/")
	if len(fields) <= scopeFields {
		return nil, s3.ErrInvalidArgument.With("x-amz-credential must be of the form <access " +
			"key>/YYYYMMDD/REGION/s3/aws4_request.")
	}
	accessKey := strings.Join(fields[:len(fields)-scopeFields], "/")
	scope := fields[len(fields)-scopeFields:]
	date, region, service, end := scope[0], scope[1], scope[2], scope[3]
	if service != serviceS3 || end != terminator || accessKey == "" {
		return nil, s3.ErrInvalidArgument.With("The scope of x-amz-credential is wrong; expecting " + v.region +
			"/s3/" + terminator + ".")
	}
	// v.any says that every region is accepted.
	if !v.any && region != v.region {
		wrong := s3.ErrInvalidArgument.With("the region '" + region + "' is wrong; expecting '" + v.region + "'")
		return nil, s3.Explain(&WrongRegion{region, wrong},
			s3.Detail{Name: "ArgumentName", Value: "X-Amz-Credential"},
			s3.Detail{Name: "ArgumentValue", Value: form.Get("x-amz-credential")},
			s3.Detail{Name: "Region", Value: v.region})
	}

	// The form must be from the day of its credential, not from the future, and at most a week old.
	at, err := time.Parse(timeFormat, form.Get("x-amz-date"))
	if err != nil || at.Format("20060102") != date {
		return nil, s3.ErrInvalidArgument.With("x-amz-date must be a date in ISO 8601 of the day in x-amz-credential.")
	}
	switch {
	case at.Sub(now) > v.skew:
		return nil, s3.ErrRequestTimeTooSkewed
	case now.Sub(at) > MaxExpires:
		return nil, s3.ErrRequestExpired
	}

	// The signature is the HMAC of the policy's base64 text, exactly as that was sent.
	given, err := hex.DecodeString(form.Get("x-amz-signature"))
	if err != nil {
		return nil, s3.ErrSignatureDoesNotMatch
	}
	cred, keyErr := lookup(ctx, accessKey)
	if keyErr != nil {
		if !errors.Is(keyErr, s3.ErrInvalidAccessKeyID) {
			return nil, keyErr
		}
		// Go on with a dummy secret, so that an unknown key takes as long as a wrong signature.
		cred = s3.Credential{Secret: v.unknownSecret}
	}
	var sum [sha256.Size]byte
	key := signingKey(cred.Secret, date, region, serviceS3)
	hmacSHA256(&sum, key[:], []byte(form.Get("policy")))
	matches := subtle.ConstantTimeCompare(sum[:], given) == 1
	// Report an unknown access key only here, after the work of the comparison.
	if keyErr != nil {
		return nil, keyErr
	}
	if !matches {
		return nil, s3.ErrSignatureDoesNotMatch
	}
	cred.AccessKey = accessKey
	return &s3.Signature{Version: 4, Credential: cred, Time: at}, nil
}
