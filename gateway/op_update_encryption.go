package gateway

import (
	"encoding/xml"
	"net/http"
	"strings"

	"ostor/gateway/internal/content"
	"ostor/gateway/internal/objectkey"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// objectEncryption is the document of UpdateObjectEncryption.
type objectEncryption struct {
	XMLName xml.Name `xml:"ObjectEncryption"`
	KMS     *struct {
		KeyARN    string `xml:"KMSKeyArn"`
		BucketKey string `xml:"BucketKeyEnabled"`
	} `xml:"SSE-KMS"`
}

func (*objectEncryption) XMLRoot() string { return "ObjectEncryption" }

// updateObjectEncryption answers UpdateObjectEncryption. It encrypts only the key of the object
// again, with a key of the key management service. The content stays as it is.
func (g *Gateway) updateObjectEncryption(c *call) error {
	kmsKey, err := c.askedKMSKey()
	if err != nil {
		return err
	}
	e, err := c.lookupVersion()
	if err != nil {
		return err
	}
	const only = " Only source objects encrypted with SSE-S3 or SSE-KMS are supported."
	if !e.Encrypted {
		return invalidRequest("The UpdateObjectEncryption operation doesn't support unencrypted source objects." + only)
	}
	envelope, err := sse.DecodeEnvelope(attr(e.Attrs, cluster.AttrSSE))
	if err != nil {
		return err
	}
	if envelope.Method == sse.Customer {
		return invalidRequest("The UpdateObjectEncryption operation doesn't support source objects with the " +
			"encryption type DSSE-KMS or SSE-C." + only)
	}
	// Refuse a locked version. The name server checks that too, because a lock may be set
	// meanwhile. But a name server of release 0.4.0 lacks that check.
	const bypassesGovernance = false
	if err := cluster.CheckRemoval(e.Attrs, g.clock(), bypassesGovernance); err != nil {
		return explainLockedKey(err)
	}

	// Decrypt the key of the object, encrypt it with the new KMS key, and store the result.
	current, err := c.encryptionOf(c.bkt.ID, &e, &objectkey.ObjectHeaders)
	if err != nil {
		return err
	}
	changed, err := g.keys.Reseal(c.r.Context(), c.keyRequest(), sse.ObjectRef{Bucket: c.bkt.ID, Key: c.key},
		current, *kmsKey)
	if err != nil {
		return err
	}
	ns, err := c.nameServer()
	if err != nil {
		return err
	}
	ctx, cancel := content.Committing(c.r.Context())
	defer cancel()
	_, err = ns.UpdateEntry(ctx, cluster.UpdateEntryRequest{
		LookupRequest: cluster.LookupRequest{Bucket: c.bkt.ID, Key: c.key, Version: e.Version},
		Set:           []cluster.Attribute{{ID: cluster.AttrSSE, Value: changed.Encode()}},
	})
	if err != nil { // the object may have been replaced
		const namesVersion = false
		return missingKey(explainLockedKey(err), namesVersion)
	}
	return c.replyEmpty(http.StatusOK)
}

// explainLockedKey turns fault.Denied into the error that says that object lock forbids a new
// encryption key. Other errors stay as they are.
func explainLockedKey(err error) error {
	if fault.KindOf(err) != fault.Denied {
		return err
	}
	return lockRefusal(s3.ErrAccessDenied.With("The encryption of this object cannot be updated, because Object Lock "+
		"protects it. Remove its legal hold or its governance retention first, or wait until its retention ends."), err)
}

// askedKMSKey reads the document of UpdateObjectEncryption, and returns the KMS key that it names.
// Its errors have Amazon's messages.
func (c *call) askedKMSKey() (*sse.KMSKey, error) {
	var doc objectEncryption
	if err := c.readDocument(maxSmallXML, &doc); err != nil {
		return nil, err
	}
	// refuse puts one of Amazon's messages together. The parameter "what" is the text that follows
	// "Requests that modify an object".
	refuse := func(what, hint string) (*sse.KMSKey, error) {
		return nil, invalidRequest("Requests that modify an object" + what + " " + hint + ", and then try again.")
	}
	const toKMS = "'s encryption type to SSE-KMS require "
	switch k := doc.KMS; {
	case c.sig == nil || c.sig.Version == 2:
		return refuse(" encryption configuration require AWS Signature Version 4.",
			"Modify the request to use AWS Signature Version 4")
	case k == nil:
		return refuse(" encryption configuration require a valid new encryption type. Valid values are SSEKMS.",
			"Modify the request to specify SSE-KMS for the updated encryption type")
	case k.KeyARN == "":
		return refuse(toKMS+"an AWS KMS key Amazon Resource Name (ARN).",
			"Modify the request to specify a KMS key ARN")
	case k.BucketKey != "" && k.BucketKey != "true" && k.BucketKey != "false":
		return nil, invalidRequest("The BucketKeyEnabled value isn't valid. Valid values are true or false. Modify " +
			"the request to specify a valid value, and then try again.")
	}
	name, err := objectkey.KMSName(doc.KMS.KeyARN)
	if err != nil || !strings.HasPrefix(doc.KMS.KeyARN, "arn:") {
		return refuse(toKMS+"a valid AWS KMS key Amazon Resource Name (ARN).",
			"Confirm that you have a correctly formatted KMS key ARN in your request")
	}
	return &sse.KMSKey{ID: name, BucketKey: doc.KMS.BucketKey == "true"}, c.g.keys.RequireKMS(c.keyRequest())
}
