package main

import (
	"fmt"
	"go/ast"
	"go/constant"
	"go/token"
	"go/types"
	"slices"
	"strings"
)

// visit adds the mutations of one node. stack has the nodes around it.
func (r *rewriter) visit(n ast.Node, stack []ast.Node) bool {
	switch n := n.(type) {
	case *ast.GenDecl:
		return n.Tok == token.VAR // Constants cannot be mutated at run time.
	case *ast.ArrayType:
		return false
	case *ast.FuncDecl:
		r.name = n.Name.Name
		return !slices.Contains([]string{"String", "Error", "LogValue"}, n.Name.Name)
	case ast.Stmt:
		return r.visitStatement(n, stack)
	case ast.Expr:
		return r.visitExpression(n, stack)
	}
	return true
}

func (r *rewriter) visitStatement(n ast.Stmt, stack []ast.Node) bool {
	switch n := n.(type) {
	case *ast.ExprStmt:
		if r.isUntested(n.X) {
			return false
		}
		r.deleteStatement(n, stack)
	case *ast.AssignStmt:
		onlyBlank := !slices.ContainsFunc(n.Lhs, func(e ast.Expr) bool {
			id, ok := e.(*ast.Ident)
			return !ok || id.Name != "_"
		})
		if n.Tok != token.DEFINE && !onlyBlank {
			r.deleteStatement(n, stack)
		}
	case *ast.IncDecStmt:
		r.deleteStatement(n, stack)
	case *ast.DeferStmt:
		return !r.isUntested(n.Call)
	case *ast.ReturnStmt:
		r.returnNil(n, stack)
	}
	return true
}

// deleteStatement adds a mutation that leaves out a statement of a block.
func (r *rewriter) deleteStatement(n ast.Stmt, stack []ast.Node) {
	switch parent := stack[len(stack)-1].(type) {
	case *ast.BlockStmt, *ast.CaseClause:
	case *ast.CommClause:
		if parent.Comm == n {
			return
		}
	default:
		return
	}
	r.wrap(n, fmt.Sprintf("if !mutant_.On(%d) { ", r.add(n, "deleted: %s", r.text(n))), " }")
}

// untested are the packages whose calls are not mutated, because no test could see the effect.
var untested = []string{
	"log/slog", "github.com/prometheus/", "ostor/internal/base/invariant", "ostor/internal/observe/logkey", "sync",
}

// isUntested reports whether e is a call that logs, counts, asserts, locks, panics, or gets or
// frees a resource.
func (r *rewriter) isUntested(e ast.Expr) bool {
	call, ok := e.(*ast.CallExpr)
	if !ok {
		return false
	}
	var name *ast.Ident
	switch f := call.Fun.(type) {
	case *ast.Ident:
		name = f
	case *ast.SelectorExpr:
		name = f.Sel
	default:
		return false
	}
	if slices.Contains([]string{"panic", "make", "Close", "cancel"}, name.Name) {
		return true
	}
	f, ok := r.info.Uses[name].(*types.Func)
	return ok && f.Pkg() != nil &&
		slices.ContainsFunc(untested, func(path string) bool { return strings.HasPrefix(f.Pkg().Path(), path) })
}

// returnNil adds a mutation that returns nil instead of an error. It skips errors that a function
// only passes on, and returns in the body of an if. Mutating the condition has the same effect
// there.
func (r *rewriter) returnNil(n *ast.ReturnStmt, stack []ast.Node) {
	var results *ast.FieldList
	for _, outer := range stack {
		switch f := outer.(type) {
		case *ast.FuncDecl:
			results = f.Type.Results
		case *ast.FuncLit:
			results = f.Type.Results
		}
	}
	if len(n.Results) == 0 || results.NumFields() != len(n.Results) {
		return
	}
	if len(stack) > 1 {
		if _, ok := stack[len(stack)-2].(*ast.IfStmt); ok {
			return
		}
	}
	last := n.Results[len(n.Results)-1]
	isLast := results.List[len(results.List)-1].Type
	if id, ok := last.(*ast.Ident); ok && (id.Name == "nil" || id.Name == "err") {
		return
	}
	if types.Identical(r.info.TypeOf(isLast), types.Universe.Lookup("error").Type()) {
		r.wrap(last, fmt.Sprintf("mutant_.Err(%d, ", r.add(last, "returns nil instead of %s", r.text(last))), ")")
	}
}

func (r *rewriter) visitExpression(n ast.Expr, stack []ast.Node) bool {
	if r.isUntested(n) {
		return false
	}
	parent := stack[len(stack)-1]
	if pair, ok := parent.(*ast.KeyValueExpr); ok && pair.Key == n {
		return false // The index in an array literal must stay a constant.
	}
	if r.info.Types[n].IsType() {
		return false
	}
	if r.info.Types[n].Value != nil {
		r.changeConstant(n, parent)
		return false
	}
	if _, ok := n.(*ast.ParenExpr); !ok {
		r.decideOtherwise(n, stack)
	}
	if binary, ok := n.(*ast.BinaryExpr); ok {
		r.moveBoundary(binary)
	}
	call, ok := n.(*ast.CallExpr)
	return !ok || !r.formats(call)
}

// formats reports whether the called function takes values of any type. Such a function only
// formats them as text.
func (r *rewriter) formats(call *ast.CallExpr) bool {
	f, ok := r.info.TypeOf(call.Fun).(*types.Signature)
	return ok && f.Variadic() && f.Params().At(f.Params().Len()-1).Type().String() == "[]any"
}

// changeConstant changes numbers that have a name or are at least 16: limits, sizes, and times.
func (r *rewriter) changeConstant(n ast.Expr, parent ast.Node) {
	t := r.info.Types[n]
	if ret, ok := parent.(*ast.ReturnStmt); ok && types.Identical(t.Type, types.Typ[types.Bool]) {
		if last := ret.Results[len(ret.Results)-1]; last != n && r.text(last) != "nil" {
			return // Nobody uses a result that is returned together with an error.
		}
		opposite := !constant.BoolVal(t.Value)
		id := r.add(n, "returns %t instead of %s", opposite, r.text(n))
		r.wrap(n, fmt.Sprintf("mutant_.Bool(%d, %d, ", id, id), ")")
		return
	}
	if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.CHAR {
		return
	}
	value, exact := constant.Int64Val(constant.ToInt(t.Value))
	basic, ok := t.Type.(*types.Basic)
	isDuration := t.Type.String() == "time.Duration" && r.names["time"] != ""
	isNumber := ok && basic.Info()&types.IsInteger != 0 && basic.Info()&types.IsUntyped == 0
	isWorthChanging := value >= 16 || (value >= 2 && hasName(n))
	if !exact || (!isNumber && !isDuration) || !isWorthChanging {
		return
	}
	name := r.names["time"] + ".Duration"
	if isNumber {
		name = basic.Name()
	}
	larger := r.add(n, "%s is 10 times as large", r.text(n))
	smaller := r.add(n, "%s is a tenth", r.text(n))
	r.wrap(n, fmt.Sprintf("mutant_.Number[%s](%d, %d, ", name, larger, smaller), ")")
}

func hasName(n ast.Node) bool {
	found := false
	ast.Inspect(n, func(n ast.Node) bool {
		_, ok := n.(*ast.Ident)
		found = found || ok
		return true
	})
	return found
}

// decideOtherwise adds mutations that make a condition always true or always false. For a && b,
// they make each half true, and the whole false. For a || b, they make each half false, and the
// whole true.
func (r *rewriter) decideOtherwise(n ast.Expr, stack []ast.Node) {
	if t := r.info.TypeOf(n); t == nil || !types.Identical(types.Default(t), types.Typ[types.Bool]) {
		return
	}
	var inner ast.Node = n
	var parent ast.Node
	for i := len(stack) - 1; ; i-- {
		parent = stack[i]
		if _, ok := parent.(*ast.ParenExpr); !ok {
			break
		}
		inner = parent
	}
	whole, isBinary := n.(*ast.BinaryExpr)
	isTrue := !isBinary || whole.Op != token.LAND
	isFalse := !isBinary || whole.Op != token.LOR
	switch p := parent.(type) {
	case *ast.BinaryExpr:
		isTrue = isTrue && p.Op == token.LAND
		isFalse = isFalse && p.Op == token.LOR
	case *ast.ForStmt:
		isTrue = false // An always true loop condition would only hang the tests.
	case *ast.IfStmt, *ast.CaseClause, *ast.ReturnStmt:
	case *ast.AssignStmt, *ast.KeyValueExpr, *ast.CallExpr:
		if !isBinary {
			return
		}
	default:
		return
	}
	var ids [2]int
	for i, wanted := range []bool{isTrue, isFalse} {
		if wanted {
			ids[i] = r.add(inner, "%s is always %t", r.text(n), i == 0)
		}
	}
	if ids != [2]int{} {
		r.wrap(n, fmt.Sprintf("mutant_.Bool(%d, %d, ", ids[0], ids[1]), ")")
	}
}

// moveBoundary changes what a comparison says when both sides are equal.
func (r *rewriter) moveBoundary(n *ast.BinaryExpr) {
	other := map[token.Token]token.Token{
		token.LSS: token.LEQ, token.LEQ: token.LSS, token.GTR: token.GEQ, token.GEQ: token.GTR,
	}[n.Op]
	if other == 0 || !isPure(n.X) || !isPure(n.Y) || strings.Contains(r.source(n), "\n") {
		return
	}
	id := r.add(n, "%s %s instead of %s %s", r.text(n.X), other, n.Op, r.text(n.Y))
	equal := fmt.Sprintf("%s == %s && mutant_.On(%d)", r.source(n.X), r.source(n.Y), id)
	if n.Op == token.LSS || n.Op == token.GTR {
		r.wrap(n, "(", " || "+equal+")")
	} else {
		r.wrap(n, "(", " && !("+equal+"))")
	}
}

// isPure reports whether an expression has no side effects, so that it can be evaluated twice.
func isPure(e ast.Expr) bool {
	pure := true
	ast.Inspect(e, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok {
			f, ok := call.Fun.(*ast.Ident)
			pure = pure && ok && slices.Contains([]string{"len", "cap", "int", "int64", "uint64", "min", "max"}, f.Name)
		}
		return pure
	})
	return pure
}

// add returns the number of a new mutation.
func (r *rewriter) add(n ast.Node, format string, args ...any) int {
	m := &mutation{id: len(r.mutations) + 1, file: r.file, line: r.fset.Position(n.Pos()).Line, name: r.name}
	m.text = fmt.Sprintf(format, args...)
	r.mutations = append(r.mutations, m)
	return m.id
}

func (r *rewriter) source(n ast.Node) string {
	return string(r.src[r.offset(n.Pos()):r.offset(n.End())])
}

// text returns the source of a node in one line, and shortens it.
func (r *rewriter) text(n ast.Node) string {
	text := []rune(strings.Join(strings.Fields(r.source(n)), " "))
	if len(text) > 70 {
		text = append(text[:67], '.', '.', '.')
	}
	return string(text)
}
