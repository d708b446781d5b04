package traffic

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

func exists(fsys fsbackend.FS, name string) bool {
	_, err := fsys.Stat(name)
	return err == nil
}

// Periods gives access to the traffic files of all gateways.
type Periods struct{ FS fsbackend.FS }

// Period is the traffic of one gateway during some time.
type Period struct {
	Gateway cluster.ServiceID
	Start   time.Time
	Length  time.Duration
	Over    bool   // nothing is added any more
	Items   []Item // only from Read; sorted by bucket and user
}

// overAfter is how long after the end of a period its last counts may still be written.
const overAfter = time.Minute

// Name returns the name of a period in the management API.
func (p *Period) Name() string {
	return "s3-usage-" + p.Gateway.String() + "-" + p.Start.UTC().Format(timeForm) + "-" +
		strconv.Itoa(int(p.Length.Seconds()))
}

// parseName reads the result of Name.
func parseName(name string) (p Period, err error) {
	rest, ok := strings.CutPrefix(name, "s3-usage-")
	gateway, file, found := strings.Cut(rest, "-")
	if ok && found {
		p, ok = parseFile(gateway, file)
	}
	// Comparing the name also refuses a text without the hyphen, and any other spelling of the
	// period.
	if !ok || p.Name() != name {
		return p, fault.New(fault.NotFound, "there is no usage %q", name)
	}
	return p, nil
}

// parseFile returns the period that a file in the directory of a gateway stands for. file is its
// name without the extension: the start time, a hyphen, and the length in seconds.
func parseFile(gateway, file string) (p Period, ok bool) {
	id, err := cluster.ParseID(gateway)
	start, seconds, _ := strings.Cut(file, "-")
	startTime, timeErr := time.Parse(timeForm, start)
	length, lengthErr := strconv.Atoi(seconds)
	p = Period{Gateway: cluster.ServiceID(id), Start: startTime, Length: time.Duration(length) * time.Second}
	p.Over = time.Since(startTime) > p.Length+overAfter
	const idDigits = 16
	return p, errors.Join(err, timeErr, lengthErr) == nil && len(gateway) == idDigits && length > 0
}

// file returns the path of the period's files, without an extension.
func (p *Period) file() string {
	return path.Join(Dir, p.Gateway.String(), p.Start.UTC().Format(timeForm)+"-"+strconv.Itoa(int(p.Length.Seconds())))
}

// List returns the periods whose names sort after the argument "after", in ascending order, and
// whether there are more. It returns at most limit periods, or all if limit is 0. If the argument
// "over" is true, it leaves out the periods that still grow.
func (s Periods) List(after string, limit int, over bool) (periods []Period, more bool, err error) {
	gateways, err := list(s.FS, Dir)
	if err != nil {
		return nil, false, err
	}
	for _, gateway := range gateways {
		// Skip a gateway if the names of all its periods sort before the argument "after". "~"
		// sorts behind anything that can follow the gateway's id in a name.
		if "s3-usage-"+gateway+"~" < after {
			continue
		}
		files, err := list(s.FS, path.Join(Dir, gateway))
		if err != nil {
			return nil, false, err
		}
		for i, file := range files {
			// A period has a .log file while it grows, and a .sum file with its totals once it is
			// over. Strip either extension to get the base name.
			base, isLog := strings.CutSuffix(file, ".log")
			base, isSum := strings.CutSuffix(base, ".sum")
			p, ok := parseFile(gateway, base)
			p.Over = p.Over || isSum
			if !ok || p.Name() <= after {
				continue
			}
			if over && !p.Over {
				continue
			}
			// If a period has both a .log and a .sum file, list only the .sum file, which comes
			// next.
			if isLog && i+1 < len(files) && files[i+1] == base+".sum" {
				continue
			}
			if limit > 0 && len(periods) == limit {
				return periods, true, nil
			}
			periods = append(periods, p)
		}
	}
	return periods, false, nil
}

// list returns the names in a directory, without those that the file system has put there. A
// missing directory is empty.
func list(fsys fsbackend.FS, dir string) ([]string, error) {
	names, err := fsys.List(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return slices.DeleteFunc(names, fsbackend.IsClutter), err
}

// maxFile bounds a file that is read. It leaves room for maxLogBytes and one more line.
const maxFile = 256 << 20

// Read returns the period with the given name. It has one item for each pair of a bucket and a user
// who sent requests to it.
func (s Periods) Read(name string) (Period, error) {
	p, err := parseName(name)
	if err != nil {
		return p, err
	}
	// Try the sums a second time, because the gateway may replace the log by the sums between the
	// first two reads.
	found, err := s.readItems(&p, ".sum", ".log", ".sum")
	if err == nil && !found {
		err = fault.New(fault.NotFound, "there is no usage %q", name)
	}
	p.Items = withoutOwners(p.Items)
	return p, err
}

// withoutOwners joins sorted items that differ only in the owner of the bucket.
func withoutOwners(items []Item) (joined []Item) {
	for _, item := range items {
		item.Owner = 0
		if n := len(joined); n > 0 && joined[n-1].Key == item.Key {
			joined[n-1].Add(item.Counts)
			continue
		}
		joined = append(joined, item)
	}
	return joined
}

// readItems sets the items of a period from the first of its files that has them, trying the
// extensions in order. The result "found" is false if none of these files exists.
func (s Periods) readItems(p *Period, extensions ...string) (found bool, err error) {
	sum := map[Key]Counts{}
	for _, extension := range extensions {
		b, err := fsbackend.ReadFile(s.FS, p.file()+extension, maxFile)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return false, err
		}
		found = true
		// decode adds the file's counts to sum, and returns the number of valid lines. A .sum file
		// has the final totals, but without a valid line it may be unfinished, so go on to the next
		// file. A log is used even if it is empty.
		if decode(b, sum) > 0 || extension == ".log" {
			p.Over = p.Over || extension == ".sum"
			break
		}
	}
	for k, c := range sum {
		p.Items = append(p.Items, Item{k, c})
	}
	slices.SortFunc(p.Items, compare)
	return found, nil
}

// Each calls f for each period that ended after from, and not after to. It includes periods that
// were deleted less than a day ago.
func (s Periods) Each(from, to time.Time, f func(*Period)) error {
	gateways, err := list(s.FS, Dir)
	if err != nil {
		return err
	}
	for _, gateway := range gateways {
		files, err := list(s.FS, path.Join(Dir, gateway))
		if err != nil {
			return err
		}
		last := "" // the name of the previous period, whose further files are skipped
		for _, file := range files {
			base := strings.TrimSuffix(file, path.Ext(file))
			p, ok := parseFile(gateway, base)
			// Skip foreign files, further files of the last period, and periods that end outside
			// (from, to].
			if end := p.Start.Add(p.Length); !ok || base == last || !end.After(from) || end.After(to) {
				continue
			}
			last = base
			// A gateway appends counts to the period's .log file, and finally replaces that file by
			// a .sum file with the totals. Try the .sum file twice, because the replacement may
			// happen between the reads.
			if _, err := s.readItems(&p, ".sum", ".log", deleted, ".sum"); err != nil {
				return err
			}
			f(&p)
		}
	}
	return nil
}

// deleted is the extension that the file of a period gets when the period is deleted. The file
// stays for a day, because package history may need it.
const deleted = ".deleted"

// Delete hides a period from List and Read, by giving its file the extension ".deleted". It returns
// fault.Denied while the period's gateway still adds counts to it.
func (s Periods) Delete(name string) error {
	p, err := parseName(name)
	if err != nil {
		return err
	}
	// The period still grows if its time is not over, and it has a .log file but no .sum file yet.
	if !p.Over && !exists(s.FS, p.file()+".sum") && exists(s.FS, p.file()+".log") {
		return fault.New(fault.Denied, "%s still grows: delete it after %s", name,
			p.Start.Add(p.Length+overAfter).Format(time.RFC3339))
	}
	found := false
	// Both files get the same new name. Rename the .sum file last, so that its totals replace the
	// log if both files exist.
	for _, extension := range []string{".log", ".sum"} {
		switch err := s.FS.Rename(p.file()+extension, p.file()+deleted); {
		case err == nil:
			found = true
		case !errors.Is(err, fs.ErrNotExist):
			return err
		}
	}
	if !found {
		return fault.New(fault.NotFound, "there is no usage %q", name)
	}
	return s.FS.SyncDir(path.Dir(p.file()))
}

// removeOld removes the files that are older than keep, and the files of deleted periods that ended
// more than a day ago. It checks two directories: that of the gateway whose id is in self, and that
// of one random gateway, which may be gone for good. So the work does not grow with the number of
// gateways. Errors do no harm: the next gateway tries again.
func removeOld(fsys fsbackend.FS, self string, now time.Time, keep time.Duration) {
	gateways, err := list(fsys, Dir)
	if err != nil || len(gateways) == 0 {
		return
	}
	for _, gateway := range []string{self, gateways[rand.IntN(len(gateways))]} {
		files, err := list(fsys, path.Join(Dir, gateway))
		if err != nil {
			return
		}
		// Remove the empty directory of another gateway.
		if len(files) == 0 && gateway != self {
			_ = fsys.Remove(path.Join(Dir, gateway))
		}
		for _, file := range files {
			extension := path.Ext(file)
			p, ok := parseFile(gateway, strings.TrimSuffix(file, extension))
			age := now.Sub(p.Start.Add(p.Length))
			isDueAfterDeletion := extension == deleted && age > 24*time.Hour
			if ok && (age > keep || isDueAfterDeletion) {
				_ = fsys.Remove(path.Join(Dir, gateway, file))
			}
		}
	}
}
