package pubsub

// reservedQueue is a queue group name that the reference server keeps for itself.
const reservedQueue = "_sys_"

// reservedSubject reports whether clients may not publish to a subject: those belong to traffic
// between servers.
func reservedSubject(subject []byte) bool {
	return hasPrefix(subject, ControlPrefix) || hasPrefix(subject, "_GR_.") || hasPrefix(subject, "$GR.") || hasPrefix(subject, "$NRG.")
}

// reservedReply reports whether clients may not ask for replies to a subject.
func reservedReply(reply []byte) bool {
	return hasPrefix(reply, "_R_.") || hasPrefix(reply, "_GR_.") || hasPrefix(reply, "$GR.") ||
		hasPrefix(reply, "$JS.ACK.")
}

func hasPrefix(b []byte, prefix string) bool {
	return len(b) >= len(prefix) && string(b[:len(prefix)]) == prefix
}
