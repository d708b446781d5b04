package rpc

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"ostor/internal/fault"
)

// TestGoldenHeader checks the bytes of the header of a request.
func TestGoldenHeader(t *testing.T) {
	t.Parallel()
	h := header{kind: typeRequest, flags: flagBody, code: 28, length: 300, request: 0xabc, generation: 7}
	var b [headerBytes]byte
	h.put(&b)
	// The first piece has the magic, the version, the type, the flags and a reserved byte. The
	// other pieces are the code, the length, the checksum, the request id and the generation.
	const want = "4f5201030100" + "1c00" + "2c010000" + "2d3bda43" + "bc0a000000000000" + "0700000000000000"
	if got := hex.EncodeToString(b[:]); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	got, _, err := decodeHeader(&b)
	if err != nil || got != h {
		t.Errorf("got %+v, %v, want %+v", got, err, h)
	}
}

// TestDocumented checks that PROTOCOL.md has a row for each frame type and flag, and no others.
func TestDocumented(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("frame.go")
	if err != nil {
		t.Fatal(err)
	}
	doc, err := os.ReadFile("PROTOCOL.md")
	if err != nil {
		t.Fatal(err)
	}

	// Make the expected rows from the constants in the source.
	want := map[string]bool{} // the beginnings of the rows, such as "| 4 | more |"
	for _, m := range regexp.MustCompile(`(?m)^\ttype(\w+) +frameType = (\d+)`).FindAllSubmatch(source, -1) {
		want[fmt.Sprintf("| %s | %s |", m[2], bytes.ToLower(m[1]))] = true
	}
	for _, m := range regexp.MustCompile(`(?m)^\tflag(\w+) += 1 << (\d)`).FindAllSubmatch(source, -1) {
		name := strings.ToLower(strings.Replace(string(m[1]), "CRC", " CRC", 1))
		// m[2] is the single digit of the shift, so the first column gets the flag's value.
		want[fmt.Sprintf("| %d | %s |", 1<<(m[2][0]-'0'), name)] = true
	}
	// Make sure that the patterns have found all constants. The types are numbered from 1 to
	// lastType, and each flag is one bit of knownFlags.
	if len(want) != int(lastType)+bits.OnesCount8(knownFlags) {
		t.Fatalf("found %d types and flags in frame.go: %v", len(want), want)
	}
	// Tick off the rows of the document. The pattern matches only the tables of types and flags.
	// The other tables have no name in their second column, or no column after it.
	for _, m := range regexp.MustCompile(`(?m)^(\| \d+ \| [a-z][a-z ]* \|) `).FindAllSubmatch(doc, -1) {
		row := string(m[1])
		if !want[row] {
			t.Errorf("PROTOCOL.md has the row %q, but frame.go does not have it", row)
		}
		delete(want, row)
	}
	for row := range want {
		t.Errorf("PROTOCOL.md has no row that begins with %q", row)
	}
}

// FuzzHeader checks that a header is either refused as invalid, or encodes to the same bytes again.
func FuzzHeader(f *testing.F) {
	var b [headerBytes]byte
	h := header{kind: typeData, flags: flagEnd, length: 10}
	h.put(&b)
	f.Add(b[:])
	f.Fuzz(func(t *testing.T, in []byte) {
		if len(in) < headerBytes {
			return
		}
		b := (*[headerBytes]byte)(in)
		h, _, err := decodeHeader(b)
		if err != nil {
			if !errors.Is(err, fault.Invalid) {
				t.Fatalf("kind %v", fault.KindOf(err))
			}
			return
		}

		// put overwrites the checksum at offset 12. Restore it, because it may cover a payload.
		var again [headerBytes]byte
		crc := h.crc
		h.put(&again)
		binary.LittleEndian.PutUint32(again[12:], crc)
		if again != *b {
			t.Fatalf("%x decodes, and encodes to %x", b[:], again[:])
		}
	})
}

// FuzzError checks that decodeError keeps the kind of an error, whatever its payload is.
func FuzzError(f *testing.F) {
	// The number 7 is fault.Corrupt.
	f.Add(uint16(7), appendError(nil, &fault.Corruption{File: "f", Offset: 3, What: "w", Want: "x", Got: "y"}))
	f.Fuzz(func(t *testing.T, kind uint16, b []byte) {
		if err := decodeError(fault.Kind(kind), b); fault.KindOf(err) != fault.Kind(kind) {
			t.Fatalf("kind %d became %v", kind, err)
		}
	})
}

// FuzzServer sends arbitrary bytes after a valid hello. The server must answer or close the
// connection, and never hang or panic.
func FuzzServer(f *testing.F) {
	frame := func(h header, payload string) []byte {
		h.length = uint32(len(payload))
		h.generation = testGeneration
		var b [headerBytes]byte
		h.put(&b)
		return append(b[:], payload...)
	}
	f.Add(frame(header{kind: typePing}, ""))
	// The payload of a request starts with a timeout of 4 bytes. Zero means none.
	f.Add(frame(header{kind: typeRequest, code: opEcho}, "\x00\x00\x00\x00hello"))
	f.Add(
		append(
			frame(header{kind: typeRequest, code: opSum, flags: flagBody}, "\x00\x00\x00\x00"),
			frame(header{kind: typeData, flags: flagEnd}, "data")...),
	)
	f.Add(
		append(
			frame(header{kind: typeRequest, code: opSum, flags: flagBody}, "\x00\x00\x00\x00"),
			frame(header{kind: typeAbort}, "no")...),
	)
	f.Fuzz(func(t *testing.T, b []byte) {
		s := NewServer(ServerOptions{})
		fx := &fixture{ended: make(chan error, 9), bodyErr: make(chan error, 9)}
		if err := s.Register(Service{ID: testService, Generation: testGeneration, Handler: fx.handle}); err != nil {
			t.Fatal(err)
		}
		// The operation is at offset 6 of the header.
		if len(b) > headerBytes && binary.LittleEndian.Uint16(b[6:]) != opEcho &&
			binary.LittleEndian.Uint16(b[6:]) != opSum {
			return // skip all other operations, because some of them never end
		}
		client, server := net.Pipe()
		s.start(server)
		go func() {
			_, _ = io.Copy(io.Discard, client)
		}()
		_ = client.SetWriteDeadline(time.Now().Add(5 * time.Second))
		// The hello begins with the id of the service.
		hello := make([]byte, helloBytes)
		binary.LittleEndian.PutUint64(hello, testService)
		_, _ = client.Write(frame(header{kind: typeHello}, string(hello)))
		_, _ = client.Write(b)
		_ = client.Close()
		if err := s.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

// TestBadFrames sends malformed frames. Each must cause an error of the right kind, and end only
// its own connection.
func TestBadFrames(t *testing.T) {
	t.Parallel()
	f := newFixture(t, "unix", ServerOptions{IOTimeout: time.Minute}) // so long that no case runs into it
	_, path, _ := splitAddress(f.addr)
	good := f.client(t)
	if err := good.Ping(t.Context()); err != nil {
		t.Fatal(err)
	}
	// encoded returns the bytes of a header, after change has modified them.
	encoded := func(h header, change func(b []byte)) []byte {
		var b [headerBytes]byte
		h.generation = testGeneration
		h.put(&b)
		if change != nil {
			change(b[:])
		}
		return b[:]
	}
	tests := []struct {
		name  string
		hello bool // exchange a valid hello first
		send  []byte
		close bool       // close our side for writing after the bytes
		want  fault.Kind // the kind in the server's error frame; fault.Other if it sends no such frame
	}{
		// The four bytes that follow some requests are the timeout, with which the payload starts.
		{"HTTP", false, []byte("GET / HTTP/1.1\r\nHost: example.com\r\n\r\n"), false, fault.Invalid},
		{"request before hello", false, encoded(header{kind: typeRequest}, nil), false, fault.Invalid},
		{"oversize", true, encoded(header{kind: typeRequest, length: MaxFrameBytes + 1}, nil), false, fault.Invalid},
		{"4 GiB", true, encoded(header{kind: typeRequest, length: 1<<32 - 1}, nil), false, fault.Invalid},
		{"unknown type", true, encoded(header{kind: lastType + 1}, nil), false, fault.Invalid},
		{"type 0", true, encoded(header{}, nil), false, fault.Invalid},
		// In a header, byte 5 is reserved for more flags, byte 2 is the version, and byte 20 lies
		// in the request id.
		{"unknown flag", true, encoded(header{kind: typePing}, func(b []byte) { b[5] = 1 }), false, fault.Invalid},
		{"unknown version", true, encoded(header{kind: typePing}, func(b []byte) { b[2] = 2 }), false, fault.Invalid},
		{"damaged", true, encoded(header{kind: typePing}, func(b []byte) { b[20] ^= 1 }), false, fault.Invalid},
		{
			"damaged payload",
			true,
			append(encoded(header{kind: typeRequest, flags: flagPayloadCRC, length: 4}, nil), 1, 0, 0, 0),
			false,
			fault.Invalid,
		},
		{"data without request", true, encoded(header{kind: typeData, flags: flagEnd}, nil), false, fault.Invalid},
		{"request without deadline", true, encoded(header{kind: typeRequest}, nil), false, fault.Invalid},
		{
			"request within body",
			true,
			bytes.Join(
				[][]byte{
					encoded(header{kind: typeRequest, code: opSum, flags: flagBody, length: 4}, nil),
					{0, 0, 0, 0},
					encoded(header{kind: typeRequest}, nil),
				},
				nil,
			),
			false,
			fault.Invalid,
		},
		{
			"endless message",
			true,
			append(
				encoded(header{kind: typeRequest, flags: flagMore, length: 4}, nil),
				append([]byte{0, 0, 0, 0}, encoded(header{kind: typeReply}, nil)...)...),
			false,
			fault.Invalid,
		},
		{"wrong generation", true, append(encoded(header{kind: typeRequest, length: 4}, func(b []byte) {
			h := header{kind: typeRequest, length: 4, generation: testGeneration - 1}
			h.put((*[headerBytes]byte)(b))
		}), 0, 0, 0, 0), false, fault.Stale},
		{"truncated header", true, encoded(header{kind: typePing}, nil)[:20], true, fault.Other},
		{
			"truncated payload",
			true,
			append(encoded(header{kind: typeRequest, length: 100}, nil), 1, 2, 3),
			true,
			fault.Other,
		},
	}
	for _, tc := range tests {
		t.Run(tc.name, func(t *testing.T) {
			nc, err := net.Dial("unix", path)
			if err != nil {
				t.Fatal(err)
			}
			c := newConn(nc)
			defer c.close()
			c.readWithin(time.Minute)
			if tc.hello {
				var b [helloBytes]byte
				binary.LittleEndian.PutUint64(b[:], testService)
				if err := errors.Join(c.send(header{kind: typeHello, generation: testGeneration}, nil, b[:]),
					c.flush()); err != nil {
					t.Fatal(err)
				}
				if h, _, err := c.receive(); err != nil || h.kind != typeWelcome {
					t.Fatalf("hello: got %+v, %v", h, err)
				}
			}
			if _, err := nc.Write(tc.send); err != nil {
				t.Fatal(err)
			}
			if tc.close {
				_ = nc.(*net.UnixConn).CloseWrite()
			}

			// The server must send its error, if any, and close the connection.
			if tc.want != fault.Other {
				h, sum, err := c.receive()
				if err != nil || h.kind != typeError {
					t.Fatalf("got %+v, %v, want an error frame", h, err)
				}
				b, err := c.payload(nil, h, sum)
				if err != nil || fault.Kind(h.code) != tc.want {
					t.Fatalf("got kind %v %q, want %v", fault.Kind(h.code), b, tc.want)
				}
			}
			if _, _, err := c.receive(); err != io.EOF {
				t.Errorf("got %v, want the end of the connection", err)
			}
			if _, err := good.Call(t.Context(), opEcho, []byte("x"), nil); err != nil {
				t.Errorf("another connection: %v", err)
			}
		})
	}
}

// BenchmarkCall measures a call with a small request and reply, and the CPU time of both sides.
func BenchmarkCall(b *testing.B) {
	for _, network := range []string{"unix", "tcp"} {
		b.Run(network, func(b *testing.B) {
			c := newFixture(b, network, ServerOptions{}).client(b)
			req := make([]byte, 200)
			reply := []byte(nil)
			cpu := cpuTime(b)
			b.ReportAllocs()
			for b.Loop() {
				var err error
				reply, err = c.Call(b.Context(), opEcho, req, reply)
				if err != nil {
					b.Fatal(err)
				}
			}
			b.ReportMetric(float64((cpuTime(b)-cpu).Nanoseconds())/float64(b.N)/1e3, "cpu-us/op")
		})
	}
}

// BenchmarkStream measures the speed and the CPU time of large uploads and downloads.
func BenchmarkStream(b *testing.B) {
	const n = 64 << 20
	for _, network := range []string{"unix", "tcp"} {
		for _, up := range []bool{true, false} {
			b.Run(map[bool]string{true: "up/", false: "down/"}[up]+network, func(b *testing.B) {
				c := newFixture(b, network, ServerOptions{}).client(b)
				cpu := cpuTime(b)
				b.SetBytes(n)
				b.ReportAllocs()
				for b.Loop() {
					var err error
					if up {
						_, err = c.Upload(b.Context(), opDiscard, nil, io.LimitReader(zeroReader{}, n), n, nil)
					} else {
						const request = "67108864 1048576" // 64 MiB, in pieces of 1 MiB
						const unknownSize = -1
						_, err = c.Download(b.Context(), opSend, []byte(request), io.Discard, unknownSize, nil)
					}
					if err != nil {
						b.Fatal(err)
					}
				}
				b.ReportMetric((cpuTime(b)-cpu).Seconds()/float64(b.N)/n*(1<<30), "cpu-s/GiB")
			})
		}
	}
}

// cpuTime returns the CPU time of this process, which has both ends of the connection.
func cpuTime(b *testing.B) time.Duration {
	var u unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &u); err != nil {
		b.Fatal(err)
	}
	return time.Duration(u.Utime.Nano() + u.Stime.Nano())
}
