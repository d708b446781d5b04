package rpc

import (
	"crypto/tls"
	"fmt"
	"io"
	"testing"
	"time"

	"ostor/internal/rpc/rpctest"
	"ostor/internal/testkit/must"
)

// BenchmarkDetour compares the CPU time of a download over rpc with the CPU time of the same
// download over a bare TLS connection. All clients and servers run in this process, and the two
// kinds of download alternate.
func BenchmarkDetour(b *testing.B) {
	for _, size := range []int{256 << 10, 1 << 20, 16 << 20} {
		b.Run(fmt.Sprint(size>>10, "KiB"), func(b *testing.B) {
			const roundBytes = 64 << 20
			config := rpctest.NewAuthority(b).Config(b)
			sides := []func(){ourDownload(b, config, size), bareDownload(b, config, size)}
			cpu := make([]time.Duration, len(sides))
			for b.Loop() {
				for i, download := range sides {
					before := cpuTime(b)
					for range roundBytes / size {
						download()
					}
					cpu[i] += cpuTime(b) - before
				}
			}
			mebibytes := float64(b.N) * roundBytes / (1 << 20)
			b.ReportMetric(cpu[0].Seconds()*1000/mebibytes, "ours-ms/MiB")
			b.ReportMetric(cpu[1].Seconds()*1000/mebibytes, "bare-ms/MiB")
			b.ReportMetric(cpu[0].Seconds()/cpu[1].Seconds(), "ours/bare")
		})
	}
}

// ourDownload returns a function that downloads size bytes with this package, over TLS.
func ourDownload(b *testing.B, config *tls.Config, size int) func() {
	client := newFixture(b, "tcp", ServerOptions{TLS: config}).client(b, func(o *ClientOptions) { o.TLS = config })
	// The request of opSend has the total number of bytes, and the bytes for each write.
	request := fmt.Appendf(nil, "%d %d", size, min(size, 1<<20))
	return func() {
		_, err := client.DownloadPart(b.Context(), opSend, request, io.Discard, int64(size), nil)
		must.Succeed(b, err)
	}
}

// bareDownload returns a function that downloads size bytes over a bare TLS connection. Its server
// answers each byte that it reads with size bytes.
func bareDownload(b *testing.B, config *tls.Config, size int) func() {
	l, err := tls.Listen("tcp", "127.0.0.1:0", config)
	must.Succeed(b, err)
	defer l.Close()
	go func() {
		c, err := l.Accept()
		if err != nil {
			return
		}
		defer c.Close()
		piece := make([]byte, dataBytes)
		for _, err = c.Read(piece[:1]); err == nil; _, err = c.Read(piece[:1]) {
			for range size / dataBytes {
				_, _ = c.Write(piece) // the client notices a failure
			}
		}
	}()
	c, err := tls.Dial("tcp", l.Addr().String(), config)
	must.Succeed(b, err)
	b.Cleanup(func() { _ = c.Close() })
	piece := make([]byte, dataBytes)
	return func() {
		must.Get(c.Write(piece[:1]))
		for range size / dataBytes {
			must.Get(io.ReadFull(c, piece))
		}
	}
}
