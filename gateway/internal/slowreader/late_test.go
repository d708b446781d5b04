package slowreader

import (
	"errors"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// onePipe is a listener that accepts one end of a pipe.
type onePipe struct {
	net.Listener
	end net.Conn
}

func (l onePipe) Accept() (net.Conn, error) { return l.end, nil }

// TestDeadlineThatPassedUnnoticed checks that a read deadline is extended, once, if it passed while
// the server was not reading.
func TestDeadlineThatPassedUnnoticed(t *testing.T) {
	const never = time.Hour
	for name, test := range map[string]struct {
		// An extension lasts for a twelfth of Limits.Time, so for 5 s in this test.
		deadline   time.Duration // the read deadline, counted from the start of the test
		read, send time.Duration // when the server begins to read, and when the client sends
		want       time.Duration // when the read returns
		fails      bool
	}{
		"the client is late":    {time.Minute, 0, 61 * time.Second, time.Minute, true},
		"the server is late":    {time.Minute, 70 * time.Second, time.Second, 70 * time.Second, false},
		"both are late":         {time.Minute, 70 * time.Second, never, 75 * time.Second, true},
		"a read is to be ended": {-time.Hour, time.Second, 0, time.Second, true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				client, server := net.Pipe()
				defer client.Close()
				c, _ := Listener{onePipe{end: server}, Limits{Bytes: 1, Time: time.Minute}}.Accept()
				begin := time.Now()
				if err := c.SetReadDeadline(begin.Add(test.deadline)); err != nil {
					t.Fatal(err)
				}
				defer time.AfterFunc(test.send, func() { _, _ = client.Write([]byte{1}) }).Stop()
				time.Sleep(test.read)
				_, err := c.Read(make([]byte, 1))
				took := time.Since(begin)
				if took != test.want || errors.Is(err, os.ErrDeadlineExceeded) != test.fails {
					t.Errorf("got %v after %v, want a timeout (%t) after %v", err, took, test.fails, test.want)
				}
				// The rest of the test applies only if the read began late and has timed out.
				if !test.fails || test.read == 0 {
					return
				}

				// A further read must fail at once.
				time.Sleep(time.Second)
				begin = time.Now()
				if _, err := c.Read(make([]byte, 1)); err == nil || time.Since(begin) > 0 {
					t.Error("the deadline was extended again")
				}
			})
		})
	}
}
