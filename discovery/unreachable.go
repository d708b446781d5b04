package discovery

import (
	"errors"
	"fmt"
	"io/fs"
	"strings"

	"ostor/fsbackend"
	"ostor/internal/cluster"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// MaxUnreachable is the greatest number of hosts in each list of an [Unreachable] report.
const MaxUnreachable = 4096

// unreachableSuffix ends the file name of an [Unreachable] report. These files are in aliveDir,
// beside the signs of life, so that readers need no second listing.
const unreachableSuffix = ".unreachable"

// A host writes its report of unreachable hosts again after renewUnreachable heartbeats. The report
// expires after keptUnreachable heartbeats, so that a file that was left behind loses its effect.
const (
	renewUnreachable = 16
	keptUnreachable  = 48
)

var unreachableKind = control.Kind{Name: "unreachable", Version: 1}

// Unreachable is a host's report of the living hosts that it can't reach over the network. An empty
// report has no file. An agent needs only these reports to know which hosts are cut off.
type Unreachable struct {
	Host cluster.HostID `json:"host"`
	// Seq is the number of the host's last heartbeat before this report. It is also in the file's
	// name.
	Seq uint64 `json:"sequence"`
	// NoLink says that the network interface of this host has no link, or has lost its address.
	NoLink bool `json:"no_link"`
	// Hosts has the hosts that have stopped answering. It is sorted, and has at most MaxUnreachable
	// elements.
	Hosts []cluster.HostID `json:"hosts"`
	// CutOff says that this host hands its services over, until other hosts reach it again.
	CutOff bool `json:"cut_off,omitempty"`
	// Never has the hosts that have not answered at all since this agent started. It is sorted and
	// limited as Hosts is.
	Never []cluster.HostID `json:"never_answered,omitempty"`
}

// IsEmpty reports whether u says nothing, so that it needs no file.
func (u *Unreachable) IsEmpty() bool { return len(u.Hosts) == 0 && len(u.Never) == 0 && !u.CutOff }

// Current reports whether u still counts when seq is the newest heartbeat of its host.
func (u *Unreachable) Current(seq uint64) bool { return u.Seq != 0 && seq < u.Seq+keptUnreachable }

// Renew reports whether it is time to write u again when seq is the newest heartbeat of its host.
func (u *Unreachable) Renew(seq uint64) bool { return seq >= u.Seq+renewUnreachable }

// unreachableFile returns the path of a host's report of unreachable hosts. seq is Unreachable.Seq.
func unreachableFile(host cluster.HostID, seq uint64) string {
	return aliveDir + "/" + numberedName(cluster.ServiceID(host), seq) + unreachableSuffix
}

// parseUnreachable returns the host and the number of a name that unreachableFile made.
func parseUnreachable(name string) (host cluster.HostID, seq uint64, ok bool) {
	name, ok = strings.CutSuffix(name, unreachableSuffix)
	id, seq, valid := parseNumbered(name)
	return cluster.HostID(id), seq, ok && valid
}

// PublishUnreachable replaces a host's report of unreachable hosts. If u is empty, it only removes
// the old report.
func PublishUnreachable(fsys fsbackend.FS, u Unreachable) error {
	if err := u.validate(); err != nil {
		return err
	}
	names, err := listOrMake(fsys, aliveDir)
	if err != nil {
		return fmt.Errorf("discovery: unreachable hosts: %w", err)
	}
	if !u.IsEmpty() {
		name := unreachableFile(u.Host, u.Seq)
		if err := createFile(fsys, name, u.Append(nil)); err != nil {
			// Remove the incomplete file, unless another call has created it.
			if !errors.Is(err, fs.ErrExist) {
				_ = fsys.Remove(name)
			}
			return fmt.Errorf("discovery: unreachable hosts: %w", withKind(err))
		}
	}

	// Remove the host's older reports. The listing was made before the new one existed.
	hadFile := false
	for _, n := range names {
		if host, _, ok := parseUnreachable(n); ok && host == u.Host {
			err = errors.Join(err, fsbackend.RemoveIfExists(fsys, aliveDir+"/"+n))
			hadFile = true
		}
	}
	if err != nil || !hadFile || !u.IsEmpty() {
		return err
	}
	// Make the removal durable, because no newer report overrides the removed one. If a power cut
	// brought the old report back, a dead host would seem to be alive behind a broken link.
	return fsys.SyncDir(aliveDir)
}

// ReadUnreachable reads the report of a host. seq is the SignOfLife.Unreachable that Alive has
// returned for the host.
func ReadUnreachable(fsys fsbackend.FS, host cluster.HostID, seq uint64) (Unreachable, error) {
	name := unreachableFile(host, seq)
	b, err := readFile(fsys, name)
	if err != nil {
		return Unreachable{}, fmt.Errorf("discovery: unreachable hosts: %w", err)
	}
	u, err := DecodeUnreachable(b)
	switch {
	case err != nil:
		return Unreachable{}, fmt.Errorf("discovery: %s: %w", name, err)
	case u.Host != host || u.Seq != seq:
		return Unreachable{}, misplaced(name, fmt.Sprintf("report %d of host %s", u.Seq, u.Host))
	}
	return u, nil
}

// Append encodes u as a control file (internal/control/FORMAT.md, "unreachable"), and appends the
// bytes to b.
func (u Unreachable) Append(b []byte) []byte {
	if u.Hosts == nil {
		u.Hosts = []cluster.HostID{} // so that the JSON has [] and not null
	}
	return control.Append(b, unreachableKind, &u)
}

// DecodeUnreachable decodes the output of Append. It returns the errors of [control.Decode], and
// fault.Corrupt for impossible values.
func DecodeUnreachable(b []byte) (u Unreachable, err error) {
	if err := control.Decode(b, unreachableKind, &u); err != nil {
		return Unreachable{}, err
	}
	if err := u.validate(); err != nil {
		return Unreachable{}, fault.Wrap(fault.Corrupt, err, "")
	}
	return u, nil
}

func (u *Unreachable) validate() error {
	identified := u.Host != 0 && u.Seq != 0
	if !identified || !u.isValidList(u.Hosts) || !u.isValidList(u.Never) {
		return fault.New(fault.Invalid, "unreachable hosts: an id is missing, or the hosts are not in ascending order")
	}
	return nil
}

// isValidList reports whether hosts has at most MaxUnreachable ids of other hosts, in ascending
// order.
func (u *Unreachable) isValidList(hosts []cluster.HostID) bool {
	if len(hosts) > MaxUnreachable {
		return false
	}
	for i, h := range hosts {
		if h == 0 || h == u.Host {
			return false
		}
		if i > 0 && hosts[i-1] >= h {
			return false
		}
	}
	return true
}
