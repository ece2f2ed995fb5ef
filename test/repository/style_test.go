package repository_test

import (
	"go/ast"
	"go/token"
	"go/types"
	"strings"
	"testing"
)

// An assignment or a call before a condition is easy to miss.
func TestNoIfHidesAnEffect(t *testing.T) {
	t.Parallel()
	inspectProduct(t, func(file string, node ast.Node) bool {
		if s, ok := node.(*ast.IfStmt); ok && hidesEffect(s) {
			t.Errorf("%s: move the statement before the condition %q to its own line", file, types.ExprString(s.Cond))
		}
		return true
	})
}

// hidesEffect reports whether the head of s has a statement other than a declaration or Go's usual
// "if err = f(); err != nil".
func hidesEffect(s *ast.IfStmt) bool {
	assignment, ok := s.Init.(*ast.AssignStmt)
	if !ok {
		return s.Init != nil
	}

	last := types.ExprString(assignment.Lhs[len(assignment.Lhs)-1])
	isError := last == "err" || strings.HasSuffix(last, "Err")
	checksError := isError && types.ExprString(s.Cond) == last+" != nil"
	return assignment.Tok != token.DEFINE && !checksError
}
