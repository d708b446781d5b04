//go:build !linux

package compat

func cliCluster(s *cliSession) { s.t.Skip("needs the namespaces of Linux") }

// cliHosts skips the test, because the script needs the namespaces of Linux.
func cliHosts(s *cliSession) { cliCluster(s) }

// cliOperations skips the test, because the script needs the namespaces of Linux.
func cliOperations(s *cliSession) { cliCluster(s) }
