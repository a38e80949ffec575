// Balance measures how three shoal servers spread their clients after a rolling restart, and what the moves cost.
// It exits with status 1 if a goal is missed. Run it with scripts/balance.
//
// Start reading at main.go.
package main
