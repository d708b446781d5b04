package cluster

import "io"

// ClientWriter counts the bytes that were written to a client, and keeps the first error of the
// client. So after a failed ReadObject, the caller can tell whether the client has failed, and
// otherwise resume at the right offset.
type ClientWriter struct {
	W   io.Writer
	N   int64
	Err error
}

// Write writes p to the client. After the first error it writes nothing more, and returns that
// error.
func (c *ClientWriter) Write(p []byte) (int, error) {
	if c.Err != nil {
		return 0, c.Err
	}
	n, err := c.W.Write(p)
	c.N += int64(n)
	if err == nil && n < len(p) {
		err = io.ErrShortWrite
	}
	c.Err = err
	return n, err
}
