package migrate

import (
	"bytes"
	"context"
	"encoding/xml"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/s3client"
	"ostor/internal/text/escape"
)

// Finding is something that the copy does not have, or has differently.
type Finding struct {
	Bucket  string `json:"bucket"`
	Key     string `json:"key,omitempty"`
	Version string `json:"version,omitempty"`
	What    string `json:"what"`
	Reason  string `json:"reason"`
}

// NotCopied is the What of a Finding about objects that the target lacks.
const NotCopied = "not copied"

// LeftBehind is the What of a Finding about a file, a setting or an entry of metadata that stays on
// the drive and is not copied. For a file outside of all buckets, Finding.Bucket has its path.
const LeftBehind = "left behind"

// String returns one line that is safe to print.
func (f Finding) String() string {
	at := f.Bucket
	if at == "" {
		return escape.Line(f.What + ": " + f.Reason)
	}
	if f.Key != "" {
		at += "/" + f.Key
	}
	if f.Version != "" && f.Version != nullID {
		at += " version " + f.Version
	}
	return escape.Line(at + ": " + f.What + ": " + f.Reason)
}

// configurations names the bucket configurations that are copied after the objects. If they came
// first, a lifecycle rule could delete objects during the copy. The policy and the public access
// block are not in this list, because configureAccess copies them.
var configurations = slices.Concat(beforePolicy, afterPolicy)

var (
	// beforePolicy has the configurations that a policy's conditions read. Without them, a Deny
	// that depends on the bucket's tags would not apply.
	beforePolicy = []string{"tagging", "abac"}

	afterPolicy = []string{"cors", "encryption", "ownershipControls", "website", "notification", "requestPayment",
		"lifecycle"}
)

// get returns the configuration of a bucket with the given subresource name, such as "policy". It
// returns nil if the bucket has none.
func (s *Store) get(ctx context.Context, bucket, name string) ([]byte, error) {
	if s.drive != nil {
		b, err := s.driveSettings(bucket)
		if err != nil || isEmpty(name, b.Documents[name]) {
			return nil, err
		}
		return b.Documents[name], nil
	}
	_, text, err := s.send(ctx, request{method: http.MethodGet, bucket: bucket, query: url.Values{name: {""}}}, nil,
		nil)
	// A store that does not know the parameter may ignore it, and list the bucket.
	ignoresParameter := err == nil && s3client.RootOf(text) == "ListBucketResult"
	if saysNone(err) || ignoresParameter {
		return nil, nil
	}
	if err != nil || isEmpty(name, text) {
		return nil, err
	}
	return text, nil
}

// saysNone reports whether a refusal means that a configuration is not set, or that the store does
// not have such configurations.
func saysNone(err error) bool {
	switch codeOf(err) {
	case "NoSuchBucket", "ExpiredToken", "InvalidToken", "TokenRefreshRequired", "AuthorizationHeaderMalformed":
		return false // these codes say nothing about the configuration
	}
	return s3client.CauseOf(err) == s3client.Other && s3client.HasStatus(err, http.StatusNotFound,
		http.StatusBadRequest, http.StatusMethodNotAllowed, http.StatusNotImplemented)
}

// put sets a configuration of a bucket.
func (s *Store) put(ctx context.Context, bucket, name string, doc []byte) error {
	h := http.Header{}
	if name == "policy" {
		h.Set("Content-Type", "application/json")
	}
	// A store into which a drive is imported has no event targets yet. The import runs only once,
	// so the notification configuration must be accepted without them.
	if name == "notification" && s.local {
		h.Set("X-Amz-Skip-Destination-Validation", "true")
	}
	q := request{method: http.MethodPut, bucket: bucket, query: url.Values{name: {""}}, header: h}
	_, _, err := s.send(ctx, q, doc, nil)
	// The source may have tags that S3's rules forbid, which ostor accepts with the headers of an
	// import. These are sent only in a second try, because older targets cannot import a bucket's
	// tags.
	if codeOf(err) == s3.ErrInvalidTag.Code && name == "tagging" {
		q.header = importOf(time.Now())
		if _, _, again := s.send(ctx, q, doc, nil); again == nil {
			return nil
		}
	}
	return err
}

// importOf returns the headers that mark a request about a bucket as an import with the time t. An
// import may keep what S3's rules would refuse or replace, such as a name or a creation time.
func importOf(t time.Time) http.Header {
	return (&object{ID: nullID, Modified: t, order: t}).identity()
}

// isEmpty reports whether a bucket configuration is empty or only states the default.
func isEmpty(name string, doc []byte) bool {
	var root element
	if xml.Unmarshal(doc, &root) != nil { // the document is no XML, for example a policy
		return len(bytes.TrimSpace(doc)) == 0
	}
	switch {
	case name == "requestPayment":
		return !root.hasChildText("Requester")
	case name == "ownershipControls": // SeaweedFS has a rule without a value
		return !root.hasText()
	case name == "abac":
		return !root.hasChildText("Enabled")
	case name == "object-lock":
		return !root.hasChildText("Enabled") && root.child("Rule") == nil
	case root.XMLName.Local == "BlockPublicAccessBlockConfiguration":
		// Ceph 16 returns a public access block for every bucket, also if no flag is set.
		return !root.hasChildText("true")
	}
	return len(root.Children) == 0
}

// hasElement reports whether an XML document has an element with the given name. A text search
// would be wrong, because MinIO's XML comments mention elements that the document does not have.
func hasElement(doc []byte, name string) bool {
	for d := xml.NewDecoder(bytes.NewReader(doc)); ; {
		token, err := d.Token()
		if err != nil {
			return false
		}
		if e, ok := token.(xml.StartElement); ok && e.Name.Local == name {
			return true
		}
	}
}

// versioningOf returns the versioning status of a bucket: "Enabled", "Suspended", or "" if it never
// had versioning.
func (s *Store) versioningOf(ctx context.Context, bucket string) (string, error) {
	text, err := s.get(ctx, bucket, "versioning")
	if text == nil {
		return "", err
	}
	var doc struct{ Status string }
	if err := xml.Unmarshal(text, &doc); err != nil {
		return "", fault.Wrap(fault.Invalid, err, "read the versioning of %s at %s", escape.Line(bucket), s)
	}
	if doc.Status != "Enabled" && doc.Status != "Suspended" { // some stores write Off or Disabled
		return "", nil
	}
	return doc.Status, nil
}

// versioningFor returns the versioning status that the copy of a bucket needs. If the access key
// may not read the status at the source, versioningFor lists the bucket: the copy needs versioning
// if any version has an id other than "null".
func (m *Migration) versioningFor(ctx context.Context, bucket string) (string, error) {
	status, err := m.From.versioningOf(ctx, bucket)
	if !s3client.IsForbidden(err) {
		return status, err
	}
	listing, stop := context.WithCancel(ctx)
	defer stop()
	err = m.each(listing, bucket, "", func(k *listedKey) {
		if slices.ContainsFunc(k.versions, func(v version) bool { return v.ID != nullID }) {
			status = "Enabled"
			stop()
		}
	})
	// A version was found. Ignore err, which may only say that the call of stop has cancelled the
	// listing.
	if status != "" {
		return status, nil
	}
	return "", err
}

// prepare creates a bucket at the target, with what its objects need: versioning and object lock.
func (m *Migration) prepare(ctx context.Context, bucket string) error {
	m.preparing.Lock()
	defer m.preparing.Unlock()

	// Find out what the bucket needs.
	lock, err := m.From.get(ctx, bucket, "object-lock")
	// Go on if the lock configuration may not be read. The method examine reports that.
	if err != nil && !s3client.IsForbidden(err) {
		return err
	}
	// The variable "want" is the versioning status that the copy needs, or "" for none.
	want, err := m.versioningFor(ctx, bucket)
	if err != nil {
		return err
	}
	if want != "" {
		m.versioned.Store(bucket, true)
	}

	// Create the bucket. With the headers of an import, it keeps the creation time that a drive has
	// recorded. That is done only if the target is "local", that is, the ostor of this process.
	h := http.Header{}
	if m.From.drive != nil && m.To.local {
		b, err := m.From.driveSettings(bucket)
		if err != nil {
			return err
		}
		if b.Created.Unix() >= 0 && b.Created.Before(time.Now()) {
			h = importOf(b.Created)
		}
	}
	// A name that S3's rules forbid for new buckets needs the headers of an import too.
	if len(h) == 0 && s3.CheckBucketName(bucket) != nil {
		h = importOf(time.Now())
	}
	if lock != nil {
		h.Set("X-Amz-Bucket-Object-Lock-Enabled", "true")
	}
	_, _, err = m.To.send(ctx, request{method: http.MethodPut, bucket: bucket, header: h}, nil, nil)
	switch code := codeOf(err); {
	case code == "BucketAlreadyExists":
		return fault.Wrap(fault.Exists, err, "another user of %s owns it: use the keys of that user, or "+
			"ostor admin change-bucket-owner", m.To)
	case err != nil && code != "BucketAlreadyOwnedByYou":
		return err
	}

	// Set versioning only if the bucket has none. Once it is set, the target's administrator
	// decides about it.
	current, err := m.To.versioningOf(ctx, bucket)
	if err == nil && want != "" && current == "" {
		err = m.To.put(ctx, bucket, "versioning",
			[]byte("<VersioningConfiguration><Status>"+want+"</Status></VersioningConfiguration>"))
	}

	// Copy the default retention, unless the bucket at the target has one.
	if err == nil && lock != nil {
		var present []byte
		present, err = m.To.get(ctx, bucket, "object-lock")
		if err == nil && !bytes.Contains(present, []byte("<Rule>")) {
			err = m.To.put(ctx, bucket, "object-lock", lock)
			if s3client.HasStatus(err, http.StatusBadRequest, http.StatusNotImplemented) {
				// The migration can go on without the bucket's default retention, because each
				// version is copied with its own lock.
				m.findOnce(Finding{Bucket: bucket, What: "object-lock",
					Reason: "the default for new objects is left out: " + err.Error()})
				err = nil
			}
		}
	}
	if err == nil && m.ACLs {
		err = m.prepareACL(ctx, bucket)
	}
	// With the first bucket, make sure that the target can keep version ids and times.
	if err == nil && !m.checked {
		err = m.To.checkImports(ctx, bucket)
		m.checked = err == nil
	}
	if err == nil {
		m.prepared.Store(bucket, true)
	}
	return err
}

// checkImports returns an error unless the store accepts imports. Other stores ignore the headers
// of an import, and would give all versions new ids and times.
func (s *Store) checkImports(ctx context.Context, bucket string) error {
	// Probe with the deletion of a key that does not exist. Only ostor confirms it as an import.
	o := object{bucket: bucket, key: "ostor-migrate-" + strconv.FormatInt(time.Now().UnixNano(), 36),
		version: version{ID: nullID, Modified: time.Unix(0, 0)}}
	o.order = o.Modified
	h, _, err := s.send(ctx, request{method: http.MethodDelete, bucket: bucket, key: o.key, query: o.query(),
		header: o.identity()}, nil, nil)
	switch {
	case codeOf(err) == s3.ErrAccessDenied.Code:
		return fault.New(fault.Denied, "%s refuses imports: use the keys of a system user, who owns the bucket. "+
			"ostor account create --system makes one", s)
	case err == nil && h.Get(s3.ImportHeader) == "":
		return fault.New(fault.NotSupported, "%s cannot keep version ids and times: it is not ostor, or an earlier "+
			"version", s)
	}
	return err
}

// configure copies the configurations that a bucket at the target does not have. It reports
// configurations that one of the stores refuses.
func (m *Migration) configure(ctx context.Context, bucket string) error {
	if err := m.copyConfigurations(ctx, bucket, beforePolicy); err != nil {
		return err
	}
	if err := m.configureAccess(ctx, bucket); err != nil {
		return err
	}
	return m.copyConfigurations(ctx, bucket, afterPolicy)
}

// copyConfigurations copies those of the named configurations that the bucket at the target lacks.
func (m *Migration) copyConfigurations(ctx context.Context, bucket string, names []string) error {
	for _, name := range names {
		doc, err := m.From.get(ctx, bucket, name)
		if s3client.IsForbidden(err) {
			continue // Migration.examine reports that the configuration is unreadable
		}
		if err == nil {
			err = m.To.putIfAbsent(ctx, bucket, name, m.fit(bucket, name, adapt(name, doc)))
		}
		if err := m.leftOut(bucket, name, err); err != nil {
			return err
		}
	}
	return nil
}

// fit adapts a bucket configuration to a newly created ostor, which has no event targets and
// usually no KMS. It reports what will work differently there.
func (m *Migration) fit(bucket, name string, doc []byte) []byte {
	switch {
	case name == "lifecycle" && doc != nil && m.From.drive != nil:
		return m.fitRules(bucket, doc)
	// The target is "local" if it is the ostor of this process.
	case name == "notification" && doc != nil && m.To != nil && m.To.local:
		m.find(Finding{Bucket: bucket, What: name, Reason: "its events are dropped until their targets exist: " +
			"for arn:minio:sqs::NAME:webhook, run ostor admin add-target -n NAME"})
	case name == "encryption" && m.NoKMS && bytes.Contains(doc, []byte("aws:kms")):
		m.find(Finding{Bucket: bucket, What: name, Reason: "there is no KMS, so new objects get SSE-S3"})
		return []byte("<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>" +
			"AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>")
	}
	return doc
}

// putIfAbsent sets a configuration, unless doc is nil or the bucket has this configuration already.
func (s *Store) putIfAbsent(ctx context.Context, bucket, name string, doc []byte) error {
	if doc == nil {
		return nil
	}
	if present, err := s.get(ctx, bucket, name); err != nil || present != nil {
		return err
	}
	return s.put(ctx, bucket, name, doc)
}

// leftOut turns a store's refusal of a configuration into a finding. It returns any other error.
func (m *Migration) leftOut(bucket, name string, err error) error {
	if codeOf(err) == "" {
		return err
	}
	m.refused(bucket, name, err)
	return nil
}

// refused reports the finding that a bucket's configuration is left out because of err.
func (m *Migration) refused(bucket, name string, err error) {
	m.find(Finding{Bucket: bucket, What: name, Reason: "the whole configuration is left out: " + err.Error()})
}
