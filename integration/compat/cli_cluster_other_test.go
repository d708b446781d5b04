//go:build !linux

package compat

func cliCluster(s *cliSession) { s.t.Skip("needs the namespaces of Linux") }

func cliHosts(s *cliSession) { cliCluster(s) }

func cliOperations(s *cliSession) { cliCluster(s) }
