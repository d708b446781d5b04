package requests

import (
	"fmt"
	"slices"
	"time"
)

// Gaps tracks the answers to one watcher, and reports when requests are missing from them. Its zero
// value is ready for use.
type Gaps struct {
	watchedSince map[string]time.Time // when each gateway, by name, began the watch
	silent       []string             // the hosts and gateways that the last answer listed as not responding
}

// Gateways returns how many gateways have answered so far.
func (g *Gaps) Gateways() int { return len(g.watchedSince) }

// In takes the next answer of a watch, and returns a sentence for each new gap that it shows.
func (g *Gaps) In(a *Answer) []string {
	// Begin with the sentences about gateways that have not answered.
	notes := g.Silent(a.Silent)
	if g.watchedSince == nil {
		g.watchedSince = map[string]time.Time{}
	}
	lost := false
	for _, gateway := range a.Gateways {
		since, known := g.watchedSince[gateway.Name]
		// If the start of the watch has changed, the gateway has dropped the watch in between.
		if known && !since.Equal(gateway.Since) {
			lost = true
		}
		g.watchedSince[gateway.Name] = gateway.Since
	}
	if lost {
		notes = append(notes, "Some requests are missing: the output was blocked, or the connection was lost.")
	}
	switch {
	case a.Omitted == 1:
		notes = append(notes, "1 request came too fast to be shown. A filter helps.")
	case a.Omitted > 1:
		notes = append(notes, fmt.Sprintf("%d requests came too fast to be shown. A filter helps.", a.Omitted))
	}
	return notes
}

// Silent returns a sentence for each reason why gateways do not answer. It leaves out the reasons
// that the previous call had too.
func (g *Gaps) Silent(reasons []string) (notes []string) {
	for _, reason := range reasons {
		if !slices.Contains(g.silent, reason) {
			notes = append(notes, "Requests are missing. "+reason)
		}
	}
	g.silent = reasons
	return notes
}
