package discovery

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/control/format1"
	"ostor/internal/fault"
)

// HostsDir holds a directory for each host, with the records of the host's boots (package lease)
// and its heartbeats.
const HostsDir = "control/hosts"

// Limits of a heartbeat.
const (
	MaxRunning       = 4096
	MaxHostBytes     = 255 // the maximum length of a host's name
	MaxTroubleBytes  = 255
	maxUptimeSeconds = 1 << 32
)

// keptHeartbeats is how many heartbeats of a host are kept. Old ones stay for a while, because
// another host may have listed one and be about to read it.
const keptHeartbeats = 3

var heartbeatKind = control.Kind{Name: "heartbeat", Version: 1}

// Condition is the state of a service on its host.
type Condition string

// The conditions of a service.
const (
	// Starting says that the service does not serve yet. Its process runs, or is about to be
	// restarted.
	Starting Condition = "starting"
	// Active says that the service serves.
	Active Condition = "active"
	// Failed says that the host has given the service up for a while, so another host should take
	// it.
	Failed Condition = "failed"
)

// Heartbeat shows that a host's agent is alive, and reports its services. It is a hint: ownership
// does not depend on it.
type Heartbeat struct {
	Host cluster.HostID `json:"host"`
	Boot uint64         `json:"boot"` // number of the host's boot
	// Seq is the heartbeat's sequence number, from which its file gets its name. It counts from 1,
	// and a host never uses a number twice.
	Seq      uint64    `json:"sequence"`
	Wall     time.Time `json:"time"`     // when the heartbeat was written, by the host's clock
	Leaving  bool      `json:"leaving"`  // the agent has stopped its services and is about to exit
	Hostname string    `json:"hostname"` // printable ASCII without spaces; "" = unknown

	// Addresses are where the agent answers pings, in the same form as in Owner. There are at most
	// MaxAddresses.
	Addresses []string `json:"addresses,omitempty"`
	// Trouble says in printable ASCII why the host cannot start services. It is "" if the host can.
	Trouble string    `json:"trouble,omitempty"`
	Running []Running `json:"-"` // the host's services, ascending by id; at most MaxRunning

	// Since is the sequence number of the first heartbeat that said the same as this one, apart
	// from times and counts, or 0 if that is not known. It is published through [Alive], and not in
	// the heartbeat's file.
	Since uint64 `json:"-"`
	// Unit is the time unit N of the host's lease profile, or 0 if that is not known. It is
	// published through [Alive], and not in the heartbeat's file.
	Unit time.Duration `json:"-"`
}

// Running is a service in a heartbeat.
type Running struct {
	Service   cluster.ServiceID `json:"service"`
	Condition Condition         `json:"condition"`
	Uptime    time.Duration     `json:"-"` // in whole seconds; 0 unless the service is active
	// Restarts counts the restarts since this agent began to run the service.
	Restarts uint64 `json:"restarts"`
	Address  string `json:"address,omitempty"` // "" = not known
}

// Lists reports whether the host runs the service, or tries to.
func (h *Heartbeat) Lists(id cluster.ServiceID) bool {
	c := h.Condition(id)
	return c == Starting || c == Active
}

// Condition returns the condition of a service, "" when the host does not have it.
func (h *Heartbeat) Condition(id cluster.ServiceID) Condition {
	for i := range h.Running {
		if h.Running[i].Service == id {
			return h.Running[i].Condition
		}
	}
	return ""
}

// SameAs reports whether two heartbeats of a host say the same, apart from times and counts.
func (h *Heartbeat) SameAs(o *Heartbeat) bool {
	return h.Host == o.Host && h.Boot == o.Boot && h.Leaving == o.Leaving && h.Hostname == o.Hostname &&
		h.Trouble == o.Trouble && slices.Equal(h.Addresses, o.Addresses) &&
		slices.EqualFunc(h.Running, o.Running, func(a, b Running) bool {
			return a.Service == b.Service && a.Condition == b.Condition && a.Address == b.Address
		})
}

func heartbeatDir(h cluster.HostID) string { return HostsDir + "/" + h.String() }

// Hosts returns the ids of all hosts that use this mount, or did so a short time ago, ascending.
func Hosts(fsys fsbackend.FS) ([]cluster.HostID, error) {
	ids, err := listIDs(fsys, HostsDir)
	hosts := make([]cluster.HostID, len(ids))
	for i, id := range ids {
		hosts[i] = cluster.HostID(id)
	}
	return hosts, err
}

// LastHeartbeat returns the number of the newest heartbeat of a host, 0 when it has none.
func LastHeartbeat(fsys fsbackend.FS, h cluster.HostID) (uint64, error) {
	names, err := fsbackend.ListIfExists(fsys, heartbeatDir(h))
	if err != nil {
		return 0, fmt.Errorf("discovery: heartbeats of host %s: %w", h, err)
	}
	const noSuffix = ""
	_, last := numbers(names, noSuffix)
	return last, nil
}

// LastCompleteHeartbeat returns the newest heartbeat of a host that was written completely. Its Seq
// is 0 when there is none. begun is the number of the newest file. It is higher than Seq while the
// host writes a heartbeat, and it stays higher if the host loses its power at that moment.
func LastCompleteHeartbeat(fsys fsbackend.FS, h cluster.HostID) (last Heartbeat, begun uint64, err error) {
	names, err := fsbackend.ListIfExists(fsys, heartbeatDir(h))
	if err != nil {
		return Heartbeat{}, 0, fmt.Errorf("discovery: heartbeats of host %s: %w", h, err)
	}
	const noSuffix = ""
	all, begun := numbers(names, noSuffix)
	slices.Sort(all)
	// A heartbeat that vanishes before it is read may have been complete. So if no other heartbeat
	// is complete, return the error of that read.
	var vanished error
	for _, seq := range slices.Backward(all) {
		beat, err := ReadHeartbeat(fsys, h, seq)
		switch {
		case isIncomplete(err):
			// Try the heartbeat before this one.
		case errors.Is(err, fault.NotFound):
			vanished = err
		default:
			return beat, begun, err
		}
	}
	return Heartbeat{}, begun, vanished
}

// isIncomplete reports whether err, an error of ReadHeartbeat, says that the file is empty or
// damaged. A file that a newer release has written does not count.
func isIncomplete(err error) bool {
	if errors.Is(err, fault.Unavailable) {
		return true
	}
	return errors.Is(err, fault.Corrupt) && !fault.IsNewer(err)
}

// ForgetHost removes the directory of a host, and its entries in control/alive, so that other hosts
// stop listing it.
//
// The host may still exist. When it comes back, it creates its directory again, with the same
// number for the same boot (package lease). Until then, other hosts have to wait longer before they
// take over a service whose last owner was killed on this host.
func ForgetHost(fsys fsbackend.FS, h cluster.HostID) error {
	for _, dir := range []string{aliveDir, heartbeatDir(h)} {
		names, err := fsbackend.ListIfExists(fsys, dir)
		if err != nil {
			return fmt.Errorf("discovery: forget host %s: %w", h, err)
		}
		for _, n := range names {
			// aliveDir also has the entries of other hosts.
			if dir == aliveDir && !strings.HasPrefix(n, h.String()+".") {
				continue
			}
			if err := fsbackend.RemoveIfExists(fsys, dir+"/"+n); err != nil {
				return fmt.Errorf("discovery: forget host %s: %w", h, err)
			}
		}
	}
	// If the host comes back at this moment, its directory has new files. Then the removal fails,
	// and the new files stay.
	if err := fsbackend.RemoveIfExists(fsys, heartbeatDir(h)); err != nil {
		return fmt.Errorf("discovery: forget host %s: %w", h, err)
	}
	return nil
}

// aliveDir has an empty file for each host, named <host>.<sequence>.<since>. sequence is the number
// of the host's newest heartbeat, and since is the number of the first heartbeat that said the
// same. So one listing shows which hosts are alive, and whose heartbeats have changed.
//
// A host's file may be missing. Then only the host's own directory shows its heartbeats.
const aliveDir = "control/alive"

// SignOfLife is a host's sign of life: what the file names in control/alive say about the host.
type SignOfLife struct {
	Seq uint64 // the number of the host's newest heartbeat
	// Since is the number of the first heartbeat that said the same as the newest one, or 0 if that
	// is not known. See Heartbeat.Since.
	Since uint64
	// Unreachable is the number of the host's newest report of unreachable hosts, or 0 if it has
	// made none.
	Unreachable uint64
	// Unit is Heartbeat.Unit. Agents up to 0.5.0 do not publish it.
	Unit time.Duration
}

// Alive returns the signs of life of all hosts. It costs one listing.
func Alive(fsys fsbackend.FS) (map[cluster.HostID]SignOfLife, error) {
	names, err := fsbackend.ListIfExists(fsys, aliveDir)
	if err != nil {
		return nil, fmt.Errorf("discovery: living hosts: %w", err)
	}
	all := make(map[cluster.HostID]SignOfLife, len(names))
	// Find the newest heartbeat of each host, and its newest report of unreachable hosts. Each of
	// the two numbers is in the name of its own file.
	for _, n := range names {
		if h, s, ok := parseSign(n); ok && s.Seq > all[h].Seq {
			s.Unreachable = all[h].Unreachable
			all[h] = s
		} else if h, seq, ok := parseUnreachable(n); ok && seq > all[h].Unreachable {
			s := all[h]
			s.Unreachable = seq
			all[h] = s
		}
	}
	// Add the time unit of each host's lease profile. The units are in the names of separate files.
	for _, n := range names {
		h, unit, ok := parseUnit(n)
		if s, lives := all[h]; ok && lives {
			// For a moment after a change of its profile, a host has two files with a unit.
			s.Unit = max(s.Unit, unit)
			all[h] = s
		}
	}
	return all, nil
}

// unitSuffix ends the file name in aliveDir that gives the time unit N of a host's lease profile:
// <host>.<microseconds>.unit. The unit is not a field of the heartbeat, because that would need a
// new version of the heartbeat file, which older agents cannot read.
const unitSuffix = ".unit"

// parseUnit parses a name in aliveDir that gives the time unit of a host's lease profile:
// <host>.<microseconds>.unit. A unit of more than an hour is invalid.
func parseUnit(name string) (h cluster.HostID, unit time.Duration, ok bool) {
	name, ok = strings.CutSuffix(name, unitSuffix)
	id, micros, valid := parseNumbered(name)
	if !ok || !valid || micros > uint64(time.Hour.Microseconds()) {
		return 0, 0, false
	}
	return cluster.HostID(id), time.Duration(micros) * time.Microsecond, true
}

// publishUnit creates the file that gives the time unit of a host's lease profile, and removes the
// host's other such files. names is a listing of aliveDir. An agent that exits publishes no unit,
// because the host's next agent may be of an older release that knows no units.
func publishUnit(fsys fsbackend.FS, h Heartbeat, names []string) {
	wanted := ""
	if h.Unit > 0 && !h.Leaving {
		wanted = numberedName(cluster.ServiceID(h.Host), uint64(h.Unit.Microseconds())) + unitSuffix
	}
	// Errors are ignored, as for the sign of life: the heartbeat itself is durable.
	if wanted != "" && !slices.Contains(names, wanted) {
		if f, err := fsys.Create(aliveDir + "/" + wanted); err == nil {
			_ = f.Close()
		}
	}
	for _, n := range names {
		if host, _, ok := parseUnit(n); ok && host == h.Host && n != wanted {
			_ = fsys.Remove(aliveDir + "/" + n)
		}
	}
}

// parseSign parses the name of a sign of life in aliveDir: <host>.<sequence>.<since>.
func parseSign(name string) (h cluster.HostID, s SignOfLife, ok bool) {
	at := strings.LastIndexByte(name, '.')
	if at < 0 {
		return 0, s, false
	}
	id, seq, ok := parseNumbered(name[:at])
	since, valid := parseNumber(name[at+1:])
	return cluster.HostID(id), SignOfLife{Seq: seq, Since: since}, ok && valid
}

// publishSign replaces the sign of life of a host. Errors are ignored, because the heartbeat itself
// is durable.
func publishSign(fsys fsbackend.FS, h Heartbeat) {
	names, err := listOrMake(fsys, aliveDir)
	if err != nil {
		return
	}
	publishUnit(fsys, h, names)
	// The name of a sign of life is <host>.<Seq>.<Since>. If Since is not known, Seq takes its
	// place.
	since := fsbackend.GenerationName(cmp.Or(h.Since, h.Seq))
	f, err := fsys.Create(aliveDir + "/" + numberedName(cluster.ServiceID(h.Host), h.Seq) + "." + since)
	if err != nil {
		return
	}
	_ = f.Close()
	// Remove the host's older signs. The listing was made before the new one existed.
	for _, n := range names {
		if host, _, ok := parseSign(n); ok && host == h.Host {
			_ = fsys.Remove(aliveDir + "/" + n)
		}
	}
}

// PublishHeartbeat writes a heartbeat durably under a new name, and removes old ones. It returns
// fault.Exists when the number is taken. It makes the directory of the host again when that was
// removed (ForgetHost).
func PublishHeartbeat(fsys fsbackend.FS, h Heartbeat) error {
	if err := h.validate(); err != nil {
		return err
	}
	dir := heartbeatDir(h.Host)
	name := dir + "/" + fsbackend.GenerationName(h.Seq)
	if err := createWithDir(fsys, dir, name, h.Append(nil)); err != nil {
		if !errors.Is(err, fs.ErrExist) {
			// On a full storage, each attempt would otherwise leave an empty file behind.
			_ = fsys.Remove(name)
		}
		return fmt.Errorf("discovery: heartbeat %d of host %s: %w", h.Seq, h.Host, withKind(err))
	}

	// Remove the old heartbeats. If the listing fails, the next heartbeat does that.
	names, _ := fsys.List(dir)
	const noSuffix = ""
	all, _ := numbers(names, noSuffix)
	for _, n := range all {
		if n+keptHeartbeats <= h.Seq {
			_ = fsys.Remove(dir + "/" + fsbackend.GenerationName(n))
		}
	}
	forgetFences(fsys, h.Host, names)
	publishSign(fsys, h)
	return nil
}

// ReadHeartbeat returns heartbeat number seq of a host. It returns fault.NotFound when it does not
// exist or was removed, fault.Unavailable when it is being written, and fault.Corrupt when it is
// damaged.
func ReadHeartbeat(fsys fsbackend.FS, host cluster.HostID, seq uint64) (Heartbeat, error) {
	name := heartbeatDir(host) + "/" + fsbackend.GenerationName(seq)
	b, err := readFile(fsys, name)
	if err != nil {
		return Heartbeat{}, fmt.Errorf("discovery: heartbeat: %w", err)
	}
	h, err := DecodeHeartbeat(b)
	switch {
	case errors.Is(err, control.ErrEmpty):
		return Heartbeat{}, fault.Wrap(fault.Unavailable, err, "discovery: heartbeat %s", name)
	case err != nil:
		return Heartbeat{}, fmt.Errorf("discovery: heartbeat %s: %w", name, err)
	case h.Host != host || h.Seq != seq:
		return Heartbeat{}, misplaced(name, fmt.Sprintf("heartbeat %d of host %s", h.Seq, h.Host))
	}
	return h, nil
}

// heartbeatFile is a heartbeat with the field names and units of its file.
type heartbeatFile struct {
	Heartbeat
	Services []runningFile `json:"services"`
}

// runningFile is a service of a heartbeat, with the field names and units of the heartbeat's file.
type runningFile struct {
	Running
	Seconds int64 `json:"uptime_seconds"`
}

// Append encodes h as a control file (internal/control/FORMAT.md, "heartbeat"), and appends the
// bytes to b.
func (h *Heartbeat) Append(b []byte) []byte {
	f := heartbeatFile{*h, make([]runningFile, len(h.Running))}
	for i, r := range h.Running {
		f.Services[i] = runningFile{r, int64(r.Uptime / time.Second)}
	}
	return control.Append(b, heartbeatKind, &f)
}

// DecodeHeartbeat decodes the output of Append. It returns the errors of [control.Decode], and
// fault.Corrupt for impossible values.
func DecodeHeartbeat(b []byte) (Heartbeat, error) {
	// A heartbeat of release 0.1.0 is converted to the current format first.
	b, err := format1.Translate(b)
	if err != nil {
		return Heartbeat{}, err
	}
	var f heartbeatFile
	if err := control.Decode(b, heartbeatKind, &f); err != nil {
		return Heartbeat{}, err
	}
	h := f.Heartbeat
	for _, r := range f.Services {
		if r.Seconds < 0 || r.Seconds > maxUptimeSeconds {
			return Heartbeat{}, fault.New(fault.Corrupt, "heartbeat: service %s has an uptime of %d seconds",
				r.Service, r.Seconds)
		}
		r.Uptime = time.Duration(r.Seconds) * time.Second
		h.Running = append(h.Running, r.Running)
	}
	if err := h.validate(); err != nil {
		return Heartbeat{}, fault.Wrap(fault.Corrupt, err, "")
	}
	return h, nil
}

func (h *Heartbeat) validate() error {
	bad := func(what string) error { return fault.New(fault.Invalid, "heartbeat: %s", what) }
	switch {
	case h.Host == 0 || h.Boot == 0 || h.Seq == 0:
		return bad("host, boot or sequence is missing")
	case len(h.Addresses) > MaxAddresses || len(h.Running) > MaxRunning:
		return bad("too many addresses or services")
	case len(h.Hostname) > MaxHostBytes || !isPlain(h.Hostname):
		return bad("invalid host name")
	case len(h.Trouble) > MaxTroubleBytes || !isPlain(strings.ReplaceAll(h.Trouble, " ", "")):
		return bad("the text of trouble is too long or not printable")
	}
	for _, a := range h.Addresses {
		if !validAddress(a) {
			return bad("invalid address")
		}
	}
	for i, r := range h.Running {
		outOfOrder := i > 0 && h.Running[i-1].Service >= r.Service
		switch {
		case r.Service == 0 || outOfOrder:
			return bad("services are not in ascending order")
		case r.Condition != Starting && r.Condition != Active && r.Condition != Failed:
			return bad("unknown condition of a service")
		case r.Address != "" && !validAddress(r.Address):
			return bad("invalid address of a service")
		}
	}
	return nil
}

// isPlain reports whether s is printable ASCII without spaces.
func isPlain(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' })
}

// IsHostName reports whether a heartbeat can hold s as the name of its host. "-" is refused,
// because it stands for a missing name in the format of release 0.1.0.
func IsHostName(s string) bool { return len(s) <= MaxHostBytes && s != "-" && isPlain(s) }

func validAddress(a string) bool { return len(a) > 0 && len(a) <= MaxAddressBytes && isPlain(a) }
