package format1

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"ostor/internal/base/checksum"
	"ostor/internal/control"
)

type owner struct {
	Service    string   `json:"service"`
	Host       string   `json:"host"`
	Generation uint64   `json:"generation"`
	Addresses  []string `json:"addresses"`
}

// readOwner reads the file of release 0.1.0 that names the owner of a service and its addresses.
func readOwner(b []byte) (any, error) {
	r, err := newLines(b)
	if err != nil {
		return nil, err
	}
	o := owner{r.one("service"), r.one("host"), r.number(r.one("generation")), r.all("address")}
	return o, r.end()
}

type heartbeat struct {
	Host      string    `json:"host"`
	Boot      uint64    `json:"boot"`
	Sequence  uint64    `json:"sequence"`
	Time      time.Time `json:"time"`
	Leaving   bool      `json:"leaving"`
	Hostname  string    `json:"hostname"`
	Addresses []string  `json:"addresses,omitempty"`
	Services  []running `json:"services"`
}

type running struct {
	Service   string `json:"service"`
	Condition string `json:"condition"`
	Restarts  uint64 `json:"restarts"`
	Address   string `json:"address,omitempty"`
	Uptime    uint64 `json:"uptime_seconds"`
}

// readHeartbeat reads a host's heartbeat of release 0.1.0.
func readHeartbeat(b []byte) (any, error) {
	r, err := newLines(b)
	if err != nil {
		return nil, err
	}
	h := heartbeat{Host: r.one("host"), Boot: r.number(r.one("boot")), Sequence: r.number(r.one("seq")),
		Time: r.time(r.one("wall")), Services: []running{}}
	state := r.one("state")
	r.check(state == "live" || state == "leaving", "state")
	h.Leaving = state == "leaving"
	h.Hostname = optional(r.one("name"))
	h.Addresses = r.all("address")
	for _, line := range r.all("service") {
		// The words are the service, its condition, its uptime, its restarts and its address.
		words := strings.Split(line, " ")
		if len(words) != 5 {
			return nil, impossible("service")
		}
		h.Services = append(h.Services, running{Service: words[0], Condition: words[1], Uptime: r.number(words[2]),
			Restarts: r.number(words[3]), Address: optional(words[4])})
	}
	return h, r.end()
}

// optional returns the value of an optional field. In the file, a hyphen stands for an empty value.
func optional(word string) string {
	if word == "-" {
		return ""
	}
	return word
}

type settings struct {
	Epoch    uint64            `json:"epoch"`
	Settings map[string]string `json:"settings"`
}

// readSettings reads the cluster's settings of release 0.1.0: an epoch, and lines "set KEY=VALUE".
func readSettings(b []byte) (any, error) {
	r, err := newLines(b)
	if err != nil {
		return nil, err
	}
	s := settings{r.number(r.one("epoch")), map[string]string{}}
	for _, line := range r.all("set") {
		key, value, ok := strings.Cut(line, "=")
		r.check(ok, "setting")
		s.Settings[key] = value
	}
	return s, r.end()
}

// maxLines is the number of lines in the longest possible heartbeat: 7 fields, 8 addresses and 4096
// services.
const maxLines = 7 + 8 + 4096

// lines reads the lines of a text file in their order. Each line has a name, a space and a value.
// The reader remembers the first error, which its method end returns.
type lines struct {
	rest []string
	verdict
}

// newLines verifies the version in the first line of b, and the CRC32C in its last line.
func newLines(b []byte) (*lines, error) {
	text, complete := strings.CutSuffix(string(b), "\n")
	all := strings.Split(text, "\n")
	sum, hasSum := strings.CutPrefix(all[len(all)-1], "crc32c ")
	if !complete || !hasSum {
		return nil, control.ErrCut
	}
	beforeLastLine := b[:strings.LastIndexByte(text, '\n')+1]
	if sum != fmt.Sprintf("%08x", checksum.CRC32C(beforeLastLine)) {
		return nil, control.ErrChecksum
	}
	r := &lines{rest: all[1 : len(all)-1]}
	_, version, _ := strings.Cut(all[0], " ")
	r.version(r.number(version))
	r.check(len(r.rest) <= maxLines, "number of lines")
	r.check(!strings.ContainsFunc(text, isForbidden), "character")
	return r, r.err
}

// isForbidden reports whether c is neither printable ASCII nor a line break.
func isForbidden(c rune) bool {
	isPrintable := ' ' <= c && c <= '~'
	return !isPrintable && c != '\n'
}

// end returns the first error, or an error when lines are left.
func (r *lines) end() error {
	r.check(len(r.rest) == 0, "line")
	return r.err
}

// all returns the values of the next lines that have this name.
func (r *lines) all(name string) (values []string) {
	for len(r.rest) > 0 {
		value, ok := strings.CutPrefix(r.rest[0], name+" ")
		if !ok {
			break
		}
		values = append(values, value)
		r.rest = r.rest[1:]
	}
	return values
}

// one returns the value of the next line, which must have this name and must not be repeated.
func (r *lines) one(name string) string {
	values := r.all(name)
	r.check(len(values) == 1, name)
	return strings.Join(values, "")
}

// number parses a decimal number, and records an error if value is not such a number.
func (r *lines) number(value string) uint64 {
	n, err := strconv.ParseUint(value, 10, 64)
	r.check(err == nil, "number")
	return n
}

// time parses a time in milliseconds since 1970, and records an error if value is not such a
// number.
func (r *lines) time(value string) time.Time {
	milliseconds, err := strconv.ParseInt(value, 10, 64)
	t, ok := timeOf(milliseconds)
	r.check(err == nil && ok, "time")
	return t
}
