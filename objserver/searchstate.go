package objserver

import (
	"context"
	"encoding/binary"
	"time"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// searchState says how far the searches for orphans have come. It is stored when a search is
// complete. So after a restart the next search continues there, and a search that was interrupted
// begins again. An upload that takes longer than OrphanAge can create an object with an id below
// the field "through". Only a search of all objects examines such an object.
type searchState struct {
	through cluster.ObjectID // every object up to this one was examined
	full    time.Time        // when the last search of all objects began; zero: never
	names   uint64           // the result of nameIndexes at the last full search; a change requires a new one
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

// loadSearchState returns how far the searches for orphans have come. It returns a zero state if
// there is none, or if it is damaged. Then the next search examines all objects.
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
