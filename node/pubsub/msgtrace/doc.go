// Package msgtrace records the path of a message through a server, when the message's headers ask for it.
//
//	if policy.MayApply(op) {
//		t, only, err := policy.Start(op, ingress, maxLine)
//		t.AddEgress(egress) // once per receiver
//		publish(t.Dest, &t.Report)
//	}
//
// Start with trace.go.
package msgtrace
