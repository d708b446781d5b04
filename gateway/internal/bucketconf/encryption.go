package bucketconf

import (
	"slices"

	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/fault"
)

// Encryption is the default encryption of a bucket: the value of cluster.AttrEncryption.
type Encryption struct {
	Method    sse.Method // how new objects are encrypted; 0 if they are not
	BucketKey bool       // whether objects with SSE-KMS share an outer key
	Blocked   bool       // whether requests with SSE-C are refused
	KeyID     string     // the KMS key for SSE-KMS; "" selects the default key
}

// Types of encryption that a bucket can refuse.
const (
	blockedNone     = "NONE"
	blockedCustomer = "SSE-C"
)

// NewEncryption checks the document of PutBucketEncryption, and returns the setting to store.
// method is the encryption method that the document names, or 0 if it names none.
func NewEncryption(doc *s3.BucketEncryption, method sse.Method) (Encryption, error) {
	rule := &doc.Rules[0] // the schema requires exactly one rule
	if rule.Default == nil && rule.Blocked == nil {
		return Encryption{}, s3.MalformedXML("Rule needs ApplyServerSideEncryptionByDefault or BlockedEncryptionTypes.")
	}
	e := Encryption{Method: method, BucketKey: rule.BucketKey}
	if d := rule.Default; d != nil {
		if d.KeyID != nil {
			e.KeyID = *d.KeyID
			if e.Method != sse.KMS {
				return Encryption{}, s3.Explain(
					invalidArgument("a KMSMasterKeyID is not applicable if the default "+
						"sse algorithm is not aws:kms or aws:kms:dsse"),
					s3.Detail{Name: "ArgumentName", Value: "ApplyServerSideEncryptionByDefault"})
			}
		}
	}
	if b := rule.Blocked; b != nil {
		for _, kind := range b.Types {
			if kind != blockedNone && kind != blockedCustomer {
				return Encryption{}, s3.ErrMalformedXML
			}
		}
		e.Blocked = slices.Contains(b.Types, blockedCustomer)
	}
	return e, nil
}

// BlockedType returns the name of the type of encryption that the bucket refuses.
func (e *Encryption) BlockedType() string {
	if e.Blocked {
		return blockedCustomer
	}
	return blockedNone
}

const formatBucketEncryption = 1

// The flags in the third byte of cluster.AttrEncryption. A valid byte is less than encryptionEnd.
const (
	encryptionBucketKey = 1 << iota
	encryptionBlocked
	encryptionEnd
)

// Encode returns the value of cluster.AttrEncryption, or nil if all fields have their zero values.
func (e *Encryption) Encode() []byte {
	if *e == (Encryption{}) {
		return nil
	}
	var bits byte
	if e.BucketKey {
		bits |= encryptionBucketKey
	}
	if e.Blocked {
		bits |= encryptionBlocked
	}
	return append([]byte{formatBucketEncryption, byte(e.Method), bits}, e.KeyID...)
}

// DecodeEncryption decodes the value of cluster.AttrEncryption: one byte each for the format, the
// method and the flags, followed by the id of the KMS key.
func DecodeEncryption(b []byte) (e Encryption, err error) {
	if len(b) < 3 || b[0] != formatBucketEncryption || b[2] >= encryptionEnd {
		return e, fault.Undecodable("gateway: the encryption of the bucket", b, formatBucketEncryption)
	}
	e = Encryption{
		Method:    sse.Method(b[1]),
		BucketKey: b[2]&encryptionBucketKey != 0,
		Blocked:   b[2]&encryptionBlocked != 0,
		KeyID:     string(b[3:]),
	}
	switch e.Method {
	case 0, sse.Managed, sse.KMS: // 0 means that new objects are not encrypted
		return e, nil
	}
	return e, errAttr
}
