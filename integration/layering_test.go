package integration

import (
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"testing"
)

// arrows maps each package of this module to the packages that it may import. A name that ends in
// /... stands for a folder and all packages below it. "base" stands for the packages of the lowest
// layer, and "all" for any package. If several rows cover a package, the row with the longest name
// counts. So a new package in a folder with a /... row needs its own row only if it must have other
// imports than its neighbours.
var arrows = map[string]string{
	// These packages are the lowest layer. None of them knows S3, a server or a store.
	"internal/fault":           "",
	"internal/version":         "",
	"internal/text/...":        "internal/text/parse internal/fault",
	"internal/observe/...":     "internal/observe/... internal/text/... internal/fault",
	"internal/base/...":        "base",
	"internal/base/atomicfile": "fsbackend", // This package sets the owners of files, and syncs directories.
	"internal/cli/...":         "base",
	"internal/mounts":          "base",
	"internal/settings":        "base",

	// These two packages need more than the row for internal/observe/... allows.
	"internal/observe/accesslog": "base",
	"internal/observe/metrics":   "internal/cluster base",

	// These packages define the shared types, the formats and the remote calls.
	"internal/cluster/...": "internal/cluster internal/cluster/overflow internal/testkit/longtest base",
	"internal/control/...": "internal/control base",
	"internal/rpc/...":     "internal/rpc/role internal/rpc/unauthenticated base", // Package rpc only carries bytes.
	// Package wire encodes the messages.
	"internal/rpc/wire":     "internal/cluster internal/cluster/overflow base",
	"internal/s3client/...": "internal/s3client gateway/s3 gateway/sigv4 base",
	"internal/s3client/s3api": "internal/s3client gateway/s3 gateway/sigv4 gateway/replication " +
		"internal/cluster/lifecycle base",

	// Package health has only pure functions and does not import discovery. So discovery can import
	// health, and define its own released names in terms of those in health.
	"internal/health":             "internal/cluster internal/mounts internal/settings base",
	"internal/health/maintenance": "fsbackend internal/cluster base",
	"internal/health/survey": "internal/ops/move " +
		"internal/health internal/health/maintenance discovery discovery/configuration " +
		"fsbackend fsbackend/lease internal/ops/loss internal/settings/stored internal/cluster base",
	"internal/health/report": "internal/health/... discovery/... fsbackend internal/observe/... internal/cluster base",

	// These packages are the storage engine.
	"fsbackend":            "base",
	"fsbackend/...":        "fsbackend base",
	"fsbackend/attributes": "internal/mounts base",
	"fsbackend/store":      "fsbackend fsbackend/redolog fsbackend/btree fsbackend/lease base",
	"fsbackend/fstest/...": "fsbackend fsbackend/fstest/faultfs internal/testkit/testseed base",
	"internal/space/...":   "fsbackend fsbackend/store internal/cluster base",

	// The servers know each other only through the contracts in internal/cluster.
	"pools":            "fsbackend internal/cluster base",
	"objserver":        "pools fsbackend fsbackend/store discovery internal/space/... internal/cluster base",
	"objserver/objrpc": "internal/cluster internal/rpc internal/rpc/wire base",
	"nameserver": "nameserver/internal/... nameserver/replica fsbackend fsbackend/store discovery " +
		"internal/ops/relocate internal/space/... internal/cluster/... base",
	"nameserver/internal/...": "internal/cluster base", // These packages define formats, and read no store.
	"nameserver/replica":      "fsbackend fsbackend/store internal/cluster base",
	"nameserver/namerpc":      "internal/cluster internal/rpc internal/rpc/wire base",

	"discovery": "discovery/configuration fsbackend fsbackend/lease internal/control/... internal/cluster " +
		"internal/rpc/wire internal/ops/loss internal/settings internal/health base",
	"discovery/...": "discovery discovery/configuration fsbackend fsbackend/lease internal/ops/loss " +
		"internal/ops/relocate internal/ops/contact internal/ops/fence internal/health internal/health/survey " +
		"internal/ops/trade internal/cluster base",
	"discovery/configuration":  "internal/control internal/cluster base",
	"discovery/authority":      "discovery/configuration internal/rpc/role base",
	"internal/settings/stored": "internal/settings discovery fsbackend internal/control internal/cluster base",
	// cfgd keeps the configuration on the local disks of some hosts, and does not use the mount.
	"discovery/cfgd/...": "discovery/cfgd/raftlog discovery/authority discovery/configuration internal/control " +
		"internal/rpc/role internal/rpc/unauthenticated internal/cluster base",

	// The gateway knows the servers only through the contracts in internal/cluster. The packages
	// below gateway/ do not import package gateway itself.
	"gateway":     "gateway/... discovery internal/iam/... internal/cluster/... base",
	"gateway/...": "gateway/*/... fsbackend internal/control/... internal/s3client internal/cluster/... base",
	// The packages that parse the protocol and decide on access have only pure functions.
	"gateway/s3":     "gateway/policy base",
	"gateway/sigv2":  "gateway/s3",
	"gateway/sigv4":  "gateway/s3",
	"gateway/policy": "internal/text/parse",
	"gateway/acl":    "base",
	"gateway/limits": "base",
	"gateway/sse":    "internal/cluster base",
	"gateway/access": "gateway/acl gateway/limits gateway/policy internal/cluster base",
	"gateway/account": "gateway/s3 gateway/limits gateway/policy gateway/internal/footprint fsbackend " +
		"internal/control/... internal/iam/adminpolicy internal/iam/entity internal/iam/miniopolicy " +
		"internal/cluster base",
	"gateway/admin": "gateway/*/... discovery fsbackend internal/iam/... internal/settings/... " +
		"internal/health internal/health/maintenance internal/cluster/... base",
	"gateway/internal/controlplane": "gateway/*/... internal/iam/... internal/cluster base",

	// The remaining packages implement features. The packages for IAM's protocols only translate
	// requests, and package iam makes the decisions.
	"internal/iam/...": "internal/iam/... gateway/*/... internal/control/... internal/cluster base",
	"internal/iam": "internal/iam/entity internal/iam/miniopolicy gateway/access gateway/account gateway/audit " +
		"internal/iam/adminpolicy gateway/policy gateway/s3 discovery internal/cluster base",
	"internal/iam/entity":      "internal/cluster",
	"internal/iam/miniopolicy": "gateway/policy base",
	"internal/iam/adminpolicy": "gateway/policy gateway/s3 internal/iam/entity internal/iam/miniopolicy base",
	"internal/backup/...": "internal/backup/... internal/ops/... daemon backups discovery nameserver/... " +
		"fsbackend/... gateway/*/... internal/settings/... internal/cli/... internal/cluster/... base",
	// A repository does not know what it stores, and a backend does not know what its files mean.
	"internal/backup/repository": "internal/backup/backend internal/backup/spill fsbackend internal/cluster base",
	"internal/backup/spill":      "fsbackend base",
	"internal/backup/backend":    "fsbackend gateway/s3 internal/s3client/... base",
	"internal/ops/...": "internal/ops/... discovery/... fsbackend/... nameserver/namerpc objserver/objrpc " +
		"gateway/account gateway/audit internal/cluster base",
	"internal/ops/contact": "internal/cluster base",
	"internal/ops/trade":   "internal/cluster",
	"internal/ops/fence":   "internal/ops/contact internal/cluster base",
	"internal/ops/move":    "discovery fsbackend/... internal/control internal/cluster base",
	// Of the packages in internal/ops, only repair opens servers.
	"internal/ops/repair": "daemon fsck discovery fsbackend nameserver objserver internal/cli/progress internal/rpc " +
		"internal/rpc/wire internal/cluster base",
	"backups": "nameserver discovery fsbackend internal/cluster base",
	// fsck verifies S3 checksums and decrypts objects, to identify objects that have moved.
	"fsck": "nameserver objserver discovery fsbackend fsbackend/store internal/ops/loss internal/ops/relocate " +
		"gateway/s3 gateway/sse internal/cluster base",
	// The following packages report the state of running servers, so they may import the servers.
	"internal/observe/exporter": "nameserver objserver pools discovery discovery/agent fsbackend/... " +
		"internal/observe/metrics internal/ops/loss internal/cluster base",
	"internal/observe/live": "discovery discovery/agent fsbackend internal/observe/metrics internal/rpc " +
		"internal/rpc/wire internal/cluster base",
	"internal/observe/rates": "internal/observe/live internal/cluster base",
	"internal/observe/jobs":  "internal/observe/live internal/observe/metrics internal/cluster base",
	"internal/observe/fanout": "discovery discovery/agent fsbackend internal/observe/live internal/rpc " +
		"internal/rpc/wire internal/cluster base",
	"internal/observe/overview": "internal/observe/... discovery discovery/agent fsbackend gateway/admin " +
		"objserver/objrpc internal/ops/loss internal/space/freespace internal/cli internal/cluster base",
	"internal/space/freespace": "internal/mounts base",
	"internal/space/usedspace": "discovery fsbackend gateway/admin nameserver/namerpc objserver/objrpc internal/cli " +
		"internal/cluster base",
	"internal/ops/damage":     "objserver discovery fsbackend gateway/audit internal/ops/loss internal/cluster base",
	"internal/ops/keyservice": "discovery gateway/kms gateway/sse internal/observe/metrics base",
	"internal/miniodrive/...": "internal/miniodrive/... discovery fsbackend gateway/audit gateway/s3 gateway/traffic " +
		"internal/cli base",
	// The console and migrate are clients of the gateway.
	"console": "gateway/*/... internal/iam/... internal/s3client internal/s3client/s3api " +
		"internal/cluster/lifecycle base",
	"console/internal/pagetest": "", // This package has only tests.
	"migrate/...": "gateway/*/... internal/iam/miniopolicy internal/s3client internal/cli/progress " +
		"internal/miniodrive internal/cluster internal/cluster/lifecycle base",
	"internal/miniodrive": "gateway/s3 fsbackend internal/iam/miniopolicy internal/iam/minioapi/envelope base",

	// The empty name is the root package of the module.
	"": "daemon discovery fsbackend gateway/account internal/backup/... " +
		"internal/cluster base",
	"daemon":                     "all", // This package starts the servers of one process.
	"cmd/...":                    "all",
	"integration/...":            "all",
	"internal/testkit/...":       "",
	"internal/testkit/cowfs":     "fsbackend internal/fault",
	"internal/testkit/cephlike":  "fsbackend",
	"internal/testkit/hidingfs":  "fsbackend",
	"internal/testkit/longtest":  "internal/testkit/testseed",
	"internal/testkit/fake":      "internal/fault",
	"internal/testkit/storetest": "daemon internal/cluster internal/base/passwordcost internal/testkit/shortdir",
	"internal/testkit/shortdir":  "internal/testkit/must",
	"internal/testkit/latetest":  "fsbackend fsbackend/fstest/faultfs internal/testkit/...",
	// testcluster may not import the gateway, so that tests which need no gateway do not link one.
	"internal/testkit/testcluster": "nameserver objserver discovery fsbackend/... internal/cluster " +
		"internal/testkit/cleanup internal/testkit/fake internal/testkit/must",
	"internal/testkit/testgateway": "gateway gateway/account internal/cluster internal/testkit/...",
}

// base names the packages of the lowest layer, which nearly every package may import.
const base = "internal/fault internal/version internal/text/... internal/base/... internal/observe/accesslog " +
	"internal/observe/logkey internal/observe/loglevel internal/observe/redact internal/observe/requests " +
	"internal/observe/trace/..."

// TestArrows checks that each package imports only what its row in the table arrows allows.
func TestArrows(t *testing.T) {
	t.Parallel()
	for from, imports := range packages(t) {
		allowed, listed := rule(from)
		if !listed {
			t.Errorf("package %s fits no row in the table of arrows", from)
			continue
		}
		for _, to := range imports {
			importsCommand := strings.HasPrefix(to, "cmd/") && !strings.HasPrefix(from, "cmd/")
			importsTests := strings.HasPrefix(to, "integration") && !strings.HasPrefix(from, "integration")
			switch {
			case importsCommand || importsTests:
				t.Errorf("%s imports %s: nothing imports a command or the integration tests", from, to)
			case !permits(allowed, to):
				t.Errorf("%s imports %s: the arrows allow %q", from, to, allowed)
			}
		}
	}
}

// packages returns the packages of this module, and the imports of each within the module. The root
// package has an empty name.
func packages(t *testing.T) map[string][]string {
	t.Helper()
	cmd := exec.Command("go", "list", "-json=ImportPath,Imports", "./...")
	cmd.Dir = ".."
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	all := map[string][]string{}
	for dec := json.NewDecoder(bytes.NewReader(out)); dec.More(); {
		var p struct {
			ImportPath string
			Imports    []string
		}
		if err := dec.Decode(&p); err != nil {
			t.Fatal(err)
		}
		name := strings.TrimPrefix(strings.TrimPrefix(p.ImportPath, "ostor"), "/")
		all[name] = nil
		for _, imp := range p.Imports {
			if to, ours := strings.CutPrefix(imp, "ostor/"); ours {
				all[name] = append(all[name], to)
			}
		}
	}
	if len(all) < 10 {
		t.Fatalf("go list shows only %d packages", len(all))
	}
	return all
}

// rule returns the imports that the table arrows allows a package, and whether the table has a row
// for it.
func rule(from string) (allowed string, listed bool) {
	allowed, listed = arrows[from]
	if listed {
		return allowed, true
	}

	// Take the /... row of the nearest folder, starting with the package's own.
	for dir := from; dir != "." && !listed; dir = path.Dir(dir) {
		allowed, listed = arrows[dir+"/..."]
	}
	return allowed, listed
}

// covers reports whether a name from the table arrows includes pkg. "a/..." is the package a and
// all below it, and "a/*/..." is only the packages below a.
func covers(name, pkg string) bool {
	if dir, ok := strings.CutSuffix(name, "/*/..."); ok {
		return strings.HasPrefix(pkg, dir+"/")
	}
	dir, recursive := strings.CutSuffix(name, "/...")
	return pkg == dir || (recursive && strings.HasPrefix(pkg, dir+"/"))
}

// permits reports whether a row of the table arrows allows an import. The argument "allowed" is the
// row, and "to" is the imported package.
func permits(allowed, to string) bool {
	return slices.ContainsFunc(strings.Fields(allowed), func(name string) bool {
		switch name {
		case "all":
			return true
		case "base":
			return permits(base, to)
		default:
			return covers(name, to)
		}
	})
}

// TestGroups checks that internal/ stays a short list, and that each folder says what belongs in
// it.
func TestGroups(t *testing.T) {
	t.Parallel()
	groups, err := os.ReadDir("../internal")
	if err != nil || len(groups) > 20 {
		t.Fatalf("internal/ has %d folders, want at most 20: put a new package into a group (%v)", len(groups), err)
	}
	for _, g := range groups {
		if text := readDocument(t, "internal/"+g.Name()+"/doc.go"); !strings.Contains(text, "// Package "+g.Name()) {
			t.Errorf("internal/%s/doc.go does not describe the folder", g.Name())
		}
	}
}
