package sigv2

import (
	"context"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"testing"
	"time"

	"ostor/gateway/s3"
)

// TestForm changes the fields of a signed form. Each change must give the expected error.
func TestForm(t *testing.T) {
	t.Parallel()
	sign := func(secret string) string {
		mac := hmac.New(sha1.New, []byte(secret))
		mac.Write([]byte("policy text"))
		return base64.StdEncoding.EncodeToString(mac.Sum(nil))
	}
	unavailable := func(context.Context, string) (s3.Credential, error) {
		return s3.Credential{}, s3.ErrServiceUnavailable
	}
	for _, tc := range []struct {
		name, key, policy, signature string
		lookup                       s3.Lookup
		want                         error
	}{
		{"as signed", exampleKey, "policy text", sign(exampleSecret), exampleLookup, nil},
		{"other policy", exampleKey, "other", sign(exampleSecret), exampleLookup, s3.ErrSignatureDoesNotMatch},
		{"other secret", exampleKey, "policy text", sign("x"), exampleLookup, s3.ErrSignatureDoesNotMatch},
		{"other key", "other", "policy text", sign(exampleSecret), exampleLookup, s3.ErrInvalidAccessKeyID},
		{"no signature", exampleKey, "policy text", "", exampleLookup, s3.ErrSignatureDoesNotMatch},
		{"signature is not base64", exampleKey, "policy text", sign(exampleSecret) + "?", exampleLookup,
			s3.ErrSignatureDoesNotMatch},
		{"keys are not available", exampleKey, "policy text", sign(exampleSecret), unavailable,
			s3.ErrServiceUnavailable},
	} {
		form := &s3.Form{Fields: []s3.FormField{{Name: "awsaccesskeyid", Value: tc.key},
			{Name: "policy", Value: tc.policy}, {Name: "signature", Value: tc.signature}}}
		sig, err := VerifyForm(t.Context(), form, time.Now(), tc.lookup)
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
		if (sig == nil) != (err != nil) {
			t.Errorf("%s: a signature of %+v came with error %v", tc.name, sig, err)
		}
		if sig != nil && sig.Credential.AccessKey != exampleKey {
			t.Errorf("%s: the access key is %q", tc.name, sig.Credential.AccessKey)
		}
	}
}
