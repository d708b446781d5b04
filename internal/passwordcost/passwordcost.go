// Package passwordcost says how much work it takes to make a key from a password.
package passwordcost

// Iterations of PBKDF2 make each guess of a password cost about 0.2 s. The number is a part of the
// format of sealed keys. Only tests that make many clusters change it, before they begin.
var Iterations = 600_000
