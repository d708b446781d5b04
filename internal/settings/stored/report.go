package stored

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"

	"ostor/discovery"
	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
	"ostor/internal/settings"
)

// ReportPrefix is the start of a report's file name in the directory of its host. A number follows
// it.
const ReportPrefix = "settings."

var reportKind = control.Kind{Name: "host-settings", Version: 1}

// Report says with which settings the agent of a host runs. It has no secrets.
type Report struct {
	Host cluster.HostID `json:"host"`
	Name string         `json:"hostname"`
	// Settings has, by name, each setting that the cluster can set for its hosts, or that should be
	// equal on all hosts.
	Settings map[string]Running `json:"settings"`
	// Variables has the names of the agent's environment variables that hold a secret but are not
	// settings of ostor.
	Variables []string `json:"variables,omitempty"`
}

// Running is a value with which a host runs.
type Running struct {
	Value  string          `json:"value"`
	Source settings.Source `json:"origin"`
}

// Describe returns the Settings for the report of an agent, with their secrets hidden.
func Describe(fields settings.Fields, sources settings.Sources) map[string]Running {
	all := map[string]Running{}
	for _, s := range settings.UsedBy(settings.Agentd) {
		shared, isSet := sources.Cluster[s.Name]
		shown := s.Shown(fields.Get(s).Text)
		switch {
		case !s.IsShared() && !s.Equal: // Each host has its own value, so there is nothing to compare.
		case slices.Contains(sources.Own, s.Name):
			all[s.Name] = Running{shown, settings.FromHost}
		case isSet:
			all[s.Name] = Running{shared, settings.FromCluster}
		default:
			all[s.Name] = Running{shown, settings.FromDefault}
		}
	}
	return all
}

func hostDir(host cluster.HostID) string { return discovery.HostsDir + "/" + host.String() }

// Publish replaces the report of the host r.Host. Each report gets a new file name, because other
// hosts may have cached the content under an old name.
func (r *Report) Publish(fsys fsbackend.FS, now time.Time) error {
	old, err := reportNumbers(fsys, r.Host)
	if err != nil {
		return err
	}
	// The number in the name is the time, but it must grow even if the clock has gone back.
	next := uint64(now.UnixMicro())
	if len(old) > 0 {
		next = max(next, slices.Max(old)+1)
	}
	f, err := fsys.Create(reportFile(r.Host, next))
	if err != nil {
		return fmt.Errorf("report the settings: %w", err)
	}
	_, err = f.WriteAt(r.Append(nil), 0)
	if err := errors.Join(err, f.Close()); err != nil {
		return fmt.Errorf("report the settings: %w", errors.Join(err, fsys.Remove(reportFile(r.Host, next))))
	}
	return removeReports(fsys, r.Host, old)
}

// Withdraw removes the report of a host whose agent stops. Otherwise a stale report would stay if
// the next agent is of a release that writes no reports.
func Withdraw(fsys fsbackend.FS, host cluster.HostID) error {
	numbers, err := reportNumbers(fsys, host)
	if err != nil {
		return err
	}
	return removeReports(fsys, host, numbers)
}

// removeReports removes the reports of a host that have the given numbers.
func removeReports(fsys fsbackend.FS, host cluster.HostID, numbers []uint64) error {
	for _, n := range numbers {
		if err := fsys.Remove(reportFile(host, n)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("remove a report of settings: %w", err)
		}
	}
	return nil
}

func reportFile(host cluster.HostID, n uint64) string {
	return hostDir(host) + "/" + ReportPrefix + strconv.FormatUint(n, 10)
}

// reportNumbers returns the numbers of the reports of a host, ascending.
func reportNumbers(fsys fsbackend.FS, host cluster.HostID) (numbers []uint64, _ error) {
	names, err := fsbackend.ListIfExists(fsys, hostDir(host))
	if err != nil {
		return nil, fmt.Errorf("list the reports of settings: %w", err)
	}
	for _, name := range names {
		digits, isReport := strings.CutPrefix(name, ReportPrefix)
		// Accept only numbers of 63 bits, so that Publish can add 1 without an overflow.
		if n, err := strconv.ParseUint(digits, 10, 63); isReport && err == nil {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// readReport returns the newest report of a host that can be read, or nil.
func readReport(fsys fsbackend.FS, host cluster.HostID) (*Report, error) {
	numbers, err := reportNumbers(fsys, host)
	if err != nil {
		return nil, err
	}
	for _, n := range slices.Backward(numbers) {
		b, err := fsbackend.ReadFile(fsys, reportFile(host, n), control.MaxBytes)
		if err != nil {
			continue
		}
		if r, err := DecodeReport(b); err == nil && r.Host == host {
			return r, nil
		}
	}
	return nil, nil
}

// Append appends the report to b, encoded as a control file of the kind "host-settings"
// (internal/control/FORMAT.md).
func (r *Report) Append(b []byte) []byte { return control.Append(b, reportKind, r) }

// DecodeReport decodes the output of Append. It returns the errors of [control.Decode], and
// fault.Corrupt for impossible values.
func DecodeReport(b []byte) (*Report, error) {
	r := new(Report)
	if err := control.Decode(b, reportKind, r); err != nil {
		return nil, err
	}
	if r.Host == 0 || !discovery.IsHostName(r.Name) {
		return nil, fault.New(fault.Corrupt, "a report of settings lacks its host, or has an invalid name for it")
	}
	return r, nil
}
