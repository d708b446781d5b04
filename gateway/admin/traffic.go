package admin

import (
	"bufio"
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/traffic"
	"ostor/internal/fault"
)

// Period is a span of time in which one gateway has counted requests and bytes.
type Period struct {
	Name    string    `json:"name"`
	Gateway string    `json:"gateway"`
	Start   time.Time `json:"start"`
	Seconds int64     `json:"seconds"`
	Over    bool      `json:"over" doc:"Nothing is added any more."`
}

// PeriodPage is a page of periods.
type PeriodPage struct {
	Periods []Period `json:"periods"`
	Next    string   `json:"next,omitempty" doc:"If there are more: the value of after for the next page."`
}

// Traffic has the requests and bytes of a user in a bucket.
type Traffic struct {
	Bucket        string    `json:"bucket,omitempty" doc:"Missing for requests without a bucket."`
	BucketCreated time.Time `json:"bucketCreated,omitzero" doc:"Tells buckets with the same name apart."`
	User          string    `json:"user,omitempty" doc:"The sending account. Missing: anonymous."`
	Get           int64     `json:"get"`
	Put           int64     `json:"put"`
	List          int64     `json:"list"`
	Delete        int64     `json:"delete"`
	Other         int64     `json:"other"`
	BytesIn       int64     `json:"bytesIn"`
	BytesOut      int64     `json:"bytesOut"`
}

// PeriodTraffic is the traffic of a gateway in a period.
type PeriodTraffic struct {
	Period
	Items []Traffic `json:"items"`
}

func periodOf(p *traffic.Period) Period {
	return Period{p.Name(), p.Gateway.String(), p.Start, int64(p.Length.Seconds()), p.Over}
}

func (m *Manager) registerTraffic(api huma.API) {
	type pageInput struct {
		After string `query:"after" doc:"Name of a period: only later ones are listed."`
		Limit int    `query:"limit" default:"100" minimum:"1" maximum:"10000"`
		Over  bool   `query:"over" doc:"Leave out periods that still grow."`
	}
	operation(api, "list-traffic", http.MethodGet, "/traffic",
		"List the periods for which requests and bytes were counted", http.StatusOK,
		func(_ context.Context, in *pageInput) (*struct{ Body PeriodPage }, error) {
			all, more, err := m.Traffic.List(in.After, in.Limit, in.Over)
			page := PeriodPage{Periods: []Period{}}
			for i := range all {
				page.Periods = append(page.Periods, periodOf(&all[i]))
			}
			if more {
				page.Next = page.Periods[len(all)-1].Name
			}
			return &struct{ Body PeriodPage }{page}, err
		})
	type namePath struct {
		Name string `path:"name"`
	}
	operation(api, "get-traffic", http.MethodGet, "/traffic/{name}",
		"Requests and bytes by bucket and user in a period. The present period grows every 5 seconds.", http.StatusOK,
		func(_ context.Context, in *namePath) (*struct{ Body PeriodTraffic }, error) {
			p, err := m.Traffic.Read(in.Name)
			out := PeriodTraffic{Period: periodOf(&p), Items: []Traffic{}}
			for _, item := range p.Items {
				t := Traffic{Bucket: item.Bucket, Get: item.Get, Put: item.Put, List: item.List, Delete: item.Delete,
					Other: item.Other, BytesIn: item.In, BytesOut: item.Out}
				if item.Created != 0 {
					t.BucketCreated = time.Unix(item.Created, 0).UTC()
				}
				if item.User != 0 {
					t.User = item.User.String()
				}
				out.Items = append(out.Items, t)
			}
			return &struct{ Body PeriodTraffic }{out}, err
		})
	action(api, "delete-traffic", http.MethodDelete, "/traffic/{name}", "Delete the counts of a period",
		func(ctx context.Context, in *namePath) error { return m.DeleteTraffic(ctx, in.Name) })
}

// The older API calls the traffic counters "usage". It lists only periods that are over, because
// its clients read each period only once.

type legacyTraffic struct {
	Version int                 `json:"fmt_version"`
	Service string              `json:"service_id"`
	Start   int64               `json:"start_ts"`
	Period  int64               `json:"period"`
	Number  int                 `json:"nr_items"`
	Items   []legacyTrafficItem `json:"items"`
}

type legacyTrafficItem struct {
	Key struct {
		Bucket string `json:"bucket"`
		Epoch  int64  `json:"epoch"`
		User   string `json:"user_id"`
		Tag    string `json:"tag"`
	} `json:"key"`
	Counters struct {
		Ops struct {
			Put   int64 `json:"put"`
			Get   int64 `json:"get"`
			List  int64 `json:"list"`
			Other int64 `json:"other"`
		} `json:"ops"`
		Net struct {
			Uploaded   int64 `json:"uploaded"`
			Downloaded int64 `json:"downloaded"`
		} `json:"net_io"`
	} `json:"counters"`
}

// maxLegacyPeriods is the default and the maximum for the length of a list of periods in the older
// API.
const maxLegacyPeriods = 10_000

// getUsage serves GET ?ostor-usage. It shows the traffic in the period that the parameter obj
// names. Without that parameter, it lists the names of the periods that are over.
func (q *Legacy) getUsage(_ context.Context, w *bufio.Writer) error {
	if name, given := q.Lookup("obj"); given {
		p, err := q.manager.Traffic.Read(name)
		if err != nil {
			return err
		}
		out := legacyTraffic{Version: 1, Service: p.Gateway.String(), Start: p.Start.Unix(),
			Period: int64(p.Length.Seconds()), Number: len(p.Items), Items: []legacyTrafficItem{}}
		for _, counts := range p.Items {
			var item legacyTrafficItem
			item.Key.Bucket = counts.Bucket
			item.Key.Epoch = counts.Created
			item.Key.User = counts.User.String()
			item.Counters.Ops.Put = counts.Put
			item.Counters.Ops.Get = counts.Get
			item.Counters.Ops.List = counts.List
			item.Counters.Ops.Other = counts.Delete + counts.Other
			item.Counters.Net.Uploaded = counts.In
			item.Counters.Net.Downloaded = counts.Out
			out.Items = append(out.Items, item)
		}
		return write(w, out)
	}
	limit := maxLegacyPeriods
	if text, ok := q.Lookup("limit"); ok {
		n, err := strconv.Atoi(text)
		if err != nil || n < 1 {
			return fault.New(fault.Invalid, "limit is %q, want a number from 1", text)
		}
		limit = min(n, limit)
	}
	const onlyOver = true
	all, more, err := q.manager.Traffic.List(q.get("after"), limit, onlyOver)
	if err != nil {
		return err
	}
	names := []string{}
	for i := range all {
		names = append(names, all[i].Name())
	}
	return write(w, struct {
		Number    int      `json:"nr_items"`
		Truncated bool     `json:"truncated"`
		Items     []string `json:"items"`
	}{len(names), more, names})
}

// deleteUsage serves DELETE ?ostor-usage. It deletes the traffic counters of the period that the
// parameter obj names.
func (q *Legacy) deleteUsage(ctx context.Context, _ *bufio.Writer) error {
	return q.manager.DeleteTraffic(ctx, q.get("obj"))
}
