package account

import (
	"context"
	"encoding/binary"
	"errors"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// All records of this package are in one directory, and so on one name server. That is what lets
// one atomic batch change a user together with their indexes.

// record returns a record, or fault.NotFound.
func (a *Accounts) record(ctx context.Context, name string) (cluster.Record, error) {
	ns, err := a.topology.NameServerOfRecord(directory)
	if err != nil {
		return cluster.Record{}, err
	}
	return ns.GetRecord(ctx, name)
}

// unlessMissing returns err, or nil if err is fault.NotFound.
func unlessMissing(err error) error {
	if errors.Is(err, fault.NotFound) {
		return nil
	}
	return err
}

// list returns a page of the records whose names begin with prefix, and whether there are more. The
// page has up to limit records, or up to 1000 if limit is 0.
func (a *Accounts) list(ctx context.Context, prefix, after string, limit int) ([]cluster.Record, bool, error) {
	ns, err := a.topology.NameServerOfRecord(directory)
	if err != nil {
		return nil, false, err
	}
	page, more, err := ns.ListRecords(ctx, prefix, after, limit)
	return page, more && len(page) > 0, err
}

// eachPage calls f for each page of the records whose names begin with prefix.
func (a *Accounts) eachPage(ctx context.Context, prefix string, f func([]cluster.Record) error) error {
	for after := ""; ; {
		// The limit 0 asks for pages of the default size.
		page, more, err := a.list(ctx, prefix, after, 0)
		if err != nil || len(page) == 0 {
			return err
		}
		if err := f(page); err != nil || !more {
			return err
		}
		after = page[len(page)-1].Name
	}
}

// apply makes all changes or none. It returns fault.Precondition if a record has another epoch than
// its change expects.
func (a *Accounts) apply(ctx context.Context, changes []cluster.RecordChange) error {
	ns, err := a.topology.NameServerOfRecord(directory)
	if err != nil {
		return err
	}
	return ns.ApplyRecords(ctx, changes)
}

// removal returns the change that deletes a record. The change also succeeds if the record does not
// exist.
func removal(name string) cluster.RecordChange {
	return cluster.RecordChange{Name: name, Expect: cluster.AnyEpoch}
}

// maxTries bounds how often a change is tried while it conflicts with other changes of the same
// record.
const maxTries = 20

func errGaveUp(what string) error {
	return fault.New(fault.Unavailable, "account: %s: gave up after %d conflicting changes: try again", what, maxTries)
}

// encodeID encodes a user id as the value of an index record.
func encodeID(id cluster.UserID) []byte { return binary.LittleEndian.AppendUint64(nil, uint64(id)) }

func decodeID(name string, b []byte) (cluster.UserID, error) {
	if len(b) != 8 {
		return 0, fault.New(fault.Corrupt, "account: record %s has %d bytes, want 8", name, len(b))
	}
	return cluster.UserID(binary.LittleEndian.Uint64(b)), nil
}
