package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/health"
)

const alarmsDir = "control/alarms"

// A gateway raises its alarm again every RenewAlarm. An alarm expires after keptAlarm, so that the
// alarm of a killed gateway does not stay for ever.
const (
	RenewAlarm = time.Minute
	keptAlarm  = 5 * time.Minute
)

// GatewayProblem is what is wrong with a service that a gateway needs.
type GatewayProblem string

// The problems with the keys for SSE-KMS.
const (
	VaultTokenEnds    = GatewayProblem(health.VaultTokenEnds)
	VaultTokenRefused = GatewayProblem(health.VaultTokenRefused)
	VaultAway         = GatewayProblem(health.VaultAway)
	KeyFileUnusable   = GatewayProblem(health.KeyFileUnusable)
)

const targetFails = "target-"

// TargetFails returns the GatewayProblem which says that the named event target does not accept
// events.
func TargetFails(name string) GatewayProblem { return GatewayProblem(targetFails + name) }

// Target returns the name that was given to [TargetFails], "" for other problems.
func (p GatewayProblem) Target() string {
	if name, ok := strings.CutPrefix(string(p), targetFails); ok {
		return name
	}
	return ""
}

// Alarm says that a gateway has a problem (FORMAT.md). The gateway's log has the details.
type Alarm struct {
	Host    cluster.HostID
	Time    time.Time // when the alarm was raised, by the host's clock, in whole seconds
	Problem GatewayProblem
}

// Current reports whether the alarm has not expired yet.
func (a Alarm) Current(now time.Time) bool { return now.Sub(a.Time).Abs() < keptAlarm }

// file returns the path of the alarm's file. The file is empty: its name has the host, the time and
// the problem.
func (a Alarm) file() string {
	return alarmsDir + "/" + numberedName(cluster.ServiceID(a.Host), uint64(a.Time.Unix())) + "." + string(a.Problem)
}

// Raise creates the file of the alarm. The file is not synced, because a gateway checks for its
// problems again when it restarts.
func (a Alarm) Raise(fsys fsbackend.FS) error {
	if err := fsys.MkdirAll(alarmsDir); err != nil {
		return err
	}
	f, err := fsys.Create(a.file())
	switch {
	case errors.Is(err, fs.ErrExist): // another gateway of the host has the same problem
		return nil
	case err != nil:
		return err
	}
	return f.Close()
}

// End removes the file of the alarm, if it is there.
func (a Alarm) End(fsys fsbackend.FS) error {
	return fsbackend.RemoveIfExists(fsys, a.file())
}

// Alarms returns all alarms, including expired ones, sorted by host.
func Alarms(fsys fsbackend.FS) (alarms []Alarm, err error) {
	names, err := fsbackend.ListIfExists(fsys, alarmsDir)
	if err != nil {
		return nil, fmt.Errorf("discovery: list %s: %w", alarmsDir, err)
	}
	for _, name := range names {
		// A name is <host>.<seconds>.<problem>. The problem can have dots, in the name of a target.
		parts := strings.SplitN(name, ".", 3)
		if len(parts) < 3 {
			continue
		}
		if host, seconds, ok := parseNumbered(parts[0] + "." + parts[1]); ok {
			alarms = append(alarms, Alarm{cluster.HostID(host), time.Unix(int64(seconds), 0), GatewayProblem(parts[2])})
		}
	}
	return alarms, nil
}
