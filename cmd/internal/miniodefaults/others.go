package miniodefaults

import "ostor/migrate"

// Subject begins the lines of a report that are about MinIO's defaults.
const Subject = "MinIO's default"

// others are the defaults of MinIO that ostor does not have. docs/reference/minio.md has a row for
// each topic, and also lists the defaults that ostor has.
var others = []struct{ topic, text string }{
	{"scanner alerts", "ostor sends no event for a key with too many versions, or a folder with too many folders"},
	{"deleting a missing key", "with versioning, ostor adds a delete marker as Amazon does, and MinIO adds none"},
	{"failed replication", "ostor retries a refused copy only after ostor admin retry-failed-copies"},
	{"temporary keys", "AssumeRole gives at most 12 hours, and not 365 days"},
	{"expired service accounts", "ostor refuses their keys, but lists them until you delete them"},
	{"CORS with credentials", "for pages that send cookies, a bucket needs CORS rules that name their origins"},
	{"HSTS", "ostor does not send Strict-Transport-Security, so add it in a proxy if you need it"},
	{"compressed replies", "ostor does not compress listings with gzip"},
	{"metrics", "ostor has other metrics, and serves them only with the setting metrics"},
}

// Others returns a finding for each default of MinIO that ostor does not have.
func Others() []migrate.Finding {
	var all []migrate.Finding
	for _, o := range others {
		all = append(all, migrate.Finding{Bucket: Subject, What: o.topic, Reason: o.text})
	}
	return all
}
