package console

import (
	"cmp"
	"slices"
	"time"

	"ostor/gateway/admin"
)

// jobsPage shows the background jobs of all processes.
type jobsPage struct {
	Shown   []jobRow // the jobs that the page lists, with the failing ones first
	Hidden  int64    // jobs that are not shown
	Failing int64
	Silent  []string // the hosts whose jobs are missing, each with the reason
}

type jobRow struct {
	admin.Job
	NextIn int64 // seconds until the job's next round; 0 = none is scheduled
}

// jobTitles describe the jobs for people. The keys are the names that scripts and metrics use.
var jobTitles = map[string]string{
	"address-watch":        "Watch the host's address",
	"alarms":               "Report the gateway's problems",
	"audit-webhook":        "Send the audit log to its webhook",
	"backup":               "Back up the store",
	"backup-prune":         "Remove old backups",
	"backup-verify":        "Verify a sample of the backups",
	"bucket-deletions":     "Finish deleting buckets",
	"bucket-directories":   "Make buckets of new directories",
	"bucket-logs":          "Write access logs of buckets",
	"configuration-relay":  "Pass on the cluster's configuration",
	"events":               "Send event notifications",
	"abandoned-uploads":    "Abort abandoned uploads",
	"receipts":             "Forget old receipts of changes",
	"fence-check":          "Check that lost hosts can be fenced",
	"garbage":              "Delete unused object contents",
	"growth":               "Add object servers when needed",
	"guards":               "Clean up after interrupted writes",
	"inventory":            "Write inventory reports",
	"janitor":              "Return free space to the file system",
	"kms":                  "Check the KMS keys",
	"lifecycle":            "Apply lifecycle rules",
	"link-index":           "Index which names use which contents",
	"lease-watch":          "Watch the lease",
	"mount-watch":          "Watch the mount",
	"orphans":              "Find contents without a name",
	"partner-records-hold": "Prepare for the loss of the partner's host",
	"partner-records-sync": "Keep a copy of the partner's records",
	"partner-records-term": "Confirm the copy of the partner's records",
	"publish-address":      "Publish the service's address",
	"records-hold":         "Prepare for the loss of the host with the copy",
	"records-sync":         "Copy bucket and account records",
	"records-term":         "Confirm the copy of the records",
	"repair":               "Repair damaged objects",
	"replication":          "Replicate objects",
	"report-settings":      "Report the host's settings",
	"scrub":                "Verify stored objects",
	"sign-on":              "Withdraw access after single sign-on",
	"slot-balance":         "Balance the name servers",
	"slot-move":            "Move names to another name server",
	"slot-sweep":           "Remove names that have moved",
	"start-files":          "Check the files that the next start needs",
	"thread-tuning":        "Adjust threads to the load",
	"memory-trim":          "Return unused memory",
	"traffic":              "Record traffic statistics",
	"usage-count":          "Count the usage of buckets",
	"usage-history":        "Record usage for the charts",
}

// jobTitle returns the description of a job. It falls back to the name, because another host may
// run a newer ostor with jobs that this one does not know.
func jobTitle(name string) string { return cmp.Or(jobTitles[name], name) }

// shownJobs is how many jobs the page shows, unless the user wants all.
const shownJobs = 200

// showJobs shows the background jobs of all processes, the failing ones first.
func (req *request) showJobs() error {
	var list admin.JobList
	if err := req.manage("GET", "/jobs", nil, &list); err != nil {
		return err
	}
	var failing, others []jobRow
	for _, j := range list.Jobs {
		row := jobRow{Job: j}
		if !j.Next.IsZero() {
			// A round that is due shows as 1 second, because 0 means that none is scheduled.
			row.NextIn = max(int64(time.Until(j.Next)/time.Second), 1)
		}
		if j.State == "failing" {
			failing = append(failing, row)
		} else {
			others = append(others, row)
		}
	}
	p := &jobsPage{Shown: slices.Concat(failing, others), Failing: int64(len(failing)), Silent: list.Silent}
	if len(p.Shown) > shownJobs && req.r.URL.Query().Get("all") == "" {
		p.Hidden = int64(len(p.Shown) - shownJobs)
		p.Shown = p.Shown[:shownJobs]
	}
	return req.show("jobs", "jobs", "Jobs", p)
}
