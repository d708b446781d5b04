package compat

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strings"
	"testing"

	"ostor/internal/testkit/must"
)

var declaredMetricsTopic = topic[map[string]string]{"declared-metrics", "0.1.0", declaredMetrics}

// compareUnseen compares the metrics that the source of a release declares, but that its programs
// did not export while they were recorded. Such metrics appear only after a rare event, or with
// other settings.
func (c *metricComparison) compareUnseen(t *testing.T) {
	now := declaredMetrics(t, today(t))
	var changes []metricChange
	for release, old := range declaredMetricsTopic.records(t) {
		for name, was := range old {
			is, ok := now[name]
			// A metric that the release has exported is compared by its values instead.
			if is == was || c.records[release].Metrics[name] != nil {
				continue
			}
			difference := metricDifference{what: metricGone}
			if ok {
				difference = metricDifference{"has another declaration", is + ", was " + was}
			}
			changes = append(changes, metricChange{release, "the source", name, difference})
		}
	}
	const noWiring = "" // no store runs, so only the excuses for all wirings apply
	if err := c.judge(changes, noWiring, metricSteps); err != nil {
		t.Error(err)
	}
}

var (
	// quotedMetricName matches the whole name of a metric in quotes, but not a mere prefix such as
	// "ostor_ns".
	quotedMetricName = regexp.MustCompile(`"ostor(_[a-z0-9]+){2,}"`)
	metricTypeWord   = regexp.MustCompile(`(?i)counter|gauge|histogram|summary|untyped`)
)

// declaredMetrics returns the metrics whose whole names appear in a source tree, each with the type
// and labels that the source declares for it. It skips tests, commands and the code of ostor
// status, which only read metrics.
func declaredMetrics(t *testing.T, v *version) map[string]string {
	t.Helper()
	all := map[string]string{}
	v.walk(t, func(name string) {
		top, _, _ := strings.Cut(name, "/")
		isStatus := name == "daemon/health.go" || name == "internal/health/report/earlier.go"
		if !isCode(name) || top == "cmd" || top == "integration" || isStatus {
			return
		}
		text := v.read(t, name)
		if !quotedMetricName.MatchString(text) {
			return
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, text, parser.SkipObjectResolution)
		must.Succeed(t, err)
		ast.PreorderStack(file, nil, func(n ast.Node, stack []ast.Node) bool {
			// Take only a string that is a metric's name as a whole.
			if s, ok := n.(*ast.BasicLit); ok && quotedMetricName.FindString(s.Value) == s.Value {
				all[strings.Trim(s.Value, `"`)] = metricDeclaration(stack)
			}
			return true
		})
	})
	if len(all) == 0 {
		t.Fatalf("cannot find metrics in the source of %s", v.name)
	}
	return all
}

// metricDeclaration returns the type and the labels of a metric, such as "counter{target,result}".
// It finds them in the innermost call around the metric's name. stack has the syntax nodes that
// enclose the name, outermost first.
func metricDeclaration(stack []ast.Node) string {
	// Without a call around the name, use the node that directly encloses it.
	around := stack[len(stack)-1]
	for _, n := range stack {
		if _, ok := n.(*ast.CallExpr); ok {
			around = n
		}
	}

	// The first identifier with a word such as "counter" gives the type. The strings in composite
	// literals are the labels.
	var kind string
	var labels []string
	for n := range ast.Preorder(around) {
		switch n := n.(type) {
		case *ast.Ident:
			if kind == "" {
				kind = strings.ToLower(metricTypeWord.FindString(n.Name))
			}
		case *ast.CompositeLit:
			for _, e := range n.Elts {
				if s, ok := e.(*ast.BasicLit); ok && s.Kind == token.STRING {
					labels = append(labels, strings.Trim(s.Value, `"`))
				}
			}
		}
	}
	return kind + "{" + strings.Join(labels, ",") + "}"
}
