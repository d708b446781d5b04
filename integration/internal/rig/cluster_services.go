package rig

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// ServiceTable is what `ostor ctl agent-status` prints.
type ServiceTable []ServiceRow

// ServiceRow is the state of one service.
type ServiceRow struct {
	Type     string `json:"type"` // NS, OS or S3GW
	ID       string `json:"svc_id"`
	Status   string `json:"status"`
	Host     string `json:"host_id"`
	Restarts int    `json:"restarts"`
}

// Services returns the services of the whole cluster, as the host sees them.
func (h *Host) Services() ServiceTable {
	h.t.Helper()
	return h.AwaitServices("the table of services", func(ServiceTable) bool { return true })
}

// AwaitServices waits until the host sees services that meet a condition, and returns them.
func (h *Host) AwaitServices(what string, ok func(ServiceTable) bool) (all ServiceTable) {
	h.t.Helper()
	h.cluster.Poll.For(h.t, what, func() (err error) {
		all, err = h.checkServices(ok)
		return err
	})
	return all
}

// AwaitActive waits until the host sees exactly count active services: servers and gateways
// together.
func (h *Host) AwaitActive(count int) {
	h.t.Helper()
	h.AwaitServices(fmt.Sprint(count, " active services"), func(all ServiceTable) bool {
		return len(all.OfType("NS", "OS", "S3GW").Active()) == count
	})
}

// checkServices reads the table of services once, and returns an error unless the function ok
// accepts the table.
func (h *Host) checkServices(ok func(ServiceTable) bool) (ServiceTable, error) {
	out, err := h.Try("ostor-ctl agent-status " + Quote(h.Dir()) + " --json")
	if err != nil {
		return nil, err
	}
	var all ServiceTable
	if err := json.Unmarshal([]byte(out), &all); err != nil {
		return nil, fmt.Errorf("agent-status printed %q: %w", out, err)
	}
	if !ok(all) {
		return nil, fmt.Errorf("%s sees these services:\n%s", h.Name, all)
	}
	return all, nil
}

// OfType returns the services of some types.
func (s ServiceTable) OfType(types ...string) ServiceTable {
	return s.where(func(r ServiceRow) bool { return slices.Contains(types, r.Type) })
}

// Servers returns the name servers and the object servers.
func (s ServiceTable) Servers() ServiceTable { return s.OfType("NS", "OS") }

// On returns the services of a host.
func (s ServiceTable) On(h *Host) ServiceTable {
	return s.where(func(r ServiceRow) bool { return r.Host == h.ID() })
}

// Active returns the services whose status is ACTIVE.
func (s ServiceTable) Active() ServiceTable {
	return s.where(func(r ServiceRow) bool { return r.Status == "ACTIVE" })
}

// AreActive reports whether the table is not empty, and all its services are active.
func (s ServiceTable) AreActive() bool { return len(s) > 0 && len(s.Active()) == len(s) }

func (s ServiceTable) where(keep func(ServiceRow) bool) ServiceTable {
	return slices.DeleteFunc(slices.Clone(s), func(r ServiceRow) bool { return !keep(r) })
}

func (s ServiceTable) String() string {
	var text strings.Builder
	for _, r := range s {
		fmt.Fprintf(&text, "%-4s %s is %s on host %s after %d restarts\n", r.Type, r.ID, r.Status, r.Host, r.Restarts)
	}
	return text.String()
}
