package console

import (
	"net/http"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/internal/s3client"
)

// sharePart is the link in the dialog.
type sharePart struct {
	URL      string
	Until    time.Time
	Endpoint endpoint
	Climbs   bool // as a file name, the path would lead above the root. Proxies refuse that
	Session  bool // it is signed with the temporary key of the session, and ends with it
}

// maxShare is how long Amazon's signatures are valid at most.
const maxShare = 7 * 24 * time.Hour

// share makes a presigned URL of the S3 endpoint.
func (req *request) share() error {
	if err := req.readForm(); err != nil {
		return err
	}
	hours, err := strconv.Atoi(req.r.PostFormValue("hours"))
	lasts := time.Duration(hours) * time.Hour
	if err != nil || lasts <= 0 || lasts > maxShare {
		return invalid("The time is not valid", "A link can be valid for 1 hour to 7 days.")
	}
	bucket := req.bucket()
	key := req.r.PostFormValue("key")
	if key == "" {
		return errNoKey
	}
	if isDots(key) {
		return invalid("This object cannot have a link", "Browsers remove the name “"+key+"” from every address. "+
			"Download the object, and upload it with another name.")
	}
	object := req.object(key, req.r.PostFormValue("version"))
	if len(object.Key) > maxPrefix || len(object.Version) > maxPrefix {
		return errTooMuch
	}
	disposition := ""
	if req.r.PostFormValue("save") != "" {
		disposition = dispositionOf("attachment", path.Base(key))
	}
	p := &sharePart{Until: req.Clock().Add(lasts), Endpoint: req.endpoint(),
		Climbs: strings.HasPrefix(path.Clean(bucket+"/"+key)+"/", "../")}
	p.Session = req.token != ""
	if p.Session && req.ends.Before(p.Until) {
		p.Until = req.ends
	}
	signed, err := req.clientFor(p.Endpoint.URL).PresignGetObject(req.r.Context(), object, disposition, lasts)
	if err != nil {
		return err
	}
	p.URL = signed
	if slices.ContainsFunc(strings.Split(key, "/"), isDots) {
		p.URL = asOneSegment(signed, p.Endpoint.URL+"/"+bucket+"/")
	}
	return req.fragment("object", "link", p)
}

// readPublic finds the plain address of an object. Policies, ACLs and blocks all have a say in
// whether it is public, so the gateway gets a request without a key.
func (req *request) readPublic(p *objectPage) error {
	if isDots(p.Key) {
		return nil
	}
	key := s3client.Segment(p.Key)
	if !slices.ContainsFunc(strings.Split(p.Key, "/"), isDots) { // see asOneSegment
		key = strings.ReplaceAll(key, "%2F", "/")
	}
	address := withParams("/"+s3client.Segment(p.Bucket)+"/"+key, "versionId", p.Version)
	r, err := http.NewRequestWithContext(req.r.Context(), http.MethodHead, address, http.NoBody)
	if err != nil {
		return err
	}
	reply, err := transport{req.Gateway, req.r}.RoundTrip(r)
	if err != nil {
		return err
	}
	if reply.StatusCode == http.StatusOK {
		p.Endpoint = req.endpoint()
		p.Public = p.Endpoint.URL + address
	}
	return reply.Body.Close()
}

// isDots reports whether browsers remove a segment from a path. They do so also when its dots are
// escaped.
func isDots(segment string) bool { return segment == "." || segment == ".." }

// asOneSegment escapes the slashes of the key in a link, which follows the URL of its bucket. For
// the gateway and for the signature, that is the same key.
func asOneSegment(link, bucket string) string {
	key, query, _ := strings.Cut(strings.TrimPrefix(link, bucket), "?")
	return bucket + strings.ReplaceAll(key, "/", "%2F") + "?" + query
}
