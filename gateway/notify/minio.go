package notify

import (
	"slices"
	"strings"
)

// MinIO names a target with an ARN of the form arn:minio:sqs:REGION:NAME:TYPE. A rule with such an
// ARN sends its messages in MinIO's format, because its receivers expect that.

// minioTarget returns NAME and TYPE if the rule's ARN has MinIO's form,
// arn:minio:sqs:REGION:NAME:TYPE.
func (r *Rule) minioTarget() (name, kind string, ok bool) {
	if !strings.HasPrefix(r.ARN, "arn:minio:") {
		return "", "", false
	}
	parts := strings.Split(r.ARN, ":")
	// Part 4 of the ARN is NAME, and part 5 is TYPE.
	if len(parts) != 6 || parts[4] == "" {
		return "", "", false
	}
	return parts[4], parts[5], true
}

// IsOfMinIO reports whether the rule names its target as MinIO does.
func (r *Rule) IsOfMinIO() bool {
	_, _, ok := r.minioTarget()
	return ok
}

// unnamed is the NAME in MinIO's ARN for a target that has no name, because it is the only one of
// its type.
const unnamed = "_"

// outletIn returns the outlet that sends to the rule's target, or nil. outlets has one for each
// target, by its name. In MinIO, targets of different types can have the same name. So for an ARN
// of MinIO, the target's protocol must match the ARN's type, and a target called NAME-TYPE is
// preferred.
func (r *Rule) outletIn(outlets map[string]*outlet) *outlet {
	name, kind, ok := r.minioTarget()
	if !ok {
		return outlets[r.Target()]
	}
	scheme := kind
	if kind == "webhook" {
		scheme = "http"
	}
	for _, name := range []string{name + "-" + kind, name, r.Target()} {
		o := outlets[name]
		if o == nil {
			continue
		}
		// Any target may stand in for a type that ostor lacks, such as postgresql.
		if protocols[scheme] == nil || strings.HasPrefix(o.target.URL, scheme) {
			return o
		}
	}
	return nil
}

// minioEvents maps the event names that only MinIO has to the names that they have here. Events
// that never happen here map to "".
var minioEvents = map[string]string{
	"ObjectCreated:PutTagging": "ObjectTagging:Put", "ObjectCreated:DeleteTagging": "ObjectTagging:Delete",
	"ObjectCreated:PutRetention": "", "ObjectCreated:PutLegalHold": "", "ObjectRemoved:NoOP": "",
	"ObjectAccessed:*": "", "ObjectAccessed:Get": "", "ObjectAccessed:Head": "", "ObjectAccessed:Attributes": "",
	"ObjectAccessed:GetRetention": "", "ObjectAccessed:GetLegalHold": "",
	"ObjectTransition:*": "", "ObjectTransition:Failed": "", "ObjectTransition:Complete": "LifecycleTransition",
	"Scanner:ManyVersions": "", "Scanner:LargeVersions": "", "Scanner:BigPrefix": "",
}

// MayAskFor reports whether the rule may ask for an event. Besides the events of [IsEvent], a rule
// with an ARN of MinIO may ask for MinIO's events.
func (r *Rule) MayAskFor(text string) bool {
	if IsEvent(text) {
		return true
	}
	name, ok := strings.CutPrefix(text, "s3:")
	_, ofMinIO := minioEvents[name]
	return ok && ofMinIO && r.IsOfMinIO()
}

// withMinIONames returns the names of an event, followed by MinIO's name for it if that differs.
// The first of names must be Amazon's.
func withMinIONames(names []string) []string {
	for theirs, ours := range minioEvents {
		if ours == names[0] {
			return append(slices.Clone(names), theirs)
		}
	}
	return names
}

// minioDocument is a message in MinIO's form.
type minioDocument struct {
	EventName, Key string
	Records        []record
}

// inMinIOForm turns the record of an event into MinIO's message. key is the object's key without
// URL encoding.
func inMinIOForm(m record, key string) minioDocument {
	m.Name = "s3:" + m.Name
	m.EventSource = "minio:s3"
	return minioDocument{m.Name, m.S3.Bucket.Name + "/" + key, []record{m}}
}
