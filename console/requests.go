package console

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"

	"ostor/gateway/admin"
	"ostor/internal/fault"
	"ostor/internal/observe/requests"
	"ostor/internal/text/parse"
)

// requestsPage shows what ostor trace shows. The gateway decides whose requests the user sees.
type requestsPage struct {
	requests.Answer
	Form    requestsForm
	Tabs    []navItem
	Live    bool
	Paused  bool
	Refusal string    // why the user cannot watch at the moment
	Since   time.Time // from when on a live page lacks no request
	Busiest []senderRate
	Next    string // of the next update; "" = none
	Toggle  string // of this page, paused or running again
}

// requestsForm is the filter as the user has typed it.
type requestsForm struct{ View, User, Bucket, Status, Slower, ID string }

func (f requestsForm) url(more ...string) string {
	return withParams("./requests", append([]string{"view", f.View, "user", f.User, "bucket", f.Bucket,
		"status", f.Status, "slower", f.Slower, "id", f.ID}, more...)...)
}

func (f requestsForm) filter() (filter requests.Filter, err error) {
	filter = requests.Filter{ID: f.ID, User: f.User, Failed: f.View == "failed",
		Statuses: strings.Fields(strings.ReplaceAll(f.Status, ",", " "))}
	filter.SetAddress(f.Bucket)
	if !slices.Contains([]string{"", "failed", "slow"}, f.View) {
		return filter, fault.New(fault.Invalid, "the view is %.20q: want failed or slow", f.View)
	}
	if f.Slower != "" {
		filter.AtLeast, err = parse.Duration(f.Slower)
		if err != nil {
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

func (req *request) showRequests() error {
	q := req.r.URL.Query()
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
		query.Watch = req.watchName(form)
		query.Keep = true
		p.Toggle = form.url()
		if !p.Paused {
			p.Next = form.url("part", "1")
			p.Toggle = form.url("paused", "1")
		}
	}
	err = req.manage(http.MethodPost, admin.RequestsPath, &query, &p.Answer)
	if errors.Is(err, fault.Busy) { // the page goes on asking, and so gets the next free place
		p.Refusal = requests.ErrTooManyWatchers.Error()
	} else if err != nil {
		return err
	}
	for _, g := range p.Gateways {
		if g.Since.After(p.Since) {
			p.Since = g.Since
		}
	}
	slices.Reverse(p.Requests)
	p.Busiest = busiest(p.Load.Senders)
	if q.Has("part") {
		return req.fragment("requests", "live", p)
	}
	for _, t := range [][3]string{{"", "Live", "eye"}, {"failed", "Failed", "warning"}, {"slow", "Slow", "history"}} {
		other := form
		other.View = t[0]
		other.ID = ""
		p.Tabs = append(p.Tabs, navItem{Icon: t[2], Text: t[1], URL: other.url(), On: form == other})
	}
	return req.show("requests", "requests", "Requests", p)
}

// watchName returns the same name whenever a user has the same filter. So a reload or a second
// tab takes no further place. Nobody else can guess the name, and end the watch with it.
func (req *request) watchName(form requestsForm) string {
	mac := hmac.New(sha256.New, []byte(req.who.Secret))
	mac.Write([]byte("watch " + form.url()))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

func busiest(rates map[string]float64) (list []senderRate) {
	for _, name := range slices.Sorted(maps.Keys(rates)) {
		list = append(list, senderRate{name, rates[name]})
	}
	slices.SortStableFunc(list, func(a, b senderRate) int { return cmp.Compare(b.Rate, a.Rate) })
	return list[:min(len(list), shownSenders)]
}

// Took returns a duration for people.
func (*requestsPage) Took(d time.Duration) string { return requests.FormatTime(d) }
