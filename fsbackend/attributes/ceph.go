package attributes

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"ostor/internal/fault"
)

// cephPool describes a data pool of CephFS, including the failure domain of its CRUSH rule.
type cephPool struct {
	name            string
	replicas, least int // the number of copies or pieces, and how many of them a write needs
	// An erasure code has this many data pieces and parity pieces. Both numbers are 0 for a
	// replicated pool.
	data, parity int
	domain       int // the failure domain, as an index in domains; -1 if it is unknown
}

// findPool returns the name of the one data pool of CephFS that has the attributes. It gets the
// list of pools from the ceph command.
func findPool(ctx context.Context, a Attributes) (string, error) {
	pools, err := readPools(ctx)
	if err != nil {
		return "", fault.Wrap(fault.KindOf(err), err,
			"cannot ask Ceph for its data pools: give policy=POOL instead of %s", a)
	}
	return choosePool(pools, a)
}

// checkPool returns an error if the named data pool, which holds a directory's files, does not have
// the attributes a. The error tells the administrator what to do.
func checkPool(ctx context.Context, name string, a Attributes) error {
	if a.Policy != "" && a.Policy != name {
		return fault.New(fault.NotSupported, "CephFS can't move files from data pool %s to %s: make another storage "+
			"class, and copy the objects to it", name, a.Policy)
	}
	pools, err := readPools(ctx)
	if err != nil {
		return fault.Wrap(fault.KindOf(err), err, "cannot ask Ceph for its data pools")
	}
	for _, p := range pools {
		if p.name == name && !p.has(a) {
			return fault.New(fault.Precondition, "the files are in data pool %s: change it first, for example with "+
				"ceph osd pool set %s size N, and repeat the command", &p, name)
		}
	}
	return nil
}

// choosePool returns the name of the pool that has the attributes. It fails unless exactly one pool
// has them.
func choosePool(pools []cephPool, a Attributes) (string, error) {
	if a.Tier != "" && a.Tier != "0" {
		return "", fault.New(fault.NotSupported, "CephFS has no tiers: make a data pool on these disks, and give "+
			"policy=POOL instead of %s", a)
	}
	var fit, all []string
	for _, p := range pools {
		all = append(all, p.String())
		if p.has(a) {
			fit = append(fit, p.name)
		}
	}
	switch len(fit) {
	case 1:
		return fit[0], nil
	case 0:
		return "", fault.New(fault.NotFound, "no data pool of CephFS has %s: add one with ceph fs add_data_pool. "+
			"There are: %s", a, strings.Join(all, "; "))
	}
	return "", fault.New(fault.Invalid, "several data pools of CephFS have %s: choose one with policy=POOL: %s", a,
		strings.Join(fit, ", "))
}

// has reports whether a pool has the attributes. A larger failure domain than the wanted one is
// accepted too.
func (p *cephPool) has(a Attributes) bool {
	hasReplicas := p.data <= 0 && p.replicas == a.Replicas // p.data is 0 in a replicated pool.
	hasEncoding := p.data == a.Data && p.parity == a.Parity
	// p.least is the number of copies or pieces that a write to the pool needs.
	switch {
	case a.Replicas > 0 && !hasReplicas,
		a.MinReplicas > 0 && p.least != a.MinReplicas,
		a.Data > 0 && !hasEncoding,
		a.MinPieces > 0 && p.least != a.MinPieces:
		return false
	}
	// p.domain is an index in the list "domains", which ascends from the smallest to the largest.
	return a.FailureDomain == "" || p.domain >= slices.Index(domains, a.FailureDomain)
}

// String returns the pool's name and its attributes, for messages.
func (p *cephPool) String() string {
	copies := fmt.Sprintf("replicas=%d:%d", p.replicas, p.least)
	if p.data > 0 {
		// The number after the slash says how many pieces may be missing during a write.
		copies = fmt.Sprintf("encoding=%d+%d/%d", p.data, p.parity, p.replicas-p.least)
	}
	if p.domain < 0 { // The failure domain is unknown.
		return p.name + " with " + copies
	}
	return p.name + " with " + copies + ",failure-domain=" + domains[p.domain]
}

// readPools returns the data pools of all file systems of the cluster.
func readPools(ctx context.Context) (list []cephPool, err error) {
	// Find out which pools hold the data of a file system.
	var systems []struct {
		Pools []string `json:"data_pools"`
	}
	if err := askCeph(ctx, &systems, "fs", "ls"); err != nil {
		return nil, err
	}
	var data []string
	for _, s := range systems {
		data = append(data, s.Pools...)
	}

	// Get the CRUSH rules, which define the failure domains, and the details of all pools.
	var rules []cephRule
	if err := askCeph(ctx, &rules, "osd", "crush", "rule", "dump"); err != nil {
		return nil, err
	}
	var pools []struct {
		Name    string `json:"pool_name"`
		Size    int    `json:"size"`
		Least   int    `json:"min_size"`
		Rule    int    `json:"crush_rule"`
		Profile string `json:"erasure_code_profile"`
	}
	if err := askCeph(ctx, &pools, "osd", "pool", "ls", "detail"); err != nil {
		return nil, err
	}

	// Describe each data pool.
	for _, p := range pools {
		if !slices.Contains(data, p.Name) {
			continue
		}
		c := cephPool{name: p.Name, replicas: p.Size, least: p.Least, domain: domainOf(rules, p.Rule)}
		if p.Profile != "" {
			// The pool has an erasure code. Its profile has the number of data pieces.
			var profile struct {
				Data int `json:"k,string"`
			}
			if err := askCeph(ctx, &profile, "osd", "erasure-code-profile", "get", p.Profile); err != nil {
				return nil, err
			}
			c.data = profile.Data
			c.parity = p.Size - profile.Data
		}
		list = append(list, c)
	}
	return list, nil
}

// askCeph runs the ceph command with the given arguments, and decodes its JSON output into answer.
func askCeph(ctx context.Context, answer any, command ...string) error {
	out, err := run(ctx, "ceph", append(command, "--format=json")...)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(out), answer)
}

// cephRule is a CRUSH rule. Its steps choose the disks for the copies.
type cephRule struct {
	ID    int `json:"rule_id"`
	Steps []struct {
		Type string `json:"type"` // what the step chooses, such as racks or hosts
	} `json:"steps"`
}

// domainOf returns the failure domain of the rule with this id as an index in domains, or -1. Each
// step of a rule chooses within what the previous step has chosen, so the last choice is the one
// that separates the copies. For example, a rule that chooses 1 rack and then N hosts in it has the
// failure domain "host".
func domainOf(rules []cephRule, id int) int {
	for _, r := range rules {
		if r.ID != id {
			continue
		}
		for _, s := range slices.Backward(r.Steps) {
			if s.Type == "osd" { // An OSD is one disk, and domains[0] is "disk".
				return 0
			}
			if n := slices.Index(domains, s.Type); n >= 0 {
				return n
			}
		}
	}
	return -1
}
