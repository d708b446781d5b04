package admin

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"ostor/internal/fault"
)

// FindWho is [Manager.FindWho] through the API.
func FindWho(ctx context.Context, send Sender, text string) (Who, error) {
	const anyETag = ""
	w, _, err := Call[Who](ctx, send, http.MethodGet, "/who?is="+url.QueryEscape(text), anyETag, nil)
	if errors.Is(err, fault.NotFound) && LacksRoute(err) {
		err = fault.New(fault.NotFound, "the endpoint does not look up names: it is no S3 endpoint of ostor, or it "+
			"runs a release before 0.5.0, for which there is ostor admin")
	}
	return w, err
}

// FindWhoOrDeleted is like [FindWho], but falls back on the deleted accounts if nobody has the
// name. It is for commands that show a usage history, which outlives its account.
func FindWhoOrDeleted(ctx context.Context, send Sender, text string) (Who, error) {
	w, err := FindWho(ctx, send, text)
	if !errors.Is(err, fault.NotFound) {
		return w, err
	}
	const anyETag = ""
	path := "/who?deleted=true&is=" + url.QueryEscape(text)
	deleted, _, deletedErr := Call[Who](ctx, send, http.MethodGet, path, anyETag, nil)
	// An endpoint of release 0.5.0 refuses the parameter "deleted". Treat that as not found.
	if errors.Is(deletedErr, fault.NotFound) || refusesAt(deletedErr, "query.deleted") {
		return w, err
	}
	return deleted, deletedErr
}

// Names has the names of accounts and users by id. An id that does not exist has the zero Who.
type Names map[string]Who

// Learn asks the API for the names of the ids that n lacks, and adds them. It skips texts that are
// not ids.
func (n Names) Learn(ctx context.Context, send Sender, ids ...string) error {
	var missing []string
	for _, text := range ids {
		_, known := n[text]
		// Accept an id only in its canonical spelling, because the reply is keyed by that spelling.
		if id, err := userID(text); !known && err == nil && id.String() == text {
			missing = append(missing, text)
		}
	}
	slices.Sort(missing)
	const idsPerCall, anyETag = 100, ""
	for some := range slices.Chunk(slices.Compact(missing), idsPerCall) {
		list, _, err := Call[WhoList](ctx, send, http.MethodGet, "/names?ids="+strings.Join(some, ","), anyETag, nil)
		if err != nil {
			return err
		}
		// Remember even the ids that do not exist, so that they are not asked for again.
		for _, id := range some {
			n[id] = Who{}
		}
		for _, w := range list.Names {
			n[w.ID] = w
		}
	}
	return nil
}

// Of returns the name of an id as [Who.String] does, or the id if its name is not known.
func (n Names) Of(id string) string { return cmp.Or(n[id].String(), id) }
