//go:build linux

package main

import (
	"fmt"
	"os/exec"

	"ostor/integration/internal/harness"
	"ostor/integration/internal/rig"
)

// connect lets the services of hosts on different machines call each other. It makes certificates
// with the commands of docs/reference/cluster.md, and gives each host its own certificate.
func connect(t rig.T, cluster *rig.Cluster) {
	dir := t.TempDir() + "/"
	newKey := []string{"req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"}
	openssl := func(args ...string) { harness.Run(t, exec.Command("openssl", append(newKey, args...)...)) }

	// Make the authority, and then a certificate that it signs for each host.
	openssl("-subj", "/CN=ostor", "-keyout", dir+"ca.key", "-out", dir+"ca.pem")
	for n, h := range cluster.Hosts {
		ip := machineIP(n)
		openssl("-CA", dir+"ca.pem", "-CAkey", dir+"ca.key", "-subj", "/CN="+ip,
			"-addext", "subjectAltName=IP:"+ip+",URI:ostor:host", "-addext", "basicConstraints=CA:FALSE",
			"-keyout", dir+"key.pem", "-out", dir+"cert.pem")

		// Copy the authority's certificate, the host's certificate and its key to the host through
		// its shell, and name these files in the host's settings.
		for _, name := range []string{"ca", "cert", "key"} {
			text := harness.ReadFile(t, dir+name+".pem")
			file := h.Plain.LocalDir + "/" + name + ".pem"
			h.Run(fmt.Sprintf("umask 77; echo %s >%s; sync %[2]s", rig.Quote(text), rig.Quote(file)))
			h.Set("tls-"+name, file)
		}
		h.Plain.AgentFlags = []string{"--rpc", ip + ":2530"}
	}
}
