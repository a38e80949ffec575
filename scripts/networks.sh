# Functions that put each node in a separate network namespace, so that the cluster can be partitioned.
# scripts/nodes.sh sources this file. The functions need root.
#
# Each namespace has two interfaces. The cluster interface connects to the switch "mesh", or to the
# switch "away" during a partition. The client interface connects to the host, so clients and monitoring
# keep working during a partition.
#
# Names and addresses contain a number derived from $state, so that several clusters can coexist. For
# number 7, the switches are in namespace shoal-7 and the host interface is shoal7. node-1 is in
# namespace shoal-7-1, with client address 10.201.7.11 and cluster address 10.202.7.11.

# has_networks: reports whether the nodes run in network namespaces.
has_networks() { [[ -f $state/networks ]]; }

# network_number: prints the number of the cluster.
network_number() {
	local sum
	sum=$(cksum <<<"$(readlink -f "$state")")
	echo $((${sum%% *} % 250 + 1))
}

# require_networks: exits with an error if this machine cannot create the networks.
require_networks() {
	[[ $(uname) == Linux ]] || fail "--networks needs Linux"
	command -v ip >/dev/null || fail "--networks needs the ip command (Debian package iproute2)"
	((EUID == 0)) || fail "only root can make networks for the nodes: sudo scripts/cluster up ..."
}

# make_switches: creates the bridges that connect the namespaces.
make_switches() {
	local id switch
	id=$(network_number)
	remove_networks
	ip netns add "shoal-$id"
	for switch in mesh away; do
		ip -n "shoal-$id" link add "$switch" type bridge
		ip -n "shoal-$id" link set "$switch" up
	done
	ip link add "shoal$id" type bridge
	ip address add "10.201.$id.1/24" dev "shoal$id"
	ip link set "shoal$id" up
	touch "$state/networks"
}

# index_of DIR: prints the number of a node. The temporary node is 100.
index_of() {
	local name=${1##*/node-}
	if [[ $name == T ]]; then name=100; fi
	echo "$name"
}

# namespace_of DIR: prints the name of a node's namespace.
namespace_of() { echo "shoal-$(network_number)-$(index_of "$1")"; }

# address_of DIR PURPOSE: prints a node's address. PURPOSE is clients or cluster.
address_of() {
	local net=201
	has_networks || { echo 127.0.0.1; return; }
	if [[ $2 == cluster ]]; then net=202; fi
	echo "10.$net.$(network_number).$(($(index_of "$1") + 10))"
}

# make_network DIR: creates the namespace of a node unless it exists.
make_network() {
	local id index namespace
	id=$(network_number) index=$(index_of "$1") namespace=$(namespace_of "$1")
	! ip netns list | grep -q "^$namespace\b" || return 0
	ip netns add "$namespace"
	ip -n "$namespace" link set lo up
	ip link add "shoal$id-$index" type veth peer name clients netns "$namespace"
	ip link set "shoal$id-$index" master "shoal$id" up
	ip -n "shoal-$id" link add "node-$index" type veth peer name cluster netns "$namespace"
	ip -n "shoal-$id" link set "node-$index" master mesh up
	ip -n "$namespace" address add "$(address_of "$1" clients)/24" dev clients
	ip -n "$namespace" address add "$(address_of "$1" cluster)/24" dev cluster
	ip -n "$namespace" link set clients up
	ip -n "$namespace" link set cluster up
}

# plug DIR SWITCH: moves a node's cluster link to the switch mesh or away. The node sees no link change.
plug() {
	ip -n "shoal-$(network_number)" link set "node-$(index_of "$1")" master "$2"
	if [[ $2 == away ]]; then touch "$1/apart"; else rm -f "$1/apart"; fi
}

# is_partitioned DIR: reports whether a node is on the switch away.
is_partitioned() { [[ -f $1/apart ]]; }

# remove_networks: removes all networks of the cluster. The kernel deletes namespaces asynchronously, so
# the host interfaces are removed first to free their names.
remove_networks() {
	local id name
	id=$(network_number)
	ip -o link show | while IFS=': @' read -r _ name _; do
		[[ ! $name =~ ^shoal$id(-[0-9]+)?$ ]] || ip link delete "$name"
	done
	ip netns list | while read -r name _; do
		[[ ! $name =~ ^shoal-$id(-[0-9]+)?$ ]] || ip netns delete "$name"
	done
}
