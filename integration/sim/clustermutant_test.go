package sim

import (
	"cmp"
	"context"
	"io"
	"strings"
	"testing"
	"time"

	"ostor/internal/cluster"
	"ostor/internal/fault"
	"ostor/internal/testkit/longtest"
	"ostor/nameserver"
	"ostor/objserver"
)

// These are the mutants for runs of the whole cluster. They change the calls between its servers.
const (
	replyBeforeDurable   = "n:the name server's log is not synced before the reply"
	dropWithoutLooking   = "o:a dropped guard's bytes are deleted without a look at what refers to them"
	guardMadeAgain       = "p:a guard that is gone is made again, unasked"
	abortFreesFirst      = "q:an abort frees the parts before it knows that it has won"
	deleteFreesFirst     = "r:a delete frees the bytes before the name is gone"
	conditionChecked     = "s:a condition is checked before, not with, the write"
	lostGenerationServed = "t:a name server replies without looking at its deadline"
	clockOfOneHost       = "y:lifecycle rules use the clock of a host that is ahead"
	takenIsFinished      = "z:a change is forgotten when a gateway takes it, before somebody has heard of it"
	cloneIsAlias         = "x:a clone has its bytes only as long as the original exists"
	backupNotAsked       = "u:a primary of bucket and service records replies without asking its backup"
	receiptForgotten     = "R:a change whose reply was lost is repeated, although it has happened"
)

// mutantNames is a name server that breaks one rule.
type mutantNames struct {
	cluster.NameServer
	p *process
}

// mutateNameServer wraps a name server, if the run's mutant changes the calls that it gets from
// gateways.
func (p *process) mutateNameServer(ns cluster.NameServer) cluster.NameServer {
	switch p.w.mutant {
	case dropWithoutLooking, guardMadeAgain, abortFreesFirst, deleteFreesFirst, conditionChecked, takenIsFinished:
		return &mutantNames{ns, p}
	case receiptForgotten:
		return forgetful{p.names}
	}
	return ns
}

// forgetful is a name server that has lost its receipts: it says of every change that it has not
// happened.
type forgetful struct{ *nameserver.Server }

// Settle returns an empty receipt, whatever the real server has found out.
func (f forgetful) Settle(ctx context.Context, t cluster.Ticket) (cluster.Receipt, error) {
	_, err := f.Server.Settle(ctx, t)
	return cluster.Receipt{}, err
}

// mutantObjects is an object server that breaks one rule.
type mutantObjects struct {
	*objserver.Server
	w *world
}

// mutateObjectServer wraps an object server, if the run's mutant changes the calls that it gets
// from gateways and name servers.
func (p *process) mutateObjectServer(os *objserver.Server) cluster.ObjectServer {
	if p.w.is(cloneIsAlias) {
		return &mutantObjects{os, p.w}
	}
	return os
}

// CloneObject makes a clone, and records its origin. The mutant's ReadObject then reads the origin
// instead of the clone, which fails once the origin is deleted.
func (m *mutantObjects) CloneObject(ctx context.Context, id, from cluster.ObjectID, offset, length int64) (
	cluster.ObjectInfo, error) {
	info, err := m.Server.CloneObject(ctx, id, from, offset, length)
	if err == nil {
		m.w.site.aliases.Store(id, alias{from, offset})
	}
	return info, err
}

// alias says that a clone has the bytes of another object, from an offset on.
type alias struct {
	of     cluster.ObjectID
	offset int64
}

// ReadObject reads the origin of a clone instead of the clone. The origin may be a clone too.
func (m *mutantObjects) ReadObject(ctx context.Context, id cluster.ObjectID, offset, length int64, w io.Writer) error {
	for {
		a, ok := m.w.site.aliases.Load(id)
		if !ok {
			return m.Server.ReadObject(ctx, id, offset, length, w)
		}
		id = a.(alias).of
		offset += a.(alias).offset
	}
}

// partners returns the connections of a name server to the partners that copy its records.
func (p *process) partners() *nameserver.Partners {
	all := nameserver.PartnersOf(p.topo, p.s.sid)
	if all == nil { // this name server keeps no records of buckets and users
		return nil
	}
	// Most mounts show the new file names of other hosts at once, so most runs rely on that.
	all.FreshNames = p.w.seed%4 != 3
	if send := all.Replicate; p.w.is(backupNotAsked) {
		// The mutant does not ask whether its partner is still its backup. It assumes that the
		// answer is yes.
		type reply = cluster.ReplicaReply
		all.Replicate = func(ctx context.Context, to cluster.ServiceID, m cluster.ReplicaMessage) (reply, error) {
			if m.Kind == cluster.ReplicaFollow {
				return reply{OK: true}, nil
			}
			return send(ctx, to, m)
		}
	}
	return all
}

// free deletes objects immediately, without the garbage queue and its checks.
func (m *mutantNames) free(ctx context.Context, links ...cluster.Link) {
	for _, l := range links {
		if l.IsZero() {
			continue
		}
		if os, err := m.p.topo.ObjectServer(l.Server); err == nil {
			_ = os.DeleteObjects(ctx, []cluster.ObjectID{l.Object})
		}
	}
}

// DropGuard, for the mutant dropWithoutLooking, first frees the guarded objects, even if a name
// refers to them.
func (m *mutantNames) DropGuard(ctx context.Context, links []cluster.Link) error {
	if m.p.w.is(dropWithoutLooking) {
		m.free(ctx, links...)
	}
	return m.NameServer.DropGuard(ctx, links)
}

// CreateEntry stores an entry, with the fault of the mutant conditionChecked or guardMadeAgain.
func (m *mutantNames) CreateEntry(ctx context.Context, r cluster.CreateEntryRequest) (cluster.Entry, error) {
	isConditional := r.Condition.IfMatch != "" || r.Condition.IfNoneMatch != ""
	// This mutant checks the condition in a call of its own, and then writes without one. Another
	// write can come in between.
	if m.p.w.is(conditionChecked) && isConditional {
		e, err := m.Lookup(ctx, cluster.LookupRequest{Bucket: r.Bucket, Key: r.Entry.Key})
		exists := err == nil && !e.DeleteMarker
		matches := exists && e.ETag == r.Condition.IfMatch
		failsIfMatch := r.Condition.IfMatch != "" && !matches
		failsIfNoneMatch := r.Condition.IfNoneMatch == "*" && exists
		if failsIfMatch || failsIfNoneMatch {
			return cluster.Entry{}, fault.Precondition
		}
		r.Condition = cluster.Condition{}
	}
	e, err := m.NameServer.CreateEntry(ctx, r)
	// This mutant replaces an expired guard and tries again, although the bytes may have been
	// freed.
	if m.p.w.is(guardMadeAgain) && fault.KindOf(err) == fault.GuardGone {
		g := cluster.Guard{Bucket: r.Bucket, Key: r.Entry.Key, Content: r.Entry.Content, Timeout: time.Hour}
		if err := m.Guard(ctx, g); err != nil {
			return e, err
		}
		return m.NameServer.CreateEntry(ctx, r)
	}
	return e, err
}

// TakeChanges, for the mutant takenIsFinished, removes the changes from their queue as it hands
// them out. Their events are then lost if the gateway fails to deliver them.
func (m *mutantNames) TakeChanges(ctx context.Context, r cluster.TakeChangesRequest) ([]cluster.Change, error) {
	all, err := m.NameServer.TakeChanges(ctx, r)
	if err != nil || len(all) == 0 || !m.p.w.is(takenIsFinished) {
		return all, err
	}
	done := cluster.FinishChangesRequest{Queue: r.Queue, Bucket: all[0].Bucket, Key: all[0].Key}
	for i := range all {
		done.Changes = append(done.Changes, cluster.FinishedChange{ID: all[i].ID})
	}
	_, err = m.FinishChanges(ctx, done)
	return all, err
}

// AbortUpload, for the mutant abortFreesFirst, frees the parts before the abort, although a
// concurrent completion may still win.
func (m *mutantNames) AbortUpload(ctx context.Context, bucket cluster.BucketID, key string, id cluster.UploadID) error {
	if m.p.w.is(abortFreesFirst) {
		const fromStart, defaultLimit = 0, 0
		parts, _, _ := m.ListParts(ctx, bucket, key, id, fromStart, defaultLimit)
		for i := range parts {
			m.free(ctx, parts[i].Content)
		}
	}
	return m.NameServer.AbortUpload(ctx, bucket, key, id)
}

// DeleteEntry, for the mutant deleteFreesFirst, frees the object while its name still exists.
func (m *mutantNames) DeleteEntry(ctx context.Context, r cluster.DeleteEntryRequest) (cluster.Deleted, error) {
	if m.p.w.is(deleteFreesFirst) && r.Versioning == cluster.Unversioned {
		if e, err := m.Lookup(ctx, cluster.LookupRequest{Bucket: r.Bucket, Key: r.Key}); err == nil {
			m.free(ctx, e.Content)
		}
	}
	return m.NameServer.DeleteEntry(ctx, r)
}

// clusterMutants lists the mutants that TestClusterMutants tries.
var clusterMutants = []struct {
	name  string
	hint  hint   // the hint that helps to notice the mutant
	seed  uint64 // the seed of the first run
	runs  int    // the mutant must be noticed within this many runs; 0 if it is noticed too rarely for a limit
	quick bool   // the mutant is tried even without OSTOR_CRASH=long
}{
	{replyBeforeDurable, hintWrites, 1, 20, false},
	{dropWithoutLooking, hintBreaks, 1, 20, false},
	{guardMadeAgain, hintLate, 1, 20, false},
	{abortFreesFirst, hintUploads, 1, 10, false},
	{deleteFreesFirst, hintDeletes, 1, 20, false},
	{conditionChecked, hintConditions, 1, 10, true},
	{lostGenerationServed, hintSleeps, 1, 60, false},
	{backupNotAsked, hintSleeps, 1, 60, false},
	{cloneIsAlias, hintCopies, 1, 10, false},
	{takenIsFinished, hintWrites, 1, 10, false},
	{openedUnasked, hintMoves, 1, 60, false},
	{lastLost, hintMoves, 1, 20, false},
	{receiptForgotten, hintBreaks, 1, 20, false},
	{clockOfOneHost, hintNone, 1, 10, false},
}

// TestClusterMutants checks that the runs of a cluster notice broken rules. It tries one mutant, or
// all of them with OSTOR_CRASH=long.
func TestClusterMutants(t *testing.T) {
	longtest.Only(t, "simulates many clusters")
	// Skip the test if one of the two flags names a seed.
	if *seedFlag+*clusterFlag != 0 {
		t.Skip("replaying one seed")
	}
	for _, m := range clusterMutants {
		if !triesMutant(m.name, m.quick) {
			continue
		}
		t.Run(m.name, func(t *testing.T) {
			c := &campaign{simulate: simulateCluster, first: m.seed, limit: 10 * time.Minute, most: cmp.Or(m.runs, 60),
				units: clusterUnits, mutant: m.name, hint: m.hint}
			c.run(t)
			// m.runs is 0 for a mutant that is noticed too rarely to demand it.
			if m.runs == 0 && len(c.bad) == 0 {
				t.Logf("%s: not noticed in %d runs", m.name, c.runs)
				return
			}
			c.wantNoticed(t)
		})
	}
}

// TestLostWriteIsNotExcused covers the runs in which a held write may fail because its guard has
// expired. These runs must still notice a mutant name server that acknowledges such a write.
func TestLostWriteIsNotExcused(t *testing.T) {
	longtest.Only(t, "simulates clusters")
	// Skip the test if one of the two flags names a seed.
	if *seedFlag+*clusterFlag != 0 {
		t.Skip("replaying one seed")
	}
	s := settings{hosts: 3, faults: clusterUnits * unit, mutant: guardMadeAgain, hint: hintLate}
	// Try the seeds whose gateways hold requests, until one run reports that a name refers to freed
	// bytes.
	for s.seed = 1; s.seed <= 60; s.seed++ {
		if !s.holds() {
			continue
		}
		bad := strings.Join(simulateCluster(t, s).bad, "\n")
		t.Logf("seed %d: %s", s.seed, bad)
		if strings.Contains(bad, namesFreedBytes) {
			return
		}
	}
	t.Error("no run has noticed the loss")
}
