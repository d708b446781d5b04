package conn

import (
	"io"
	"net"
	"testing"
)

// TestIgnoreExpectation checks that only Expect headers other than 100-continue are renamed. The
// table maps the raw headers of a request to the expected result.
func TestIgnoreExpectation(t *testing.T) {
	t.Parallel()
	const (
		put   = "PUT /b/k HTTP/1.1\r\n"
		other = "PUT /Expect:%201 HTTP/1.1\r\nX-Expect: 1\r\nExpected: 2\r\nE"
	)
	for head, want := range map[string]string{
		put + "Host: h\r\nExpect: 200\r\nA: b": put + "Host: h\r\nX-Pect: 200\r\nA: b",
		put + "expect:  100-Continue \r\nA: b": put + "expect:  100-Continue \r\nA: b",
		put + "EXPECT: 100-continue, 200":      put + "X-Pect: 100-continue, 200",
		put + "Expect: 1\r\nExpect: 2\r\n":     put + "X-Pect: 1\r\nX-Pect: 2\r\n",
		other:                                  other,
		"\nexpect":                             "\nexpect",
		"":                                     "",
		"\n":                                   "\n",
	} {
		b := []byte(head)
		ignoreExpectation(b)
		if string(b) != want {
			t.Errorf("%q: got %q, want %q", head, b, want)
		}
	}
}

// pieces is a connection that delivers its data in the given pieces.
type pieces struct {
	net.Conn
	left []string
}

func (p *pieces) Read(b []byte) (int, error) {
	if len(p.left) == 0 {
		return 0, io.EOF
	}
	n := copy(b, p.left[0])
	p.left = p.left[1:]
	return n, nil
}

// TestBodyIsNeverHead cuts a request in two at every position. The body must arrive unchanged.
func TestBodyIsNeverHead(t *testing.T) {
	t.Parallel()
	const body = "\nExpect: 300\r\n\nExpect: 200\r\n\r\nExpect: 100"
	for _, end := range []string{"\r\n", "\n"} {
		head := "PUT /b/k HTTP/1.1" + end + "Host: h" + end + "A: Expect" + end + end
		request := head + body
		for i := 1; i < len(request); i++ {
			c := &expectConn{Conn: &pieces{left: []string{request[:i], request[i:]}}}
			c.head.Store(true)
			got, err := io.ReadAll(c)
			if err != nil {
				t.Fatal(err)
			}
			if string(got[len(head):]) != body {
				t.Errorf("cut behind %q: the body is %q", request[:i], got[len(head):])
			}
		}
	}
}
