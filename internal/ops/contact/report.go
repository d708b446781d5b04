package contact

import (
	"encoding/json"
	"slices"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// Report is what an agent tells another one, in a call and in its reply. Agents of different
// versions exchange it as JSON, so fields can only be added.
type Report struct {
	Host cluster.HostID `json:"host"`
	// Quick allows other hosts to declare this host lost after a short silence (rule 4 in doc.go).
	Quick bool `json:"quick,omitempty"`
	// Heartbeat is the number of the newest heartbeat that the host has begun to write.
	Heartbeat uint64 `json:"heartbeat"`
	// CanFence says that the host is willing and able to fence others.
	CanFence bool       `json:"can_fence,omitempty"`
	Client   CephClient `json:"ceph_client,omitzero"` // the CephFS client of the host's mount
	Silent   []Silence  `json:"silent,omitempty"`     // the hosts that the sender does not hear, ascending
}

// CephClient is the client of a mount of CephFS. The zero value stands for any other mount.
type CephClient struct {
	Cluster string `json:"cluster"`           // the fsid of Ceph
	ID      uint64 `json:"id"`                // the id that "ceph tell mds.0 client ls" shows
	Address string `json:"address,omitempty"` // IP:PORT/NONCE, for the blocklist; "" = not known
}

// Is reports whether c and other are the same CephFS client, as they can be for two containers on
// one machine. It reports false for mounts that are not CephFS.
func (c CephClient) Is(other CephClient) bool {
	return c.ID != 0 && c.ID == other.ID && c.Cluster == other.Cluster
}

// Silence describes a host that the sender of a report does not hear.
type Silence struct {
	Host cluster.HostID `json:"host"`
	// Heartbeat is Report.Heartbeat of the last report that the sender got from the silent host.
	Heartbeat uint64 `json:"heartbeat"`
	// Rounds is for how many rounds of calls the silence has lasted.
	Rounds int `json:"rounds"`
	// Quick is Report.Quick of the silent host's last report. If it is false, the sender must not
	// fence that host.
	Quick bool `json:"quick,omitempty"`
	// Refused says that the host has refused a connection in this silence, so its kernel runs.
	Refused bool `json:"refused,omitempty"`
}

// silenceOf returns the report's entry about a silent host. isSilent is false if it has none.
func (r *Report) silenceOf(host cluster.HostID) (_ Silence, isSilent bool) {
	at := slices.IndexFunc(r.Silent, func(s Silence) bool { return s.Host == host })
	if at < 0 {
		return Silence{}, false
	}
	return r.Silent[at], true
}

// Encode returns the report as it travels between agents.
func (r *Report) Encode() ([]byte, error) { return json.Marshal(r) }

// Decode is the opposite of [Report.Encode]. Its errors have the kind fault.Invalid.
func Decode(b []byte) (Report, error) {
	var r Report
	if err := json.Unmarshal(b, &r); err != nil {
		return Report{}, fault.Wrap(fault.Invalid, err, "contact: a report")
	}
	if r.Host == 0 {
		return Report{}, fault.New(fault.Invalid, "contact: a report has no host")
	}
	return r, nil
}
