package inventory

import (
	"encoding/base64"
	"encoding/json"
	"strconv"
	"time"

	"ostor/gateway/acl"
	"ostor/gateway/replication"
	"ostor/gateway/s3"
	"ostor/gateway/sse"
	"ostor/internal/cluster"
)

// column is a column of an inventory. A file has its columns in the order in which the slice
// "columns" lists them.
type column struct {
	name     string
	optional bool // the column is written only if the configuration names it
	versions bool // the column is written only if the inventory has all versions
	value    func(*row) string
}

// row is what an inventory says about a version.
type row struct {
	bucket string
	*cluster.Entry
	expires time.Time // zero if no lifecycle rule applies, or the inventory lacks this column
}

// expirationDate is the one column that needs more than the entry: the lifecycle rules of the
// bucket, and perhaps the tags of the object.
const expirationDate = "LifecycleExpirationDate"

var columns = []column{
	{name: "Bucket", value: func(r *row) string { return r.bucket }},
	{name: "Key", value: func(e *row) string { return s3.URLEncode(e.Key) }},
	{name: "VersionId", versions: true, value: func(e *row) string { return e.ClientID() }},
	{name: "IsLatest", versions: true, value: func(e *row) string {
		return strconv.FormatBool(e.Latest)
	}},
	{name: "IsDeleteMarker", versions: true, value: func(e *row) string {
		return strconv.FormatBool(e.DeleteMarker)
	}},
	ofObjects("Size", func(e *cluster.Entry) string { return strconv.FormatInt(e.Size, 10) }),
	{name: "LastModifiedDate", optional: true, value: func(e *row) string {
		return s3.FormatTime(e.Modified)
	}},
	ofObjects("ETag", func(e *cluster.Entry) string { return e.ETag }),
	ofObjects("StorageClass", func(e *cluster.Entry) string { return s3.StorageClasses[e.StorageClass] }),
	ofObjects("IsMultipartUploaded", func(e *cluster.Entry) string { return strconv.FormatBool(e.PartCount > 0) }),
	ofObjects("ReplicationStatus", func(e *cluster.Entry) string {
		return replication.StatusOf(cluster.GetAttribute(e.Attrs, cluster.AttrReplica)).String()
	}),
	ofObjects("EncryptionStatus", func(e *cluster.Entry) string { return encryptionNames[envelopeOf(e).Method] }),
	ofObjects("ObjectLockRetainUntilDate", func(e *cluster.Entry) string {
		if r, ok := retentionOf(e); ok {
			return s3.FormatTime(r.Until)
		}
		return ""
	}),
	ofObjects("ObjectLockMode", func(e *cluster.Entry) string {
		r, ok := retentionOf(e)
		switch {
		case !ok:
			return ""
		case r.Compliance:
			return "COMPLIANCE"
		}
		return "GOVERNANCE"
	}),
	ofObjects("ObjectLockLegalHoldStatus", func(e *cluster.Entry) string {
		v := cluster.GetAttribute(e.Attrs, cluster.AttrLegalHold)
		if v == nil {
			return ""
		}
		if on, err := cluster.ParseLegalHold(v); on || err != nil { // a damaged legal hold counts as on
			return "On"
		}
		return "Off"
	}),
	ofObjects("ObjectLockEventHoldStatus", nothing), // ostor does not have this kind of lock
	ofObjects("ObjectLockEventHoldDuration", nothing),
	ofObjects("IntelligentTieringAccessTier", nothing), // ostor does not have this storage class
	ofObjects("IntelligentTieringReferenceDate", nothing),
	ofObjects("BucketKeyStatus", func(e *cluster.Entry) string {
		v := envelopeOf(e)
		switch {
		case v.Method != sse.KMS:
			return ""
		case v.KMS.BucketKey:
			return "ENABLED"
		}
		return "DISABLED"
	}),
	ofObjects("ChecksumAlgorithm", func(e *cluster.Entry) string {
		if e.Checksum.Algorithm == cluster.ChecksumNone {
			return ""
		}
		return s3.ChecksumAlgorithm(e.Checksum.Algorithm).String()
	}),
	ofObjects("ObjectAccessControlList", accessList),
	ofObjects("ObjectOwner", func(e *cluster.Entry) string { return e.Owner.String() }),
	{name: expirationDate, optional: true, value: func(r *row) string {
		if r.expires.IsZero() {
			return ""
		}
		return s3.FormatTime(r.expires)
	}},
}

func nothing(*cluster.Entry) string { return "" }

// ofObjects returns an optional column that is empty for delete markers.
func ofObjects(name string, value func(*cluster.Entry) string) column {
	return column{name: name, optional: true, value: func(e *row) string {
		if e.DeleteMarker {
			return ""
		}
		return value(e.Entry)
	}}
}

var encryptionNames = map[sse.Method]string{
	0: "NOT-SSE", sse.Customer: "SSE-C", sse.Managed: "SSE-S3", sse.KMS: "SSE-KMS",
}

// envelopeOf returns how an object is encrypted, or the zero value if it is not.
func envelopeOf(e *cluster.Entry) (found sse.Envelope) {
	if v, err := sse.DecodeEnvelope(cluster.GetAttribute(e.Attrs, cluster.AttrSSE)); err == nil {
		found = *v
	}
	return found
}

// retentionOf returns the retention of an object, and whether it has a readable one.
func retentionOf(e *cluster.Entry) (cluster.Retention, bool) {
	r, err := cluster.ParseRetention(cluster.GetAttribute(e.Attrs, cluster.AttrRetention))
	return r, err == nil
}

// accessList returns the ACL of an object as JSON in base64 (S3 User Guide, "Object access control
// list field").
func accessList(e *cluster.Entry) string {
	type grant struct {
		ID         string `json:"canonicalId,omitempty"`
		URI        string `json:"uri,omitempty"`
		Type       string `json:"type"`
		Permission string `json:"permission"`
	}
	doc := struct {
		Version string  `json:"version"`
		Status  string  `json:"status"`
		Grants  []grant `json:"grants"`
	}{Version: "2022-11-10", Status: "AVAILABLE"}
	list, err := acl.Decode(cluster.GetAttribute(e.Attrs, cluster.AttrACL))
	if err != nil { // the object has no stored ACL
		list = acl.Private(uint64(e.Owner))
	}
	for _, g := range list {
		one := grant{Type: "Group", URI: g.Grantee.Kind.URI(), Permission: g.Permission.String()}
		if g.Grantee.Kind == acl.User {
			one.Type = "CanonicalUser"
			one.URI = ""
			one.ID = cluster.UserID(g.Grantee.User).String()
		}
		doc.Grants = append(doc.Grants, one)
	}
	text, err := json.Marshal(doc)
	if err != nil {
		panic(err) // strings always marshal
	}
	return base64.StdEncoding.EncodeToString(text)
}
