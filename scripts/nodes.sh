# Functions that start, inspect and stop local shoal nodes. The nodes use the loopback interface or
# separate network namespaces (see scripts/networks.sh). Source this file from the repository root.
#
# Each node has a directory below $state with its process ID, config file, log and ports file. The file
# "ports" lists the ports to reuse after a restart. The nodes are named node-1, node-2 and so on. node-T
# is the temporary node of scripts/rolling-upgrade.

state=${SHOAL_CLUSTER_STATE:-.run/cluster}
shoal=$PWD/bin/shoal
deadline=15 # seconds for a node to start, to find its peers, to pass on a message, or to stop

source scripts/networks.sh

# Ignore the caller's URLs and credentials. Clients of these nodes need no credentials.
unset SHOAL_URL NATS_URL SHOAL_USER SHOAL_PASS SHOAL_AUTH SHOAL_INVITE SHOAL_GOSSIP_KEY

fail() {
	echo "$0: $*" >&2
	exit 1
}

# started_at PID: prints the start time of a process, in a system-specific format. PIDs are reused, so
# only the PID and start time together identify a process.
started_at() {
	if [[ -d /proc/self ]]; then
		local stat fields
		stat=$(cat "/proc/$1/stat" 2>/dev/null) || return 1
		# The name in parentheses may contain spaces, so count the fields after it.
		read -r -a fields <<<"${stat##*)}"
		[[ ${fields[0]} != Z ]] || return 1
		echo "${fields[19]}"
	else
		ps -o lstart= -p "$1"
	fi
}

# process_of DIR: prints the PID of a node if it is running.
process_of() {
	local pid start successor
	{ read -r pid && read -r start; } <"$1/process" 2>/dev/null || return 1
	# After an upgrade in place, the pid file names the new process.
	read -r successor 2>/dev/null <"$1/pid" || true
	if [[ ${successor:-$pid} != "$pid" && $(ps -ww -o args= -p "$successor") == *"-c $1/conf "* ]]; then
		pid=$successor start=$(started_at "$successor")
		printf '%s\n%s\n' "$pid" "$start" >"$1/process"
	fi
	[[ -n $start && $(started_at "$pid") == "$start" ]] || return 1
	echo "$pid"
}

# is_frozen DIR: reports whether the process of a node is stopped.
is_frozen() {
	local pid
	pid=$(process_of "$1") || return 1
	[[ $(ps -o state= -p "$pid") == T* ]]
}

has_exited() { ! process_of "$1" >/dev/null; }

# url_of DIR KEY: prints a URL from the node's ports file, if the file exists.
url_of() {
	local file
	for file in "$1"/*.ports; do
		[[ -f $file ]] || return 0
		sed -n 's/.*"'"$2"'":\["\([^"]*\)".*/\1/p' "$file"
		return
	done
}

# port_of DIR KEY: prints the port of that URL.
port_of() {
	local url
	url=$(url_of "$1" "$2")
	echo "${url##*:}"
}

# wait_for COMMAND...: waits until a command succeeds.
wait_for() {
	local end=$((SECONDS + deadline))
	until "$@"; do
		((SECONDS < end)) || return 1
		sleep 0.1
	done
}

# nodes: prints the directories of all nodes, in their order.
nodes() {
	local dir name
	for dir in "$state"/node-*; do
		[[ ! -d $dir ]] || echo "${dir##*/node-}"
	done | sort -n | while read -r name; do echo "$state/node-$name"; done
}

# running: prints the directories of the running nodes.
running() {
	local dir
	for dir in $(nodes); do
		has_exited "$dir" || echo "$dir"
	done
}

# urls KEY: prints the URLs of all running nodes, separated by commas.
urls() {
	local dir all=
	for dir in $(running); do all+=,$(url_of "$dir" "$1"); done
	echo "${all#,}"
}

# make_password: generates the cluster password.
make_password() { (umask 077; od -An -N16 -tx1 /dev/urandom | tr -d ' \n' >"$state/password"); }

# configure DIR ADDRESS: writes the node's config file, which keeps the password out of the process list.
# The file works with every version of shoal.
configure() {
	local authorization=
	if [[ -f $state/password ]]; then
		authorization="authorization { user: cluster, password: \"$(<"$state/password")\" }"
	fi
	(umask 077; printf 'cluster {\n  listen: "%s"\n  %s\n}\n' "$2" "$authorization" >"$1/conf")
}

# are_nats_servers: reports whether the nodes run nats-server, as they do for scripts/rolling-upgrade --nats.
are_nats_servers() { [[ -f $state/nats-server ]]; }

is_ready() { [[ -n $(url_of "$1" nats) ]]; }

is_ready_or_gone() { is_ready "$1" || has_exited "$1"; }

# start DIR URLS [BINARY]: starts a node that joins the cluster at URLS, and returns when it accepts
# clients. The node reuses its previous ports or picks free ones. It uses gossip if $state/gossip exists.
start() {
	local dir=$1 routes=$2 binary=${3:-$shoal} pid flag
	local client=-1 cluster=-1 monitoring=-1
	local -a flags=() extra=() inside=()
	mkdir -p "$dir"
	if has_networks; then
		make_network "$dir"
		inside=(ip netns exec "$(namespace_of "$dir")")
	fi
	if [[ -f $dir/ports ]]; then read -r client cluster monitoring <"$dir/ports"; fi
	if [[ -f $state/gossip ]]; then
		flags=(--gossip_profile local)
		if [[ -n $routes ]]; then flags+=(--join "$routes"); fi
	elif [[ -n $routes ]]; then
		flags=(--routes "$routes")
	fi
	if [[ -d $dir/store ]]; then flags+=(--jetstream --store_dir "$dir/store"); fi
	if [[ -f $state/flags ]]; then while IFS= read -r flag; do extra+=("$flag"); done <"$state/flags"; fi
	rm -f "$dir"/*.ports "$dir/pid" # a killed node leaves stale files
	configure "$dir" "$(address_of "$dir" cluster):$cluster"
	# Local clients reconnect quickly, so lame duck mode can be short. nats-server allows no less than 30 s.
	if are_nats_servers; then
		flags+=(--cluster_name rolling)
		printf 'lame_duck_duration: "30s"\nlame_duck_grace_period: "1s"\n' >>"$dir/conf"
	else
		flags+=(--lame_duck_duration 5s --lame_duck_grace_period 1s)
	fi
	nohup ${inside[@]+"${inside[@]}"} "$binary" -c "$dir/conf" -a "$(address_of "$dir" clients)" -p "$client" -m "$monitoring" \
		-n "${dir##*/}" --ports_file_dir "$dir" -P "$dir/pid" -l "$dir/log" \
		${flags[@]+"${flags[@]}"} ${extra[@]+"${extra[@]}"} </dev/null >"$dir/output" 2>&1 &
	pid=$!
	disown "$pid"
	printf '%s\n%s\n' "$pid" "$(started_at "$pid")" >"$dir/process"
	wait_for is_ready_or_gone "$dir" || true
	if ! is_ready "$dir"; then
		tail -n 5 "$dir/log" "$dir/output" >&2 2>/dev/null || true
		return 1
	fi
	echo "$(port_of "$dir" nats) $(port_of "$dir" cluster) $(port_of "$dir" monitoring)" >"$dir/ports"
}

# signal DIR SIGNAL: sends a signal to a node, if it still runs.
signal() {
	local pid
	if pid=$(process_of "$1"); then
		kill "-$2" "$pid" 2>/dev/null || true
	fi
}

# stop DIR...: stops nodes.
stop() {
	local dir
	for dir; do
		signal "$dir" TERM
		signal "$dir" CONT # a frozen node cannot handle TERM
	done
	for dir; do
		if ! wait_for has_exited "$dir"; then
			echo "${dir##*/} does not stop, killing it" >&2
			signal "$dir" KILL
		fi
	done
}

# stop_all: stops all running nodes.
stop_all() {
	local dir
	local -a all=()
	for dir in $(running); do all+=("$dir"); done
	stop ${all[@]+"${all[@]}"}
}

# page DIR PATH: prints a monitoring page of a node. It uses /dev/tcp, because curl may be missing.
page() {
	local port line
	port=$(port_of "$1" monitoring)
	[[ -n $port ]] && ! is_frozen "$1" || return 1
	{
		printf 'GET %s HTTP/1.0\r\n\r\n' "$2" >&9
		while read -r line && [[ $line != $'\r' ]]; do :; done <&9
		cat <&9
	} 9<>"/dev/tcp/$(address_of "$1" clients)/$port"
} 2>/dev/null

# routes_of DIR: prints the number of a node's synchronized routes, or of a nats-server's peers.
routes_of() {
	if are_nats_servers; then
		page "$1" /routez | sort -u | grep -c '"remote_id"' || true
	else
		page "$1" /routez | grep -c '"synchronized": true' || true
	fi
}

# is_mesh: reports whether the running nodes form a full mesh.
is_mesh() {
	local dir dirs
	dirs=$(running)
	for dir in $dirs; do
		[[ $(routes_of "$dir") == $(($(wc -w <<<"$dirs") - 1)) ]] || return 1
	done
}

# is_healthy: reports whether /healthz of every running node succeeds.
is_healthy() {
	local dir
	for dir in $(running); do
		[[ $(page "$dir" /healthz) =~ \"status\":\ ?\"ok\" ]] || return 1
	done
}

# show: prints a table of the nodes.
show() {
	local dir pid
	printf '%-8s %8s %7s  %-26s %-26s %-26s %s\n' NODE PROCESS ROUTES CLIENTS CLUSTER MONITORING LOG
	for dir in $(nodes); do
		if ! pid=$(process_of "$dir"); then
			pid=gone
		elif is_partitioned "$dir"; then
			pid=apart
		fi
		! is_frozen "$dir" || pid=frozen
		printf '%-8s %8s %7s  %-26s %-26s %-26s %s\n' "${dir##*/}" "$pid" "$(routes_of "$dir")" \
			"$(url_of "$dir" nats)" "$(url_of "$dir" cluster)" "$(url_of "$dir" monitoring)" "$dir/log"
	done
}
