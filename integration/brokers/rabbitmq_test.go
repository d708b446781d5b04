//go:build linux

package brokers

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"ostor/gateway/account"
	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// rabbit is a RabbitMQ that also speaks MQTT, but only 3.1.1.
type rabbit struct {
	*process
	mqtt   int // the port for MQTT
	erlang int // the port for Erlang's remote calls
}

// cookie is the shared secret that Erlang demands for remote calls.
const cookie = "test"

// rabbitMQ starts a RabbitMQ with a durable queue "events".
func rabbitMQ(t *testing.T) *broker {
	need(t, "rabbitmq-server")

	// Run Erlang's name service ourselves. If RabbitMQ started it, it would outlive the test.
	names := newProcess(t)
	names.args = []string{"epmd", "-address", "127.0.0.1", "-port", strconv.Itoa(names.port)}
	must.Succeed(t, names.start())
	p := &rabbit{newProcess(t), harness.FreePort(t), harness.FreePort(t)}

	// Use RabbitMQ's classic configuration format, because RabbitMQ needs seconds to translate the
	// newer one.
	conf := p.file("rabbitmq.config", `[{rabbit, [{tcp_listeners, [{"127.0.0.1", %d}]},
		{ssl_listeners, [{"127.0.0.1", %d}]}, {ssl_options, [{certfile, %[3]q}, {keyfile, %[3]q}, {cacertfile, %[3]q}]},
		{default_user, <<%q>>}, {default_pass, <<%q>>}]},
		{rabbitmq_mqtt, [{tcp_listeners, [{"127.0.0.1", %d}]}]}].`, p.port, p.tls, certificate, user, secret, p.mqtt)
	// Call the real program. The rabbitmq-server in PATH is a script that switches to another user.
	p.args = []string{"/usr/lib/rabbitmq/bin/rabbitmq-server"}
	p.env = []string{"HOME=" + p.dir, "ERL_EPMD_PORT=" + strconv.Itoa(names.port), "RABBITMQ_NODENAME=test@localhost",
		"RABBITMQ_DIST_PORT=" + strconv.Itoa(p.erlang), "RABBITMQ_MNESIA_BASE=" + p.dir, "RABBITMQ_LOG_BASE=" + p.dir,
		"RABBITMQ_CONFIG_FILE=" + conf, "RABBITMQ_ENABLED_PLUGINS_FILE=" + p.file("plugins", "[rabbitmq_mqtt]."),
		"RABBITMQ_CONF_ENV_FILE=/dev/null", "RABBITMQ_PID_FILE=" + p.dir + "/pid",
		"RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS=+S 1 -kernel inet_dist_use_interface {127,0,0,1} -setcookie " + cookie}
	must.Succeed(t, p.start())

	// RabbitMQ listens before its boot has ended, so wait until the Erlang process rabbit_boot is
	// gone. A stop during the boot would hang it for ever, and rabbit:start would then answer ok
	// but do nothing.
	harness.Within(timeout).For(t, "the end of the boot", func() error {
		return p.call("undefined = whereis(rabbit_boot), ok")
	})
	const durable, autoDelete, exclusive, noWait = true, false, false, false
	_, err := p.channel("/").QueueDeclare("events", durable, autoDelete, exclusive, noWait, nil)
	must.Succeed(t, err)
	// Stop and start only the application, as rabbitmqctl's stop_app and start_app do. A new Erlang
	// process would need seconds to load everything again.
	return &broker{url: url("amqps", p.tls, "?key=events"), plain: url("amqp", p.port, "?key=events"),
		start: func() error { return p.call("ok = rabbit:start(), true = rabbit:is_running(), ok") },
		stop:  func() { _ = p.call("rabbit:stop()") },
		read:  func(int) []stored { return p.drain("/", "events") }, more: p.test}
}

// call evaluates an Erlang expression in the broker, and returns an error unless its value is ok.
// It avoids rabbitmqctl, which needs a second for each call.
func (p *rabbit) call(expression string) error {
	cmd := exec.Command("erl_call", "-address", fmt.Sprint("127.0.0.1:", p.erlang), "-R", "-c", cookie, "-e")
	cmd.Stdin = strings.NewReader(expression + ".\n")
	out, err := cmd.CombinedOutput()
	if err == nil && strings.TrimSpace(string(out)) == "{ok, ok}" {
		return nil
	}
	return errors.Join(fmt.Errorf("%s: %s", expression, out), err)
}

// channel opens an AMQP channel to a virtual host, on a connection that lasts until the test ends.
func (p *rabbit) channel(vhost string) *amqp.Channel {
	conn, err := amqp.DialConfig("amqp://"+p.address(), amqp.Config{Vhost: vhost,
		SASL: []amqp.Authentication{&amqp.PlainAuth{Username: user, Password: secret}}})
	must.Succeed(p.t, err)
	p.t.Cleanup(func() { _ = conn.CloseDeadline(time.Now()) })
	channel, err := conn.Channel()
	must.Succeed(p.t, err)
	return channel
}

// drain takes all messages out of a queue.
func (p *rabbit) drain(vhost, queue string) (all []stored) {
	channel := p.channel(vhost)
	for {
		const autoAck = true
		m, ok, err := channel.Get(queue, autoAck)
		must.Succeed(p.t, err)
		if !ok {
			return all
		}
		all = append(all, stored{m.MessageId, m.Body})
	}
}

// test checks the ways in which RabbitMQ can refuse an event, over AMQP and over MQTT 3.1.1.
func (p *rabbit) test(t *testing.T) {
	const durable, autoDelete, exclusive, noWait = true, false, false, false

	// Send to a queue that is always full, and to a missing queue, exchange and virtual host.
	channel := p.channel("/")
	_, err := channel.QueueDeclare("full", durable, autoDelete, exclusive, noWait,
		amqp.Table{"x-max-length": 0, "x-overflow": "reject-publish"})
	must.Succeed(t, err)
	refuses(t, url("amqp", p.port, "?key=full"), "did not accept")
	refuses(t, url("amqp", p.port, "?key=missing"), "no queue gets")
	refuses(t, url("amqp", p.port, "?exchange=missing"), "no exchange 'missing'")
	refuses(t, url("amqp", p.port, "missing?key=events"), "vhost")

	// RabbitMQ passes the MQTT topic events/s3 to the exchange amq.topic, with the key events.s3.
	_, err = channel.QueueDeclare("mqtt", durable, autoDelete, exclusive, noWait, nil)
	must.Succeed(t, err)
	must.Succeed(t, channel.QueueBind("mqtt", "events.s3", "amq.topic", noWait, nil))
	takes(t, url("mqtt", p.mqtt, "events/s3"), "k")
	if got := p.drain("/", "mqtt"); len(got) != 1 || !strings.HasPrefix(string(got[0].body), `{"Records"`) {
		t.Errorf("by MQTT 3.1.1 came %q", got)
	}
	testLogin(t, url("mqtt", p.mqtt, "events/s3"))

	// Let the user write only to the default exchange. After the user and the virtual host come the
	// patterns of what the user may configure, write and read.
	must.Succeed(t, p.call(`rabbit_auth_backend_internal:set_permissions(<<"`+user+
		`">>, <<"/">>, <<".*">>, <<"^amq.default$">>, <<".*">>, <<"test">>)`))
	refuses(t, url("amqp", p.port, "?exchange=amq.topic&key=events.s3"), "ACCESS_REFUSED")
	if try(t, url("mqtt", p.mqtt, "events/s3"), time.Second) == nil { // The broker denies it without a reply.
		t.Error("a denied message of MQTT 3.1.1 counts as delivered")
	}
	// The default exchange still takes events. %2F is the escaped name of the virtual host "/".
	takes(t, url("amqp", p.port, "%2F?key=events"), "k")

	// A broker that is low on memory blocks its publishers. The timeout grows until the sender has
	// had time to learn that reason.
	must.Succeed(t, p.call("vm_memory_monitor:set_vm_memory_high_watermark(0.0001)"))
	for timeout := 100 * time.Millisecond; ; timeout *= 2 {
		err := try(t, url("amqp", p.port, "?key=events"), timeout)
		if err != nil && strings.Contains(err.Error(), "low on memory") {
			break
		}
		if timeout > time.Minute {
			t.Fatalf("a broker without memory: %v", err)
		}
	}
}

// try sends a test event to url. It gives up after timeout, instead of waiting for the sender's own
// timeout.
func try(t *testing.T, url string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	sender, _ := newSender(t, account.Target{})
	return sender.Try(ctx, &account.Target{URL: url, Secret: secret})
}
