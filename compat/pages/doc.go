// Package pages tests the shell commands in README.md, docs and examples/README.md by running them.
//
// Each page gets three disposable machines (testdata/sandbox). Its commands run from top to bottom, must exit with
// status 0, and must print what the page shows. rules_test.go has all exceptions: preparations, and the reasons why
// a command is not run. Start with pages_test.go.
package pages
