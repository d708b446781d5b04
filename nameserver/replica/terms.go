package replica

import (
	"errors"
	"io/fs"
	"slices"
	"strconv"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/cluster"
)

// Dir has one directory for each name server that has had a partner. The names in these directories
// are never removed or used again:
//
//	control/replicas/<home>/<term>.begun  a file: the term has begun
//	control/replicas/<home>/<term>.ended  a directory: the home has ended the term
//	                                      a file: its partner has ended the term
//	control/replicas/<home>/waiting/      only on CephFS; it has no lasting files (silent.go)
//
// Both members may try to end a term at the same time. Only one of them can create the name, and
// the type of the entry shows which one it was. So a member that crashes after it has created the
// name can find out later that it has ended the term.
const Dir = "control/replicas"

func begunName(term uint64) string { return fsbackend.GenerationName(term) + ".begun" }
func endedName(term uint64) string { return fsbackend.GenerationName(term) + ".ended" }

// termFiles is the directory below Dir that has the files about the terms of one name server's
// records.
type termFiles struct {
	fs  fsbackend.FS
	dir string
}

func termFilesOf(fsys fsbackend.FS, home cluster.ServiceID) termFiles {
	return termFiles{fsys, Dir + "/" + home.String()}
}

// exist reports whether the directory exists, which means that the name server has had a partner at
// some time.
func (t termFiles) exist() (bool, error) {
	return fsbackend.Exists(t.fs, t.dir)
}

// createDir creates the directory, and syncs all directories above it, beginning with the root of
// the mount.
func (t termFiles) createDir() error {
	if err := t.fs.MkdirAll(t.dir); err != nil {
		return err
	}
	for _, d := range []string{"", "control", Dir} {
		if err := t.fs.SyncDir(d); err != nil {
			return err
		}
	}
	return nil
}

// newest returns the last term that has a file, or 0.
func (t termFiles) newest() (uint64, error) {
	list, err := t.fs.List(t.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return 0, err
	}
	var newest uint64
	for _, name := range list {
		// A file's name is the number of its term, followed by ".begun" or ".ended". Ignore all
		// other files.
		digits, _, _ := strings.Cut(name, ".")
		term, err := strconv.ParseUint(digits, 10, 64)
		if err == nil && (name == begunName(term) || name == endedName(term)) {
			newest = max(newest, term)
		}
	}
	return newest, nil
}

// begin marks the beginning of a term. It may be called again for the same term.
func (t termFiles) begin(term uint64) error {
	f, err := t.fs.Create(t.dir + "/" + begunName(term))
	if err == nil {
		err = f.Close()
	}
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return t.fs.SyncDir(t.dir)
}

// ended reports whether one of the members has ended a term.
func (t termFiles) ended(term uint64) (bool, error) {
	return fsbackend.Exists(t.fs, t.dir+"/"+endedName(term))
}

// goesOn reports whether, when the call began, the term had not ended and the next term had not
// begun. That needs a mount that shows at once the files that other hosts create.
func (t termFiles) goesOn(term uint64) (bool, error) {
	// Either of these names proves that the term is over.
	later := []string{endedName(term), begunName(term + 1)}
	if !fsbackend.OnCephFS(t.fs) {
		names, err := t.fs.List(t.dir)
		return !slices.Contains(names, later[0]) && !slices.Contains(names, later[1]), err
	}
	// On CephFS, a listing would wait if the lost host was the last to change the directory. A
	// look-up of one name does not wait.
	// Contact the metadata server first, so that the look-ups are not answered from a stale cache.
	if err := fsbackend.ConfirmSession(t.fs, t.dir); err != nil {
		return false, err
	}
	for _, name := range later {
		exists, err := fsbackend.Exists(t.fs, t.dir+"/"+name)
		if err != nil || exists {
			return false, err
		}
	}
	return true, nil
}

// waitingRoom returns the directory in which members wait for a lost host.
func (t termFiles) waitingRoom() string { return t.dir + "/waiting" }

// end tries to end a term on behalf of one member: the name server to which the records belong if
// home is set, and otherwise its partner. It reports whether that member has won, now or earlier.
// After an error the result is unknown, and the caller has to try again.
func (t termFiles) end(term uint64, home bool) (won bool, err error) {
	name := t.dir + "/" + endedName(term)
	// The two members create the same name, one as a directory and the other as a file.
	if home {
		err = t.fs.MkdirAll(name)
	} else {
		var f fsbackend.File
		f, err = t.fs.Create(name)
		if err == nil {
			err = f.Close()
		}
	}

	// The creation fails if the name exists, so the type of the entry decides, and not err. Read
	// the type only after the sync, so that the result is durable.
	if syncErr := t.fs.SyncDir(t.dir); syncErr != nil {
		return false, errors.Join(err, syncErr)
	}
	info, statErr := t.fs.Stat(name)
	if statErr != nil {
		return false, errors.Join(err, statErr)
	}
	return info.Dir == home, nil
}
