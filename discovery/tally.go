package discovery

import (
	"fmt"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// Each object server of a volume counts its orphans and writes the count to
// volumes/<volume>/orphans/<object server>.<number>. Before an object server frees orphans, it adds
// up the counts of all of them: a few orphans on each of many servers may be many in the volume.
const orphansDir = "orphans"

var orphansKind = control.Kind{Name: "orphans", Version: 1}

// Tally is the number of orphans that one object server has counted.
type Tally struct {
	Server cluster.ServiceID
	Wall   time.Time // when the server counted, by its host's clock, in milliseconds

	// OrphanCount has the number of objects that the server has looked up at the name servers, and
	// the number of these that no name server knew.
	cluster.OrphanCount
}

// TallyOrphans publishes the count of an object server and returns the sum over all object servers
// of the volume. It returns fault.Unavailable when one of them has not counted for longer than
// maxAge.
func TallyOrphans(fsys fsbackend.FS, volume cluster.ServiceID, own Tally,
	maxAge time.Duration) (sum cluster.OrphanCount, err error) {
	v, err := LoadVolume(fsys, volume)
	if err != nil {
		return sum, err
	}
	own.Wall = own.Wall.UTC().Truncate(time.Millisecond)
	if err := publishTally(fsys, volume, own); err != nil {
		return sum, fmt.Errorf("discovery: count of orphans of %s: %w", own.Server, err)
	}
	names, err := fsys.List(VolumeDir(volume) + "/" + orphansDir)
	if err != nil {
		return sum, fmt.Errorf("discovery: counts of orphans: %w", err)
	}
	// Group the names by server, so that each server's lookup does not scan all names.
	byServer := map[string][]string{}
	for _, name := range names {
		server, _, _ := strings.Cut(name, ".")
		byServer[server] = append(byServer[server], name)
	}
	for _, id := range v.Objects() {
		t, err := readTally(fsys, volume, id, byServer[id.String()])
		if err != nil {
			return sum, err
		}
		if own.Wall.Sub(t.Wall) > maxAge {
			return sum, notCounted(id, "since "+t.Wall.Format(time.RFC3339))
		}
		sum = sum.Add(t.OrphanCount)
	}
	return sum, nil
}

// notCounted returns the error for an object server without a recent count of its orphans. when
// ends the message.
func notCounted(id cluster.ServiceID, when string) error {
	return fault.Wrap(fault.Unavailable, cluster.ErrNotCounted, "object server %s has not counted its orphans %s",
		id, when)
}

// publishTally writes a count durably under a new name, and removes older counts.
func publishTally(fsys fsbackend.FS, volume cluster.ServiceID, t Tally) error {
	dir := VolumeDir(volume) + "/" + orphansDir
	names, err := listOrMake(fsys, dir)
	if err != nil {
		return err
	}
	all, last := numbersOf(names, t.Server)
	if err := createFile(fsys, dir+"/"+numberedName(t.Server, last+1), t.Append(nil)); err != nil {
		return err
	}
	for _, n := range all {
		// The previous count stays, because another host may be about to read it.
		if n < last {
			_ = fsys.Remove(dir + "/" + numberedName(t.Server, n))
		}
	}
	return nil
}

// readTally returns the newest count of orphans of an object server. names are the names of that
// server's files in orphansDir.
func readTally(fsys fsbackend.FS, volume, id cluster.ServiceID, names []string) (Tally, error) {
	_, n := numbersOf(names, id)
	if n == 0 {
		return Tally{}, notCounted(id, "yet")
	}
	name := VolumeDir(volume) + "/" + orphansDir + "/" + numberedName(id, n)
	b, err := readFile(fsys, name)
	if err != nil {
		return Tally{}, fault.Wrap(fault.Unavailable, err, "discovery: count of orphans of %s", id)
	}
	t, err := DecodeTally(b)
	if err == nil && t.Server != id {
		err = misplaced(name, fmt.Sprintf("count of object server %s", t.Server))
	}
	if err != nil { // the file is damaged or incomplete, and the server will write a new one
		return Tally{}, fault.Wrap(fault.Unavailable, err, "discovery: count of orphans %s", name)
	}
	return t, nil
}

// orphansFile is the content of the file of a Tally.
type orphansFile struct {
	Server   cluster.ServiceID `json:"object_server"`
	Wall     time.Time         `json:"time"`
	Examined int64             `json:"examined"`
	Unknown  int64             `json:"unknown"`
}

// Append encodes t as a control file (internal/control/FORMAT.md, "orphans"), and appends the bytes
// to b.
func (t Tally) Append(b []byte) []byte {
	return control.Append(b, orphansKind, orphansFile{t.Server, t.Wall, t.Examined, t.Unknown})
}

// DecodeTally decodes the output of Append. It returns the errors of [control.Decode].
func DecodeTally(b []byte) (Tally, error) {
	var f orphansFile
	if err := control.Decode(b, orphansKind, &f); err != nil {
		return Tally{}, err
	}
	return Tally{f.Server, f.Wall, cluster.OrphanCount{Examined: f.Examined, Unknown: f.Unknown}}, nil
}
