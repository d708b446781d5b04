package history

import (
	"context"
	"encoding/json"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

const deletedDir = directory + "deleted/"

// DeletedAccount keeps the e-mail address of a deleted account for as long as its history stays.
type DeletedAccount struct {
	ID      cluster.UserID `json:"id"`
	Address string         `json:"address"`
	Deleted time.Time      `json:"deleted"`
}

// Store stores the record. Call it before the account is deleted, so that no crash loses the
// account's e-mail address. Readers must therefore check that the account is really gone.
func (d *DeletedAccount) Store(ctx context.Context, t cluster.Topology) error {
	value, err := json.Marshal(d)
	if err != nil {
		return err
	}
	return putDeleted(ctx, t, d.ID, value)
}

// putDeleted stores the record of a deleted account, or removes it if value is nil.
func putDeleted(ctx context.Context, t cluster.Topology, id cluster.UserID, value []byte) error {
	ns, err := t.NameServerOfRecord(deletedDir)
	if err != nil {
		return err
	}
	change := cluster.RecordChange{Name: deletedDir + id.String(), Value: value, Expect: cluster.AnyEpoch}
	return ns.ApplyRecords(ctx, []cluster.RecordChange{change})
}

// DeletedAccount returns the record of a deleted account, or fault.NotFound.
func (r Reader) DeletedAccount(ctx context.Context, id cluster.UserID) (d DeletedAccount, err error) {
	record, err := r.get(ctx, deletedDir+id.String())
	if err != nil {
		return d, err
	}
	if json.Unmarshal(record.Value, &d) != nil { // also if there is no record, whose value is then empty
		return d, fault.New(fault.NotFound, "no deleted account had the id %s", id)
	}
	return d, nil
}

// EachDeletedAccount calls f for the record of each deleted account. It skips damaged records.
func (r Reader) EachDeletedAccount(ctx context.Context, f func(DeletedAccount) error) error {
	ns, err := r.Topology.NameServerOfRecord(deletedDir)
	if err != nil {
		return err
	}
	for after := ""; ; {
		// The limit 0 asks for a page of the default size.
		page, more, err := ns.ListRecords(ctx, deletedDir, after, 0)
		if err != nil {
			return err
		}
		for i := range page {
			after = page[i].Name
			var d DeletedAccount
			if json.Unmarshal(page[i].Value, &d) != nil {
				continue
			}
			if err := f(d); err != nil {
				return err
			}
		}
		if !more || len(page) == 0 {
			return nil
		}
	}
}

// forgetAccounts removes the DeletedAccount records of the accounts that were deleted more than
// keptFor hours before the given hour.
func (r *Recorder) forgetAccounts(ctx context.Context, hour int64) error {
	return r.read.EachDeletedAccount(ctx, func(d DeletedAccount) error {
		if d.Deleted.Unix()/3600 >= hour-keptFor {
			return nil
		}
		return putDeleted(ctx, r.o.Topology, d.ID, nil)
	})
}
