package conform

import "time"

// noSignature has the form of a signature of version 4, but signs nothing.
const noSignature = "0000000000000000000000000000000000000000000000000000000000000000"

// headerCases test dates, authorization headers and presigned URLs.
func headerCases() section {
	// v2 adds headers to a request, and signs it with Signature Version 2.
	v2 := func(st step, headers ...string) step {
		st = st.with(headers...)
		st.v2 = true
		return st
	}

	// A date that is unreadable or before 1970 gets AccessDenied. Any other wrong date gets
	// RequestTimeTooSkewed.
	var dates []step
	for _, st := range []step{put("/{b}/k", "bar"), put("/{c}", "")} {
		for date, code := range map[string]string{"Bad Date": "AccessDenied", "": "AccessDenied",
			"Tue, 07 Jul 2010 21:53:04 GMT": "RequestTimeTooSkewed",
			"Tue, 07 Jul 2099 21:53:04 GMT": "RequestTimeTooSkewed",
			"Tue, 07 Jul 1950 21:53:04 GMT": "AccessDenied", "Tue, 07 Jul 9999 21:53:04 GMT": "RequestTimeTooSkewed"} {
			dates = append(dates, v2(st, "x-amz-date: "+date).fails(403, code))
		}
	}

	// The variable "scope" is the start of an Authorization header of version 4, which lacks only
	// the signature. The access key in that header does not exist.
	now := time.Now().UTC()
	scope := "AWS4-HMAC-SHA256 Credential=AKIAIGR7ZNNBHC5BKSUB/" + now.Format("20060102") +
		"/us-east-1/s3/aws4_request, SignedHeaders=host;x-amz-content-sha256;x-amz-date, Signature="
	stamp := []string{"x-amz-date: " + now.Format("20060102T150405Z"), "x-amz-content-sha256: UNSIGNED-PAYLOAD"}
	// bare sends a request unsigned, so that it has only the given Authorization header, if any.
	bare := func(st step, headers ...string) step { return st.by(nobody).with(headers...) }
	return section{"header", []testCase{
		{"version 2 dates", append(dates, v2(put("/{b}/k", "bar")), v2(put("/{c}", "")))},
		{"version 2 bodies", []step{
			v2(put("/{b}/k", "bar"), "Content-MD5: "+barMD5),
			v2(put("/{b}/k", "bar"), "Content-MD5: AWS HAHAHA").fails(400, "InvalidDigest"),
			v2(put("/{b}/k", "bar"), "User-Agent: "),
			v2(put("/{b}/k", "bar"), "Content-Type: "),
		}},
		{"authorization", []step{
			bare(put("/{b}/k", "bar"), "Authorization: ").fails(403, denied),
			bare(put("/{c}", ""), "Authorization: ").fails(403, denied),
			bare(put("/{b}/k", "bar")).fails(403, denied),
			bare(put("/{c}", "")).fails(403, denied),
			bare(put("/{b}/k", "bar"), "Authorization: AWS HAHAHA").fails(400, "InvalidArgument"),
			bare(put("/{c}", ""), "Authorization: AWS HAHAHA").fails(400, "InvalidArgument"),
			bare(put("/{b}/k", "bar"), "Authorization: Basic abc").fails(400, "InvalidArgument"),
			bare(put("/{b}/k", "bar"), "Authorization: AWS4-HMAC-SHA256 HAHAHA").
				fails(400, "AuthorizationHeaderMalformed"),
			bare(put("/{b}/k", "bar"), "Authorization: AWS AKIAIGR7ZNNBHC5BKSUB:FWeDfwojDSdS2Ztmpfeubhd9isU=",
				"Date: "+now.Format("Mon, 02 Jan 2006 15:04:05 GMT")).fails(403, "InvalidAccessKeyId"),
			bare(put("/{b}/k", "bar"), append(stamp, "Authorization: "+scope+noSignature)...).
				fails(403, "InvalidAccessKeyId"),
			bare(put("/{b}/k", "bar"), append(stamp, "Authorization: "+scope+"00")...).
				fails(400, "AuthorizationHeaderMalformed"),
			// These requests have dates of their own, and take only the payload's hash from stamp.
			bare(put("/{b}/k", "bar"), "Authorization: "+scope+noSignature,
				"x-amz-date: "+now.Add(-time.Hour).Format("20060102T150405Z"), stamp[1]).
				fails(403, "RequestTimeTooSkewed").
				shows("<RequestTime>"+now.Add(-time.Hour).Format("20060102T150405Z")+"</RequestTime><ServerTime>",
					"<MaxAllowedSkewMilliseconds>900000<"),
			bare(put("/{b}/k", "bar"), "Authorization: "+scope+noSignature, "x-amz-date: 19500707T215304Z",
				stamp[1]).fails(403, denied),
			bare(put("/{b}/k", "bar"), "Authorization: "+scope+noSignature, "x-amz-date: Bad Date", stamp[1]).
				fails(403, denied),
		}},
		{"presigned", []step{
			// A presigned URL can be valid for at most a week, which is 604800 seconds.
			presigned("0").fails(403, denied),
			presigned("-7").fails(403, denied),
			presigned("609901").fails(403, denied),
			presigned("99999999999999999999").fails(403, denied),
			presigned("1m").fails(400, "AuthorizationQueryParametersError"),
			presigned("604800").fails(403, "InvalidAccessKeyId"),
		}},
	}}
}

// presigned returns a GET with a presigned URL whose X-Amz-Expires is seconds. The access key in
// the URL does not exist, so even a valid lifetime ends in an error.
func presigned(seconds string) step {
	now := time.Now().UTC()
	return get("/{b}/k?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIGR7ZNNBHC5BKSUB%2F" +
		now.Format("20060102") + "%2Fus-east-1%2Fs3%2Faws4_request&X-Amz-Date=" + now.Format("20060102T150405Z") +
		"&X-Amz-Expires=" + seconds + "&X-Amz-SignedHeaders=host&X-Amz-Signature=" + noSignature).by(nobody)
}
