//go:build linux

package upgrade

import (
	"log/slog"
	"regexp"
	"strconv"

	"ostor/daemon"
	core "ostor/internal/cluster"
	"ostor/internal/testkit/must"
	"ostor/nameserver"
)

// printedReceipt matches the receipt of an executed change in the output of inspect dump.
var printedReceipt = regexp.MustCompile(`receipt for ticket (\d+) of book ([0-9a-f]{16}): executed true`)

// settleTickets checks that today's name servers honour the receipts that the release has stored.
// It asks whether changes with a receipt were executed, as a gateway does after a lost reply. A
// wrong "not executed" would make the gateway repeat the change.
func (s *store) settleTickets() {
	// Use the release's program to dump the receipts, and run today's name server inside this
	// process.
	s.useRelease()
	defer s.useToday()
	config := daemon.Defaults()
	config.Local = s.rig.LocalDir
	config.Run = s.rig.RunDir
	env, err := daemon.OpenEnv(config, s.mount(), slog.New(slog.DiscardHandler))
	must.Succeed(s.T, err)
	settled := 0
	for i := range nameServers {
		dump, err := s.dump(nameServer(i))
		must.Succeed(s.T, err)

		// Tickets are numbered within a book, which has a random id. Find the highest number with a
		// receipt in each book.
		last := map[uint64]uint64{}
		for _, m := range printedReceipt.FindAllStringSubmatch(dump, -1) {
			number, err := strconv.ParseUint(m[1], 10, 64)
			must.Succeed(s.T, err)
			book, err := strconv.ParseUint(m[2], 16, 64)
			must.Succeed(s.T, err)
			last[book] = max(last[book], number)
		}
		id, err := core.ParseID(nameServer(i))
		must.Succeed(s.T, err)
		must.Succeed(s.T, env.WithName(s.Context(), core.ServiceID(id), func(server *nameserver.Server) error {
			for book, number := range last {
				receipt, err := server.Settle(s.Context(), core.Ticket{Book: book, Number: number})
				if err != nil {
					return err
				}
				if !receipt.Executed {
					s.Errorf("%s has forgotten ticket %d of book %x", nameServer(i), number, book)
				}
				settled++
			}
			return nil
		}))
	}
	if settled == 0 {
		s.Errorf("%s has stored no receipts", s.release.Version)
	}
}
