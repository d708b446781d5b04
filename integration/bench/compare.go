package main

import (
	"fmt"
	"strings"
)

// side is one of the two servers that a comparison measures.
type side struct {
	name string
	config
}

// compare starts the older version that -against names and the version that -bin names, and prints
// the CPU time per operation of both for each row. If -against is a URL, another server runs there
// already, and -pid names its process.
func compare(c config) error {
	sides := [2]side{{c.against, c}, {c.bin, c}}
	// The literal above has set the name of the older side. Set its program too.
	sides[0].bin = c.against
	for i := range sides {
		if strings.HasPrefix(sides[i].bin, "http://") {
			sides[i].endpoint = sides[i].bin
			continue
		}
		if _, err := deploy(&sides[i].config, (*deployment).serve); err != nil {
			return fmt.Errorf("start %s: %w", sides[i].name, err)
		}
	}
	return measureSides(c, sides, "old µs/op\tnew µs/op\tnew/old")
}

// measureSides prints, for each row, the CPU time per operation of two running servers. Each round
// measures one server after the other, and the printed ratio is the median over all rounds. So the
// result hardly changes when other programs slow down the machine for some seconds.
func measureSides(c config, sides [2]side, columns string) error {
	var clients [2]*client
	for i, s := range sides {
		clients[i] = newClient(s.config)
		if err := createBucket(clients[i]); err != nil {
			return fmt.Errorf("%s: %w", s.name, err)
		}
	}
	out := newTable("operation\tsize\tconns\t" + columns + "\tquartiles\twith client\twake-ups/op\t\trequests/s\t")
	for _, r := range rows(c.time) {
		if !wanted(c.only, r.name()) {
			continue
		}
		// These have a value for each side and round. costs has the server's CPU time per request
		// in µs, and totals adds the client's time to that. waits has the wake-ups per request, and
		// rates has the requests per second.
		var costs, totals, waits, rates [2][]float64
		var ratios, totalRatios []float64 // the cost of the second side relative to the first, in each round
		for r.round = range c.rounds {
			for trial := range 2 {
				// Alternate which server goes first, because the order may matter.
				i := (trial + r.round) % 2
				res, err := measure(sides[i].config, clients[i], r)
				if err != nil {
					return fmt.Errorf("%s of %s: %w", r.name(), sides[i].name, err)
				}
				n := float64(max(res.ops, 1))
				costs[i] = append(costs[i], float64(res.cpu.Nanoseconds())/1000/n)
				totals[i] = append(totals[i], float64((res.cpu+res.client).Nanoseconds())/1000/n)
				waits[i] = append(waits[i], float64(res.switches)/n)
				rates[i] = append(rates[i], n/res.elapsed.Seconds())
			}
			ratios = append(ratios, costs[1][r.round]/costs[0][r.round])
			totalRatios = append(totalRatios, totals[1][r.round]/totals[0][r.round])
		}
		out.row("%s\t%s\t%d\t%.1f\t%.1f\t%.3f\t%.2f-%.2f\t%.3f\t%.2f\t%.2f\t%.0f\t%.0f",
			r.op, bytesName(r.size), r.conns,
			quantile(costs[0], .5), quantile(costs[1], .5), quantile(ratios, .5),
			quantile(ratios, .25), quantile(ratios, .75), quantile(totalRatios, .5),
			quantile(waits[0], .5), quantile(waits[1], .5), quantile(rates[0], .5), quantile(rates[1], .5))
	}
	return nil
}
