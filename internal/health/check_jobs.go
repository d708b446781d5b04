package health

import (
	"ostor/internal/base/worker"
	"ostor/internal/cluster"
)

// The names of the background jobs whose failure has a check of its own.
const (
	ReplicationJob     = "replication"
	EventsJob          = "events"
	AccessLogJob       = "access-log"
	AuditWebhookJob    = "audit-webhook"
	DownloadReportsJob = "download-reports"
	StartFilesJob      = "start-files"
)

var replicationFails = jobRow("replication-fails", "Copies to a bucket on another server fail.",
	"replication fails", func(env Environment) string {
		return "repair the destination. Replication then continues by itself, and this report ends 3 minutes after " +
			"the last failure. To find the objects that the destination has refused, see " +
			env.Command("ostor admin list-failed-copies --help")
	})

var eventsFail = jobRow("events-fail", "Events can't be delivered, and no alarm names the target yet.",
	"events cannot be delivered", func(Environment) string {
		return "repair the target. ostor keeps the events, and delivers them when the target works again"
	})

var accessLogFails = jobRow("access-log-fails", "The access log loses lines.",
	"the access log loses lines", func(Environment) string {
		return "repair the file that the setting access-log names, or its file system. By default it is in " +
			"/var/log/ostor. No restart is needed"
	})

var auditWebhookFails = jobRow("audit-webhook-fails", "The audit webhook does not take entries.",
	"the audit webhook fails", func(Environment) string {
		return "repair the server that the setting audit-webhook names. No restart is needed"
	})

var downloadsUnprotected = jobRow("downloads-unprotected", "A gateway can't report its downloads to a name server.",
	"long downloads are not protected from deletion", func(Environment) string {
		return "check the network between the gateway and that name server: all TCP ports must be open"
	})

var startFileUnusable = jobRow("start-file-unusable",
	"A file that the next start needs is damaged, and ostor can't put it back.",
	"a file that the next start needs is damaged", func(Environment) string {
		return "keep ostor running until you have followed the steps above. docs/reference/repair.md has the details"
	})

var jobFails = jobRow("job-fails", "Another background job fails. The cause is its name.", "",
	func(env Environment) string {
		return "remove the cause of this error. The job then tries again by itself. To see when, run " +
			env.OnStore("ostor jobs", "--failing")
	})

// checkOfJob returns the id of the check that reports a failing job of a host. It returns "" if the
// failure is not reported, because another problem explains it, or because the operator cannot mend
// it.
func (f *Facts) checkOfJob(h *Host, j *worker.Status) ID {
	// An operator could not mend a customer's mistake.
	if j.Cause == worker.CauseCustomer {
		return ""
	}
	// The function "unless" returns the id only if its first argument is false, that is, if no
	// problem that was found already explains the failure.
	switch j.Name {
	// These jobs can fail because a customer's policy refuses their writes.
	case "bucket-logs", "inventory":
		return ""
	case ReplicationJob:
		return checkOfDelivery(j, "replication-fails")
	case EventsJob:
		return unless(f.hasFound(eventTargetFails), checkOfDelivery(j, "events-fail"))
	case AccessLogJob:
		return "access-log-fails"
	case AuditWebhookJob:
		return "audit-webhook-fails"
	case DownloadReportsJob:
		return unless(f.hasFound(serversMove) || f.hasBrokenLink(h.ID), "downloads-unprotected")
	case StartFilesJob:
		return "start-file-unusable"
	case "kms":
		return unless(f.hasFound(kmsFails, kmsTokenEnds), "job-fails")
	case "backup", "backup-verify", "backup-prune":
		return unless(f.hasFound(backupChecks...), "job-fails")
	case "garbage", "orphans":
		// While a loss is recorded, servers may be forbidden to free space. That explains a failure
		// of these two jobs.
		if f.keepsGarbage() {
			return ""
		}
	}
	if j.Cause == worker.CauseUnavailable {
		// A single failed run may have met a handover. The next run shows whether the failure
		// lasts.
		return unless(j.FailuresInARow == 1 || f.hasBrokenLink(h.ID), "job-fails")
	}
	return "job-fails"
}

// checkOfDelivery returns the id of the check that reports a failing job which delivers changes
// from the name servers to a destination. Such a job runs even on a store without destinations. So
// the parameter ofDestination is returned only if the destination itself has failed.
func checkOfDelivery(j *worker.Status, ofDestination ID) ID {
	switch j.Cause {
	case worker.CauseDestination:
		return ofDestination
	case worker.CauseUnavailable:
		// A name server is unreachable, which the checks of the services report.
		return ""
	}
	return "job-fails"
}

// unless returns id, or "" if the failure is explained already.
func unless(explained bool, id ID) ID {
	if explained {
		return ""
	}
	return id
}

// failingJob is a job that fails on some hosts.
type failingJob struct {
	name      string
	lastError string // the last error on the first of the hosts
	hosts     []cluster.HostID
}

// jobRow returns the check for the failing jobs that checkOfJob assigns to id. The parameter
// "meaning" is the check's sentence for the manual, and "what" is the text of the problem. If
// "what" is empty, the text names the failing job instead.
func jobRow(id ID, meaning, what string, advice func(Environment) string) Row[failingJob] {
	return Row[failingJob]{
		Info: Info{ID: id, State: Degraded, Meaning: meaning, Fleeting: true, Symptom: true},
		Find: func(f *Facts) []failingJob { return f.failingJobs(id) },
		Report: func(f *Facts, j failingJob) Finding {
			finding := Finding{What: what, Advice: advice(f.Env), Hosts: j.hosts}
			if what == "" {
				finding.What = "the job " + j.name + " fails"
				finding.Cause = j.name
			}
			finding.What += " on " + f.SomeHosts(j.hosts) + ": " + j.lastError
			return finding
		},
	}
}

// failingJobs returns the failing jobs that the check id reports. The same job on several hosts is
// one entry.
func (f *Facts) failingJobs(id ID) (jobs []failingJob) {
	// Collect the names of the jobs with their hosts, and the first error that was found for each
	// name.
	firstErrors := map[string]string{}
	names := reported(f, func(h *Host, p *Process) (names []string) {
		for i := range p.FailingJobs {
			j := &p.FailingJobs[i]
			if f.checkOfJob(h, j) != id {
				continue
			}
			names = append(names, j.Name)
			if firstErrors[j.Name] == "" {
				firstErrors[j.Name] = j.LastError
			}
		}
		return names
	})
	for _, name := range names {
		jobs = append(jobs, failingJob{name: name.cause, lastError: firstErrors[name.cause], hosts: name.hosts})
	}
	return jobs
}
