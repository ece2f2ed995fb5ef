// Package contract checks every promise of the manual against every path by which a client gets or
// stores data. The paths are in gopush/internal/testkit/contract.
//
// A promise consists of scenarios, which know no protocol. A scenario runs on every path that has
// the operation in question, and each such run is a cell. A cell first shows that the path works,
// and then makes checks. A check has a name such as "ban/user-jwt/xrange/idle", which consists of
// the promise, the scenario, the path and the check. The first three parts select a cell:
//
//	go test ./test/contract -run 'TestContract/ban/user-jwt/xrange$'
//
// Every check must pass. Only the checks in exceptions_test.go are left out, each with the sentence
// of the manual that states the exception.
//
// What the test does not check is listed with each promise in promises_test.go. The flag -update
// writes the table of promises in docs/reference/guarantees.md.
package contract
