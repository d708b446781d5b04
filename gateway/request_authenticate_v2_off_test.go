package gateway

import "testing"

// TestNoSigV2 turns signature version 2 off. The gateway must then refuse such a signature in a
// header, a URL and a form, before it looks up the access key.
func TestNoSigV2(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1)
	s.want(200, "", ask{method: "PUT", target: "/box"})
	// This form is signed with version 2. Its policy is "{}" in base64.
	form := "--b\r\nContent-Disposition: form-data; name=\"key\"\r\n\r\nk\r\n--b\r\nContent-Disposition: " +
		"form-data; name=\"AWSAccessKeyId\"\r\n\r\n" + alice +
		"\r\n--b\r\nContent-Disposition: form-data; name=\"policy\"\r\n\r\ne30=\r\n--b\r\nContent-Disposition: " +
		"form-data; name=\"signature\"\r\n\r\nAAAA\r\n" +
		"--b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"f\"\r\n\r\nbody\r\n--b--\r\n"
		// These requests have made-up signatures of version 2. "key: nobody" keeps s.do from adding
		// a signature of version 4.
	asks := []ask{
		{
			method: "GET", target: "/box/key", key: nobody,
			header: []string{"Authorization: AWS " + alice + ":c2lnbmF0dXJl", "Date: Tue, 27 Mar 2007 19:36:42 +0000"},
		},
		{
			method: "GET", target: "/box/key?AWSAccessKeyId=" + alice + "&Expires=9999999999&Signature=c2lnbmF0dXJl",
			key: nobody,
		},
		{
			method: "POST", target: "/box", key: nobody, body: form,
			header: []string{"Content-Type: multipart/form-data; boundary=b"},
		},
	}

	// While version 2 is on, the requests fail because their signatures are not valid, and not with
	// InvalidRequest.
	for _, a := range asks {
		got := s.do(a)
		isRefused := got.status == 403 || got.status == 400
		if !isRefused || got.code() == "InvalidRequest" {
			t.Errorf("switched on, %s %s: %d %s %s", a.method, a.target, got.status, got.code(), got.body)
		}
	}
	s.gateway.settings.sigV2 = func() bool { return false }
	for _, a := range asks {
		s.want(400, "InvalidRequest", a)
	}
	s.want(200, "", ask{method: "PUT", target: "/box/key", body: "version 4 goes on"})
	// A request without a signature gets its usual refusal.
	s.want(403, "AccessDenied", ask{method: "GET", target: "/box/key", key: nobody})
}
