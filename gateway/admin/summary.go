package admin

import (
	"context"
	"math"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/internal/census"
	"ostor/internal/cluster"
)

// UsageSummary has the total usage of all buckets, and the accounts and buckets that use most.
type UsageSummary struct {
	Counted    time.Time  `json:"counted"`
	Recorded   bool       `json:"recorded" doc:"The figures are from the daily count of a store with many buckets."`
	Incomplete bool       `json:"incomplete" doc:"A name server cannot say what some buckets use. They count as empty."`
	Total      Consumer   `json:"total"`
	Accounts   []Consumer `json:"accounts" doc:"The 20 largest owners of buckets, or all. The largest comes first."`
	Buckets    []Consumer `json:"buckets" doc:"The 20 largest buckets. The largest comes first."`
}

// Consumer is a bucket, an account or the volume, with what it uses.
type Consumer struct {
	Bucket  string `json:"bucket,omitempty"`
	Owner   string `json:"owner,omitempty" doc:"Id of a user."`
	Buckets int64  `json:"buckets"`
	ClassUsage
	TotalBytes int64 `json:"totalBytes" doc:"Bytes of all versions and unfinished uploads."`
}

type summaryQuery struct {
	Fresh bool `query:"fresh" doc:"Count now, also if there are more than 10,000 buckets."`
	All   bool `query:"all" doc:"List all accounts that have buckets. This implies fresh."`
}

func (m *Manager) registerSummary(api huma.API) {
	operation(api, "get-usage-summary", http.MethodGet, "/usage-summary",
		"What all buckets use together, and the largest accounts and buckets", http.StatusOK,
		func(ctx context.Context, q *summaryQuery) (*struct{ Body UsageSummary }, error) {
			s, err := m.summarize(ctx, q)
			return &struct{ Body UsageSummary }{s}, err
		})
}

// summarize returns the recorded daily count if there is one and the query allows it. Otherwise it
// counts all buckets now.
func (m *Manager) summarize(ctx context.Context, q *summaryQuery) (s UsageSummary, err error) {
	var c *census.Census
	if !q.Fresh && !q.All {
		c, err = census.Recorded(ctx, m.Topology)
		if err != nil {
			return s, err
		}
	}
	s.Recorded = c != nil
	if !s.Recorded {
		var counter census.Counter
		err := counter.AddAll(ctx, m.Topology, func(ids []cluster.BucketID) ([]cluster.Usage, error) {
			used, err := m.readUsage(ctx, ids)
			if used == nil { // a name server cannot report the usage, so count these buckets as empty
				used = make([]cluster.Usage, len(ids))
				s.Incomplete = true
			}
			return used, err
		})
		if err != nil {
			return s, err
		}
		maxAccounts := census.Top
		if q.All {
			maxAccounts = math.MaxInt
		}
		c = counter.Result(time.Now(), maxAccounts)
	}
	s.Counted = c.Time
	s.Total = consumerOf(&c.Total)
	s.Accounts = consumersOf(c.Accounts)
	s.Buckets = consumersOf(c.Buckets)
	return s, nil
}

func consumersOf(all []census.Consumer) []Consumer {
	out := make([]Consumer, len(all))
	for i := range all {
		out[i] = consumerOf(&all[i])
	}
	return out
}

func consumerOf(c *census.Consumer) Consumer {
	out := Consumer{Bucket: c.Bucket, Buckets: c.Buckets, ClassUsage: ClassUsage(c.Usage), TotalBytes: c.TotalBytes()}
	if c.Owner != 0 {
		out.Owner = c.Owner.String()
	}
	return out
}
