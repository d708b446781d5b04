package survey

import (
	"slices"

	"ostor/discovery"
	"ostor/internal/cluster"
	"ostor/internal/health"
)

// Health is the state of a whole cluster in a few numbers.
type Health struct {
	Hosts    health.Count `json:"hosts"`
	Names    health.Count `json:"name_servers"`
	Objects  health.Count `json:"object_servers"`
	Gateways health.Count `json:"gateways"`
	// Unmanaged counts the services that accept connections and run without an agent, for example
	// in `ostor serve`.
	Unmanaged int                 `json:"unmanaged"`
	Volumes   []cluster.ServiceID `json:"volumes"`
	Problems  []health.Problem    `json:"problems"`          // the worst first
	Notes     []health.Note       `json:"notes,omitempty"`   // notes do not change the state
	Backup    *Backup             `json:"backup,omitempty"`  // nil if the state is not known
	Repairs   *discovery.Repairs  `json:"repairs,omitempty"` // nil if there are no repairs

	Versions []HostVersion   `json:"host_versions,omitempty"` // sorted by name; set if the hosts were asked
	Excused  []health.Excuse `json:"-"`

	fleeting bool // a problem may be gone in a moment, so the survey is worth repeating
}

// HostVersion is the version of ostor that runs on a host.
type HostVersion struct {
	ID      cluster.HostID `json:"host_id"`
	Name    string         `json:"hostname"`
	Version string         `json:"version"` // "unknown" if the host can't be asked
}

func healthOf(v health.Verdict) Health {
	return Health{Hosts: v.Hosts, Names: v.Names, Objects: v.Objects, Gateways: v.Gateways, Problems: v.Problems,
		Notes: v.Notes, Excused: v.Excused, fleeting: v.Fleeting}
}

// State returns the state of the cluster in one word.
func (h *Health) State() string { return health.StateOf(h.Problems) }

// AddSpace adds a problem when the storage is full or nearly full. size is 0 when the file system
// does not report it. A survey cannot find the space itself, because that needs the path of the
// mount.
func (h *Health) AddSpace(free, size uint64) {
	h.Problems = health.WithSpace(h.Problems, health.Space{Free: free, Size: size})
}

// add adds the problems that h does not have yet, and sorts all problems.
func (h *Health) add(problems ...health.Problem) {
	for _, p := range problems {
		if !slices.Contains(h.Problems, p) {
			h.Problems = append(h.Problems, p)
		}
	}
	health.Sort(h.Problems)
}
