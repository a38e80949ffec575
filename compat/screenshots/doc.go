// Package screenshots compares the pages of the dashboard with the pictures in testdata.
//
// The pages get fixed data, a fixed clock and the Go fonts, so that they look the same on every machine.
// scripts/screenshots renews the pictures, and docs/dashboard.png.
//
// Start with screenshots_test.go.
package screenshots
