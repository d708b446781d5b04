package objserver

import (
	"context"
	"encoding/binary"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// searchState records which objects the searches for orphans have examined. A search examines the
// objects in the order of their ids, and an id begins with the time at which a gateway made it. The
// field "through" is the id up to which all objects have been examined. A regular search begins
// after that id, and a full search begins with the first object.
//
// The state is stored only when a search is complete. So the work of an interrupted search is
// repeated.
//
// If an upload takes longer than Options.OrphanAge, the field "through" may have passed the id of
// its object before the object exists. Regular searches then miss the object, and only a full
// search examines it.
type searchState struct {
	through cluster.ObjectID // every object up to this id was examined
	full    time.Time        // when the last full search began; zero if there was none

	// The field "names" is the result of nameIndexes at the start of the last full search. If
	// nameIndexes returns another number later, a name server may have lost names, so a full search
	// is due.
	names uint64
}

const (
	searchVersion = 1
	searchBytes   = 1 + 16 + 8 + 8
)

var searchKey = []byte{prefixSearch}

func (st searchState) encode() []byte {
	b := append([]byte{searchVersion}, st.through[:]...)
	b = binary.LittleEndian.AppendUint64(b, uint64(st.full.UnixMilli()))
	return binary.LittleEndian.AppendUint64(b, st.names)
}

// decodeSearchState decodes the stored form of a searchState: the version (1 byte), through (16),
// full as Unix time in ms (8), and names (8).
func decodeSearchState(v []byte) (st searchState, err error) {
	if len(v) != searchBytes || v[0] != searchVersion {
		return st, fault.Undecodable("the search state", v, searchVersion)
	}
	st.through = cluster.ObjectID(v[1:17])
	st.full = time.UnixMilli(int64(binary.LittleEndian.Uint64(v[17:]))).UTC()
	st.names = binary.LittleEndian.Uint64(v[25:])
	return st, nil
}

// loadSearchState returns the stored state of the searches for orphans. If no state is stored, or
// the stored state is damaged, the result is a zero state, which makes the next search examine all
// objects.
func (s *Server) loadSearchState() (st searchState, err error) {
	err = s.store.View(func(sn *store.Snapshot) error {
		v, ok, err := sn.Get(searchKey)
		if err != nil || !ok {
			return err
		}
		if got, err := decodeSearchState(v); err == nil {
			st = got
		} else if fault.IsNewer(err) {
			return err
		}
		return nil
	})
	return st, err
}

func (s *Server) saveSearchState(ctx context.Context, st searchState) error {
	return s.store.Update(context.WithoutCancel(ctx), func(tx *store.Tx) error {
		tx.Frees() // accept this batch on a full disk, because the search serves to free space
		tx.Put(searchKey, st.encode())
		return nil
	})
}
