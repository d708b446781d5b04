package main

const exceptionsFile = "internal/tools/apicheck/exceptions.go"

// exceptions are the intended differences from the releases. In the maps "packages" and "changes",
// each value gives the reason for its exception.
type exceptions struct {
	packages map[string]string // new packages that are meant for other people, by their paths
	changes  map[string]string // reports of apidiff that break no program, as "PACKAGE: MESSAGE"
	moved    map[string]string // maps the old path of an internal package with exposed types to today's path
}

// meant has the differences from the releases that are intended.
var meant = exceptions{
	packages: map[string]string{},
	changes: map[string]string{
		"ostor/internal/cluster: NameServer.HoldBucket: added": "Other modules cannot name the types of its " +
			"parameters. They implement NameServer only by embedding our server or client, which have the method.",
		"ostor/internal/cluster: Keys.ReserveVersion: added": "Other modules cannot name the types of its " +
			"parameters. They implement Keys only by embedding our server or client, which have the method.",
	},
	moved: map[string]string{
		"ostor/internal/entity":   "ostor/internal/iam/entity",
		"ostor/internal/progress": "ostor/internal/cli/progress",
		"ostor/internal/relocate": "ostor/internal/ops/relocate",
		"ostor/internal/role":     "ostor/internal/rpc/role",
		"ostor/internal/signon":   "ostor/internal/iam/sso",
		"ostor/internal/tenant":   "ostor/internal/iam",
		"ostor/internal/trace":    "ostor/internal/observe/trace",
		"ostor/internal/wire":     "ostor/internal/rpc/wire",
		"ostor/internal/worker":   "ostor/internal/base/worker",
	},
}
