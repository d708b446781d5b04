// Package testhttp has the HTTP client for packages whose tests start servers of package httptest.
//
// Such tests cannot use the default client. Each server that closes also closes the idle
// connections of http.DefaultTransport. If a reply has no body, its connection counts as idle
// before the reply is delivered. So the request of a parallel test would fail now and then.
package testhttp

import "net/http"

// Transport stands in for http.DefaultTransport.
var Transport = http.DefaultTransport.(*http.Transport).Clone()

// Client stands in for http.DefaultClient.
var Client = &http.Client{Transport: Transport}
