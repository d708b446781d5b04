package health

import "net"

// Move is the state of a store that the command `ostor cluster move` is taking to another
// directory.
type Move struct {
	To      string
	Stopped bool // the cluster is stopped for the last step of the move
	Done    bool // the store in To has replaced the old store
}

var moveUnfinished = Row[Move]{
	Info: Info{ID: "move-unfinished", State: Down, Blame: Out,
		Meaning: "The cluster is stopped for the last step of `ostor cluster move`, or that step was interrupted."},
	Find: func(f *Facts) []Move { return onlyIf(f.Move.Stopped || f.Move.Done, f.Move) },
	Report: func(f *Facts, m Move) Finding {
		finding := Finding{What: "the cluster is stopped for its move to " + m.To,
			Advice: "wait for the move. If it does not run any more, run " +
				f.Env.Command("ostor cluster move", m.To, "--finish")}
		if m.Done {
			finding.What = "this directory is an outdated copy, because the store has moved to " + m.To
			finding.Advice = "look at " + f.Env.Command("ostor status", m.To) +
				". If the move was interrupted, run " + f.Env.Command("ostor cluster move", m.To, "--finish")
		} else {
			finding.Advice += ", or " + f.Env.Command("ostor cluster move --cancel")
		}
		// The finding covers all hosts, so that none of them is reported as stopped.
		for _, h := range f.Hosts {
			finding.Hosts = append(finding.Hosts, h.ID)
		}
		return finding
	},
}

var hostAddressGone = Row[*Host]{
	Info: Info{ID: "host-address-gone", State: Degraded, MayBeDown: true, Blame: Out,
		Meaning: "A host does not have the IP address with which it has joined."},
	Find: hostsThat(func(h *Host) bool {
		// A cloned machine has the same id and another address, so it sets AddressGone too. Ignore
		// that while the original host works.
		works := h.Agent == Running && h.NoAnswer == nil && !h.Apart
		return h.AddressGone && !works
	}),
	Report: func(f *Facts, h *Host) Finding {
		address, _, _ := net.SplitHostPort(h.ConfiguredAddress)
		return h.finding("host "+f.Name(h.ID)+" has lost its address "+address,
			"if the host has a new address, run "+f.Env.OnStore("ostor cluster join")+" there. Otherwise repair "+
				"its network, and it returns by itself")
	},
}
