//go:build linux

package brokers

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	mqtt "github.com/eclipse/paho.mqtt.golang"
	"github.com/gomodule/redigo/redis"
	"github.com/nats-io/nats.go"
	amqp "github.com/rabbitmq/amqp091-go"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"ostor/gateway/account"
	"ostor/gateway/notify"
	"ostor/internal/cluster"
)

// broker is a running broker with a target.
type broker struct {
	url   string // of the target; it uses TLS
	plain string // the same without TLS; "" = the broker cannot do both
	start func() error
	stop  func()
	read  func(n int) [][]byte // returns the messages that it has kept; at least n are expected
}

// TestBrokers sends events to each broker, and stops it meanwhile. No event may be lost, and those
// of a key must arrive in their order.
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
			var pending []notify.Change
			for i := range events {
				pending = append(pending, notify.Change{Event: "ObjectCreated:Put", Key: "key" + strconv.Itoa(i%keys),
					Sequencer: fmt.Sprintf("%04X", i), Principal: "me"})
			}
			sender, bucket := newSender(t, account.Target{Name: "t", URL: b.url, Secret: secret})
			failures, restarted := 0, make(chan error, 1)
			for round := 0; len(pending) > 0; round++ {
				if round == events/atOnce/2 {
					go func() {
						b.stop()
						restarted <- b.start()
					}()
				}
				now := pending[:min(atOnce, len(pending))]
				left, err := sender.Deliver(t.Context(), bucket, now)
				must(t, err)
				var again []notify.Change
				for i := range now {
					if left[i] {
						again = append(again, now[i])
					}
				}
				pending = append(again, pending[len(now):]...)
				if len(again) > 0 {
					failures++
					time.Sleep(100 * time.Millisecond) // as the reader of a change log would
				}
			}
			must(t, <-restarted)
			got := b.read(events)
			check(t, got, events, keys)
			t.Logf("%d messages for %d events; %d deliveries failed", len(got), events, failures)
			if b.plain != "" {
				must(t, sender.Try(t.Context(), &account.Target{URL: b.plain, Secret: secret}))
			}
		})
	}
}

// newSender returns a sender for a target, and a bucket that sends all events there.
func newSender(t *testing.T, target account.Target) (*notify.Sender, *cluster.Bucket) {
	t.Helper()
	s, err := notify.New(notify.Options{Now: time.Now, Logger: slog.New(slog.DiscardHandler),
		Targets: func(context.Context) ([]account.Target, error) { return []account.Target{target}, nil }})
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

// check compares messages with the events that were sent. A message can come twice, but none of its
// key before it can follow.
func check(t *testing.T, messages [][]byte, events, keys int) {
	t.Helper()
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
		if err := json.Unmarshal(m, &doc); err != nil || len(doc.Records) != 1 {
			t.Fatalf("message %s: %v", m, err)
		}
		o := doc.Records[0].S3.Object
		n, err := strconv.ParseInt(o.Sequencer, 16, 64)
		if err != nil || n != last[o.Key] && n != last[o.Key]+int64(keys) {
			t.Fatalf("event %d of %s follows event %d", n, o.Key, last[o.Key])
		}
		last[o.Key] = n
	}
	for key, n := range last {
		if n < int64(events-keys) {
			t.Errorf("the last event of %s is %d of %d", key, n, events)
		}
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func rabbitMQ(t *testing.T) *broker {
	need(t, "rabbitmq-server")
	names := newProcess(t) // the name service of Erlang, which would otherwise stay
	names.args = []string{"epmd", "-port", strconv.Itoa(names.port)}
	must(t, names.start())
	p := newProcess(t)
	conf := p.file("rabbitmq.conf", "listeners.tcp.1 = 127.0.0.1:%d\nlisteners.ssl.1 = 127.0.0.1:%d\n"+
		"ssl_options.certfile = %[3]s\nssl_options.keyfile = %[3]s\nssl_options.cacertfile = %[3]s\n"+
		"default_user = %s\ndefault_pass = %s\n", p.port, p.tls, certificate, user, secret)
	// The program in the path begins with a script that changes to another user.
	p.args = []string{"/usr/lib/rabbitmq/bin/rabbitmq-server"}
	p.env = []string{"HOME=" + p.dir, "ERL_EPMD_PORT=" + strconv.Itoa(names.port), "RABBITMQ_NODENAME=test@localhost",
		"RABBITMQ_DIST_PORT=" + strconv.Itoa(freePort(t)), "RABBITMQ_MNESIA_BASE=" + p.dir,
		"RABBITMQ_LOG_BASE=" + p.dir,
		"RABBITMQ_CONFIG_FILE=" + conf, "RABBITMQ_ENABLED_PLUGINS_FILE=" + p.file("plugins", "[]."),
		"RABBITMQ_CONF_ENV_FILE=/dev/null", "RABBITMQ_PID_FILE=" + p.dir + "/pid"}
	must(t, p.start())
	connect := func() *amqp.Channel {
		conn, err := amqp.DialConfig("amqp://"+p.address(), amqp.Config{Vhost: "/",
			SASL: []amqp.Authentication{&amqp.PlainAuth{Username: user, Password: secret}}})
		must(t, err)
		t.Cleanup(func() { _ = conn.Close() })
		channel, err := conn.Channel()
		must(t, err)
		return channel
	}
	_, err := connect().QueueDeclare("events", true, false, false, false, nil)
	must(t, err)
	return &broker{url("amqps", p.tls, "?key=events"), url("amqp", p.port, "?key=events"), p.start, p.stop,
		func(int) (all [][]byte) {
			channel := connect()
			for {
				m, ok, err := channel.Get("events", true)
				must(t, err)
				if !ok {
					return all
				}
				all = append(all, m.Body)
			}
		}}
}

func mosquitto(t *testing.T) *broker {
	p := newProcess(t)
	passwords := p.file("passwords", "%s:%s\n", user, secret)
	conf := p.file("conf", "listener %d 127.0.0.1\nlistener %d 127.0.0.1\ncertfile %[3]s\nkeyfile %[3]s\n"+
		"allow_anonymous false\npassword_file %[4]s\npersistence true\npersistence_location %[5]s/\n"+
		"max_queued_messages 0\nuser root\n", p.port, p.tls, certificate, passwords, p.dir)
	p.args = []string{need(t, "mosquitto"), "-c", conf}
	p.hash(passwords)
	must(t, p.start())
	// The session of this subscriber stays while it is away.
	subscribe := func(got chan []byte) {
		c := mqtt.NewClient(mqtt.NewClientOptions().AddBroker("tcp://" + p.address()).SetClientID("reader").
			SetUsername(user).SetPassword(secret).SetCleanSession(false).SetAutoReconnect(false).
			SetDefaultPublishHandler(func(_ mqtt.Client, m mqtt.Message) { got <- m.Payload() }))
		connected := c.Connect()
		connected.Wait()
		must(t, connected.Error())
		subscribed := c.Subscribe("events/s3", 1, nil)
		subscribed.Wait()
		must(t, subscribed.Error())
		if got == nil {
			c.Disconnect(250)
			return
		}
		t.Cleanup(func() { c.Disconnect(0) })
	}
	subscribe(nil)
	return &broker{url("mqtts", p.tls, "events/s3"), url("mqtt", p.port, "events/s3"), p.start, p.stop,
		func(n int) (all [][]byte) {
			got := make(chan []byte, 2*n)
			subscribe(got)
			for {
				select {
				case m := <-got:
					all = append(all, m)
				case <-time.After(time.Second):
					return all
				}
			}
		}}
}

// startRedis returns a running Redis that syncs each write, and a function that sends a command.
func startRedis(t *testing.T) (p *process, do func(command string, args ...any) (any, error)) {
	p = newProcess(t)
	p.args = []string{need(t, "redis-server"), "--bind", "127.0.0.1", "--port", strconv.Itoa(p.port),
		"--tls-port", strconv.Itoa(p.tls), "--tls-cert-file", certificate, "--tls-key-file", certificate,
		"--tls-auth-clients", "no", "--dir", p.dir, "--appendonly", "yes", "--appendfsync", "always",
		"--user", user, "on", ">" + secret, "~*", "&*", "+@all"}
	must(t, p.start())
	return p, func(command string, args ...any) (any, error) {
		c, err := redis.Dial("tcp", p.address(), redis.DialUsername(user), redis.DialPassword(secret),
			redis.DialDatabase(2))
		must(t, err)
		defer func() { _ = c.Close() }()
		for { // after a start, Redis reads its file first
			reply, err := c.Do(command, args...)
			if err == nil || !strings.HasPrefix(err.Error(), "LOADING") {
				return reply, err
			}
			time.Sleep(10 * time.Millisecond)
		}
	}
}

func redisList(t *testing.T) *broker {
	p, do := startRedis(t)
	return &broker{url("rediss", p.tls, "2?list=events"), url("redis", p.port, "2?channel=events"), p.start, p.stop,
		func(int) [][]byte {
			all, err := redis.ByteSlices(do("LRANGE", "events", 0, -1))
			must(t, err)
			return all
		}}
}

func redisStream(t *testing.T) *broker {
	p, do := startRedis(t)
	return &broker{url("rediss", p.tls, "2?stream=events"), url("redis", p.port, "2?stream=events"), p.start, p.stop,
		func(int) (all [][]byte) {
			list, err := redis.Values(do("XRANGE", "events", "-", "+"))
			must(t, err)
			for _, entry := range list { // its id, and its fields with their values
				fields, err := redis.ByteSlices(entry.([]any)[1], nil)
				must(t, err)
				all = append(all, fields[1])
			}
			return all
		}}
}

func jetStream(t *testing.T) *broker {
	p := newProcess(t)
	conf := p.file("conf", "listen: 127.0.0.1:%d\njetstream {store_dir: %q}\nauthorization {user: %s, password: %q}\n"+
		"allow_non_tls: true\ntls {cert_file: %[5]q, key_file: %[5]q}\n", p.port, p.dir, user, secret, certificate)
	p.tls = p.port
	p.args = []string{need(t, "nats-server"), "-c", conf}
	must(t, p.start())
	connect := func() nats.JetStreamContext {
		c, err := nats.Connect("nats://"+p.address(), nats.UserInfo(user, secret))
		must(t, err)
		t.Cleanup(c.Close)
		js, err := c.JetStream()
		must(t, err)
		return js
	}
	_, err := connect().AddStream(&nats.StreamConfig{Name: "EVENTS", Subjects: []string{"s3.events"}})
	must(t, err)
	return &broker{url("natss", p.tls, "s3.events?jetstream=1"), url("nats", p.port, "other"), p.start, p.stop,
		func(int) (all [][]byte) {
			js := connect()
			info, err := js.StreamInfo("EVENTS")
			must(t, err)
			for n := info.State.FirstSeq; n <= info.State.LastSeq; n++ {
				m, err := js.GetMsg("EVENTS", n)
				must(t, err)
				all = append(all, m.Data)
			}
			return all
		}}
}

// kafka is no real Kafka, but speaks its protocol and keeps its data on disk.
func kafka(t *testing.T) *broker {
	dir, port := t.TempDir(), freePort(t)
	var c *kfake.Cluster
	pair, err := tls.LoadX509KeyPair(certificate, certificate)
	must(t, err)
	start := func() (err error) {
		c, err = kfake.NewCluster(kfake.NumBrokers(1), kfake.Ports(port), kfake.DataDir(dir), kfake.SyncWrites(),
			kfake.SeedTopics(3, "events"), kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-512", user, secret),
			kfake.TLS(&tls.Config{Certificates: []tls.Certificate{pair}}))
		return err
	}
	must(t, start())
	t.Cleanup(func() { c.Close() })
	address := fmt.Sprintf("127.0.0.1:%d", port)
	return &broker{url("kafkas", port, "events?sasl=scram-sha-512"), "", start, func() { c.Close() },
		func(n int) (all [][]byte) {
			reader, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics("events"),
				kgo.DialTLSConfig(new(tls.Config)),
				kgo.SASL(scram.Auth{User: user, Pass: secret}.AsSha512Mechanism()))
			must(t, err)
			defer reader.Close()
			for len(all) < n {
				fetched := reader.PollFetches(t.Context())
				must(t, fetched.Err())
				fetched.EachRecord(func(r *kgo.Record) { all = append(all, r.Value) })
			}
			return all
		}}
}
