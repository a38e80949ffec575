package mesh

import "shoal/wire"

// nameIn returns what people call the server that has sent an INFO to a peer. A nats-server whose name is its ID is called by
// its address for clients, or, if it does not tell that, by the beginning of the ID, which stands for it in all commands.
func nameIn(info *wire.ServerInfo) string {
	const enough = 8
	switch {
	case info.Name != info.ID || tellsName(info):
		return ownName(info)
	case len(info.ConnectURLs) > 0:
		return info.ConnectURLs[0]
	}
	return info.ID[:min(len(info.ID), enough)]
}

// ownName returns what a server calls itself in what it tells tools.
func ownName(info *wire.ServerInfo) string {
	if tellsName(info) {
		return info.Shoal.Name
	}
	return info.Name
}

// tellsName reports whether a server has no configured name, and says what people call it.
func tellsName(info *wire.ServerInfo) bool { return info.Shoal != nil && info.Shoal.Name != "" }
