package s3

import "encoding/xml"

// BucketEncryption is the document with the default encryption of a bucket.
type BucketEncryption struct {
	XMLName xml.Name         `xml:"ServerSideEncryptionConfiguration"`
	Rules   []EncryptionRule `xml:"Rule"`
}

// EncryptionRule is a rule of a BucketEncryption. A valid document has exactly one rule.
type EncryptionRule struct {
	Default *struct {
		Algorithm string  `xml:"SSEAlgorithm"`
		KeyID     *string `xml:"KMSMasterKeyID"`
	} `xml:"ApplyServerSideEncryptionByDefault"`
	BucketKey bool `xml:"BucketKeyEnabled"`
	Blocked   *struct {
		Types []string `xml:"EncryptionType"`
	} `xml:"BlockedEncryptionTypes"`
}

// WriteBucketEncryption writes the reply of GetBucketEncryption. algorithm is "" when the bucket
// has no default. blocked is the EncryptionType that the reply lists under BlockedEncryptionTypes.
func WriteBucketEncryption(x *XML, algorithm, keyID string, bucketKey bool, blocked string) {
	x.Begin("ServerSideEncryptionConfiguration")
	x.Open("Rule")
	if algorithm != "" {
		x.Open("ApplyServerSideEncryptionByDefault")
		x.Text("SSEAlgorithm", algorithm)
		x.Optional("KMSMasterKeyID", keyID)
		x.Close("ApplyServerSideEncryptionByDefault")
	}
	x.Bool("BucketKeyEnabled", bucketKey)
	x.Open("BlockedEncryptionTypes")
	x.Text("EncryptionType", blocked)
	x.Close("BlockedEncryptionTypes")
	x.Close("Rule")
	x.Close("ServerSideEncryptionConfiguration")
}
