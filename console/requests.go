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
	Since   time.Time // a live page covers all requests since this time
	Busiest []senderRate
	Next    string // the URL of the next update; "" = none
	Toggle  string // the URL that pauses or resumes the updates
}

// requestsForm is the filter as the user has typed it.
type requestsForm struct{ View, User, Bucket, Status, Slower, ID string }

func (f requestsForm) url(more ...string) string {
	return withParams("./requests", append([]string{"view", f.View, "user", f.User, "bucket", f.Bucket,
		"status", f.Status, "slower", f.Slower, "id", f.ID}, more...)...)
}

// filter converts the form into a filter of requests, and checks it.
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

// These constants limit how much the page Requests shows.
const (
	shownRequests = 100
	shownSenders  = 5
)

// showRequests shows live, failed or slow requests. An open live page calls it again for each
// update.
func (req *request) showRequests() error {
	q := req.r.URL.Query()
	field := func(name string) string { return strings.TrimSpace(q.Get(name)) }
	form := requestsForm{field("view"), field("user"), q.Get("bucket"), field("status"), field("slower"), field("id")}
	// A search for a request id ignores the other filters.
	if form.ID != "" {
		form = requestsForm{ID: form.ID}
	}
	filter, err := form.filter()
	if err != nil {
		return &problem{http.StatusBadRequest, "The filter is not valid", sentence(err.Error())}
	}

	p := &requestsPage{Form: form, Live: form.View == "" && form.ID == "", Paused: q.Has("paused")}
	query := requests.Query{Filter: filter, Limit: shownRequests}
	// A live page watches the requests. With Keep, each update also gets the requests of the
	// previous update again. A paused page fetches no updates.
	if p.Live {
		query.Watch = req.watchName(form)
		query.Keep = true
		// p.Toggle is the URL that resumes or pauses the updates, and p.Next that of the next
		// update.
		p.Toggle = form.url()
		if !p.Paused {
			p.Next = form.url("part", "1")
			p.Toggle = form.url("paused", "1")
		}
	}
	err = req.manage(http.MethodPost, admin.RequestsPath, &query, &p.Answer)
	// If the gateway has too many watchers, the page keeps polling, and so begins to watch as soon
	// as another watcher leaves.
	if errors.Is(err, fault.Busy) {
		p.Refusal = requests.ErrTooManyWatchers.Error()
	} else if err != nil {
		return err
	}

	// The page has all requests only from the time at which the last of the gateways began to
	// watch.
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

	// The tabs switch the view, and keep the rest of the filter.
	for _, tab := range []struct{ view, text, icon string }{
		{"", "Live", "eye"}, {"failed", "Failed", "warning"}, {"slow", "Slow", "history"},
	} {
		other := form
		other.View = tab.view
		other.ID = ""
		p.Tabs = append(p.Tabs, navItem{Icon: tab.icon, Text: tab.text, URL: other.url(), On: form == other})
	}
	return req.show("requests", "requests", "Requests", p)
}

// watchName returns the name under which the gateway keeps a live page's watch. The same user with
// the same filter gets the same name, so a reload or a second tab does not count as another
// watcher. The name depends on the user's secret, so nobody else can guess it and stop the watch.
func (req *request) watchName(form requestsForm) string {
	mac := hmac.New(sha256.New, []byte(req.who.Secret))
	mac.Write([]byte("watch " + form.url()))
	return hex.EncodeToString(mac.Sum(nil)[:16])
}

// busiest returns the senders with the highest rates of requests. Equal rates are sorted by name.
func busiest(rates map[string]float64) (list []senderRate) {
	for _, name := range slices.Sorted(maps.Keys(rates)) {
		list = append(list, senderRate{name, rates[name]})
	}
	slices.SortStableFunc(list, func(a, b senderRate) int { return cmp.Compare(b.Rate, a.Rate) })
	return list[:min(len(list), shownSenders)]
}

// Took formats the duration of a request for people.
func (*requestsPage) Took(d time.Duration) string { return requests.FormatTime(d) }
