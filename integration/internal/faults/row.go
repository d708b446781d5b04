package faults

import (
	"fmt"
	"slices"
	"strings"

	"ostor/integration/internal/promise"
)

// Row is a fault, what it may do to a cluster, and its repair.
type Row struct {
	Name   string // chooses the row on a command line
	Fault  string // says what happens, in reports and in the manual
	Only   Kind   // of the sites that can have the fault; "" = all
	Effect Effect

	// Status is how ostor must report the fault, with host3 for the name of the victim. Rows that
	// have it are in the manual. Its field Fault stays empty.
	Status promise.Row

	Prepare func(*Site) // runs before the victim is chosen; may be nil
	Cause   func(*Trial)
	Repair  func(*Trial) // nil = the cluster needs no help

	Balanced    bool // the fault must not begin while servers move between hosts
	Bystander   bool // a further client measures the requests that need nothing of the lost host
	EachHost    bool // each host is the victim in turn
	NoTransfers bool // the load has no large transfers, which cost much processor time
	Idle        bool // there is no load
	Planned     bool // the status must never be DOWN or UNKNOWN meanwhile
	MayFail     bool // requests may fail at all gateways
	Final       bool // the cluster has other hosts afterwards, so it serves no further row

	Then *Row // a further fault, which needs the state that this one leaves
}

// Kind is a kind of [Site].
type Kind string

const (
	// Simulated is three isolated hosts on the simulator, with the configuration service. The
	// simulator has a spare mount for a fourth host.
	Simulated Kind = "the simulator"
	// Real is three plain hosts on a [Storage].
	Real Kind = "a real file system"
)

// Effect says what a fault takes from its victim.
type Effect int

const (
	// Delay lets requests wait, but all gateways answer them.
	Delay Effect = iota
	// GatewayLost lets the requests to the victim's gateway fail.
	GatewayLost
	// HostLost also makes other hosts take over the victim's servers.
	HostLost
)

// Choose returns the rows for a kind of site, in the order of the table. Commas separate the names,
// and "" means all rows.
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

// Manual returns the rows of the table in docs/reference/status.md.
func Manual() (rows []promise.Row) {
	for _, row := range table {
		if row.Status.State != "" {
			rows = append(rows, row.statusFor("host3"))
		}
	}
	return rows
}

func (r Row) statusFor(victim string) promise.Row {
	status := r.Status
	status.Fault = r.Fault
	status.Alone = true
	status.Says = strings.ReplaceAll(status.Says, "host3", victim)
	return status
}
