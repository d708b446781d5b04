package faults

import (
	"fmt"
	"slices"
	"strings"

	"ostor/integration/internal/promise"
)

// Row is an entry in the table of faults. It says how to cause a fault, what the fault may do to a
// cluster, and how to repair it.
type Row struct {
	Name   string // selects the row on a command line
	Fault  string // describes the fault in reports and in the manual
	Only   Kind   // the only kind of site that can have this fault; "" for all kinds
	Effect Effect

	// Status says how ostor must report the fault. In its text, host3 stands for the name of the
	// victim. The manual lists the rows that have a Status. Leave Status.Fault empty: it is copied
	// from Fault.
	Status promise.Row

	Prepare func(*Site)  // sets the cluster up before the victim is chosen; may be nil
	Cause   func(*Trial) // causes the fault
	Repair  func(*Trial) // ends the fault; nil if the cluster recovers without help

	Balanced    bool // wait until no server moves between hosts before causing the fault
	Bystander   bool // add a client that measures requests which do not depend on the victim
	EachHost    bool // repeat the fault with each host as the victim
	NoTransfers bool // leave the large transfers, which cost much CPU time, out of the load
	Idle        bool // cause the fault without any load
	Planned     bool // the fault is planned work, so the status must never be DOWN or UNKNOWN
	MayFail     bool // requests may fail at all gateways, not only at the victim's
	Final       bool // the fault adds or removes a host, so the cluster can't be used for another row

	// Then is a second fault that is tried right after this row, because it needs the state that
	// this row leaves behind. It may be nil.
	Then *Row
}

// Kind is a kind of [Site].
type Kind string

const (
	// Simulated is a site of three hosts that have namespaces of their own, and run the
	// configuration service. They share the simulated file system, which has a spare mount for a
	// fourth host.
	Simulated Kind = "the simulator"
	// Real is a site of three hosts that share a real cluster file system. The hosts have no
	// namespaces of their own.
	Real Kind = "a real file system"
)

// Effect says how badly a fault hits its victim.
type Effect int

const (
	// Delay means that requests have to wait, but all gateways answer them.
	Delay Effect = iota
	// GatewayLost means that requests to the victim's gateway fail.
	GatewayLost
	// HostLost means that the victim's gateway is lost, and that other hosts take over the victim's
	// servers.
	HostLost
)

// Choose returns the named rows for a kind of site, in the order of the table. names is a list with
// commas, or "" for all rows.
func Choose(kind Kind, names string) ([]Row, error) {
	var rows []Row
	var known []string
	for _, row := range table {
		if row.Only == "" || row.Only == kind {
			rows = append(rows, row)
			known = append(known, row.Name)
		}
	}
	if names == "" {
		return rows, nil
	}
	wanted := strings.Split(names, ",")
	for _, name := range wanted {
		if !slices.Contains(known, name) {
			return nil, fmt.Errorf("there is no fault %q on %s: want one of %s", name, kind, strings.Join(known, ", "))
		}
	}
	return slices.DeleteFunc(rows, func(row Row) bool { return !slices.Contains(wanted, row.Name) }), nil
}

// Manual returns the rows that docs/reference/status.md shows for the faults of a cluster. The
// manual calls the victim host3.
func Manual() (rows []promise.Row) {
	for _, row := range table {
		if row.Status.State != "" {
			rows = append(rows, row.statusFor("host3"))
		}
	}
	return rows
}

// statusFor returns what ostor status must report if the fault hits the named host.
func (r Row) statusFor(victim string) promise.Row {
	status := r.Status
	status.Fault = r.Fault
	// A single fault must show as a single problem.
	status.Alone = true
	// The texts of the rows are written for a victim with the name host3.
	status.Says = strings.ReplaceAll(status.Says, "host3", victim)
	return status
}
