//go:build linux

package brokers

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"ostor/gateway/account"
	"ostor/gateway/notify"
	"ostor/internal/cluster"
	"ostor/internal/testkit/must"
)

// broker is a running message broker to which the gateway can send events.
type broker struct {
	url   string // the URL of an event target on the broker, with TLS
	plain string // the URL of a target without TLS, or "" if the broker cannot serve both
	start func() error
	stop  func()
	read  func(n int) []stored // returns all messages that the broker has kept; may wait for n events
	more  func(t *testing.T)   // runs the tests that are special to this broker; may be nil
}

// stored is a message that a broker has kept.
type stored struct {
	id   string
	body []byte
}

// TestBrokers sends events to each broker, and restarts the broker meanwhile. No event may be lost,
// and the events of a key must arrive in order. Then it checks that the sender reports each way in
// which the broker can refuse an event.
func TestBrokers(t *testing.T) {
	t.Parallel()
	if os.Getenv("OSTOR_BROKERS") == "" {
		t.Skip("needs message brokers: run `make brokers`")
	}
	for name, open := range map[string]func(*testing.T) *broker{"amqp": rabbitMQ, "mqtt": mosquitto,
		"redis list": redisList, "redis stream": redisStream, "nats": jetStream, "kafka": kafka} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := open(t)
			const events, keys, atOnce = 600, 7, 50

			// The events go round robin to the keys, and each has its number as its sequencer.
			var pending []notify.Change
			for i := range events {
				pending = append(pending, notify.Change{Event: "ObjectCreated:Put", Key: "key" + strconv.Itoa(i%keys),
					Sequencer: fmt.Sprintf("%04X", i), Principal: "me"})
			}

			// Deliver the events in batches, and restart the broker after half of them.
			sender, bucket := newSender(t, account.Target{Name: "t", URL: b.url, Secret: secret})
			failures := 0
			stopped := make(chan struct{})
			restart, ctx := errgroup.WithContext(t.Context())
			for round := 0; len(pending) > 0 && ctx.Err() == nil; round++ {
				// events/atOnce is the number of rounds if no delivery fails.
				if round == events/atOnce/2 {
					restart.Go(func() error {
						b.stop()
						close(stopped)
						return b.start()
					})
				}
				if round == events/atOnce-1 {
					<-stopped // However slowly the broker stops, the last round must come after the stop.
				}
				batch := pending[:min(atOnce, len(pending))]
				undelivered, err := sender.Deliver(t.Context(), bucket, batch)
				must.Succeed(t, err)

				// The events that have failed go back to the front of the queue.
				var again []notify.Change
				for i := range batch {
					if undelivered[i] {
						again = append(again, batch[i])
					}
				}
				pending = append(again, pending[len(batch):]...)
				if len(again) > 0 {
					failures++
					time.Sleep(100 * time.Millisecond) // Pause before the retry, as the reader of a change log would.
				}
			}
			must.Succeed(t, restart.Wait())
			got := b.read(events)
			check(t, got, events, keys)
			t.Logf("%d messages for %d events; %d deliveries failed", len(got), events, failures)

			// Try a connection without TLS, a wrong password, several hosts in one URL (not for
			// Redis), and the refusals that are special to this broker.
			if b.plain != "" {
				must.Succeed(t, sender.Try(t.Context(), &account.Target{URL: b.plain, Secret: secret}))
			}
			testLogin(t, b.url)
			if !strings.HasPrefix(b.url, "redis") {
				testHosts(t, b.url)
			}
			if b.more != nil {
				b.more(t)
			}
		})
	}
}

// newSender returns a sender for a target, and a bucket that sends an event there for each created
// object.
func newSender(t *testing.T, target account.Target) (*notify.Sender, *cluster.Bucket) {
	t.Helper()
	begun := time.Now()
	// The sender's clock runs 100 times as fast, which shortens its pauses after failures.
	fast := func() time.Time { return begun.Add(100 * time.Since(begun)) }
	return senderWith(t, target, notify.Options{Now: fast, Logger: slog.New(slog.DiscardHandler)})
}

// senderWith is like newSender, but lets the caller choose the options of the sender.
func senderWith(t *testing.T, target account.Target, o notify.Options) (*notify.Sender, *cluster.Bucket) {
	t.Helper()
	o.Targets = func(context.Context) ([]account.Target, error) { return []account.Target{target}, nil }
	s, err := notify.New(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	conf := notify.Configuration{Rules: []notify.Rule{{
		ID: "all", Kind: notify.Queue, ARN: "arn:aws:sqs:::" + target.Name, Events: []string{"s3:ObjectCreated:*"}}}}
	v, err := conf.Encode()
	if err != nil {
		t.Fatal(err)
	}
	return s, &cluster.Bucket{Name: "box", Attrs: cluster.SetAttribute(nil, cluster.AttrNotification, v)}
}

// check checks that messages has all events that were sent, in order for each key. An event may be
// repeated, but only before the next event of its key. A repeated event keeps its id, and no two
// events share an id.
func check(t *testing.T, messages []stored, events, keys int) {
	t.Helper()
	ids := map[string]bool{}

	// last has the number of the latest event of each key. The events went round robin, so the
	// numbers for one key grow in steps of the number of keys. Start one step before its first
	// event.
	last := map[string]int64{}
	for i := range keys {
		last["key"+strconv.Itoa(i)] = int64(i - keys)
	}
	for _, m := range messages {
		var doc struct {
			Records []struct {
				S3 struct {
					Object struct{ Key, Sequencer string }
				}
			}
		}
		if err := json.Unmarshal(m.body, &doc); err != nil || len(doc.Records) != 1 {
			t.Fatalf("message %s: %v", m.body, err)
		}
		o := doc.Records[0].S3.Object
		n, err := strconv.ParseInt(o.Sequencer, 16, 64)
		repeated := n == last[o.Key]
		isNext := n == last[o.Key]+int64(keys)
		if err != nil || (!repeated && !isNext) {
			t.Fatalf("event %d of %s follows event %d", n, o.Key, last[o.Key])
		}
		// The id must have been seen before if, and only if, the event is a repetition.
		if m.id == "" || ids[m.id] != repeated {
			t.Fatalf("event %d has the id %q; repeated: %t", n, m.id, repeated)
		}
		last[o.Key] = n
		ids[m.id] = true
	}
	// The last round of events has one for each key, so each key must have reached that round.
	for key, n := range last {
		if n < int64(events-keys) {
			t.Errorf("the last event of %s is %d of %d", key, n, events)
		}
	}
}
