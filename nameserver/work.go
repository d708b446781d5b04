package nameserver

import (
	"context"

	"ostor/fsbackend/store"
	"ostor/internal/cluster"
	"ostor/nameserver/internal/table"
)

var _ cluster.NameWorker = (*Server)(nil)

// NameWork implements [cluster.NameWorker].
func (s *Server) NameWork(context.Context) (w cluster.NameWork, err error) {
	st := s.Stats()
	w = cluster.NameWork{Events: int64(st.Waiting), Replications: int64(st.Replicating),
		Expired: int64(st.Expired + st.Aborted), Transitioned: int64(st.Transitioned), Unconfirmed: st.Unconfirmed != 0}
	err = s.view(func(snap *store.Snapshot) error {
		w.Garbage, err = countEntries(snap, table.TagGarbage)
		return err
	})
	return w, err
}
