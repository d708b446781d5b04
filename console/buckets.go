package console

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/access"
	"ostor/gateway/admin"
	"ostor/gateway/s3"
	"ostor/internal/iam/adminpolicy"
	"ostor/internal/s3client"
	"ostor/internal/s3client/s3api"
)

// bucketsPage lists buckets. It is the first page of a customer.
type bucketsPage struct {
	Buckets []ownBucket
	Find    string // the search text, which the shown names contain
	First   bool   // this page has the first rows of the list
	Next    string // the URL that loads the next rows of the list
	Denied  bool   // the user may not list buckets

	// Quota and Total are in bytes. Quota is 0 if there is no limit, or if the limit is not known.
	Quota, Total int64
	Part         int64 // percent of the quota that is used

	// The operator sees the buckets of other accounts after their own.
	Others    []admin.Bucket
	Everybody bool // the user may see the buckets of other accounts
	// MoreOthers is true if the page continues the list of other accounts' buckets, which an
	// earlier page has begun.
	MoreOthers bool
	Names      fullNames // the names of the accounts that own the buckets in the field Others
}

const (
	bucketsURL = "./buckets"
	bucketRows = 200
)

// listBuckets shows the user's buckets. For an operator, the buckets of other accounts follow. If
// the browser already shows the page and asks for more rows, it sends only these rows.
func (req *request) listBuckets() error {
	q := req.r.URL.Query()
	// The parameter "after" continues the user's own buckets, and "others" those of other accounts.
	p := &bucketsPage{Find: strings.TrimSpace(cmp.Or(q.Get("find"), q.Get("prefix"))),
		First: !q.Has("after") && !q.Has("others"), MoreOthers: q.Has("others")}
	if !p.MoreOthers {
		if err := req.readBuckets(p, q.Get("after"), q.Get("last")); err != nil {
			return err
		}
	}
	p.Everybody = req.may(adminpolicy.ListBuckets)
	if p.Everybody && p.Next == "" {
		if err := req.readOthers(p, q.Get("others")); err != nil {
			return err
		}
	}
	if req.isPart() {
		return req.fragment("buckets", "rows", p)
	}
	return req.show("buckets", "buckets", "Buckets", p)
}

// readBuckets fills in the next rows of the user's own buckets. token is the continuation token of
// S3, and last is the name in the last row that the page already has.
func (req *request) readBuckets(p *bucketsPage, token, last string) (err error) {
	// Read until enough buckets match the search, or maxRead buckets have been read.
	for read := 0; read < maxRead; read += bucketRows {
		const anyPrefix = ""
		own, err := req.ownBuckets(anyPrefix, token)
		p.Denied = s3client.HasCode(err, "AccessDenied")
		if err != nil && !p.Denied {
			return err
		}
		// The total covers only the buckets in the reply, so show the quota only if these are all.
		// p.Part is the percentage of the quota that is used.
		showsAll := token == "" && own.Next == "" && p.Find == ""
		if showsAll && own.Quota > 0 {
			p.Quota = own.Quota
			p.Total = own.Total
			p.Part = min(100, own.Total*100/own.Quota)
		}
		p.Buckets = append(p.Buckets,
			slices.DeleteFunc(own.Buckets, func(b ownBucket) bool { return !hasPart(b.Name, p.Find) })...)
		token = own.Next
		if token == "" || len(p.Buckets) >= bucketRows {
			break
		}
	}

	// Add the folders in which the user may work, also in buckets that S3 does not list for them.
	isLastPage := token == ""
	p.Buckets, err = req.addFolders(p.Buckets, p.Find, last, isLastPage)
	if err != nil {
		return err
	}
	// Label the first buckets as public or private.
	req.labelBuckets(p.Buckets)
	if n := len(p.Buckets); n > 0 {
		last = p.Buckets[n-1].Name
	}
	if token != "" {
		p.Next = withParams(bucketsURL, "find", p.Find, "after", token, "last", last)
	}
	return nil
}

// hasPart reports whether a name contains a search text, without regard to case.
func hasPart(name, part string) bool { return strings.Contains(folded(name), folded(part)) }

// ownBuckets is the reply of GetUsage.
type ownBuckets struct {
	Quota   int64       `xml:"Summary>QuotaMaxBytes"` // 0 = no limit
	Total   int64       `xml:"Summary>TotalBytes"`    // bytes in the buckets of this reply
	Buckets []ownBucket `xml:"CapacityUsed>User>Buckets>Entry"`
	Next    string      `xml:"ContinuationToken"` // "" = no more buckets follow
}

type ownBucket struct {
	Name    string    `xml:"Bucket"`
	Created time.Time `xml:"CreationDate"` // zero = not known
	// Bytes is nil if the bucket's size is not known. Its other counts are then unknown too.
	Bytes                *int64
	Versions             int64 `xml:"Objects"` // the number of versions, current and old
	OldVersions          int64
	Uploads, UploadBytes int64 // the number and the size of unfinished uploads

	Access  *accessLabel    `xml:"-"` // nil = the browser fetches the label later
	Folders []access.Folder `xml:"-"` // the folders in which the user has more rights than in the bucket
}

// Objects returns the number of current versions, as the operator's pages count objects.
func (b ownBucket) Objects() int64 { return b.Versions - b.OldVersions }

// ownBuckets returns a page of the user's buckets, with their sizes. If GetUsage fails, it falls
// back to ListBuckets, which works without the name servers' counts and gives no sizes.
func (req *request) ownBuckets(prefix, token string) (own ownBuckets, err error) {
	query := s3api.Params("usage", "1", "max-buckets", strconv.Itoa(bucketRows), "prefix", prefix,
		"continuation-token", token)
	const noBucket = "" // the request is about the whole account
	err = req.s3().Get(req.r.Context(), "GetUsage", noBucket, query, &own)
	// Fall back only if the gateway has answered with an error of S3. A success has no error code,
	// and neither has a call without a reply.
	if s3client.Code(err) == "" {
		return own, err
	}
	out, err := req.s3().ListBuckets(req.r.Context(), prefix, token, bucketRows)
	if err != nil {
		return own, err
	}
	for i := range out.Buckets {
		b := &out.Buckets[i]
		own.Buckets = append(own.Buckets, ownBucket{Name: b.Name, Created: b.Created})
	}
	own.Next = out.Next
	return own, nil
}

// isPart reports whether the console's script, static/hx.js, asks for only a part of a page. When
// it follows a link or goes back in the history, it asks for a whole page.
func (req *request) isPart() bool {
	return req.r.Header.Get("HX-Request") != "" && req.r.Header.Get("HX-Boosted") == "" &&
		req.r.Header.Get("HX-History-Restore-Request") == ""
}

// createBucket creates a bucket, with object lock or versioning if the form asks for it.
func (req *request) createBucket() error {
	if err := req.readForm(); err != nil {
		return err
	}
	name := strings.TrimSpace(req.r.PostFormValue("name"))
	if name == "" {
		return invalid("The bucket needs a name", "Use 3 to 63 lower-case letters, digits, dots and hyphens.")
	}
	lock := req.r.PostFormValue("lock") != ""
	// Check for the bucket first, because CreateBucket would succeed without a change if the user
	// has it already.
	if err := req.s3().HeadBucket(req.r.Context(), name); err == nil {
		return &problem{http.StatusConflict, "There is already a bucket " + name, "Choose another name."}
	}
	if err := req.s3().CreateBucket(req.r.Context(), name, lock); err != nil {
		return err
	}
	if req.r.PostFormValue("versions") != "" && !lock { // object lock enables versioning by itself
		err := req.s3().Versioning(name).Put(req.r.Context(), s3.VersioningConfiguration{Status: s3api.Enabled})
		if err != nil {
			return &problem{http.StatusBadGateway, "The bucket was created, but versioning is not enabled",
				problemOf(err).Detail + " Try again in the bucket's settings."}
		}
	}
	return req.done(bucketURL(name, ""), "Bucket "+name+" created.")
}
