package move

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"ostor/fsbackend"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// The names of a move's files in the old store.
const (
	recordFile  = "move"
	lockFile    = "move.lock"
	stoppedFile = "move.stopped"
	doneFile    = "move.done"
)

// arrivalFile is the name of the file in the new store that has the Record of the move.
const arrivalFile = "moved-from"

// IsOwnFile reports whether a move makes a file with this name at the top of a store.
func IsOwnFile(name string) bool {
	return slices.Contains([]string{recordFile, lockFile, stoppedFile, doneFile, arrivalFile}, name)
}

var recordKind = control.Kind{Name: "move", Version: 1}

// Record describes a move. The old and the new store have the same record.
type Record struct {
	ID   string `json:"id"`   // a random text that identifies the move
	From string `json:"from"` // the absolute path of the old store
	To   string `json:"to"`   // the absolute path of the new store
}

// Append appends the encoded record to b. internal/control/FORMAT.md describes the format under
// "move".
func (r Record) Append(b []byte) []byte { return control.Append(b, recordKind, r) }

// DecodeRecord decodes the output of Append. It returns the errors of [control.Decode].
func DecodeRecord(b []byte) (Record, error) {
	var r Record
	if err := control.Decode(b, recordKind, &r); err != nil {
		return Record{}, err
	}
	if r.ID == "" || !filepath.IsAbs(r.From) || !filepath.IsAbs(r.To) {
		return Record{}, fault.New(fault.Corrupt, "the record of a move needs an id and two absolute paths")
	}
	return r, nil
}

// Stage says how far the move of a store has come.
type Stage int

// The stages, in their order.
const (
	NotMoving Stage = iota
	Copying         // the old store still serves while its files are copied
	Stopped         // neither store may serve until the move is done or the old store resumes
	Done            // the old store never serves again
)

// Read returns the record of the move that has store as its source, and the stage of that move. The
// stage is NotMoving if there is no such move.
func Read(store fsbackend.FS) (Record, Stage, error) {
	r, err := readRecord(store, recordFile)
	if errors.Is(err, fs.ErrNotExist) {
		return r, NotMoving, nil
	}
	if err != nil {
		return r, NotMoving, err
	}
	if done, err := fsbackend.Exists(store, doneFile); done || err != nil {
		return r, Done, err
	}
	if stopped, err := fsbackend.Exists(store, stoppedFile); stopped || err != nil {
		return r, Stopped, err
	}
	return r, Copying, nil
}

// IsBegun reports whether a move of the store has begun. A server must then begin a new home
// generation when it starts (rule 1 in doc.go).
func IsBegun(store fsbackend.FS) bool {
	// An error counts as false. The move then finds the server's files unsealed, and restarts the
	// server again.
	begun, _ := fsbackend.Exists(store, recordFile)
	return begun
}

// Arrival returns the record of the move that has dir as its target. It returns fs.ErrNotExist if
// there is none.
func Arrival(dir fsbackend.FS) (Record, error) { return readRecord(dir, arrivalFile) }

// IsUnfinishedCopy reports whether dir is the target of a move that has not made it a store yet.
func IsUnfinishedCopy(dir fsbackend.FS) bool {
	// Errors count as false, because the caller's next use of the directory will report them.
	begun, _ := fsbackend.Exists(dir, arrivalFile)
	isStore, err := fsbackend.Exists(dir, volumesDir)
	// If a store was moved into dir, and later moved away again, dir also lacks the directory of
	// volumes. But then it is no unfinished copy.
	isRetired, _ := fsbackend.Exists(dir, recordFile)
	return begun && err == nil && !isStore && !isRetired
}

func readRecord(fsys fsbackend.FS, name string) (Record, error) {
	b, err := fsbackend.ReadFile(fsys, name, control.MaxBytes)
	if err != nil {
		return Record{}, err
	}
	r, err := DecodeRecord(b)
	if err != nil {
		return r, fmt.Errorf("the file %s: %w", name, err)
	}
	return r, nil
}
