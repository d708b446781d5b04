package watch

import (
	"testing"

	"ostor/internal/cluster"
)

// TestCustomersLeaveSeatsForOthers checks that accounts with many watchers do not lock out other
// accounts, and that no number of customers locks out the operator.
func TestCustomersLeaveSeatsForOthers(t *testing.T) {
	t.Parallel()
	var seats Seats
	var leaveLast func()
	// takeAll adds watchers of an account until one is refused, and returns how many were admitted.
	takeAll := func(who cluster.UserID, operator bool) (n int) {
		for {
			_, leave, err := seats.Take(t.Context(), who, operator)
			if err != nil {
				return n
			}
			leaveLast = leave
			n++
		}
	}
	const asCustomer, asOperator = false, true

	// Each of the first 100 accounts gets at least a few watchers.
	for who := range cluster.UserID(100) {
		if n := takeAll(who, asCustomer); n < keptForAccount || n > maxOfCustomer {
			t.Fatalf("account %d gets %d seats", who, n)
		}
	}

	// A thousand more accounts reach the limit for all customers together.
	for who := range cluster.UserID(1000) {
		takeAll(100+who, asCustomer)
	}
	if len(seats.taken) != maxOfCustomers {
		t.Errorf("customers have %d seats", len(seats.taken))
	}

	// A watcher that leaves makes room for one other. The operator has room in any case.
	leaveLast()
	if n := takeAll(2000, asCustomer); n != 1 {
		t.Errorf("a watcher has left, and the next account gets %d seats", n)
	}
	if n := takeAll(2001, asOperator); n != maxOfCustomer {
		t.Errorf("the operator gets %d seats", n)
	}
}
