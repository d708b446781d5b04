package compat

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"ostor/integration/internal/releases"
	"ostor/internal/testkit/must"
)

// cliSource has the parts of a version's interface that can be read from its source, but not from
// its help.
type cliSource struct {
	Keys      map[string]string // the kind of value, such as "text", of each key in the configuration file
	Variables map[string]bool   // the environment variables that the source reads by a literal name

	// Types has the kinds of the JSON fields of exported types, by "folder.Type" and then by field.
	// The scripts do not see all of these fields, because a program prints some only when they are
	// not empty, or after an error.
	Types    map[string]map[string]string
	Programs map[string]*cliProgramSource // by the name of the program
}

// cliProgramSource has the flags and JSON fields that the source of one program declares.
type cliProgramSource struct {
	// Flags has the kinds of value, such as "text" or "duration", of each flag. A flag can have
	// several kinds, because different commands may use the same name.
	Flags textSets

	// Fields has the kinds of value of the JSON fields that the program's own code declares.
	Fields textSets

	hiddenFlags, hiddenCommands []string
}

// textSets has a sorted set of texts for each name.
type textSets map[string][]string

// add puts text into the set of name. It ignores the name "".
func (s textSets) add(name, text string) {
	if name != "" && !slices.Contains(s[name], text) {
		s[name] = sortedSet(append(s[name], text))
	}
}

var sourceTopic = topic[*cliSource]{"source", "0.1.0", cliReadSource}

// cliParts maps the directories and files that define a program's flags and output to the directory
// of that program's main function.
var cliParts = map[string]string{
	"cmd/internal/ctl": "cmd/ostor-ctl", "cmd/internal/inspect": "cmd/ostor-ctl", "cmd/internal/top": "cmd/ostor-ctl",
	"cmd/internal/status": "cmd/ostor-ctl", "internal/ops/maintain/slots_plan.go": "cmd/ostor-ctl",
	"internal/observe/rates": "cmd/ostor-ctl",
	"cmd/internal/s3admin":   "cmd/ostor-s3-admin", "cmd/internal/serve": "cmd/ostor",
	"cmd/internal/nginx": "cmd/ostor-configure-nginx", "cmd/internal/nginxconf": "cmd/ostor-configure-nginx",
	"cmd/internal/service/agent.go": "cmd/ostor-agentd", "cmd/internal/service/cfgd.go": "cmd/ostor-cfgd",
	"cmd/internal/service/gateway.go": "cmd/ostor-s3gw", "cmd/internal/service/nameserver.go": "cmd/ostor-ns",
	"cmd/internal/service/objectserver.go": "cmd/ostor-os",
}

// cliRenamed maps the name that a type with JSON fields had in a release to today's name. After
// adding a row, run make record RELEASE=all.
var cliRenamed = map[string]string{
	"internal/backup/repository.Point": "internal/backup/repository.Snapshot",
	"discovery.BackupMaker":            "discovery.BackupRunner",
	"discovery.DamagePlace":            "discovery.DamageLocation",
	"discovery.Origin":                 "discovery.FileIdentity",
	"internal/cluster.CutMark":         "internal/cluster.CutPosition",
}

// cliWorthParsing speeds up cliReadSource: a file that belongs to no program is parsed only if it
// contains one of these texts.
var cliWorthParsing = []string{`json:"`, `mapstructure:"`, "os.Getenv(", "os.LookupEnv("}

// cliReadSource parses the Go source of a version, and collects its configuration keys, environment
// variables, flags and JSON fields.
func cliReadSource(t *testing.T, v *version) *cliSource {
	source := &cliSource{Keys: map[string]string{}, Variables: map[string]bool{}, Types: map[string]map[string]string{},
		Programs: map[string]*cliProgramSource{}}
	byDirectory := map[string]*cliProgramSource{}
	for program, dir := range cliPrograms(t, v) {
		source.Programs[program] = &cliProgramSource{Flags: textSets{}, Fields: textSets{}}
		byDirectory[dir] = source.Programs[program]
	}
	v.walk(t, func(name string) {
		// Find the program to which the file belongs, if any, by the path that the file has today.
		// cliParts assigns some files and directories to a program. Any other file belongs to the
		// program in its own directory.
		moved := releases.Today(name)
		owner := byDirectory[cmp.Or(cliParts[moved], cliParts[path.Dir(moved)], path.Dir(moved))]
		isTestHelper := owner == nil && strings.HasPrefix(name, "integration/")
		if !isCode(name) || isTestHelper {
			return
		}
		text := v.read(t, name)
		occurs := func(w string) bool { return strings.Contains(text, w) }
		if owner == nil && !slices.ContainsFunc(cliWorthParsing, occurs) {
			return
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		must.Succeed(t, err)
		source.read(moved, file)
		if owner != nil {
			ast.Inspect(file, owner.read)
		}
	})

	// Every version has keys and variables, so finding none means that the search is broken.
	if len(source.Keys) == 0 || len(source.Variables) == 0 {
		t.Fatalf("the source of %s has %d keys and %d variables", v.name, len(source.Keys), len(source.Variables))
	}
	return source
}

// read adds the environment variables, configuration keys and exported JSON types of one file.
func (s *cliSource) read(name string, file *ast.File) {
	// An environment variable is no part of the interface if only test packages read it.
	forTests := regexp.MustCompile(`test\w*/`).MatchString(name)
	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			f := types.ExprString(n.Fun)
			readsVariable := f == "os.Getenv" || f == "os.LookupEnv"
			if !readsVariable || forTests {
				break
			}
			if variable := cliLiteral(n.Args[0]); variable != "" {
				s.Variables[variable] = true
			}
		case *ast.TypeSpec:
			if record, ok := n.Type.(*ast.StructType); ok && n.Name.IsExported() && file.Name.Name != "main" {
				// A mapstructure tag names a key of the configuration file.
				for key, kind := range cliTagged(record, "mapstructure") {
					s.Keys[key] = kind
				}
				// Record a type that was renamed under the name that it has today.
				if fields := cliTagged(record, "json"); len(fields) > 0 {
					typ := path.Dir(name) + "." + n.Name.Name
					s.Types[cmp.Or(cliRenamed[typ], typ)] = fields
				}
			}
		}
		return true
	})
}

// cliFlagMethod matches the methods of pflag that define a flag.
var cliFlagMethod = regexp.MustCompile(`^(Bool|String|Duration|Float|Int|Uint|)\d*(Slice|Array|Func)?(Var)?P?$`)

// read adds the flags, hidden commands and JSON fields that one node of the program's source
// declares. It is a callback for ast.Inspect.
func (p *cliProgramSource) read(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.CallExpr:
		p.readCall(n)
	case *ast.StructType:
		for name, kind := range cliTagged(n, "json") {
			p.Fields.add(name, kind)
		}
	case *ast.AssignStmt: // a JSON field that is set as in facts["name"] = value
		if index, ok := n.Lhs[0].(*ast.IndexExpr); ok {
			p.Fields.add(cliLiteral(index.Index), "")
		}
	case *ast.CompositeLit:
		// Programs also build JSON from literals. In a literal of the type "fields" or
		// map[string]any, each key is the name of a JSON field. In a literal of the type "field",
		// the first element is the name. No literal shows the kind of a field's value, so "" is
		// recorded. The variable "kind" holds the literal's Go type, and "elements" its keyed
		// elements.
		kind := ""
		elements := map[string]ast.Expr{}
		if n.Type != nil {
			kind = types.ExprString(n.Type)
		}
		for _, e := range n.Elts {
			if pair, ok := e.(*ast.KeyValueExpr); ok {
				elements[types.ExprString(pair.Key)] = pair.Value
				if kind == "fields" || kind == "map[string]any" {
					p.Fields.add(cliLiteral(pair.Key), "")
				}
			} else if inner, ok := e.(*ast.CompositeLit); ok && kind == "[]field" {
				p.Fields.add(cliLiteral(inner.Elts[0]), "")
			}
		}
		if kind == "field" && len(n.Elts) > 0 {
			p.Fields.add(cliLiteral(n.Elts[0]), "")
		}

		// Record a cobra command that is hidden or deprecated. Its name is the first word of Use.
		isHidden := elements["Hidden"] != nil || elements["Deprecated"] != nil
		if kind == "cobra.Command" && isHidden {
			name, _, _ := strings.Cut(cliLiteral(elements["Use"]), " ")
			p.hiddenCommands = append(p.hiddenCommands, name)
		}
	}
	return true
}

// readCall adds the flag that a call of a pflag method defines or hides.
func (p *cliProgramSource) readCall(call *ast.CallExpr) {
	method, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || len(call.Args) == 0 {
		return
	}
	if name := method.Sel.Name; name == "MarkHidden" || name == "MarkDeprecated" {
		p.hiddenFlags = append(p.hiddenFlags, cliLiteral(call.Args[0]))
	}

	// A method that defines a flag has at least three arguments, such as a name, a default and a
	// description.
	m := cliFlagMethod.FindStringSubmatch(method.Sel.Name)
	if m == nil || len(call.Args) < 3 {
		return
	}
	valueType := m[1]
	collection := m[2]
	isVar := m[3] != "" // methods such as StringVar take a pointer before the name
	name := cliLiteral(call.Args[0])
	if isVar {
		name = cliLiteral(call.Args[1])
	}
	kind := cliKind(strings.ToLower(valueType))
	switch collection {
	case "Slice":
		kind = "list"
	case "Array": // unlike a Slice flag, an Array flag does not split its value at commas
		kind = "repeated text"
	}
	p.Flags.add(name, kind)
}

// cliTagged returns the kind of value, such as "text", of each field of a struct. The result is
// keyed by the name that the field has in a format such as "json". It is nil if no field has a tag
// for that format.
func cliTagged(record *ast.StructType, format string) map[string]string {
	kinds := map[string]string{}
	tagged := false
	for _, f := range record.Fields.List {
		tag := ""
		if f.Tag != nil {
			tag = reflect.StructTag(cliLiteral(f.Tag)).Get(format)
		}
		tagged = tagged || tag != ""
		name, options, _ := strings.Cut(tag, ",")
		kind := cliKind(types.ExprString(f.Type))
		// The option "string" encodes a number or a boolean as text.
		if strings.Contains(options, "string") {
			kind = "text"
		}
		// Without a name in its tag, an exported field keeps its Go name. The name "-" omits it.
		for _, id := range f.Names {
			if name == "" && id.IsExported() {
				kinds[id.Name] = kind
			} else if name != "" && name != "-" {
				kinds[name] = kind
			}
		}
	}
	if !tagged {
		return nil
	}
	return kinds
}

// cliKind returns the kind of value that a user sees for a Go type, such as "text" or "list". It
// returns "" if the name of the type does not show the kind.
func cliKind(goType string) string {
	// Ignore a pointer, and the size in names such as int64.
	switch name := strings.TrimRight(strings.TrimPrefix(goType, "*"), "0123456789"); {
	case name == "bool":
		return "switch"
	case name == "string":
		return "text"
	case name == "int", name == "uint":
		return "whole number"
	case name == "float":
		return "number"
	case name == "duration", name == "time.Duration":
		return "duration"
	case name == "time.Time":
		return "time"
	case strings.HasPrefix(name, "[]") && name != "[]byte":
		return "list"
	case strings.HasPrefix(name, "map["):
		return "object"
	}
	return ""
}

// cliLiteral returns the value of a string literal, or "" for any other expression.
func cliLiteral(e ast.Expr) string {
	if literal, ok := e.(*ast.BasicLit); ok && literal.Kind == token.STRING {
		text, _ := strconv.Unquote(literal.Value)
		return text
	}
	return ""
}
