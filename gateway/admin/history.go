package admin

import (
	"context"
	"encoding/csv"
	"encoding/json"
	"io"
	"net/http"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"ostor/gateway/history"
	"ostor/internal/fault"
)

// UsageHistory is the usage over time.
type UsageHistory struct {
	Step   string       `json:"step" enum:"hour,day" doc:"The time between two points."`
	Until  time.Time    `json:"until,omitzero" doc:"What happened later is not recorded yet."`
	Points []UsagePoint `json:"points"`
}

// UsagePoint is the usage in an hour or a day.
type UsagePoint struct {
	Time     time.Time `json:"time" doc:"When the hour or the day (UTC) begins."`
	Bytes    int64     `json:"bytes" doc:"At its end, as totalBytes of the usage of a bucket."`
	Objects  int64     `json:"objects" doc:"The same for the current versions of objects."`
	Requests int64     `json:"requests"`
	BytesIn  int64     `json:"bytesIn"`
	BytesOut int64     `json:"bytesOut"`

	StorageUsed int64 `json:"storageUsedBytes,omitempty" doc:"Of the file system. Only for the whole volume."`
	StorageSize int64 `json:"storageTotalBytes,omitempty" doc:"The same for its size."`
}

// row returns the point as a row of a CSV file. If storage is set, the row includes the used and
// the total bytes of the file system.
func (p *UsagePoint) row(storage bool) []string {
	row := []string{p.Time.Format(time.RFC3339)}
	numbers := []int64{p.Bytes, p.Objects, p.Requests, p.BytesIn, p.BytesOut, p.StorageUsed, p.StorageSize}
	if !storage {
		numbers = numbers[:5] // without StorageUsed and StorageSize
	}
	for _, n := range numbers {
		row = append(row, strconv.FormatInt(n, 10))
	}
	return row
}

// WriteCSV writes the points as CSV, with a header row. If storage is set, it includes the used and
// the total bytes of the file system.
func (h *UsageHistory) WriteCSV(w io.Writer, storage bool) error {
	out := csv.NewWriter(w)
	names := []string{"time", "bytes", "objects", "requests", "bytesIn", "bytesOut", "storageUsedBytes",
		"storageTotalBytes"}
	if !storage {
		names = names[:6] // drop the two columns about the storage
	}
	_ = out.Write(names) // out.Error below reports a failed write
	for i := range h.Points {
		_ = out.Write(h.Points[i].row(storage))
	}
	out.Flush()
	return out.Error()
}

// UsageQuery selects a history.
type UsageQuery struct {
	User   string    `query:"user" doc:"Id of a user: every bucket they owned, and their requests without one."`
	Bucket string    `query:"bucket" doc:"Name of a bucket. Without user and bucket: the whole volume."`
	From   time.Time `query:"from" doc:"Such as 2026-12-31T00:00:00Z. The default is 30 days before to."`
	To     time.Time `query:"to" doc:"The default is now."`
}

// hourlyDays is the longest range, in days, for which a history has hourly points instead of daily
// ones.
const hourlyDays = 7

// registerHistory adds the operation get-usage-history. Its reply is JSON or CSV, so the operation
// writes the body itself, and declares the schemas of both forms.
func (m *Manager) registerHistory(api huma.API) {
	const allowRef, nameHint = true, ""
	schema := api.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[UsageHistory](), allowRef, nameHint)
	text := &huma.Schema{Type: huma.TypeString}
	operation(api, "get-usage-history", http.MethodGet, "/usage-history",
		"Stored bytes, objects, requests and traffic over time: by hour for up to 7 days, otherwise by day",
		http.StatusOK, func(ctx context.Context, in *struct {
			UsageQuery
			Format string `query:"format" enum:"json,csv" doc:"csv is the same as the header Accept: text/csv."`
			Accept string `header:"Accept"`
		}) (*huma.StreamResponse, error) {
			h, err := m.UsageHistory(ctx, &in.UsageQuery)
			if err != nil {
				return nil, err
			}
			return &huma.StreamResponse{Body: func(c huma.Context) {
				acceptsCSV := in.Format == "" && strings.Contains(in.Accept, "text/csv")
				if in.Format == "csv" || acceptsCSV {
					c.SetHeader("Content-Type", "text/csv; charset=utf-8")
					isWholeVolume := in.User == "" && in.Bucket == ""
					_ = h.WriteCSV(c.BodyWriter(), isWholeVolume) // fails only if the client has disconnected
					return
				}
				c.SetHeader("Content-Type", "application/json")
				_ = json.NewEncoder(c.BodyWriter()).Encode(h)
			}}, nil
		}, func(o *huma.Operation) {
			o.Responses = map[string]*huma.Response{"200": {Description: "OK", Content: map[string]*huma.MediaType{
				"application/json": {Schema: schema}, "text/csv": {Schema: text}}}}
		})
}

// UsageHistory returns the usage of a user, a bucket or the volume over time.
func (m *Manager) UsageHistory(ctx context.Context, q *UsageQuery) (h UsageHistory, err error) {
	// By default, the range is the last 30 days.
	now := time.Now()
	to := q.To
	from := q.From
	if to.IsZero() || to.After(now) {
		to = now
	}
	if from.IsZero() {
		from = to.AddDate(0, 0, -30)
	}
	if !from.Before(to) {
		return h, fault.New(fault.Invalid, "from is %s, which is not before %s", from.Format(time.RFC3339),
			to.Format(time.RFC3339))
	}

	// A short and recent range gets a point for each hour. Others get one for each day.
	step := 24 * time.Hour
	h = UsageHistory{Step: "day", Points: []UsagePoint{}}
	isShort := to.Sub(from) <= hourlyDays*step
	isRecent := now.Sub(from) <= 2*hourlyDays*step
	if isShort && isRecent {
		h.Step = "hour"
		step = time.Hour
	}
	// Round both ends up to a whole step. A point then belongs to the range in which it begins, and
	// adjacent ranges share no point.
	from = from.Add(step - 1).Truncate(step)
	to = to.Add(step - 1).Truncate(step)

	usage, storage, err := m.series(ctx, q)
	if err != nil {
		return h, err
	}
	// lastHour is the last hour that was recorded, counted from 1970. The history ends with it.
	lastHour, err := history.Reader{Topology: m.Topology}.LastHour(ctx)
	if err != nil {
		return h, err
	}
	if lastHour > 0 {
		h.Until = time.Unix((lastHour+1)*3600, 0).UTC()
	}
	for _, p := range usage.Samples(from, to, step, lastHour) {
		h.Points = append(h.Points, UsagePoint{Time: p.Begin, Bytes: p.Bytes, Objects: p.Objects, Requests: p.Requests,
			BytesIn: p.In, BytesOut: p.Out})
	}
	return h.withStorage(storage.Samples(from, to, step, lastHour)), nil
}

// withStorage merges the samples of the file system into the points, by time. Either list may have
// times that the other lacks.
func (h UsageHistory) withStorage(storage []history.Sample) UsageHistory {
	all := []UsagePoint{}
	for _, p := range storage {
		// Copy the points that are earlier than this sample.
		for len(h.Points) > 0 && h.Points[0].Time.Before(p.Begin) {
			all = append(all, h.Points[0])
			h.Points = h.Points[1:]
		}
		// Add the sample to the point of the same time, or else to a new point.
		u := UsagePoint{Time: p.Begin}
		if len(h.Points) > 0 && h.Points[0].Time.Equal(p.Begin) {
			u = h.Points[0]
			h.Points = h.Points[1:]
		}
		u.StorageUsed = p.Bytes
		// The history of the file system stores the total size in the field Objects.
		u.StorageSize = p.Objects
		all = append(all, u)
	}
	h.Points = append(all, h.Points...)
	return h
}

// series returns the history that a query selects. For a query about the whole volume, it also
// returns the history of the file system.
func (m *Manager) series(ctx context.Context, q *UsageQuery) (s, storage history.Series, err error) {
	r := history.Reader{Topology: m.Topology}
	switch {
	case q.User != "" && q.Bucket != "":
		return s, storage, fault.New(fault.Invalid, "name a user or a bucket, not both")
	case q.User != "":
		id, err := userID(q.User)
		if err != nil {
			return s, storage, err
		}
		s, err = r.User(ctx, id)
		// A deleted account keeps its history, so check that the account exists only if there is no
		// history.
		if err == nil && len(s.Points) == 0 {
			err = m.checkKnown(ctx, id)
		}
		return s, storage, err
	case q.Bucket != "":
		ns, err := m.Topology.NameServerOfBucket(q.Bucket)
		if err != nil {
			return s, storage, err
		}
		b, err := ns.GetBucket(ctx, q.Bucket)
		if err != nil {
			return s, storage, err
		}
		s, err = r.Bucket(ctx, &b)
		return s, storage, err
	}
	s, err = r.Volume(ctx)
	if err == nil {
		storage, err = r.Storage(ctx)
	}
	return s, storage, err
}

// forecast estimates when the storage will be full, and sets c.FullAt and c.GrowthPerDay. It leaves
// them unset if it has no estimate.
func (m *Manager) forecast(ctx context.Context, c *Capacity) {
	ctx, cancel := context.WithTimeout(ctx, clusterWait)
	defer cancel()
	s, err := history.Reader{Topology: m.Topology}.Storage(ctx)
	if err != nil {
		// Leave out the forecast. If a name server is unreachable, the cluster's list of problems
		// says so already.
		return
	}
	if full, perDay, found := s.FullAt(time.Now(), c.FreeBytes); found {
		c.FullAt = full
		c.GrowthPerDay = perDay
	}
}
