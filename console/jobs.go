package console

import (
	"slices"
	"time"

	"ostor/gateway/admin"
)

// jobsPage shows the background jobs of all processes.
type jobsPage struct {
	Shown   []jobRow // failing jobs first
	Hidden  int64    // jobs that are not shown
	Failing int64
	Silent  []string
}

type jobRow struct {
	admin.Job
	NextIn int64 // seconds until the next round; 0 = it has no time
}

// shownJobs is how many jobs the page shows, unless the visitor wants all.
const shownJobs = 200

func (v *visit) showJobs() error {
	var list admin.JobList
	if err := v.manage("GET", "/jobs", nil, &list); err != nil {
		return err
	}
	var failing, others []jobRow
	for _, j := range list.Jobs {
		row := jobRow{Job: j}
		if !j.Next.IsZero() {
			row.NextIn = max(int64(time.Until(j.Next)/time.Second), 1)
		}
		if j.State == "failing" {
			failing = append(failing, row)
		} else {
			others = append(others, row)
		}
	}
	p := &jobsPage{Shown: slices.Concat(failing, others), Failing: int64(len(failing)), Silent: list.Silent}
	if len(p.Shown) > shownJobs && v.r.URL.Query().Get("all") == "" {
		p.Shown, p.Hidden = p.Shown[:shownJobs], int64(len(p.Shown)-shownJobs)
	}
	return v.show("jobs", "jobs", "Jobs", p)
}
