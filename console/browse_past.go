package console

import (
	"strings"
	"time"

	"ostor/internal/s3client"
)

// moment is the time at which a bucket is shown, with the user's offset from UTC. The zero value
// is the present.
type moment struct {
	text string    // for URLs
	end  time.Time // the last instant that counts
}

// parseMoment reads a time of RFC 3339. Without an offset it is UTC. Without a fraction it includes
// the whole second, because pages and Last-Modified show the time of a version rounded down.
func parseMoment(text string) (moment, error) {
	if text == "" {
		return moment{}, nil
	}
	text = strings.ReplaceAll(text, " ", "+") // a plus that was typed into the address bar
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

func (m moment) precedes(t time.Time) bool { return m.IsSet() && m.end.Before(t) }

// Shown returns the moment for people.
func (m moment) Shown() string {
	return m.Local(m.end) + " UTC" + strings.TrimSuffix(m.end.Format("Z07:00"), "Z")
}

// Local returns a time with the moment's offset.
func (m moment) Local(t time.Time) string {
	return t.In(m.end.Location()).Format("2 Jan 2006, 15:04:05")
}

// mayHaveVersions reports false if the bucket is known never to have had versioning.
func (req *request) mayHaveVersions() bool {
	out, err := req.s3().Versioning(req.bucket()).Get(req.r.Context())
	return err != nil || out.Status != ""
}

var errNoPast = invalid("This bucket keeps no earlier versions",
	"Enable versioning in its settings. You can then go back to any later time.")

// dropEmptyFolders removes the folders that held no object at the page's moment: S3 lists a folder
// if it has a version of any time. Each folder gets a short listing, and all share maxRead further
// entries. A folder that this does not decide stays, and is marked.
func (req *request) dropEmptyFolders(p *folderPage) error {
	const glance = 10
	kept := p.Rows[:0]
	left := maxRead
	for i := range p.Rows {
		r := &p.Rows[i]
		l := listing{prefix: r.Key, deep: true, at: p.At}
		r.MaybeEmpty = r.Folder
		for limit := glance; r.MaybeEmpty && !l.done && limit > 0; limit = min(listPage, 4*l.read, left-l.read) {
			found, err := l.next(req, limit)
			if s3client.HasCode(err, "AccessDenied") {
				break
			}
			if err != nil {
				return err
			}
			r.MaybeEmpty = len(found) == 0
		}
		left -= max(0, l.read-glance)
		if !r.MaybeEmpty || !l.done {
			kept = append(kept, *r)
		}
	}
	p.Rows = kept
	return nil
}
