// Package crash tests a whole cluster with power cuts, pauses and I/O errors. Object servers, name
// servers and a gateway run in one process on files in memory, and get signed S3 requests.
//
// A history records the replies that the clients get. After each crash the cluster recovers, and
// must show through a new gateway everything that was acknowledged. An unanswered request may have
// taken effect or not. The servers' own checks must pass, garbage collection must leave nothing
// behind, and the cluster must go on working.
//
// By default the seed chooses a sample of crashes. A failed test prints its seed, and SEED=n
// repeats the run. OSTOR_CRASH=long tries all crashes.
package crash
