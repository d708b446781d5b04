package migrate

import (
	"bytes"
	"cmp"
	"context"
	"encoding/xml"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/s3"
	"ostor/internal/fault"
	"ostor/internal/plain"
)

// Finding is something that the copy does not have, or has differently.
type Finding struct {
	Bucket  string `json:"bucket"`
	Key     string `json:"key,omitempty"`
	Version string `json:"version,omitempty"`
	What    string `json:"what"`
	Reason  string `json:"reason"`
}

// String returns one line that is safe to print.
func (f Finding) String() string {
	at := f.Bucket
	if at == "" {
		return plain.Line(f.What + ": " + f.Reason)
	}
	if f.Key != "" {
		at += "/" + f.Key
	}
	if f.Version != "" && f.Version != nullID {
		at += " version " + f.Version
	}
	return plain.Line(at + ": " + f.What + ": " + f.Reason)
}

// buckets returns the buckets of a store.
func (s *Store) buckets(ctx context.Context) ([]string, error) {
	var all []string
	for q, tried := (url.Values{}), map[string]bool{"": true}; ; {
		var doc struct {
			XMLName           xml.Name
			Names             []string `xml:"Buckets>Bucket>Name"`
			ContinuationToken string
			IsTruncated       bool // with NextMarker, of stores that had pages before Amazon S3
			NextMarker        string
		}
		if _, _, err := s.send(ctx, request{method: http.MethodGet, query: q}, nil, &doc); err != nil {
			return nil, err
		}
		if !strings.HasPrefix(doc.XMLName.Local, "ListAllMyBuckets") {
			return nil, fault.Wrap(fault.Invalid, errOtherReply, "%s answers with %q: is it an S3 endpoint?", s,
				doc.XMLName.Local)
		}
		all = append(all, doc.Names...)
		if !doc.IsTruncated && doc.ContinuationToken == "" {
			return all, nil
		}
		next := cmp.Or(doc.ContinuationToken, doc.NextMarker)
		if tried[next] {
			return nil, fault.New(fault.Corrupt, "it says that there are more than %d buckets, but gives no marker "+
				"that leads further", len(all))
		}
		if tried[next], q = true, (url.Values{"continuation-token": {next}}); doc.ContinuationToken == "" {
			q = url.Values{"marker": {next}}
		}
	}
}

// configurations of buckets are copied after the objects. Otherwise a lifecycle rule could delete
// objects while others are being copied.
var configurations = []string{"tagging", "cors", "encryption", "ownershipControls", "publicAccessBlock", "policy",
	"website", "notification", "requestPayment", "lifecycle"}

// manual are parts of configurations that need a decision. They name other places, or only MinIO
// has them.
var manual = []struct{ name, element, reason string }{
	{"replication", "Rule", "its targets need keys: see ostor-s3-admin set-replication-target"},
	{"logging", "LoggingEnabled", "set it again when the target bucket exists"},
	{"inventory", "InventoryConfiguration", "set it again when the target bucket exists"},
	{"lifecycle", "ExpiredObjectAllVersions", "only MinIO has ExpiredObjectAllVersions" + expireOldVersions},
	{"lifecycle", "DelMarkerExpiration", "only MinIO has DelMarkerExpiration" + expireOldVersions},
	{"versioning", "ExcludedPrefixes", "only MinIO excludes prefixes: ostor keeps versions of all objects"},
	{"versioning", "ExcludeFolders", "only MinIO excludes folders: ostor keeps versions of all objects"},
}

const expireOldVersions = ", so it is left out: add a rule with NoncurrentVersionExpiration, or old versions stay"

// get returns a configuration of a bucket, nil if it has none.
func (s *Store) get(ctx context.Context, bucket, name string) ([]byte, error) {
	_, text, err := s.send(ctx, request{method: http.MethodGet, bucket: bucket, query: url.Values{name: {""}}}, nil,
		nil)
	var e *refusal
	if errors.As(err, &e) && (e.status == http.StatusNotFound && e.code != "NoSuchBucket" ||
		e.status == http.StatusNotImplemented || e.status == http.StatusMethodNotAllowed || e.status == 400) {
		return nil, nil // it has none, or the store does not know this configuration
	}
	if bytes.Contains(text, []byte("<ListBucketResult")) { // it ignores the parameter
		return nil, err
	}
	return text, err
}

func (s *Store) put(ctx context.Context, bucket, name string, doc []byte) error {
	h := http.Header{}
	if name == "policy" {
		h.Set("Content-Type", "application/json")
	}
	_, _, err := s.send(ctx, request{method: http.MethodPut, bucket: bucket, query: url.Values{name: {""}}, header: h},
		doc, nil)
	return err
}

// isEmpty reports whether a configuration says nothing.
func isEmpty(name string, doc []byte) bool {
	switch name {
	case "policy":
		return len(doc) == 0
	case "requestPayment":
		return !bytes.Contains(doc, []byte(">Requester<"))
	}
	var root struct {
		Any []struct{} `xml:",any"`
	}
	return len(doc) == 0 || xml.Unmarshal(doc, &root) == nil && len(root.Any) == 0
}

// hasElement reports whether a document has an element. A search for the text would be wrong,
// because MinIO explains configurations that it does not have in comments.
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

// versioningOf returns Enabled, Suspended or "".
func (s *Store) versioningOf(ctx context.Context, bucket string) (string, error) {
	var doc struct{ Status string }
	_, _, err := s.send(ctx, request{method: http.MethodGet, bucket: bucket, query: url.Values{"versioning": {""}}},
		nil, &doc)
	return doc.Status, err
}

// prepare creates a bucket at the target, with what its objects need: versioning and object lock.
func (m *Migration) prepare(ctx context.Context, bucket string) error {
	m.preparing.Lock()
	defer m.preparing.Unlock()
	lock, err := m.From.get(ctx, bucket, "object-lock")
	if err != nil {
		return err
	}
	h := http.Header{}
	if lock != nil {
		h.Set("X-Amz-Bucket-Object-Lock-Enabled", "true")
	}
	_, _, err = m.To.send(ctx, request{method: http.MethodPut, bucket: bucket, header: h}, nil, nil)
	if err != nil && codeOf(err) != "BucketAlreadyOwnedByYou" {
		return err
	}
	want, err := m.From.versioningOf(ctx, bucket)
	if err != nil {
		return err
	}
	if want != "" {
		m.versioned.Store(bucket, true)
	}
	now, err := m.To.versioningOf(ctx, bucket)
	if err == nil && want != "" && now == "" { // later, the administrator of the target decides
		err = m.To.put(ctx, bucket, "versioning",
			[]byte("<VersioningConfiguration><Status>"+want+"</Status></VersioningConfiguration>"))
	}
	if err == nil && lock != nil {
		var present []byte
		present, err = m.To.get(ctx, bucket, "object-lock")
		if err == nil && !bytes.Contains(present, []byte("<Rule>")) {
			err = m.To.put(ctx, bucket, "object-lock", lock)
			if hasStatus(err, http.StatusBadRequest, http.StatusNotImplemented) { // the copies have their own locks
				m.find(Finding{Bucket: bucket, What: "object-lock",
					Reason: "the default for new objects is left out: " + err.Error()})
				err = nil
			}
		}
	}
	if err == nil && m.ACLs {
		err = m.prepareACL(ctx, bucket)
	}
	if err == nil && !m.checked {
		err = m.To.checkImports(ctx, bucket)
		m.checked = err == nil
	}
	if err == nil {
		m.prepared.Store(bucket, true)
	}
	return err
}

// checkImports returns an error unless the store accepts imports: other stores ignore their
// headers, and would give all versions new ids and times.
func (s *Store) checkImports(ctx context.Context, bucket string) error {
	o := object{bucket: bucket, key: "ostor-migrate-" + strconv.FormatInt(time.Now().UnixNano(), 36),
		version: version{ID: nullID, Modified: time.Unix(0, 0)}}
	o.order = o.Modified
	h, _, err := s.send(ctx, request{method: http.MethodDelete, bucket: bucket, key: o.key, query: o.query(),
		header: o.identity()}, nil, nil)
	switch {
	case codeOf(err) == s3.ErrAccessDenied.Code:
		return fault.New(fault.Denied, "%s refuses imports: use the keys of a system user, who owns the bucket. "+
			"ostor-s3-admin create-user -S makes one", s)
	case err == nil && h.Get(s3.ImportHeader) == "":
		return fault.New(fault.NotSupported, "%s cannot keep version ids and times: it is not ostor, or an earlier "+
			"version", s)
	}
	return err
}

// configure copies the configurations that a bucket at the target does not have. It reports those
// that one of the stores refuses.
func (m *Migration) configure(ctx context.Context, bucket string) error {
	for _, name := range configurations {
		doc, err := m.From.get(ctx, bucket, name)
		if doc = adapt(name, doc); err == nil && !isEmpty(name, doc) {
			var present []byte
			if present, err = m.To.get(ctx, bucket, name); err == nil && isEmpty(name, present) {
				err = m.To.put(ctx, bucket, name, doc)
			}
		}
		if codeOf(err) != "" {
			m.find(Finding{Bucket: bucket, What: name,
				Reason: "the whole configuration is left out: " + err.Error()})
		} else if err != nil {
			return err
		}
	}
	return nil
}

// examine reports configurations of a bucket that need a decision. With all it also reports those
// that the target will probably refuse.
func (m *Migration) examine(ctx context.Context, bucket string, all bool) error {
	docs := map[string][]byte{} // several rules look at the same configuration
	get := func(name string) ([]byte, error) {
		if doc, ok := docs[name]; ok {
			return doc, nil
		}
		doc, err := m.From.get(ctx, bucket, name)
		if err == nil {
			docs[name] = doc
		}
		return doc, err
	}
	for _, c := range manual {
		doc, err := get(c.name)
		if err != nil && codeOf(err) == "" {
			return err
		}
		if hasElement(doc, c.element) {
			m.find(Finding{Bucket: bucket, What: c.name, Reason: c.reason})
		}
	}
	if !all {
		return nil
	}
	if m.To != nil {
		targets, err := m.To.buckets(ctx)
		if err != nil {
			return err
		}
		if slices.Contains(targets, bucket) {
			m.find(Finding{Bucket: bucket, What: "bucket", Reason: "it exists at the target, and gets what it lacks"})
		}
	}
	for name, rules := range map[string][]struct{ text, reason string }{
		"notification": {{"<Event>", "create its targets first, with the same ARNs: docs/administration.md"}},
		"policy":       {{`"arn:aws:iam:`, "it names users: they must exist at the target with the same names"}},
		"lifecycle":    {{"Transition>", "the target must have the storage classes of its transitions"}},
		"encryption":   {{"aws:kms", "the target needs a key management service with the same key ids"}},
	} {
		doc, err := get(name)
		if codeOf(err) != "" {
			m.find(Finding{Bucket: bucket, What: name, Reason: err.Error()})
		} else if err != nil {
			return err
		}
		for _, r := range rules {
			if strings.Contains(string(doc), r.text) {
				m.find(Finding{Bucket: bucket, What: name, Reason: r.reason})
			}
		}
	}
	return nil
}
