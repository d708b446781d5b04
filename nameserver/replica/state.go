package replica

import (
	"encoding/binary"

	"ostor/fsbackend/store"
	"ostor/internal/fault"
)

// role is the current task of a member. The numbers are stored and sent, so existing ones must not
// change.
type role uint8

const (
	none    role = iota // the member has no valid copy
	alone               // the member answers requests, and its partner has no valid copy
	primary             // the member answers requests, and its backup stores each change first
	backup              // the member has every change, and does not answer requests
	// restored is the role of a name server whose own records come from a backup or from old files.
	// They are used only if the partner has no valid copy.
	restored
)

// answers reports whether a member with this role answers requests.
func (r role) answers() bool { return r == alone || r == primary }

func (r role) String() string {
	return [...]string{"none", "alone", "primary", "backup", "restored"}[min(r, restored)]
}

// state is the stored state of a member.
type state struct {
	role  role
	term  uint64 // the current term, or the last one
	seq   uint64 // number of the last change in the term
	nonce uint64 // random number of the last change, by which a backup recognizes a repeat
}

const (
	stateFormat = 1
	stateBytes  = 2 + 3*8 // the format and the role, and then term, seq and nonce
)

func (s state) encode() []byte {
	b := append(make([]byte, 0, stateBytes), stateFormat, byte(s.role))
	for _, v := range [...]uint64{s.term, s.seq, s.nonce} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return b
}

func decodeState(b []byte) (s state, err error) {
	if len(b) != stateBytes || b[0] != stateFormat || role(b[1]) > restored {
		return s, fault.Undecodable("replica: the state", b, stateFormat)
	}
	s.role = role(b[1])
	// After the format and the role, which have one byte each, come three numbers of 8 bytes.
	for i, v := range [...]*uint64{&s.term, &s.seq, &s.nonce} {
		*v = binary.LittleEndian.Uint64(b[2+8*i:])
	}
	return s, nil
}

// readState returns the state that is stored under a key.
func readState(sn *store.Snapshot, key []byte) (s state, found bool, err error) {
	v, found, err := sn.Get(key)
	if err == nil && found {
		s, err = decodeState(v)
	}
	return s, found, err
}

// DescribeState returns the name of the role in an encoded state.
func DescribeState(b []byte) (string, error) {
	s, err := decodeState(b)
	return s.role.String(), err
}

// RestoredState returns the encoded state that a restore sets for a name server's own records.
func RestoredState() []byte { return state{role: restored}.encode() }

// AnsweredIn reports whether the member had a role that answers requests in a snapshot of its
// store.
func (m *Member) AnsweredIn(sn *store.Snapshot) (bool, error) {
	if m.opts.Partner == nil {
		return true, nil
	}
	s, _, err := readState(sn, m.opts.State)
	return s.role.answers(), err
}
