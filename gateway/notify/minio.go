package notify

import (
	"slices"
	"strings"
)

// MinIO names a target arn:minio:sqs:REGION:NAME:TYPE. Its receivers expect its form of a message.

// minioTarget returns the name and the type in an ARN of MinIO.
func (r *Rule) minioTarget() (name, kind string, ok bool) {
	if !strings.HasPrefix(r.ARN, "arn:minio:") {
		return "", "", false
	}
	parts := strings.Split(r.ARN, ":")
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

// unnamed stands for the name of MinIO's only target of a type.
const unnamed = "_"

// outletIn returns the outlet of the rule's target, or nil. In MinIO, targets of different types
// can have one name. So the type must fit, and NAME-TYPE tells such targets apart.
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
		// Any target may take the place of a type that ostor lacks, such as postgresql.
		if o := outlets[name]; o != nil && (protocols[scheme] == nil || strings.HasPrefix(o.target.URL, scheme)) {
			return o
		}
	}
	return nil
}

// minioEvents are MinIO's names of events. Some have another name here, and the others never
// happen.
var minioEvents = map[string]string{
	"ObjectCreated:PutTagging": "ObjectTagging:Put", "ObjectCreated:DeleteTagging": "ObjectTagging:Delete",
	"ObjectCreated:PutRetention": "", "ObjectCreated:PutLegalHold": "", "ObjectRemoved:NoOP": "",
	"ObjectAccessed:*": "", "ObjectAccessed:Get": "", "ObjectAccessed:Head": "", "ObjectAccessed:Attributes": "",
	"ObjectAccessed:GetRetention": "", "ObjectAccessed:GetLegalHold": "",
	"ObjectTransition:*": "", "ObjectTransition:Failed": "", "ObjectTransition:Complete": "LifecycleTransition",
	"Scanner:ManyVersions": "", "Scanner:LargeVersions": "", "Scanner:BigPrefix": "",
}

// MayAskFor is IsEvent for the events of a rule.
func (r *Rule) MayAskFor(text string) bool {
	name, ok := strings.CutPrefix(text, "s3:")
	_, ofMinIO := minioEvents[name]
	return IsEvent(text) || ok && ofMinIO && r.IsOfMinIO()
}

// withMinIONames adds the names that MinIO has for an event.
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

func inMinIOForm(m record, key string) minioDocument {
	m.Name = "s3:" + m.Name
	m.EventSource = "minio:s3"
	return minioDocument{m.Name, m.S3.Bucket.Name + "/" + key, []record{m}}
}
