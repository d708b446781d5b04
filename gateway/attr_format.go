package gateway

import (
	"encoding/binary"
	"encoding/json"

	"ostor/gateway/s3"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Encodings of attributes that name servers store as they are (FORMAT.md).

var errAttr = fault.New(fault.Corrupt, "gateway: an attribute is malformed")

// appendString appends the length and the bytes of s.
func appendString(b []byte, s string) []byte {
	b = binary.AppendUvarint(b, uint64(len(s)))
	return append(b, s...)
}

// cutString removes a string that appendString wrote from the front of b.
func cutString(b []byte) (s string, rest []byte, err error) {
	found, rest, ok := cluster.CutString(b)
	if !ok {
		return "", nil, errAttr
	}
	return string(found), rest, nil
}

// encodeTags returns the value of cluster.AttrTags, nil for no tags.
func encodeTags(tags []s3.Tag) []byte {
	if len(tags) == 0 {
		return nil
	}
	b := append(make([]byte, 0, 64), cluster.FormatTags)
	for i := range tags {
		b = appendString(appendString(b, tags[i].Key), tags[i].Value)
	}
	return b
}

// decodeTags decodes the value of cluster.AttrTags.
func decodeTags(b []byte) (tags []s3.Tag, err error) {
	if len(b) == 0 {
		return nil, nil
	}
	if b[0] != cluster.FormatTags {
		return nil, fault.Undecodable("gateway: the list of tags", b, cluster.FormatTags)
	}
	for b = b[1:]; len(b) > 0; {
		var t s3.Tag
		if t.Key, b, err = cutString(b); err != nil {
			return nil, err
		}
		if t.Value, b, err = cutString(b); err != nil {
			return nil, err
		}
		tags = append(tags, t)
	}
	return tags, nil
}

const formatCORS = 1

// encodeCORS returns the value of cluster.AttrCORS.
func encodeCORS(conf *s3.CORSConfiguration) []byte {
	b := append(make([]byte, 0, 256), formatCORS)
	for i := range conf.Rules {
		r := &conf.Rules[i]
		b = appendString(b, r.ID)
		for _, list := range [...][]string{r.Origins, r.Methods, r.Headers, r.Expose} {
			b = binary.AppendUvarint(b, uint64(len(list)))
			for _, v := range list {
				b = appendString(b, v)
			}
		}
		age := uint64(0)
		if r.MaxAge != nil {
			age = uint64(*r.MaxAge) + 1
		}
		b = binary.AppendUvarint(b, age)
	}
	return b
}

// decodeCORS decodes the value of cluster.AttrCORS.
func decodeCORS(b []byte) (*s3.CORSConfiguration, error) {
	if len(b) == 0 || b[0] != formatCORS {
		return nil, fault.Undecodable("gateway: the CORS configuration", b, formatCORS)
	}
	conf := new(s3.CORSConfiguration)
	var err error
	for b = b[1:]; len(b) > 0; {
		var r s3.CORSRule
		if r.ID, b, err = cutString(b); err != nil {
			return nil, err
		}
		for _, list := range [...]*[]string{&r.Origins, &r.Methods, &r.Headers, &r.Expose} {
			n, size := binary.Uvarint(b)
			if size <= 0 || n > uint64(len(b)) {
				return nil, errAttr
			}
			b = b[size:]
			for range n {
				var v string
				if v, b, err = cutString(b); err != nil {
					return nil, err
				}
				*list = append(*list, v)
			}
		}
		age, size := binary.Uvarint(b)
		if size <= 0 || age > 1<<63 {
			return nil, errAttr
		}
		if b = b[size:]; age > 0 {
			n := int64(age - 1)
			r.MaxAge = &n
		}
		conf.Rules = append(conf.Rules, r)
	}
	return conf, nil
}

const formatConfigurations = 1

// encodeConfigurations returns the value of cluster.AttrMetrics, AttrAnalytics or AttrTiering, nil
// for no configurations. Each text is the content of an XML element.
func encodeConfigurations(texts []string) []byte {
	if len(texts) == 0 {
		return nil
	}
	b := []byte{formatConfigurations}
	for _, text := range texts {
		b = appendString(b, text)
	}
	return b
}

// decodeConfigurations is the inverse of encodeConfigurations.
func decodeConfigurations(b []byte) (texts []string, err error) {
	if len(b) == 0 {
		return nil, nil
	}
	if b[0] != formatConfigurations {
		return nil, fault.Undecodable("gateway: the list of configurations", b, formatConfigurations)
	}
	for b = b[1:]; len(b) > 0; {
		var text string
		if text, b, err = cutString(b); err != nil {
			return nil, err
		}
		texts = append(texts, text)
	}
	return texts, nil
}

const formatWebsite = 1

// encodeWebsite returns the value of cluster.AttrWebsite.
func encodeWebsite(w *s3.WebsiteConfiguration) ([]byte, error) {
	b, err := json.Marshal(w)
	return append([]byte{formatWebsite}, b...), err
}

// decodeWebsite decodes the value of cluster.AttrWebsite.
func decodeWebsite(b []byte) (*s3.WebsiteConfiguration, error) {
	if len(b) == 0 || b[0] != formatWebsite {
		return nil, fault.Undecodable("gateway: the website configuration", b, formatWebsite)
	}
	w := new(s3.WebsiteConfiguration)
	if err := json.Unmarshal(b[1:], w); err != nil {
		return nil, fault.Wrap(fault.Corrupt, err, "gateway: the website of a bucket is malformed")
	}
	return w, nil
}
