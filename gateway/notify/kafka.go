package notify

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ostor/internal/fault"
)

// kafkaConnection sends messages to a topic. All in-sync replicas acknowledge them. The key of a
// message selects its partition, so the events of an object stay in order.
type kafkaConnection struct {
	*kgo.Client

	// batch is locked for reading by messages that may share a Kafka batch, and for writing by a
	// message that needs a batch of its own.
	batch sync.RWMutex
}

// openKafka creates a producer for the target's topic, and checks that a broker answers.
func openKafka(ctx context.Context, a *address) (connection, error) {
	// Shuffle the hosts, because Ping asks them in order, and the first one may hang.
	seeds := slices.Clone(a.hosts)
	rand.Shuffle(len(seeds), func(i, j int) { seeds[i], seeds[j] = seeds[j], seeds[i] })
	options := []kgo.Opt{
		kgo.SeedBrokers(seeds...),
		kgo.DefaultProduceTopic(a.path),
		kgo.DialTimeout(a.hostTimeout()),
		kgo.RequiredAcks(kgo.AllISRAcks()),
		// Turn off idempotent writes, because they cannot be cancelled. Without them, the library
		// sends one request at a time to each broker, which also keeps the messages in order.
		kgo.DisableIdempotentWrite(),
		kgo.RecordDeliveryTimeout(sendTimeout),
		kgo.ProducerLinger(0),
	}
	if a.tls != nil {
		options = append(options, kgo.DialTLSConfig(a.tls))
	}
	if a.user != "" {
		login, err := kafkaLogin(a)
		if err != nil {
			return nil, err
		}
		options = append(options, kgo.SASL(login))
	}
	c, err := kgo.NewClient(options...)
	if err != nil {
		return nil, err
	}
	// Connect now, to report a wrong password or certificate. A message would only time out,
	// without that reason.
	if err := c.Ping(ctx); err != nil {
		c.Close()
		return nil, err
	}
	return &kafkaConnection{Client: c}, nil
}

// kafkaLogin returns the SASL mechanism that the URL's parameter sasl selects, with the target's
// user and secret.
func kafkaLogin(a *address) (sasl.Mechanism, error) {
	switch strings.ToLower(a.query.Get("sasl")) {
	case "scram-sha-256":
		return scram.Auth{User: a.user, Pass: a.secret}.AsSha256Mechanism(), nil
	case "scram-sha-512":
		return scram.Auth{User: a.user, Pass: a.secret}.AsSha512Mechanism(), nil
	case "", "plain":
		return plain.Auth{User: a.user, Pass: a.secret}.AsMechanism(), nil
	}
	return nil, fault.New(fault.Invalid, "sasl is plain, scram-sha-256 or scram-sha-512")
}

// send writes a message to the topic. It first lets the message share a Kafka batch with others.
func (c *kafkaConnection) send(ctx context.Context, m *message) error {
	// Messages that share a batch take the read lock of c.batch. A message that goes alone takes
	// the write lock.
	err := c.produce(ctx, c.batch.RLocker(), m)
	// A topic's size limit applies to a whole batch. So if the batch was too large, send the
	// message again alone.
	if isKafkaTooLarge(err) {
		err = c.produce(ctx, &c.batch, m)
		if isKafkaTooLarge(err) {
			return tooLarge{err}
		}
	}
	return err
}

// produce writes a message, and waits for its acknowledgement. batch is the read side of c.batch if
// the message may share a Kafka batch, and the write side if it must be sent alone.
func (c *kafkaConnection) produce(ctx context.Context, batch sync.Locker, m *message) error {
	batch.Lock()
	defer batch.Unlock()
	return c.ProduceSync(ctx, &kgo.Record{Key: []byte(m.key), Value: m.body,
		Headers: []kgo.RecordHeader{{Key: idField, Value: []byte(m.id)}}}).FirstErr()
}

func isKafkaTooLarge(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge)
}

func (c *kafkaConnection) close() { c.Close() }
