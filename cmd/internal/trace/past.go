package trace

import (
	"cmp"
	"context"
	"time"

	"ostor/internal/cli/progress"
	"ostor/internal/fault"
	"ostor/internal/observe/requests"
	"ostor/internal/text/parse"
)

// lookBack prints past requests. It fails if a gateway has not answered, or if the query asks for
// one request by its id, and that request is not found. A missing access log only causes a remark,
// because the operator may have turned it off.
func (t *tracer) lookBack(ctx context.Context) error {
	q := t.Query
	limit := cmp.Or(t.Query.Limit, requests.DefaultLimit)
	q.Limit = min(limit, requests.MaxLimit)
	s := requests.NewSearch(t.Ask, q)
	found, omitted, err := t.newest(ctx, s, limit)
	if err != nil {
		return err
	}
	// A name in the filter that no user or key has is an error only if nothing was found, because
	// the user or key may have been deleted since.
	if len(found) == 0 && t.Unknown != nil {
		return t.Unknown
	}
	if err := t.print(found); err != nil {
		return err
	}
	if t.Query.ID != "" && len(found) > 0 {
		return nil
	}

	// Remember the printed requests for --follow, and explain what the result may lack.
	t.shown = map[string]bool{}
	for i := range found {
		t.shown[found[i].ID] = true
	}
	// s.Silent has the gateways that have not answered.
	t.warn(s.Silent)
	if s.HasLogs() {
		t.explainLogs(s, len(found), omitted)
	} else {
		t.explainMemory(s, len(found), omitted)
	}
	switch {
	case t.Follow:
		return nil
	case len(s.Gateways) == 0 && !s.HasLogs():
		return fault.New(fault.Unavailable, "no gateway has answered: see ostor status")
	case len(s.Silent) > 0:
		return fault.New(fault.Unavailable, "not all gateways have answered: see ostor status")
	case t.Query.ID != "":
		return fault.New(fault.NotFound, "no gateway has the request %s", t.Query.ID)
	}
	return nil
}

// newest returns the newest requests of a search, at most limit, with the oldest first. It also
// returns how many older requests it has seen. It reads no more of the logs than it needs.
func (t *tracer) newest(ctx context.Context, s *requests.Search, limit int) ([]requests.Request, int64, error) {
	bar := progress.Start(t.Err, "searching the access logs, requests found", progress.Items)
	defer bar.Finish()
	var found []requests.Request
	var omitted int64
	for s.More() {
		page, err := s.Next(ctx)
		if err != nil {
			return nil, 0, err
		}
		bar.Add(int64(len(page)))
		found = append(page, found...)
		if t.Query.ID != "" && len(found) > 0 {
			break
		}
		// Keep only the newest requests. Then narrow the search, because anything that ended before
		// the oldest of them is of no use.
		if over := len(found) - limit; over > 0 {
			requests.SortAsLogged(found)
			found = found[over:]
			omitted += int64(over)
			s.Query.Since = found[0].Time.Add(found[0].Duration)
		}
	}
	requests.SortAsLogged(found)
	return found, omitted + s.Omitted, nil
}

// explainLogs says what a search of the access logs has left out, and what it cannot know.
func (t *tracer) explainLogs(s *requests.Search, found int, omitted int64) {
	switch {
	case omitted > 0:
		t.remark("Older requests are not shown. Use --limit or a filter.")
	case found == 0:
		t.remark("No request matches.")
	}
	t.remarkAll(s.Caveats())
}

// explainMemory is like explainLogs, for a store without access logs. Its gateways only remember
// some recent requests.
func (t *tracer) explainMemory(s *requests.Search, found int, omitted int64) {
	// Find the latest start of a gateway. Before that time, the requests are incomplete.
	var started time.Time
	for _, g := range s.Gateways {
		if g.Since.After(started) {
			started = g.Since
		}
	}
	switch {
	case omitted > 0:
		t.remark("%s not shown. Use --limit or a filter.", parse.FormatCount(int(omitted), "older request"))
	case found == 0 && len(s.Gateways) > 0:
		t.remark("No request matches. Gateways keep only their recent requests that failed or took at least a second.")
	}
	if found == 0 && started.After(t.Query.Since) {
		t.remark("A gateway started at %s, and knows no older requests.", started.Local().Format(time.DateTime))
	}
	// The caveats say why requests may be missing. Leave them out if the search has found requests,
	// and its filter asks only for failed or slow ones, which gateways remember.
	f := &t.Query.Filter
	isInMemory := f.Failed || f.AtLeast >= requests.Slow
	if found == 0 || !isInMemory {
		t.remarkAll(s.Caveats())
	}
}
