package migrate

import (
	"bytes"
	"context"
	"slices"
	"strings"

	"ostor/internal/s3client"
)

// manual lists the elements of configurations that are not copied, and need the user's decision.
// They refer to other buckets or stores, or only MinIO has them.
var manual = []struct{ name, element, reason string }{
	{"replication", "Rule", "its targets need keys: see ostor admin set-replication-target"},
	{"logging", "LoggingEnabled", "set it again when the target bucket exists"},
	{"inventory", "InventoryConfiguration", "set it again when the target bucket exists"},
	{"lifecycle", "ExpiredObjectAllVersions", "only MinIO has ExpiredObjectAllVersions" + expireOldVersions},
	{"lifecycle", "DelMarkerExpiration", "only MinIO has DelMarkerExpiration" + expireOldVersions},
	{"versioning", "ExcludedPrefixes", "only MinIO excludes prefixes: ostor keeps versions of all objects"},
	{"versioning", "ExcludeFolders", "only MinIO excludes folders: ostor keeps versions of all objects"},
}

const expireOldVersions = ", so it is left out: add a rule with NoncurrentVersionExpiration, or old versions stay"

// needs lists texts to search for in bucket configurations. A configuration with such a text works
// only if the target has something more, such as a user or a KMS.
var needs = []struct{ name, text, reason string }{
	{"notification", "<Event>", "create its targets first, with the same ARNs: docs/events.md"},
	{"policy", `"arn:aws:iam:`, "it names users: they must exist at the target with the same names"},
	{"encryption", "aws:kms", "the target needs a key management service with the same key ids"},
}

// examine reports the configurations of a bucket that need the user's decision, or that the
// source's access key may not read. In a dry run it also reports what the real run would change or
// leave out.
func (m *Migration) examine(ctx context.Context, bucket string, dry bool) error {
	docs := map[string][]byte{}
	var forbidden []string
	for _, name := range slices.Concat([]string{"versioning", "object-lock", blockName, "policy"}, configurations,
		[]string{"replication", "logging", "inventory"}) {
		var err error
		docs[name], err = m.From.get(ctx, bucket, name)
		switch {
		case s3client.IsForbidden(err):
			forbidden = append(forbidden, name)
		// An error without an S3 code is no refusal by the source, and ends the examination.
		case err != nil && codeOf(err) == "":
			return err
		case err != nil && dry: // in a real run, Migration.configure reports the refusal
			m.find(Finding{Bucket: bucket, What: name, Reason: err.Error()})
		}
	}
	if len(forbidden) > 0 {
		m.find(Finding{Bucket: bucket, What: "configurations", Reason: "the key of the source may not read " +
			strings.Join(forbidden, ", ") + ": ask the owner of the bucket, and set them in ostor"})
	}
	// The list "manual" has the elements of configurations that are not copied, and need the user's
	// decision.
	for _, c := range manual {
		if hasElement(docs[c.name], c.element) {
			m.find(Finding{Bucket: bucket, What: c.name, Reason: c.reason})
		}
	}
	if !dry {
		return nil
	}
	return m.rehearse(ctx, bucket, docs)
}

// findExisting reports each of the buckets that the target has already.
func (m *Migration) findExisting(ctx context.Context, buckets []string) error {
	if m.To == nil {
		return nil
	}
	targets, err := m.To.buckets(ctx)
	if err != nil {
		return err
	}
	for _, b := range buckets {
		if slices.Contains(targets, b) {
			m.find(Finding{Bucket: b, What: "bucket", Reason: "it exists at the target, and gets what it lacks"})
		}
	}
	return nil
}

// rehearse reports what the configurations of a bucket need at the target, and which of them
// configure would change or leave out. docs has the configurations by name.
func (m *Migration) rehearse(ctx context.Context, bucket string, docs map[string][]byte) (err error) {
	// The list "needs" has texts that show that a configuration needs something more at the target,
	// such as a user or a KMS.
	for _, n := range needs {
		if bytes.Contains(docs[n.name], []byte(n.text)) {
			m.find(Finding{Bucket: bucket, What: n.name, Reason: n.reason})
		}
	}
	checked := []string{"policy", "object-lock", "notification"}

	// Convert the configurations in the list "checked" as the real run would, and ask m.Check
	// whether ostor accepts them.
	if m.From.drive == nil && bytes.Contains(docs["lifecycle"], []byte("Transition>")) {
		// m.Check knows no storage classes, but a running target may have them. So the lifecycle is
		// not checked.
		m.find(Finding{Bucket: bucket, What: "lifecycle",
			Reason: "the target must have the storage classes of its transitions"})
	} else {
		checked = append(checked, "lifecycle")
	}
	for _, name := range checked {
		doc := docs[name]
		if doc != nil && name == "policy" {
			doc, err = m.translatePolicy(ctx, bucket, doc)
			if err != nil {
				return err
			}
		}
		doc = m.fit(bucket, name, adapt(name, doc))
		if doc == nil || m.Check == nil {
			continue
		}
		if err := m.Check(bucket, name, doc); err != nil {
			m.refused(bucket, name, err)
		}
	}
	return nil
}
