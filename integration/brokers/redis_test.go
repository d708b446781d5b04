//go:build linux

package brokers

import (
	"strconv"
	"strings"
	"testing"

	"github.com/gomodule/redigo/redis"

	"ostor/integration/internal/harness"
	"ostor/internal/testkit/must"
)

// startRedis starts a Redis that appends each write to its log file. It also returns a function
// that sends Redis a command.
func startRedis(t *testing.T, args ...string) (p *process, do func(command string, args ...any) (any, error)) {
	p = newProcess(t)
	// The last line of arguments defines the user: it is enabled, has this password, and may use
	// all keys, only the channel "events", and all commands.
	p.args = append([]string{need(t, "redis-server"), "--bind", "127.0.0.1", "--port", strconv.Itoa(p.port),
		"--tls-port", strconv.Itoa(p.tls), "--tls-cert-file", certificate, "--tls-key-file", certificate,
		"--tls-auth-clients", "no", "--dir", p.dir, "--appendonly", "yes",
		"--user", user, "on", ">" + secret, "~*", "&events", "+@all"}, args...)
	must.Succeed(t, p.start())
	return p, func(command string, args ...any) (any, error) {
		// Database 2 is the one to which the tests send their events.
		c, err := redis.Dial("tcp", p.address(), redis.DialUsername(user), redis.DialPassword(secret),
			redis.DialDatabase(2))
		must.Succeed(t, err)
		defer func() { _ = c.Close() }()
		var reply any
		harness.Within(timeout).Until(t, "Redis to read its file", func() bool {
			reply, err = c.Do(command, args...)
			return err == nil || !strings.HasPrefix(err.Error(), "LOADING")
		})
		return reply, err
	}
}

// redisList starts a Redis that gets the events in the list "events" of its database 2.
func redisList(t *testing.T) *broker {
	p, do := startRedis(t)
	read := func(int) (all []stored) {
		list, err := redis.ByteSlices(do("LRANGE", "events", 0, -1))
		must.Succeed(t, err)
		for _, body := range list {
			all = append(all, stored{string(body), body}) // A list element has no id, so the body serves as one.
		}
		return all
	}
	return &broker{url: url("rediss", p.tls, "2?list=events"), plain: url("redis", p.port, "2?channel=events"),
		start: p.start, stop: p.stop, read: read, more: func(t *testing.T) {
			// The key "events" holds a list, the user may not publish to the channel "denied", and
			// there is no database 99.
			refuses(t, url("redis", p.port, "2?stream=events"), "WRONGTYPE")
			refuses(t, url("redis", p.port, "2?channel=denied"), "NOPERM")
			refuses(t, url("redis", p.port, "99?list=events"), "out of range")
			// Redis also refuses events if its memory is full, if it is a replica, and if it has no
			// command to log in.
			_, err := do("CONFIG", "SET", "maxmemory", 1)
			must.Succeed(t, err)
			refuses(t, url("redis", p.port, "2?list=events"), "OOM")
			replica, _ := startRedis(t, "--replicaof", "127.0.0.1", strconv.Itoa(p.port), "--masterauth", "wrong")
			refuses(t, url("redis", replica.port, "2?list=events"), "READONLY")
			withoutLogin, _ := startRedis(t, "--rename-command", "AUTH", "OTHER")
			refuses(t, url("redis", withoutLogin.port, "2?list=events"), "unknown command")
		}}
}

// redisStream starts a Redis that gets the events in the stream "events" of its database 2.
func redisStream(t *testing.T) *broker {
	p, do := startRedis(t)
	return &broker{url: url("rediss", p.tls, "2?stream=events"), plain: url("redis", p.port, "2?stream=events"),
		start: p.start, stop: p.stop, read: func(int) (all []stored) {
			list, err := redis.Values(do("XRANGE", "events", "-", "+"))
			must.Succeed(t, err)
			for _, entry := range list { // Each entry is a pair of its id and its fields.
				fields, err := redis.StringMap(entry.([]any)[1], nil)
				must.Succeed(t, err)
				all = append(all, stored{fields["message-id"], []byte(fields["event"])})
			}
			return all
		}}
}
