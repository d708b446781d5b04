package main

const exceptionsFile = "internal/tools/apicheck/exceptions.go"

// exceptions are differences from the releases, each with its reason.
type exceptions struct {
	packages map[string]string // new packages that are meant for other people, by their paths
	changes  map[string]string // reports of apidiff that break no program, as "PACKAGE: MESSAGE"
}

var meant = exceptions{
	packages: map[string]string{},
	changes: map[string]string{
		"ostor/internal/cluster: NameServer.HoldBucket: added": "Other modules cannot name the types of its " +
			"parameters. They implement NameServer only by embedding our server or client, which have the method.",
	},
}
