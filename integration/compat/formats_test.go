package compat

import (
	"cmp"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
)

// storedFormat says where in the source to find the version numbers and the golden files of a
// format that docs/reference/formats.md lists.
type storedFormat struct {
	// probes says where the source defines the versions of the format. It is a list of these forms,
	// separated by spaces:
	//
	//   - PACKAGE:NAME is a constant whose value is a version.
	//   - PACKAGE:"KIND" is a kind of control file, which declares its version.
	//   - PACKAGE:=WORD is for a format without a version number. It counts as version 1 if the
	//     source of the package contains the word.
	probes string

	// golden is the directory of a package, followed by a pattern for the names of the format's
	// golden files in that package.
	golden string
}

var storedFormats = map[string]storedFormat{
	"volume descriptor": {`discovery:"volume"`, "discovery/volume*"},
	"owner":             {`discovery:"owner"`, "discovery/owner*"},
	"heartbeat":         {`discovery:"heartbeat"`, "discovery/heartbeat*"},
	"settings":          {`discovery:"settings"`, "discovery/settings*"},
	"host-settings":     {`internal/settings/stored:"host-settings"`, "internal/settings/stored/host-settings"},
	"unreachable":       {`discovery:"unreachable"`, "discovery/unreachable*"},
	"origin":            {`discovery:"origin"`, "discovery/origin*"},
	"move":              {`internal/ops/move:"move"`, "internal/ops/move/move"},
	"orphans":           {`discovery:"orphans"`, "discovery/orphans*"},
	"catalog":           {`discovery:"catalog"`, "discovery/catalog"},
	"backup-maker":      {`discovery:"backup-maker"`, "discovery/backup-maker"},
	"backup-failure":    {`discovery:"backup-failure"`, "discovery/backup-failure"},
	"repairs":           {`discovery:"repairs"`, "discovery/repairs"},
	"configuration": {
		`discovery/configuration:"configuration"`, "discovery/configuration/configuration"},
	"user":         {`gateway/account:"user"`, "gateway/account/user*"},
	"entity":       {`gateway/account:"entity"`, "gateway/account/entity"},
	"group":        {`gateway/account:"group"`, "gateway/account/group"},
	"sessions":     {`gateway/account:"sessions"`, "gateway/account/sessions"},
	"sign-outs":    {`gateway/account:"sign-outs"`, "gateway/account/sign-outs"},
	"withdrawal":   {`internal/iam/sso:"withdrawal"`, "internal/iam/sso/withdrawal"},
	"event-target": {`gateway/account:"event-target"`, "gateway/account/event-target"},
	"defaults":     {`gateway/account:"defaults"`, "gateway/account/defaults"},
	"intent":       {`gateway/intent:"intent"`, "gateway/intent/delete-bucket"},
	"volume descriptor `OSTORVOL`": {
		"discovery:volumeVersion internal/control/format1:fenceVersion", "internal/control/format1/volume"},
	"owner `ostor-owner`": {"discovery:=ostor-owner", "internal/control/format1/owner"},
	"heartbeat `ostor-heartbeat`": {
		"discovery:=ostor-heartbeat", "internal/control/format1/heartbeat"},
	"settings `ostor-settings`": {
		"discovery:=ostor-settings", "internal/control/format1/settings"},
	"user `OUSR`":              {"gateway/account:recordVersion", "internal/control/format1/user"},
	"intent `OINT`":            {"gateway/intent:recordVersion", "internal/control/format1/delete-bucket"},
	"claim, release":           {"fsbackend/lease:version", "fsbackend/lease/claim"},
	"manifest":                 {"fsbackend/store:manifestVersion", "fsbackend/store/manifest"},
	"batch":                    {"fsbackend/store:batchVersion", "fsbackend/store/batch"},
	"log segment":              {"fsbackend/redolog:formatVersion", "fsbackend/redolog/segment"},
	"root, page":               {"fsbackend/btree:formatVersion", "fsbackend/btree/*"},
	"pool file, region record": {"pools:formatVersion", "pools/*"},
	"block header":             {"pools:formatVersion pools:hollowVersion", "pools/header"},
	"object record": {
		"objserver:recordVersion objserver:stripedVersion objserver:hollowVersion", "objserver/s[mpt]*"},
	"clone, clones record": {"objserver:clonesVersion", "objserver/clone*"},
	"sources record":       {"objserver:sourcesVersion", "objserver/sources"},
	"state of a check":     {"fsck:stateVersion", "fsck/state"},
	"trash record":         {"objserver:trashVersion", "objserver/trash"},
	"search state":         {"objserver:searchVersion", "objserver/search"},
	"entry":                {"nameserver:formatEntry", "nameserver/entry"},
	"head":                 {"nameserver:formatHead", "nameserver/head"},
	"part":                 {"nameserver:formatPart", "nameserver/part"},
	"upload":               {"nameserver:formatUpload", "nameserver/upload"},
	"bucket":               {"nameserver:formatBucket", "nameserver/bucket"},
	"guard":                {"nameserver:formatGuard", "nameserver/guard"},
	"garbage":              {"nameserver:formatGarbage", "nameserver/garbage"},
	"record":               {"nameserver:formatRecord", "nameserver/record"},
	"chunk":                {"nameserver:formatChunk nameserver:formatEncryptedChunk", "nameserver/chunk*"},
	"owned bucket":         {"nameserver:=tagOwner nameserver:formatOwned", "nameserver/owned"},
	"seal":                 {"nameserver:formatSeal nameserver:formatHold", "nameserver/seal*"},
	"link name":            {"nameserver:formatLink", "nameserver/link"},
	"index state":          {"nameserver:formatIndexState", "nameserver/index-state"},
	"completeness":         {"nameserver:formatCompleteness", "nameserver/completeness"},
	"counters":             {"nameserver:formatUsage", "nameserver/usage"},
	"counter state":        {"nameserver:formatUsageState", "nameserver/usage-state"},
	"lifecycle state":      {"nameserver:formatLifecycle", "nameserver/lifecycle-state"},
	"change":               {"nameserver:formatChange", "nameserver/change"},
	"order":                {"nameserver:formatRefused", "nameserver/order"},
	"receipt":              {"nameserver:formatReceipt", "nameserver/receipt"},
	"journal":              {"nameserver:journalVersion", "nameserver/journal"},
	"overflow list":        {"nameserver:formatRefList", "nameserver/overflow-list"},
	"reference to pieces":  {"internal/cluster/overflow:formatRef", "nameserver/overflow-list"},
	"slot state":           {"nameserver:formatSlots", "nameserver/slots"},
	"backup notes":         {"nameserver:formatBackups", "nameserver/backups"},
	"replica state":        {"nameserver/replica:stateFormat", "nameserver/replica/states"},
	"name backup": {
		"nameserver:backupVersion nameserver:wholeVersion nameserver:partVersion", "nameserver/backup-changes"},
	"ACL":                   {"gateway/acl:formatVersion", "gateway/acl/*.hex"},
	"policy":                {"internal/cluster:=AttrPolicy", "gateway/policy"},
	"tags":                  {"gateway:formatTags internal/cluster:FormatTags", "gateway/tags"},
	"CORS":                  {"gateway:formatCORS", "gateway/cors"},
	"retention, legal hold": {"internal/cluster:formatLock", "gateway/retention"},
	"object lock":           {"gateway:formatBucketLock", "gateway/lock"},
	"ownership, public access block, payer": {
		"gateway:settingVersion gateway/access:settingVersion", "gateway/ownership"},
	"former owners":      {"gateway/access:=FormerOwner", "gateway/owners"},
	"limits":             {"gateway/limits:format", "gateway/limits"},
	"lifecycle":          {"internal/cluster/lifecycle:format", "gateway/lifecycle"},
	"website":            {"gateway:formatWebsite", "gateway/website"},
	"default encryption": {"gateway:formatBucketEncryption", "gateway/encryption"},
	"logging":            {"gateway:formatLogging", "gateway/logging"},
	"accelerate":         {"gateway:formatAccelerate", "gateway/accelerate"},
	"metrics, analytics, tiering, inventory": {
		"gateway:formatConfigurations", "gateway/metrics"},
	"principals":           {"internal/cluster:=AttrPrincipals", "gateway/principals"},
	"ABAC":                 {"internal/cluster:=AttrABAC", "gateway/abac"},
	"notification":         {"gateway/notify:formatConfiguration", "gateway/notification"},
	"replication, replica": {"gateway/replication:format", "gateway/replica*"},
	"imported":             {"internal/cluster:formatImported", "gateway/imported"},
	"begun":                {"internal/cluster:formatBegun", "gateway/begun"},
	"position, stamp":      {"internal/cluster/replicaorder:formatOrder", "gateway/order"},
	"addressees":           {"gateway:formatAddressees", "gateway/addressees"},
	"envelope, encrypted content": {
		"gateway/sse:envelopeVersion gateway/sse:movedVersion", "gateway/sse/*.envelope"},
	"repository":       {"internal/backup/repository:formatVersion", "internal/backup/*.zip"},
	"note of a change": {"gateway/changes:=Note", "gateway/note-*"},
	"session token":    {"gateway/account:tokenVersion gateway/account:roleTokenVersion", "gateway/account/token"},
	"file of KMS keys, outer key": {
		"gateway/kms:=fileKeyUse", "gateway/kms/outer-key"},
	"history of usage":      {"gateway/history:formatVersion", "gateway/history/bucket"},
	"state of the history":  {"gateway/history:=Counted", "gateway/history/state"},
	"deleted account":       {"gateway/history:=DeletedAccount", "gateway/history/deleted-account"},
	"state of inventories":  {"gateway/inventory:=Runner", "gateway/inventory/day"},
	"traffic":               {"gateway/traffic:=Item", "gateway/traffic/line"},
	"audit log":             {"gateway/audit:=Entry", "gateway/audit/lines"},
	"access log":            {"internal/observe/accesslog:=Entry", "internal/observe/accesslog/lines"},
	"entry of the Raft log": {"discovery/cfgd/raftlog:entryFormat", "discovery/cfgd/raftlog/entry"},
	"change of the configuration": {
		"discovery/configuration:ChangeVersion", "discovery/configuration/change"},
	"identity of a replica": {"discovery/cfgd:=replicaFile", "discovery/cfgd/replica"},
	"membership of a host":  {"daemon:=memberFile", "daemon/membership"},
	"state of a migration":  {"migrate:=openState", "migrate/state"},
	"notes of an import":    {"cmd:notesVersion", "cmd/internal/driveimport/notes"},
}

// unstoredVersions lists the constants that look like the version of a stored format, but are not.
var unstoredVersions = []string{"internal/rpc:version", "gateway/fastcgi:version",
	"fsbackend/fstest/fusesim:ProtocolVersion", "internal/fault:maxValueVersion"}

var (
	versionConstant = regexp.MustCompile(`^\s*(?:const )?((?:[fF]ormat\w*|\w*(?:[vV]ersion|Format)))\s+= (\d+)\b`)
	controlKind     = regexp.MustCompile(`\{Name: ("[a-z-]+"), Version: (\d+)\}`)
	// listedFormat matches a format with its versions in a cell of the table in
	// docs/reference/formats.md, such as "name\* (2, 3)".
	listedFormat = regexp.MustCompile(`^(.+?)(?:\\\*)?(?: \(([\d, ]+)\))?$`)
)

// formatVersions has the versions of stored formats that a source tree defines. Each key says where
// they were found, in a form of storedFormat.probes such as PACKAGE:NAME.
type formatVersions map[string][]string

var formatsTopic = topic[formatVersions]{"formats", "0.1.0", func(t *testing.T, v *version) formatVersions {
	return readFormatSource(t, v).versions
}}

// formatSource is what a source tree says about formats.
type formatSource struct {
	versions formatVersions
	words    map[string][]string // by package, the words whose presence shows that a format without a version exists
	pages    []string            // the paths of all FORMAT.md files in the source tree
}

// readFormatSource searches the source of a version for the versions of stored formats, and for the
// pages that describe these formats.
func readFormatSource(t *testing.T, v *version) formatSource {
	t.Helper()
	s := formatSource{versions: formatVersions{}, words: map[string][]string{}}

	// Some formats have no version number, and are recognised by a word in their package's source.
	// Collect these words.
	for _, f := range storedFormats {
		for probe := range strings.FieldsSeq(f.probes) {
			if pkg, word, ok := strings.Cut(probe, ":="); ok {
				s.words[pkg] = append(s.words[pkg], word)
			}
		}
	}

	// Search all files but those of the integration tests.
	v.walk(t, func(name string) {
		switch {
		case strings.HasPrefix(name, "integration/"):
		case path.Base(name) == "FORMAT.md":
			s.pages = append(s.pages, name)
		case isCode(name):
			s.add(releases.Today(path.Dir(name)), v.read(t, name))
		}
	})
	return s
}

// add collects the format versions in one Go file of the package pkg. A package below pkg/internal
// counts as pkg, and its exported constants count as unexported ones. That way a constant has the
// same key before and after a move into an internal package.
func (s formatSource) add(pkg, code string) {
	pkg, _, internal := strings.Cut(pkg, "/internal/")
	for _, word := range s.words[pkg] {
		if strings.Contains(code, word) {
			s.versions[pkg+":="+word] = []string{"1"}
		}
	}
	for line := range strings.Lines(code) {
		// Skip most lines cheaply. The first letter of "version" or "format" can have either case.
		if !strings.Contains(line, "ersion") && !strings.Contains(line, "ormat") {
			continue
		}
		for _, m := range append(versionConstant.FindAllStringSubmatch(line, 1),
			controlKind.FindAllStringSubmatch(line, -1)...) {
			// In both kinds of match, m[1] is the name and m[2] is the version.
			if internal {
				m[1] = strings.ToLower(m[1][:1]) + m[1][1:]
			}
			// A constant that ends in OffVersion is the offset of a version field, and not a
			// version.
			if !strings.HasSuffix(m[1], "OffVersion") {
				s.versions[pkg+":"+m[1]] = append(s.versions[pkg+":"+m[1]], m[2])
			}
		}
	}
}

// of returns the sorted version numbers that the source defines for a format.
func (v formatVersions) of(f storedFormat) (versions []string) {
	for probe := range strings.FieldsSeq(f.probes) {
		versions = append(versions, v[probe]...)
	}
	slices.Sort(versions)
	return slices.Compact(versions)
}

// formatTable is the table of docs/reference/formats.md.
type formatTable struct {
	page     string
	releases []string
	cells    map[string][]string // for each format, the versions that the column of each release lists, as text
}

// readFormatTable parses the table of format versions in docs/reference/formats.md.
func readFormatTable(t *testing.T) formatTable {
	t.Helper()
	b, err := os.ReadFile(filepath.Join(releases.Root(t), "docs/reference/formats.md"))
	if err != nil {
		t.Fatal(err)
	}

	// Cut out the table. Its first line names the releases, and its second line is a rule.
	table := formatTable{page: string(b), cells: map[string][]string{}}
	_, text, _ := strings.Cut(table.page, "\n| described in |")
	text, _, _ = strings.Cut(text, "\n\n")
	lines := strings.Split(text, "\n")
	if len(lines) < 3 {
		t.Fatal("docs/reference/formats.md has no table of versions")
	}
	table.releases = strings.Fields(strings.ReplaceAll(lines[0], "|", " "))
	for name := range storedFormats {
		table.cells[name] = make([]string, len(table.releases))
	}

	// After the cell "described in", each cell lists formats, separated by semicolons. A format
	// without numbers in parentheses has version 1.
	for _, row := range lines[2:] {
		cells := strings.Split(strings.Trim(row, "|"), "|")[1:]
		if len(cells) != len(table.releases) {
			t.Fatalf("docs/reference/formats.md: the row %q needs a cell for each release", row)
		}
		for i, cell := range cells {
			for item := range strings.SplitSeq(cell, ";") {
				m := listedFormat.FindStringSubmatch(strings.TrimSpace(item))
				if m == nil {
					continue // the cell is empty, so it lists no format
				}
				// m[1] is the name of the format, and m[2] has the numbers in its parentheses.
				if table.cells[m[1]] == nil {
					t.Fatalf("docs/reference/formats.md: the format %q needs a row in storedFormats", m[1])
				}
				table.cells[m[1]][i] = cmp.Or(m[2], "1")
			}
		}
	}
	return table
}

// versionsIn returns the version numbers in texts such as "2, 3".
func versionsIn(cells ...string) []string {
	return strings.Fields(strings.ReplaceAll(strings.Join(cells, " "), ",", " "))
}

// TestFormatTable checks that docs/reference/formats.md has every version of every format of
// today's source, and that each format has a golden file.
func TestFormatTable(t *testing.T) {
	t.Parallel()
	root := releases.Root(t)
	table := readFormatTable(t)
	source := readFormatSource(t, today(t))

	// Check each known format. A probe names a place in the source that defines a version, such as
	// PACKAGE:CONSTANT. "unlisted" begins with all probes that the source has, and loses those of
	// each known format.
	unlisted := maps.Clone(source.versions)
	for name, f := range storedFormats {
		for _, v := range source.versions.of(f) {
			if !slices.Contains(versionsIn(table.cells[name]...), v) {
				t.Errorf("docs/reference/formats.md lacks version %s of %q: add it to the last column", v, name)
			}
		}
		for probe := range strings.FieldsSeq(f.probes) {
			delete(unlisted, probe)
		}
		pattern := path.Dir(f.golden) + goldenDir + "*/" + path.Base(f.golden)
		if found, _ := fs.Glob(os.DirFS(root), pattern); len(found) == 0 {
			t.Errorf("the format %q has no golden file %s", name, pattern)
		}
	}

	// Any version that is left belongs to a format which the test does not know.
	for probe := range unlisted {
		if !slices.Contains(unstoredVersions, probe) {
			t.Errorf("%s is the version of a format that docs/reference/formats.md and storedFormats do not have",
				probe)
		}
	}
	for _, page := range source.pages {
		if !strings.Contains(table.page, "](../../"+page) {
			t.Errorf("docs/reference/formats.md has no link to %s", page)
		}
	}
}

// TestFormatTableOfReleases checks each column of docs/reference/formats.md against the record of
// its release. The column after the last release describes today's source.
func TestFormatTableOfReleases(t *testing.T) {
	t.Parallel()
	table := readFormatTable(t)
	// written has, for each format, the versions of the releases that were checked so far.
	written := map[string][]string{}

	// check compares the column of a release with the versions that are new in that release.
	check := func(release string, versions formatVersions) {
		column := slices.Index(table.releases, release)
		for name, f := range storedFormats {
			// The variable "first" keeps the versions that no earlier release has written.
			first := slices.DeleteFunc(versions.of(f), func(v string) bool { return slices.Contains(written[name], v) })
			written[name] = append(written[name], first...)
			var listed []string
			if column >= 0 {
				listed = versionsIn(table.cells[name][column])
			}
			if !slices.Equal(listed, first) {
				t.Errorf("docs/reference/formats.md says that %s first wrote the versions %v of %q, "+
					"and its source says %v", release, listed, name, first)
			}
		}
	}

	// The last column is for today's source, unless it belongs to a release.
	coming := table.releases[len(table.releases)-1]
	for release, versions := range formatsTopic.records(t) {
		check(release, versions)
		if release == coming {
			coming = "the coming release" // the table has no column for today's source yet
		}
	}
	check(coming, formatsTopic.observe(t, today(t)))
}
