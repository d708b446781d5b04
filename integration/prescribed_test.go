package integration

import (
	"go/parser"
	"go/token"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"ostor/internal/testkit/must"
)

const viperModule = "github.com/spf13/viper"

// TestPrescribedModules checks that ostor uses the libraries that it is required to use. go.mod
// must require each of them directly, and our code in the program ostor or in the simulator
// ostor-fuse must import it. A blank import does not count. Only one file may import viper.
func TestPrescribedModules(t *testing.T) {
	t.Parallel()

	// List the source files of this module that are compiled into the two programs.
	list := exec.Command("go", "list", "-deps", "-f",
		`{{if and .Module .Module.Main}}{{range .GoFiles}}{{$.Dir}}/{{.}}{{"\n"}}{{end}}{{end}}`,
		"./cmd/ostor", "./integration/ostor-fuse")
	list.Dir = ".."
	list.Stderr = t.Output()
	files, err := list.Output()
	must.Succeed(t, err)

	// For each of the libraries, collect the files that import it.
	users := map[string][]string{"github.com/hanwen/go-fuse/v2": nil, "github.com/dgraph-io/badger/v4": nil,
		"github.com/gorilla/mux": nil, "github.com/prometheus/client_golang": nil, viperModule: nil}
	for line := range strings.Lines(string(files)) {
		name := strings.TrimSuffix(line, "\n")
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ImportsOnly)
		must.Succeed(t, err)
		for _, imp := range file.Imports {
			for module := range users {
				// The added slashes let the module itself and its packages match, but no module
				// with a longer name.
				if strings.HasPrefix(strings.Trim(imp.Path.Value, `"`)+"/", module+"/") && imp.Name.String() != "_" {
					users[module] = append(users[module], name)
				}
			}
		}
	}
	goMod := readDocument(t, "go.mod")
	for module, files := range users {
		if len(files) == 0 {
			t.Errorf("neither the program nor the simulator uses %s", module)
		}
		// The pattern excludes a line that ends with "// indirect".
		if !regexp.MustCompile(`(?m)^\t` + regexp.QuoteMeta(module) + ` v\S+$`).MatchString(goMod) {
			t.Errorf("go.mod does not require %s directly", module)
		}
	}
	if files := users[viperModule]; len(files) > 1 {
		t.Errorf("only one file may know viper, but these do: %q", files)
	}
}
