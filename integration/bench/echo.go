package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

const echoBytes = 200 // the size of a typical request between services

// serveEcho sends back what it receives on a unix socket, until a client closes its connection.
func serveEcho(path string) error {
	l, err := net.Listen("unix", path)
	if err != nil {
		return err
	}
	fmt.Println("ready")
	ended := make(chan error) // receives the error that ends a connection
	go func() {
		for {
			nc, err := l.Accept()
			if err != nil {
				return // accept no more connections; the open ones go on
			}
			go func() {
				b := make([]byte, echoBytes)
				for {
					if _, err := io.ReadFull(nc, b); err != nil {
						ended <- err
						return
					}
					if _, err := nc.Write(b); err != nil {
						ended <- err
						return
					}
				}
			}()
		}
	}()
	if err := <-ended; !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// echoCost returns the CPU time that two processes need together to exchange a message and its
// echo, with conns connections at work. No call between processes can cost less.
func echoCost(t rig.T, conns int) (time.Duration, error) {
	// Start this program again as the echo server, and connect to it.
	dir := t.TempDir()
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}
	server := rig.StartService(t, func() *exec.Cmd {
		return harness.EndWithParent(exec.Command(self, "-echo", dir+"/s"), syscall.SIGKILL)
	})
	defer server.Kill()
	pids := []int{os.Getpid(), server.Pid()}
	clients := make([]net.Conn, conns)
	for i := range clients {
		clients[i], err = net.Dial("unix", dir+"/s")
		if err != nil {
			return 0, err
		}
		defer clients[i].Close()
	}

	// Exchange messages on all connections for a second, and count them.
	before, err := cpuOf(pids)
	if err != nil {
		return 0, err
	}
	var n atomic.Int64
	var work sync.WaitGroup
	begin := time.Now()
	for i := range conns {
		work.Go(func() {
			b := make([]byte, echoBytes)
			for time.Since(begin) < time.Second {
				if _, err := clients[i].Write(b); err != nil {
					return
				}
				if _, err := io.ReadFull(clients[i], b); err != nil {
					return
				}
				n.Add(1)
			}
		})
	}
	work.Wait()
	after, err := cpuOf(pids)
	return (after - before) / time.Duration(max(n.Load(), 1)), err
}
