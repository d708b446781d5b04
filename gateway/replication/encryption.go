package replication

import (
	"context"
	"errors"
	"net/http"
	"time"
)

const (
	sseHeader    = "X-Amz-Server-Side-Encryption"
	kmsKeyHeader = sseHeader + "-Aws-Kms-Key-Id"
)

// encrypt sets the headers that encrypt the copy of an encrypted version. method is the original's
// encryption method. SSE-KMS needs a KMS key of the destination, which only the rule can name. If
// the rule names none, the copy gets SSE-S3.
func encrypt(h http.Header, method string, rule *Rule) {
	switch {
	case method == "": // the original is not encrypted
	case method == "aws:kms" && rule.To.Encryption != nil:
		h.Set(sseHeader, method)
		h.Set(kmsKeyHeader, rule.To.Encryption.KMSKey)
	default:
		h.Set(sseHeader, "AES256")
	}
}

var errNoEncryption = errors.New("the destination ignores " + sseHeader + " and would store the copy in plain " +
	"text: set up server-side encryption there")

// encryptsFor is how long a successful check of a destination's encryption is cached.
const encryptsFor = time.Hour

// checkEncryption returns errNoEncryption if a destination outside this cluster would accept the
// encryption headers of a new copy, but not encrypt it. Ceph 16 does that with SSE-S3. The check is
// an upload that is aborted, so it leaves no version behind, and sends no byte of the original.
func (v *version) checkEncryption(ctx context.Context, copied http.Header) error {
	// v.r.encrypting remembers for a while which destinations have passed this check, for each
	// method.
	method := copied.Get(sseHeader)
	cacheKey := v.to.String() + " " + method
	if method == "" || !v.to.isOutside() || v.r.encrypting.has(cacheKey, v.r.o.Clock()) {
		return nil
	}

	// Begin an upload with the same encryption, and see whether the server confirms it.
	h := http.Header{sseHeader: {method}}
	if key := copied[kmsKeyHeader]; key != nil {
		h[kmsKeyHeader] = key
	}
	u, err := v.beginUpload(ctx, h)
	if errors.Is(err, errNoUpload) || statusOf(err) == http.StatusNotImplemented {
		// There are two cases. A server without multipart uploads cannot be checked. A server that
		// refuses the encryption here will refuse the copy too.
		return nil
	}
	if err != nil {
		return err
	}
	defer v.abortUpload(ctx, u.query)
	reply := u.reply
	if reply.Get(sseHeader) == "" { // some servers confirm the encryption only in the reply to a part
		// Upload a part of one byte.
		reply, err = v.to.send(ctx, http.MethodPut, v.key, u.query+"&partNumber=1", nil, payloadOf([]byte{0}), nil)
		if err != nil {
			return err
		}
	}
	if reply.Get(sseHeader) == "" {
		return errNoEncryption
	}
	v.r.encrypting.add(cacheKey, v.r.o.Clock(), encryptsFor)
	return nil
}
