package driveimport

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"ostor/gateway"
	"ostor/internal/cli"
	"ostor/internal/miniodrive"
	"ostor/internal/s3client"
	"ostor/internal/testkit/longtest"
	"ostor/internal/testkit/must"
	"ostor/internal/testkit/testseed"
	"ostor/migrate"
)

// TestOddDrives imports generated drives. If the dry run passes, the import must pass too.
// Otherwise the import must stop before it has deleted a file, and must succeed with Skip.
// Everything that the report does not name must be in the store.
func TestOddDrives(t *testing.T) {
	t.Parallel()
	seed := testseed.New(t)
	rounds := 4
	if longtest.On(t) {
		rounds = 24
	}
	for round := range rounds {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			t.Parallel()
			// The rounds cycle through both formats, each with and without things that cannot be
			// imported.
			o := oddities{Rand: rand.New(rand.NewPCG(seed, uint64(round))), isXL: round%2 == 0, refusable: round%4 > 1}
			s := newSite(t)
			keys := s.generate(o)
			before := s.files()
			plan, found := s.dryRun()
			// Three of four imports are moves.
			s.options.Move = o.IntN(4) > 0
			if plan.Failed > 0 {
				s.stops("cannot be imported")
				if !o.refusable || !slices.Equal(s.files(), before) {
					t.Fatalf("a drive without damage is refused, or has lost files: %q", found)
				}
				s.options.Skip = true
			}
			must.Succeed(t, s.start())
			s.reportsTheSame(found)
			for path, versions := range keys {
				s.checkKey(path, versions, found)
			}
		})
	}
}

// dryRun returns the totals and the findings of a dry run over the drive.
func (s *site) dryRun() (plan migrate.Report, found []migrate.Finding) {
	d, err := miniodrive.Open(s.dir, s.options.Drive)
	must.Succeed(s, err)
	m := &migrate.Migration{From: migrate.DriveStore(d, migrate.Keys{}), Check: gateway.CheckConfiguration,
		Found: func(f migrate.Finding) { found = append(found, f) }}
	plan, err = m.DryRun(s.Context())
	must.Succeed(s, err)
	return plan, found
}

// files returns the relative names of MinIO's files on the drive, without those of the store.
func (s *site) files() (all []string) {
	must.Succeed(s, filepath.WalkDir(s.dir, func(name string, e fs.DirEntry, err error) error {
		if err == nil && e.Name() == cli.DriveStore {
			return fs.SkipDir
		}
		if err == nil && !e.IsDir() {
			all = append(all, name[len(s.dir)+1:])
		}
		return err
	}))
	return all
}

// report returns the text of the import's report.
func (s *site) report() string {
	b, err := os.ReadFile(cli.StoreIn(s.dir) + "/" + reportFile)
	must.Succeed(s, err)
	return string(b)
}

// reportsTheSame checks that the dry run and the import leave out the same things. It does not
// compare their reasons, which may be worded differently.
func (s *site) reportsTheSame(found []migrate.Finding) {
	s.Helper()
	// subjects cuts each line about an omission after the words that say so, and sorts the results.
	// It also drops the phrases that say which part of a bucket's configuration is left out.
	subjects := func(lines []string) (all []string) {
		for _, line := range lines {
			for _, end := range []string{migrate.NotCopied, migrate.LeftBehind, "left out"} {
				if subject, _, ok := strings.Cut(line, end); ok {
					all = append(all, strings.TrimSuffix(strings.TrimSuffix(subject, "the whole configuration is "),
						"the default for new objects is ")+end)
				}
			}
		}
		slices.Sort(all)
		return all
	}
	var planned []string
	for _, f := range found {
		planned = append(planned, f.String())
	}
	want := subjects(planned)
	got := subjects(strings.Split(s.report(), "\n"))
	if !slices.Equal(got, want) {
		s.Errorf("only the dry run names %.200q, and only the import %.200q", without(want, got), without(got, want))
	}
}

// checkKey checks that a key is still on the drive only if it must stay there, and that the store
// has its versions unless a finding says otherwise.
func (s *site) checkKey(path string, versions []*stored, found []migrate.Finding) {
	found = slices.DeleteFunc(slices.Clone(found), func(f migrate.Finding) bool { return f.Bucket+"/"+f.Key != path })

	// Find the file that represents the key on the drive, in the format xl or fs.
	entry := s.dir + "/" + path
	// MinIO stores a key that ends in a slash under a name that ends in __XLDIR__.
	if strings.HasSuffix(path, "/") {
		entry = strings.TrimSuffix(entry, "/") + "__XLDIR__"
	}
	if st, err := os.Stat(entry); err == nil && st.IsDir() {
		entry += "/xl.meta"
	}
	_, err := os.Stat(entry)
	isOnDrive := err == nil
	// A move deletes a key from the drive only if there is no finding about that key.
	mustStay := !s.options.Move || len(found) > 0
	if isOnDrive != mustStay {
		s.Errorf("%.80q with the findings %q: %v", path, found, err)
	}
	if slices.ContainsFunc(found, func(f migrate.Finding) bool { return f.What == migrate.NotCopied }) {
		return
	}
	// Check each version. The variable "named" collects the reasons of the findings about the
	// version.
	for _, v := range versions {
		named := ""
		for _, f := range found {
			if f.Version == uuid(v.id) {
				named += f.Reason
			}
		}
		s.checkVersion(path, v, named)
	}
}

// checkVersion checks that the store has the content, time and metadata of a version. The parameter
// "named" has the reasons of the findings about this version. A time or header that these reasons
// mention may differ in the store.
func (s *site) checkVersion(path string, v *stored, named string) {
	u, err := url.Parse(s.server.Endpoint)
	must.Succeed(s, err)
	c := &s3client.Client{Endpoint: *u, Keys: s3client.Static(root), Send: http.DefaultTransport.RoundTrip}
	bucket, key, _ := strings.Cut(path, "/")
	reply, err := c.Do(s.Context(), s3client.Request{Method: "GET", Bucket: bucket, Key: key,
		Query: "versionId=" + uuid(v.id)})
	if err != nil {
		// The GET of a delete marker is answered with 405.
		if !v.marker || !s3client.HasStatus(err, http.StatusMethodNotAllowed) {
			s.Errorf("%.80q: %v", path, err)
		}
		return
	}
	defer reply.Body.Close()
	if b, err := io.ReadAll(reply.Body); err != nil || v.marker || !bytes.Equal(b, v.content()) {
		s.Errorf("%.80q has %d other bytes: %v", path, len(b), err)
	}
	if at := v.modified.UTC().Format(http.TimeFormat); reply.Header.Get("Last-Modified") != at &&
		!strings.Contains(named, "its time") {
		s.Errorf("%.80q is of %s, and not of %s", path, reply.Header.Get("Last-Modified"), at)
	}

	// Each header must be in the reply, or else be mentioned in a finding. word is how a finding
	// would name it.
	for name, value := range v.meta {
		header := http.CanonicalHeaderKey(name)
		word := strings.ToLower(name)
		switch word {
		case "x-amz-tagging":
			header = "X-Amz-Tagging-Count"
		case "x-amz-object-lock-mode", "x-amz-object-lock-retain-until-date":
			word = "its retention"
		case "x-amz-object-lock-legal-hold":
			word = "its legal hold"
		case "x-amz-storage-class", "x-minio-internal-crc":
			continue // Only the copy reports the loss of these headers. The dry run does not.
		}
		// These values mean that nothing is set, so the reply need not have the header.
		isBlank := value == "" || value == "aws-chunked" || value == "off"
		isRetentionWithoutMode := word == "its retention" && v.meta["x-amz-object-lock-mode"] == ""
		if isBlank || isRetentionWithoutMode {
			continue
		}
		if reply.Header[header] == nil && !strings.Contains(named, word) {
			s.Errorf("%.80q has lost %s=%.40q in silence", path, name, value)
		}
	}
}

// without returns a copy of list from which one occurrence of each of others is removed.
func without(list, others []string) []string {
	list = slices.Clone(list)
	for _, other := range others {
		if i := slices.Index(list, other); i >= 0 {
			list = slices.Delete(list, i, i+1)
		}
	}
	return list
}
