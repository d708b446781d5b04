// Package attributes tells a file system how many copies of a directory's files it must keep, and
// on which disks. Administrators write that as text, for example
// "failure-domain=host,tier=0,replicas=3". Virtuozzo Storage knows these attributes. This package
// translates them for CephFS and MooseFS.
package attributes

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"ostor/internal/fault"
)

// Help explains the text of attributes. Its value is part of the released API.
const Help = `ATTRIBUTES say how the file system keeps the files of the new servers. Separate them by commas or
blanks:
  replicas=N[:MIN]         copies of the data, 1 to 15, and how many a write needs
  encoding=M+N[/X]         or M pieces of data with N pieces of redundancy. Writes go on while X pieces
                           are missing
  failure-domain=DOMAIN    no two copies in the same disk, host, rack, row or room (or 0 to 4)
  tier=T                   group of disks, 0 to 3
  policy=NAME              or what the file system's administrator has prepared: a data pool of
                           CephFS, or a storage class of MooseFS
Virtuozzo Storage knows all but policy. On CephFS, the command finds a data pool with these
attributes, and on MooseFS a storage class. Other file systems have no attributes.`

// Attributes are what a file system should do with the files of a directory. Zero values leave the
// choice to the file system.
type Attributes struct {
	Replicas, MinReplicas int // the number of copies, and how many of them a write needs
	// An erasure code has Data data pieces and Parity parity pieces. A write needs MinPieces of all
	// these pieces.
	Data, Parity, MinPieces int
	FailureDomain           string // "disk", "host", "rack", "row" or "room"
	Tier                    string // the group of disks, "0" to "3"
	Policy                  string // a data pool of CephFS, or a storage class of MooseFS
}

// domains lists the failure domains, from the smallest to the largest. Users may give a domain's
// index instead of its name.
var domains = []string{"disk", "host", "rack", "row", "room"}

const (
	maxReplicas = 15
	maxPieces   = 64 // limit for the data pieces of an erasure code, and for its parity pieces
	maxTier     = 3
	maxPolicy   = 128 // length of a policy's name, in bytes
)

// Parse reads attributes. It returns fault.Invalid for unknown, repeated and contradictory ones.
func Parse(text string) (a Attributes, err error) {
	// The items have the form KEY=VALUE, and are separated by commas or blanks.
	seen := map[string]bool{}
	for _, item := range strings.FieldsFunc(text, func(r rune) bool { return r == ',' || r == ' ' || r == '\t' }) {
		key, value, _ := strings.Cut(item, "=")
		if seen[key] {
			return a, fault.New(fault.Invalid, "attribute %s is given twice", key)
		}
		seen[key] = true
		if !a.set(key, value) {
			return a, fault.New(fault.Invalid, "invalid attribute %q: want replicas=N[:MIN], encoding=M+N[/X], "+
				"failure-domain=%s, tier=0..%d or policy=NAME", item, strings.Join(domains, "|"), maxTier)
		}
	}

	// Check the combination.
	switch {
	case len(seen) == 0:
		return a, fault.New(fault.Invalid, "no attributes: give for example replicas=3")
	case a.Policy != "" && len(seen) > 1:
		return a, fault.New(fault.Invalid, "policy=%s says everything: give no other attributes with it", a.Policy)
	case a.Replicas > 0 && a.Data > 0:
		return a, fault.New(fault.Invalid, "give either replicas or encoding")
	}
	return a, nil
}

// set parses one attribute and stores it in a. It returns false if the attribute is invalid. It
// relies on the function "number", which returns -1 for a text that is no number in the given
// range.
func (a *Attributes) set(key, value string) bool {
	switch key {
	// The value is the number of copies, optionally with a colon and the number that a write needs.
	case "replicas":
		replicas, least, hasLeast := strings.Cut(value, ":")
		a.Replicas = number(replicas, 1, maxReplicas)
		if hasLeast {
			a.MinReplicas = number(least, 1, a.Replicas)
			return a.Replicas > 0 && a.MinReplicas > 0
		}
		return a.Replicas > 0
	case "encoding": // M+N or M+N/X, where X pieces may be missing during a write
		code, missing, hasMissing := strings.Cut(value, "/")
		data, parity, _ := strings.Cut(code, "+")
		a.Data = number(data, 1, maxPieces)
		a.Parity = number(parity, 1, maxPieces)
		if hasMissing {
			n := number(missing, 0, a.Parity)
			a.MinPieces = a.Data + a.Parity - n
			return a.Data > 0 && a.Parity > 0 && n >= 0
		}
		return a.Data > 0 && a.Parity > 0
	// The value is the name of a failure domain, or its index in the list "domains".
	case "failure-domain":
		if n := number(value, 0, len(domains)-1); n >= 0 {
			value = domains[n]
		}
		a.FailureDomain = value
		return slices.Contains(domains, value)
	case "tier":
		a.Tier = value
		return number(value, 0, maxTier) >= 0
	case "policy":
		a.Policy = value
		// A name that begins with "-" would be taken for an option by the file system's tools.
		return value != "" && len(value) <= maxPolicy && !strings.HasPrefix(value, "-")
	}
	return false
}

// number parses a decimal number. It returns -1 unless the number is between least and most,
// inclusive, and is written without a sign or leading zeros.
func number(text string, least, most int) int {
	n, err := strconv.Atoi(text)
	if err != nil || n < least || n > most || strconv.Itoa(n) != text {
		return -1
	}
	return n
}

// With returns the attributes after a change. Attributes that the change does not name stay as they
// are. A policy cannot be combined with other attributes: if a or change has a policy, the result
// is change alone.
func (a Attributes) With(change Attributes) Attributes {
	if a.Policy != "" || change.Policy != "" {
		return change
	}
	// Replicas and an erasure code exclude each other, so a change of either replaces both.
	if change.Replicas > 0 || change.Data > 0 {
		a.Replicas = change.Replicas
		a.MinReplicas = change.MinReplicas
		a.Data = change.Data
		a.Parity = change.Parity
		a.MinPieces = change.MinPieces
	}
	a.FailureDomain = cmp.Or(change.FailureDomain, a.FailureDomain)
	a.Tier = cmp.Or(change.Tier, a.Tier)
	return a
}

// list returns one string of the form KEY=VALUE for each attribute that is set.
func (a Attributes) list() (items []string) {
	if a.FailureDomain != "" {
		items = append(items, "failure-domain="+a.FailureDomain)
	}
	if a.Tier != "" {
		items = append(items, "tier="+a.Tier)
	}
	if a.Replicas > 0 {
		s := fmt.Sprintf("replicas=%d", a.Replicas)
		if a.MinReplicas > 0 {
			s += fmt.Sprintf(":%d", a.MinReplicas)
		}
		items = append(items, s)
	}
	if a.Data > 0 {
		s := fmt.Sprintf("encoding=%d+%d", a.Data, a.Parity)
		if a.MinPieces > 0 {
			// The number after the slash says how many pieces a write may lack.
			s += fmt.Sprintf("/%d", a.Data+a.Parity-a.MinPieces)
		}
		items = append(items, s)
	}
	if a.Policy != "" {
		items = append(items, "policy="+a.Policy)
	}
	return items
}

// String returns text that Parse accepts.
func (a Attributes) String() string { return strings.Join(a.list(), ",") }
