package gateway

import (
	"errors"
	"net/http"
	"strings"

	"ostor/gateway/internal/objectkey"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
)

// This file connects a request with package objectkey.

// sseHeader begins the names of the headers about encryption.
const sseHeader = "x-amz-server-side-encryption"

// asksForSSE reports whether the request has a header about encryption, also about the encryption
// of the source of a copy.
func (c *call) asksForSSE() bool {
	for name := range c.r.Header {
		// The length is checked first, because that rules out most headers cheaply.
		if len(name) >= len(sseHeader) && strings.Contains(name, "Server-Side-Encryption") {
			return true
		}
	}
	return false
}

// keyRequest describes the request for package objectkey.
func (c *call) keyRequest() *objectkey.Request {
	signedV4 := c.sig != nil && c.sig.Version != 2
	return &objectkey.Request{ID: c.id, Header: c.r.Header, TLS: c.r.TLS != nil, KMSTime: &c.record.kmsTime,
		NoContent: c.r.Method == http.MethodHead, SigV4: signedV4 || c.who.service != nil}
}

// newEncryption returns the encryption key for the object that the request creates, or nil if the
// object is not to be encrypted.
func (c *call) newEncryption() (*objectkey.Key, error) {
	// If the bucket's setting is damaged, keys.New returns that error after it has checked the
	// headers.
	defaults, unreadable := c.bucketEncryption()
	key, err := c.g.keys.New(c.r.Context(), c.keyRequest(), sse.ObjectRef{Bucket: c.bkt.ID, Key: c.key},
		objectkey.Default{Method: defaults.Method, KMSKey: defaults.KeyID, BucketKey: defaults.BucketKey,
			NoCustomer: defaults.Blocked, Unreadable: unreadable})

	// Repeat an encryption context in the reply. Only SSE-KMS can have one.
	switch context := c.header("X-Amz-Server-Side-Encryption-Context"); {
	case err != nil || context == "":
	case key == nil || key.Method != sse.KMS:
		return nil, invalidArgument("An encryption context needs the header x-amz-server-side-encryption: aws:kms.")
	default:
		c.set(sseHeader+"-context", context)
	}
	return key, err
}

// encryptionOf returns the encryption key of an existing object, or nil if it is not encrypted.
// names says which headers of the request have the customer's key for SSE-C.
func (c *call) encryptionOf(bucket cluster.BucketID, e *cluster.Entry, names *objectkey.CustomerHeaders) (
	*objectkey.Key, error) {
	if !e.Encrypted && !c.asksForSSE() {
		return nil, nil
	}
	key, err := c.g.keys.Open(c.r.Context(), c.keyRequest(), bucket, e, names)
	if errors.Is(err, objectkey.ErrKeyDenied) {
		// The KMS refuses the key. That shows that the object exists, which some callers may not
		// learn.
		t := c.target()
		if names == &objectkey.SourceHeaders { // the object is the source of a copy
			t = c.record.copied.target
		}
		return nil, c.hideExistence(&t, &refusal{error: err, reason: reasonKeyDenied})
	}
	return key, err
}

// encryptionOfUpload returns the encryption key for the parts of an upload, or nil if the upload is
// not encrypted.
func (c *call) encryptionOfUpload(u *cluster.Upload) (*objectkey.Key, error) {
	if !u.Template.Encrypted && !c.asksForSSE() {
		return nil, nil
	}
	return c.g.keys.OpenUpload(c.r.Context(), c.keyRequest(), c.bkt.ID, u)
}

// seesPartChecksums reports whether ListParts shows the checksums of an upload's parts. Checksums
// say something about the plain text, so with SSE-C the request must bring the customer's key. A
// wrong key is an error.
func (c *call) seesPartChecksums(u *cluster.Upload) (bool, error) {
	if !u.Template.Encrypted {
		return true, nil
	}
	envelope, err := sse.DecodeEnvelope(attr(u.Template.Attrs, cluster.AttrSSE))
	switch {
	case err != nil:
		return false, err
	case envelope.Method != sse.Customer:
		return true, nil
	case !objectkey.ObjectHeaders.In(c.r.Header): // the request has no SSE-C key
		return false, nil
	}
	_, err = c.encryptionOfUpload(u)
	return err == nil, err
}

// completedHeaders sets the headers that say in the reply to CompleteMultipartUpload how the object
// is encrypted. As in S3, the reply shows nothing about SSE-C.
func (c *call) completedHeaders(e *cluster.Entry) {
	if !e.Encrypted {
		return
	}
	// If the envelope is damaged, leave the headers out: the upload is complete all the same.
	envelope, err := sse.DecodeEnvelope(attr(e.Attrs, cluster.AttrSSE))
	if err == nil && envelope.Method != sse.Customer {
		c.encryptionHeaders(&objectkey.Key{Envelope: *envelope})
	}
}
