package console

import (
	"cmp"
	"context"
	"encoding/csv"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/text/parse"
)

// usagePage shows the usage over time of the volume, of an account or of a bucket.
type usagePage struct {
	Title        string
	Range        string
	User, Bucket string
	Charts       []*chart
	Space        *spacePart // set only on the page of the whole volume
}

// URL returns the URL of this page for another time range.
func (p *usagePage) URL(name string) string {
	return withParams("./admin/usage", "range", name, "user", p.User, "bucket", p.Bucket)
}

// CSV returns the URL of the same figures as a file.
func (p *usagePage) CSV() string {
	return withParams("./admin/usage", "range", p.Range, "user", p.User, "bucket", p.Bucket, "format", "csv")
}

// Fresh returns the URL that shows this page with newly counted figures.
func (p *usagePage) Fresh() string {
	return withParams("./admin/usage", "range", p.Range, "fresh", "1")
}

// spacePart lists the accounts and buckets that use the most space.
type spacePart struct {
	admin.UsageSummary
	Names fullNames // the names of the shown accounts
}

// showUsage shows the charts of the usage over time, or sends their figures as CSV.
func (req *request) showUsage() error {
	q := req.r.URL.Query()
	p := &usagePage{Range: q.Get("range"), User: q.Get("user"), Bucket: q.Get("bucket")}
	if q.Get("format") == "csv" {
		// Use a fixed default, so that a script gets the same interval between rows each time.
		p.Range = cmp.Or(p.Range, "month")
	}
	h, err := req.readHistory(req.r.Context(), p)
	if err != nil {
		return err
	}
	if q.Get("format") == "csv" {
		req.csv("usage.csv")
		isWholeVolume := p.User == "" && p.Bucket == ""
		return h.WriteCSV(req.w, isWholeVolume)
	}

	// The function "grouped" formats numbers with commas. newChart returns nil if the history is
	// too short for a chart.
	for _, c := range []*chart{
		storedChart("Stored", &h),
		newChart("Objects", &h, grouped, curve{"", func(u *admin.UsagePoint) int64 { return u.Objects }}),
		newChart("Requests", &h, grouped, curve{"", func(u *admin.UsagePoint) int64 { return u.Requests }}),
		newChart("Traffic", &h, parse.DecimalSize.Format,
			curve{"from clients", func(u *admin.UsagePoint) int64 { return u.BytesIn }},
			curve{"to clients", func(u *admin.UsagePoint) int64 { return u.BytesOut }}),
	} {
		if c != nil {
			p.Charts = append(p.Charts, c)
		}
	}

	p.Title = cmp.Or(p.Bucket, "Usage")
	if p.User != "" {
		var u admin.User
		if err := req.manage("GET", userPath(p.User), nil, &u); err != nil {
			return err
		}
		p.Title = fullNames{}.of(req, &u)
	}
	// The page for the whole volume also lists the accounts and buckets that use the most space.
	if p.User == "" && p.Bucket == "" {
		p.Space, err = req.topSpace(q.Has("fresh"))
		if err != nil {
			return err
		}
	}
	return req.show("usage", "usage", p.Title, p)
}

// readHistory returns the usage history for a page, and sets p.Range. If the user has chosen no
// range, it reads 30 days. If less than a week has been recorded, it reads 7 days instead, which
// have a point for each hour.
func (req *request) readHistory(ctx context.Context, p *usagePage) (admin.UsageHistory, error) {
	read := func(r timeRange) (h admin.UsageHistory, err error) {
		now := req.Clock().UTC()
		p.Range = r.Name
		path := withParams("/usage-history", "user", p.User, "bucket", p.Bucket,
			"from", now.Add(-r.lasts).Format(time.RFC3339), "to", now.Format(time.RFC3339))
		h, _, err = admin.Call[admin.UsageHistory](ctx, req.send, "GET", path, "", nil)
		return h, err
	}
	if i := slices.IndexFunc(ranges, func(r timeRange) bool { return r.Name == p.Range }); i >= 0 {
		return read(ranges[i])
	}
	h, err := read(month)
	// The history of a month has one point for each recorded day.
	if err != nil || len(h.Points) >= int(week.lasts/day) {
		return h, err
	}
	return read(week)
}

// topSpace returns the accounts and buckets that use the most space. fresh asks for newly counted
// figures.
func (req *request) topSpace(fresh bool) (*spacePart, error) {
	p := &spacePart{Names: fullNames{}}
	err := req.manage("GET", withParams("/usage-summary", "fresh", strconv.FormatBool(fresh)), nil, &p.UsageSummary)
	if err != nil {
		return nil, err
	}
	// Look up the names of the owners. ofID stores them in p.Names.
	for _, c := range slices.Concat(p.Buckets, p.Accounts) {
		p.Names.ofID(req, c.Owner)
	}
	return p, nil
}

// csv sets the headers for the download of a CSV file.
func (req *request) csv(name string) {
	req.w.Header().Set("Content-Type", "text/csv; charset=utf-8")
	req.w.Header().Set("Content-Disposition", `attachment; filename="`+name+`"`)
}

// usageOfAccounts sends the usage of all accounts as CSV.
func (req *request) usageOfAccounts() error {
	var all admin.UsageSummary
	if err := req.manage("GET", "/usage-summary?all=true", nil, &all); err != nil {
		return err
	}
	// Refuse, because a CSV file could not say that its figures are incomplete.
	if all.Incomplete {
		return &problem{http.StatusServiceUnavailable, "The usage of some buckets is not known",
			"A name server does not answer, or still counts its names. Try again later."}
	}
	req.csv("users.csv")
	w := csv.NewWriter(req.w)
	rows := [][]string{{"user", "bytes", "objects", "buckets", "email"}}
	names := fullNames{}
	for _, u := range all.Accounts {
		rows = append(rows, []string{u.Owner, strconv.FormatInt(u.TotalBytes, 10),
			strconv.FormatInt(u.Objects, 10), strconv.FormatInt(u.Buckets, 10), asCell(names.ofID(req, u.Owner))})
	}
	return w.WriteAll(rows)
}

// asCell keeps a spreadsheet from running a text as a formula.
func asCell(text string) string {
	if strings.IndexAny(text, "=+-@") == 0 {
		return "'" + text
	}
	return text
}

// Share returns bytes as a percentage of all stored bytes.
func (p *spacePart) Share(bytes int64) float64 {
	if p.Total.TotalBytes == 0 {
		return 0
	}
	return float64(bytes) / float64(p.Total.TotalBytes) * 100
}
