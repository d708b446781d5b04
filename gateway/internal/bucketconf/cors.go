package bucketconf

import (
	"encoding/binary"

	"ostor/gateway/s3"
	"ostor/internal/fault"
)

const formatCORS = 1

// EncodeCORS returns the value of cluster.AttrCORS.
func EncodeCORS(conf *s3.CORSConfiguration) []byte {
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
		// Store MaxAge plus one, so that 0 can stand for a rule without MaxAge.
		age := uint64(0)
		if r.MaxAge != nil {
			age = uint64(*r.MaxAge) + 1
		}
		b = binary.AppendUvarint(b, age)
	}
	return b
}

// DecodeCORS decodes the value of cluster.AttrCORS.
func DecodeCORS(b []byte) (*s3.CORSConfiguration, error) {
	if len(b) == 0 || b[0] != formatCORS {
		return nil, fault.Undecodable("gateway: the CORS configuration", b, formatCORS)
	}
	conf := new(s3.CORSConfiguration)
	var err error
	for b = b[1:]; len(b) > 0; {
		var r s3.CORSRule
		r.ID, b, err = cutString(b)
		if err != nil {
			return nil, err
		}

		// Each list is stored as a count, followed by that many strings.
		for _, list := range [...]*[]string{&r.Origins, &r.Methods, &r.Headers, &r.Expose} {
			n, size := binary.Uvarint(b)
			if size <= 0 || n > uint64(len(b)) {
				return nil, errAttr
			}
			b = b[size:]
			for range n {
				var v string
				v, b, err = cutString(b)
				if err != nil {
					return nil, err
				}
				*list = append(*list, v)
			}
		}

		// The stored age is MaxAge plus one, or 0 for a rule without MaxAge.
		age, size := binary.Uvarint(b)
		if size <= 0 || age > 1<<63 {
			return nil, errAttr
		}
		b = b[size:]
		if age > 0 {
			n := int64(age - 1)
			r.MaxAge = &n
		}
		conf.Rules = append(conf.Rules, r)
	}
	return conf, nil
}
