package cfgd

import (
	"crypto/tls"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/xdg-go/scram"

	"ostor/discovery/configuration"
	"ostor/internal/control"
	"ostor/internal/fault"
)

// The operations of clients. FORMAT.md describes the messages.
const (
	opLogin   = "login"
	opProve   = "prove"
	opProbe   = "probe"
	opState   = "state"
	opChange  = "change"
	opJoin    = "join"
	opAddHost = "add-host"
	opVote    = "vote"
)

// request is a message of a client.
type request struct {
	Op        string                 `json:"op"`
	Login     string                 `json:"login,omitempty"`      // a message of the SCRAM login
	Change    *configuration.Change  `json:"change,omitempty"`     // the change to make
	Replica   *configuration.Replica `json:"replica,omitempty"`    // the replica to add
	Host      *configuration.Host    `json:"host,omitempty"`       // the host to add
	PublicKey []byte                 `json:"public_key,omitempty"` // the key of the new replica or host, in DER
	Addresses []string               `json:"addresses,omitempty"`  // the addresses to probe
	// MaxReplicas, unless it is 0, makes a join fail if other hosts already have this many
	// replicas.
	MaxReplicas int `json:"max_replicas,omitempty"`
}

// answer is the reply to a request.
type answer struct {
	Error       string               `json:"error,omitempty"`
	Kind        fault.Kind           `json:"kind,omitempty"`
	Leader      string               `json:"leader,omitempty"` // the address of the replica to ask instead
	Login       string               `json:"login,omitempty"`
	State       *configuration.State `json:"state,omitempty"`
	Voters      int                  `json:"voters,omitempty"` // the number of replicas with a vote
	Certificate string               `json:"certificate,omitempty"`
	Password    string               `json:"password,omitempty"` // the saved password, for a new replica
	Unreachable []string             `json:"unreachable,omitempty"`
	Time        time.Time            `json:"time,omitzero"`
}

const (
	maxLogin    = 4 << 10 // the size limit for the messages of a client that is not authenticated yet
	maxMessage  = control.MaxBytes + 64<<10
	idleTimeout = time.Minute
)

// link is a connection between a client and a replica that carries messages. Each message is its
// length in 4 big-endian bytes, followed by JSON.
type link struct {
	conn  *tls.Conn
	login *scram.ServerConversation // the server's side of a login; nil if none has begun
}

func newLink(c *tls.Conn) *link { return &link{conn: c} }

// send writes v as one message.
func (l *link) send(v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		return err
	}
	if len(b) > maxMessage {
		return fault.New(fault.TooLarge, "a message of %d bytes", len(b))
	}
	_ = l.conn.SetWriteDeadline(time.Now().Add(idleTimeout))
	_, err = l.conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(b))), b...))
	return err
}

// receive reads one message into v. It refuses a message of more than limit bytes.
func (l *link) receive(v any, limit int) error {
	_ = l.conn.SetReadDeadline(time.Now().Add(idleTimeout))
	var head [4]byte
	if _, err := io.ReadFull(l.conn, head[:]); err != nil {
		return err
	}
	n := int(binary.BigEndian.Uint32(head[:]))
	if n > limit {
		return fault.New(fault.TooLarge, "a message of %d bytes, want at most %d", n, limit)
	}
	b := make([]byte, n)
	if _, err := io.ReadFull(l.conn, b); err != nil {
		return err
	}
	// fault.Wrap returns nil if the JSON is valid.
	return fault.Wrap(fault.Invalid, json.Unmarshal(b, v), "a malformed message")
}

// isEnd reports whether the other side has closed the connection between two messages.
func isEnd(err error) bool { return errors.Is(err, io.EOF) }
