package bucketconf

import (
	"encoding/json"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// WebsiteOf returns the website of a bucket, or ErrNoSuchWebsiteConfiguration.
func WebsiteOf(b *cluster.Bucket) (*s3.WebsiteConfiguration, error) {
	value := cluster.GetAttribute(b.Attrs, cluster.AttrWebsite)
	if value == nil {
		return nil, s3.ErrNoSuchWebsiteConfiguration
	}
	return DecodeWebsite(value)
}

const formatWebsite = 1

// EncodeWebsite returns the value of cluster.AttrWebsite.
func EncodeWebsite(w *s3.WebsiteConfiguration) ([]byte, error) {
	b, err := json.Marshal(w)
	return append([]byte{formatWebsite}, b...), err
}

// DecodeWebsite decodes the value of cluster.AttrWebsite.
func DecodeWebsite(b []byte) (*s3.WebsiteConfiguration, error) {
	if len(b) == 0 || b[0] != formatWebsite {
		return nil, fault.Undecodable("gateway: the website configuration", b, formatWebsite)
	}
	w := new(s3.WebsiteConfiguration)
	if err := json.Unmarshal(b[1:], w); err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "gateway: the website of a bucket is malformed")
	}
	return w, nil
}
