// Package harness has what the tests and tools below integration need to drive real programs.
//
//	process.go   start a server, wait for its "ready", stop it, and show its log after a failure
//	signals.go   keep nohup away from the programs under test
//	run.go       run a command to its end
//	t.go         what the helpers need of a test
//	files.go     read and write files, and decode JSON
//	wait.go      wait for a condition
//	network.go   free ports, unix sockets and certificates
//	ostor.go     read what `ostor serve`, `ostor init` and create-user print
//	s3.go        clients of Amazon's SDK, and single signed requests
//	listing.go   list a whole bucket, and count it
//	proc.go      the children and the memory of a process
//
// A function that takes a [T] ends the test when it fails, so only the goroutine of the test may
// call it. All other functions return errors, so programs such as integration/bench can use them
// too. Callers choose every time limit. Package rig builds stores and clusters from these parts.
//
// # Goroutines
//
// Each [Process] has one goroutine that waits for its exit, and package os/exec runs one for each
// output that is collected. They end with the process. Each buffer of output has a lock, and no
// other lock is taken while it is held.
package harness
