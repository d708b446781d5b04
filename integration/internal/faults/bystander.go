package faults

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"ostor/discovery"
	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
	"ostor/integration/internal/workload"
	"ostor/internal/base/pause"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// bystander is a client whose requests do not depend on the victim, which is the host that the
// fault hits. It uploads to buckets whose keys are on the other hosts. After the fault it also
// reads each upload back, because only then is the object certain not to be on the victim.
type bystander struct {
	afterFault atomic.Bool        // set once the fault has happened
	cancel     context.CancelFunc // ends the loop of requests
	working    sync.WaitGroup     // waits for the goroutine that sends the requests
	report     workload.Report    // counts the requests; read it only after stop has returned
}

// bystanderBytes is the size of the bystander's objects. They are too large for a name server to
// embed, so each upload needs an object server.
const bystanderBytes = 140_000

// startBystander starts a bystander, which sends requests through the observer's gateway until it
// is stopped.
func (x *Trial) startBystander(row Row) *bystander {
	buckets := x.bucketsBesideVictim(row)
	client := x.observer.Client()
	ctx, cancel := context.WithCancel(x.t.Context())
	b := &bystander{cancel: cancel}
	b.report.Fault = row.Name + ": requests that need nothing of that host"
	body := strings.Repeat("b", bystanderBytes)
	b.working.Go(func() {
		for i := 0; pause.For(ctx, 100*time.Millisecond) == nil; i++ {
			const keysPerBucket = 10
			path := fmt.Sprintf("/%s/%d", buckets[i%len(buckets)], i%keysPerBucket)
			// An upload that began before the fault may have put its bytes on the victim, so it is
			// not read back.
			avoidsVictim := b.afterFault.Load()
			b.send(client, harness.Request{Method: http.MethodPut, URL: path, Body: body})
			if avoidsVictim {
				b.send(client, harness.Request{Method: http.MethodGet, URL: path})
			}
		}
	})
	return b
}

// after wraps the function that causes a fault, so that the bystander learns when the fault has
// happened.
func (b *bystander) after(cause func(*Trial)) func(*Trial) {
	return func(x *Trial) {
		cause(x)
		b.afterFault.Store(true)
	}
}

// send sends a request that should get the status 200, and counts it in the bystander's report.
func (b *bystander) send(client rig.Client, q harness.Request) {
	begin := time.Now()
	_, err := client.Try(http.StatusOK, q)
	b.report.Requests++
	b.report.Longest = max(b.report.Longest, time.Since(begin))
	if err != nil {
		b.report.Errors = append(b.report.Errors, err)
	}
}

func (b *bystander) stop() {
	b.cancel()
	b.working.Wait()
}

// bucketsBesideVictim creates four buckets whose top-level keys, those without a slash, are on
// other hosts than the victim. The records of the buckets themselves may be on the victim, because
// each record has a second copy.
func (x *Trial) bucketsBesideVictim(row Row) (names []string) {
	// Read the newest version of the volume's file, which has the slot table.
	newest := x.observer.Run("cd " + rig.Quote(x.observer.Dir()) + "/volumes/*; cat $(ls -d 0* | tail -n 1)")
	volume, err := discovery.DecodeVolume([]byte(strings.TrimSpace(newest) + "\n"))
	must.Succeed(x.t, err)

	// Collect the slots that become unavailable with the victim.
	var lost cluster.SlotSet
	for _, server := range x.observer.Services().OfType("NS").On(x.victim) {
		id, err := cluster.ParseID(server.ID)
		must.Succeed(x.t, err)
		slots := volume.KeySlotsOf(cluster.ServiceID(id))
		for slot := range cluster.Slots {
			if slots.Has(slot) {
				lost.Add(slot)
			}
		}
	}

	// All top-level keys of a bucket have one slot, which depends on the id of the bucket. So
	// create buckets until four of them have a slot that the victim does not serve.
	for i := 0; len(names) < 4; i++ {
		name := fmt.Sprintf("bystander-%s-%d", row.Name, i)
		x.observer.Client().Put("/"+name, "")
		printed := x.observer.Run("ostor-s3-admin query-bucket-info --json -b " + name)
		id, err := cluster.ParseID(harness.Decode[struct{ ID string }](x.t, printed).ID)
		must.Succeed(x.t, err)
		const topLevelKey = ""
		if !lost.Has(volume.BucketSlots.SlotOf(cluster.BucketID(id), topLevelKey)) {
			names = append(names, name)
		}
	}
	return names
}
