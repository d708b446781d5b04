// Package fastcgi lets an HTTP server answer FastCGI requests on the same port.
//
// A [Listener] returns connections that translate. When the first byte of a connection begins a
// FastCGI record, the server reads HTTP/1.1 requests that mean the same, and what it replies
// becomes FastCGI records. All other connections stay as they are. So the limits, deadlines and
// signatures of the server hold for both protocols, and an administrator needs one port.
//
// The package is used in place of net/http/fcgi, which has no deadlines for reading, gives a body
// of unknown length the length 0, and knows no TLS version.
//
// # What FastCGI loses
//
// A web server sends the header x-amz-meta-a_b under the same name as x-amz-meta-a-b, which is
// HTTP_X_AMZ_META_A_B. The list of signed headers in a signature of version 4 shows which one it
// was. Without such a signature it becomes x-amz-meta-a-b.
//
// # Trust
//
// The translated request has the headers X-Forwarded-For, X-Forwarded-Proto and
// X-Forwarded-Tls-Version with what the web server says about its client. As with HTTP, the server
// must decide whether it trusts the web server (package proxies).
//
// The specification is https://fastcgi-archives.github.io/FastCGI_Specification.html. A connection
// has one request at a time, as that permits.
package fastcgi
