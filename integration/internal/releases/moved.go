package releases

import (
	"path"
	"strings"
)

// moved maps the path of a package in a release to its path today. It has only the packages that
// tests compare with releases: those with flags, JSON fields, formats or golden files. After adding
// an entry, run `make record RELEASE=all`, because the recorded interfaces in integration/compat
// use today's paths.
var moved = map[string]string{
	"fsbackend/fusesim":    "fsbackend/fstest/fusesim",
	"internal/apply":       "cmd/internal/apply",
	"internal/archive":     "internal/backup/repository",
	"internal/command":     "internal/cli",
	"internal/declared":    "internal/iam/declared",
	"internal/entity":      "internal/iam/entity",
	"internal/format1":     "internal/control/format1",
	"internal/fullbackup":  "internal/backup",
	"internal/inspect":     "cmd/internal/inspect",
	"internal/lifecycle":   "internal/cluster/lifecycle",
	"internal/loss":        "internal/ops/loss",
	"internal/maintain":    "internal/ops/maintain",
	"internal/minioadmin":  "internal/iam/minioapi",
	"internal/miniopolicy": "internal/iam/miniopolicy",
	"internal/nginxconf":   "cmd/internal/nginxconf",
	"internal/restore":     "internal/backup/names",
	"internal/signon":      "internal/iam/sso",
	"internal/status":      "cmd/internal/status",
	"internal/tenant":      "internal/iam",
	"internal/top":         "cmd/internal/top",
	"internal/wire":        "internal/rpc/wire",
	"internal/worker":      "internal/base/worker",
}

// Today returns the path that a file or folder of a release has in today's source.
func Today(name string) string {
	// Look the path up, and then each of its parents, so that the longest match wins.
	for dir := name; dir != "." && dir != "/"; dir = path.Dir(dir) {
		if to, ok := moved[dir]; ok {
			return to + strings.TrimPrefix(name, dir)
		}
	}
	return name
}
