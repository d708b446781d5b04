package admin

import (
	"encoding/json"
	"errors"
	"net/http"
	"testing"

	"ostor/internal/fault"
	"ostor/internal/testkit/must"
)

// TestCausesOfProblems encodes errors as replies and decodes them again. The client must recognize
// an error's cause by the reply's type, not by its text.
func TestCausesOfProblems(t *testing.T) {
	t.Parallel()
	// through returns an error as a client gets it, after it has passed through a reply.
	through := func(err error) error {
		reply, failure := json.Marshal(problemFor(err))
		must.Succeed(t, failure)
		return problem(StatusOf(err), reply)
	}
	got := through(fault.Tag(fault.New(fault.NotFound, "other words"), ErrOnlyAsName))
	if !errors.Is(got, ErrOnlyAsName) || !errors.Is(got, fault.NotFound) || got.Error() != "other words (status 404)" {
		t.Errorf("a tagged error arrives as %v", got)
	}

	// A text that merely resembles those of known errors must decide nothing.
	misleading := errNoRoute.Error() + ` "x (status 1)" query.deleted`
	got = through(fault.New(fault.NotFound, "%s", misleading))
	if LacksRoute(got) || refusesAt(got, "query.deleted") || Detail(got) != misleading {
		t.Errorf("the words of %q decide", got)
	}

	// Decode replies from another server, from the validator, and from release 0.5.0.
	if !LacksRoute(problem(http.StatusNotFound, []byte("404 page not found"))) {
		t.Error("a reply of another server counts as one of the API")
	}
	unknown := `{"detail":"validation failed","errors":[{"message":"unknown","location":"query.deleted"}]}`
	if !refusesAt(problem(http.StatusUnprocessableEntity, []byte(unknown)), "query.deleted") {
		t.Error("the location of a mistake is lost")
	}
	old := `{"detail":"no account has the address \"a@b\"; for the user with that name or key, write \"c/a@b\""}`
	if !errors.Is(problem(http.StatusNotFound, []byte(old)), ErrOnlyAsName) {
		t.Error("the reply of 0.5.0 is not understood")
	}
}
