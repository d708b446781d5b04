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

// visit adds the mutations of one node, and reports whether its children are to be visited too.
// stack has the enclosing nodes.
func (r *rewriter) visit(n ast.Node, stack []ast.Node) bool {
	switch n := n.(type) {
	case *ast.GenDecl:
		return n.Tok == token.VAR // Skip constants: their values must be known at compile time.
	case *ast.ArrayType:
		return false // Skip the type, because the length of an array must be a constant.
	case *ast.FuncDecl:
		r.name = n.Name.Name
		// These methods only produce text for people.
		return !slices.Contains([]string{"String", "Error", "LogValue"}, n.Name.Name)
	case ast.Stmt:
		return r.visitStatement(n, stack)
	case ast.Expr:
		return r.visitExpression(n, stack)
	}
	return true
}

// visitStatement adds the mutations of a statement, and reports whether to visit its children.
func (r *rewriter) visitStatement(n ast.Stmt, stack []ast.Node) bool {
	switch n := n.(type) {
	case *ast.ExprStmt:
		if r.isUntested(n.X) {
			return false
		}
		r.deleteStatement(n, stack)
	case *ast.AssignStmt:
		// Add no mutation that skips a declaration, because the code would not compile. Skipping an
		// assignment to _ would have no effect.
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

// deleteStatement adds a mutation that skips a statement. It does nothing for a statement in the
// head of an if, a for or a case, which cannot be wrapped.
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

// untested lists the packages whose calls are not mutated, because tests cannot see whether such a
// call is wrong or missing.
var untested = []string{
	"log/slog", "github.com/prometheus/", "ostor/internal/base/invariant", "ostor/internal/observe/logkey", "sync",
}

// isUntested reports whether e is a call that only logs, counts, asserts, locks, panics, or gets or
// frees a resource. Such calls are not mutated.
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
	// A call is also skipped if its function belongs to a package in the list "untested".
	f, ok := r.info.Uses[name].(*types.Func)
	return ok && f.Pkg() != nil &&
		slices.ContainsFunc(untested, func(path string) bool { return strings.HasPrefix(f.Pkg().Path(), path) })
}

// returnNil adds a mutation that returns nil instead of an error. It skips a plain `return err`,
// and a return directly in the body of an if, because the mutations of the condition have the same
// effect.
func (r *rewriter) returnNil(n *ast.ReturnStmt, stack []ast.Node) {
	var results *ast.FieldList

	// Find the results of the innermost function.
	for _, outer := range stack {
		switch f := outer.(type) {
		case *ast.FuncDecl:
			results = f.Type.Results
		case *ast.FuncLit:
			results = f.Type.Results
		}
	}

	// Skip a bare return, and one that passes on several results of a call.
	if len(n.Results) == 0 || results.NumFields() != len(n.Results) {
		return
	}
	// The parent of the return is a block, so the if would be the second to last node in stack.
	if len(stack) > 1 {
		if _, ok := stack[len(stack)-2].(*ast.IfStmt); ok {
			return
		}
	}
	last := n.Results[len(n.Results)-1]
	lastType := results.List[len(results.List)-1].Type
	if id, ok := last.(*ast.Ident); ok && slices.Contains([]string{"nil", "err"}, id.Name) {
		return
	}
	// If the last result has the type "error", wrap it in a call of mutant_.Err with the id of a
	// new mutation. That call returns nil while the mutation is active.
	if types.Identical(r.info.TypeOf(lastType), types.Universe.Lookup("error").Type()) {
		r.wrap(last, fmt.Sprintf("mutant_.Err(%d, ", r.add(last, "returns nil instead of %s", r.text(last))), ")")
	}
}

// visitExpression adds the mutations of an expression, and reports whether to visit its children.
func (r *rewriter) visitExpression(n ast.Expr, stack []ast.Node) bool {
	if r.isUntested(n) {
		return false
	}
	parent := stack[len(stack)-1]
	if pair, ok := parent.(*ast.KeyValueExpr); ok && pair.Key == n {
		return false // The index in an array literal must stay constant.
	}
	if r.info.Types[n].IsType() {
		return false
	}
	// An expression whose value is known at compile time is a constant.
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
	// Visit the children, unless they are the arguments of a call such as fmt.Errorf.
	call, ok := n.(*ast.CallExpr)
	return !ok || !r.formats(call)
}

// formats reports whether the called function ends in ...any, as fmt.Errorf does. Such a function
// is assumed to only format its arguments, so they are not mutated.
func (r *rewriter) formats(call *ast.CallExpr) bool {
	f, ok := r.info.TypeOf(call.Fun).(*types.Signature)
	return ok && f.Variadic() && f.Params().At(f.Params().Len()-1).Type().String() == "[]any"
}

// changeConstant adds the mutations of a constant. A returned bool is inverted. A number becomes
// ten times as large, or a tenth, if it is likely to be a limit, a size or a time: it is at least
// 16, or it has a name and is at least 2.
func (r *rewriter) changeConstant(n ast.Expr, parent ast.Node) {
	t := r.info.Types[n]

	// Invert a returned bool.
	if ret, ok := parent.(*ast.ReturnStmt); ok && types.Identical(t.Type, types.Typ[types.Bool]) {
		if last := ret.Results[len(ret.Results)-1]; last != n && r.text(last) != "nil" {
			return // Callers ignore the other results when there is an error.
		}
		opposite := !constant.BoolVal(t.Value)
		id := r.add(n, "returns %t instead of %s", opposite, r.text(n))
		// Bool takes one id for "always true" and one for "always false". It uses only the id that
		// inverts the constant, so both can be the same.
		r.wrap(n, fmt.Sprintf("mutant_.Bool(%d, %d, ", id, id), ")")
		return
	}

	// Scale an integer or a duration. The inserted code must name its type, so a duration counts
	// only in a file that imports time.
	if literal, ok := n.(*ast.BasicLit); ok && literal.Kind == token.CHAR {
		return
	}
	value, exact := constant.Int64Val(constant.ToInt(t.Value))
	basic, ok := t.Type.(*types.Basic)
	isDuration := t.Type.String() == "time.Duration" && r.names["time"] != ""
	isNumber := ok && basic.Info()&types.IsInteger != 0 && basic.Info()&types.IsUntyped == 0
	if !exact || value < 2 {
		return
	}
	if !isNumber && !isDuration {
		return
	}
	if value < 16 && !hasName(n) {
		return
	}
	// r.names["time"] is the name under which the file imports the package time.
	name := r.names["time"] + ".Duration"
	if isNumber {
		name = basic.Name()
	}
	larger := r.add(n, "%s is 10 times as large", r.text(n))
	smaller := r.add(n, "%s is a tenth", r.text(n))
	r.wrap(n, fmt.Sprintf("mutant_.Number[%s](%d, %d, ", name, larger, smaller), ")")
}

// hasName reports whether an expression contains an identifier.
func hasName(n ast.Node) bool {
	found := false
	ast.Inspect(n, func(n ast.Node) bool {
		_, ok := n.(*ast.Ident)
		found = found || ok
		return true
	})
	return found
}

// decideOtherwise adds the mutations that make a condition always true or always false. For a && b,
// it makes each operand true, and the whole false. For a || b, it makes each operand false, and the
// whole true.
func (r *rewriter) decideOtherwise(n ast.Expr, stack []ast.Node) {
	if t := r.info.TypeOf(n); t == nil || !types.Identical(types.Default(t), types.Typ[types.Bool]) {
		return
	}

	// Find the nearest enclosing node that is not a pair of parentheses.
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
	// toTrue and toFalse say whether n gets the mutation that makes it always true, or always
	// false. Leave out those that have the same effect as a mutation of an operand, or of the
	// enclosing expression.
	toTrue := !isBinary || whole.Op != token.LAND
	toFalse := !isBinary || whole.Op != token.LOR
	switch p := parent.(type) {
	case *ast.BinaryExpr:
		// An operand of && is only made true, and an operand of || only false.
		toTrue = toTrue && p.Op == token.LAND
		toFalse = toFalse && p.Op == token.LOR
	case *ast.ForStmt:
		toTrue = false // An endless loop would prove nothing about the tests.
	// These statements use n as a condition or a result. An assigned value, a field or an argument
	// is mutated only if it is a binary expression.
	case *ast.IfStmt, *ast.CaseClause, *ast.ReturnStmt:
	case *ast.AssignStmt, *ast.KeyValueExpr, *ast.CallExpr:
		if !isBinary {
			return
		}
	default:
		return
	}

	// An id stays 0 if its mutation is left out.
	var ids [2]int
	for i, wanted := range []bool{toTrue, toFalse} {
		if wanted {
			ids[i] = r.add(inner, "%s is always %t", r.text(n), i == 0)
		}
	}
	if ids != [2]int{} {
		// mutant_.Bool gets the ids of the two mutations and the condition. It returns the
		// condition's value unless one of these mutations is active.
		r.wrap(n, fmt.Sprintf("mutant_.Bool(%d, %d, ", ids[0], ids[1]), ")")
	}
}

// moveBoundary adds a mutation that changes the result of a comparison when both sides are equal: <
// becomes <=, <= becomes <, and the same for > and >=.
func (r *rewriter) moveBoundary(n *ast.BinaryExpr) {
	other := map[token.Token]token.Token{
		token.LSS: token.LEQ, token.LEQ: token.LSS, token.GTR: token.GEQ, token.GEQ: token.GTR,
	}[n.Op]

	// The inserted code repeats both operands, so they must have no side effects. They must also be
	// on one line, so that the line numbers stay the same.
	if other == 0 || !isPure(n.X) || !isPure(n.Y) || strings.Contains(r.source(n), "\n") {
		return
	}
	id := r.add(n, "%s %s instead of %s %s", r.text(n.X), other, n.Op, r.text(n.Y))
	equal := fmt.Sprintf("%s == %s && mutant_.On(%d)", r.source(n.X), r.source(n.Y), id)
	// The mutation makes < and > true for equal operands, and <= and >= false.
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

// add registers a new mutation at the node n, and returns its id.
func (r *rewriter) add(n ast.Node, format string, args ...any) int {
	m := &mutation{id: len(r.mutations) + 1, file: r.file, line: r.fset.Position(n.Pos()).Line, name: r.name}
	m.text = fmt.Sprintf(format, args...)
	r.mutations = append(r.mutations, m)
	return m.id
}

// source returns the source text of a node, as it is in the file.
func (r *rewriter) source(n ast.Node) string {
	return string(r.src[r.offset(n.Pos()):r.offset(n.End())])
}

// text returns the source of a node on one line, cut to 70 characters.
func (r *rewriter) text(n ast.Node) string {
	text := []rune(strings.Join(strings.Fields(r.source(n)), " "))
	if len(text) > 70 {
		text = append(text[:67], '.', '.', '.')
	}
	return string(text)
}
