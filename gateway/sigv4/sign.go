package sigv4

import (
	"encoding/hex"
	"net/http"
	"slices"
	"strings"
	"time"

	"ostor/gateway/s3"
)

// Sign adds an Authorization header to a request for an S3 server. The signature covers the URL,
// Content-MD5 and all x-amz-* headers, but not the body. The path is not cleaned, so elements such
// as "." and ".." are signed as they are.
func Sign(r *http.Request, accessKey, secret, region string, now time.Time) error {
	c := getScratch()
	defer c.release()

	// Make the request send exactly the path, host and headers that are signed below.
	const keepSlash = true
	r.URL.RawPath = string(appendEncoded(nil, r.URL.Path, keepSlash))
	r.Host = r.URL.Host
	r.Header.Set("X-Amz-Content-Sha256", s3.UnsignedPayload)
	r.Header.Set("X-Amz-Date", now.UTC().Format(timeFormat))
	if err := c.parseQuery(r.URL); err != nil {
		return err
	}

	// Collect the scope and the names of the signed headers.
	a := authorization{accessKey: accessKey, region: region, service: serviceS3, time: r.Header.Get("X-Amz-Date"),
		signed: []string{"host"}}
	a.date = a.time[:len("20060102")]
	for name := range r.Header {
		hasMD5 := name == "Content-Md5" && r.Header.Get(name) != ""
		if hasMD5 || mustBeSigned(name) {
			a.signed = append(a.signed, strings.ToLower(name))
		}
	}
	slices.Sort(a.signed)

	// These two calls leave the string to sign in c.b.
	c.canonical(r, &a, spelling{host: r.Host, payload: s3.UnsignedPayload})
	c.stringToSign(&a)
	key := signingKey(secret, a.date, region, serviceS3)
	hmacSHA256(&a.signature, key[:], c.b)
	r.Header.Set("Authorization", Algorithm+" Credential="+accessKey+"/"+string(a.appendScope(nil))+
		", SignedHeaders="+strings.Join(a.signed, ";")+", Signature="+hex.EncodeToString(a.signature[:]))
	return nil
}
