package mesh

import "shoal/wire"

// displayName returns the name of a server for logs and commands. An unnamed nats-server is shown by its
// client address, or else by a prefix of its ID, which all commands accept.
func displayName(info *wire.ServerInfo) string {
	const enough = 8
	switch {
	case info.Name != info.ID || hasGeneratedName(info):
		return ownName(info)
	case len(info.ConnectURLs) > 0:
		return info.ConnectURLs[0]
	}
	return info.ID[:min(len(info.ID), enough)]
}

// ownName returns the name that a server reports to tools.
func ownName(info *wire.ServerInfo) string {
	if hasGeneratedName(info) {
		return info.Shoal.Name
	}
	return info.Name
}

// hasGeneratedName reports whether a server sends a display name because it has no configured name.
func hasGeneratedName(info *wire.ServerInfo) bool { return info.Shoal != nil && info.Shoal.Name != "" }

// isShoal reports whether the server that sent an INFO is a shoal node.
func isShoal(info *wire.ServerInfo) bool { return info.Shoal != nil && info.Shoal.Proto > 0 }
