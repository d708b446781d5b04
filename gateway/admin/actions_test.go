package admin

import (
	"maps"
	"net/http"
	"slices"
	"testing"

	"github.com/danielgtaylor/huma/v2"

	"ostor/internal/iam/adminpolicy"
)

// TestEachOperationHasActions checks that actionsOf and legacyCalls give each operation its
// actions. It also checks that admin:Get* and admin:List* allow exactly the operations that change
// nothing.
func TestEachOperationHasActions(t *testing.T) {
	t.Parallel()
	unused := maps.Clone(actionsOf)
	for _, item := range (&Manager{}).register(http.NewServeMux()).OpenAPI().Paths {
		for _, o := range []*huma.Operation{item.Get, item.Head, item.Post, item.Put, item.Patch, item.Delete} {
			if o == nil {
				continue
			}
			delete(unused, o.OperationID)
			actions := actionsOf[o.OperationID]
			// Skip the operations that every administrator may use. actionsOf lists all actions for
			// them.
			if slices.Equal(actions, adminpolicy.Actions()) && o.Method == http.MethodGet {
				continue
			}
			// A POST to RequestsPath only reads.
			changes := o.Method != http.MethodGet && o.Path != RequestsPath
			checkActions(t, o.OperationID, actions, changes)
		}
	}
	for id := range unused {
		t.Errorf("actionsOf has a row for %s, which is no operation", id)
	}
	for resource, calls := range legacyCalls {
		for method, call := range calls {
			checkActions(t, method+" ?"+resource, call.actions, method != http.MethodGet)
		}
	}
}

// checkActions checks that an operation has actions, and that all of them are known. They must be
// actions that change something if changes is set, and actions that only read otherwise.
func checkActions(t *testing.T, operation string, actions []adminpolicy.Action, changes bool) {
	t.Helper()
	if len(actions) == 0 {
		t.Errorf("%s has no action: add a row to actionsOf in actions.go", operation)
	}
	for _, a := range actions {
		if !slices.Contains(adminpolicy.Actions(), a) {
			t.Errorf("%s has the action %s, which adminpolicy.Actions lacks", operation, a)
		}
		if a.Changes() != changes {
			t.Errorf("%s: the operation changes something: %v, but its action %s: %v", operation, changes, a,
				a.Changes())
		}
	}
}
