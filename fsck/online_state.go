package fsck

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"ostor/internal/base/checksum"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// State is how far the check of a running volume has come. FORMAT.md describes its fields.
type State struct {
	ID    uint64    `json:"id,string"`
	Begun time.Time `json:"begun"`
	Step  step      `json:"step"` // 0 until the check has begun
	Tasks []task    `json:"tasks"`
	Done  int64     `json:"done"`
	Total int64     `json:"total"`

	Links    int64     `json:"links"`
	Orphans  int64     `json:"orphans"`
	Problems int64     `json:"problems"`
	Findings []finding `json:"findings"` // the first maxFindings of the problems
}

// task is the work that is left of one step of the check on one server.
type task struct {
	Service cluster.ServiceID `json:"service"`
	// Read counts the entries, names or objects that have been checked, for the progress report.
	Read int64 `json:"read"`

	// Slots and Key say where the step stepNames continues: they are the slots to check, and the
	// key in the name server's engine at which to go on.
	Slots cluster.SlotSet `json:"slots,omitzero"`
	Key   []byte          `json:"key,omitempty"`

	// Blocks says at which object and block the step stepObjects continues. Orphans is the number
	// of orphans found so far.
	Blocks  cluster.BlockCursor `json:"blocks,omitzero"`
	Orphans int64               `json:"orphans,omitempty"`
}

// finding is a problem in the form in which the State stores it.
type finding struct {
	Service cluster.ServiceID `json:"service"`
	Text    string            `json:"text"`
}

func (f finding) problem() Problem {
	return Problem{Service: f.Service, Err: fault.New(fault.Corrupt, "%s", f.Text)}
}

const (
	stateVersion = 1
	maxFindings  = 1000
)

// add counts, stores and reports findings, except those that the State has already.
func (st *State) add(findings []finding, report func(Problem)) {
	for _, f := range findings {
		if slices.Contains(st.Findings, f) {
			continue
		}
		st.Problems++
		if len(st.Findings) < maxFindings {
			st.Findings = append(st.Findings, f)
		}
		report(f.problem())
	}
}

// Encode returns the State as the content of a file: see FORMAT.md.
func (st *State) Encode() ([]byte, error) {
	body, err := json.Marshal(st)
	return append([]byte(stateHeader(body)+"\n"), body...), err
}

func stateHeader(body []byte) string {
	return fmt.Sprintf("ostor fsck %d %08x", stateVersion, checksum.CRC32C(body))
}

// DecodeState decodes the result of Encode. It returns fault.Corrupt for anything else.
func DecodeState(b []byte) (*State, error) {
	header, body, _ := bytes.Cut(b, []byte("\n"))
	var st State
	intact := string(header) == stateHeader(body) && json.Unmarshal(body, &st) == nil
	if !intact || st.Step < 0 || st.Step > stepObjects {
		return nil, fault.New(fault.Corrupt, "it is damaged, or another release of ostor wrote it")
	}
	return &st, nil
}
