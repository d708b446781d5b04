package admin

import (
	"context"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/internal/base/hold"
	"ostor/internal/fault"
)

// JobList has the background jobs of all processes of a cluster.
type JobList struct {
	Jobs   []Job    `json:"jobs" doc:"Sorted by host, service and name."`
	Silent []string `json:"silent" doc:"Hosts whose jobs are missing, each with the reason."`
}

// Job is a background job of a process. Its counts begin with the start of the process.
type Job struct {
	Name        string `json:"name"`
	State       string `json:"state" enum:"idle,waiting,running,failing,stopped"`
	Host        string `json:"host" doc:"Id of the host."`
	HostName    string `json:"hostName,omitempty"`
	Service     string `json:"service,omitempty" doc:"Id of the service. Missing for a job of a whole process."`
	ServiceType string `json:"serviceType,omitempty" enum:"name-server,object-server,gateway"`

	Done     int64  `json:"done" doc:"What the job has done since its process started, or of total."`
	Total    int64  `json:"total,omitempty" doc:"Missing if the work has no known end."`
	Unit     string `json:"unit,omitempty" doc:"What done and total count. Missing if the job counts nothing."`
	Rounds   int64  `json:"rounds" doc:"Since the process started."`
	Failures int64  `json:"failures" doc:"Rounds that failed."`

	LastSuccess time.Time `json:"lastSuccess,omitzero" doc:"End of the last round without an error."`
	Next        time.Time `json:"next,omitzero" doc:"When the next round begins, if it has a time."`
	LastError   string    `json:"lastError,omitempty" doc:"It stays after the job has recovered."`
	LastErrorAt time.Time `json:"lastErrorAt,omitzero"`
}

func (m *Manager) registerJobs(api huma.API) {
	operation(api, "list-jobs", http.MethodGet, "/jobs", "Background jobs of all processes", http.StatusOK,
		func(ctx context.Context, _ *empty) (*struct{ Body JobList }, error) {
			if m.Jobs == nil {
				return nil, fault.New(fault.NotSupported, "this program can't list the jobs of the cluster")
			}
			list, err := readMount(ctx, m, func() (JobList, error) { return m.Jobs(hold.Without(ctx)) })
			return &struct{ Body JobList }{list}, err
		})
}
