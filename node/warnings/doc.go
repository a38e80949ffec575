// Package warnings keeps the lasting problems of a server, and decides when each is logged again.
//
//	if list.Set(warning, now) { … } // log it
//	list.End(warning.Kind)
//
// The code is in list.go.
package warnings
