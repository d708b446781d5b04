package trade

import (
	"testing"

	"ostor/internal/cluster"
)

const (
	gib = 1 << 30
	tib = 1 << 40
)

// oneClass is a single storage class. Its servers 1 and 2 run on this host, and 3 and 4 elsewhere.
var oneClass = [][]cluster.ServiceID{{1, 2, 3, 4}}

// reading has the sizes of the servers at one moment.
type reading struct{ own, others Sizes }

// TestChoose gives a Planner a series of sizes, and checks which trade it chooses in the end.
func TestChoose(t *testing.T) {
	empty := reading{Sizes{1: 0, 2: 0}, Sizes{3: 0, 4: 0}}
	for _, test := range []struct {
		name     string
		classes  [][]cluster.ServiceID
		readings []reading
		want     Trade // the trade after the last reading
	}{
		{"the fullest for the emptiest", oneClass,
			[]reading{empty, {Sizes{1: 2 * gib, 2: 3 * gib}, Sizes{3: gib / 2, 4: 0}}}, Trade{Give: 2, Take: 4}},
		{"a small lead", oneClass,
			[]reading{empty, {Sizes{1: gib - 1, 2: 0}, Sizes{3: 0, 4: 0}}}, Trade{}},
		{"hosts that grow alike", oneClass,
			[]reading{empty, {Sizes{1: 9 * gib, 2: 9 * gib}, Sizes{3: 9 * gib, 4: 9 * gib}}}, Trade{}},
		{"a new server on a host that is as busy", oneClass,
			[]reading{{Sizes{1: tib}, Sizes{3: 0}}, {Sizes{1: 2 * tib}, Sizes{3: tib}}}, Trade{}},
		{"a new server on an idle host", oneClass,
			[]reading{{Sizes{1: tib}, Sizes{3: 0}}, {Sizes{1: tib + mostLead}, Sizes{3: 0}}}, Trade{Give: 1, Take: 3}},
		{"a server that catches up", oneClass,
			[]reading{{Sizes{1: 0}, Sizes{3: tib}}, {Sizes{1: tib}, Sizes{3: tib}}}, Trade{}},
		{"a large server needs a larger lead", oneClass,
			[]reading{{Sizes{1: 80 * gib}, Sizes{3: 80 * gib}}, {Sizes{1: 89 * gib}, Sizes{3: 80 * gib}}}, Trade{}},
		{"only within a class", [][]cluster.ServiceID{{1, 3}, {2, 4}},
			[]reading{empty, {Sizes{1: 5 * gib, 2: 0}, Sizes{3: gib, 4: 0}}}, Trade{Give: 1, Take: 3}},
		{"a server that takes no uploads", [][]cluster.ServiceID{{1, 2}},
			[]reading{empty, {Sizes{1: 5 * gib, 2: 0}, Sizes{3: 0, 4: 0}}}, Trade{}},
	} {
		t.Run(test.name, func(t *testing.T) {
			var p Planner
			var got Trade
			for _, l := range test.readings {
				got, _ = p.Choose(l.own, l.others, test.classes)
			}
			if got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}

// TestDue checks after which changes of its own sizes a host must ask the other hosts for theirs.
// The steps build on each other.
func TestDue(t *testing.T) {
	var p Planner
	for _, step := range []struct {
		name string
		own  Sizes
		want bool
	}{
		{"the first reading", Sizes{1: 0}, true},
		{"an idle host", Sizes{1: 0}, false},
		{"a little growth", Sizes{1: LeastLead/checksPerLead - 1}, false},
		{"more growth", Sizes{1: LeastLead / checksPerLead}, true},
		{"a lead", Sizes{1: LeastLead}, true},
		{"the trade has failed", Sizes{1: LeastLead}, true},
		{"another server has arrived", Sizes{2: 0}, true},
		{"an idle host again", Sizes{2: 0}, false},
	} {
		due := p.Due(step.own)
		if due != step.want {
			t.Errorf("%s: due is %v", step.name, due)
		}
		if due {
			// The server of the other host always stays empty.
			p.Choose(step.own, Sizes{3: 0}, oneClass)
		}
	}
}

// TestLeadOutlastsSilence has a server whose size is missing from one reading. Its growth must
// still count towards a trade if it has stayed on the host, but not if it has been on another host.
func TestLeadOutlastsSilence(t *testing.T) {
	for _, hasStayed := range []bool{true, false} {
		var p Planner
		others := Sizes{3: 0}
		// The first reading has the servers 1 and 2. The second lacks server 1, which has grown by
		// LeastLead in the third.
		p.Choose(Sizes{1: 0, 2: 0}, others, oneClass)
		if hasStayed {
			p.Retain([]cluster.ServiceID{1, 2})
		} else {
			p.Retain([]cluster.ServiceID{2})
		}
		p.Due(Sizes{2: 0})

		_, found := p.Choose(Sizes{1: LeastLead, 2: 0}, others, oneClass)
		if found != hasStayed {
			t.Errorf("the server has stayed: %v, and is traded: %v", hasStayed, found)
		}
	}
}
