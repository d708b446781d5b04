package main

import (
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"
)

// peerReport prints the results of -peers: each row as soon as it is measured, and all rows as
// Markdown at the end.
type peerReport struct {
	peers  []peer
	onFS   bool // the servers run on a cluster file system
	out    table
	rows   []row
	scores [][]score // by row and peer
}

// score is the result of a server in a row. It is empty if the server did not take part.
type score struct {
	rate []float64 // requests per second, in each round
	// These are the CPU times per request in each round, in µs. cpu is the time of the server and
	// its cluster file system together, and client is that of this process.
	cpu, client []float64
	requests    int64
	fs          fsLoad // the work of the file system for all requests
	hosts       hostsLoad
	latency     []time.Duration
	memory      int64 // the sum of the peak memory of the processes, on the host that needs most
	rested      int64 // the memory after the server has been idle for restTime; 0 if it was not measured
}

// add adds the result of one round to the score. memory is the server's peak memory so far.
func (s *score) add(res *result, memory int64) {
	n := float64(max(res.ops, 1))
	s.rate = append(s.rate, n/res.elapsed.Seconds())
	s.cpu = append(s.cpu, (res.cpu+res.fs.cpu).Seconds()*1e6/n)
	s.requests += res.ops
	s.fs.add(res.fs)
	s.hosts.add(res.hosts)
	s.client = append(s.client, res.client.Seconds()*1e6/n)
	s.latency = append(s.latency, res.latency...)
	s.memory = max(s.memory, memory)
}

// milliseconds formats the quantile q of the latency.
func (s *score) milliseconds(q float64) string {
	return figure(quantile(s.latency, q).Seconds() * 1000)
}

// crossed formats how many bytes went between the hosts of a cluster for each byte of an object.
func (s *score) crossed(r row) string {
	if s.hosts == (hostsLoad{}) {
		return "-"
	}
	return fmt.Sprintf("%.3f", float64(s.hosts.crossed)/float64(s.requests)/float64(r.size))
}

// mountOps formats how many operations a cluster did on its mounts for each request.
func (s *score) mountOps() string {
	if s.hosts == (hostsLoad{}) {
		return "-"
	}
	return figure(float64(s.hosts.mountOps) / float64(s.requests))
}

// newPeerReport prints the versions and settings of the servers, and the titles.
func newPeerReport(peers []peer, onFS bool) (*peerReport, error) {
	for _, p := range peers {
		version, err := p.version()
		if err != nil {
			return nil, err
		}
		fmt.Printf("- %s: %s\n  %s\n", p.name, version, p.settings)
	}
	fmt.Println()
	// last has the titles of the last columns, which depend on whether there is a cluster file
	// system.
	last := "at rest"
	if onFS {
		last = "file system µs/op\tOSD ops/op\tOSD bytes/byte"
	}
	return &peerReport{peers: peers, onFS: onFS, out: newTable("              request\t   server\top/s\tMiB/s\t" +
		"p50 ms\tp99 ms\tCPU µs/op\tCPU/" + peers[0].name + "\tclient µs/op\tpeak MiB\t" +
		"crossed/byte\tmount ops/op\t" + last)}, nil
}

// add keeps the scores of a row for the Markdown tables, and prints a line for each server that
// took part.
func (p *peerReport) add(r row, scores []score) {
	p.rows = append(p.rows, r)
	p.scores = append(p.scores, scores)
	for i, s := range scores {
		// A server without a rate has not taken part.
		if s.rate == nil {
			continue
		}
		throughput := "-"
		ratio := "-"
		if r.op == "PUT" || r.op == "GET" {
			throughput = figure(median(s.rate) * float64(r.size) / (1 << 20))
		}
		// Compare the CPU time with that of the first server, if the first server has taken part in
		// this row.
		if scores[0].cpu != nil {
			ratio = figure(medianRatio(s.cpu, scores[0].cpu))
		}

		// The last columns have the memory of the idle server. On a cluster file system, they have
		// the work of that file system instead.
		last := mebibytes(s.rested)
		if p.onFS {
			n := float64(s.requests)
			// The columns are the CPU time per request in µs, the operations per request, and the
			// bytes per byte of the object.
			last = figure(s.fs.cpu.Seconds() * 1e6 / n)
			if s.fs.ops > 0 {
				last += "\t" + figure(float64(s.fs.ops)/n) + "\t" + figure(float64(s.fs.bytes)/n/float64(r.size))
			}
		}
		p.out.row("%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%d\t%s\t%s\t%s", r.name(), p.peers[i].name,
			figure(median(s.rate)), throughput, s.milliseconds(.5), s.milliseconds(.99), figure(median(s.cpu)), ratio,
			figure(median(s.client)), s.memory>>20, s.crossed(r), s.mountOps(), last)
	}
}

// printMarkdown prints four tables: CPU time, rate, latency and memory. The table of memory ends
// with two more lines: each server's highest peak, and its highest memory after an idle time.
func (p *peerReport) printMarkdown(w io.Writer) {
	p.markdown(w, "CPU µs per request", func(s score) string { return figure(median(s.cpu)) })
	p.markdown(w, "requests per second", func(s score) string { return figure(median(s.rate)) })
	p.markdown(w, "p99 ms", func(s score) string { return s.milliseconds(.99) })
	p.markdown(w, "peak MiB", func(s score) string { return mebibytes(s.memory) })
	p.most(w, "all rows", func(s score) int64 { return s.memory })
	p.most(w, fmt.Sprintf("%.0f s after the load", restTime.Seconds()), func(s score) int64 { return s.rested })
}

// most adds a line with the most memory that each server had in any row.
func (p *peerReport) most(w io.Writer, title string, memory func(score) int64) {
	fmt.Fprintf(w, "| %s |", title)
	for i := range p.peers {
		var most int64
		for _, scores := range p.scores {
			most = max(most, memory(scores[i]))
		}
		fmt.Fprintf(w, " %s |", mebibytes(most))
	}
	fmt.Fprintln(w)
}

// markdown prints a table with a line for each row and a column for each server. cell formats a
// score.
func (p *peerReport) markdown(w io.Writer, title string, cell func(score) string) {
	fmt.Fprintf(w, "\n| %s |", title)
	for _, server := range p.peers {
		fmt.Fprintf(w, " %s |", server.name)
	}
	fmt.Fprintf(w, "\n|---|%s\n", strings.Repeat("--:|", len(p.peers)))
	for i, r := range p.rows {
		size := strings.NewReplacer("K", " KiB", "M", " MiB").Replace(bytesName(r.size))
		// how describes what is special about the row.
		how := passNames[r.pass]
		if r.random {
			how = ", random keys"
		}
		if r.followed {
			how = ", read at once"
		}
		if r.https {
			how += ", HTTPS"
		}
		fmt.Fprintf(w, "| %s %s × %d%s |", r.op, size, r.conns, how)
		for _, s := range p.scores[i] {
			text := "-"
			if s.rate != nil {
				text = cell(s)
			}
			fmt.Fprintf(w, " %s |", text)
		}
		fmt.Fprintln(w)
	}
}

// mebibytes formats a number of bytes in MiB, or returns a dash for 0, which means that nothing was
// measured.
func mebibytes(n int64) string {
	if n == 0 {
		return "-"
	}
	return strconv.FormatInt(n>>20, 10)
}

// figure formats a number, with more decimals the smaller it is.
func figure(v float64) string {
	switch {
	case v < 10:
		return fmt.Sprintf("%.2f", v)
	case v < 100:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.0f", v)
}
