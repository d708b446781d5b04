package gateway

import (
	"net/http"
	"slices"

	"ostor/gateway/internal/objectkey"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// bucketEncryption is the default encryption of a bucket: the value of cluster.AttrEncryption.
type bucketEncryption struct {
	method    sse.Method // of new objects; 0 = they are not encrypted
	bucketKey bool       // with SSE-KMS: objects share an outer key
	blocked   bool       // requests with SSE-C are refused
	keyID     string     // with SSE-KMS; "" = the default key
}

const formatBucketEncryption = 1

const (
	encryptionBucketKey = 1 << iota
	encryptionBlocked
	encryptionEnd
)

// encode returns nil when the bucket has nothing special.
func (e *bucketEncryption) encode() []byte {
	if *e == (bucketEncryption{}) {
		return nil
	}
	var bits byte
	if e.bucketKey {
		bits |= encryptionBucketKey
	}
	if e.blocked {
		bits |= encryptionBlocked
	}
	return append([]byte{formatBucketEncryption, byte(e.method), bits}, e.keyID...)
}

func decodeBucketEncryption(b []byte) (e bucketEncryption, err error) {
	if len(b) < 3 || b[0] != formatBucketEncryption || b[2] >= encryptionEnd {
		return e, fault.Undecodable("gateway: the encryption of the bucket", b, formatBucketEncryption)
	}
	e = bucketEncryption{sse.Method(b[1]), b[2]&encryptionBucketKey != 0, b[2]&encryptionBlocked != 0, string(b[3:])}
	switch e.method {
	case 0, sse.Managed, sse.KMS:
		return e, nil
	}
	return e, errAttr
}

// bucketEncryption returns the default encryption for the bucket of the request.
func (c *call) bucketEncryption() (e bucketEncryption, err error) {
	if v := attr(c.bkt.Attrs, cluster.AttrEncryption); v != nil {
		e, err = decodeBucketEncryption(v)
	}
	if e.method == 0 && c.g.settings.encryptAll() {
		e.method = sse.Managed
	}
	return e, err
}

// Types of encryption that a bucket can refuse.
const (
	blockedNone     = "NONE"
	blockedCustomer = "SSE-C"
)

// putBucketEncryption answers PutBucketEncryption. A document that says nothing about SSE-C keeps
// it refused or allowed, as in S3.
func (g *Gateway) putBucketEncryption(c *call) error {
	var doc s3.BucketEncryption
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	rule := &doc.Rules[0] // the schema has exactly one
	if rule.Default == nil && rule.Blocked == nil {
		return s3.MalformedXML("Rule needs ApplyServerSideEncryptionByDefault or BlockedEncryptionTypes.")
	}
	e := bucketEncryption{bucketKey: rule.BucketKey}
	if d := rule.Default; d != nil {
		var err error
		if e.method, err = objectkey.MethodNamed(d.Algorithm, s3.ErrMalformedXML); err != nil {
			return err
		}
		if d.KeyID != nil {
			if e.keyID = *d.KeyID; e.method != sse.KMS {
				return s3.Explain(invalidArgument("a KMSMasterKeyID is not applicable if the default sse algorithm is "+
					"not aws:kms or aws:kms:dsse"),
					s3.Detail{Name: "ArgumentName", Value: "ApplyServerSideEncryptionByDefault"})
			}
		}
	}
	if b := rule.Blocked; b != nil {
		for _, kind := range b.Types {
			if kind != blockedNone && kind != blockedCustomer {
				return s3.ErrMalformedXML
			}
		}
		e.blocked = slices.Contains(b.Types, blockedCustomer)
	}
	err := g.updateBucket(c, func(b *cluster.Bucket) error {
		changed := e
		if v := attr(b.Attrs, cluster.AttrEncryption); v != nil && rule.Blocked == nil {
			before, err := decodeBucketEncryption(v)
			if err != nil {
				return err
			}
			changed.blocked = before.blocked
		}
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrEncryption, changed.encode())
		return nil
	})
	if err != nil {
		return err
	}
	return c.replyEmpty(http.StatusOK)
}

// getBucketEncryption answers GetBucketEncryption. Without a configuration, S3 shows SSE-S3, which
// all its objects have. Here such a bucket has none, unless the setting of the cluster says so.
func (g *Gateway) getBucketEncryption(c *call) error {
	e, err := c.bucketEncryption()
	if err != nil {
		return err
	}
	if e == (bucketEncryption{}) {
		return s3.ErrServerSideEncryptionConfigNotFound
	}
	blocked := blockedNone
	if e.blocked {
		blocked = blockedCustomer
	}
	return c.replyXML(func(x *s3.XML) {
		s3.WriteBucketEncryption(x, objectkey.MethodName(e.method), e.keyID, e.bucketKey, blocked)
	})
}

// deleteBucketEncryption answers DeleteBucketEncryption.
func (g *Gateway) deleteBucketEncryption(c *call) error {
	return g.setBucketAttr(c, cluster.AttrEncryption, nil, http.StatusNoContent)
}
