package console

import (
	"cmp"
	"crypto/rand"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/observe/requests"
	"ostor/internal/text/parse"
)

// requestsPage shows what ostor trace shows. The gateway decides whose requests the visitor sees.
type requestsPage struct {
	requests.Answer
	Form    requestsForm
	Tabs    []navItem
	Live    bool
	Paused  bool
	Busiest []senderRate
	Next    string // of the next update; "" = none
	Toggle  string // of this page, paused or running again
}

// requestsForm is the filter as the visitor has typed it.
type requestsForm struct{ View, User, Bucket, Status, Slower, ID string }

func (f requestsForm) url(more ...string) string {
	return withParams("./requests", append([]string{"view", f.View, "user", f.User, "bucket", f.Bucket,
		"status", f.Status, "slower", f.Slower, "id", f.ID}, more...)...)
}

func (f requestsForm) filter() (filter requests.Filter, err error) {
	filter = requests.Filter{ID: f.ID, User: f.User, Failed: f.View == "failed",
		Statuses: strings.Fields(strings.ReplaceAll(f.Status, ",", " "))}
	filter.SetAddress(f.Bucket)
	if f.Slower != "" {
		if filter.AtLeast, err = parse.Duration(f.Slower); err != nil {
			return filter, err
		}
	}
	if f.View == "slow" {
		filter.AtLeast = max(filter.AtLeast, requests.Slow)
	}
	return filter, filter.Check()
}

type senderRate struct {
	Name string
	Rate float64
}

// How much the page shows.
const (
	shownRequests = 100
	shownSenders  = 5
)

func (v *visit) showRequests() error {
	q := v.r.URL.Query()
	field := func(name string) string { return strings.TrimSpace(q.Get(name)) }
	form := requestsForm{field("view"), field("user"), q.Get("bucket"), field("status"), field("slower"), field("id")}
	if form.ID != "" { // an id is found wherever it is
		form = requestsForm{ID: form.ID}
	}
	filter, err := form.filter()
	if err != nil {
		return &problem{http.StatusBadRequest, "The filter is not valid", sentence(err.Error())}
	}
	p := &requestsPage{Form: form, Live: form.View == "" && form.ID == "", Paused: q.Has("paused")}
	query := requests.Query{Filter: filter, Limit: shownRequests}
	if p.Live {
		query.Watch, query.Keep = cmp.Or(field("watch"), rand.Text()), true
		p.Toggle = form.url("watch", query.Watch)
		if !p.Paused {
			p.Next = form.url("watch", query.Watch, "part", "1")
			p.Toggle = form.url("watch", query.Watch, "paused", "1")
		}
	}
	if err := v.manage(http.MethodPost, admin.RequestsPath, &query, &p.Answer); err != nil {
		return err
	}
	slices.Reverse(p.Requests)
	p.Busiest = busiest(p.Load.Senders)
	if q.Has("part") {
		return v.fragment("requests", "live", p)
	}
	for _, t := range [][3]string{{"", "Live", "eye"}, {"failed", "Failed", "warning"}, {"slow", "Slow", "history"}} {
		other := form
		other.View, other.ID = t[0], ""
		p.Tabs = append(p.Tabs, navItem{Icon: t[2], Text: t[1], URL: other.url(), On: form == other})
	}
	return v.show("requests", "requests", "Requests", p)
}

func busiest(rates map[string]float64) (list []senderRate) {
	for _, name := range slices.Sorted(maps.Keys(rates)) {
		list = append(list, senderRate{name, rates[name]})
	}
	slices.SortStableFunc(list, func(a, b senderRate) int { return cmp.Compare(b.Rate, a.Rate) })
	return list[:min(len(list), shownSenders)]
}

// Rate returns a number of requests a second for people.
func (*requestsPage) Rate(r float64) string {
	if r < 10 && r > 0 {
		return strconv.FormatFloat(r, 'f', 1, 64)
	}
	return grouped(int64(r))
}

// Bytes returns a number of bytes a second for people.
func (*requestsPage) Bytes(r float64) string { return parse.DecimalSize.Format(int64(r)) + "/s" }

// Took returns a duration for people.
func (*requestsPage) Took(d time.Duration) string { return requests.FormatTime(d) }
