package clustertest

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
)

// OneRecord is a topology with one name server, which has one record. All other methods panic. It
// is not safe for concurrent use.
type OneRecord struct {
	cluster.Topology
	cluster.NameServer
	Record cluster.Record // the zero value means that the record does not exist
}

// NameServerOfRecord implements [cluster.Topology].
func (o *OneRecord) NameServerOfRecord(string) (cluster.NameServer, error) { return o, nil }

// GetRecord implements [cluster.NameServer].
func (o *OneRecord) GetRecord(context.Context, string) (cluster.Record, error) {
	if o.Record.Epoch == 0 {
		return cluster.Record{}, fault.NotFound
	}
	return o.Record, nil
}

// ApplyRecords implements [cluster.NameServer]. It looks only at the first change, and ignores its
// name.
func (o *OneRecord) ApplyRecords(_ context.Context, changes []cluster.RecordChange) error {
	if changes[0].Expect != o.Record.Epoch {
		return fault.Precondition
	}
	o.Record = cluster.Record{Value: changes[0].Value, Epoch: o.Record.Epoch + 1}
	return nil
}
