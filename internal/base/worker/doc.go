// Package worker runs the background jobs of a process, and keeps what ostor jobs, the console
// and the metrics show of them: state, progress and last error.
//
// A [Job] is a function that does one round of work and says when it wants the next one. Whoever
// owns the work has a [Group], starts its jobs there, and stops the group before it closes:
//
//	s.jobs.Start(ctx, worker.Job{Name: "inventory", First: time.Minute,
//		Run: worker.Every(time.Minute, s.pass),
//		Log: log, Warning: "cannot make inventories, will retry"})
//	defer s.jobs.Stop()
//
// There is no global registry. Each server hands out [Group.Status], and package daemon publishes
// it (package jobs). [Backoff] spaces the attempts of jobs, and of all other retries in ostor.
//
// # Guarantees
//
//   - The rounds of a job never overlap, so state that only its Run touches needs no lock.
//   - No round begins after the context has ended. Stop returns when the last round has returned.
//   - An error that a stop has caused is neither logged nor counted.
//   - A job that waits costs one parked goroutine and at most one timer. Status is computed on
//     request.
//
// # What is not a job
//
// Some loops keep their own goroutines, because requests wait for them or safety depends on their
// timing: group commit, checkpoints, lease renewal, Raft, RPC connections, and the heartbeats,
// probes and view of the topology that decide where a service runs. Work that a command does in the
// foreground is no job either, such as a migration or the removal of a server.
//
// # Goroutines and locks
//
// Each job has one goroutine. Group.mu and the mutex of each job guard short changes in memory.
// They never nest, and no function of a job is called under them.
package worker
