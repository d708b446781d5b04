package usedspace

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// TestAddUpSpace checks the figures of a store, in the order of admin.Space.Lines, for complete and
// incomplete answers of its servers.
func TestAddUpSpace(t *testing.T) {
	t.Parallel()
	type names = []cluster.NameSpace
	type objects = []cluster.ObjectSpace
	n := cluster.NameSpace{Usage: cluster.ClassUsage{Objects: 1, Bytes: 1000, OldBytes: 200, UploadBytes: 30},
		Files: cluster.Files{Bytes: 500}}
	o := cluster.ObjectSpace{Files: cluster.Files{Bytes: 9000}, Live: 5000, Shared: 100, Arriving: 4, Trash: 50,
		Garbage: 60, Spare: 7, Holes: 800}
	for _, c := range []struct {
		name        string
		names       names
		objects     objects
		sizes, note string
	}{
		// The sizes are those of current objects, old versions, uploads, trash, waiting to be freed
		// and overhead. Holes and shared bytes follow only if there are any.
		{"all answer", names{n, n}, objects{o, o}, "2000 400 68 100 134 14898 1600 -200", ""},
		{"no names", nil, objects{o}, "unknown unknown unknown 50 unknown unknown 800 -100", ""},
		{"no objects", names{n}, nil, "1000 200 unknown unknown unknown unknown", ""},
		{"nothing", nil, nil, "", ""},
		{"much garbage", names{n, {MoreGarbage: true}}, objects{o}, "1000 200 34 50 3763 3753 800 -100", ""},
		{"compressed", names{n}, objects{{}}, "1000 200 30 0 0 unknown", "compresses"},
		{"measured earlier", names{n}, objects{{Files: cluster.Files{Bytes: 1000, Age: time.Hour}, Shared: -5}},
			"1000 200 30 0 0 270", "are estimates"},
	} {
		s := addUpSpace(c.names, c.objects)
		var sizes []string
		for _, l := range s.Lines(func(n int64) string { return strconv.FormatInt(n, 10) }) {
			sizes = append(sizes, l.Size)
		}
		notes := strings.Join(s.Notes, "")
		if strings.Join(sizes, " ") != c.sizes {
			t.Errorf("%s: the sizes are %v, want %s", c.name, sizes, c.sizes)
		}
		hasUnwantedNotes := c.note == "" && notes != ""
		if !strings.Contains(notes, c.note) || hasUnwantedNotes {
			t.Errorf("%s: the notes are %q, want %q", c.name, notes, c.note)
		}
		wantTotal := c.names != nil && c.objects != nil
		wantMoreWaiting := c.name == "much garbage"
		if (s.Total != nil) != wantTotal || s.MoreWaiting != wantMoreWaiting {
			t.Errorf("%s: %+v", c.name, s)
		}
	}
}

// TestSpaceNeedsEachServer checks that askServers returns no answers if one server fails, and that
// its error names that server and the cause.
func TestSpaceNeedsEachServer(t *testing.T) {
	t.Parallel()
	for want, failure := range map[string]error{"runs an older release": fault.NotSupported,
		"is still counting": fault.Busy, "does not answer": context.DeadlineExceeded} {
		// Only the server with the id 1 fails. The printed form of that id ends in "01".
		answers, err := askServers(t.Context(), "server", []cluster.ServiceID{0, 1, 2},
			func(_ context.Context, id cluster.ServiceID) (int, error) { return 1, []error{nil, failure, nil}[id] })
		if answers != nil || err == nil || !strings.Contains(err.Error(), "01 "+want) {
			t.Errorf("got %v, %v, want %q", answers, err, want)
		}
	}
}
