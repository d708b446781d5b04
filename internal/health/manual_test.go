package health

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/internal/testkit/manualtest"
)

// TestManualChecks checks that the table of checks in docs/reference/status.md is up to date.
func TestManualChecks(t *testing.T) {
	t.Parallel()
	rows := [][]string{{"id", "status", "meaning"}}
	for _, check := range Checks {
		info := check.About()
		state := strings.ToUpper(strings.Join(info.States(), ", "))
		if info.State == Noted {
			state = "a note"
		}
		rows = append(rows, []string{"`" + string(info.ID) + "`", state, info.Meaning})
	}
	manualtest.Table(t, "../../docs/reference/status.md", "checks", rows)
}

// TestRows checks that each check has a unique and well-formed id, a valid state and a meaning.
func TestRows(t *testing.T) {
	t.Parallel()
	wellFormed := regexp.MustCompile(`^[a-z]+(-[a-z]+)+$`)
	seen := map[ID]bool{}
	for _, check := range Checks {
		info := check.About()
		if seen[info.ID] || !wellFormed.MatchString(string(info.ID)) {
			t.Errorf("the id %q is used twice, or is not some words with hyphens", info.ID)
		}
		seen[info.ID] = true
		if !slices.Contains([]string{Degraded, Down, Unknown, Noted}, info.State) || info.Meaning == "" {
			t.Errorf("%s lacks its state or its meaning", info.ID)
		}
	}
}

// TestIDsStay checks that no released id of a check disappears, because scripts and alerts select
// by these ids.
func TestIDsStay(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("testdata/ids")
	if err != nil {
		t.Fatal(err)
	}
	for _, id := range strings.Fields(string(text)) {
		if !isID(id) {
			t.Errorf("the id %s is gone", id)
		}
	}
}

// isID reports whether a check in the table Checks has this id.
func isID(id string) bool {
	return slices.ContainsFunc(Checks, func(c Check) bool { return c.About().ID == ID(id) })
}

// TestAlertsHaveIDs checks that each id in the selectors and labels of the Prometheus alerts
// belongs to a check.
func TestAlertsHaveIDs(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../../contrib/monitoring/ostor.alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	used := regexp.MustCompile(`(?:, check: |check=")([\w-]+)`).FindAllStringSubmatch(string(text), -1)
	if len(used) == 0 {
		t.Error("no alert has an id")
	}
	for _, m := range used {
		if !isID(m[1]) {
			t.Errorf("an alert has the id %s, which no check has", m[1])
		}
	}
}
