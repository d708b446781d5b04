package cluster

import "time"

// RateClaim asks for a part of a budget that all gateways share, for example of the requests that a
// user may send in a second.
type RateClaim struct {
	Of   string  // name of the budget; at most MaxKeyBytes
	Rate float64 // how much the budget gains each second; it saves up at most one second's worth
	Want float64
	// Least is the smallest useful grant. If the budget has less, nothing is taken.
	Least float64
}

// RateGrant is the answer to a RateClaim.
type RateGrant struct {
	Got  float64       // from Least to Want, or 0
	Wait time.Duration // how long to wait before the next claim, if Got is less than Want
}

// MaxRateClaims is the largest number of claims in one call.
const MaxRateClaims = 16
