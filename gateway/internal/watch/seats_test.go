package watch

import (
	"testing"

	"ostor/internal/cluster"
)

func TestCustomersLeaveSeatsForOthers(t *testing.T) {
	t.Parallel()
	var seats Seats
	var leaveLast func()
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
	for who := range cluster.UserID(100) {
		if n := takeAll(who, false); n < keptForAccount || n > maxOfCustomer {
			t.Fatalf("account %d gets %d seats", who, n)
		}
	}
	for who := range cluster.UserID(1000) {
		takeAll(100+who, false)
	}
	if len(seats.taken) != maxOfCustomers {
		t.Errorf("customers have %d seats", len(seats.taken))
	}
	leaveLast()
	if n := takeAll(2000, false); n != 1 {
		t.Errorf("a watcher has left, and the next account gets %d seats", n)
	}
	if n := takeAll(2001, true); n != maxOfCustomer {
		t.Errorf("the operator gets %d seats", n)
	}
}
