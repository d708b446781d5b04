//go:build linux

package main

import (
	"os"
	"time"
)

// connect lets the services of hosts on different machines call each other. It makes certificates
// with the commands of docs/reference/cluster.md, and gives each host its own.
func (c *cluster) connect() error {
	newKey := []string{"req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2"}
	openssl := func(args ...string) error {
		_, err := command(time.Minute, "openssl", append(newKey, args...)...)
		return err
	}
	dir := c.fs.base + "/"
	if err := openssl("-subj", "/CN=ostor", "-keyout", dir+"ca.key", "-out", dir+"ca.pem"); err != nil {
		return err
	}
	for _, h := range c.hosts {
		ip := h.machine.ip()
		if err := openssl("-CA", dir+"ca.pem", "-CAkey", dir+"ca.key", "-subj", "/CN="+ip,
			"-addext", "subjectAltName=IP:"+ip+",URI:ostor:host", "-addext", "basicConstraints=CA:FALSE",
			"-keyout", dir+"key.pem", "-out", dir+"cert.pem"); err != nil {
			return err
		}
		for _, name := range []string{"ca", "cert", "key"} {
			text, err := os.ReadFile(dir + name + ".pem")
			if err != nil {
				return err
			}
			file := h.local + "/" + name + ".pem"
			if _, err := h.machine.run(time.Minute, "sh", "-c", `umask 77 && echo "$1" >"$0" && sync "$0"`, file,
				string(text)); err != nil {
				return err
			}
			h.tls = append(h.tls, "--tls-"+name, file)
		}
	}
	return nil
}
