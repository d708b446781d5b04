// Package passwordcost says how much work it takes to make a key from a password.
package passwordcost

// DefaultLeast is the value of [Least] outside of tests.
const DefaultLeast = 100_000

// These are iteration counts of PBKDF2. They are variables only so that tests that make many
// clusters can lower them, before they begin.
var (
	// Iterations makes each guess of a password cost about 0.2 s. The number is a part of the
	// format of keys that are encrypted with a password.
	Iterations = 600_000
	// Least is the lowest iteration count that a client accepts from the configuration service.
	Least = DefaultLeast
)

// ScryptWorkFactor is the cost of deriving a key from the passphrase of a new backup repository.
// With this value scrypt needs 128 MiB. With the default of the age library, it would take half of
// a backup's memory. Only tests that make many repositories change it, before they begin.
var ScryptWorkFactor = 17
