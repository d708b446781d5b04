package intent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"time"

	"ostor/gateway/internal/claim"
	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/observe/logkey"
)

// maxTries bounds how often an operation starts over after conflicting changes.
const maxTries = 8

// AttemptTimeout bounds the time that one gateway works on an operation.
const AttemptTimeout = 15 * time.Second

// Journal stores the records of intent. It is safe for concurrent use.
type Journal struct {
	topology cluster.Topology
	log      *slog.Logger
}

// New returns the journal of a process. A nil logger logs nothing.
func New(t cluster.Topology, log *slog.Logger) *Journal {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}
	return &Journal{topology: t, log: log}
}

// storedRecord is a record with this gateway's claim on it.
type storedRecord struct {
	record
	claim claim.Claim
}

// listedRecord is a record with the epoch that it has on the name server.
type listedRecord struct {
	record
	epoch cluster.Epoch
}

// begin makes the record of a new attempt durable. It does no harm if other gateways work on the
// same bucket at the same time.
func (j *Journal) begin(ctx context.Context, r record) (storedRecord, error) {
	r.Attempt = fmt.Sprintf("%016x", rand.Uint64())
	return j.put(ctx, storedRecord{record: r})
}

// takeOver takes a record over from another gateway. It returns fault.Precondition when the record
// has changed since it was read.
func (j *Journal) takeOver(ctx context.Context, r storedRecord) (storedRecord, error) {
	r.Takeovers++
	return j.put(ctx, r)
}

// put writes a record under this gateway's claim, and returns it with the updated claim.
func (j *Journal) put(ctx context.Context, r storedRecord) (storedRecord, error) {
	err := r.claim.Write(ctx, j.topology, r.recordName(), r.encode(), time.Now)
	return r, err
}

// end removes a record, unless another gateway has taken it over.
func (j *Journal) end(ctx context.Context, r storedRecord) {
	err := r.claim.Remove(ctx, j.topology, r.recordName())
	if err != nil && !errors.Is(err, fault.Precondition) {
		j.log.Warn("cannot remove the record of a finished operation yet",
			slog.String(logkey.Bucket, r.Name), slog.Any(logkey.Error, err))
	}
}

// list returns one page of the records whose names begin with prefix, starting after the given
// name. The result "next" is where the following page begins, or "" at the end. list logs and skips
// records that it cannot read.
func (j *Journal) list(ctx context.Context, prefix, after string) (all []listedRecord, next string, err error) {
	ns, err := j.topology.NameServerOfRecord(directory)
	if err != nil {
		return nil, "", err
	}
	// The limit 0 asks for a page of the default size.
	page, more, err := ns.ListRecords(ctx, prefix, after, 0)
	if err != nil {
		return nil, "", fmt.Errorf("intent: list unfinished operations: %w", err)
	}
	for _, p := range page {
		r, err := decodeRecord(p.Name, p.Value)
		switch {
		case err == nil:
			all = append(all, listedRecord{r, p.Epoch})
		case errors.Is(err, fault.NotSupported):
			j.log.Debug("unfinished operation left to a newer gateway", slog.Any(logkey.Error, err))
		default:
			j.log.Error("cannot read the record of an unfinished operation", slog.Any(logkey.Error, err))
		}
		next = p.Name
	}
	if !more {
		next = ""
	}
	return all, next, nil
}
