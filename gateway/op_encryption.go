package gateway

import (
	"net/http"

	"ostor/gateway/internal/bucketconf"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
)

// bucketEncryption returns the default encryption for the bucket of the request.
func (c *call) bucketEncryption() (e bucketconf.Encryption, err error) {
	if v := attr(c.bkt.Attrs, cluster.AttrEncryption); v != nil {
		e, err = bucketconf.DecodeEncryption(v)
	}
	const noEncryption = 0
	if e.Method == noEncryption && c.g.settings.encryptAll() {
		e.Method = sse.Managed
	}
	return e, err
}

// putBucketEncryption answers PutBucketEncryption. If the document says nothing about SSE-C, the
// bucket goes on blocking or allowing it, as in S3.
func (g *Gateway) putBucketEncryption(c *call) error {
	var doc s3.BucketEncryption
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return err
	}
	rule := &doc.Rules[0] // the decoder demands exactly one rule
	var method sse.Method
	if d := rule.Default; d != nil {
		var err error
		method, err = objectkey.MethodNamed(d.Algorithm, s3.ErrMalformedXML)
		if err != nil {
			return err
		}
	}
	e, err := bucketconf.NewEncryption(&doc, method)
	if err != nil {
		return err
	}
	if e.Method == sse.KMS { // check the KMS key, because with a wrong one every upload would fail
		if err := g.keys.CheckKMSKey("KMSMasterKeyID", e.KeyID); err != nil {
			return err
		}
	}
	err = g.updateBucket(c, func(b *cluster.Bucket) error {
		changed := e
		// If the document does not say whether SSE-C is blocked, keep the old setting.
		if v := attr(b.Attrs, cluster.AttrEncryption); v != nil && rule.Blocked == nil {
			before, err := bucketconf.DecodeEncryption(v)
			if err != nil {
				return err
			}
			changed.Blocked = before.Blocked
		}
		b.Attrs = cluster.SetAttribute(b.Attrs, cluster.AttrEncryption, changed.Encode())
		return nil
	})
	if err != nil {
		return err
	}
	return c.replyEmpty(http.StatusOK)
}

// getBucketEncryption answers GetBucketEncryption. For a bucket without a configuration, Amazon
// shows SSE-S3, because it encrypts all objects. ostor shows that only if the cluster encrypts all
// objects too, and otherwise answers that there is no configuration.
func (g *Gateway) getBucketEncryption(c *call) error {
	e, err := c.bucketEncryption()
	if err != nil {
		return err
	}
	if e == (bucketconf.Encryption{}) {
		return s3.ErrServerSideEncryptionConfigNotFound
	}
	return c.replyXML(func(x *s3.XML) {
		s3.WriteBucketEncryption(x, objectkey.MethodName(e.Method), e.KeyID, e.BucketKey, e.BlockedType())
	})
}

// deleteBucketEncryption answers DeleteBucketEncryption.
func (g *Gateway) deleteBucketEncryption(c *call) error {
	return g.setBucketAttr(c, cluster.AttrEncryption, nil, http.StatusNoContent)
}
