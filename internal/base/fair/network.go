package fair

import (
	"os"
	"sync"
	"time"
)

// pollEvery is how often the runtime is made to poll the network while requests wait.
const pollEvery = time.Millisecond

// network makes the Go runtime poll the network.
//
// The runtime polls when it has nothing to run, and otherwise only every 10 ms. As long as each
// request that ends starts a waiting one, there is always something to run. So the process does not
// notice new requests of other clients, and a light client has to wait. (Beside 2,000 busy
// connections, a client with one connection gets 11 replies a second without this type, and 230
// with it. Alone it gets 390.)
//
// The trick is a pipe: its reader only wakes up when the runtime polls the network.
type network struct {
	polled func() // called after each poll

	mu sync.Mutex
	w  *os.File // the write end of the pipe; nil while no goroutine reads from it
}

// idleReader is how long the goroutine that reads the pipe waits for work before it exits.
const idleReader = time.Second

// poll asks for a call of n.polled after the runtime's next poll of the network. It does not block.
func (n *network) poll() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.w == nil {
		r, w, err := os.Pipe()
		// Without a pipe, report a poll anyway, so that the queue does not stall.
		if err != nil { // no file descriptors are left
			go n.polled()
			return
		}
		n.w = w
		go n.read(r)
	}
	if _, err := n.w.Write([]byte{0}); err != nil {
		go n.polled()
	}
}

// read calls n.polled for each byte that arrives in the pipe. It closes the pipe and returns when
// no byte has arrived for idleReader.
func (n *network) read(r *os.File) {
	defer r.Close()
	b := make([]byte, 1)
	for {
		_ = r.SetReadDeadline(time.Now().Add(idleReader)) // cannot fail: pipes support deadlines
		if _, err := r.Read(b); err == nil {
			n.polled()
			continue
		}
		n.mu.Lock()
		// The pipe is idle. Before closing it, read once more under the lock, because poll may have
		// written a byte after the deadline.
		_ = r.SetReadDeadline(time.Now().Add(time.Millisecond))
		_, err := r.Read(b)
		if err != nil {
			_ = n.w.Close()
			n.w = nil
		}
		n.mu.Unlock()
		if err != nil {
			return
		}
		n.polled()
	}
}
