package health

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"ostor/internal/testkit/manualtest"
)

// TestManualChecks checks the table of checks in the reference.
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

// TestIDsStay fails if a check has lost its id, by which scripts and alerts select.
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

func isID(id string) bool {
	return slices.ContainsFunc(Checks, func(c Check) bool { return c.About().ID == ID(id) })
}

// TestAlertsHaveIDs checks the ids by which the alerts select, and with which they label
// themselves.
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
