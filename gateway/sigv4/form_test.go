package sigv4

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"ostor/gateway/s3"
)

// TestForm changes the fields of a signed form. Each change must give the expected error.
func TestForm(t *testing.T) {
	t.Parallel()
	const scope = "/20130524/us-east-1/s3/aws4_request"
	const day = 24 * time.Hour
	// These two lookups replace exampleLookup in single cases.
	unavailable := func(context.Context, string) (s3.Credential, error) {
		return s3.Credential{}, s3.ErrServiceUnavailable
	}
	slashes := func(_ context.Context, accessKey string) (s3.Credential, error) {
		if accessKey != "a/b" {
			return s3.Credential{}, s3.ErrInvalidAccessKeyID
		}
		return s3.Credential{Secret: exampleSecret}, nil
	}

	// The signature of a form is the HMAC of its policy.
	key := signingKey(exampleSecret, "20130524", "us-east-1", serviceS3)
	var mac [sha256.Size]byte
	hmacSHA256(&mac, key[:], []byte("policy text"))
	signature := fmt.Sprintf("%x", mac)
	for _, tc := range []struct {
		name, field, value string // the form field to change, and its new value
		options            Options
		after              time.Duration // the time between signing and verifying
		lookup             s3.Lookup
		want               error
	}{
		{name: "as signed"},
		{name: "no algorithm", field: "x-amz-algorithm", want: s3.ErrInvalidArgument},
		{name: "other policy", field: "policy", value: "other", want: s3.ErrSignatureDoesNotMatch},
		{name: "other key", field: "x-amz-credential", value: "other" + scope, want: s3.ErrInvalidAccessKeyID},
		{name: "no key", field: "x-amz-credential", value: scope, want: s3.ErrInvalidArgument},
		{name: "short scope", field: "x-amz-credential", value: scope[1:], want: s3.ErrInvalidArgument},
		{name: "no scope", field: "x-amz-credential", value: "x", want: s3.ErrInvalidArgument},
		{name: "key with a slash", field: "x-amz-credential", value: "a/b" + scope, lookup: slashes},
		{name: "other region", field: "x-amz-credential", value: exampleKey + "/20130524/eu/s3/aws4_request",
			want: s3.ErrInvalidArgument},
		{name: "region of the server", options: Options{Region: "eu"}, want: s3.ErrInvalidArgument},
		{name: "any region", options: Options{Region: "eu", AnyRegion: true}},
		{name: "other service", field: "x-amz-credential", value: exampleKey + "/20130524/us-east-1/sts/aws4_request",
			want: s3.ErrInvalidArgument},
		{name: "other end", field: "x-amz-credential", value: exampleKey + "/20130524/us-east-1/s3/aws4",
			want: s3.ErrInvalidArgument},
		{name: "other day", field: "x-amz-date", value: "20130525T000000Z", want: s3.ErrInvalidArgument},
		{name: "no date", field: "x-amz-date", want: s3.ErrInvalidArgument},
		{name: "a clock 15 minutes behind", after: -DefaultSkew},
		{name: "signed in the future", after: -DefaultSkew - time.Second, want: s3.ErrRequestTimeTooSkewed},
		{name: "a week later", after: 7 * day},
		{name: "more than a week later", after: 7*day + time.Second, want: s3.ErrRequestExpired},
		{name: "no signature", field: "x-amz-signature", want: s3.ErrSignatureDoesNotMatch},
		{name: "signature is not hex", field: "x-amz-signature", value: signature + "x",
			want: s3.ErrSignatureDoesNotMatch},
		{name: "signature and more", field: "x-amz-signature", value: signature + "00",
			want: s3.ErrSignatureDoesNotMatch},
		{name: "keys are not available", lookup: unavailable, want: s3.ErrServiceUnavailable},
	} {
		form := &s3.Form{Fields: []s3.FormField{
			{Name: "x-amz-algorithm", Value: Algorithm}, {Name: "x-amz-credential", Value: exampleKey + scope},
			{Name: "x-amz-date", Value: "20130524T000000Z"}, {Name: "policy", Value: "policy text"},
			{Name: "x-amz-signature", Value: signature},
		}}
		for i := range form.Fields {
			if form.Fields[i].Name == tc.field {
				form.Fields[i].Value = tc.value
			}
		}
		if tc.lookup == nil {
			tc.lookup = exampleLookup
		}
		sig, err := New(tc.options).VerifyForm(t.Context(), form, exampleTime.Add(tc.after), tc.lookup)
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
		// VerifyForm must return either a signature or an error.
		if (sig == nil) != (err != nil) {
			t.Errorf("%s: a signature of %+v came with error %v", tc.name, sig, err)
		}
		// If the server has another region, the error must tell the client which.
		if tc.options.Region != "" && err != nil &&
			!slices.Contains(s3.DetailsOf(err), s3.Detail{Name: "Region", Value: tc.options.Region}) {
			t.Errorf("%s: the error does not name the region: %v", tc.name, s3.DetailsOf(err))
		}
		if sig == nil {
			continue
		}
		if sig.Credential.AccessKey == "" || !sig.Time.Equal(exampleTime) {
			t.Errorf("%s: got %+v", tc.name, sig)
		}
	}
}
