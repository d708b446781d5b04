package main

import (
	"bytes"
	"context"
	"crypto/md5"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"ostor/integration/internal/rig"
)

// This file prints the table of transfers: how long one connection needs for an object, when each
// read, write and sync of the mount takes milliseconds. With one connection, no other request can
// use the time in which the server waits.

// transfer describes the uploads or downloads that one row of the table of transfers measures.
type transfer struct {
	op        string // PUT or GET
	size      int
	variant   string // the suffix of the transfer's name in the printed table
	partSize  int    // 0 for an upload with a single request
	atOnce    int    // how many parts are uploaded at a time; 0 means one
	encrypted bool
}

const largeTransfer = 128 << 20

// plainUpload is the transfer whose rate is also compared with the speed of MD5, because MD5 limits
// the rate of an upload.
var plainUpload = transfer{op: "PUT", size: largeTransfer}

var transfers = []transfer{
	plainUpload,
	{op: "GET", size: largeTransfer},
	{op: "PUT", size: largeTransfer, variant: "-multipart", partSize: 8 << 20},
	{op: "PUT", size: largeTransfer, variant: "-multipart64", partSize: 64 << 20},
	{op: "PUT", size: largeTransfer, variant: "-10-at-once", partSize: 8 << 20, atOnce: 10}, // as the AWS CLI does
	{op: "GET", size: largeTransfer, variant: "-multipart", partSize: 8 << 20},
	{op: "PUT", size: largeTransfer, variant: "-sse", encrypted: true},
	{op: "GET", size: largeTransfer, variant: "-sse", encrypted: true},
	{op: "PUT", size: 1 << 20},
	{op: "PUT", size: 16 << 10},
}

func (t transfer) name() string { return t.op + "-" + bytesName(t.size) + t.variant }

// objects returns the number of objects in each trial.
func (t transfer) objects() int {
	if t.size < largeTransfer {
		return 9
	}
	return 1
}

// runTransfers prints the table of transfers. It has a row for each wiring, transfer and version of
// ostor, and columns for each delay of the mount.
func runTransfers(c config) error {
	delays, err := parseDelays(c.transfers)
	if err != nil {
		return err
	}
	names := strings.Split(c.wirings, ",")
	for _, name := range names {
		if wirings[name] == nil {
			return fmt.Errorf("-wirings: %q is not one, separate or remote", name)
		}
	}
	// The sides are the versions of ostor that are compared. -against names the programs of an
	// older version.
	sides := []side{{"new", c}}
	if c.against != "" {
		sides = append(sides, side{"old", c})
		sides[1].bin = c.against
	}
	body := randomBytes(largeTransfer)
	titles := "  wiring\t            transfer\tostor\tms\tMiB/s"
	// The first delay is the baseline. Each further delay gets a column "share", which compares its
	// rate with that of the baseline.
	for _, d := range delays[1:] {
		titles += fmt.Sprintf("\tms at %v\tshare", d)
	}
	out := newTable(titles + "\t")
	for _, wiring := range names {
		for _, t := range transfers {
			if !wanted(c.only, t.name()) {
				continue
			}
			r := transferRun{transfer: t, c: c, wiring: wiring, sides: sides, delays: delays, body: body[:t.size],
				seconds: map[transferTrial][]float64{}}
			if err := r.measure(); err != nil {
				return fmt.Errorf("%s, wiring %s: %w", t.name(), wiring, err)
			}
			r.print(out)
		}
	}
	return nil
}

// noMount is the value of -transfers that runs without ostor-fuse.
const noMount = "none"

// parseDelays parses the value of -transfers. Without the simulated mount, there is a single delay
// of 0.
func parseDelays(list string) (delays []time.Duration, err error) {
	if list == noMount {
		return []time.Duration{0}, nil
	}
	for word := range strings.SplitSeq(list, ",") {
		d, err := time.ParseDuration(word)
		if err != nil || d < 0 || d%time.Millisecond != 0 {
			return nil, fmt.Errorf("-transfers: %q is not whole milliseconds; write 0s,5ms,20ms or none", word)
		}
		delays = append(delays, d)
	}
	return delays, nil
}

// transferRun measures one kind of transfer in one wiring.
type transferRun struct {
	transfer
	c      config
	wiring string
	sides  []side
	delays []time.Duration
	body   []byte

	mount   *rig.Simulator              // the mount that adds the delays; nil if -transfers is "none"
	uploads int                         // how many objects were uploaded, which makes their names unique
	seconds map[transferTrial][]float64 // the time for one object, in each round
	md5     []float64                   // the seconds that MD5 needs for the body, in each round
}

// transferTrial identifies a trial by its indexes in transferRun.sides and transferRun.delays.
type transferTrial struct{ side, delay int }

// transferSpace is how many bytes are uploaded to the servers before empty servers replace them.
// Deleting objects instead would make the servers free space during the measurement.
const transferSpace = 2 << 30

// measure runs all rounds of the transfer. It runs them in batches, each on new servers, so that
// the uploads do not fill the disk.
func (r *transferRun) measure() error {
	// A batch has as many rounds as fit into transferSpace. The divisor is what one round uploads.
	batch := max(1, transferSpace/(r.size*r.objects()*len(r.sides)*len(r.delays)))
	for from := 0; from < r.c.rounds; from += batch {
		err := inScope(r.c, func(c config) error { return r.measureRounds(c, from, min(from+batch, c.rounds)) })
		if err != nil {
			return err
		}
	}
	return nil
}

// measureRounds starts new servers, and runs the rounds whose numbers are in the range [from, to).
func (r *transferRun) measureRounds(c config, from, to int) error {
	dir := c.tempDir()
	// Put the stores on a simulated mount that can add delays, unless -transfers is "none".
	if c.transfers != noMount {
		r.mount = mountSlow(c, dir)
		dir = r.mount.Mounts()[0]
	}
	// Each side is one of the versions of ostor that are compared. Start servers for each side.
	clients := make([]*client, len(r.sides))
	for i, s := range r.sides {
		s.mount = dir
		s.t = c.t
		if _, err := deploy(&s.config, wirings[r.wiring]); err != nil {
			return fmt.Errorf("start %s: %w", s.bin, err)
		}
		clients[i] = newClient(s.config)
		if err := r.warmUp(clients[i]); err != nil {
			return fmt.Errorf("%s: %w", s.bin, err)
		}
	}

	// Each round measures every version with every delay. A different pair of version and delay
	// goes first in each round.
	trials := len(r.sides) * len(r.delays)
	for round := from; round < to; round++ {
		for i := range trials {
			n := (i + round) % trials
			trial := transferTrial{side: n % len(r.sides), delay: n / len(r.sides)}
			took, err := r.measureTrial(clients[trial.side], r.delays[trial.delay])
			if err != nil {
				return fmt.Errorf("%s: %w", r.sides[trial.side].bin, err)
			}
			r.seconds[trial] = append(r.seconds[trial], took.Seconds())
		}

		// For comparison, also measure how long MD5 alone needs for the body of a plain upload.
		if r.mount == nil && r.transfer == plainUpload {
			begun := time.Now()
			_ = md5.Sum(r.body)
			r.md5 = append(r.md5, time.Since(begun).Seconds())
		}
	}
	return nil
}

const defaultEncryption = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>" +
	"<SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule>" +
	"</ServerSideEncryptionConfiguration>"

// warmUp creates the bucket, uploads one object as r.transfer describes, and checks that a download
// returns the same bytes.
func (r *transferRun) warmUp(cl *client) error {
	ctx := context.Background()
	if err := createBucket(cl); err != nil {
		return err
	}
	if r.encrypted {
		if _, err := cl.do(ctx, "PUT", "/bench", "encryption=", []byte(defaultEncryption), io.Discard); err != nil {
			return err
		}
	}
	path, err := r.uploadUncached(cl)
	if err != nil {
		return err
	}
	got := bytes.NewBuffer(make([]byte, 0, r.size))
	if err := cl.get(ctx, path, r.size, got); err != nil {
		return err
	}
	if !bytes.Equal(got.Bytes(), r.body) {
		return fmt.Errorf("GET %s gave other bytes than were uploaded", path)
	}
	return nil
}

// measureTrial transfers the objects of one trial with a delay on the mount, and returns the median
// time for one object.
func (r *transferRun) measureTrial(cl *client, delay time.Duration) (_ time.Duration, err error) {
	// A GET needs objects that are in no cache. For a PUT, the paths stay empty and only count the
	// uploads.
	paths := make([]string, r.objects())
	if r.op == "GET" {
		for i := range paths {
			paths[i], err = r.uploadUncached(cl)
			if err != nil {
				return 0, err
			}
		}
	}
	if r.mount != nil {
		const ops = "read,write,syncs"
		setDelay(r.mount, ops, delay)
		defer setDelay(r.mount, ops, 0)
	}
	var took []time.Duration
	for _, path := range paths {
		begun := time.Now()
		if r.op == "GET" {
			err = cl.get(context.Background(), path, r.size, io.Discard)
		} else {
			_, err = r.upload(cl)
		}
		if err != nil {
			return 0, err
		}
		took = append(took, time.Since(begun))
	}
	return median(took), nil
}

// upload creates an object with a new name.
func (r *transferRun) upload(cl *client) (path string, err error) {
	r.uploads++
	path = fmt.Sprintf("/bench/o%d", r.uploads)
	if r.partSize > 0 {
		return path, cl.putParts(context.Background(), path, r.body, r.partSize, max(r.atOnce, 1))
	}
	const noQuery = ""
	_, err = cl.do(context.Background(), "PUT", path, noQuery, r.body, io.Discard)
	return path, err
}

// uploadUncached creates an object with a new name, and then drops the store's files from the page
// cache.
func (r *transferRun) uploadUncached(cl *client) (path string, err error) {
	path, err = r.upload(cl)
	if err != nil {
		return "", err
	}
	return path, dropCachedPages(cl.c.dir)
}

// print prints a line for each version, the older one first. The line has the time with the first
// delay. For each further delay it has the time, and the rate as a share of the rate with the first
// delay.
func (r *transferRun) print(out table) {
	// cells returns the first columns of a line. The last two are the time in milliseconds, and the
	// rate in MiB/s.
	cells := func(name, side string, seconds float64) string {
		return fmt.Sprintf("%s\t%s\t%s\t%.2f\t%.1f", r.wiring, name, side, seconds*1000,
			float64(r.size)/(1<<20)/seconds)
	}
	for i, s := range slices.Backward(r.sides) {
		first := r.seconds[transferTrial{side: i}]
		line := cells(r.name(), s.name, median(first))
		for delay := 1; delay < len(r.delays); delay++ {
			took := median(r.seconds[transferTrial{i, delay}])
			line += fmt.Sprintf("\t%.2f\t%.2f", took*1000, median(first)/took)
		}
		if r.md5 != nil {
			line += fmt.Sprintf("\t%.2f of the rate of MD5", medianRatio(r.md5, first))
		}
		out.row("%s", line)
	}
	if r.md5 != nil {
		out.row("%s", cells("crypto/md5", "-", median(r.md5)))
	}
}
