package objectkey

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/kms"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

var errNoKMS = s3.ErrNotImplemented.With("Server side encryption specified but KMS is not configured.")

// sealByKMS returns the key for a new object with SSE-KMS. If the request names no KMS key, or does
// not say whether to use a bucket key, the defaults of the bucket apply.
func (k *Keyring) sealByKMS(ctx context.Context, r *Request, at sse.ObjectRef, bucket Default) (*Key, error) {
	if err := k.RequireKMS(r); err != nil {
		return nil, err
	}

	// Collect the KMS key's name, the use of a bucket key, and the encryption context.
	const prefix = "X-Amz-Server-Side-Encryption-"
	given := r.Header.Get(prefix + "Aws-Kms-Key-Id")
	if given == "" {
		given = bucket.KMSKey
	}
	name, err := KMSName(given)
	if err != nil {
		return nil, err
	}
	key := sse.KMSKey{ID: name, BucketKey: bucket.BucketKey, Context: r.Header.Get(prefix + "Context")}
	if v := r.Header.Get(prefix + "Bucket-Key-Enabled"); v != "" {
		key.BucketKey, err = strconv.ParseBool(v)
		if err != nil {
			return nil, s3.BadArgument(sseHeader+"-bucket-key-enabled", v, "The value must be true or false.")
		}
	}
	if key.Context != "" {
		if err := checkKMSContext(key.Context); err != nil {
			return nil, err
		}
	}

	// Get an outer key from the KMS, and encrypt a new object key with it.
	outer, err := k.newOuterKey(ctx, r, &key, at.Bucket)
	if err != nil {
		return nil, err
	}
	e := &Key{Method: sse.KMS, KMS: key}
	e.seal(outer, at)
	return e, nil
}

// Reseal encrypts an object's own key anew, and returns the new envelope. e must come from Open, so
// that it has the key in plain form. The new outer key comes from the KMS key in the parameter
// "by". The object's content and its encryption context stay as they are.
func (k *Keyring) Reseal(ctx context.Context, r *Request, at sse.ObjectRef, e *Key,
	by sse.KMSKey) (*sse.Envelope, error) {
	by.Context = e.KMS.Context
	outer, err := k.newOuterKey(ctx, r, &by, at.Bucket)
	if err != nil {
		return nil, err
	}
	changed := &sse.Envelope{Method: sse.KMS, KMS: by}
	changed.SealAgain(*e.cipher, outer, at)
	return changed, nil
}

// newOuterKey gets an outer key from the KMS, and returns it in plain form. It stores the form that
// the KMS has encrypted in key.Sealed.
func (k *Keyring) newOuterKey(
	ctx context.Context, r *Request, key *sse.KMSKey, bucket cluster.BucketID,
) (_ []byte, err error) {
	defer r.waited(time.Now())
	var outer kms.Outer
	if key.BucketKey {
		outer, err = k.kms.BucketKey(ctx, key.ID, bucket)
	} else {
		outer, err = k.kms.NewKey(ctx, key.ID)
	}
	if err != nil {
		return nil, k.kmsError(ctx, r, err, key.ID)
	}
	key.Sealed = outer.Sealed
	return outer.Key[:], nil
}

// openByKMS has the KMS decrypt the outer key of an object, and returns that key.
func (k *Keyring) openByKMS(ctx context.Context, r *Request, key *sse.KMSKey) ([]byte, error) {
	if err := k.RequireKMS(r); err != nil {
		return nil, err
	}
	defer r.waited(time.Now())
	outer, err := k.kms.Open(ctx, key.ID, key.Sealed)
	if err != nil {
		return nil, k.kmsError(ctx, r, err, key.ID)
	}
	return outer[:], nil
}

// RequireKMS returns an error unless a KMS is configured and the request has a signature of
// version 4. S3 requires that signature for all objects with SSE-KMS, so that no policy or ACL can
// make them public.
func (k *Keyring) RequireKMS(r *Request) error {
	if k.kms == nil {
		return errNoKMS
	}
	if !r.SigV4 {
		return s3.BadArgument("Authorization", "null", "Requests specifying Server Side Encryption with AWS KMS "+
			"managed keys require AWS Signature Version 4.")
	}
	return nil
}

// KMSName returns the name of the KMS key that a client has given as a name, an alias or an ARN.
// ostor treats an alias as the key's name. An empty value, and Amazon's default alias aws/s3, stand
// for kms.DefaultKey.
func KMSName(given string) (string, error) {
	name := given
	if strings.HasPrefix(name, "arn:") {
		// An ARN has the form arn:PARTITION:kms:REGION:ACCOUNT:key/NAME, or alias/NAME at its end.
		parts := strings.SplitN(name, ":", 6)
		if len(parts) < 6 || parts[2] != "kms" {
			return "", s3.ErrKMSNotFound.With("Invalid arn " + given)
		}
		name = strings.TrimPrefix(parts[5], "key/")
	}
	name = strings.TrimPrefix(name, "alias/")
	if name == "" || name == "aws/s3" {
		return kms.DefaultKey, nil
	}
	if !kms.ValidName(name) {
		return "", s3.ErrKMSNotFound.With("Invalid keyId '" + given + "'")
	}
	return name, nil
}

// CheckKMSName refuses a value in a configuration that cannot name a key. The key need not exist
// yet. element is the name of the XML element that has the value, for the error message.
func CheckKMSName(element, given string) error {
	if _, err := KMSName(given); err != nil {
		return s3.BadArgument(element, given, "The "+element+" is neither the name, the alias nor the ARN of a key.")
	}
	return nil
}

// CheckKMSKey is like CheckKMSName, but also refuses every key if no KMS is configured.
func (k *Keyring) CheckKMSKey(element, given string) error {
	if k.kms == nil {
		return errNoKMS
	}
	return CheckKMSName(element, given)
}

// ARN returns the ARN under which replies show the KMS key with this name.
func (k *Keyring) ARN(name string) string {
	return "arn:aws:kms:" + k.region + ":000000000000:key/" + name
}

// checkKMSContext checks an encryption context: a JSON object with strings, in base64.
func checkKMSContext(v string) error {
	b, err := base64.StdEncoding.DecodeString(v)
	var pairs map[string]string
	if err == nil {
		err = json.Unmarshal(b, &pairs)
	}
	if err != nil || len(v) > sse.MaxKMSText {
		return s3.BadArgument(sseHeader+"-context", v, "The header '"+sseHeader+"-context' shall be Base64-encoded "+
			"UTF-8 string holding JSON which represents a string-string map")
	}
	return nil
}

// kmsError logs an error of the KMS about the named key, and translates it into an S3 error. It
// returns errors without a translation as they are.
func (k *Keyring) kmsError(ctx context.Context, r *Request, err error, name string) error {
	k.log.LogAttrs(ctx, slog.LevelDebug, "no key from the key management service",
		slog.String(logkey.RequestID, r.ID), slog.Any(logkey.Error, err))
	switch {
	case errors.Is(err, fault.NotFound):
		return s3.ErrKMSNotFound.With("Key '" + k.ARN(name) + "' does not exist")
	case errors.Is(err, fault.Invalid):
		return s3.ErrKMSInvalidState.With(k.ARN(name) + " cannot be used.")
	case errors.Is(err, fault.Denied):
		return ErrKeyDenied
	}
	return err
}
