package cluster

import "time"

// RateClaim asks for a share of a rate limit that all gateways have in common, for example of the
// requests that a user may send in a second. The name server keeps a token bucket for each limit.
type RateClaim struct {
	Of   string  // the name of the rate limit; at most MaxKeyBytes
	Rate float64 // how many tokens are added each second; at most one second's worth is saved up
	Want float64
	// Least is the smallest useful grant. If fewer tokens are available, none are taken.
	Least float64
}

// RateGrant is the answer to a RateClaim.
type RateGrant struct {
	Got  float64       // the tokens granted: 0, or between the claim's Least and Want
	Wait time.Duration // how long to wait before asking again, if Got is less than Want
}

// MaxRateClaims is the largest number of RateClaims in one call of TakeRates.
const MaxRateClaims = 16
