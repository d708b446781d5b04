package nameserver

import (
	"context"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/nameserver/internal/table"
	"ostor/nameserver/replica"
)

// GetRecord implements [cluster.NameServer].
func (r *records) GetRecord(ctx context.Context, name string) (found cluster.Record, err error) {
	if err := checkRecordName(name); err != nil {
		return found, err
	}
	err = r.member.View(ctx, func(v replica.View) error {
		value, ok, err := v.Get(table.StringKey(table.TagRecord, name))
		if err != nil {
			return err
		}
		if !ok {
			return fault.New(fault.NotFound, "no record %q", name)
		}
		found, err = table.DecodeRecord(value, name)
		return err
	})
	return found, err
}

func checkRecordName(name string) error {
	if len(name) == 0 || len(name) > cluster.MaxKeyBytes {
		return fault.New(fault.Invalid, "record name has %d bytes, must have 1 to %d", len(name), cluster.MaxKeyBytes)
	}
	return nil
}

// ListRecords implements [cluster.NameServer].
func (r *records) ListRecords(ctx context.Context, prefix, after string, limit int) (
	list []cluster.Record, more bool, err error) {
	limit, err = checkLimit(limit)
	if err != nil {
		return nil, false, err
	}
	if err := checkNames(prefix, after); err != nil {
		return nil, false, err
	}

	// Find the range of names that have the prefix and are greater than the parameter "after".
	lo := table.StringKey(table.TagRecord, prefix)
	hi := table.Successor(lo)
	if after >= prefix && after != "" {
		lo = append(table.StringKey(table.TagRecord, after), 0)
	}
	if string(lo) >= string(hi) {
		return nil, false, nil
	}
	err = r.member.View(ctx, func(v replica.View) error {
		it := v.Iter(lo, hi)
		defer it.Close()
		for size := 0; it.Next(); size += len(it.Key()) + len(it.Value()) {
			if len(list) == limit || size > maxPageBytes {
				more = true
				return nil
			}
			if err := ctx.Err(); err != nil {
				return err
			}
			// The name of the record is its store key without the tag of the table.
			record, err := table.DecodeRecord(it.Value(), string(it.Key()[1:]))
			if err != nil {
				return err
			}
			list = append(list, record)
		}
		return it.Err()
	})
	if err != nil {
		return nil, false, err
	}
	return list, more, nil
}

// Limits of ApplyRecords.
const (
	maxRecordChanges    = 1000
	maxRecordBatchBytes = 1 << 20
)

// ApplyRecords implements [cluster.NameServer]. It accepts at most 1000 changes with a total size
// of 1 MiB, and at most one change per name.
func (r *records) ApplyRecords(ctx context.Context, changes []cluster.RecordChange) error {
	if err := checkRecordChanges(changes); err != nil {
		return err
	}
	return r.change(ctx, func(tx replica.Editor) error {
		for i := range changes {
			if err := applyRecord(tx, &changes[i]); err != nil {
				return err
			}
		}
		return nil
	})
}

func checkRecordChanges(changes []cluster.RecordChange) error {
	if len(changes) > maxRecordChanges {
		return fault.New(fault.TooLarge, "request changes %d records, at most %d are allowed",
			len(changes), maxRecordChanges)
	}
	seen := make(map[string]bool, len(changes))
	size := 0
	for i := range changes {
		c := &changes[i]
		if err := checkRecordName(c.Name); err != nil {
			return err
		}
		if seen[c.Name] {
			return fault.New(fault.Invalid, "record %q is changed twice", c.Name)
		}
		seen[c.Name] = true
		size += len(c.Name) + len(c.Value)
		if len(c.Value) > MaxEntryBytes {
			return fault.New(fault.TooLarge, "the value of record %q exceeds %d bytes", c.Name, MaxEntryBytes)
		}
		if size > maxRecordBatchBytes {
			return fault.New(fault.TooLarge, "the changes of records exceed %d bytes", maxRecordBatchBytes)
		}
	}
	return nil
}

// applyRecord makes one change. It returns fault.Precondition when the record does not have the
// expected epoch.
func applyRecord(tx replica.Editor, c *cluster.RecordChange) error {
	key := table.StringKey(table.TagRecord, c.Name)
	v, exists, err := tx.Get(key)
	if err != nil {
		return err
	}
	var epoch cluster.Epoch // 0: there is no record
	if exists {
		old, err := table.DecodeRecord(v, c.Name)
		if err != nil {
			return err
		}
		epoch = old.Epoch
	}
	if c.Expect != cluster.AnyEpoch && c.Expect != epoch {
		return fault.New(fault.Precondition, "record %q has epoch %d, not %d", c.Name, epoch, c.Expect)
	}
	// A nil value deletes the record.
	if c.Value != nil {
		tx.Put(key, table.EncodeRecord(epoch+1, c.Value))
	} else if exists {
		tx.Delete(key)
	}
	return nil
}
