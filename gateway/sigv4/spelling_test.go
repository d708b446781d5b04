package sigv4

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"

	"ostor/gateway/s3"
)

// signatureOf returns the signature of a canonical request at exampleTime.
func signatureOf(canonical, region string) string {
	var sum [sha256.Size]byte
	key := signingKey(exampleSecret, "20130524", region, serviceS3)
	hmacSHA256(&sum, key[:],
		[]byte(Algorithm+"\n20130524T000000Z\n20130524/"+region+"/s3/aws4_request\n"+hashOf(canonical)))
	return hex.EncodeToString(sum[:])
}

// TestSpellingsInHeaders checks which differences between the sent and the signed request are
// tolerated. By default a case is "GET /k" to the host h, and signs what it sends. Its fields say
// how it differs from that.
func TestSpellingsInHeaders(t *testing.T) {
	t.Parallel()
	const (
		date    = "x-amz-date:20130524T000000Z\n"
		payload = "x-amz-content-sha256:UNSIGNED-PAYLOAD\n"
		rest    = payload + date
		http    = "Fri, 24 May 2013 00:00:00 GMT\n"
	)
	wrong := s3.ErrSignatureDoesNotMatch
	for _, tc := range []struct {
		name, region           string
		target, signedTarget   string // signedTarget has one line for the path and one for the query
		headers, signedHeaders string
		fields                 string // the Authorization header; $C, $H, $S are credential, headers, signature
		want                   error
	}{
		{name: "no spaces", fields: "Credential=$C,SignedHeaders=$H,Signature=$S"},
		{name: "no commas", fields: "Credential=$C SignedHeaders=$H\tSignature=$S"},
		{name: "many separators", fields: "  Credential=$C , SignedHeaders=$H  Signature=$S,"},
		{name: "order and case of fields", fields: "signature=$S, credential=$C, signedheaders=$H"},
		{name: "region with a space", region: "my home"},
		{name: "region with a space, no commas", region: "my home",
			fields: "Credential=$C SignedHeaders=$H Signature=$S"},
		{name: "payload hash not listed", signedHeaders: "host:h\n" + date},
		{name: "payload hash not listed and changed", signedHeaders: "host:h\n" + date,
			headers: "host:h\nx-amz-content-sha256:" + emptyHash + "\n" + date, want: wrong},
		{name: "unsorted", signedHeaders: rest + "host:h\n"},
		{name: "capitals", signedHeaders: "Host:h\nX-Amz-Date:20130524T000000Z\n"},
		{name: "twice in two cases", signedHeaders: "Host:h\nhost:h\n" + rest,
			want: s3.ErrAuthorizationHeaderMalformed},
		{name: "Date", headers: "date:" + http + "host:h\n" + payload},
		{name: "x-amz-date as in HTTP", headers: "host:h\n" + payload + "x-amz-date:" + http},
		{name: "default port only sent", headers: "host:h:443\n" + rest, signedHeaders: "host:h\n" + rest},
		{name: "default port only signed", signedHeaders: "host:h:80\n" + rest},
		{name: "default port of IPv6", headers: "host:[::1]\n" + rest, signedHeaders: "host:[::1]:443\n" + rest},
		{name: "other port only sent", headers: "host:h:8080\n" + rest, signedHeaders: "host:h\n" + rest, want: wrong},
		{name: "other port only signed", signedHeaders: "host:h:9000\n" + rest, want: wrong},
		{name: "two default ports", headers: "host:h:80\n" + rest, signedHeaders: "host:h:443\n" + rest, want: wrong},
		{name: "removed by a proxy", signedHeaders: "expect:100-continue\nhost:h\ntransfer-encoding:chunked\n" + rest},
		{name: "encoding replaced", headers: "accept-encoding:gzip, br\nhost:h\n" + rest,
			signedHeaders: "accept-encoding:identity\nhost:h\n" + rest},
		{name: "encoding removed", signedHeaders: "accept-encoding:identity\nhost:h\n" + rest},
		{name: "encoding of rclone", headers: "accept-encoding:gzip, br\nhost:h:443\n" + rest,
			signedHeaders: "accept-encoding:gzip\nhost:h\n" + rest},
		{name: "encoding and range replaced", headers: "accept-encoding:br\nhost:h\nrange:bytes=0-3\n" + rest,
			signedHeaders: "accept-encoding:identity\nhost:h\nrange:bytes=0-1\n" + rest, want: wrong},
		{name: "encoding of the content replaced", headers: "content-encoding:br\nhost:h\n" + rest,
			signedHeaders: "content-encoding:identity\nhost:h\n" + rest, want: wrong},
		{name: "capitals only sent",
			fields: "Credential=$C,SignedHeaders=X-Amz-Date;Host;X-Amz-Content-Sha256,Signature=$S"},
		{name: "capitals and another list", fields: "Credential=$C,SignedHeaders=Host;X-Amz-Date,Signature=$S",
			want: s3.ErrAuthorizationHeaderMalformed},
		{name: "empty Expect of curl", signedHeaders: "expect:\nhost:h\n" + rest},
		{name: "condition removed", signedHeaders: "host:h\nif-match:*\n" + rest, want: wrong},
		// Unless a request is presigned, a query parameter cannot stand in for a signed header.
		{name: "header in the query", target: "/k?x-amz-acl=private", signedTarget: "/k\nx-amz-acl=private",
			signedHeaders: "host:h\nx-amz-acl:private\n" + rest, want: wrong},
		{name: "header repeats the query", target: "/k?x-amz-acl=private", signedTarget: "/k\nx-amz-acl=private",
			headers: "host:h\nx-amz-acl:private\n" + rest, signedHeaders: "host:h\n" + rest, want: s3.ErrAccessDenied},
		{name: "raw path", target: "/a=b+c;d|e", signedTarget: "/a%3Db%2Bc%3Bd%7Ce\n"},
		{name: "raw path signed", target: "/a=b:c", signedTarget: "/a=b:c\n"},
		{name: "small escapes", target: "/%c3%a4%7e?p=%c3%a4", signedTarget: "/%C3%A4~\np=%C3%A4"},
		{name: "raw query", target: "/k?p=a+b;c/d=e&acl", signedTarget: "/k\nacl=&p=a%20b%3Bc%2Fd%3De"},
		{name: "set", target: "/k?tagKeys=a-&tagKeys=a:", signedTarget: "/k\ntagKeys=a%3A&tagKeys=a-"},
		{name: "set of Go", target: "/k?tagKeys=a:&tagKeys=a-", signedTarget: "/k\ntagKeys=a-&tagKeys=a%3A"},
		{name: "plus for a plus", target: "/k?p=a+b", signedTarget: "/k\np=a%2Bb", want: wrong},
		{name: "plus for a space", target: "/a+b", signedTarget: "/a%20b\n", want: wrong},
		{name: "semicolon for an ampersand", target: "/k?a=1;b=2", signedTarget: "/k\na=1&b=2", want: wrong},
	} {
		// Build the canonical request that the client has signed.
		headers := cmp.Or(tc.headers, "host:h\n"+rest)
		lines := cmp.Or(tc.signedHeaders, headers)
		var names []string
		for line := range strings.Lines(lines) {
			name, _, _ := strings.Cut(line, ":")
			names = append(names, name)
		}
		list := strings.Join(names, ";")
		canonical := "GET\n" + cmp.Or(tc.signedTarget, "/k\n") + "\n" + lines + "\n" + list + "\nUNSIGNED-PAYLOAD"

		// Build the request that arrives, with the signature of that canonical request.
		values := strings.NewReplacer(
			"$C", exampleKey+"/20130524/"+tc.region+"/s3/aws4_request",
			"$H", list,
			"$S", signatureOf(canonical, tc.region))
		fields := values.Replace(cmp.Or(tc.fields, "Credential=$C, SignedHeaders=$H, Signature=$S"))
		r := request(t, "GET "+cmp.Or(tc.target, "/k")+" HTTP/1.1\n"+headers+
			"Authorization: "+Algorithm+" "+fields+"\n", "")
		if _, err := New(Options{AnyRegion: true}).Verify(r, exampleTime, exampleLookup); !errors.Is(err, tc.want) {
			t.Errorf("%s: got %v, want %v", tc.name, err, tc.want)
		}
	}
}

// TestRegionsOfSTS checks that STS accepts signatures for Amazon's global endpoint, beside
// signatures for the configured region.
func TestRegionsOfSTS(t *testing.T) {
	t.Parallel()
	v := New(Options{Region: "eu-1"})
	for region, want := range map[string]error{
		"eu-1": nil, DefaultRegion: nil, "": nil, "eu-2": s3.ErrAuthorizationHeaderMalformed,
	} {
		r := request(t, "POST http://h/ HTTP/1.1\nHost: h\n", "")
		err := sdkSigner.SignHTTP(t.Context(), sdkCredentials, r, emptyHash, "sts", region, exampleTime)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := v.VerifySTS(r, nil, exampleTime, exampleLookup); !errors.Is(err, want) {
			t.Errorf("%q: got %v, want %v", region, err, want)
		}
	}
}

// TestEncodingOfOtherServices checks that requests to STS and IAM also stay valid when a proxy
// replaces Accept-Encoding.
func TestEncodingOfOtherServices(t *testing.T) {
	t.Parallel()
	for _, service := range []string{serviceSTS, serviceIAM} {
		r := request(t, "POST http://h/ HTTP/1.1\nHost: h\nAccept-Encoding: identity\n", "")
		err := sdkSigner.SignHTTP(t.Context(), sdkCredentials, r, emptyHash, service, DefaultRegion, exampleTime)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Accept-Encoding", "gzip, br")
		if _, err := New(Options{}).verify(r, exampleTime, exampleLookup, service, nil); err != nil {
			t.Errorf("%s: %v", service, err)
		}
	}
}

// TestEncodingBeforeChunks checks that the chain of chunk signatures starts from the client's
// signature, even if a proxy has removed Accept-Encoding.
func TestEncodingBeforeChunks(t *testing.T) {
	t.Parallel()
	const payload = "STREAMING-AWS4-HMAC-SHA256-PAYLOAD"
	r := request(t, "PUT http://h/b/k HTTP/1.1\nHost: h\nAccept-Encoding: identity\n"+
		"X-Amz-Content-Sha256: "+payload+"\n", "")
	err := sdkSigner.SignHTTP(t.Context(), sdkCredentials, r, payload, serviceS3, DefaultRegion, exampleTime)
	if err != nil {
		t.Fatal(err)
	}

	// The result for the untouched request, including its verifier of chunks, is the reference.
	want, err := New(Options{}).Verify(r, exampleTime, exampleLookup)
	if err != nil || want.Chunks == nil {
		t.Fatal(want, err)
	}
	r.Header.Del("Accept-Encoding")
	if got, err := New(Options{}).Verify(r, exampleTime, exampleLookup); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// TestSpellingsInURLs checks presigned URLs with a header that is in the query, in the list of
// signed headers, in the request, or in several of these.
func TestSpellingsInURLs(t *testing.T) {
	t.Parallel()
	const acl, hash = "&x-amz-acl=private", "&x-amz-content-sha256=" + emptyHash
	for _, tc := range []struct {
		name, params string
		signed, sent string // a header line besides Host, as it is signed and as it is sent
		host         string // how X-Amz-SignedHeaders spells the name "host"; empty for lower case
		last         string // the last line of the canonical request; empty for UNSIGNED-PAYLOAD
		payload      s3.PayloadMode
		want         error
	}{
		{name: "listed, and only in the query", params: acl, signed: "x-amz-acl:private\n"},
		{name: "listed, and sent differently", params: acl, signed: "x-amz-acl:private\n",
			sent: "x-amz-acl:public-read\n", want: s3.ErrSignatureDoesNotMatch},
		{name: "listed, and nowhere", signed: "x-amz-acl:private\n", want: s3.ErrSignatureDoesNotMatch},
		{name: "a parameter without effect", params: "&if-match=a", signed: "if-match:a\n",
			want: s3.ErrSignatureDoesNotMatch},
		{name: "capital only in the URL", host: "Host"},
		{name: "encoding replaced", signed: "accept-encoding:identity\n", sent: "accept-encoding:br\n"},
		{name: "repeated", params: acl, sent: "x-amz-acl:private\n"},
		{name: "repeated differently", params: acl, sent: "x-amz-acl:public-read\n", want: s3.ErrAccessDenied},
		{name: "repeated, and another", params: acl, sent: "x-amz-acl:private\nx-amz-acl:public-read\n",
			want: s3.ErrAccessDenied},
		{name: "UNSIGNED-PAYLOAD sent", sent: "x-amz-content-sha256:UNSIGNED-PAYLOAD\n"},
		{name: "hash sent", sent: "x-amz-content-sha256:" + emptyHash + "\n", last: emptyHash,
			payload: s3.PayloadHashed},
		{name: "hash in the query", params: hash, last: emptyHash, payload: s3.PayloadHashed},
		// "hash only in the query" is signed as UNSIGNED-PAYLOAD, which is tolerated. The last two
		// cases send a header that contradicts the last line of the canonical request.
		{name: "hash only in the query", params: hash},
		{name: "hash switched off", params: hash, last: emptyHash, sent: "x-amz-content-sha256:UNSIGNED-PAYLOAD\n",
			want: s3.ErrAccessDenied},
		{name: "hash claimed", params: hash, sent: "x-amz-content-sha256:" + emptyHash + "\n",
			want: s3.ErrSignatureDoesNotMatch},
	} {
		// Build and sign the canonical request by hand. Then send the header line tc.sent.
		list := "host"
		if name, _, ok := strings.Cut(tc.signed, ":"); ok {
			list += ";" + name
		}
		query := "X-Amz-Algorithm=" + Algorithm + "&X-Amz-Credential=" + exampleKey +
			"%2F20130524%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=20130524T000000Z&X-Amz-Expires=60" +
			"&X-Amz-SignedHeaders=" + strings.Replace(list, "host", cmp.Or(tc.host, "host"), 1) + tc.params
		canonical := "PUT\n/k\n" + strings.ReplaceAll(query, ";", "%3B") + "\nhost:h\n" + tc.signed + "\n" + list +
			"\n" + cmp.Or(tc.last, s3.UnsignedPayload)
		r := request(t, "PUT /k?"+query+"&X-Amz-Signature="+signatureOf(canonical, DefaultRegion)+
			" HTTP/1.1\nHost: h\n"+tc.sent, "")
		sig, err := New(Options{}).Verify(r, exampleTime, exampleLookup)
		if !errors.Is(err, tc.want) {
			t.Errorf("%s: got %+v, %v, want %v", tc.name, sig, err, tc.want)
		}
		if err == nil && sig.Payload != tc.payload {
			t.Errorf("%s: got the payload mode %v, want %v", tc.name, sig.Payload, tc.payload)
		}
	}
}
