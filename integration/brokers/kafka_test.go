//go:build linux

package brokers

import (
	"crypto/tls"
	"fmt"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// kafka starts a fake Kafka broker, which speaks Kafka's protocol and keeps its data on disk.
func kafka(t *testing.T) *broker {
	dir := t.TempDir()
	port := harness.FreePort(t)
	var c *kfake.Cluster
	pair, err := tls.LoadX509KeyPair(certificate, certificate)
	must.Succeed(t, err)
	start := func() (err error) {
		c, err = kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(port), kfake.DataDir(dir), kfake.SyncWrites(),
			// The topic has three partitions.
			kfake.SeedTopics(3, "events"), kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-512", user, secret),
			kfake.TLS(&tls.Config{Certificates: []tls.Certificate{pair}}))
		return err
	}
	must.Succeed(t, start())
	t.Cleanup(func() { c.Close() })
	read := func(n int) (all []stored) {
		reader, err := kgo.NewClient(kgo.SeedBrokers(fmt.Sprint("127.0.0.1:", port)), kgo.ConsumeTopics("events"),
			kgo.DialTLSConfig(new(tls.Config)), kgo.SASL(scram.Auth{User: user, Pass: secret}.AsSha512Mechanism()))
		must.Succeed(t, err)
		defer reader.Close()

		// Events may be repeated, so read until n different ones have come.
		for events := map[string]bool{}; len(events) < n; {
			fetched := reader.PollFetches(t.Context())
			must.Succeed(t, fetched.Err())
			fetched.EachRecord(func(r *kgo.Record) {
				// The only header of a record is the id of its message.
				all = append(all, stored{string(r.Headers[0].Value), r.Value})
				events[string(r.Value)] = true
			})
		}
		return all
	}

	// The refusals are tried on a second broker, which has a size limit and needs no login.
	more := func(t *testing.T) {
		small, err := kfake.NewCluster(kfake.NumBrokers(1), kfake.SeedTopics(1, "events"),
			kfake.BrokerConfigs(map[string]string{"message.max.bytes": strconv.Itoa(sizeLimit)}))
		must.Succeed(t, err)
		defer small.Close()
		anonymous := "kafka://" + small.ListenAddrs()[0]
		limitsSize(t, anonymous+"/events")
		refuses(t, anonymous+"/missing", "UNKNOWN_TOPIC")
	}
	return &broker{url: url("kafkas", port, "events?sasl=scram-sha-512"), start: start, stop: func() { c.Close() },
		read: read, more: more}
}
