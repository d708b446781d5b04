package console

import (
	"encoding/json"
	"net/http"
	"net/url"
	"time"

	"ostor/gateway/admin"
	"ostor/gateway/s3"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
)

// request is an HTTP request of a user who has a session.
type request struct {
	*Console
	w   http.ResponseWriter
	r   *http.Request
	who s3.Credential

	token string    // the session token after a single sign-on; "" = the user entered keys
	ends  time.Time // when the session expires

	// account is the root user of the account that the path names, on the operator's pages below
	// /admin/accounts/ID. It is nil on other pages.
	account *admin.User

	// shownUser is the id of the user or role that the page shows. If it is "", mayHere takes the
	// id from the request's URL.
	shownUser string

	// rights caches the actions that a limited administrator may do, by the path that mayFor has
	// asked for.
	rights map[string][]adminpolicy.Action
}

func (req *request) keys() s3client.Keys {
	return s3client.Keys{AccessKey: req.who.AccessKey, SecretKey: req.who.Secret, SessionToken: req.token}
}

// s3 returns a client with the rights of the user. The URLs that it presigns are valid under
// each name and port of the console, and nowhere else.
func (req *request) s3() *s3api.Client { return req.clientFor("http://" + internalHost) }

// clientFor returns an S3 client with the user's keys, which signs for the given endpoint. Its
// requests still go to the gateway in this process.
func (req *request) clientFor(endpoint string) *s3api.Client {
	return &s3api.Client{Endpoint: endpoint, Region: req.Region, Keys: req.keys(),
		Send: transport{req.Gateway, req.r}.RoundTrip}
}

// manage sends a request of the management API with the keys of the user, and decodes its reply
// into out. in and out may be nil.
func (req *request) manage(method, path string, in, out any) error {
	if len(path) > maxManagedPath {
		return errTooMuch
	}
	// The empty argument is the ETag, so the request has no condition.
	reply, _, err := admin.Call[json.RawMessage](req.r.Context(), req.send, method, path, "", in)
	if err != nil || out == nil || len(reply) == 0 {
		return err
	}
	return json.Unmarshal(reply, out)
}

// send signs a request with the user's keys, and passes it to the gateway. It is an admin.Sender.
func (req *request) send(r *http.Request) (*http.Response, error) {
	client := s3client.Client{Endpoint: url.URL{Scheme: "http", Host: internalHost}, Region: req.Region,
		Clock: req.Clock,
		Send:  transport{req.Gateway, req.r}.RoundTrip, Keys: s3client.Static(req.keys())}
	return client.Forward(r)
}

// bucket returns the bucket in the path of the request.
func (req *request) bucket() string { return req.r.PathValue("bucket") }

// object names an object in the request's bucket. The version "" is the current one.
func (req *request) object(key, version string) s3api.Object {
	return s3api.Object{Bucket: req.bucket(), Key: key, Version: version}
}

// upload names a multipart upload in the request's bucket.
func (req *request) upload(key, id string) s3api.Upload {
	return s3api.Upload{Bucket: req.bucket(), Key: key, ID: id}
}

// bucketURL returns the URL of a page of a bucket. params has the names and values of the query in
// turn. Parameters with empty values are left out.
func bucketURL(bucket, page string, params ...string) string {
	u := "./buckets/" + url.PathEscape(bucket)
	if page != "" {
		u += "/" + page
	}
	return withParams(u, params...)
}

func (req *request) replyJSON(value any) error {
	req.w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(req.w).Encode(value)
}
