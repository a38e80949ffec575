// Package accountconf validates the options of accounts and compiles their imports and mappings for fast lookup.
//
//	compiled, err := accountconf.Compile(options, accountconf.SystemAccount, cluster)
//	mapper, services := compiled["A"].Match(subject)
//
// Start with options.go, then compile.go.
package accountconf
