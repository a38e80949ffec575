// Command packager turns the source in the current directory into archives, packages and images.
//
// scripts/release runs it in a copy of the commit, and scripts/test-release runs its tests. It is a module of its own,
// so that its libraries stay out of shoal's go.mod.
//
// Start with main.go.
package main
