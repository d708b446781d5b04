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

// visit is a request of a visitor with a session.
type visit struct {
	*Console
	w   http.ResponseWriter
	r   *http.Request
	who s3.Credential

	token string    // of the temporary key of a single sign-on; "" = the visitor entered keys
	ends  time.Time // when the session expires

	account *admin.User // the root user of the account in the operator's address; nil = none

	shownUser string                          // the id of the user or role whom the page shows; "" = see subject
	rights    map[string][]adminpolicy.Action // of an administrator with limits: see mayFor
}

func (v *visit) keys() s3client.Keys {
	return s3client.Keys{AccessKey: v.who.AccessKey, SecretKey: v.who.Secret, SessionToken: v.token}
}

// s3 returns a client with the rights of the visitor. The URLs that it presigns are valid under
// each name and port of the console, and nowhere else.
func (v *visit) s3() *s3api.Client { return v.clientFor("http://" + internalHost) }

func (v *visit) clientFor(endpoint string) *s3api.Client {
	return &s3api.Client{Endpoint: endpoint, Region: v.Region, Keys: v.keys(),
		Send: transport{v.Gateway, v.r}.RoundTrip}
}

// manage sends a request of the management API with the keys of the visitor, and decodes its reply
// into out. in and out may be nil.
func (v *visit) manage(method, path string, in, out any) error {
	if len(path) > maxManagedPath {
		return errTooMuch
	}
	reply, _, err := admin.Call[json.RawMessage](v.r.Context(), v.send, method, path, "", in)
	if err != nil || out == nil || len(reply) == 0 {
		return err
	}
	return json.Unmarshal(reply, out)
}

// send is an admin.Sender.
func (v *visit) send(r *http.Request) (*http.Response, error) {
	client := s3client.Client{Endpoint: url.URL{Scheme: "http", Host: internalHost}, Region: v.Region, Clock: v.Clock,
		Send: transport{v.Gateway, v.r}.RoundTrip, Keys: s3client.Static(v.keys())}
	return client.Forward(r)
}

// bucket returns the bucket in the path of the request.
func (v *visit) bucket() string { return v.r.PathValue("bucket") }

// object names an object in the visited bucket. The version "" is the current one.
func (v *visit) object(key, version string) s3api.Object {
	return s3api.Object{Bucket: v.bucket(), Key: key, Version: version}
}

// upload names a multipart upload in the visited bucket.
func (v *visit) upload(key, id string) s3api.Upload {
	return s3api.Upload{Bucket: v.bucket(), Key: key, ID: id}
}

// bucketURL returns the page of a bucket, with the parameters "name", "value" and so on. Empty
// values are left out.
func bucketURL(bucket, page string, params ...string) string {
	u := "./buckets/" + url.PathEscape(bucket)
	if page != "" {
		u += "/" + page
	}
	return withParams(u, params...)
}

func (v *visit) replyJSON(value any) error {
	v.w.Header().Set("Content-Type", "application/json")
	return json.NewEncoder(v.w).Encode(value)
}
