package rpc

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"ostor/internal/base/checksum"
	"ostor/internal/fault"
	"ostor/internal/observe/trace"
)

// PROTOCOL.md explains these constants.
const (
	headerBytes = 32
	version     = 1
	magic0      = 'O'
	magic1      = 'R'

	// MaxFrameBytes is the size of the largest payload of a frame.
	MaxFrameBytes = 1 << 20
	// MaxMessageBytes is the size of the largest request or reply. A message above MaxFrameBytes
	// needs several frames.
	MaxMessageBytes = 16 << 20

	helloBytes    = 16
	deadlineBytes = 4
	userBytes     = 8
	prefixBytes   = deadlineBytes + userBytes + trace.ParentBytes // the size of the longest prefix of a request

	// The server sets these bits in the request field of its welcome frame, to say which flags it
	// understands.
	featureUsers  = 1 << 0 // the server understands flagUser, as all releases but 0.1.0 do
	featureTraces = 1 << 1 // the server understands flagTrace
)

// frameType is the type of a frame. Only append new ones.
type frameType uint8

const (
	typeHello   frameType = 1 // client: names the service that it wants to call
	typeWelcome frameType = 2 // server: accepts the connection
	typeRequest frameType = 3 // client: begins a call
	typeData    frameType = 4 // client or server: carries a piece of a body
	typeReply   frameType = 5 // server: ends a call
	typeError   frameType = 6 // server: ends a call that failed
	typeAbort   frameType = 7 // client: reading the body has failed, so no more data follows
	typePing    frameType = 8 // client: asks for an empty reply
	typeCancel  frameType = 9 // client: gives up a call on a shared connection
)

const lastType = typeCancel

// The flags of a frame. Each comment begins with the types of frames that can have the flag.
const (
	flagBody       = 1 << 0 // on a request frame: data frames follow
	flagEnd        = 1 << 1 // on a data frame: this is the last piece of the body
	flagMore       = 1 << 2 // on a request or reply frame: the message continues in the next frame
	flagRefused    = 1 << 3 // on an error frame: no handler saw the call
	flagPayloadCRC = 1 << 4 // on any frame: the checksum covers the payload too
	flagShared     = 1 << 5 // on a hello frame: the connection carries many calls at once
	flagUser       = 1 << 6 // on a request frame: the number of a user follows the deadline
	flagTrace      = 1 << 7 // on a request frame: the span of the caller follows the user
	knownFlags     = flagBody | flagEnd | flagMore | flagRefused | flagPayloadCRC | flagShared | flagUser | flagTrace
)

// header is the beginning of each frame.
type header struct {
	kind    frameType
	flags   uint8
	code    uint16 // the operation in a request, the fault kind in an error
	length  uint32 // bytes of payload
	crc     uint32 // CRC32C of the rest of the header; with flagPayloadCRC, of the payload too
	request uint64 // the id of the S3 request to which the call belongs, for logs; 0 if there is none

	// generation is the generation of the service. On a shared connection, all frames after the
	// welcome have the number of their call here instead.
	generation uint64
}

// prefix has the facts about a call that precede its request in the payload.
type prefix struct {
	limit time.Duration // the time until the deadline; 0 if there is no deadline
	user  uint64        // 0 if the call has no user, or the server doesn't know flagUser
	span  trace.Parent  // zero if the call is not traced, or the server doesn't know flagTrace
}

// append appends the prefix to b, and sets its flags in h.
func (p *prefix) append(b []byte, h *header) []byte {
	ms := uint32(0)
	// 0 means no deadline, so a limit below a millisecond is rounded up.
	if p.limit != 0 {
		ms = uint32(min(max(p.limit.Milliseconds(), 1), math.MaxUint32))
	}
	b = binary.LittleEndian.AppendUint32(b, ms)
	if p.user != 0 {
		h.flags |= flagUser
		b = binary.LittleEndian.AppendUint64(b, p.user)
	}
	if p.span != (trace.Parent{}) {
		h.flags |= flagTrace
		b = append(b, p.span[:]...)
	}
	return b
}

// splitPrefix separates the prefix of a request from the rest.
func splitPrefix(h header, b []byte) (p prefix, request []byte, err error) {
	n := deadlineBytes
	if h.flags&flagUser != 0 {
		n += userBytes
	}
	if h.flags&flagTrace != 0 {
		n += trace.ParentBytes
	}
	if len(b) < n {
		return p, nil, frameError("a request of %d bytes", len(b))
	}
	p.limit = time.Duration(binary.LittleEndian.Uint32(b)) * time.Millisecond
	if h.flags&flagUser != 0 {
		p.user = binary.LittleEndian.Uint64(b[deadlineBytes:])
	}
	if h.flags&flagTrace != 0 {
		copy(p.span[:], b[n-trace.ParentBytes:])
	}
	return p, b[n:], nil
}

// put writes h to b, with a checksum that covers only the header. If the payload needs a checksum
// too, the caller extends it.
func (h *header) put(b *[headerBytes]byte) {
	le := binary.LittleEndian
	b[0] = magic0
	b[1] = magic1
	b[2] = version
	b[3] = byte(h.kind)
	b[4] = h.flags
	b[5] = 0 // reserved for more flags
	le.PutUint16(b[6:], h.code)
	le.PutUint32(b[8:], h.length)
	le.PutUint64(b[16:], h.request)
	le.PutUint64(b[24:], h.generation)
	h.crc = headerCRC(b)
	le.PutUint32(b[12:], h.crc)
}

// headerCRC returns the checksum of the header without the field of the checksum.
func headerCRC(b *[headerBytes]byte) uint32 {
	return checksum.Update(checksum.CRC32C(b[:12]), b[16:])
}

// decodeHeader decodes a header and verifies its checksum. If the checksum covers the payload too,
// the reader of the payload must verify it instead, by continuing sum over the payload.
func decodeHeader(b *[headerBytes]byte) (h header, sum uint32, err error) {
	le := binary.LittleEndian
	if b[0] != magic0 || b[1] != magic1 {
		return h, 0, frameError("wrong magic %02x%02x", b[0], b[1])
	}
	if b[2] != version {
		return h, 0, frameError("version %d: this side knows %d", b[2], version)
	}
	h = header{
		kind:       frameType(b[3]),
		flags:      b[4],
		code:       le.Uint16(b[6:]),
		length:     le.Uint32(b[8:]),
		crc:        le.Uint32(b[12:]),
		request:    le.Uint64(b[16:]),
		generation: le.Uint64(b[24:]),
	}
	sum = headerCRC(b)
	switch {
	case h.kind == 0 || h.kind > lastType:
		return h, 0, frameError("unknown type %d", b[3])
	// Byte 5 is reserved for more flags.
	case h.flags&^knownFlags != 0 || b[5] != 0:
		return h, 0, frameError("unknown flags %02x", h.flags)
	case h.length > MaxFrameBytes:
		return h, 0, frameError("%d bytes: at most %d are allowed", h.length, MaxFrameBytes)
	case h.flags&flagPayloadCRC == 0 && sum != h.crc:
		return h, 0, frameError("wrong checksum of the header")
	}
	return h, sum, nil
}

// frameError returns the error for a frame that is not allowed. Its kind is fault.Invalid. The
// connection ends after it.
func frameError(format string, args ...any) error {
	return fault.New(fault.Invalid, "rpc: malformed frame: %s", fmt.Sprintf(format, args...))
}
