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

// sharePart is the share link that the dialog shows.
type sharePart struct {
	URL      string
	Until    time.Time
	Endpoint endpoint

	// Climbs is set if the key has so many ".." that its path would lead above the root. Proxies
	// refuse such a link.
	Climbs bool

	// Session is set if the link is signed with the temporary key of a single sign-on. The link
	// then expires with the session.
	Session bool
}

// maxShare is the longest time for which S3 accepts a presigned URL.
const maxShare = 7 * 24 * time.Hour

// share makes a share link for an object: a presigned URL of the S3 endpoint that is valid for the
// chosen number of hours.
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
	// maxPrefix is the greatest length of a key. It also serves as the limit for a version id.
	if len(object.Key) > maxPrefix || len(object.Version) > maxPrefix {
		return errTooMuch
	}

	// The link can make the browser save the object instead of showing it.
	disposition := ""
	if req.r.PostFormValue("save") != "" {
		disposition = dispositionOf("attachment", path.Base(key))
	}
	// A key with enough ".." segments climbs above the root of the URL's path, and proxies refuse
	// such a link.
	p := &sharePart{Until: req.Clock().Add(lasts), Endpoint: req.endpoint(),
		Climbs: strings.HasPrefix(path.Clean(bucket+"/"+key)+"/", "../")}
	// A link that is signed with the temporary key of a single sign-on ends with that key.
	p.Session = req.token != ""
	if p.Session && req.ends.Before(p.Until) {
		p.Until = req.ends
	}
	signed, err := req.clientFor(p.Endpoint.URL).PresignGetObject(req.r.Context(), object, disposition, lasts)
	if err != nil {
		return err
	}
	p.URL = signed
	// Browsers remove the segments "." and ".." from a path. To keep them, escape the key's
	// slashes.
	if slices.ContainsFunc(strings.Split(key, "/"), isDots) {
		p.URL = asOneSegment(signed, p.Endpoint.URL+"/"+bucket+"/")
	}
	return req.fragment("object", "link", p)
}

// readPublic fills in the public URL of an object, if anybody can read the object. Policies, ACLs
// and public access blocks all have a say in that, so it finds out by sending the gateway an
// unsigned request.
func (req *request) readPublic(p *objectPage) error {
	// No browser could open a link to the key "." or "..".
	if isDots(p.Key) {
		return nil
	}
	key := s3client.Segment(p.Key)
	// If the key has a segment "." or "..", keep its slashes escaped, so that browsers do not
	// remove the segment.
	if !slices.ContainsFunc(strings.Split(p.Key, "/"), isDots) {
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

// isDots reports whether a segment of a path is "." or "..". Browsers remove such a segment, even
// when its dots are escaped.
func isDots(segment string) bool { return segment == "." || segment == ".." }

// asOneSegment escapes the slashes of the key in a presigned link, so that browsers keep its
// segments "." and "..". bucket is the part of the link before the key. The gateway reads the same
// key, and the signature stays valid.
func asOneSegment(link, bucket string) string {
	key, query, _ := strings.Cut(strings.TrimPrefix(link, bucket), "?")
	return bucket + strings.ReplaceAll(key, "/", "%2F") + "?" + query
}
