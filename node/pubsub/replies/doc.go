// Package replies remembers where the responses of an exported service must go, when requests come from other accounts.
//
//	subject, _ := table.Expect(replies.Reply{Account: "B", To: inbox, Once: true, Threshold: time.Minute})
//	reply, ok := table.Take(subject) // when the service publishes to subject
//
// The code is in table.go.
package replies
