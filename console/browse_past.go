package console

import (
	"strings"
	"time"

	"ostor/internal/s3client"
)

// moment is the time at which a bucket is shown, with the user's offset from UTC. The zero value
// is the present.
type moment struct {
	text string    // the time as URLs spell it
	end  time.Time // versions written up to this instant are shown
}

// parseMoment parses a time in the format of RFC 3339. A time without an offset is in UTC. A time
// without a fraction includes that whole second, because pages and Last-Modified round the time of
// a version down.
func parseMoment(text string) (moment, error) {
	if text == "" {
		return moment{}, nil
	}
	// A plus that somebody has typed into the address bar arrives as a space.
	text = strings.ReplaceAll(text, " ", "+")
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04"} {
		t, err := time.ParseInLocation(layout, text, time.UTC)
		if err != nil {
			continue
		}
		if strings.ContainsAny(text, ".,") {
			return moment{t.Format("2006-01-02T15:04:05.000Z07:00"), t}, nil
		}
		return moment{t.Format(time.RFC3339), t.Add(time.Second - 1)}, nil
	}
	return moment{}, invalid("The time is not valid", "Write it like 2026-03-01T14:30:00+01:00.")
}

// IsSet reports whether the user has chosen a time.
func (m moment) IsSet() bool { return m.text != "" }

func (m moment) String() string { return m.text }

// precedes reports whether t lies after the chosen time. Nothing lies after the present.
func (m moment) precedes(t time.Time) bool { return m.IsSet() && m.end.Before(t) }

// Shown formats the moment for people, with its offset from UTC.
func (m moment) Shown() string {
	return m.Local(m.end) + " UTC" + strings.TrimSuffix(m.end.Format("Z07:00"), "Z")
}

// Local formats t in the time zone of the moment.
func (m moment) Local(t time.Time) string {
	return t.In(m.end.Location()).Format("2 Jan 2006, 15:04:05")
}

// mayHaveVersions reports whether the bucket has or has had versioning. If that cannot be read, it
// assumes so.
func (req *request) mayHaveVersions() bool {
	out, err := req.s3().Versioning(req.bucket()).Get(req.r.Context())
	return err != nil || out.Status != ""
}

var errNoPast = invalid("This bucket keeps no earlier versions",
	"Enable versioning in its settings. You can then go back to any later time.")

// dropEmptyFolders removes the rows of folders that held no object at the time that the page shows.
// S3 lists a folder if it has a version of any age.
//
// dropEmptyFolders lists each folder until an object of that time turns up. The first listing of a
// folder is short, and further listings grow. These further listings may read maxRead entries in
// total, for all folders together. A folder that is still undecided then keeps its row, with
// MaybeEmpty set.
func (req *request) dropEmptyFolders(p *folderPage) error {
	const firstLimit = 10
	kept := p.Rows[:0]
	budget := maxRead
	for i := range p.Rows {
		r := &p.Rows[i]
		l := listing{prefix: r.Key, deep: true, at: p.At}
		// Only a folder can be empty, so the loop below does not run for the row of an object.
		r.MaybeEmpty = r.Folder
		limit := firstLimit
		for r.MaybeEmpty && !l.done && limit > 0 {
			found, err := l.next(req, limit)
			if s3client.HasCode(err, "AccessDenied") {
				break
			}
			if err != nil {
				return err
			}
			r.MaybeEmpty = len(found) == 0
			// The next listing is four times as long as all so far, within one page and the
			// remaining budget. The first listing of a folder does not count against the budget.
			limit = min(listPage, 4*l.read, budget-l.read)
		}
		budget -= max(0, l.read-firstLimit)

		isEmpty := r.MaybeEmpty && l.done
		if !isEmpty {
			kept = append(kept, *r)
		}
	}
	p.Rows = kept
	return nil
}
