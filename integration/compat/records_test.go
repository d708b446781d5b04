package compat

import (
	"errors"
	"flag"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/internal/testkit/must"
)

var toRecord = flag.String("record", "", "write the record of this release into testdata, or of all releases")

// topic is one part of ostor's interface, such as its commands or its metrics. The record of a
// release has a file for each topic.
type topic[T any] struct {
	name    string
	since   string // the first release that has this topic
	observe func(*testing.T, *version) T
}

// topics lists every topic that is recorded for a release.
var topics = []interface {
	check(*testing.T)
	record(*testing.T, []*version)
}{
	commandsTopic, sourceTopic, scriptsTopic, pipesTopic, metricsTopic, declaredMetricsTopic, openAPITopic,
	routesTopic, consoleTopic, minioTopic, chartTopic, unitsTopic, formatsTopic, goldenTopic,
}

// TestRecords checks that each release in the file RELEASES has a readable record. With the flag
// -record, it first writes the record from the programs and the source of the release.
func TestRecords(t *testing.T) {
	if *toRecord != "" {
		versions := versionsToRecord(t)
		t.Run("record", func(t *testing.T) {
			for _, p := range topics {
				p.record(t, versions)
			}
			t.Run("switches", func(t *testing.T) { checkSwitches(t, versions) })
		})
	}
	for _, p := range topics {
		p.check(t)
	}
}

// versionsToRecord returns the releases that the flag -record names.
func versionsToRecord(t *testing.T) (versions []*version) {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		t.Fatal("recording needs root on Linux, because the scripts of clusters run in namespaces")
	}
	for _, r := range releases.All(t) {
		if *toRecord == "all" || *toRecord == r.Version {
			versions = append(versions, released(t, r))
		}
	}
	if len(versions) == 0 {
		t.Fatalf("RELEASES has no line for %s: add it first", *toRecord)
	}
	return versions
}

// recordCommand returns the command that writes the record of a release.
func recordCommand(release string) string { return "make record RELEASE=" + release }

// records yields the version number of each release that has the topic, oldest first, together with
// what was recorded about the topic for that release.
func (p topic[T]) records(t *testing.T) iter.Seq2[string, T] {
	return func(yield func(string, T) bool) {
		documents := p.read(t)
		for _, r := range releases.Since(t, p.since) {
			document, ok := documents[r.Version]
			if !ok {
				t.Fatalf("release %s has no record of its %s: run %s", r.Version, p.name, recordCommand(r.Version))
			}
			if !yield(r.Version, convert[T](t, document)) {
				return
			}
		}
	}
}

// newest returns the record of the newest release.
func (p topic[T]) newest(t *testing.T) (newest T) {
	for _, record := range p.records(t) {
		newest = record
	}
	return newest
}

// check fails the test if the topic's record of any release is missing or cannot be read. It calls
// newest, which reads all records.
func (p topic[T]) check(t *testing.T) { p.newest(t) }

// record observes the topic in each of the given releases, and replaces their files in testdata. It
// runs as a parallel subtest.
func (p topic[T]) record(t *testing.T, versions []*version) {
	t.Run(p.name, func(t *testing.T) {
		t.Parallel()
		// Keep the records of the other releases, because each file depends on the previous one.
		documents := p.read(t)
		for _, v := range versions {
			if v.has(t, p.since) {
				t.Run(v.name, func(t *testing.T) { documents[v.name] = convert[object](t, p.observe(t, v)) })
			}
		}
		if !t.Failed() {
			p.write(t, documents)
		}
	})
}

func (p topic[T]) file(release string) string {
	return filepath.Join("testdata", release, p.name+".yaml")
}

// read returns the records of the topic by release, up to the first release without a file. Each
// file has only the differences from the record of the previous release, and read applies them.
func (p topic[T]) read(t *testing.T) map[string]object {
	documents := map[string]object{}
	var document object
	for _, r := range releases.Since(t, p.since) {
		text, err := os.ReadFile(p.file(r.Version))
		if errors.Is(err, fs.ErrNotExist) {
			break
		}
		must.Succeed(t, err)
		document = patched(document, decodeDocument[object](t, text))
		documents[r.Version] = document
	}
	return documents
}

// write stores the record of each release as its differences from the record of the previous
// release. The map "documents" has the records by release, and write stops at the first release
// that is missing there.
func (p topic[T]) write(t *testing.T, documents map[string]object) {
	previous := ""
	for _, r := range releases.Since(t, p.since) {
		document, ok := documents[r.Version]
		if !ok {
			return
		}
		text := "# Written by " + recordCommand(r.Version) + ".\n"
		if previous != "" {
			text += "# This file has only what differs from " + previous + ".\n"
		}
		text += encodeDocument(t, patchBetween(documents[previous], document))
		must.Succeed(t, os.MkdirAll(filepath.Dir(p.file(r.Version)), 0o755))
		must.Succeed(t, os.WriteFile(p.file(r.Version), []byte(text), 0o644))
		previous = r.Version
	}
}
