//go:build linux

package upgrade

import (
	"sync"
	"testing"
)

// checkAfterUpgrade continues to use a feature with today's programs, once the store is upgraded.
type checkAfterUpgrade func()

// feature is a function of ostor that stores something, with the code that tests it across an
// upgrade.
type feature struct {
	name  string // the name of the feature, with which the names of its buckets begin
	since string // the first release that has the feature

	// fill uses the feature with the programs of the release, and registers the requests whose
	// replies must survive the upgrade.
	fill func(client) checkAfterUpgrade

	// alone says that the feature affects the whole store. Its function fill then runs only in the
	// first round, after those of the other features, and while none of them runs.
	alone bool
}

var serveFeatures = []feature{
	{name: "first-user", since: "0.1.0", fill: firstUser, alone: true},
	{name: "users", since: "0.1.0", fill: users},
	{name: "acls", since: "0.1.0", fill: acls},
	{name: "policies", since: "0.1.0", fill: policies},
	{name: "ownership", since: "0.1.0", fill: ownership},
	{name: "cors", since: "0.1.0", fill: cors},
	{name: "sizes", since: "0.1.0", fill: sizes},
	{name: "metadata", since: "0.1.0", fill: metadata},
	{name: "tags", since: "0.1.0", fill: tags},
	{name: "checksums", since: "0.1.0", fill: checksums},
	{name: "versions", since: "0.1.0", fill: versions},
	{name: "locks", since: "0.1.0", fill: locks},
	{name: "uploads", since: "0.1.0", fill: uploads},
	{name: "copies", since: "0.1.0", fill: copies},
	{name: "deleted", since: "0.1.0", fill: deleted},
	{name: "settings", since: "0.1.0", fill: settings, alone: true},

	{name: "newer-checksums", since: "0.2.0", fill: newerChecksums},
	{name: "encryption", since: "0.2.0", fill: encryption},
	{name: "websites", since: "0.2.0", fill: websites},
	{name: "configurations", since: "0.2.0", fill: configurations},
	{name: "lifecycle", since: "0.2.0", fill: lifecycle},
	{name: "replication", since: "0.2.0", fill: replication},
	{name: "events", since: "0.2.0", fill: events},
	{name: "inventory", since: "0.2.0", fill: inventory},
	{name: "bucket-logs", since: "0.2.0", fill: bucketLogs},
	{name: "accounts", since: "0.2.0", fill: accounts},
	{name: "teams", since: "0.2.0", fill: teams},
	{name: "temporary-keys", since: "0.2.0", fill: temporaryKeys},
	{name: "quotas", since: "0.2.0", fill: quotas},
	{name: "new-owner", since: "0.2.0", fill: newOwner},
	{name: "audit", since: "0.2.0", fill: audit},
	{name: "defaults", since: "0.2.0", fill: defaults, alone: true},
	{name: "traffic", since: "0.2.0", fill: traffic, alone: true},
	{name: "history", since: "0.2.0", fill: history, alone: true},
	{name: "slots", since: "0.2.0", fill: movedSlots, alone: true},
	{name: "cluster-key", since: "0.2.0", fill: rotatedKey, alone: true},

	{name: "self-service", since: "0.3.0", fill: selfService},
	{name: "iam-users", since: "0.3.0", fill: iamUsers},
	{name: "iam-policies", since: "0.3.0", fill: iamPolicies},
	{name: "iam-roles", since: "0.3.0", fill: iamRoles},
	{name: "iam-providers", since: "0.3.0", fill: iamProviders},
	{name: "principals", since: "0.3.0", fill: principals},
	{name: "minio-admin", since: "0.3.0", fill: minioAdmin},
	{name: "mc-sharing", since: "0.3.0", fill: minioSharing},
	{name: "sign-on", since: "0.3.0", fill: signOn},
	{name: "sign-outs", since: "0.3.0", fill: signOuts},
	{name: "restored-as", since: "0.3.0", fill: restoredAs, alone: true},

	{name: "addressees", since: "0.4.0", fill: addressees},
	{name: "session-tags", since: "0.4.0", fill: sessionTags},
	{name: "ended-sessions", since: "0.4.0", fill: endedSessions},
	{name: "mc-events", since: "0.4.0", fill: minioEvents},

	{name: "large-settings", since: "0.6.0", fill: largeSettings},
}

// clusterFeatures are the features that TestCluster uses. Some need the configuration service, and
// the others reach each kind of service.
var clusterFeatures = []feature{
	{name: "acls", since: "0.1.0", fill: acls},
	{name: "versions", since: "0.1.0", fill: versions},
	{name: "copies", since: "0.1.0", fill: copies},
	{name: "classes", since: "0.2.0", fill: classes},
	{name: "configuration", since: "0.2.0", fill: configuration, alone: true},
	{name: "iam-roles", since: "0.3.0", fill: iamRoles},
}

// round is one of the two passes in which a release uses all its features. It is named for where
// its data is when the release stops: in the B+trees, or only in the redo logs.
type round string

const (
	inTree round = "tree"
	inLog  round = "log"
)

// part is the test of one feature, in one of the two rounds in which a release fills the store.
type part struct {
	*testing.T // the subtest that is running: one before the upgrade, and another after it
	store      *store
	feature    feature
	round      round
	goOn       checkAfterUpgrade
}

func (p *part) name() string { return p.feature.name + "-" + string(p.round) }

// client returns an anonymous client for the bucket with this name, for use outside the tests of
// features.
func (s *store) client(name string) client {
	return client{part: &part{T: s.T, store: s, feature: feature{name: name}, round: inLog}, bucket: name}
}

// fillRound lets the release use each of the features that it has, and so fills the store. r says
// which of the two rounds this is.
func (s *store) fillRound(features []feature, r round) {
	var parts []*part
	for _, f := range features {
		if !s.has(f.since) {
			continue
		}
		// A feature that affects the whole store is used only in the first round.
		if f.alone && r != inTree {
			continue
		}
		parts = append(parts, &part{store: s, feature: f, round: r})
	}
	s.parts = append(s.parts, parts...)
	s.each(parts, "fill", func(p *part) { p.goOn = p.feature.fill(client{p, s.admin, p.name()}) })
}

// goOn lets today's programs continue to use every feature with which the release has filled the
// store.
func (s *store) goOn() { s.each(s.parts, "go-on", func(p *part) { p.goOn() }) }

// each runs step for the test of each feature in parts, in subtests whose names begin with name.
// These run concurrently, because most of them wait for background work. The features that affect
// the whole store run afterwards, one by one.
func (s *store) each(parts []*part, name string, step func(*part)) {
	run := func(p *part) {
		s.Run(name+"-"+p.name(), func(t *testing.T) {
			p.T = t
			step(p)
		})
	}
	var running sync.WaitGroup
	for _, p := range parts {
		if !p.feature.alone {
			running.Go(func() { run(p) })
		}
	}
	running.Wait()
	for _, p := range parts {
		if p.feature.alone {
			run(p)
		}
	}
	if s.Failed() {
		s.FailNow()
	}
}
