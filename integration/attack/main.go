//go:build linux

// Command attack shows what the customers of a server notice while others attack it. Each attack
// gets a new store and its server. Three tenants work there at a modest pace, and the table says
// how well.
//
// There are two kinds of attacks. Attacks by load use many connections or costly requests, and are
// in crowd.go. Attacks with odd requests are in cases.go. Most of those are tests of
// integration/s3, which then run against the server process.
//
// The command exits with 1 if a tenant suffers too much. The constants in main.go set the bounds.
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// A run fails if a tenant gets an error, if an odd request gets an unexpected reply, or if a result
// is beyond these bounds.
//
// A server that shares its capacity fairly between users lets a thousand clients of one user slow
// the others down only as much as a single client would. So the bounds leave some room above what a
// single client causes on a busy machine with two processors. With one client of the costliest
// attack, 99 % of the tenants' requests took up to 110 ms there. With 300 slow readers, they took
// up to 200 ms.
const (
	// leastRate is the lowest allowed rate of a tenant, as a share of its rate without an attack.
	leastRate  = 0.5
	mostWait   = 500 * time.Millisecond // the limit on the 99th percentile of a tenant's waits
	longest    = 2 * time.Second        // the longest wait; after that, people think that the server hangs
	mostMemory = 512 << 20              // the limit on the server's peak memory, in bytes
)

type config struct {
	bin, tests string
	only       string
	time       time.Duration
}

func main() {
	var c config
	flag.StringVar(&c.bin, "bin", "bin", "`directory` with ostor's programs")
	flag.StringVar(&c.tests, "tests", "", "`program` with the tests of integration/s3 (default none)")
	flag.StringVar(&c.only, "only", "", "only attacks whose `names` contain one of these texts, separated by commas")
	flag.DurationVar(&c.time, "time", 8*time.Second, "duration of each attack by load")
	isCrowd := flag.Bool("crowd", false, "for the program itself: be the attackers")
	flag.Parse()
	var err error
	if *isCrowd {
		err = runCrowd(os.Stdin, os.Stdout)
	} else {
		err = run(c)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "attack:", err)
		os.Exit(1)
	}
}

// run prints the table of attacks by load, and with -tests also the table of odd requests. It
// returns an error if any result is out of bounds.
func run(c config) error {
	var r report
	if err := c.underLoad(&r); err != nil {
		return err
	}
	if c.tests != "" {
		c.oddRequests(&r)
	}
	if r.broken == 0 {
		return nil
	}
	for _, text := range r.remarks {
		fmt.Fprintf(os.Stderr, "%.1000s\n", text)
	}
	return fmt.Errorf("%d results are out of bounds", r.broken)
}

// report collects what the tables do not show, for the end of the run.
type report struct {
	broken  int // how many results are out of bounds
	remarks []string
}

func (r *report) remark(format string, args ...any) {
	r.remarks = append(r.remarks, fmt.Sprintf(format, args...))
}

// verdict returns the last column of a row, and counts the row if it is out of bounds.
func (r *report) verdict(broken bool) string {
	if !broken {
		return " "
	}
	r.broken++
	return "!"
}

// wants reports whether the flag -only selects the attack with this name.
func (c config) wants(name string) bool {
	return c.only == "" || slices.ContainsFunc(strings.Split(c.only, ","), func(w string) bool {
		return strings.Contains(name, w)
	})
}

// underLoad prints the table of attacks by load.
func (c config) underLoad(r *report) error {
	fmt.Println(`Attacks by load: what each tenant noticed, the server's peak memory, and replies to attackers.
"rate" is divided by the rate without an attack. "!" marks results that are out of bounds.

| attack                | tenant | rate | p50 ms | p99 ms | max ms | errors |  MiB | replies/s |   |
|-----------------------|--------|-----:|-------:|-------:|-------:|-------:|-----:|----------:|---|`)
	var alone []notice // what each tenant has experienced without an attack
	for i := range attacks {
		a := &attacks[i]
		if a != noAttack && !c.wants(a.name) {
			continue
		}
		var found result
		err := c.withServer(func(s *server) (err error) {
			found, err = c.try(s, a)
			return err
		})
		if a == noAttack {
			if err != nil {
				return err
			}
			alone = found.notices
		}
		if err != nil {
			// The row of an attack that could not run has empty cells, and counts as out of bounds.
			const broken = true
			fmt.Printf("| %-21s | failed |%6s|%8s|%8s|%8s|%8s|%6s|%11s| %s |\n", a.name, "", "", "", "", "", "", "",
				r.verdict(broken))
			r.remark("%s: %v", a.name, err)
			continue
		}
		found.print(r, a.name, alone)
	}
	return nil
}

// result is what an attack by load did.
type result struct {
	notices []notice // what each tenant has experienced
	peak    int64    // the server's peak memory, in bytes
	replies float64  // the replies that the attackers got per second
}

// try starts a server, and attacks it while the tenants work.
func (c config) try(s *server, a *attack) (r result, err error) {
	s.files = a.files
	if a.separate {
		s.startSeparate()
	} else {
		s.start("--log", "warn")
	}
	if a.elsewhere {
		_, s.second = s.addGateway()
	}

	// Prepare the tenants, and start the attackers.
	startTenants, err := prepareTenants(s, a.proxied)
	if err != nil {
		return r, err
	}
	stopAttackers, err := startCrowd(s, a)
	if err != nil {
		return r, err
	}
	stopAttackers = sync.OnceValues(stopAttackers)
	s.t.Cleanup(func() { _, _ = stopAttackers() }) // this also runs if the restart below ends with Fatal

	if a.names {
		// Restart the gateway, so that it has to open new connections to the name server under
		// attack.
		s.gateway.Kill()
		s.gateway.Start()
	}
	stopTenants := startTenants()
	time.Sleep(c.time)
	r.replies, err = stopAttackers()
	r.notices = stopTenants()
	if err == nil {
		r.peak, err = s.peak()
	}
	return r, errors.Join(err, s.healthy())
}

// print prints a row for each tenant, and counts the rows that are out of bounds in r. alone has
// what the tenants have experienced without an attack.
func (f *result) print(r *report, attack string, alone []notice) {
	for i := range f.notices {
		n := &f.notices[i]
		rate := n.rate / alone[i].rate
		broken := rate < leastRate || f.peak > mostMemory || !n.good()
		fmt.Printf("| %-21s | %-6s | %4.2f | %6.1f | %6.0f | %6.0f | %6d | %4d | %9.0f | %s |\n", attack,
			tenants[i].name, rate, milliseconds(n.at(.5)), milliseconds(n.at(.99)), milliseconds(n.at(1)), n.errors,
			f.peak>>20, f.replies, r.verdict(broken))
		if n.errors > 0 {
			r.remark("%s, tenant %s: the last error: %s", attack, tenants[i].name, n.last)
		}
	}
}

// good reports whether the tenant has had no error, and whether the 99th percentile and the maximum
// of its waits are within the bounds.
func (n *notice) good() bool { return n.errors == 0 && n.at(.99) <= mostWait && n.at(1) <= longest }

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }

// oddRequests sends each kind of odd requests to a server while ordinary tenants work, and prints a
// table of the results.
func (c config) oddRequests(r *report) {
	fmt.Println(`
Odd requests. The tenants' values are the worst of all three.

| test                                | requests | unexpected | p99 ms | max ms | errors |   |
|-------------------------------------|---------:|-----------:|-------:|-------:|-------:|---|`)
	for _, t := range cases {
		if !c.wants(t.name) {
			continue
		}
		var found tally
		var notices []notice
		err := c.withServer(func(s *server) (err error) {
			found, notices, err = c.send(s, t)
			return err
		})
		if err != nil {
			found.unexpected = append(found.unexpected, err.Error())
		}
		// Keep the first five unexpected results for the end of the run.
		for _, text := range found.unexpected[:min(len(found.unexpected), 5)] {
			r.remark("%s: %s", t.name, text)
		}

		// A notice is what one tenant has experienced. The row shows the worst waits of all
		// tenants, and the sum of their errors. The method "at" returns a quantile of the waits.
		var p99, longestWait time.Duration
		failures := 0
		broken := len(found.unexpected) > 0
		for i := range notices {
			n := &notices[i]
			p99 = max(p99, n.at(.99))
			longestWait = max(longestWait, n.at(1))
			failures += n.errors
			broken = broken || !n.good()
			if n.errors > 0 {
				r.remark("%s, tenant %s: the last error: %s", t.name, tenants[i].name, n.last)
			}
		}
		fmt.Printf("| %-35s | %8d | %10d | %6.0f | %6.0f | %6d | %s |\n", t.name, found.sent, len(found.unexpected),
			milliseconds(p99), milliseconds(longestWait), failures, r.verdict(broken))
	}
}

// send starts a server, and sends it odd requests while the tenants work.
func (c config) send(s *server, t oddCase) (found tally, notices []notice, err error) {
	if t.separate {
		s.startSeparate()
	} else {
		s.startForTests()
	}
	const proxied = false
	startTenants, err := prepareTenants(s, proxied)
	if err != nil {
		return found, nil, err
	}
	stopTenants := sync.OnceValue(startTenants())
	defer stopTenants() // this also runs if t.run ends with Fatal
	found, err = t.run(c, s)
	return found, stopTenants(), errors.Join(err, s.healthy())
}
