// Package passwordcost says how much work it takes to make a key from a password.
package passwordcost

// DefaultLeast is the value of [Least] outside of tests.
const DefaultLeast = 100_000

// Only tests that make many clusters change these numbers of PBKDF2, before they begin.
var (
	// Iterations make each guess of a password cost about 0.2 s. The number is a part of the format
	// of sealed keys.
	Iterations = 600_000
	// Least is the lowest number that a client accepts from the configuration service.
	Least = DefaultLeast
)

// ScryptWorkFactor is the cost of the passphrase of a new backup repository. It gives scrypt
// 128 MiB. The default of age would take half of a backup's memory. Only tests that make many
// repositories change it, before they begin.
var ScryptWorkFactor = 17
