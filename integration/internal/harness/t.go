package harness

import "context"

// T is the part of testing.TB that the helpers need. A program that is no test gets one from
// rig.Run.
type T interface {
	Helper()
	Cleanup(func())
	Context() context.Context
	TempDir() string
	Log(args ...any)
	Logf(format string, args ...any)
	Error(args ...any)
	Errorf(format string, args ...any)
	Fatal(args ...any)
	Fatalf(format string, args ...any)
	Skipf(format string, args ...any)
	Failed() bool
}
