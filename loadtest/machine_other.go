//go:build !linux

package loadtest

// readMachineTime returns zero, because most other systems need cgo for these statistics.
func readMachineTime() machineTime { return machineTime{} }
