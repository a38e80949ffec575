package node

import "fmt"

const (
	// minClients is the client limit below which the node warns even if max_connections has its default.
	minClients = 1000
	// baseFiles is the number of files that every node needs. Each additional port needs portFiles more.
	baseFiles, portFiles = 16, 3
	// maxReservedFiles limits reservedFiles.
	maxReservedFiles = 512
)

// reservedFiles returns the number of files reserved for monitoring. In a cluster, routes get the same
// number.
func (o *Options) reservedFiles() int {
	if o.OpenFiles == 0 {
		return maxReservedFiles
	}
	return min(max(o.OpenFiles/8, 1), maxReservedFiles)
}

// MaxMonitorConns returns how many monitoring connections the process can afford besides the node's own.
func (n *Node) MaxMonitorConns() int { return n.options().reservedFiles() }

// maxClients returns the effective client limit: MaxConnections, or less if OpenFiles is too low.
func (o *Options) maxClients() int {
	if o.OpenFiles == 0 {
		return o.MaxConnections
	}
	left := o.OpenFiles - baseFiles - o.reservedFiles()
	if o.Cluster.Port != 0 {
		left -= portFiles + o.reservedFiles()
	}
	if o.WebSocket != nil {
		left -= portFiles
	}
	return min(o.MaxConnections, max(left, 1))
}

// MaxClients returns the effective client limit. If it is negative, the node refuses all clients.
func (n *Node) MaxClients() int { return n.options().maxClients() }

// filesProblem returns the text of a warning if OpenFiles lowers the client limit too far, and otherwise "".
func (o *Options) filesProblem() string {
	switch limit := o.maxClients(); {
	case limit == o.MaxConnections, o.MaxConnections == DefaultMaxConnections && limit >= minClients:
		return ""
	default:
		return fmt.Sprintf("Only %d files may be open, so %d clients at most; raise LimitNOFILE or ulimit -n", o.OpenFiles, limit)
	}
}

// checkFiles updates the warning about the limit of open files.
func (n *Node) checkFiles() {
	if problem := n.options().filesProblem(); problem != "" {
		n.Warn(WarnOpenFiles, problem)
	} else {
		n.EndWarning(WarnOpenFiles, "The limit of open files is now high enough for max_connections")
	}
}
