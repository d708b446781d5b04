// Package crash tests a whole cluster with power cuts, pauses and I/O errors. Object servers, name
// servers and a gateway run in one process on files in memory, and get signed S3 requests.
//
// A history records the replies of the clients. After each crash the cluster recovers. Through a
// new gateway it must show everything that was acknowledged. An unanswered request may have
// happened or not. All checks must pass, garbage collection must leave nothing behind, and the
// cluster must go on working.
//
// By default the seed chooses a sample of crashes. A failure prints it, and SEED=n repeats the run.
// OSTOR_CRASH=long tries all crashes.
package crash
