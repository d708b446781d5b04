package fastcgi

import (
	"encoding/binary"
	"net/url"
	"strconv"
	"strings"
)

// request is what the parameters of a FastCGI request say.
type request struct {
	method, uri string
	length      int64 // the length of the body; -1 = not known
	chunked     bool  // there is a body without a length
	header      []field

	client, tlsVersion string
	https              bool
}

type field struct{ name, value string }

// dropped lists the headers that are not passed on. Most describe the connection between the client
// and the web server.
var dropped = map[string]bool{
	"HTTP_CONNECTION": true, "HTTP_CONTENT_LENGTH": true, "HTTP_EXPECT": true, "HTTP_KEEP_ALIVE": true,
	"HTTP_TE": true, "HTTP_TRAILER": true, "HTTP_UPGRADE": true,
	// the parameter CONTENT_TYPE is used
	"HTTP_X_FORWARDED_TLS_VERSION": true, "HTTP_CONTENT_TYPE": true,
}

// parseParams reads the parameters of a request.
func parseParams(b []byte) (*request, error) {
	r := &request{length: -1, header: make([]field, 0, 24)}
	for len(b) > 0 {
		// Each parameter is the length of its name, the length of its value, and then both.
		nameLen, rest, hasNameLen := cutLength(b)
		valueLen, rest, hasValueLen := cutLength(rest)
		if !hasNameLen || !hasValueLen || nameLen > len(rest) || valueLen > len(rest)-nameLen {
			return nil, errMalformed
		}
		name := string(rest[:nameLen])
		value := string(rest[nameLen : nameLen+valueLen])
		b = rest[nameLen+valueLen:]
		if strings.ContainsAny(name, "\r\n\x00: ") || strings.ContainsAny(value, "\r\n\x00") {
			return nil, errMalformed // these characters could inject another header
		}
		if err := r.set(name, value); err != nil {
			return nil, err
		}
	}
	if r.method == "" || r.uri == "" || strings.ContainsAny(r.method+r.uri, " \t") {
		return nil, errMalformed
	}
	return r, nil
}

// cutLength reads the length of a name or value: one byte, or four with the highest bit set.
func cutLength(b []byte) (n int, rest []byte, ok bool) {
	switch {
	case len(b) >= 1 && b[0] < 0x80:
		return int(b[0]), b[1:], true
	case len(b) >= 4:
		return int(binary.BigEndian.Uint32(b) & 0x7fffffff), b[4:], true
	}
	return 0, nil, false
}

// set records one FastCGI parameter in the request. It ignores parameters that mean nothing for
// HTTP.
func (r *request) set(name, value string) (err error) {
	switch name {
	case "REQUEST_METHOD":
		r.method = value
	case "REQUEST_URI":
		r.uri = value
	case "CONTENT_LENGTH":
		if value != "" {
			r.length, err = strconv.ParseInt(value, 10, 64)
			if err != nil || r.length < 0 {
				return errMalformed
			}
		}
	case "HTTP_TRANSFER_ENCODING":
		r.chunked = value != ""
	case "CONTENT_TYPE":
		if value != "" {
			r.header = append(r.header, field{"Content-Type", value})
		}
	case "REMOTE_ADDR":
		r.client = value
	case "HTTPS":
		if value != "" && !strings.EqualFold(value, "off") {
			r.https = true
		}
	case "REQUEST_SCHEME":
		r.https = r.https || value == "https"
	case "SSL_PROTOCOL":
		r.tlsVersion = value
	default:
		// Pass the client's headers on, except those in the map "dropped", most of which describe
		// its connection to the web server.
		if _, ok := strings.CutPrefix(name, "HTTP_"); ok && !dropped[name] {
			r.header = append(r.header, field{name, value})
		}
	}
	return nil
}

// append appends the head of the HTTP request to b. keep says that the connection stays open after
// the reply.
func (r *request) append(b []byte, keep bool) []byte {
	line := func(name, value string) {
		b = append(append(append(append(b, name...), ": "...), value...), "\r\n"...)
	}
	b = append(append(append(append(b, r.method...), ' '), r.uri...), " HTTP/1.1\r\n"...)

	// Turn HTTP_X_Y back into X-Y, unless the signature shows that the name had an underscore.
	signed := r.signedNames()
	for _, f := range r.header {
		name, isParameter := strings.CutPrefix(f.name, "HTTP_")
		if spelling := signed[name]; spelling != "" {
			name = spelling
		} else if isParameter {
			name = strings.ReplaceAll(name, "_", "-")
		}
		line(name, f.value)
	}
	if r.length >= 0 {
		line("Content-Length", strconv.FormatInt(r.length, 10))
	} else if r.chunked {
		line("Transfer-Encoding", "chunked")
	}
	if !keep {
		line("Connection", "close")
	}
	// The X-Forwarded headers come last, after any that the client has sent.
	if r.client == "" {
		r.client = "unknown"
	}
	line("X-Forwarded-For", r.client)
	if r.https {
		line("X-Forwarded-Proto", "https")
		line("X-Forwarded-Tls-Version", r.tlsVersion)
	} else {
		line("X-Forwarded-Proto", "http")
	}
	return append(b, "\r\n"...)
}

// signedNames returns the signed metadata headers that have a "_" in their name. The map leads from
// FastCGI's spelling to the original one.
func (r *request) signedNames() map[string]string {
	// The list of signed headers is in the Authorization header, or in the query of a presigned
	// URL.
	list := ""
	for _, f := range r.header {
		if f.name == "HTTP_AUTHORIZATION" {
			_, list, _ = strings.Cut(strings.ToLower(f.value), "signedheaders=")
			if end := strings.IndexAny(list, ", \t"); end >= 0 {
				list = list[:end]
			}
		}
	}
	if _, query, found := strings.Cut(r.uri, "X-Amz-SignedHeaders="); found && list == "" {
		query, _, _ = strings.Cut(query, "&")
		list, _ = url.QueryUnescape(query) // "" when it is malformed, which the server refuses
	}
	if !strings.Contains(list, "_") {
		return nil
	}
	names := map[string]string{}
	for name := range strings.SplitSeq(strings.ToLower(list), ";") {
		// The list of signed headers comes from the client, so let it change the spelling of
		// metadata headers only.
		if strings.Contains(name, "_") && strings.HasPrefix(name, "x-amz-meta-") {
			names[strings.ToUpper(strings.ReplaceAll(name, "-", "_"))] = name
		}
	}
	return names
}
